//! Finds a file's data under another name.

use std::collections::BTreeMap;
use std::path::Path;

use super::comparison::{Comparison, Versions};
use super::contents::Contents;
use super::conventions::is_named_after;

/// A number or a word of this length may stand in any file by chance.
const MAX_CHANCE_MATCH_BYTES: usize = 8;

pub(super) struct Backups<'a> {
    files: Comparison<'a>,
    /// The changed files. Comparing each with each would take quadratic time.
    by_checksum: BTreeMap<u32, Vec<&'a Path>>,
}

impl<'a> Backups<'a> {
    pub(super) fn new(files: Comparison<'a>) -> Backups<'a> {
        let mut by_checksum = BTreeMap::<_, Vec<_>>::new();
        for path in files.found.files.paths() {
            by_checksum.entry(checksum(&files.found.at(path))).or_default().push(path);
        }
        Backups { files, by_checksum }
    }

    /// Whether the old contents are whole elsewhere, or the new ones under a temporary name.
    pub(super) fn has_copy_of(&self, path: &Path) -> bool {
        let Versions { before, after, .. } = self.files.versions(path);
        self.holders(&before).next().is_some()
            || self.has_moved(path, &before)
            || !after.is_blank()
                && self.holders(&after).any(|it| !self.files.reference.after(it).exists())
    }

    fn holders(&self, contents: &Contents) -> impl Iterator<Item = &Path> {
        let candidates = self.by_checksum.get(&checksum(contents)).into_iter().flatten().copied();
        candidates.filter(move |path| self.files.found.at(path) == *contents)
    }

    /// The files of a folder that was renamed are not among the changed ones.
    fn has_moved(&self, path: &Path, contents: &Contents) -> bool {
        path.ancestors().any(|moved| {
            let rest = path.iter().skip(moved.iter().count());
            self.files.reference.once.history.of(moved).new_names.iter().any(|name| {
                let mut new_path = name.clone();
                new_path.extend(rest.clone());
                self.files.found.at(&new_path) == *contents
            })
        })
    }
}

/// Whether a user could get the file's data back from another.
pub(super) fn has_backup(files: Comparison<'_>, path: &Path) -> bool {
    Backups::new(files).has_copy_of(path) || has_likely_backup(files, path)
}

/// Whether a file that is no exact copy may still have the data.
fn has_likely_backup(files: Comparison<'_>, path: &Path) -> bool {
    let history = &files.reference.once.history;
    let mut relatives = history.paths().filter(|other| {
        history.of(path).new_names.contains(*other)
            || is_named_after(other, path) && !files.reference.is_incidental(other)
    });
    relatives.any(|other| may_back_up(files, other, path)) || is_within_new_file(files, path)
}

fn may_back_up(files: Comparison<'_>, backup: &Path, path: &Path) -> bool {
    let original = files.versions(path);
    let Versions { before, after, found } = files.versions(backup);
    if found.is_blank() || found == before {
        return found == original.before;
    }
    // A complete backup may be compressed. One between two saves has what the first and the last share.
    found == after || original.kept_words().not_in(&found).is_empty()
}

/// As in an archive or a journal, or in a file that was moved away and has grown since.
fn is_within_new_file(files: Comparison<'_>, path: &Path) -> bool {
    let old = files.reference.before(path).head();
    let mut new_files = files.found.files.paths().filter(|it| !files.reference.before(it).exists());
    old.len() > MAX_CHANCE_MATCH_BYTES
        && new_files.any(|it| memchr::memmem::find(&files.found.at(it).head(), &old).is_some())
}

fn checksum(contents: &Contents) -> u32 {
    crc32c::crc32c(&contents.head())
}
