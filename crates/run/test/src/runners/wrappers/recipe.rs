//! A list of commands for the shell: builds, then tests, then perhaps reports and a clean-up.
//!
//! The builds run natively, and the tests are recorded. What follows them does not run at all, since
//! it would look for their results, or remove their files.

use std::path::Path;

use quorate_history::Error;
use quorate_linux::TEMPORARY_FOLDERS;
use quorate_run_core::front_ends::caller::{file_name, shell_line};

use super::shell_syntax::{Command, commands};
use super::steps::{Step, is_compiled_runner};
use crate::runners::build::Build;
use crate::runners::invocation::Invocation;
use crate::runners::recorder::Recorder;

pub(super) fn has_runner(text: &str) -> bool {
    commands(text).iter().any(|it| Step::of_words(&it.words) == Step::Test)
}

/// Whether its tests can be simulated without its other steps. If a step prevents that, it says so.
pub(super) fn can_split(text: &str, build: &Build<'_>) -> bool {
    if !has_runner(text) {
        return false;
    }
    let commands = commands(text);
    let Some(obstacle) = obstacle(&commands, &build.directory) else { return true };
    let step = match obstacle.words.first() {
        Some(program) => format!("its step `{program}`"),
        None => "its syntax".to_owned(),
    };
    (build.say)(&format!("simulating all of `{}`, because of {step}", shell_line(build.words)));
    false
}

/// The first command that keeps the recipe of a project in `directory` from being split.
fn obstacle<'a>(commands: &'a [Command], directory: &Path) -> Option<&'a Command> {
    let is_test = |command: &Command| Step::of(command) == Step::Test;
    let first = commands.iter().position(is_test).unwrap_or(0);
    let last = commands.iter().rposition(is_test).unwrap_or(0);
    let found = commands.iter().enumerate().find(|&(at, command)| match Step::of(command) {
        Step::Unknown => true,
        Step::Build if at < first => names_hidden_file(command, directory),
        // All tests get the files as the last build has left them.
        Step::Build if at < last => true,
        Step::Build => may_restore(command, &commands[..first]),
        Step::Neutral | Step::Test => false,
    });
    found.map(|(_, command)| command)
}

/// Whether a step after the tests may restore a file of the user's that an earlier one has changed.
fn may_restore(command: &Command, earlier: &[Command]) -> bool {
    let is_named = |file: String| {
        let words = earlier.iter().flat_map(|it| &it.words);
        words.flat_map(|word| word.split(['=', '>'])).any(|it| file_name(it) == file_name(&file))
    };
    command.words.first().is_some_and(|it| file_name(it) == "cp")
        || written_files(command).into_iter().any(is_named)
        || changes_dependencies(command) && earlier.iter().any(changes_dependencies)
}

/// The files into which its output may be redirected.
fn written_files(command: &Command) -> Vec<String> {
    let line = command.words.join(" ");
    let files = line.split('>').skip(1).filter_map(|rest| rest.split_whitespace().next());
    files.filter(|it| command.writes_file && *it != "/dev/null").map(str::to_owned).collect()
}

/// As `go mod edit`, `go get`, `npm install` and `uv sync` do.
fn changes_dependencies(command: &Command) -> bool {
    let is_verb = |word: &String| ["mod", "get", "install", "ci", "sync"].contains(&word.as_str());
    Step::of(command) == Step::Build && command.words.iter().any(is_verb)
}

/// A run has temporary folders of its own, so it would miss what a native step has left there.
fn names_hidden_file(command: &Command, directory: &Path) -> bool {
    let parts = command.words.iter().skip(1).flat_map(|word| word.split(['=', '>']));
    let mut outside = parts.map(Path::new).filter(|path| !path.starts_with(directory));
    outside.any(|path| TEMPORARY_FOLDERS.iter().any(|folder| path.starts_with(folder)))
}

/// Runs a shell whose text is the word at `text_at`, and returns the tests that it would start.
pub(super) fn record(
    build: &Build<'_>,
    shell: &[String],
    text_at: usize,
) -> Result<Vec<Invocation>, Error> {
    let recorder = Recorder::new(":")?;
    let mut words = shell.to_vec();
    words[text_at] = native_text(&shell[text_at], &shell_line(&recorder.words()));
    let (finished, calls) = recorder.run(build, &words, &[])?;
    finished.require_success()?;
    Ok(calls.into_iter().map(Invocation::from).collect())
}

fn native_text(text: &str, recorder: &str) -> String {
    let commands = commands(text);
    let first_test = commands.iter().position(|it| Step::of(it) == Step::Test);
    let mut native = text.to_owned();
    for command in commands[first_test.unwrap_or(commands.len())..].iter().rev() {
        match Step::of(command) {
            Step::Test => native.insert_str(command.span.start, &format!("{recorder} ")),
            Step::Build | Step::Unknown => native.replace_range(command.span.clone(), "true"),
            Step::Neutral => {}
        }
    }
    native
}

/// A later command may use the files of an earlier one, so they stay together. Go's and Cargo's
/// cannot, since their builds would then be simulated.
pub(super) fn grouped(tests: Vec<Invocation>, build: &Build<'_>) -> Result<Vec<Invocation>, Error> {
    let (mut separate, mut others): (Vec<_>, Vec<_>) =
        tests.into_iter().partition(|it| is_compiled_runner(&it.words));
    if others.len() > 1 {
        others = vec![Invocation::in_sequence(&others, build)?];
    }
    separate.append(&mut others);
    Ok(separate)
}

#[test]
fn only_known_builds_around_known_tests_run_natively() {
    for (text, expected) in [
        ("go vet && A='b c' go test 2>&1", Some("go vet && A='b c' RECORD go test 2>&1")),
        (
            "cd \"$(dirname \"$0\")\" # a | b\nexec pytest",
            Some("cd \"$(dirname \"$0\")\" # a | b\nexec RECORD pytest"),
        ),
        (
            "go test \\\n `go list ./... | grep -v x`",
            Some("RECORD go test \\\n `go list ./... | grep -v x`"),
        ),
        (
            "rm -f a; uv run -p 3.12 python -m pytest; rm -f a",
            Some("rm -f a; RECORD uv run -p 3.12 python -m pytest; true"),
        ),
        ("jest; echo ok > passed", Some("RECORD jest; true")),
        ("touch /tmp/shop/a; jest", Some("touch /tmp/shop/a; RECORD jest")),
        ("touch /tmp/a; jest", None),
        ("cp a saved; cp b a; jest; cp saved a", None),
        ("echo a >cfg; jest; echo '<b>c' > ./cfg", None),
        ("go mod edit -replace a=b; go test; go mod edit -dropreplace a", None),
        ("go mod tidy; go test; go tool cover > a", Some("go mod tidy; RECORD go test; true")),
        ("go test -exec sudo", None),
        ("jest; go test -args -c a", Some("RECORD jest; RECORD go test -args -c a")),
        ("go build", None),
        ("echo 'a; pytest'", None),
        ("uv run --with pytest ./deploy", None),
        ("tsc --watch & jest", None),
        ("./check && go test", None),
        ("go test && ./deploy", None),
        ("go test || go test", None),
        ("go test > log", None),
        ("! pytest", None),
        ("PORT=$(./serve) pytest", None),
        ("pytest; cp b settings; pytest", None),
        ("mkdir once; pytest", None),
        ("for it in a b; do\npytest\ndone", None),
        ("echo <<END\npytest\nEND", None),
    ] {
        let is_split =
            has_runner(text) && obstacle(&commands(text), Path::new("/tmp/shop")).is_none();
        assert_eq!(is_split.then(|| native_text(text, "RECORD")).as_deref(), expected, "{text}");
    }
}
