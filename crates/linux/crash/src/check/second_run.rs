//! What a second run of the command shows of files whose bytes prove nothing.
//!
//! It has to exit with 0, or as the command does when it runs twice without a fault. It must not
//! destroy what the fault has spared, nor take half a new file for the finished one.
//!
//! # Limits
//!
//! A failure tells nothing if the command ends in the same way when it runs twice. It is only a
//! warning if such a command has changed no old file, if a binary file that it syncs may be between
//! two transactions, or if an old file has only moved to where it belongs.

use std::path::{Path, PathBuf};

use super::comparison::{Comparison, Versions};
use super::damaged_file::{is_rebuilt, is_restored, judge_text};
use super::finding::{Pass, Verdict};
use super::reference::Observation;

/// Each takes a run of the command.
const MAX_EXAMINED_FILES: usize = 3;

/// A file that the fault has spared, and that has lost data in the second run. A recovery does that
/// if it takes an unfinished leftover for a whole one. What cannot be examined becomes undecided.
pub(super) fn destroyed_file<'a>(
    files: Comparison<'a>,
    second_run: &'a Observation,
    pass: &mut Pass,
) -> Option<&'a Path> {
    let reference = files.reference;
    let changed = second_run
        .files
        .paths()
        .filter(|path| reference.keeps_data_in(path) && !is_restored(reference, path, second_run));
    let mut runs_left = MAX_EXAMINED_FILES;
    for path in changed {
        match judge_changed_file(files, path, second_run, &mut runs_left) {
            Verdict::Repaired => {}
            Verdict::Undecided => _ = pass.undecided.insert(path.to_owned()),
            Verdict::Lost => return Some(path),
        }
    }
    None
}

fn judge_changed_file(
    files: Comparison<'_>,
    path: &Path,
    second_run: &Observation,
    runs_left: &mut usize,
) -> Verdict {
    let later = Comparison { found: second_run, ..files };
    if !later.versions(path).lacks_kept_text() || files.versions(path).lacks_kept_text() {
        let left = second_run.at(path);
        let may_hide_loss =
            left.is_text() && !left.is_fully_examined() && !left.starts_with(&files.found.at(path));
        return if may_hide_loss { Verdict::Undecided } else { Verdict::Repaired };
    }
    if *runs_left == 0 {
        return Verdict::Undecided;
    }
    *runs_left -= 1;
    match judge_text(later, path, second_run) {
        // Only the user knows whether what each recovery drops is an index or data.
        Some(Verdict::Lost) if is_rebuilt(files, path, second_run) => Verdict::Undecided,
        Some(Verdict::Lost) => Verdict::Lost,
        _ => Verdict::Repaired,
    }
}

/// The files that a fault has left old beside new ones, unless the second run has made them all as
/// they are without a fault. Each is whole, but they may not fit each other, like two accounts.
pub(super) fn files_left_behind(files: Comparison<'_>, second_run: &Observation) -> Vec<PathBuf> {
    let reference = files.reference;
    let changed = Vec::from_iter(reference.outputs().filter(|path| reference.keeps_data_in(path)));
    let old =
        Vec::from_iter(changed.iter().filter(|it| files.found.at(it) == reference.before(it)));
    let is_like = |run: &Observation| changed.iter().all(|it| second_run.at(it) == run.at(it));
    let may_not_fit = (1..changed.len()).contains(&old.len())
        && !is_like(&reference.once.end)
        && !reference.twice().is_some_and(|run| is_like(&run.end));
    old.into_iter().filter(|_| may_not_fit).map(|path| path.to_path_buf()).collect()
}

/// Whether the second run has taken the beginning of a new file for the finished one.
pub(super) fn trusts_fragment(
    files: Comparison<'_>,
    path: &Path,
    second_run: &Observation,
) -> bool {
    let reference = files.reference;
    let Versions { before, after, found } = files.versions(path);
    let is_kept_fragment = !before.exists()
        && found.exists()
        && found.is_fragment_of(&after)
        && second_run.at(path) == found;
    // A store may leave the fragment behind, and begin a file with the next number.
    let has_no_other_output = || {
        let mut added =
            second_run.files.paths().filter(|it| second_run.at(it) != files.found.at(it));
        added.all(|it| !second_run.at(it).exists() || reference.after(it).exists())
    };
    is_kept_fragment
        && reference.is_wanted(path)
        && second_run.looked_up.contains(path)
        && has_no_other_output()
        && reference.varied().is_some_and(|run| run.end.at(path) == after)
        && reference.twice().is_some_and(|run| run.end.at(path) == after)
}

/// Whether the command may be right to refuse these files, which have nothing broken.
pub(super) fn may_refuse(files: Comparison<'_>) -> bool {
    let reference = files.reference;
    let mut has_changed_old_file = false;
    let mut half_done = Vec::new();
    for path in files.paths() {
        let Versions { before, after, found } = files.versions(path);
        has_changed_old_file |= before.exists() && found.exists() && found != before;
        if found != before && found != after && (before.exists() || after.exists()) {
            half_done.push(path);
        }
    }
    // One that never does its work twice, as a compressor, will not overwrite its output either.
    let refuses_own_output = reference.twice().is_none_or(|run| !reference.has_worked(&run.end));
    refuses_own_output && !has_changed_old_file
        || !half_done.is_empty() && half_done.iter().all(|path| is_between_steps(files, path))
}

/// A store may be between two transactions, and a file may have moved to where it belongs.
fn is_between_steps(files: Comparison<'_>, path: &Path) -> bool {
    let Versions { before, found, .. } = files.versions(path);
    let history = files.reference.once.history.of(path);
    if !found.exists() {
        let mut names = history.new_names.iter();
        return names
            .any(|name| files.found.at(name) == before && files.reference.after(name) == before);
    }
    history.is_synced && !history.is_rewritten && !before.is_text() && !found.starts_with(&before)
}
