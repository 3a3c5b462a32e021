package quorate.junit;

import java.io.PrintStream;
import java.io.PrintWriter;
import java.io.StringWriter;

/** Prints the results in Surefire's format, so that a test has the same name with and without Maven. */
final class Report {
    /** A test may replace {@code System.out}. */
    private final PrintStream out = System.out;
    private long startMillis = System.currentTimeMillis();
    private int tests;
    private int failures;

    synchronized void start() {
        tests++;
        startMillis = System.currentTimeMillis();
    }

    synchronized void fail(String test, Throwable error) {
        failures++;
        StringWriter trace = new StringWriter();
        error.printStackTrace(new PrintWriter(trace));
        double seconds = (System.currentTimeMillis() - startMillis) / 1000.0;
        out.println("\n[ERROR] " + test + " -- Time elapsed: " + seconds + " s <<< FAILURE!\n" + trace + "[INFO]");
    }

    /** Returns whether no test has failed. */
    synchronized boolean finish() {
        String counts = "Tests run: " + Math.max(tests, failures) + ", Failures: " + failures;
        out.println("\n[INFO] " + (tests + failures == 0 ? "No tests to run." : counts));
        return failures == 0;
    }
}
