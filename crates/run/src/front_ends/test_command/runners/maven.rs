//! Maven. Surefire talks to the JVM of the tests in a protocol that changes with its version, so
//! Maven is simulated too. It first runs natively, to compile and to download all that it needs.

use quorate_history::Error;
use regex_lite::Regex;
use tempfile::NamedTempFile;

use super::build::{Build, no_temporary_files};
use crate::front_ends::test_command::target::Target;

/// Surefire downloads its adapter for JUnit or TestNG only if there are classes to test. So this
/// selects classes, and none of their methods.
const NO_METHODS: [&str; 4] = [
    "-Dtest=*Test*#quorateSelectsNoMethod",
    "-DfailIfNoTests=false",
    "-Dsurefire.failIfNoSpecifiedTests=false",
    "-Dmaven.test.failure.ignore=true",
];
/// Any other goal may publish or deploy something, so it must not run natively.
const GOALS: [&str; 7] =
    ["clean", "compile", "test-compile", "test", "surefire:test", "package", "verify"];
#[rustfmt::skip]
const VALUED_OPTIONS: [&str; 14] = [
    "-D", "--define", "-P", "--activate-profiles", "-pl", "--projects", "-f", "--file", "-s",
    "--settings", "-T", "--threads", "-rf", "--resume-from",
];
/// Maven's own JVM lives for seconds, which is too short for the optimising compiler to pay.
const QUICK_START: &str = "-XX:TieredStopAtLevel=1";

/// These plugins only check or write files, which the native build has done.
#[rustfmt::skip]
const FINISHED_PLUGINS: [&str; 10] = [
    "clean", "resources", "compiler", "enforcer", "checkstyle", "spotless", "animal-sniffer", "bnd",
    "bundle", "remote-resources",
];

pub(super) fn only_tests(build: &Build<'_>) -> bool {
    build.operands(&VALUED_OPTIONS).iter().all(|(_, goal)| GOALS.contains(goal))
}

pub(super) fn targets(build: &Build<'_>) -> Result<Vec<Target>, Error> {
    let log = NamedTempFile::new().map_err(no_temporary_files)?;
    let mut native = build.words.to_vec();
    native.retain(|word| !word.starts_with("-Dtest=") && word != "-q" && word != "--quiet");
    native.extend(NO_METHODS.into_iter().chain(["-DskipITs", "--batch-mode"]).map(str::to_owned));
    let options = format!("{QUICK_START} {}", build.variable("MAVEN_OPTS").unwrap_or_default());
    let finished = build.run(&native, &[("MAVEN_OPTS", options)], log.path())?;
    finished.require_success()?;

    let mut simulated = build.words.to_vec();
    if let Some(goals) = remaining_goals(&finished.output) {
        for (at, _) in build.operands(&VALUED_OPTIONS).into_iter().rev() {
            simulated.remove(at);
        }
        simulated.extend(goals);
    }
    simulated.retain(|word| word != "clean");
    simulated.extend(["--offline", "--batch-mode"].map(str::to_owned));
    let mut target = Target::of_words(&simulated, &build.directory);
    target.command = format!("export MAVEN_OPTS=\"{QUICK_START} $MAVEN_OPTS\"; {}", target.command);
    Ok(vec![target])
}

/// The goals that the tests need, by the log of the native build. Loading the other plugins would
/// take half of each start. `None` if an unknown plugin may set something up for the tests, or if
/// there are several modules, which find each other's classes only within a whole build.
fn remaining_goals(log: &str) -> Option<Vec<String>> {
    let heading = Regex::new(r"--- (\S+):(\S+):(\S+) \((.*)\) @ (\S+) ---").expect("it is valid");
    let mut first_module = None;
    let mut goals = Vec::new();
    for execution in heading.captures_iter(log) {
        let (_, [plugin, version, goal, id, module]) = execution.extract();
        // Since version 3.9 Maven prints only this short name.
        let plugin = plugin.trim_end_matches("-plugin").trim_end_matches("-maven");
        let coordinates = match (plugin.trim_start_matches("maven-"), goal) {
            _ if *first_module.get_or_insert(module) != module => return None,
            (name @ ("surefire" | "toolchains"), _) => {
                format!("org.apache.maven.plugins:maven-{name}-plugin")
            }
            ("jacoco", "prepare-agent") => "org.jacoco:jacoco-maven-plugin".to_owned(),
            ("jacoco", "report") => continue,
            (name, _) if FINISHED_PLUGINS.contains(&name) => continue,
            _ => return None,
        };
        goals.push(format!("{coordinates}:{version}:{goal}@{id}"));
    }
    goals.iter().any(|goal| goal.contains("surefire")).then_some(goals)
}

#[test]
fn only_a_single_module_with_known_plugins_skips_its_build() {
    let log = "[INFO] --- maven-compiler-plugin:3.1:compile (default-compile) @ app ---\n\
               [INFO] --- surefire:3.2.5:test (default-test) @ app ---\n";
    let goal = "org.apache.maven.plugins:maven-surefire-plugin:3.2.5:test@default-test";
    assert_eq!(remaining_goals(log).unwrap(), [goal]);
    assert_eq!(remaining_goals(&log.replacen("@ app", "@ core", 1)), None);
    assert_eq!(remaining_goals(&log.replace("compiler", "antrun")), None);
    assert_eq!(remaining_goals(""), None);
}
