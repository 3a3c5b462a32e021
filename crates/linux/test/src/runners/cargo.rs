//! `cargo test` and `cargo nextest run`, which start each program through the target's runner.
//! Cargo starts one for each crate of tests and each example in the docs, and nextest for each test.

use quorate_base::Error;
use quorate_run_core::front_ends::caller::file_name;

use super::build::Build;
use super::recorder::{Call, Recorder};
use crate::target::Target;

const RUNNER_VARIABLES: [&str; 2] = [
    "CARGO_TARGET_X86_64_UNKNOWN_LINUX_GNU_RUNNER",
    "CARGO_TARGET_X86_64_UNKNOWN_LINUX_MUSL_RUNNER",
];
const VALUED_OPTIONS: [&str; 4] = ["--config", "--color", "-C", "-Z"];
/// With one thread, rustdoc prints the name of an example before it starts it. The zero tells this
/// argument from a user's.
const ONE_THREAD: &str = "--test-threads=01";
/// nextest first asks each binary for the names of its tests.
const PASS_LISTINGS: &str = r#"[ "${2-}" != --list ] || exec "$@""#;
/// These differ from one call of nextest to the next, and would make a seed's run differ.
const FIXED_VARIABLES: [(&str, &str); 4] = [
    ("NEXTEST_RUN_ID", "00000000-0000-0000-0000-000000000000"),
    ("NEXTEST_ATTEMPT_ID", "00000000-0000-0000-0000-000000000000"),
    ("NEXTEST_TEST_GLOBAL_SLOT", "0"),
    ("NEXTEST_TEST_GROUP_SLOT", "0"),
];
/// The name that rustdoc gives the program of an example.
const DOC_TEST_PROGRAM: &str = "rust_out";
/// Since the edition of 2024 one program has many examples, and starts itself for each by this path.
const DOC_TEST_PATH_VARIABLE: &str = "RUSTDOC_DOCTEST_BIN_PATH";
/// What rustdoc says of an example that should panic, since the recorder does not.
const DID_NOT_PANIC: &str = "Test executable succeeded, but it's marked `should_panic`";

pub(super) fn runs_tests(build: &Build<'_>) -> bool {
    matches!(build.operands(&VALUED_OPTIONS)[..], [(_, "test" | "t" | "nextest"), ..])
}

pub(super) fn targets(build: &Build<'_>) -> Result<Vec<Target>, Error> {
    let recorder = Recorder::new(PASS_LISTINGS)?;
    let runner = format!("/bin/sh {}", recorder.program());
    let variables = RUNNER_VARIABLES.map(|name| (name, runner.clone()));
    let words = native_command(build);
    let (finished, calls) = recorder.run(build, &words, &variables)?;
    let should_panic = finished.output.matches(DID_NOT_PANIC).count();
    let has_to_panic = |call: &Call| {
        let is_failed = |name| finished.output.contains(&format!("---- {name} stdout ----"));
        name_of_example(call).is_some_and(is_failed)
    };
    if should_panic == 0 || should_panic < finished.output.matches(" stdout ----").count() {
        finished.require_success()?;
    } else if calls.iter().filter(|call| has_to_panic(call)).count() < should_panic {
        return Err(Error::with_remedy(
            "cannot run here: rustdoc has not said which examples are marked `should_panic`",
            "leave out --quiet and --test-threads, or leave the examples out with --tests",
        ));
    }
    let target = |mut call: Call| {
        call.words.retain(|word| word != ONE_THREAD);
        for (name, fixed) in FIXED_VARIABLES {
            call.variables.entry(name.to_owned()).and_modify(|value| *value = fixed.to_owned());
        }
        let own_path = call.variables.entry(DOC_TEST_PATH_VARIABLE.to_owned());
        own_path.and_modify(|value| *value = "/proc/self/exe".to_owned());
        let name = name_of(&call);
        let is_one_test =
            call.variables.contains_key("NEXTEST") || name_of_example(&call).is_some();
        let parallel_group = may_run_beside_others(&call, build).then(|| recorder.program());
        let is_inverted = has_to_panic(&call);
        let mut target = Target {
            may_have_no_tests: !is_one_test,
            parallel_group,
            package: binary_id(&call),
            only_test: test_of_nextest(&call).or(name_of_example(&call)).map(str::to_owned),
            ..call.into_target(name, build)?
        };
        if is_inverted {
            let complaint = "echo 'the example should panic, and has not'; exit 1";
            target.command = format!("if ({}); then {complaint}; fi", target.command);
        }
        Ok(target)
    };
    calls.into_iter().map(target).collect()
}

/// The user's command, changed so that it starts all programs and names each example.
fn native_command(build: &Build<'_>) -> Vec<String> {
    let mut words = build.words.to_vec();
    let (at, subcommand) = build.operands(&VALUED_OPTIONS)[0];
    if subcommand == "nextest" {
        return words;
    }
    if build.position_of(&["--no-fail-fast"]).is_none() {
        words.insert(at + 1, "--no-fail-fast".to_owned());
    }
    if !words.iter().any(|word| word.starts_with("--test-threads")) {
        if !words.iter().any(|word| word == "--") {
            words.push("--".to_owned());
        }
        words.push(ONE_THREAD.to_owned());
    }
    words
}

/// Only nextest starts programs side by side. It tells each its number of threads and its group, but
/// not whether it has all threads to itself, so such a setting counts for all tests.
fn may_run_beside_others(call: &Call, build: &Build<'_>) -> bool {
    let variable = |name: &str| call.variables.get(name).cloned().or_else(|| build.variable(name));
    let Some(workspace) = variable("NEXTEST_WORKSPACE_ROOT") else { return false };
    let settings = std::fs::read_to_string(format!("{workspace}/.config/nextest.toml"));
    call.variables.contains_key("NEXTEST_RUN_ID")
        && variable("NEXTEST_TEST_THREADS").is_some_and(|threads| threads != "1")
        && variable("NEXTEST_TEST_GROUP").is_some_and(|group| group == "@global")
        && !settings.is_ok_and(|text| text.contains("threads-required"))
        && !build.words.iter().any(|word| word.contains("-config-file"))
}

fn is_doc_test(call: &Call) -> bool {
    file_name(&call.words[0]) == DOC_TEST_PROGRAM
}

/// As in `src/lib.rs - Pool::new (line 7)`.
fn name_of_example(call: &Call) -> Option<&str> {
    call.announcement.strip_prefix("test ")?.strip_suffix(" ... ")
}

fn name_of(call: &Call) -> String {
    if is_doc_test(call) {
        return format!("doc {}", name_of_example(call).unwrap_or("tests"));
    }
    match test_of_nextest(call) {
        Some(test) => format!("{} {test}", program_of(call)),
        None => program_of(call).to_owned(),
    }
}

/// Its name without the hash.
fn program_of(call: &Call) -> &str {
    let program = file_name(&call.words[0]);
    program.rsplit_once('-').map_or(program, |(name, _)| name)
}

fn test_of_nextest(call: &Call) -> Option<&str> {
    let test = call.words.iter().skip_while(|word| *word != "--exact").nth(1)?;
    call.variables.contains_key("NEXTEST").then_some(test)
}

/// What nextest calls the program. Under Cargo itself, one with its package's name is taken for the
/// library.
fn binary_id(call: &Call) -> Option<String> {
    let package = call.variables.get("CARGO_PKG_NAME")?;
    let is_library = is_doc_test(call) || program_of(call) == package.replace('-', "_");
    Some(match call.variables.get("NEXTEST_BINARY_ID") {
        Some(id) => id.clone(),
        None if is_library => package.clone(),
        None => format!("{package}::{}", program_of(call)),
    })
}
