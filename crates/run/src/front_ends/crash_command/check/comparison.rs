//! The files that a fault has left, beside those before and after an undisturbed run.

use std::path::Path;
use std::sync::Arc;

use super::contents::Contents;
use super::finding::HarmedFile;
use super::reference::{Observation, Reference};

#[derive(Clone, Copy)]
pub(super) struct Comparison<'a> {
    pub(super) reference: &'a Reference,
    pub(super) found: &'a Observation,
}

pub(super) struct Versions {
    pub(super) before: Contents,
    pub(super) after: Contents,
    pub(super) found: Contents,
}

impl<'a> Comparison<'a> {
    pub(super) fn versions(self, path: &Path) -> Versions {
        Versions {
            before: self.reference.before(path),
            after: self.reference.after(path),
            found: self.found.at(path),
        }
    }

    /// Whether a file has none, or only a part, of what the command puts into it.
    pub(super) fn is_unfinished(self, path: &Path) -> bool {
        let Versions { before, after, found } = self.versions(path);
        found != after && (found == before || found.is_fragment_of(&after))
    }

    /// What the command has written and would have removed: locks, journals and temporary files.
    pub(super) fn leftovers(self) -> impl Iterator<Item = &'a Path> {
        self.found.files.paths().filter(move |path| {
            self.found.files.get(path).is_some()
                && self.reference.once.end.files.get(path).is_none()
        })
    }

    pub(super) fn harmed(self, path: &Path) -> HarmedFile {
        let Versions { before, after, found } = self.versions(path);
        let [before, expected, found] =
            [before, after, found].map(|it| it.read(HarmedFile::MAX_BYTES).map(Arc::from));
        HarmedFile { path: path.to_owned(), before, expected, found }
    }
}
