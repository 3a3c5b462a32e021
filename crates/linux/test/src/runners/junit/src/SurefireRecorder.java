package quorate.junit;

import java.io.IOException;
import java.lang.instrument.ClassFileTransformer;
import java.lang.instrument.Instrumentation;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.Paths;
import java.nio.file.StandardOpenOption;
import java.security.ProtectionDomain;
import java.util.Arrays;

/**
 * An agent in each JVM of a native build by Maven. In a JVM for tests, it notes how the launcher can run them, and
 * takes them away from Surefire. Unlike {@code -Djvm}, an agent leaves the choice of the JDK to the build.
 */
public final class SurefireRecorder implements ClassFileTransformer {
    private final Path folder;

    private SurefireRecorder(Path folder) {
        this.folder = folder;
    }

    /** {@code folder} is that of {@code recorder.rs}. */
    public static void premain(String folder, Instrumentation instrumentation) {
        SurefireRecorder recorder = new SurefireRecorder(Paths.get(folder));
        String command = System.getProperty("sun.java.command", "");
        if (!command.contains("surefirebooter") && !command.contains("surefire.booter.ForkedBooter")) {
            instrumentation.addTransformer(recorder);
            return;
        }
        try {
            SurefireFork fork = new SurefireFork();
            recorder.note(String.join("\0", fork.launcherCommand()) + "\0");
            fork.removeTests();
        } catch (UnsupportedOperationException setup) {
            recorder.refuse(setup.getMessage());
        } catch (IOException | ReflectiveOperationException | RuntimeException | LinkageError error) {
            recorder.refuse("Surefire's settings are of an unknown kind (" + error + ")");
        }
    }

    /** With {@code forkCount=0} there is no JVM to record. */
    @Override
    public byte[] transform(ClassLoader loader, String name, Class<?> old, ProtectionDomain domain, byte[] file) {
        if (name != null && name.startsWith("org/apache/maven/surefire/") && isStartingTests()) {
            refuse("the tests run in Maven's own JVM");
        }
        return null;
    }

    /** That starter loads Surefire's classes anew, in a loader for the tests. */
    private static boolean isStartingTests() {
        StackTraceElement[] frames = new Throwable().getStackTrace();
        return Arrays.stream(frames).anyMatch(frame -> frame.getClassName().endsWith(".InPluginVMSurefireStarter"));
    }

    private void note(String words) throws IOException {
        Path call = Files.createTempDirectory(folder.resolve("calls"), "");
        Files.write(call.resolve("words"), words.getBytes(StandardCharsets.UTF_8));
        Files.write(call.resolve("environment"), Files.readAllBytes(Paths.get("/proc/self/environ")));
        Files.createFile(call.resolve("announcement"));
        Files.createSymbolicLink(call.resolve("directory"), Paths.get("/proc/self/cwd").toRealPath());
        Files.write(folder.resolve("order"), Arrays.asList(call.toString()), StandardOpenOption.APPEND);
    }

    /** Ends the JVM, since no test may run natively. */
    private void refuse(String reason) {
        try {
            Files.write(folder.resolve("refusal"), reason.getBytes(StandardCharsets.UTF_8));
        } catch (IOException error) {
            error.printStackTrace();
        }
        Runtime.getRuntime().halt(1);
    }
}
