//! JUnit 4 and 5. The adapter's code is in the agent that each JVM of a test gets
//! (`crates/linux/hooks/java`), since the JVM announces its variables, and build tools replace the
//! class path.
//!
//! Just before a runner of JUnit 4 or an engine of JUnit 5 runs, its hook reads the plan's order,
//! and rearranges the tree of tests. Runs fork at the first such read, which is after discovery and
//! before any `@BeforeClass`. The hooks use JUnit by reflection, and do nothing if a member is
//! missing.
//!
//! # Limits
//!
//! The adapter reports only that a test has failed, so the message has to come from the output. It
//! cannot list tests or time them either. So a large suite is not divided, and with `--failed` a
//! polluter in another class runs only in the few runs of the whole suite.

use quorate_run_core::plan::test_control::Adapter;

use super::Framework;

pub(super) const FRAMEWORK: Framework = Framework {
    name: "junit",
    // The first is in the commands that `runners` has recorded.
    programs: &["JUnit", "JUnitCore", "ConsoleLauncher", "mvn", "mvnw", "gradle", "gradlew"],
    adapter: || Adapter::default().with_file("enabled", ""),
};
