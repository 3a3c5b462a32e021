package java.lang;

import static java.lang.QuorateReflection.call;
import static java.lang.QuorateReflection.field;
import static java.lang.QuorateReflection.get;
import static java.lang.QuorateReflection.isAnnotated;
import static java.lang.QuorateReflection.typeBeside;

import java.io.IOException;
import java.lang.reflect.Method;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collection;
import java.util.Collections;
import java.util.Enumeration;
import java.util.List;
import java.util.Vector;

/** The hooks of JUnit 4, which also runs the tests of JUnit 3. With an unknown version they do nothing. */
public final class QuorateJUnit4 {
    private static final String PARENT_RUNNER = "org.junit.runners.ParentRunner";
    private static final String OLD_RUNNER = "org.junit.internal.runners.JUnit38ClassRunner";
    /** A runner that overrides one of these may have an order of its own. */
    private static final List<String> ORDERING_METHODS =
            Arrays.asList("getChildren", "computeTestMethods", "childrenInvoker", "sort");
    /** The methods of {@code RunNotifier}, as the supervisor numbers them. */
    private static final int STARTED = 0;
    private static final int FINISHED = 1;
    private static final int FAILURE = 2;
    private static final int ASSUMPTION_FAILED = 3;
    private static final int IGNORED = 4;

    private QuorateJUnit4() {}

    /** A class or a suite is about to run. */
    public static void run(Object runner) {
        try {
            if (QuorateTestEvents.isWithinTest() || QuorateTestOrder.get().isPlain()) {
                return;
            }
            if (typeBeside(runner, PARENT_RUNNER).isInstance(runner)) {
                arrangeChildren(runner);
            } else if (runner.getClass().getName().equals(OLD_RUNNER)) {
                arrangeTestCases(runner);
            }
        } catch (ReflectiveOperationException | IOException | RuntimeException | LinkageError unknownSetup) {
            // The tests run in JUnit's own order.
        }
    }

    /** {@code subject} is a description or a failure. */
    public static void report(Object notifier, Object subject, int event) {
        try {
            boolean isFailure = event == FAILURE || event == ASSUMPTION_FAILED;
            String test = nameOf(isFailure ? get(subject, "getDescription") : subject);
            if (event == STARTED) {
                QuorateTestEvents.start(notifier, test);
            } else if (event == IGNORED) {
                QuorateTestEvents.skip(notifier, test);
            } else {
                QuorateTestEvents.end(notifier, test, event == FINISHED ? "pass" : event == FAILURE ? "fail" : "skip");
            }
        } catch (ReflectiveOperationException | IOException | RuntimeException unknownSetup) {
            // quorate still reads the output.
        }
    }

    private static void arrangeChildren(Object runner) throws ReflectiveOperationException, IOException {
        Collection<Object> children = call(runner, PARENT_RUNNER, "getFilteredChildren");
        List<List<String>> tests = new ArrayList<>();
        for (Object child : children) {
            tests.add(testsBelow(call(runner, PARENT_RUNNER, "describeChild", child)));
        }
        List<Object> arranged = QuorateTestOrder.get().arrange(new ArrayList<>(children), tests, declaresOrder(runner));
        field(typeBeside(runner, PARENT_RUNNER), "filteredChildren", "fFilteredChildren").set(runner, arranged);
    }

    private static void arrangeTestCases(Object runner) throws ReflectiveOperationException, IOException {
        Object suite = call(runner, OLD_RUNNER, "getTest");
        Enumeration<Object> cases = get(suite, "tests");
        List<Object> children = Collections.list(cases);
        List<List<String>> tests = new ArrayList<>();
        for (Object child : children) {
            tests.add(testsBelow(call(runner, OLD_RUNNER, "makeDescription", child)));
        }
        boolean isDeclared = isAnnotated(children.get(0).getClass(), "FixMethodOrder");
        List<Object> arranged = QuorateTestOrder.get().arrange(children, tests, isDeclared);
        field(suite.getClass(), "fTests").set(suite, new Vector<>(arranged));
    }

    private static boolean declaresOrder(Object runner) throws ReflectiveOperationException {
        Class<?> tested = get(call(runner, PARENT_RUNNER, "getTestClass"), "getJavaClass");
        if (tested == null) {
            // This is the suite that JUnit makes of the classes that it is given.
            return !QuorateTestOrder.mayShuffleClasses();
        }
        return !typeBeside(runner, "org.junit.runners.BlockJUnit4ClassRunner").isInstance(runner)
                || isAnnotated(tested, "FixMethodOrder", "OrderWith")
                || overridesOrder(runner.getClass());
    }

    private static boolean overridesOrder(Class<?> runner) {
        for (Class<?> type = runner; !type.getName().startsWith("org.junit."); type = type.getSuperclass()) {
            for (Method method : type.getDeclaredMethods()) {
                if (ORDERING_METHODS.contains(method.getName())) {
                    return true;
                }
            }
        }
        return false;
    }

    private static List<String> testsBelow(Object description) throws ReflectiveOperationException {
        List<Object> children = get(description, "getChildren");
        List<String> tests = new ArrayList<>();
        for (Object child : children) {
            tests.addAll(testsBelow(child));
        }
        return children.isEmpty() ? Collections.singletonList(nameOf(description)) : tests;
    }

    private static String nameOf(Object description) throws ReflectiveOperationException {
        String type = get(description, "getClassName");
        String method = get(description, "getMethodName");
        return method == null ? type : type + "." + method;
    }
}
