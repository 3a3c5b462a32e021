package quorate.junit;

/** Runs the tests that Maven or Gradle would have run, without the build tool. */
public final class Launcher {
    private Launcher() {}

    public static void main(String[] arguments) throws Exception {
        Options options = new Options(arguments);
        options.pairs("property").forEach(System::setProperty);
        Selection selection = new Selection(options);
        Report report = new Report();
        if (options.all("framework").contains("platform")) {
            new PlatformRun(report).run(options, selection);
        } else {
            new JUnit4Run(report).run(options, selection);
        }
        // Neither build tool waits for the threads that tests leave behind.
        System.exit(report.finish() ? 0 : 1);
    }
}
