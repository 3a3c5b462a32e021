package java.lang;

import static java.lang.QuorateReflection.call;
import static java.lang.QuorateReflection.get;
import static java.lang.QuorateReflection.isAnnotated;

import java.io.IOException;
import java.util.ArrayList;
import java.util.Collection;
import java.util.Collections;
import java.util.List;
import java.util.Optional;

/** The hooks of the JUnit Platform. With an unknown version they do nothing. */
public final class QuorateJUnit5 {
    private static final String DESCRIPTOR = "org.junit.platform.engine.TestDescriptor";
    private static final String JUPITER = "[engine:junit-jupiter]";
    /** This engine runs JUnit 4, whose own hooks order and report the methods. */
    private static final String VINTAGE = "[engine:junit-vintage]";

    private QuorateJUnit5() {}

    /** An engine is about to run its tests. Other engines, and those within a suite, may promise an order. */
    public static void run(Object request) {
        try {
            if (QuorateTestEvents.isWithinTest() || QuorateTestOrder.get().isPlain()) {
                return;
            }
            Object engine = get(request, "getRootTestDescriptor");
            boolean ordersClasses = isSet(request, "junit.jupiter.testclass.order.default");
            boolean ordersMethods = isSet(request, "junit.jupiter.testmethod.order.default");
            if (idOf(engine).equals(JUPITER) || idOf(engine).equals(VINTAGE)) {
                setChildren(engine, arranged(engine, ordersClasses || !QuorateTestOrder.mayShuffleClasses()));
            }
            if (idOf(engine).equals(JUPITER)) {
                for (Object type : childrenOf(engine)) {
                    arrangeClass(type, ordersClasses, ordersMethods);
                }
            }
        } catch (ReflectiveOperationException | IOException | RuntimeException | LinkageError unknownSetup) {
            // The tests run in JUnit's own order.
        }
    }

    /** {@code result} is null at the start, the reason of a skipped test, or else a {@code TestExecutionResult}. */
    public static void report(Object listener, Object node, Object result) {
        try {
            boolean isTest = get(node, "isTest");
            if (!isTest || idOf(node).contains(VINTAGE)) {
                return;
            }
            if (result == null) {
                QuorateTestEvents.start(listener, nameOf(node));
            } else if (result instanceof String) {
                QuorateTestEvents.skip(listener, nameOf(node));
            } else {
                String status = get(result, "getStatus").toString();
                String event = status.equals("SUCCESSFUL") ? "pass" : status.equals("FAILED") ? "fail" : "skip";
                QuorateTestEvents.end(listener, nameOf(node), event);
            }
        } catch (ReflectiveOperationException | IOException | RuntimeException unknownSetup) {
            // quorate still reads the output.
        }
    }

    /** Nested classes inherit a declared order, and always run after the methods. */
    private static void arrangeClass(Object node, boolean ordersClasses, boolean ordersMethods)
            throws ReflectiveOperationException, IOException {
        Class<?> type = get(node, "getTestClass");
        boolean isDeclared = ordersMethods || isAnnotated(type, "TestMethodOrder", "TestClassOrder");
        for (Object child : childrenOf(node)) {
            isDeclared |= ordersClasses && isClass(child);
        }
        List<Object> children = new ArrayList<>();
        List<Object> nested = new ArrayList<>();
        for (Object child : arranged(node, isDeclared)) {
            (isClass(child) ? nested : children).add(child);
        }
        children.addAll(nested);
        setChildren(node, children);
        for (Object child : nested) {
            arrangeClass(child, ordersClasses, isDeclared);
        }
    }

    private static List<Object> arranged(Object node, boolean isDeclared)
            throws ReflectiveOperationException, IOException {
        List<Object> children = childrenOf(node);
        List<List<String>> tests = new ArrayList<>();
        for (Object child : children) {
            tests.add(testsBelow(child));
        }
        return QuorateTestOrder.get().arrange(children, tests, isDeclared);
    }

    private static void setChildren(Object node, List<Object> children) throws ReflectiveOperationException {
        for (Object child : childrenOf(node)) {
            call(node, DESCRIPTOR, "removeChild", child);
        }
        for (Object child : children) {
            call(node, DESCRIPTOR, "addChild", child);
        }
    }

    private static boolean isSet(Object request, String parameter) throws ReflectiveOperationException {
        Object parameters = get(request, "getConfigurationParameters");
        Optional<?> value = call(parameters, "org.junit.platform.engine.ConfigurationParameters", "get", parameter);
        return value.isPresent();
    }

    private static List<String> testsBelow(Object node) throws ReflectiveOperationException {
        List<String> tests = new ArrayList<>();
        for (Object child : childrenOf(node)) {
            tests.addAll(testsBelow(child));
        }
        return tests.isEmpty() ? Collections.singletonList(nameOf(node)) : tests;
    }

    /** As Surefire 3 has it, such as {@code shop.CartTest.adds} or {@code shop.CartTest.adds(int)[2]}. */
    private static String nameOf(Object node) throws ReflectiveOperationException {
        String name = get(node, "getLegacyReportingName");
        Object owner = node;
        while (owner != null && !isClass(owner)) {
            owner = optional(owner, "getParent");
        }
        if (owner == null || owner == node) {
            return name;
        }
        String type = get(optional(owner, "getSource"), "getClassName");
        return type + "." + (name.endsWith("()") ? name.substring(0, name.length() - 2) : name);
    }

    private static boolean isClass(Object node) throws ReflectiveOperationException {
        Object source = optional(node, "getSource");
        return source != null && source.getClass().getName().endsWith(".ClassSource");
    }

    private static List<Object> childrenOf(Object node) throws ReflectiveOperationException {
        Collection<Object> children = get(node, "getChildren");
        return new ArrayList<>(children);
    }

    private static String idOf(Object node) throws ReflectiveOperationException {
        return get(node, "getUniqueId").toString();
    }

    private static Object optional(Object node, String getter) throws ReflectiveOperationException {
        Optional<Object> value = get(node, getter);
        return value.orElse(null);
    }
}
