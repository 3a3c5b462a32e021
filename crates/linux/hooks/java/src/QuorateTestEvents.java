package java.lang;

import java.io.FileOutputStream;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.util.Vector;

/** Tells quorate when tests start and end. A test may run JUnit itself, and such inner tests are left alone. */
final class QuorateTestEvents {
    private static final String PATH = "/quorate/tests/events";

    private static final Vector<String> RUNNING = new Vector<>();
    /** The object of JUnit that has announced the running tests. */
    private static Object outerSource;
    private static FileOutputStream file;

    private QuorateTestEvents() {}

    static boolean isWithinTest() {
        return !RUNNING.isEmpty();
    }

    static synchronized void start(Object source, String test) throws IOException {
        if (RUNNING.isEmpty() || source == outerSource) {
            outerSource = source;
            RUNNING.add(test);
            QuorateHashOrder.beginTest();
            write("start", test);
        }
    }

    /** Only a test's first result counts: JUnit 4 says that a test has finished after it has failed. */
    static synchronized void end(Object source, String test, String result) throws IOException {
        if (source == outerSource && RUNNING.remove(test)) {
            write(result, test);
        }
    }

    static synchronized void skip(Object source, String test) throws IOException {
        if (RUNNING.isEmpty() || source == outerSource) {
            write("skip", test);
        }
    }

    private static void write(String event, String test) throws IOException {
        StringBuilder line = new StringBuilder("{\"event\":\"" + event + "\",\"test\":\"");
        for (char letter : test.toCharArray()) {
            boolean isPlain = letter >= ' ' && letter != '"' && letter != '\\';
            line.append(isPlain ? String.valueOf(letter) : String.format("\\u%04x", (int) letter));
        }
        if (file == null) {
            file = new FileOutputStream(PATH, true);
        }
        file.write(line.append("\"}\n").toString().getBytes(StandardCharsets.UTF_8));
    }
}
