package quorate.junit;

import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.io.StringReader;
import java.lang.management.ManagementFactory;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.Paths;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collections;
import java.util.List;
import java.util.Properties;
import java.util.Set;
import java.util.TreeSet;

/** Translates what Surefire has told this JVM into a command for the launcher. */
final class SurefireFork {
    private static final String CLASS_KEY = "tc.";
    /** With these values of {@code runOrder}, a build promises no order of classes. */
    private static final List<String> OPEN_ORDERS = Arrays.asList("filesystem", "random", "failedfirst", "balanced");

    private final Path settingsFile;
    private final Properties settings;
    private final Properties systemProperties;
    private final List<String> words = new ArrayList<>();

    /** The last arguments are two files. Since Surefire 2.20 their folder and a name for dumps precede them. */
    SurefireFork() throws IOException {
        String[] arguments = new String(Files.readAllBytes(Paths.get("/proc/self/cmdline"))).split("\0");
        Path folder = Paths.get(arguments[arguments.length - 4]);
        settingsFile = folder.resolve(arguments[arguments.length - 2]);
        settings = read(settingsFile);
        systemProperties = read(folder.resolve(arguments[arguments.length - 1]));
    }

    /** Throws {@code UnsupportedOperationException} for a setup that the launcher cannot reproduce. */
    List<String> launcherCommand() throws IOException, ReflectiveOperationException {
        addJvm();
        addFramework();
        addProperties();
        addClasses();
        addMethods();
        return words;
    }

    /** Surefire then finds nothing to run, and the build goes on to its next module. */
    void removeTests() throws IOException {
        settings.keySet().removeIf(key -> key.toString().startsWith(CLASS_KEY));
        settings.remove("forkTestSet");
        settings.setProperty("preferTestsFromInStream", "false");
        try (OutputStream file = Files.newOutputStream(settingsFile)) {
            settings.store(file, null);
        }
    }

    private void addJvm() throws IOException {
        require(setting("useSystemClassLoader").equals("true"), "the tests have a class loader of their own");
        words.add(Paths.get("/proc/self/exe").toRealPath().toString());
        if (setting("enableAssertions").equals("true")) {
            words.add("-ea");
        }
        // The simulated JVM reads this variable again, and then it lacks the recorder.
        String inherited = " " + System.getenv("JAVA_TOOL_OPTIONS").replaceAll("[\"']", "") + " ";
        for (String option : ManagementFactory.getRuntimeMXBean().getInputArguments()) {
            if (!inherited.contains(" " + option + " ")) {
                words.add(option);
            }
        }
        String classPath = System.getProperty("java.class.path");
        if (classPath.contains("surefirebooter")) {
            // That is a temporary archive, whose manifest has these lists.
            classPath = path("classPathUrl.") + ":" + path("surefireClassPathUrl.");
        }
        Collections.addAll(words, "-cp", classPath, Launcher.class.getName());
    }

    private void addFramework() throws IOException, ReflectiveOperationException {
        String provider = setting("providerConfiguration");
        addList("include-tag", "groups");
        addList("exclude-tag", "excludegroups");
        if (provider.endsWith(".JUnitPlatformProvider") && provider.startsWith("org.apache.")) {
            words.add("framework=platform");
            addList("include-engine", "includejunit5engines");
            addList("exclude-engine", "excludejunit5engines");
            Properties parameters = new Properties();
            parameters.load(new StringReader(setting("configurationParameters")));
            addPairs("parameter", parameters);
            return;
        }
        require(provider.matches(".*\\.JUnit(4|Core)Provider"), "the tests use neither JUnit 4 nor JUnit 5");
        require(setting("parallel").matches("|none"), "Surefire runs the tests in parallel");
        // Older versions lack parts of the API that the launcher uses.
        Options.load("org.junit.runner.Description").getMethod("getClassName");
        for (String category : split(setting("groups") + "," + setting("excludegroups"))) {
            Options.load("org.junit.experimental.categories.Categories$CategoryFilter")
                    .getMethod("categoryFilter", boolean.class, Set.class, boolean.class, Set.class);
            Options.load(category);
        }
        Collections.addAll(words, "framework=junit4", "suite-methods=true");
        addList("listener", "listener");
    }

    /** Surefire sets these once the JVM runs, which is too late for some, such as {@code file.encoding}. */
    private void addProperties() {
        systemProperties.setProperty("surefire.test.class.path", path("classPathUrl."));
        addPairs("property", systemProperties);
    }

    private void addClasses() {
        List<String> classes = numbered(CLASS_KEY);
        // Before version 2.12.1 the forked JVM looked for the classes itself.
        require(!classes.isEmpty(), "Surefire does not list the classes of the tests");
        String single = setting("forkTestSet");
        if (!single.isEmpty()) {
            classes = Arrays.asList(single.substring(single.indexOf('|') + 1));
        }
        String order = setting("runOrder");
        boolean isOrdered = !OPEN_ORDERS.contains(order);
        if (isOrdered) {
            classes.sort(order.equals("reversealphabetical") ? Collections.reverseOrder() : null);
        }
        words.add("property=quorate.classes.ordered=" + isOrdered);
        classes.forEach(name -> words.add("class=" + name));
    }

    private void addMethods() throws ClassNotFoundException {
        // Surefire had this setting before version 2.19.
        String methods = setting("requestedTestMethod");
        if (!methods.isEmpty()) {
            require(methods.matches("([\\w.]+#)?[\\w*+]+"), "this old Surefire selects methods of several classes");
            for (String method : methods.substring(methods.indexOf('#') + 1).split("\\+")) {
                words.add("request=*." + method);
            }
        } else if (setting("requestedTest").contains("#")) {
            Selection.resolverClass();
            words.add("surefire-filter=" + setting("requestedTest"));
        }
    }

    private void addList(String option, String key) {
        split(setting(key)).forEach(item -> words.add(option + "=" + item));
    }

    private void addPairs(String option, Properties pairs) {
        for (String key : new TreeSet<>(pairs.stringPropertyNames())) {
            words.add(option + "=" + key + "=" + pairs.getProperty(key));
        }
    }

    private String setting(String key) {
        return settings.getProperty(key, "");
    }

    private String path(String prefix) {
        return String.join(":", numbered(prefix));
    }

    private List<String> numbered(String prefix) {
        List<String> values = new ArrayList<>();
        while (settings.containsKey(prefix + values.size())) {
            values.add(setting(prefix + values.size()));
        }
        return values;
    }

    private static List<String> split(String list) {
        List<String> items = new ArrayList<>(Arrays.asList(list.trim().split("\\s*,\\s*")));
        items.removeIf(String::isEmpty);
        return items;
    }

    private static void require(boolean isSupported, String otherwise) {
        if (!isSupported) {
            throw new UnsupportedOperationException(otherwise);
        }
    }

    private static Properties read(Path path) throws IOException {
        Properties properties = new Properties();
        try (InputStream file = Files.newInputStream(path)) {
            properties.load(file);
        }
        return properties;
    }
}
