//! GNU Make. A dry run lists its recipe. It then runs natively, and hands each line to the recorder,
//! which executes only the builds of that list.
//!
//! A `$(shell …)` may do something else once a build has run. So make is stopped there, and goes on
//! only after another dry run has changed no file either.

use std::path::{Path, PathBuf};

use quorate_run_core::front_ends::caller::{file_name, shell_line};

use super::Unwrapped;
use super::recipe::{self, Recipe};
use super::script::is_shell;
use super::shell_syntax::commands;
use super::steps::StepKind;
use crate::runners::build::Build;
use crate::runners::dry_run::DryRun;
use crate::runners::invocation::Invocation;
use crate::runners::recorder::Recorder;

const DRY_RUN: [&str; 4] = ["--dry-run", "--silent", "--no-print-directory", "--jobs=1"];
/// The recorder's calls are `SHELL -ec LINE`.
const LINE_AT: usize = 2;

pub(super) fn unwrap(build: &Build<'_>) -> Unwrapped {
    // Even a dry run executes `$(shell …)` and some lines, so it is simulated.
    let dry_run = [build.words, &DRY_RUN.map(str::to_owned)].concat();
    let Some(DryRun { output, changed_file }) = build.simulate(&dry_run) else { return Ok(None) };
    if output.is_empty() {
        // The goal is up to date, as when a folder has its name. make would succeed without a test.
        return Ok(Some(Vec::new()));
    }
    let (recursions, lines): (Vec<_>, Vec<_>) =
        joined_lines(output).into_iter().partition(|line| only_calls_make(line));
    // The dry run does not say in which folder a line would run.
    let stays = recursions.is_empty() && !build.words.iter().any(|it| may_change_folder(it));
    let directory = stays.then_some(build.directory.as_path());
    if !Recipe::read(&lines.join("\n"), directory).can_split(build) {
        return Ok(None);
    }
    let command = shell_line(build.words);
    if !changes_no_file(changed_file, build) {
        return Ok(None);
    }
    let query = [&dry_run[..], &["--print-data-base".to_owned()]].concat();
    let text = [&recursions[..], &lines[..]].concat().join("\n");
    if build.simulate(&query).is_none_or(|it| needs_own_shell(&it.output, &text)) {
        (build.say)(&format!("simulating all of `{command}`, because of its SHELL or .SHELLFLAGS"));
        return Ok(None);
    }
    let builds = Vec::from_iter(lines.into_iter().take_while(|line| !recipe::has_runner(line)));
    let mut checked = 0;
    loop {
        let recorder = Recorder::new(&pass_through(&recursions, &builds, checked, directory))?;
        // The makefile's own shell then takes the recorder for its script.
        let flags = [format!(".SHELLFLAGS={}", recorder.program()), "--jobs=1".to_owned()];
        let (finished, calls) = recorder.run(build, &[build.words, &flags].concat(), &[])?;
        let Some(built) = recorder.note("stopped").and_then(|it| it.trim().parse().ok()) else {
            finished.require_success()?;
            return tests_of(calls.into_iter().map(Invocation::from).collect(), directory, build);
        };
        if !build.simulate(&dry_run).is_some_and(|it| changes_no_file(it.changed_file, build)) {
            return Ok(None);
        }
        checked = built;
    }
}

/// If a dry run has changed one, this says so.
fn changes_no_file(changed_file: Option<PathBuf>, build: &Build<'_>) -> bool {
    let Some(file) = changed_file else { return true };
    let file = file.strip_prefix(&build.directory).unwrap_or(&file).display();
    let command = shell_line(build.words);
    (build.say)(&format!("simulating all of `{command}`, because its makefile changes {file}"));
    false
}

fn may_change_folder(word: &str) -> bool {
    word.starts_with("--dir") || word.starts_with('-') && word.contains('C')
}

/// The recorder keeps a makefile's shell, but gives it only `-ec`. Whether that can change a recipe.
fn needs_own_shell(database: &[String], recipe: &str) -> bool {
    let values = database.iter().filter_map(|line| shell_setting(line));
    evades_recorder(database)
        || values.flat_map(str::split_whitespace).any(|word| match word {
            "errexit" => false,
            "nounset" => recipe.contains('$'),
            "pipefail" => recipe.contains('|'),
            _ if word.starts_with('-') => word.chars().any(|flag| match flag {
                'u' => recipe.contains('$'),
                _ => !"-ceox".contains(flag),
            }),
            _ => !is_shell(word) && file_name(word) != "env",
        })
}

/// Whether a makefile keeps our `.SHELLFLAGS` from itself or from a sub-make, whose recipes would then
/// run natively. A comment before each variable gives its origin.
fn evades_recorder(database: &[String]) -> bool {
    database.windows(2).any(|pair| {
        pair[0].starts_with("# 'override'") && pair[1].contains(".SHELLFLAGS")
            || !pair[0].starts_with("# default")
                && !pair[0].starts_with("# environment")
                && pair[1].starts_with("MAKEOVERRIDES")
    })
}

/// The value in a line such as `SHELL = bash` or `test: .SHELLFLAGS := -uc`.
fn shell_setting(line: &str) -> Option<&str> {
    let (left, value) = line.split_once("= ")?;
    let name = left.trim_end_matches([':', '+', ' ']).rsplit(' ').next()?;
    ["SHELL", ".SHELLFLAGS"].contains(&name).then_some(value)
}

/// The recorded lines can differ from those of the dry run, so they are judged again.
fn tests_of(lines: Vec<Invocation>, directory: Option<&Path>, build: &Build<'_>) -> Unwrapped {
    let text = Vec::from_iter(lines.iter().map(|it| it.words[LINE_AT].as_str())).join("\n");
    if !Recipe::read(&text, directory).can_split(build) {
        return Ok(None);
    }
    let mut tests = Vec::new();
    for line in lines {
        if tests.is_empty() || recipe::has_runner(&line.words[LINE_AT]) {
            let found =
                line.as_build(build, |inner| recipe::record(inner, &line.words, LINE_AT))?;
            tests.extend(found.into_iter().map(|test| test.below(&line)));
        }
    }
    recipe::grouped(tests, build).map(Some)
}

/// The recorder first adds the shell to its arguments. Only `$(shell …)` writes to a pipe. A build
/// may have the same text as a clean-up, so none is executed once a line has been recorded.
///
/// The recorder has replaced the makefile's flags, which may have had `-e`. Without that,
/// `cd build; rm -rf *` could go on in the wrong folder.
///
/// A dry run has seen what the first `checked` lines of `builds` have made.
fn pass_through(
    recursions: &[String],
    builds: &[String],
    checked: usize,
    directory: Option<&Path>,
) -> String {
    let execute = |(line, number): (&String, usize)| {
        let recipe = Recipe::read(line, directory);
        let is_new = number > checked && recipe.builds().next().is_some();
        let note =
            if is_new { format!(r#"echo {number} >"$folder/built"; "#) } else { String::new() };
        let [line, native] = [line.clone(), recipe.native_text("")].map(|it| shell_line(&[it]));
        format!(r#"[ {line} != "$3" ] || {{ {note}exec "$1" "$2" {native}; }}; "#)
    };
    format!(
        r#"[ $# = 3 ] || exec /bin/sh "$0" "$(readlink /proc/$$/exe)" -ec "$1"
        if [ -p /dev/stdout ]; then
            [ -e "$folder/built" ] || exec "$1" -c "$3"
            cp "$folder/built" "$folder/stopped"
        fi
        [ ! -e "$folder/stopped" ] || exit 1
        for line in {}; do [ "$line" != "$3" ] || exec "$@"; done
        [ ! -s "$folder/order" ] || return 0
        {}:"#,
        shell_line(recursions),
        String::from_iter(builds.iter().zip(1..).map(execute)),
    )
}

/// A further make inherits the dry run, and the recorder.
fn only_calls_make(line: &str) -> bool {
    let commands = commands(line);
    let Some((last, before)) = commands.split_last() else { return false };
    last.words.first().is_some_and(|it| ["make", "gmake"].contains(&file_name(it)))
        && last.substitutions.is_empty()
        && !last.is_in_background
        && !line.contains("FLAGS=")
        && before.iter().all(|it| StepKind::of(it) == StepKind::Neutral)
}

/// Joins each line that ends with a backslash to the next.
fn joined_lines(output: Vec<String>) -> Vec<String> {
    let groups = output.split_inclusive(|line| !line.ends_with('\\'));
    groups.map(|group| group.join("\n")).collect()
}
