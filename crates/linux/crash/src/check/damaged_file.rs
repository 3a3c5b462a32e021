//! Whether a file that was written only in part has lost data.
//!
//! A file's *data* are the words that every undisturbed run leaves in it, and that the command cannot
//! make without the file. So a time stamp, a process id and a rebuilt index hold none.

use std::path::Path;

use quorate_base::user_text::shell_word;
use quorate_linux::changed_files::FileKind;

use super::backups::has_backup;
use super::comparison::{Comparison, Versions};
use super::finding::Verdict;
use super::reference::{Observation, Reference};

/// Times and random values change a file's length by less than this.
pub(super) const NOISE_BYTES: u64 = 32;
/// An edit keeps at least this share of a file's words. A log that starts anew keeps less, even if it
/// has the same keys with new values.
const EDIT_KEEPS_PERCENT: usize = 75;
/// A file that is rebuilt has at least this share of its usual length.
const REBUILT_PERCENT: u64 = 90;
/// A program marks its start with one file or two, and may leave any number of temporary ones.
const MAX_MARKS: usize = 8;

#[derive(Clone, Copy)]
pub(super) enum Damage {
    /// The old contents are gone, and the new ones are missing or incomplete.
    Fragment,
    /// It was overwritten in place, and has some old and some new bytes.
    Torn,
    /// Other text has taken the place of some that the command should have kept.
    Replaced,
    /// All old bytes are there, and only a part of the new ones, or zeros in their place.
    UnfinishedAppend,
}

/// Whether the second run has left a file as no, one or two undisturbed runs do.
pub(super) fn is_restored(reference: &Reference, path: &Path, second_run: &Observation) -> bool {
    let left = second_run.at(path);
    left == reference.after(path)
        || left == reference.before(path)
        || !left.is_blank() && reference.twice().is_some_and(|twice| left == twice.end.at(path))
}

impl Damage {
    /// Judges a file that is not restored. Gives `None` if an experiment cannot be made.
    pub(super) fn judge(
        self,
        files: Comparison<'_>,
        path: &Path,
        second_run: &Observation,
    ) -> Option<Verdict> {
        let reference = files.reference;
        // A backup helps only if the command stops and spares it, so that its user can put it back.
        // One that goes on without the data tells nobody to look for them.
        let can_be_put_back = !reference.has_worked(second_run)
            && has_backup(Comparison { reference, found: second_run }, path);
        if can_be_put_back || reference.is_expendable(path) {
            return Some(Verdict::Undecided);
        }
        let verdict = match self {
            Damage::Fragment => judge_fragment(files, path, second_run),
            Damage::Torn => judge_torn(files, path, second_run),
            Damage::UnfinishedAppend => judge_append(files, path, second_run),
            Damage::Replaced => judge_text(files, path, second_run),
        }?;
        let is_rebuilt = verdict == Verdict::Lost && is_rebuilt(files, path, second_run);
        Some(if is_rebuilt { Verdict::Repaired } else { verdict })
    }
}

/// Whether the command makes the file anew after any unclean end, even if it is intact. Stores do so
/// with headers and indexes, which have no data then, however they look.
pub(super) fn is_rebuilt(files: Comparison<'_>, path: &Path, second_run: &Observation) -> bool {
    let reference = files.reference;
    let versions = files.versions(path);
    let full_bytes = versions.after.len() * REBUILT_PERCENT / 100;
    let left = second_run.at(path);
    let marks = marks_of_unclean_end(files, path);
    if marks.is_empty() || left.is_blank() || left.len() < full_bytes {
        return false;
    }
    let runs = reference.run_after(&marks.join("; ")).zip(reference.varied());
    runs.is_some_and(|(unclean, varied)| {
        let rebuilt = unclean.end.at(path);
        reference.has_worked(&unclean.end)
            && rebuilt.len() >= full_bytes
            && !versions.kept_words().also_in(&varied.end.at(path)).not_in(&rebuilt).is_empty()
    })
}

/// Lines for the shell that give undisturbed files the signs of this interruption: its leftovers,
/// and the lack of a small file that a clean end puts back.
fn marks_of_unclean_end(files: Comparison<'_>, damaged: &Path) -> Vec<String> {
    let added = files.new_leftovers().map(|path| match files.found.files.get(path) {
        Some(version) if version.kind == FileKind::Folder => {
            format!("command -p mkdir {}", shell_word(path))
        }
        _ => format!("true >{}", shell_word(path)),
    });
    let removed = files.found.files.paths().filter(|path| {
        let Versions { before, after, found } = files.versions(path);
        *path != damaged
            && before.exists()
            && after.exists()
            && !found.exists()
            && after.len() < NOISE_BYTES
    });
    let removed = removed.map(|path| format!("command -p rm -f {}", shell_word(path)));
    removed.chain(added).take(MAX_MARKS).collect()
}

fn judge_fragment(files: Comparison<'_>, path: &Path, second_run: &Observation) -> Option<Verdict> {
    let reference = files.reference;
    let Versions { before, after, found } = files.versions(path);
    let without = reference.without(path)?;
    if may_have_moved_data(files, path, &without.end, second_run) {
        return Some(Verdict::Undecided);
    }
    let from_scratch = without.end.at(path);
    let varied = reference.varied()?.end.at(path);
    let left = second_run.at(path);
    let is_still_damaged = left == found || left.is_blank();
    let data = after.words().also_in(&varied).not_in(&from_scratch);
    // Encrypted data has other words in each run, and shows only in the length.
    let is_derived = data.is_empty()
        && from_scratch.exists()
        && from_scratch.len() + NOISE_BYTES > after.len().min(varied.len());
    let is_lost = match (is_derived, is_still_damaged) {
        (true, false) => return Some(Verdict::Repaired),
        // The command could make it again, but silently takes the fragment for the whole.
        (true, true) => {
            reference.is_wanted(path) && after == varied && second_run.ending.is_success()
        }
        (false, true) => true,
        // It has written the file again. Has it started from nothing, or from a part?
        (false, false) => {
            let lasting = data.also_in(&before).also_in(&reference.twice()?.end.at(path));
            left == from_scratch
                || left.is_fully_examined() && !lasting.not_in(&left).is_empty()
                || left == reference.with_empty(path)?.end.at(path)
        }
    };
    Some(if is_lost { Verdict::Lost } else { Verdict::Undecided })
}

/// A store empties its log when the records are in another file, and then fills it with new ones.
fn may_have_moved_data(
    files: Comparison<'_>,
    path: &Path,
    without: &Observation,
    second_run: &Observation,
) -> bool {
    let old = files.reference.before(path).words();
    let old_count = old.distinct();
    let kept_count = old.also_in(&files.reference.after(path)).distinct();
    if kept_count == old_count {
        return false;
    }
    let is_edited = kept_count * 100 >= old_count * EDIT_KEEPS_PERCENT;
    files.found.files.paths().filter(|other| *other != path).any(|other| {
        let Versions { before, after, found } = files.versions(other);
        let may_depend = !after.exists() || after != without.at(other);
        let is_synced = files.reference.once.history.of(other).is_synced;
        let is_data = !files.reference.is_incidental(other);
        // Records with many fields can look like an edit, so that only raises the bar.
        let is_likely = if is_edited { is_synced && is_data } else { is_synced || is_data };
        is_likely
            && may_depend
            && found != before
            && !found.is_blank()
            && !is_mere_backup(files, other, path, second_run)
    })
}

/// Whether `other` is a plain copy of a file, or is made from it anew by each run. The second run has
/// had its chance to use that.
fn is_mere_backup(
    files: Comparison<'_>,
    other: &Path,
    path: &Path,
    second_run: &Observation,
) -> bool {
    let reference = files.reference;
    let copy = files.found.at(other);
    copy == reference.before(path)
        || copy == reference.after(path)
        || reference.after(other).exists()
            && second_run.at(other) != copy
            && reference
                .with_empty(path)
                .is_some_and(|run| run.end.at(other) == second_run.at(other))
}

/// Stores overwrite pages in an order that is safe, so a mixture alone proves nothing.
fn judge_torn(files: Comparison<'_>, path: &Path, second_run: &Observation) -> Option<Verdict> {
    let Versions { after, found, .. } = files.versions(path);
    let has_stale_tail =
        found.is_text() && found.starts_with(&after) && files.reference.is_wanted(path);
    let is_lost = second_run.at(path) == found
        && (has_stale_tail || fails_on_damage(files, path, second_run)?);
    if is_lost { Some(Verdict::Lost) } else { judge_text(files, path, second_run) }
}

/// Plain text has no free pages or spare copies, so each word of its data has to come back.
pub(super) fn judge_text(
    files: Comparison<'_>,
    path: &Path,
    second_run: &Observation,
) -> Option<Verdict> {
    let reference = files.reference;
    let versions = files.versions(path);
    let left = second_run.at(path);
    if !versions.lacks_kept_text() || !left.is_fully_examined() {
        return Some(Verdict::Undecided);
    }
    let without = reference.without(path)?;
    let data = versions
        .kept_words()
        .also_in(&reference.varied()?.end.at(path))
        .also_in(&reference.twice()?.end.at(path))
        .not_in(&without.end.at(path));
    let is_lost = !data.not_in(&left).is_empty()
        && !may_have_moved_data(files, path, &without.end, second_run);
    Some(if is_lost { Verdict::Lost } else { Verdict::Undecided })
}

/// The old data is out of reach if the command itself can no longer read the file.
fn judge_append(files: Comparison<'_>, path: &Path, second_run: &Observation) -> Option<Verdict> {
    let is_lost =
        second_run.at(path) == files.found.at(path) && fails_on_damage(files, path, second_run)?;
    Some(if is_lost { Verdict::Lost } else { Verdict::Undecided })
}

/// Whether the second run has failed, although it does not refuse work that is done. That says
/// nothing of this file if it has also met another one that has lost all of its contents.
fn fails_on_damage(files: Comparison<'_>, path: &Path, second_run: &Observation) -> Option<bool> {
    let reference = files.reference;
    let has_other_cause = || {
        let mut others = files.found.files.paths().filter(|other| *other != path);
        others.any(|other| {
            let left = second_run.at(other);
            second_run.looked_up.contains(other)
                && left.exists()
                && left.is_blank()
                && reference.keeps_data_in(other)
        })
    };
    Some(
        !reference.has_worked(second_run)
            && reference.twice()?.end.ending.is_success()
            && !has_other_cause(),
    )
}
