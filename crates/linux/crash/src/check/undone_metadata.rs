//! Whether a command that has met an error, and has exited with 0, has made its changes to names,
//! links and modes.
//!
//! Programs rightly ignore errors when they tidy up or copy a mode. So only a path that the user has
//! named counts, and only if it is still as it was.
//!
//! The mode of a new file never counts, nor one that a save fails to preserve.

use std::path::Path;

use quorate_linux::changed_files::{FileKind, FileVersion};

use super::arguments::Mention;
use super::comparison::Comparison;
use super::error_handling::ErrorHandling;
use super::finding::{Finding, FindingKind, Pass, Undone};

pub(super) fn find(
    files: Comparison<'_>,
    error: &ErrorHandling,
    pass: &mut Pass,
) -> Option<Finding> {
    let reference = files.reference;
    let has_fallback = error.fallbacks.iter().any(|path| !reference.is_incidental(path));
    for path in reference.once.end.files.paths().filter(|path| reference.is_wanted(path)) {
        let Some(undone) = undone_at(files, path) else { continue };
        // A new file with contents is judged by those, and a new folder by the files in it.
        let has_contents = || reference.outputs().any(|output| output.starts_with(path));
        let is_named = reference.arguments.mention_of(path) >= Mention::Path;
        if is_named && !has_fallback && !(undone == Undone::Creation && has_contents()) {
            let kind = FindingKind::WorkNotDone(undone);
            return Some(Finding::new(kind, vec![files.harmed(path)], None));
        }
        pass.undecided.insert(path.to_owned());
    }
    None
}

fn undone_at(files: Comparison<'_>, path: &Path) -> Option<Undone> {
    let expected = &files.reference.once.end.files;
    match (expected.original(path), expected.get(path), files.found.files.get(path)) {
        (None, Some(_), None) => Some(Undone::Creation),
        (Some(before), None, Some(found)) => (found == before).then_some(Undone::Removal),
        (Some(before), Some(FileVersion { kind: FileKind::Link(_), .. }), Some(found)) => {
            (found == before).then_some(Undone::Link)
        }
        (Some(before), Some(after), Some(found)) => {
            let has_old_mode = found.mode == before.mode && found.mode != after.mode;
            (has_old_mode && found.kind == after.kind).then_some(Undone::Mode)
        }
        _ => None,
    }
}
