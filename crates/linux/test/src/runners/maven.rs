//! Maven. It runs natively, to compile and to download all that it needs, while an agent records the
//! JVMs that Surefire starts. Only where those cannot run by themselves is Maven simulated too.

use quorate_base::Error;
use regex_lite::Regex;
use tempfile::NamedTempFile;

use super::build::{Build, no_temporary_files};
use super::junit::{self, LARGE_STACK, QUICK_START};
use super::recorder::Recorder;
use crate::target::Target;

/// Surefire downloads its adapter for JUnit or TestNG only if there are classes to test. So this
/// selects classes, and none of their methods.
const NO_METHODS: &str = "-Dtest=*Test*#quorateSelectsNoMethod";
const NATIVE_OPTIONS: [&str; 5] = [
    "-DfailIfNoTests=false",
    "-Dsurefire.failIfNoSpecifiedTests=false",
    "-Dmaven.test.failure.ignore=true",
    "-DskipITs",
    "--batch-mode",
];
/// Any other goal may publish or deploy something, so it must not run natively.
const GOALS: [&str; 7] =
    ["clean", "compile", "test-compile", "test", "surefire:test", "package", "verify"];
#[rustfmt::skip]
const VALUED_OPTIONS: [&str; 14] = [
    "-D", "--define", "-P", "--activate-profiles", "-pl", "--projects", "-f", "--file", "-s",
    "--settings", "-T", "--threads", "-rf", "--resume-from",
];
/// Each execution of a plugin begins with this: the plugin, its version, the goal, its id, the module.
const HEADING: &str = r"--- (\S+):(\S+):(\S+) \((.*)\) @ (\S+) ---";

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
    let recorder = Recorder::new(":")?;
    let launcher = junit::keep_launcher(build)?;
    let agent = format!("-javaagent:{}={}", launcher.display(), recorder.folder().display());
    let inherited = build.variable("JAVA_TOOL_OPTIONS").unwrap_or_default();
    let variables = [
        ("JAVA_TOOL_OPTIONS", format!("{QUICK_START} \"{agent}\" {inherited}")),
        native_jvm(build),
    ];
    let (finished, calls) = recorder.run(build, &native_command(build), &variables)?;
    let reason = match junit::refusal(&recorder, &calls).or(needed_plugin(&finished.output)) {
        Some(reason) => reason,
        None if have_tests_run(&finished.output) => "its JVMs cannot be recorded".to_owned(),
        None if finished.status.success() => return junit::targets(build, calls),
        None => "the build fails while its tests are recorded".to_owned(),
    };
    let target = simulated_maven(build)?;
    junit::say_fallback(build, "Maven", &reason);
    Ok(vec![target])
}

fn native_command(build: &Build<'_>) -> Vec<String> {
    let mut words = build.words.to_vec();
    words.retain(|word| word != "-q" && word != "--quiet");
    words.extend(NATIVE_OPTIONS.map(str::to_owned));
    words
}

fn native_jvm(build: &Build<'_>) -> (&'static str, String) {
    let inherited = build.variable("MAVEN_OPTS").unwrap_or_default();
    ("MAVEN_OPTS", format!("{QUICK_START} {LARGE_STACK} {inherited}"))
}

/// They have if the build replaces the variable that names the agent.
fn have_tests_run(log: &str) -> bool {
    Regex::new("Tests run: [1-9]").expect("it is valid").is_match(log)
}

/// Names a plugin that starts a server for the tests, or runs tests without Surefire.
fn needed_plugin(log: &str) -> Option<String> {
    Regex::new(HEADING).expect("it is valid").captures_iter(log).find_map(|execution| {
        let (_, [plugin, _, goal, _, _]) = execution.extract();
        let runs_tests =
            ["test", "integration-test"].contains(&goal) && !plugin.contains("surefire");
        (runs_tests || goal.starts_with("start")).then(|| format!("the build runs {plugin}:{goal}"))
    })
}

fn simulated_maven(build: &Build<'_>) -> Result<Target, Error> {
    let log = NamedTempFile::new().map_err(no_temporary_files)?;
    let mut native = native_command(build);
    native.retain(|word| !word.starts_with("-Dtest="));
    native.push(NO_METHODS.to_owned());
    let finished = build.run(&native, &[native_jvm(build)], log.path())?;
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
    let mut target = build.target(&simulated, &build.directory);
    target.command = format!("export MAVEN_OPTS=\"{QUICK_START} $MAVEN_OPTS\"; {}", target.command);
    Ok(target)
}

/// The goals that the tests need, by the log of the native build. Loading the other plugins would
/// take half of each start. `None` if an unknown plugin may set something up for the tests, or if
/// there are several modules, which find each other's classes only within a whole build.
fn remaining_goals(log: &str) -> Option<Vec<String>> {
    let heading = Regex::new(HEADING).expect("it is valid");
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
fn a_plugin_that_serves_or_runs_tests_keeps_maven_in_the_simulation() {
    let log = "[INFO] --- surefire:3.2.5:test (default-test) @ app ---\n";
    assert_eq!(needed_plugin(log), None);
    let other_tests = needed_plugin(&log.replace("surefire", "scalatest"));
    assert_eq!(other_tests.unwrap(), "the build runs scalatest:test");
    assert!(needed_plugin(&log.replace("surefire:3.2.5:test", "jetty:9.4:start")).is_some());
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
