//! Takes the JVMs of JUnit's tests out of a native build, so that no run has to start the build tool.
//!
//! Code within that build notes each JVM as a call of our launcher, with the same options, class
//! path, properties and tests. If the launcher could not run them as the tool does, it notes a
//! refusal. `.ci/java-classes` compiles the folder `src` into `launcher.jar`.
//!
//! That code is a Java agent for Maven, and an init script for Gradle. Surefire's and Gradle's own
//! launchers cannot be used, since they talk to their tools in protocols that change between
//! versions.
//!
//! # Limits
//!
//! The tool itself is simulated for TestNG, Failsafe, a plugin that starts a server, Gradle's
//! `forkEvery`, and Surefire's `forkCount=0`, `useSystemClassLoader=false` and `parallel`.
//! Surefire's classes are then not shuffled. JaCoCo's agent is left out of a recorded JVM, and so
//! measures nothing.

use std::fs;
use std::path::PathBuf;

use quorate_base::Error;
use quorate_run_core::front_ends::caller::{file_name, shell_line};

use super::build::Build;
use super::recorder::{Call, Recorder, checksum, keep};
use crate::target::Target;

const LAUNCHER: &[u8] = include_bytes!("launcher.jar");
const MAIN_CLASS: &str = "quorate.junit.Launcher";
/// These JVMs live for seconds, which is too short for the optimising compiler to pay.
pub(super) const QUICK_START: &str = "-XX:TieredStopAtLevel=1";
/// The quick compiler's code has larger frames, with which javac overflows the default stack of 1 MiB
/// on a long expression.
pub(super) const LARGE_STACK: &str = "-Xss8m";
/// Ten times the defaults. Each run would compile the same barely used methods again, and that takes
/// two thirds of a short test's system calls.
const LATE_COMPILATION: [&str; 3] = [
    "-XX:Tier3InvocationThreshold=2000",
    "-XX:Tier3MinInvocationThreshold=1000",
    "-XX:Tier3CompileThreshold=20000",
];
/// Linux refuses a longer argument (`MAX_ARG_STRLEN`), less some room for the launcher's path.
const MAX_WORD_BYTES: usize = 124 << 10;

/// Writes the launcher's archive into the campaign's folder.
pub(super) fn keep_launcher(build: &Build<'_>) -> Result<PathBuf, Error> {
    let path = build.programs.join(format!("launcher-{}.jar", checksum(LAUNCHER)));
    keep(&path, LAUNCHER).map_err(|error| build.cannot_keep(&error))?;
    Ok(path)
}

/// Why the build tool has to be simulated after all, if it has.
pub(super) fn refusal(recorder: &Recorder, calls: &[Call]) -> Option<String> {
    if calls.iter().flat_map(|it| &it.words).any(|word| word.len() > MAX_WORD_BYTES) {
        return Some("the class path is too long for a command".to_owned());
    }
    fs::read_to_string(recorder.folder().join("refusal")).ok()
}

pub(super) fn say_fallback(build: &Build<'_>, tool: &str, reason: &str) {
    (build.say)(&format!("{tool} itself is simulated, which is slow, because {reason}"));
}

pub(super) fn targets(build: &Build<'_>, mut calls: Vec<Call>) -> Result<Vec<Target>, Error> {
    let launcher = keep_launcher(build)?;
    // Surefire tells each of its parallel forks about all classes, and hands those out later.
    calls.sort_by_cached_key(|it| (it.words.clone(), it.directory.clone(), it.variables.clone()));
    calls.dedup_by(|one, other| one.words == other.words && one.directory == other.directory);
    let is_alone = calls.len() == 1;
    let mut targets = Vec::new();
    for mut call in calls {
        let name = if is_alone { file_name(&build.words[0]).to_owned() } else { name_of(&call) };
        let identity = shell_line(&call.words);
        // JaCoCo would instrument the classes in each run, for a file that is discarded.
        call.words.retain(|word| !is_jacoco(word));
        call.words
            .splice(1..1, LATE_COMPILATION.into_iter().chain([QUICK_START]).map(str::to_owned));
        if let Some(main) = call.words.iter().position(|word| word == MAIN_CLASS) {
            call.words[main - 1] += &format!(":{}", launcher.display());
        }
        let target = call.into_target(name, build)?;
        // The word tells the first run which adapter to wait for.
        let command = format!(": JUnit; {}", target.command);
        targets.push(Target { command, identity, may_have_no_tests: !is_alone, ..target });
    }
    Ok(targets)
}

/// Its only class, or else its module.
fn name_of(call: &Call) -> String {
    match Vec::from_iter(call.words.iter().filter_map(|word| word.strip_prefix("class=")))[..] {
        [class] => class.to_owned(),
        _ => file_name(&call.directory.to_string_lossy()).to_owned(),
    }
}

fn is_jacoco(option: &str) -> bool {
    let archive = option.strip_prefix("-javaagent:").and_then(|it| it.split('=').next());
    archive.is_some_and(|path| file_name(path).contains("jacoco"))
}
