//! JUnit 4 and 5. The adapter's code is in the agent that each JVM of a test gets (`crates/run/hooks/java`),
//! since the JVM announces its variables, and build tools replace the class path.

use quorate_run_core::plan::test_control::Adapter;

use super::Framework;

pub(super) const FRAMEWORK: Framework = Framework {
    name: "junit",
    // The first is in the commands that `runners` has recorded.
    programs: &["JUnit", "JUnitCore", "ConsoleLauncher", "mvn", "mvnw", "gradle", "gradlew"],
    adapter: || Adapter::default().with_file("enabled", ""),
};
