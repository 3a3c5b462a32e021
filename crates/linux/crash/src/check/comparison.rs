//! The files that a fault has left, beside those before and after an undisturbed run.

use std::collections::BTreeSet;
use std::path::Path;

use super::contents::{Contents, Words};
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

impl Versions {
    /// Whether it is plain text, and lacks words that it has both before and after the command.
    pub(super) fn lacks_kept_text(&self) -> bool {
        [&self.before, &self.after, &self.found].into_iter().all(Contents::is_text)
            && self.found.is_fully_examined()
            && !self.kept_words().not_in(&self.found).is_empty()
    }

    pub(super) fn kept_words(&self) -> Words {
        self.before.words().also_in(&self.after)
    }
}

impl<'a> Comparison<'a> {
    pub(super) fn versions(self, path: &Path) -> Versions {
        Versions {
            before: self.reference.before(path),
            after: self.reference.after(path),
            found: self.found.at(path),
        }
    }

    /// The paths that the fault or an undisturbed run has left changed.
    pub(super) fn paths(self) -> BTreeSet<&'a Path> {
        self.found.files.paths().chain(self.reference.once.end.files.paths()).collect()
    }

    /// Whether all files together are as before the command, or as after it.
    pub(super) fn is_before_or_after(self) -> bool {
        self.found.files.paths().next().is_none()
            || self.found.files.is_same(&self.reference.once.end.files)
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

    /// The leftovers that did not exist before the command.
    pub(super) fn new_leftovers(self) -> impl Iterator<Item = &'a Path> {
        self.leftovers().filter(move |path| self.found.files.original(path).is_none())
    }

    /// The files that have got new contents, apart from logs and the like.
    pub(super) fn with_new_data(self) -> impl Iterator<Item = &'a Path> {
        self.found.files.paths().filter(move |path| {
            let Versions { before, found, .. } = self.versions(path);
            !self.reference.is_incidental(path) && !found.is_blank() && found != before
        })
    }

    pub(super) fn harmed(self, path: &Path) -> HarmedFile {
        let Versions { before, after, found } = self.versions(path);
        let [before, expected, found] = [before, after, found].map(|it| it.0);
        HarmedFile { path: path.to_owned(), before, expected, found }
    }
}
