//! Whether a file was removed before its data was safe elsewhere, as by a compressor or a mover.
//!
//! The removal itself is intended, and the copy may have any name and encoding. But it depends on the
//! original: the command writes less if that is empty, and also if it is missing.

use std::cmp::Reverse;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use super::comparison::{Comparison, Versions};
use super::damaged_file::NOISE_BYTES;
use super::finding::{Pass, Verdict};
use super::reference::{Observation, Reference, ReferenceRun};

/// Each takes up to two runs of the command. The copies of the latest removals are the least durable.
const MAX_EXAMINED_REMOVALS: usize = 2;
const WITHOUT_DATA: [Experiment; 2] = [Reference::without, Reference::with_empty];

type Experiment = fn(&Reference, &Path) -> Option<Arc<ReferenceRun>>;

/// A file that is gone, while none of its copies is complete.
#[derive(Clone)]
pub(super) struct Removal {
    pub(super) path: PathBuf,
    pub(super) copies: Vec<PathBuf>,
}

pub(super) fn find(
    files: Comparison<'_>,
    mut removed: Vec<&Path>,
    pass: &mut Pass,
) -> Option<Removal> {
    let reference = files.reference;
    if removed.is_empty() || !reference.outputs().any(|path| files.is_unfinished(path)) {
        return None;
    }
    removed.sort_by_cached_key(|path| {
        (!reference.is_wanted(path), Reverse(reference.once.history.of(path).last_change))
    });
    pass.undecided.extend(removed.get(MAX_EXAMINED_REMOVALS).map(PathBuf::from));
    for path in removed.into_iter().take(MAX_EXAMINED_REMOVALS) {
        let Some(removal) = Removal::with_copies(reference, path) else { continue };
        if removal.lacks_all_copies(files) && !removal.may_be_in_leftover(files) {
            return Some(removal);
        } else if removal.copies.iter().any(|copy| files.is_unfinished(copy)) {
            pass.undecided.insert(removal.path);
        }
    }
    None
}

impl Removal {
    /// `None` if the command only discards the file.
    fn with_copies(reference: &Reference, path: &Path) -> Option<Removal> {
        let mut copies = Vec::from_iter(reference.outputs().map(Path::to_owned));
        let whole_bytes = written_bytes(&reference.once.end, path);
        let mut copied_bytes = u64::MAX;
        for experiment in WITHOUT_DATA {
            let run = experiment(reference, path)?;
            copies.retain(|copy| run.end.at(copy) != reference.after(copy));
            copied_bytes =
                copied_bytes.min(whole_bytes.saturating_sub(written_bytes(&run.end, path)));
            if copies.is_empty() || copied_bytes == 0 || reference.is_expendable(path) {
                return None;
            }
        }
        let is_only_logged =
            !reference.is_incidental(path) && copies.iter().all(|it| reference.is_incidental(it));
        let varied = reference.varied()?;
        let is_noise = copied_bytes < NOISE_BYTES
            && copies.iter().any(|copy| varied.end.at(copy) != reference.after(copy));
        (!is_only_logged && !is_noise).then(|| Removal { path: path.to_owned(), copies })
    }

    fn lacks_all_copies(&self, files: Comparison<'_>) -> bool {
        let history = &files.reference.once.history;
        self.copies.iter().all(|copy| {
            let Versions { before, after, found } = files.versions(copy);
            // Of an archive that goes on growing, a part may be enough.
            let was_complete = history.of(copy).last_change < history.of(&self.path).last_change;
            found.is_blank() || found == before || was_complete && found.is_fragment_of(&after)
        })
    }

    /// The copy may still have its temporary name, or be a segment that is merged later.
    fn may_be_in_leftover(&self, files: Comparison<'_>) -> bool {
        files.leftovers().any(|path| path != self.path && !files.found.at(path).is_blank())
    }

    pub(super) fn judge(&self, reference: &Reference, second_run: &Observation) -> Verdict {
        let files = Comparison { reference, found: second_run };
        if self.has_same_copies(second_run, &reference.once.end) {
            return Verdict::Repaired;
        }
        let mut without_data = WITHOUT_DATA.iter().filter_map(|run| run(reference, &self.path));
        let is_lost = self.lacks_all_copies(files)
            || without_data.any(|run| self.has_same_copies(second_run, &run.end));
        if is_lost && second_run.at(&self.path).is_blank() {
            Verdict::Lost
        } else {
            Verdict::Undecided
        }
    }

    fn has_same_copies(&self, one: &Observation, other: &Observation) -> bool {
        self.copies.iter().all(|copy| one.at(copy) == other.at(copy))
    }
}

/// The sum stays the same if a file only gets another random name.
fn written_bytes(run: &Observation, except: &Path) -> u64 {
    run.files.paths().filter(|path| *path != except).map(|path| run.at(path).data_bytes()).sum()
}
