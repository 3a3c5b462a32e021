//! The user's data must not be lost: a file that existed is as before or as after, or a second run puts
//! it right. A command that exits with 0 has done its work. And after any fault it works again.
//!
//! An unfinished append counts if the command then refuses the file. A backup or a temporary file
//! is no excuse if the second run overwrites it, or goes on without its data.
//!
//! # Limits
//!
//! The check prefers a miss to a false alarm, and always accepts the old state of all files
//! together.
//!
//! - A file that is updated in place is reported only if it is plainly torn, or if the command no
//!   longer works.
//! - Whole files that do not fit each other are only a warning, and none if a second run makes up
//!   for it.
//! - A new file that a power loss leaves incomplete is only named as not judged, if the second run
//!   does not mind it.
//! - Text that is replaced by other text counts only if the command also changes the file without a
//!   fault, and if words are gone that it would have kept. It passes once another file has new
//!   contents, since version control puts text aside in that way.
//! - A damaged file is only named as not judged if its data may have moved: it loses most of its
//!   words also without a fault, and another file has new contents. So is one that has the length
//!   of an earlier save, or that the command would have moved away later.

use std::cell::LazyCell;
use std::collections::VecDeque;
use std::iter;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use quorate_linux::fault_points::{FileOperation, PointFault};

use super::backups::Backups;
use super::comparison::{Comparison, Versions};
use super::damaged_file::{self, Damage};
use super::error_handling::ErrorHandling;
use super::finding::{CheckStep, Finding, FindingKind, Pass, SecondRun, Verdict};
use super::reference::{Observation, Reference};
use super::removed_file::{self, Removal};
use super::retries::Retries;
use super::skipped_steps::{self, Cause};
use super::{is_error, second_run, undone_metadata, undone_work};
use crate::grid::PlainFault;

/// Each takes a run of the command. A mistake that damages many files shows in the first few.
const MAX_EXAMINED_FILES: usize = 3;

/// Finds another fault of the sweep that leaves the same files.
pub(crate) type RepeatFinder = Arc<dyn Fn(&Observation) -> Option<PlainFault> + Send + Sync>;

#[derive(Clone)]
pub(crate) struct DefaultCheck {
    reference: Arc<Reference>,
    fault: PointFault,
    /// `None` if the fault is no error of a call.
    error: Option<ErrorHandling>,
    /// `None` if the run shares no second run with others.
    repeats: Option<RepeatFinder>,
    /// What the fault has left, while the second run goes on.
    pending: Option<(Observation, Suspects)>,
}

#[derive(Clone)]
struct Suspects {
    cause: Cause,
    damaged: VecDeque<(PathBuf, Damage)>,
    examined_files: usize,
    /// The damaged files about which the last attempt has decided nothing.
    still_damaged: VecDeque<(PathBuf, Damage)>,
    /// The files whose bytes tell nothing.
    unknown: Vec<PathBuf>,
    /// Whether the command has not succeeded, and has left all old files as they were. A new one is
    /// then a leftover, which matters only if a second run trusts it.
    is_old_state: bool,
    removal: Option<Removal>,
    retries: Retries,
    /// After a loss that the user has set aside, it is no news that the second run fails.
    has_found_loss: bool,
    /// The result if they are all cleared.
    pass: Pass,
}

/// What else the fault has left, which may hold the data that a file lacks.
#[derive(Clone, Copy)]
struct OtherFiles {
    has_leftovers: bool,
    /// Whether more than one file has new data.
    has_new_data: bool,
}

enum FileState {
    Sound,
    Unknown,
    /// It is removed or emptied, as the command intends.
    Removed,
    Damaged(Damage),
}

impl DefaultCheck {
    pub(super) fn new<'a>(
        reference: Arc<Reference>,
        fault: PointFault,
        log: impl Iterator<Item = &'a FileOperation>,
        repeats: Option<RepeatFinder>,
    ) -> DefaultCheck {
        let error = is_error(fault).then(|| ErrorHandling::new(&reference, &Vec::from_iter(log)));
        DefaultCheck { reference, fault, error, repeats, pending: None }
    }

    pub(super) fn advance(&mut self, observed: Observation) -> CheckStep {
        let reference = &*self.reference;
        if let Some((found, suspects)) = &mut self.pending {
            return suspects.judge(Comparison { reference, found }, &observed);
        }
        let files = Comparison { reference, found: &observed };
        let mut pass = Pass::default();
        if let Some(error) = &self.error
            && observed.ending.is_success()
            && let Some(finding) = undone_work::find(files, error, &mut pass)
                .or_else(|| undone_metadata::find(files, error, &mut pass))
        {
            return CheckStep::Failed(finding);
        }
        let is_error_of_chmod = self.error.as_ref().is_some_and(|it| it.is_of_chmod);
        let cause = Cause { fault: self.fault, is_error_of_chmod };
        let mut suspects = Suspects::among(files, cause, pass);
        let step = if !suspects.damaged.is_empty() || suspects.removal.is_some() {
            // Stored failures rely on nothing coming before this run.
            CheckStep::Run(reference.command.clone())
        } else if files.is_before_or_after() {
            return CheckStep::Passed(suspects.pass);
        } else if !observed.ending.is_success()
            && let Some(other) = self.repeats.as_ref().and_then(|find| find(&observed))
        {
            return CheckStep::Passed(Pass {
                second_run: SecondRun::Shared(other),
                ..Pass::default()
            });
        } else {
            suspects.retries.begin()
        };
        self.pending = Some((observed, suspects));
        step
    }
}

impl Suspects {
    fn among(files: Comparison<'_>, cause: Cause, mut pass: Pass) -> Suspects {
        let reference = files.reference;
        let backups = LazyCell::new(|| Backups::new(files));
        let others = OtherFiles {
            has_leftovers: files.leftovers().next().is_some(),
            has_new_data: files.with_new_data().nth(1).is_some(),
        };
        let mut damaged = Vec::new();
        let mut unknown = Vec::new();
        let mut removed = Vec::new();
        for path in files.paths() {
            match state_of(files, path, others) {
                FileState::Sound => {}
                FileState::Unknown => unknown.push(path.to_owned()),
                FileState::Removed if backups.has_copy_of(path) => {}
                FileState::Removed => removed.push(path),
                FileState::Damaged(damage) => damaged.push((path.to_owned(), damage)),
            }
        }
        damaged.sort_by_cached_key(|(path, _)| {
            (backups.has_copy_of(path), !reference.is_wanted(path), reference.is_incidental(path))
        });
        let removal = removed_file::find(files, removed, &mut pass);
        let is_as_before = |path| {
            let Versions { before, found, .. } = files.versions(path);
            !before.exists() || found == before
        };
        Suspects {
            is_old_state: !files.found.ending.is_success()
                && files.found.files.paths().all(is_as_before),
            cause,
            damaged: damaged.into(),
            examined_files: 0,
            still_damaged: VecDeque::new(),
            unknown,
            removal,
            retries: Retries::new(&reference.command, files),
            has_found_loss: false,
            pass,
        }
    }

    /// Stops at the first file that is lost. A further call goes on with the others.
    fn judge(&mut self, files: Comparison<'_>, second_run: &Observation) -> CheckStep {
        if let Some(attempt) = self.retries.after_preparation() {
            return attempt;
        }
        if let Some(finding) = self.find_loss(files, second_run) {
            self.has_found_loss = true;
            return CheckStep::Failed(finding);
        }
        let step = if self.has_found_loss {
            None
        } else if files.reference.has_worked(second_run) {
            self.judge_success(files, second_run).map(CheckStep::Failed)
        } else {
            self.judge_failure(files, second_run).or_else(|| {
                skipped_steps::find(files, second_run, self.cause, &mut self.pass)
                    .map(CheckStep::Failed)
            })
        };
        step.unwrap_or_else(|| CheckStep::Passed(self.conclude(files.reference, second_run)))
    }

    fn find_loss(&mut self, files: Comparison<'_>, second_run: &Observation) -> Option<Finding> {
        while let Some((path, damage)) = self.damaged.pop_front() {
            let verdict = if damaged_file::is_restored(files.reference, &path, second_run) {
                Some(Verdict::Repaired)
            } else if self.examined_files < MAX_EXAMINED_FILES {
                self.examined_files += 1;
                damage.judge(files, &path, second_run)
            } else {
                None
            };
            match verdict.unwrap_or(Verdict::Undecided) {
                Verdict::Lost => return Some(data_lost(files, &path, &[], second_run)),
                Verdict::Repaired => _ = self.pass.repaired.insert(path),
                Verdict::Undecided => self.still_damaged.push_back((path, damage)),
            }
        }
        let removal = self.removal.take()?;
        match removal.judge(files.reference, second_run) {
            Verdict::Lost => {
                return Some(data_lost(files, &removal.path, &removal.copies, second_run));
            }
            Verdict::Repaired => self.pass.repaired.extend(removal.copies),
            Verdict::Undecided => self.pass.undecided.extend(removal.copies),
        }
        None
    }

    fn judge_success(
        &mut self,
        files: Comparison<'_>,
        second_run: &Observation,
    ) -> Option<Finding> {
        self.pass.second_run = SecondRun::Works;
        self.pass.stale_locks = self.retries.removed_locks();
        if let Some(path) = second_run::destroyed_file(files, second_run, &mut self.pass) {
            let harmed = Comparison { found: second_run, ..files }.harmed(path);
            return Some(Finding::new(FindingKind::LostInSecondRun, vec![harmed], None));
        }
        self.pass.undecided.extend(second_run::files_left_behind(files, second_run));
        if let Some(finding) = skipped_steps::find(files, second_run, self.cause, &mut self.pass) {
            return Some(finding);
        }
        // Hardly any installer or compiler syncs what it can make again, and nobody expects it to.
        if self.cause.fault == PointFault::PowerLoss {
            return None;
        }
        let mut unknown = self.unknown.iter();
        let path = unknown.find(|path| second_run::trusts_fragment(files, path, second_run))?;
        self.has_found_loss = true;
        Some(data_lost(files, path, &[], second_run))
    }

    fn judge_failure(
        &mut self,
        files: Comparison<'_>,
        second_run: &Observation,
    ) -> Option<CheckStep> {
        let ending = &second_run.ending;
        self.retries.note_failure(Comparison { found: second_run, ..files });
        let is_usual =
            files.reference.twice().is_none_or(|run| run.end.ending.status == ending.status);
        if (!is_usual || self.retries.has_locks())
            && let Some(preparation) = self.retries.prepare_next()
        {
            self.damaged = std::mem::take(&mut self.still_damaged);
            self.examined_files = 0;
            return Some(preparation);
        }
        if is_usual {
            return None;
        }
        if second_run::may_refuse(files) {
            self.pass.second_run = SecondRun::Refuses;
            return None;
        }
        Some(CheckStep::Failed(Finding::new(FindingKind::NoLongerWorks, Vec::new(), Some(ending))))
    }

    fn conclude(&mut self, reference: &Reference, second_run: &Observation) -> Pass {
        let mut pass = std::mem::take(&mut self.pass);
        pass.undecided.extend(self.still_damaged.drain(..).map(|(path, _)| path));
        for path in self.unknown.drain(..) {
            if damaged_file::is_restored(reference, &path, second_run) {
                pass.repaired.insert(path);
            } else if !self.is_old_state {
                pass.undecided.insert(path);
            }
        }
        pass
    }
}

fn state_of(files: Comparison<'_>, path: &Path, others: OtherFiles) -> FileState {
    let Versions { before, after, found } = files.versions(path);
    let history = files.reference.once.history.of(path);
    if found == before {
        return FileState::Sound;
    }
    if after.is_blank() {
        return if before.is_blank() || found.starts_with(&before) {
            FileState::Sound
        } else if found.is_blank() {
            FileState::Removed
        } else if files.reference.is_incidental(path) {
            FileState::Sound
        } else {
            FileState::Unknown
        };
    }
    let has_only_zeros = found.len() > 0 && found.is_blank();
    let is_between_saves =
        found.exists() && !has_only_zeros && history.has_earlier_save(found.len());
    if found == after || is_between_saves && files.reference.is_incidental(path) {
        FileState::Sound
    } else if is_between_saves {
        // Only the length of an earlier save is known, and a torn file may have it too.
        FileState::Unknown
    } else if before.is_blank() || found.starts_with(&before) {
        // Nothing old is lost, but a reader may not cope with the unfinished rest.
        if files.reference.is_incidental(path) {
            FileState::Sound
        } else if before.is_blank() || others.has_leftovers || others.has_new_data {
            FileState::Unknown
        } else {
            FileState::Damaged(Damage::UnfinishedAppend)
        }
    } else if found.is_blank() || history.is_rewritten && found.is_fragment_of(&after) {
        FileState::Damaged(Damage::Fragment)
    } else if !others.has_leftovers && found.is_mixture_of(&before, &after) {
        // A leftover could be the journal that undoes this, or a lock that makes a second run fail.
        FileState::Damaged(Damage::Torn)
    } else if !others.has_new_data && is_replaced(files, path) {
        // Version control replaces text on its way too, but only after it has stored it.
        FileState::Damaged(Damage::Replaced)
    } else {
        FileState::Unknown
    }
}

/// A file that changes only after a fault may be meant for the last error.
fn is_replaced(files: Comparison<'_>, path: &Path) -> bool {
    let versions = files.versions(path);
    files.reference.is_wanted(path)
        && versions.before != versions.after
        && versions.lacks_kept_text()
}

fn data_lost(
    files: Comparison<'_>,
    path: &Path,
    copies: &[PathBuf],
    second_run: &Observation,
) -> Finding {
    let paths = iter::once(path).chain(copies.iter().map(PathBuf::as_path));
    let harmed = paths.map(|path| files.harmed(path)).collect();
    Finding::new(FindingKind::DataLost, harmed, Some(&second_run.ending))
}
