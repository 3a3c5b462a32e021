//! Whether a command that has met an error, and has exited with 0, has done its work.
//!
//! Programs rightly ignore errors on what they write on the side, and on upkeep that can wait. So the
//! task is to tell the work from those.
//!
//! # Limits
//!
//! These ignored errors pass:
//!
//! - One on a file that is hidden or outside of the caller's folder, unless the arguments name it.
//! - If the command prints or writes anything else, one on a file that is only appended to, is
//!   written only when it is missing or stale, or is tiny and differs in each run.
//! - Any, once the command has synced and completed another file.
//! - One after which the command writes a file that it otherwise leaves alone, since that may be a
//!   fallback.
//! - One on a sync, unless that is the first sync of a file's new data, and the command does not
//!   write the file again. Sound programs ignore errors when they sync a folder or close a store.

use std::collections::BTreeSet;
use std::path::Path;

use super::comparison::{Comparison, Versions};
use super::error_handling::ErrorHandling;
use super::finding::{Finding, FindingKind, Pass, Undone};
use super::reference::Reference;

/// A time or a process id with a label fits into this.
const MAX_STAMP_BYTES: u64 = 64;
/// Each may take a run of the command, and a full disk can leave thousands of files unwritten.
const MAX_EXAMINED_OUTPUTS: usize = 16;

pub(super) fn find(
    files: Comparison<'_>,
    error: &ErrorHandling,
    pass: &mut Pass,
) -> Option<Finding> {
    let reference = files.reference;
    let outputs = reference.outputs().filter(|path| !reference.is_incidental(path));
    let mut lacking = Vec::from_iter(outputs.filter(|path| is_undone(files, error, path)));
    pass.undecided.extend(lacking.iter().map(|path| path.to_path_buf()));
    lacking.retain(|path| reference.is_wanted(path));
    // A symbolic link in its place may be the command's fallback.
    lacking.retain(|path| files.found.files.get(path).is_none_or(|it| it.bytes().is_some()));
    lacking.truncate(MAX_EXAMINED_OUTPUTS);
    if lacking.is_empty() || has_synced_other_work(files, error) {
        return None;
    }
    let path = lacking.into_iter().find(|path| is_work(files, path) == Some(true))?;
    if has_fallback(files, error, path) || may_be_elsewhere(files, path) {
        return None;
    }
    let undone = if is_lacking(files, path) { Undone::Contents } else { Undone::Sync };
    let kind = FindingKind::WorkNotDone(undone);
    Some(Finding::new(kind, vec![files.harmed(path)], None))
}

fn is_undone(files: Comparison<'_>, error: &ErrorHandling, path: &Path) -> bool {
    error.unsynced.as_deref() == Some(path) || is_lacking(files, path)
}

fn is_lacking(files: Comparison<'_>, path: &Path) -> bool {
    let Versions { after, found, .. } = files.versions(path);
    files.is_unfinished(path)
        || found.len() < after.len()
            && found.has_gap_in(&after)
            && found.data_bytes() < after.data_bytes()
            && files.reference.varied().is_some_and(|varied| varied.end.at(path) == after)
}

/// A program that syncs a file shows what it cares for. The rest may be an index or a hint.
fn has_synced_other_work(files: Comparison<'_>, error: &ErrorHandling) -> bool {
    let reference = files.reference;
    reference
        .outputs()
        .any(|path| reference.once.history.of(path).is_synced && !is_undone(files, error, path))
}

/// Gives `None` if an experiment cannot be made.
fn is_work(files: Comparison<'_>, path: &Path) -> Option<bool> {
    let reference = files.reference;
    let Versions { before, after, found } = files.versions(path);
    let varied = reference.varied()?.end.at(path);
    if !varied.exists() {
        // Its name varies, so the command may have written it under another.
        return Some(found.exists() && !has_other_result(reference, path));
    }
    if !has_other_result(reference, path) {
        return Some(true);
    }
    let twice = reference.twice()?;
    let history = reference.once.history.of(path);
    let after_twice = twice.end.at(path);
    let is_stamp = varied != after && after.len() <= MAX_STAMP_BYTES;
    let is_replaced = before.exists() && history.is_rewritten;
    let is_log = !is_replaced && after_twice.len() > after.len() && after_twice.starts_with(&after);
    // A cache is written only when it is missing or stale, and the command can make it from nothing.
    let is_cache = twice.end.ending.is_success()
        && twice.history.of(path).changes == history.changes
        && (!before.exists() || reference.without(path)?.end.at(path) == after);
    Some(!is_stamp && !is_log && !is_cache)
}

/// Whether the user could be running the command for anything but this file.
fn has_other_result(reference: &Reference, path: &Path) -> bool {
    !reference.once.end.ending.output.is_empty() || reference.outputs().any(|other| other != path)
}

/// Whether the command has put the file's contents, or what may be those, in another place instead.
fn has_fallback(files: Comparison<'_>, error: &ErrorHandling, path: &Path) -> bool {
    let expected = files.reference.after(path);
    error.fallbacks.iter().any(|other| {
        let found = files.found.at(other);
        found == expected
            || !files.reference.is_incidental(other) && !found.is_fragment_of(&expected)
    })
}

/// If its checkpoint or compaction fails, a store keeps the data in a log beside the file.
fn may_be_elsewhere(files: Comparison<'_>, path: &Path) -> bool {
    let expected = files.reference.after(path);
    let changed = files.found.files.paths().chain(files.reference.once.end.files.paths());
    let others = changed.filter(|other| *other != path);
    BTreeSet::from_iter(others).into_iter().any(|other| {
        let Versions { after, found, .. } = files.versions(other);
        let is_near =
            other.parent() == path.parent() || files.reference.once.history.of(other).is_synced;
        let is_unexpected = found != after && (after.is_blank() || !is_lacking(files, other));
        is_near && is_unexpected && !found.is_blank() && !expected.starts_with(&found)
    })
}
