package quorate.junit;

import java.util.List;
import java.util.function.Function;
import org.junit.platform.engine.Filter;
import org.junit.platform.engine.FilterResult;
import org.junit.platform.engine.TestDescriptor;
import org.junit.platform.engine.TestExecutionResult;
import org.junit.platform.engine.TestSource;
import org.junit.platform.engine.discovery.DiscoverySelectors;
import org.junit.platform.engine.support.descriptor.ClassSource;
import org.junit.platform.engine.support.descriptor.MethodSource;
import org.junit.platform.launcher.EngineFilter;
import org.junit.platform.launcher.PostDiscoveryFilter;
import org.junit.platform.launcher.TagFilter;
import org.junit.platform.launcher.TestExecutionListener;
import org.junit.platform.launcher.TestIdentifier;
import org.junit.platform.launcher.TestPlan;
import org.junit.platform.launcher.core.LauncherDiscoveryRequestBuilder;
import org.junit.platform.launcher.core.LauncherFactory;

/** Runs tests with the JUnit Platform. */
final class PlatformRun implements TestExecutionListener {
    private final Report report;
    private final LauncherDiscoveryRequestBuilder request = LauncherDiscoveryRequestBuilder.request();
    private TestPlan plan;

    PlatformRun(Report report) {
        this.report = report;
    }

    void run(Options options, Selection selection) throws ClassNotFoundException {
        for (Class<?> type : selection.classes()) {
            request.selectors(DiscoverySelectors.selectClass(type));
        }
        request.filters((PostDiscoveryFilter) node -> FilterResult.includedIf(isSelected(node, selection)));
        filter(options.all("include-tag"), TagFilter::includeTags);
        filter(options.all("exclude-tag"), TagFilter::excludeTags);
        filter(options.all("include-engine"), EngineFilter::includeEngines);
        filter(options.all("exclude-engine"), EngineFilter::excludeEngines);
        request.configurationParameters(options.pairs("parameter"));
        LauncherFactory.create().execute(request.build(), this);
    }

    @Override
    public void testPlanExecutionStarted(TestPlan plan) {
        this.plan = plan;
    }

    @Override
    public void executionStarted(TestIdentifier node) {
        if (node.isTest()) {
            report.start();
        }
    }

    @Override
    public void executionFinished(TestIdentifier node, TestExecutionResult result) {
        if (result.getStatus() == TestExecutionResult.Status.FAILED) {
            report.fail(nameOf(node), result.getThrowable().orElseGet(AssertionError::new));
        }
    }

    private void filter(List<String> names, Function<List<String>, Filter<?>> kind) {
        if (!names.isEmpty()) {
            request.filters(kind.apply(names));
        }
    }

    private static boolean isSelected(TestDescriptor node, Selection selection) {
        TestSource source = node.getSource().orElse(null);
        return !(source instanceof MethodSource)
                || selection.has(((MethodSource) source).getClassName(), ((MethodSource) source).getMethodName());
    }

    /** The agent's {@code QuorateJUnit5} gives a test the same name. */
    private String nameOf(TestIdentifier node) {
        TestIdentifier owner = node;
        while (owner != null && !(owner.getSource().orElse(null) instanceof ClassSource)) {
            owner = plan.getParent(owner).orElse(null);
        }
        String name = node.getLegacyReportingName();
        if (owner == null || owner == node) {
            return name;
        }
        return ((ClassSource) owner.getSource().get()).getClassName() + "." + name.replaceFirst("\\(\\)$", "");
    }
}
