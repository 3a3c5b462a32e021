//! A script for the shell: `sh -c TEXT`, `sh FILE`, or the path of such a file.

use quorate_run_core::front_ends::caller::file_name;

use super::Unwrapped;
use super::recipe::{self, Recipe};
use super::steps::StepKind;
use crate::runners::build::Build;

const SHELLS: [&str; 3] = ["sh", "dash", "bash"];
/// A larger file is a binary, or no plain list of commands. Linux takes an argument of this size.
const MAX_SCRIPT_BYTES: u64 = 64 << 10;

pub(super) fn unwrap(build: &Build<'_>) -> Unwrapped {
    let Some((words, text_at)) = with_text(build) else { return Ok(None) };
    if !Recipe::read(&words[text_at], Some(&build.directory)).can_split(build) {
        return Ok(None);
    }
    recipe::grouped(recipe::record(build, &words, text_at)?, build).map(Some)
}

/// The same command as `SHELL -c TEXT …`, and the position of the text.
fn with_text(build: &Build<'_>) -> Option<(Vec<String>, usize)> {
    let mut words = build.words.to_vec();
    if !is_shell(&words[0]) {
        words.splice(..0, interpreter(build)?);
    }
    let operand = (1..words.len()).find(|&at| !words[at].starts_with('-'))?;
    let options = String::from_iter(words[1..operand].iter().map(|it| &it[1..]));
    if !options.chars().all(|it| "ceux".contains(it)) {
        return None;
    }
    if options.contains('c') {
        return Some((words, operand));
    }
    // The path stays, and becomes `$0`. Bash's own name for it would be empty.
    let text = read(build, &words[operand]).filter(|it| !it.contains("BASH_SOURCE"))?;
    words.splice(operand..operand, ["-c".to_owned(), text]);
    Some((words, operand + 1))
}

/// The shell that the first line of a project's script names, with its options.
fn interpreter(build: &Build<'_>) -> Option<Vec<String>> {
    let path = &build.words[0];
    if !path.contains('/') || StepKind::of_words(build.words) == StepKind::Test {
        return None;
    }
    let text = read(build, path)?;
    let line = text.lines().next()?.strip_prefix("#!")?;
    let words = line.split_whitespace().skip_while(|it| file_name(it) == "env");
    let words = Vec::from_iter(words.map(str::to_owned));
    is_shell(words.first()?).then_some(words)
}

pub(super) fn is_shell(program: &str) -> bool {
    SHELLS.contains(&file_name(program))
}

fn read(build: &Build<'_>, path: &str) -> Option<String> {
    let path = build.directory.join(path);
    path.metadata().ok().filter(|it| it.is_file() && it.len() <= MAX_SCRIPT_BYTES)?;
    std::fs::read_to_string(path).ok()
}
