//! Gradle. It builds natively, with an init script that records its tasks of tests.

use std::fs;

use quorate_base::Error;

use super::build::{Build, no_temporary_files};
use super::junit::{self, LARGE_STACK, QUICK_START};
use super::recorder::Recorder;
use crate::target::Target;

const INIT_SCRIPT: &str = include_str!("recorder.gradle");
/// Any other task may publish or deploy something, so it must not run natively.
const TASKS: [&str; 7] = ["clean", "cleanTest", "classes", "testClasses", "test", "check", "build"];
/// The usual names of further suites.
const SUITES: [&str; 4] = ["unitTest", "integrationTest", "functionalTest", "jvmTest"];
#[rustfmt::skip]
const VALUED_OPTIONS: [&str; 16] = [
    "--tests", "-x", "--exclude-task", "-p", "--project-dir", "-g", "--gradle-user-home", "-I",
    "--init-script", "-D", "--system-prop", "-P", "--project-prop", "--console", "--max-workers",
    "--warning-mode",
];
/// No daemon outlives the build, not even Kotlin's. A cached configuration would have no project for
/// the script to ask. Old versions ignore these properties, and would refuse the options.
const OWN_OPTIONS: [&str; 4] = [
    "--no-daemon",
    "-Pkotlin.compiler.execution.strategy=in-process",
    "-Dorg.gradle.configuration-cache=false",
    "-Dorg.gradle.unsafe.configuration-cache=false",
];
const OVERRIDDEN_OPTIONS: [&str; 6] =
    ["--daemon", "--no-daemon", "--configuration-cache", "--continuous", "-t", "--scan"];

pub(super) fn only_tests(build: &Build<'_>) -> bool {
    let tasks = build.operands(&VALUED_OPTIONS);
    let mut names = tasks.iter().filter_map(|(_, path)| path.rsplit(':').next());
    // Without a task Gradle runs the build's default ones.
    !tasks.is_empty() && names.all(|name| TASKS.contains(&name) || SUITES.contains(&name))
}

pub(super) fn targets(build: &Build<'_>) -> Result<Vec<Target>, Error> {
    let recorder = Recorder::new(":")?;
    let script = recorder.folder().join("recorder.gradle");
    fs::write(&script, INIT_SCRIPT).map_err(no_temporary_files)?;
    // The daemon takes its options from the build, and so would miss those in `GRADLE_OPTS`.
    let inherited = build.variable("JAVA_TOOL_OPTIONS").unwrap_or_default();
    let variables = [
        ("QUORATE_RECORDER", recorder.folder().display().to_string()),
        ("JAVA_TOOL_OPTIONS", format!("{QUICK_START} {LARGE_STACK} {inherited}")),
    ];
    let native = command_with(build, &["--init-script", &script.to_string_lossy()]);
    let (finished, calls) = recorder.run(build, &native, &variables)?;
    // A `doLast` may have failed for lack of results. Any other failure recurs in the simulation.
    let Some(reason) = junit::refusal(&recorder, &calls) else {
        finished.require_success()?;
        return junit::targets(build, calls);
    };
    junit::say_fallback(build, "Gradle", &reason);
    // Without the script's action the tests are out of date, but the cache may have their results.
    let mut simulated = command_with(build, &["--offline", "--no-build-cache"]);
    simulated.retain(|word| word != "clean" && word != "--build-cache");
    Ok(vec![Target { has_launcher: true, ..build.target(&simulated, &build.directory) }])
}

fn command_with(build: &Build<'_>, options: &[&str]) -> Vec<String> {
    let mut words = build.words.to_vec();
    words.retain(|word| !OVERRIDDEN_OPTIONS.contains(&word.as_str()));
    words.splice(1..1, OWN_OPTIONS.iter().chain(options).map(|it| (*it).to_owned()));
    words
}
