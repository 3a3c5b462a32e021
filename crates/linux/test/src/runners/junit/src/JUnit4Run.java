package quorate.junit;

import java.lang.reflect.Method;
import java.lang.reflect.Modifier;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Set;
import org.junit.Test;
import org.junit.experimental.categories.Categories.CategoryFilter;
import org.junit.runner.Description;
import org.junit.runner.JUnitCore;
import org.junit.runner.Request;
import org.junit.runner.RunWith;
import org.junit.runner.Runner;
import org.junit.runner.manipulation.Filter;
import org.junit.runner.manipulation.NoTestsRemainException;
import org.junit.runner.notification.Failure;
import org.junit.runner.notification.RunListener;

/** Runs tests with JUnit 4. */
final class JUnit4Run extends RunListener {
    private final Report report;

    JUnit4Run(Report report) {
        this.report = report;
    }

    void run(Options options, Selection selection) throws ReflectiveOperationException {
        List<Class<?>> classes = selection.classes();
        boolean takesSuiteMethods = !options.all("suite-methods").isEmpty();
        Class<?>[] tests = classes.stream()
                .filter(type -> isTest(type, takesSuiteMethods) && !isEnclosed(type, classes))
                .toArray(Class<?>[]::new);
        Runner runner = Request.classes(tests).getRunner();
        try {
            new SelectionFilter(selection).apply(runner);
            filterByCategories(runner, options);
        } catch (NoTestsRemainException none) {
            return;
        }
        JUnitCore core = new JUnitCore();
        core.addListener(this);
        for (String listener : options.all("listener")) {
            core.addListener((RunListener) Options.load(listener).getConstructor().newInstance());
        }
        core.run(runner);
    }

    @Override
    public void testStarted(Description test) {
        report.start();
    }

    @Override
    public void testFailure(Failure failure) {
        Description test = failure.getDescription();
        String method = test.getMethodName() == null ? "" : "." + test.getMethodName();
        report.fail(test.getClassName() + method, failure.getException());
    }

    private static boolean isTest(Class<?> type, boolean takesSuiteMethods) {
        if (Modifier.isAbstract(type.getModifiers()) || type.isAnonymousClass() || type.isLocalClass()) {
            return false;
        }
        boolean isTest = type.isAnnotationPresent(RunWith.class) || junit.framework.Test.class.isAssignableFrom(type);
        for (Class<?> owner = type; owner != null && !isTest; owner = owner.getSuperclass()) {
            for (Method method : owner.getDeclaredMethods()) {
                isTest |= method.isAnnotationPresent(Test.class) || takesSuiteMethods && isSuiteMethod(method);
            }
        }
        return isTest;
    }

    private static boolean isSuiteMethod(Method method) {
        return method.getName().equals("suite") && junit.framework.Test.class.isAssignableFrom(method.getReturnType());
    }

    /** Whether its outer class runs it already. */
    private static boolean isEnclosed(Class<?> type, List<Class<?>> classes) {
        Class<?> outer = type.getEnclosingClass();
        RunWith runner = classes.contains(outer) && isTest(outer, false) ? outer.getAnnotation(RunWith.class) : null;
        return runner != null && runner.value().getSimpleName().equals("Enclosed");
    }

    private static void filterByCategories(Runner runner, Options options)
            throws ClassNotFoundException, NoTestsRemainException {
        Set<Class<?>> included = loadAll(options.all("include-tag"));
        Set<Class<?>> excluded = loadAll(options.all("exclude-tag"));
        if (!included.isEmpty() || !excluded.isEmpty()) {
            CategoryFilter.categoryFilter(true, included, true, excluded).apply(runner);
        }
    }

    private static Set<Class<?>> loadAll(List<String> names) throws ClassNotFoundException {
        Set<Class<?>> classes = new LinkedHashSet<>();
        for (String name : names) {
            classes.add(Options.load(name));
        }
        return classes;
    }

    private static final class SelectionFilter extends Filter {
        private final Selection selection;

        SelectionFilter(Selection selection) {
            this.selection = selection;
        }

        @Override
        public boolean shouldRun(Description node) {
            if (node.isSuite()) {
                return node.getChildren().stream().anyMatch(this::shouldRun);
            }
            return node.getMethodName() == null || selection.has(node.getClassName(), node.getMethodName());
        }

        @Override
        public String describe() {
            return "the filters of the build tool";
        }
    }
}
