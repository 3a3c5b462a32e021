//! The scripts of a `package.json`. One that is called `build` may do anything, so its text counts.

use std::path::Path;

use serde_json::Value;

use super::shell_syntax::{Command, commands};
use super::steps::{StepKind, options_of_installer};

/// A script may call itself.
const MAX_DEPTH: usize = 8;
/// An installer runs these scripts of the project, each with those around it.
const SCRIPTS_OF_INSTALLERS: [&str; 4] = ["install", "prepare", "prepublish", "dependencies"];

/// The texts of a script and of those around it. One that is missing is empty.
pub(super) struct Scripts {
    pub(super) before: String,
    pub(super) main: String,
    pub(super) after: String,
}

impl Scripts {
    pub(super) fn read(directory: &Path, name: &str) -> Scripts {
        let package = packages_around(directory).next().unwrap_or_default();
        let [before, main, after] = ["pre", "", "post"].map(|prefix| {
            package["scripts"][format!("{prefix}{name}")].as_str().unwrap_or_default().to_owned()
        });
        Scripts { before, main, after }
    }
}

/// The nearest is first.
fn packages_around(directory: &Path) -> impl Iterator<Item = Value> {
    let files = directory.ancestors().flat_map(|it| std::fs::read(it.join("package.json")));
    files.map(|bytes| serde_json::from_slice(&bytes).unwrap_or_default())
}

/// What a command does with the scripts that it starts. `directory` is where it runs, if that is known.
pub(super) fn step_in(command: &Command, directory: Option<&Path>) -> StepKind {
    step_at_depth(command, directory, 0)
}

fn step_at_depth(command: &Command, directory: Option<&Path>, depth: usize) -> StepKind {
    let step = StepKind::of(command);
    let directory = directory.filter(|_| depth < MAX_DEPTH);
    match options_of_installer(&command.words) {
        Some(options) if step == StepKind::Build => {
            let is_build = options.iter().any(|it| it == "--ignore-scripts")
                || directory.is_some_and(|it| only_builds_on_install(options, it, depth));
            if is_build { step } else { StepKind::Edit }
        }
        _ if step == StepKind::Test => step,
        _ => directory.and_then(|it| step_of_script(command, it, depth)).unwrap_or(step),
    }
}

/// The scripts of other packages than the nearest one are not read, and may do anything.
fn only_builds_on_install(options: &[String], directory: &Path, depth: usize) -> bool {
    let has_others = options.iter().any(|it| it.contains('='))
        || packages_around(directory).any(|it| !it["workspaces"].is_null())
        || directory.ancestors().any(|it| it.join("pnpm-workspace.yaml").exists());
    let scripts = SCRIPTS_OF_INSTALLERS.iter().map(|name| Scripts::read(directory, name));
    let mut steps = scripts.flat_map(|it| steps_of(it, directory, depth));
    !has_others && steps.all(|step| step == StepKind::Build)
}

/// For a command such as `npm run compile`, if its scripts only build, or only check.
fn step_of_script(command: &Command, directory: &Path, depth: usize) -> Option<StepKind> {
    let is_plain = command.stands_alone() && command.substitutions.is_empty();
    let name = name_of_script(command).filter(|_| is_plain && !command.writes_file)?;
    let scripts = Some(Scripts::read(directory, name)).filter(|it| !it.main.is_empty())?;
    let steps = steps_of(scripts, directory, depth);
    let first = steps.first().filter(|it| matches!(it, StepKind::Build | StepKind::Check))?;
    steps.iter().all(|step| step == first).then_some(*first)
}

/// Those that are not neutral.
fn steps_of(scripts: Scripts, directory: &Path, depth: usize) -> Vec<StepKind> {
    let mut directory = Some(directory);
    let mut steps = Vec::new();
    for command in [scripts.before, scripts.main, scripts.after].iter().flat_map(|it| commands(it))
    {
        if command.words.first().is_some_and(|it| it == "cd") {
            directory = None;
        }
        steps.push(step_at_depth(&command, directory, depth + 1));
    }
    steps.retain(|step| *step != StepKind::Neutral);
    steps
}

/// Any further option may select another package, or change what the script does.
fn name_of_script(command: &Command) -> Option<&str> {
    let words = command.words.iter().map(String::as_str);
    match Vec::from_iter(words.filter(|it| !["-s", "--silent"].contains(it)))[..] {
        ["npm" | "yarn" | "pnpm", "run", name]
        | ["yarn" | "pnpm", name @ ("build" | "compile")] => Some(name),
        _ => None,
    }
}
