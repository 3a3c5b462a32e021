//! The steps of a command that a fault has undone or prevented, and that a second run does not make
//! up for.
//!
//! It is a failure if an old path has lost its link, its folder or its mode. The same holds for a new
//! path after a kill or Ctrl-C. Whatever else stays undone is undecided, since it may be a report or
//! a backup that is only written along with the real work.
//!
//! # Limits
//!
//! A wrong mode passes after an error of `chmod` itself, which programs rightly ignore, since some
//! file systems have no modes.

use std::path::Path;

use quorate_linux::changed_files::{FileKind, FileVersion};
use quorate_linux::fault_points::PointFault;

use super::comparison::Comparison;
use super::finding::{Finding, FindingKind, Metadata, Pass};
use super::reference::{Observation, Reference, ReferenceRun};

/// How a path falls short of what the command makes of it.
#[derive(PartialEq, Eq)]
enum Shortfall {
    /// It is as before the command: a new one is missing, or one that is to go is still there.
    Unchanged,
    /// It is neither as before nor as after.
    Lost(Metadata),
}

/// The fault, as far as it decides what counts.
#[derive(Clone, Copy)]
pub(super) struct Cause {
    pub(super) fault: PointFault,
    pub(super) is_error_of_chmod: bool,
}

pub(super) fn find(
    files: Comparison<'_>,
    second_run: &Observation,
    cause: Cause,
    pass: &mut Pass,
) -> Option<Finding> {
    let reference = files.reference;
    let has_worked = reference.has_worked(second_run);
    for path in files.paths() {
        // A log or a cache may come and go, but the link or the folder that leads to it has to stay.
        let is_incidental = reference.is_incidental(path);
        if is_incidental && !is_link_or_folder(reference.once.end.files.original(path)) {
            continue;
        }
        let Some(shortfall) = lasting_shortfall(files, path, second_run, cause) else { continue };
        if !has_worked
            && shortfall == Shortfall::Unchanged
            && tells_user(reference, path, second_run)
        {
            continue;
        }
        let loss = certain_loss(files, path, shortfall, second_run, cause.fault);
        if let Some(lost) = loss.filter(|_| has_worked && !is_incidental) {
            let kind = FindingKind::LostMetadata(lost);
            return Some(Finding::new(kind, vec![files.harmed(path)], Some(&second_run.ending)));
        }
        pass.undecided.insert(path.to_owned());
    }
    None
}

/// Whether the failure of a second run shows that a path is not done. For a link or a folder it has
/// to differ from how a second run always fails.
fn tells_user(reference: &Reference, path: &Path, second_run: &Observation) -> bool {
    !is_link_or_folder(reference.once.end.files.get(path))
        || reference.twice().is_none_or(|run| run.end.ending.status != second_run.ending.status)
}

fn is_link_or_folder(version: Option<FileVersion>) -> bool {
    version.is_some_and(|it| missing(&it.kind).is_some())
}

/// One that both the fault and the second run leave, and no run without a fault does.
fn lasting_shortfall(
    files: Comparison<'_>,
    path: &Path,
    second_run: &Observation,
    cause: Cause,
) -> Option<Shortfall> {
    let reference = files.reference;
    let expected = &reference.once.end.files;
    let before = expected.original(path);
    let Some(after) = expected.get(path) else {
        let keeps = |run: &Observation| before.is_some() && run.files.get(path) == before;
        let is_lasting = keeps(files.found)
            && keeps(second_run)
            && reference.twice().is_some_and(|run| !keeps(&run.end));
        return is_lasting.then_some(Shortfall::Unchanged);
    };
    let shortfall_in =
        |run: &Observation| shortfall_of(before.as_ref(), &after, run.files.get(path));
    let shortfall = shortfall_in(files.found)?;
    let has_only_other_mode = files.found.files.get(path).is_some_and(|it| it.kind == after.kind);
    if cause.is_error_of_chmod
        && (has_only_other_mode || matches!(shortfall, Shortfall::Lost(Metadata::Mode { .. })))
    {
        return None;
    }
    let is_same_in = |run: &Observation| shortfall_in(run).as_ref() == Some(&shortfall);
    let differs = |run: &ReferenceRun| !is_same_in(&run.end);
    // A name with a time or a random part is another in each run.
    let has_own_name = || {
        before.is_some() || reference.varied().is_none_or(|run| run.end.files.get(path).is_some())
    };
    let is_lasting = is_same_in(second_run)
        && reference.twice().as_deref().is_some_and(differs)
        && has_own_name()
        && (shortfall != Shortfall::Unchanged || reference.varied().as_deref().is_none_or(differs));
    is_lasting.then_some(shortfall)
}

fn shortfall_of(
    before: Option<&FileVersion>,
    after: &FileVersion,
    left: Option<FileVersion>,
) -> Option<Shortfall> {
    if left.as_ref() == Some(after) {
        return None;
    } else if left.as_ref() == before {
        return Some(Shortfall::Unchanged);
    }
    let Some(left) = left else { return missing(&after.kind).map(Shortfall::Lost) };
    if let (FileKind::Link(found), FileKind::Link(expected)) = (&left.kind, &after.kind) {
        let target = Metadata::Target { found: found.clone(), expected: expected.clone() };
        return Some(Shortfall::Lost(target));
    }
    // A file that is unfinished is judged by its contents, unless it has lost its old mode.
    let has_no_sound_mode =
        left.kind == after.kind || before.is_some_and(|it| it.mode != left.mode);
    let mode = Metadata::Mode { found: left.mode, expected: after.mode };
    (has_no_sound_mode && left.mode != after.mode).then_some(Shortfall::Lost(mode))
}

/// A missing file is judged by its data.
fn missing(kind: &FileKind) -> Option<Metadata> {
    match kind {
        FileKind::Link(_) => Some(Metadata::Link),
        FileKind::Folder => Some(Metadata::Folder),
        _ => None,
    }
}

/// `None` if only the user can tell whether the shortfall does harm.
fn certain_loss(
    files: Comparison<'_>,
    path: &Path,
    shortfall: Shortfall,
    second_run: &Observation,
    fault: PointFault,
) -> Option<Metadata> {
    let expected = &files.reference.once.end.files;
    let is_new = expected.original(path).is_none();
    // Hardly any installer syncs what it can make again, and some can do without a link that fails.
    if is_new && !matches!(fault, PointFault::Kill | PointFault::Interrupt) {
        return None;
    }
    if let Shortfall::Lost(lost) = shortfall {
        return Some(lost);
    }
    // A path that undisturbed runs lack may stand in for this one, or be a lock that is in the way.
    let has_others = Comparison { found: second_run, ..files }.leftovers().next().is_some();
    missing(&expected.get(path)?.kind)
        .filter(|_| is_new && !has_others && files.reference.is_wanted(path))
}
