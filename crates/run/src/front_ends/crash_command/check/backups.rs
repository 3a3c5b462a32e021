//! Finds a file's data under another name.

use std::collections::BTreeMap;
use std::path::Path;

use super::comparison::{Comparison, Versions};
use super::contents::Contents;
use super::conventions::is_named_after;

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

/// A backup between two saves equals no known version. It has all that the first and the last share.
pub(super) fn has_likely_backup(files: Comparison<'_>, path: &Path) -> bool {
    let Versions { before, after, .. } = files.versions(path);
    let history = &files.reference.once.history;
    let new_names = &history.of(path).new_names;
    history.paths().filter(|it| is_named_after(it, path) || new_names.contains(*it)).any(|it| {
        let backup = files.found.at(it);
        let is_new = !backup.is_blank() && backup != files.reference.before(it);
        backup == before || is_new && before.words().also_in(&after).not_in(&backup).is_empty()
    })
}

fn checksum(contents: &Contents) -> u32 {
    crc32c::crc32c(&contents.head())
}
