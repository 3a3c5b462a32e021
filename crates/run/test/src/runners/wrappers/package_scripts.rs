//! The scripts of a `package.json`. One that is called `build` may do anything, so its text counts.

use std::path::Path;

use serde_json::Value;

use super::shell_syntax::{Command, commands};
use super::steps::Step;

/// A script may call itself.
const MAX_DEPTH: usize = 8;

/// The texts of a script and of those around it. One that is missing is empty.
pub(super) struct Scripts {
    pub(super) before: String,
    pub(super) main: String,
    pub(super) after: String,
}

impl Scripts {
    pub(super) fn read(directory: &Path, name: &str) -> Scripts {
        let mut paths = directory.ancestors().map(|it| it.join("package.json"));
        let bytes = paths.find_map(|path| std::fs::read(path).ok()).unwrap_or_default();
        let package: Value = serde_json::from_slice(&bytes).unwrap_or_default();
        let [before, main, after] = ["pre", "", "post"].map(|prefix| {
            package["scripts"][format!("{prefix}{name}")].as_str().unwrap_or_default().to_owned()
        });
        Scripts { before, main, after }
    }
}

/// For a command such as `npm run compile`, if its scripts only build, or only check.
pub(super) fn step_of_script(command: &Command, directory: &Path) -> Option<Step> {
    step_at_depth(command, directory, 0)
}

fn step_at_depth(command: &Command, directory: &Path, depth: usize) -> Option<Step> {
    let is_plain = command.stands_alone() && command.substitutions.is_empty();
    let name = name_of_script(command).filter(|_| is_plain && !command.writes_file)?;
    let scripts = Scripts::read(directory, name);
    if scripts.main.is_empty() || depth == MAX_DEPTH || Step::of(command) == Step::Test {
        return None;
    }
    let mut found = None;
    let mut has_moved = false;
    for inner in [scripts.before, scripts.main, scripts.after].iter().flat_map(|it| commands(it)) {
        has_moved |= inner.words.first().is_some_and(|it| it == "cd");
        let of_script = step_at_depth(&inner, directory, depth + 1).filter(|_| !has_moved);
        match of_script.unwrap_or_else(|| Step::of(&inner)) {
            Step::Neutral => {}
            step @ (Step::Build | Step::Check) if *found.get_or_insert(step) == step => {}
            _ => return None,
        }
    }
    found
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
