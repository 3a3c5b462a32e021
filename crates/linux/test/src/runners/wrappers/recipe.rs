//! A list of commands for the shell: builds, then tests, then perhaps reports and a clean-up.
//!
//! The builds run natively, and the tests are recorded. What follows them does not run at all, since
//! it would look for their results, or remove their files. So no native step may need to be undone:
//! a recipe with any other change before its tests is not split, and makes it in the simulation.

use std::path::Path;

use quorate_base::Error;
use quorate_linux::TEMPORARY_FOLDERS;
use quorate_run_core::front_ends::caller::{file_name, shell_line};

use super::package_scripts::step_in;
use super::shell_syntax::{Command, commands};
use super::steps::{StepKind, is_compiled_runner};
use crate::runners::build::Build;
use crate::runners::invocation::Invocation;
use crate::runners::recorder::Recorder;

pub(super) struct Recipe<'a> {
    text: &'a str,
    steps: Vec<(StepKind, Command)>,
}

impl<'a> Recipe<'a> {
    /// `directory` is where it starts, if that is known. It tells which scripts npm would run.
    pub(super) fn read(text: &'a str, mut directory: Option<&Path>) -> Recipe<'a> {
        let mut steps = Vec::new();
        for command in commands(text) {
            let step = step_in(&command, directory);
            if command.words.first().is_some_and(|it| it == "cd") {
                directory = None;
            }
            steps.push((step, command));
        }
        Recipe { text, steps }
    }

    /// Whether its tests can be simulated without its other steps. If a step prevents that, it says so.
    pub(super) fn can_split(&self, build: &Build<'_>) -> bool {
        if !has_runner(self.text) {
            return false;
        }
        let obstacle = self.obstacle(&build.directory);
        obstacle.inspect(|it| say_obstacle(it, build)).is_none()
    }

    /// The first command that keeps the recipe of a project in `directory` from being split.
    fn obstacle(&self, directory: &Path) -> Option<&Command> {
        let first = self.first_test();
        let end = self.end_of_tests();
        let found = self.steps.iter().enumerate().find(|&(at, (step, command))| match step {
            StepKind::Unknown => true,
            StepKind::Neutral | StepKind::Check | StepKind::Test => false,
            StepKind::Build if at < first => names_hidden_file(command, directory),
            // All tests get the files as the last build has left them.
            StepKind::Build | StepKind::Edit => at < end,
        });
        let builds = Vec::from_iter(self.builds());
        found.map(|(_, (_, command))| command).or_else(|| self.undoing_step(&builds))
    }

    /// For one that comes before the tests: the first command that is neither harmless nor a build.
    pub(super) fn first_not_native(&self, directory: &Path) -> Option<&Command> {
        let found = self.steps.iter().find(|(step, command)| match step {
            StepKind::Neutral | StepKind::Check => false,
            StepKind::Build => names_hidden_file(command, directory),
            StepKind::Edit | StepKind::Test | StepKind::Unknown => true,
        });
        found.map(|(_, command)| command)
    }

    /// Those before its tests, or all if it has none.
    pub(super) fn builds(&self) -> impl Iterator<Item = &Command> {
        let before = self.steps[..self.first_test()].iter();
        before.filter(|(step, _)| *step == StepKind::Build).map(|(_, command)| command)
    }

    /// The first command after its tests, or of all if it has none, that may undo one of these builds.
    /// Such a build was meant only for the tests, as when it installs another version of a library.
    pub(super) fn undoing_step(&self, builds: &[&Command]) -> Option<&Command> {
        let is_built = |file: &str| builds.iter().flat_map(|it| files_of(it)).any(|it| it == file);
        let found = self.steps[self.end_of_tests()..].iter().find(|(step, command)| match step {
            StepKind::Neutral | StepKind::Check => false,
            StepKind::Edit if only_removes(command) => files_of(command).any(is_built),
            StepKind::Edit if StepKind::of_words(&command.words) == StepKind::Check => false,
            _ => !builds.is_empty(),
        });
        found.map(|(_, command)| command)
    }

    /// The text with `recorder` before each test, and with no other step but the builds before them.
    pub(super) fn native_text(&self, recorder: &str) -> String {
        let first_test = self.first_test();
        let mut native = self.text.to_owned();
        for (at, (step, command)) in self.steps.iter().enumerate().rev() {
            match step {
                StepKind::Test => native.insert_str(command.span.start, &format!("{recorder} ")),
                StepKind::Neutral => {}
                StepKind::Build if at < first_test => {}
                _ => native.replace_range(command.span.clone(), "true"),
            }
        }
        native
    }

    fn first_test(&self) -> usize {
        self.steps.iter().position(|(step, _)| *step == StepKind::Test).unwrap_or(self.steps.len())
    }

    fn end_of_tests(&self) -> usize {
        self.steps.iter().rposition(|(step, _)| *step == StepKind::Test).map_or(0, |last| last + 1)
    }
}

pub(super) fn has_runner(text: &str) -> bool {
    commands(text).iter().any(|it| StepKind::of_words(&it.words) == StepKind::Test)
}

pub(super) fn say_obstacle(obstacle: &Command, build: &Build<'_>) {
    let step = match obstacle.words.first() {
        Some(program) => format!("its step `{program}`"),
        None => "its syntax".to_owned(),
    };
    (build.say)(&format!("simulating all of `{}`, because of {step}", shell_line(build.words)));
}

fn only_removes(command: &Command) -> bool {
    let program = command.words.first().map(|it| file_name(it));
    matches!(program, Some("rm" | "rimraf")) && !command.writes_file
}

/// The names in the paths that it may have among its arguments.
fn files_of(command: &Command) -> impl Iterator<Item = &str> {
    let names = command.words.iter().skip(1).flat_map(|word| word.split(['=', '/']));
    names.filter(|name| !name.starts_with('-') && !name.trim_matches('.').is_empty())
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
    let recipe = Recipe::read(&shell[text_at], Some(&build.directory));
    words[text_at] = recipe.native_text(&shell_line(&recorder.words()));
    let (finished, calls) = recorder.run(build, &words, &[])?;
    finished.require_success()?;
    Ok(calls.into_iter().map(Invocation::from).collect())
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
        ("go vet && A='b c' go test 2>&1", Some("true && A='b c' RECORD go test 2>&1")),
        (
            "cd \"$(dirname \"$0\")\" # a | b\nexec pytest",
            Some("cd \"$(dirname \"$0\")\" # a | b\nexec RECORD pytest"),
        ),
        (
            "go test \\\n `go list ./... | grep -v x`",
            Some("RECORD go test \\\n `go list ./... | grep -v x`"),
        ),
        (
            "uv sync; uv run -p 3.12 python -m pytest; rm -f a",
            Some("uv sync; RECORD uv run -p 3.12 python -m pytest; true"),
        ),
        ("jest; echo ok > passed", Some("RECORD jest; true")),
        ("mkdir -p /tmp/shop/a; jest", Some("mkdir -p /tmp/shop/a; RECORD jest")),
        ("mkdir -p /tmp/a; jest", None),
        ("tsc >/dev/null; eslint --fix .; jest", Some("tsc >/dev/null; true; RECORD jest")),
        ("npm ci --ignore-scripts; jest; rm a", Some("npm ci --ignore-scripts; RECORD jest; true")),
        ("cd elsewhere; npm ci; jest", None),
        ("npm install react@17; jest", None),
        ("cp .env.test .env; jest", None),
        ("rm -rf data; jest", None),
        ("echo a >>log; jest", None),
        ("tsc >&log; jest", None),
        ("npm run build; jest", None),
        ("mkdir -p a/b; jest; rm -rf ./a", None),
        ("pip install six==1; pytest; pip install six==2", None),
        ("cp a saved; cp b a; jest; cp saved a", None),
        ("echo a >cfg; jest; echo '<b>c' > ./cfg", None),
        ("go mod edit -replace a=b; go test; go mod edit -dropreplace a", None),
        ("go mod tidy; go test; go tool cover > a", Some("true; RECORD go test; true")),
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
        let recipe = Recipe::read(text, None);
        let is_split = has_runner(text) && recipe.obstacle(Path::new("/tmp/shop")).is_none();
        assert_eq!(is_split.then(|| recipe.native_text("RECORD")).as_deref(), expected, "{text}");
    }
}
