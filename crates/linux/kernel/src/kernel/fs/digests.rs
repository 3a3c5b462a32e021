//! Digests of the names, modes and bytes on a disk.
//!
//! A digest is the sum of those of all entries, less those with which the host's files were imported.
//! So it is the same whichever files a run has only looked at.

use std::collections::BTreeMap;
use std::ffi::OsStr;
use std::hash::{Hash, Hasher as _};
use std::num::Wrapping;
use std::path::Path;
use std::sync::Arc;

use quorate_world::DigestHasher;

use super::inode::{Inode, InodeId, InodeKind, SuperblockId};
use super::pages::{Page, Pages, ZEROS};
use super::tree::Tree;

/// The states of one moment have nearly all pages in common, so each is read only once.
#[derive(Debug, Default)]
pub(super) struct Digests {
    /// By address. The page is held so that no other gets that. Zeros have no digest, like a hole.
    of_pages: BTreeMap<usize, (Page, Option<u64>)>,
}

impl Digests {
    /// Of what the disk has stored, whatever the cache holds.
    pub(super) fn of_disk(&mut self, tree: &Tree, disk: SuperblockId) -> u64 {
        let mut sum = Wrapping(0);
        let mut pending: Vec<(InodeId, u64)> = tree.roots_of(disk).map(|it| (it, 0)).collect();
        while let Some((directory, of_name)) = pending.pop() {
            let of_directory = of_origin(&tree[directory]).unwrap_or(of_name);
            for (name, id) in tree[directory].entries().into_iter().flatten() {
                let inode = &tree[*id];
                if inode.is_directory() {
                    pending.push((*id, digest((of_directory, name))));
                }
                if inode.superblock == disk {
                    sum += of_entry(of_directory, name, inode.mode(), self.of_contents(inode));
                }
            }
        }
        for (original, id) in &tree[disk].imported {
            sum -= of_imported_entry(original.as_ref(), &tree[*id]).unwrap_or(0);
        }
        sum.0
    }

    fn of_contents(&mut self, inode: &Inode) -> Option<u64> {
        match &inode.kind {
            InodeKind::File(file) => {
                let own = Some(self.of_bytes(&file.stored.pages, file.stored.len));
                if own == file.digest_on_host { of_origin(inode) } else { own }
            }
            InodeKind::Link(target) if inode.lower.is_none() => Some(digest(target.as_os_str())),
            _ => of_origin(inode),
        }
    }

    pub(super) fn of_bytes(&mut self, pages: &Pages, len: u64) -> u64 {
        let mut hasher = DigestHasher::new();
        hasher.write_u64(len);
        for (number, page) in pages.iter() {
            let known = self.of_pages.entry(Arc::as_ptr(page).addr());
            let read = || (page.clone(), (*page != *ZEROS).then(|| digest(&page[..])));
            if let (_, Some(of_page)) = known.or_insert_with(read) {
                (number, of_page).hash(&mut hasher);
            }
        }
        hasher.finish()
    }
}

/// The path on the host stands for all that the host has there.
fn of_origin(inode: &Inode) -> Option<u64> {
    inode.lower.as_ref().map(|lower| digest(lower.original.as_os_str()))
}

fn of_imported_entry(original: &Path, inode: &Inode) -> Option<u64> {
    let of_directory = digest(original.parent()?.as_os_str());
    let mode = inode.lower.as_ref()?.attributes.mode;
    Some(of_entry(of_directory, original.file_name()?, mode, of_origin(inode)))
}

fn of_entry(of_directory: u64, name: &OsStr, mode: u32, of_contents: Option<u64>) -> u64 {
    digest((of_directory, name, mode, of_contents))
}

fn digest(value: impl Hash) -> u64 {
    let mut hasher = DigestHasher::new();
    value.hash(&mut hasher);
    hasher.finish()
}
