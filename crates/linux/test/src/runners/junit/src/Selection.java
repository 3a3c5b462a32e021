package quorate.junit;

import java.lang.reflect.Method;
import java.util.ArrayList;
import java.util.List;
import java.util.function.BiPredicate;
import java.util.function.Predicate;
import java.util.stream.Collectors;

/** The classes and methods that the build tool's filters leave. */
final class Selection {
    private final List<String> candidates;
    /** A test has to match both the patterns of the build and those of the command. */
    private final List<TestPattern> included;
    private final List<TestPattern> requested;
    private final List<TestPattern> excluded;
    private final BiPredicate<String, String> ofSurefire;

    Selection(Options options) throws ReflectiveOperationException {
        candidates = options.all("class");
        included = patterns(options, "include");
        requested = patterns(options, "request");
        excluded = patterns(options, "exclude");
        List<String> filter = options.all("surefire-filter");
        ofSurefire = filter.isEmpty() ? (type, method) -> true : surefireFilter(filter.get(0));
    }

    List<Class<?>> classes() throws ClassNotFoundException {
        List<Class<?>> classes = new ArrayList<>();
        for (String name : candidates) {
            if (isIncluded(pattern -> pattern.mayMatchIn(name))) {
                classes.add(Options.load(name));
            }
        }
        return classes;
    }

    boolean has(String type, String method) {
        Predicate<TestPattern> matches = pattern -> pattern.matches(type, method);
        return isIncluded(matches) && excluded.stream().noneMatch(matches) && ofSurefire.test(type, method);
    }

    private boolean isIncluded(Predicate<TestPattern> matches) {
        return (included.isEmpty() || included.stream().anyMatch(matches))
                && (requested.isEmpty() || requested.stream().anyMatch(matches));
    }

    private static List<TestPattern> patterns(Options options, String name) {
        return options.all(name).stream().map(TestPattern::new).collect(Collectors.toList());
    }

    /** Surefire is on the class path, so its own code interprets {@code -Dtest}. */
    private static BiPredicate<String, String> surefireFilter(String filter) throws ReflectiveOperationException {
        Object resolver = resolverClass().getConstructor(String.class).newInstance(filter);
        Method shouldRun = resolver.getClass().getMethod("shouldRun", String.class, String.class);
        return (type, method) -> {
            try {
                return (Boolean) shouldRun.invoke(resolver, type.replace('.', '/') + ".class", method);
            } catch (ReflectiveOperationException error) {
                throw new IllegalStateException(error);
            }
        };
    }

    static Class<?> resolverClass() throws ClassNotFoundException {
        try {
            return Options.load("org.apache.maven.surefire.api.testset.TestListResolver");
        } catch (ClassNotFoundException beforeVersion3) {
            return Options.load("org.apache.maven.surefire.testset.TestListResolver");
        }
    }
}
