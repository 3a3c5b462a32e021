//! Shows that the user's check or reader can fail: it runs once on destroyed data.
//!
//! A sound check accepts the old state, and a missing file that the command was to create. So
//! undoing the command proves nothing. Instead all files that it touches are emptied, with their
//! backups and journals, and nearly every check fails then. One that does not gets further chances,
//! since an empty file is a valid database, or the check may be about names.

use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::path::Path;

use quorate_base::user_text::shell_word;
use quorate_linux::fault_points::PointFault;

use super::finding::Ending;
use super::reading::Reading;
use super::reference::{Experiment, Reference, shell_command};
use super::user_check;
use crate::survey::Noticed;

/// So many paths fit into the arguments of one command.
const PATHS_PER_COMMAND: usize = 64;
/// Each takes four programs.
const MAX_GARBLED_FILES: usize = 64;
/// Each takes a run of the command.
const MAX_SINGLE_REMOVALS: usize = 4;
/// What a shell says of a command that Ctrl-C has ended.
const INTERRUPTED_STATUS: i32 = 130;

const EMPTY: &str = r#"command -p chmod u+w "$@"; for file; do true >"$file"; done"#;
/// It keeps lengths and times, by which a check that repairs its files would notice it too early.
const GARBLE: &str = r#"command -p chmod u+w "$@"; export LC_ALL=C; for file; do
    command -p touch -r "$file" "$file.time"
    command -p tr '\000-\377' '\001-\377\000' <"$file" 1<>"$file"
    command -p touch -r "$file.time" "$file"; command -p rm -f "$file.time"
done"#;
const REMOVE: &str = r#"command -p rm -rf "$@""#;
const PUT_BACK: &str = r#"for file; do true >"$file"; done"#;

/// The check is told each way in which these faults can end the command, until it fails.
pub(crate) fn control_of_check(
    line: &str,
    reference: &Reference,
    faults: &BTreeSet<PointFault>,
) -> Noticed {
    let ending = &reference.once.end.ending;
    let mut checks = Vec::new();
    for fault in faults {
        let statuses: &[Option<i32>] = match fault {
            PointFault::Kill => &[None],
            PointFault::PowerLoss => &[Some(0), None],
            PointFault::Interrupt => &[Some(INTERRUPTED_STATUS), Some(0)],
            _ => &[Some(0), Some(1)],
        };
        checks.extend(
            statuses.iter().map(|status| user_check::command(line, Some(*fault), *status, ending)),
        );
    }
    first_noticed(reference, &checks, |ending| !ending.is_success())
}

pub(crate) fn control_of_reader(reading: &Reading, reference: &Reference) -> Noticed {
    first_noticed(reference, std::slice::from_ref(&reading.words), |ending| {
        !ending.is_success()
            || !reading.wrong_lines(ending, &reference.once.end.ending, true).is_empty()
    })
}

fn first_noticed(
    reference: &Reference,
    judges: &[Vec<String>],
    objects: impl Fn(&Ending) -> bool,
) -> Noticed {
    for (noticed, destruction) in destructions(reference) {
        let steps = destruction.len();
        let later = [&destruction[..], judges].concat();
        let experiment = Experiment { later, ..Experiment::of(reference.command.clone()) };
        if steps > 0
            && let Some(run) = reference.try_once(&experiment)
            && run.later.iter().skip(steps).any(&objects)
        {
            return noticed;
        }
    }
    Noticed::Nothing
}

/// The commands of each way to destroy the files, in the order in which to try them.
fn destructions(reference: &Reference) -> Vec<(Noticed, Vec<Vec<String>>)> {
    let end = &reference.once.end.files;
    let mut touched = Vec::from_iter(reference.touched_paths());
    touched.sort_by_key(|path| {
        (!reference.is_wanted(path), Reverse(reference.once.history.of(path).last_change))
    });
    let (mut present, gone): (Vec<&Path>, Vec<&Path>) =
        touched.into_iter().partition(|path| end.get(path).is_some());
    // A folder of the user's that was only synced has other files too.
    present.retain(|path| reference.after(path).exists() || end.original(path).is_none());
    let files =
        Vec::from_iter(present.iter().copied().filter(|path| reference.after(path).exists()));
    let mut all = vec![
        (Noticed::EmptyFiles, commands(EMPTY, &files)),
        (Noticed::GarbledFiles, commands(GARBLE, &files[..files.len().min(MAX_GARBLED_FILES)])),
        (Noticed::WrongNames, commands(REMOVE, &present)),
        (Noticed::WrongNames, commands(PUT_BACK, &gone)),
    ];
    // A check of the order of two changes accepts the lack of both.
    if present.len() > 1 {
        let single = present.iter().take(MAX_SINGLE_REMOVALS);
        all.extend(single.map(|path| (Noticed::WrongNames, commands(REMOVE, &[path]))));
    }
    all
}

/// The script gets the paths as its arguments.
fn commands(script: &str, paths: &[&Path]) -> Vec<Vec<String>> {
    Vec::from_iter(paths.chunks(PATHS_PER_COMMAND).map(|paths| {
        let words = Vec::from_iter(paths.iter().map(shell_word)).join(" ");
        shell_command(&format!("set -- {words}; {script}; exit 0"))
    }))
}
