//! The user's data must not be lost: a file that existed is as before or as after, or a second run puts
//! it right. And a command that exits with 0 has done its work.

use std::cell::LazyCell;
use std::collections::{BTreeSet, VecDeque};
use std::iter;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use super::backups::Backups;
use super::comparison::{Comparison, Versions};
use super::damaged_file::{self, Damage};
use super::error_handling::ErrorHandling;
use super::finding::{Finding, FindingKind, Pass, Step, Verdict};
use super::reference::{Observation, Reference};
use super::removed_file::{self, Removal};
use super::{undone_metadata, undone_work};

/// Each takes a run of the command. A mistake that damages many files shows in the first few.
const MAX_EXAMINED_FILES: usize = 3;

#[derive(Clone)]
pub(crate) struct DefaultCheck {
    reference: Arc<Reference>,
    /// `None` if the fault is no error of a call.
    error: Option<ErrorHandling>,
    /// What the fault has left, while the second run goes on.
    pending: Option<(Observation, Suspects)>,
}

#[derive(Clone)]
struct Suspects {
    damaged: VecDeque<(PathBuf, Damage)>,
    examined_files: usize,
    removal: Option<Removal>,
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
    pub(super) fn new(reference: Arc<Reference>, error: Option<ErrorHandling>) -> DefaultCheck {
        DefaultCheck { reference, error, pending: None }
    }

    pub(super) fn advance(&mut self, observed: Observation) -> Step {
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
            return Step::Failed(finding);
        }
        let suspects = Suspects::among(files, pass);
        if suspects.damaged.is_empty() && suspects.removal.is_none() {
            return Step::Passed(suspects.pass);
        }
        self.pending = Some((observed, suspects));
        Step::Run(reference.command.clone())
    }
}

impl Suspects {
    fn among(files: Comparison<'_>, mut pass: Pass) -> Suspects {
        let reference = files.reference;
        let backups = LazyCell::new(|| Backups::new(files));
        let others = OtherFiles {
            has_leftovers: files.leftovers().next().is_some(),
            has_new_data: files.with_new_data().nth(1).is_some(),
        };
        let mut damaged = Vec::new();
        let mut removed = Vec::new();
        let paths = files.found.files.paths().chain(reference.once.end.files.paths());
        for path in BTreeSet::from_iter(paths) {
            match state_of(files, path, others) {
                FileState::Sound => {}
                FileState::Unknown => _ = pass.undecided.insert(path.to_owned()),
                FileState::Removed if backups.has_copy_of(path) => {}
                // Nothing is lost, but the user may have to find the copy and put it back by hand.
                FileState::Damaged(_) if backups.has_copy_of(path) => {
                    pass.undecided.insert(path.to_owned());
                }
                FileState::Removed => removed.push(path),
                FileState::Damaged(damage) => damaged.push((path.to_owned(), damage)),
            }
        }
        damaged
            .sort_by_key(|(path, _)| (!reference.is_wanted(path), reference.is_incidental(path)));
        let removal = removed_file::find(files, removed, &mut pass);
        Suspects { damaged: damaged.into(), examined_files: 0, removal, pass }
    }

    /// Stops at the first file that is lost. A further call goes on with the others.
    fn judge(&mut self, files: Comparison<'_>, second_run: &Observation) -> Step {
        let pass = &mut self.pass;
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
                Verdict::Lost => return data_lost(files, &path, &[], second_run),
                Verdict::Repaired => pass.repaired.insert(path),
                Verdict::Undecided => pass.undecided.insert(path),
            };
        }
        if let Some(removal) = self.removal.take() {
            match removal.judge(files.reference, second_run) {
                Verdict::Lost => {
                    return data_lost(files, &removal.path, &removal.copies, second_run);
                }
                Verdict::Repaired => pass.repaired.extend(removal.copies),
                Verdict::Undecided => pass.undecided.extend(removal.copies),
            }
        }
        Step::Passed(std::mem::take(pass))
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
) -> Step {
    let paths = iter::once(path).chain(copies.iter().map(PathBuf::as_path));
    Step::Failed(Finding {
        kind: FindingKind::DataLost,
        files: paths.map(|path| files.harmed(path)).collect(),
        ending: Some(second_run.ending.clone()),
    })
}
