//! Lists directories, in the order that the plan has chosen.

use std::ffi::OsString;
use std::os::unix::ffi::OsStrExt as _;

use nix::errno::Errno;
use nix::libc;

use super::{files, pseudo_files};
use crate::kernel::fs::{InodeId, InodeKind, Mounts, Tree};
use crate::observations::Observation;
use crate::supervisor::answer::{Answer, fail, require};
use crate::supervisor::arguments::{Fd, Ptr};
use crate::supervisor::call::Call;

/// A name, the number of its inode, and its mode.
type DirectoryEntry = (OsString, u64, u32);

pub(super) fn getdents(call: &mut Call<'_>, fd: Fd, to: Ptr<u8>, len: u32) -> Answer {
    let file = call.file(fd)?;
    let open = files::opened(call, file, Errno::ENOTDIR)?;
    let (inode, begins) = (open.inode, open.offset == 0 || open.listing.is_empty());
    require(call.tree()[inode].is_directory(), Errno::ENOTDIR)?;
    require(!call.tree()[inode].is_removed(), Errno::ENOENT)?;
    if begins {
        let entries = entries_of(call, inode)?;
        let entries = arrange(call, inode, entries).into_iter().enumerate();
        files::opened(call, file, Errno::ENOTDIR)?.listing = entries.map(encode).collect();
    }
    let now = call.file_time();
    call.tree().note_read(inode, now);
    let (open, mut bytes) = (files::opened(call, file, Errno::ENOTDIR)?, Vec::new());
    let (left, mut count) = (open.listing.get(open.offset as usize..).unwrap_or_default(), 0);
    while let Some(entry) = left.get(count).filter(|it| bytes.len() + it.len() <= len as usize) {
        bytes.extend(entry);
        count += 1;
    }
    require(count > 0 || left.is_empty(), Errno::EINVAL)?;
    let stored = call.store_all(to, &bytes)?;
    files::opened(call, file, Errno::ENOTDIR)?.offset += count as u64;
    Ok(stored)
}

/// Reorders sorted entries. The pseudo files stay as they are, since no disk decides their order.
fn arrange(
    call: &mut Call<'_>,
    directory: InodeId,
    sorted: Vec<DirectoryEntry>,
) -> Vec<DirectoryEntry> {
    let (storage, world) = call.storage();
    let inode = &mut storage.tree[directory];
    if inode.is_pseudo || sorted.iter().filter(|it| !is_dots(it)).count() < 2 {
        return sorted;
    }
    world.observations.note(Observation::Listing);
    let order = inode
        .listing_order
        .get_or_insert_with(|| world.config.conditions.listing_order.clone())
        .clone();
    if order.is_sorted() {
        return sorted;
    }
    let (dots, mut entries): (Vec<_>, Vec<_>) = sorted.into_iter().partition(is_dots);
    let tree = &call.kernel.storage[call.node.index()].tree;
    let path = tree.shown_path_of(call.mounts(), directory, None).to_string_lossy().into_owned();
    order.arrange(&path, &mut entries, name_of);
    let world = &mut call.kernel.world;
    world.observations.note_reordered(path, entries.iter().map(name_of), order, world.steps);
    dots.into_iter().chain(entries).collect()
}

fn is_dots((name, ..): &DirectoryEntry) -> bool {
    name == "." || name == ".."
}

fn name_of((name, ..): &DirectoryEntry) -> String {
    name.to_string_lossy().into_owned()
}

fn entries_of(call: &Call<'_>, directory: InodeId) -> Answer<Vec<DirectoryEntry>> {
    let tree = &call.kernel.storage[call.node.index()].tree;
    let mut entries: Vec<DirectoryEntry> = match &tree[directory].kind {
        InodeKind::Directory(_) if tree[directory].is_pseudo => {
            let path = tree.last_path_of(directory);
            let describe = |(name, format): (String, u32)| {
                let number = Tree::pseudo_number(&path.join(&name));
                (name.into(), number, format)
            };
            pseudo_files::list(call, &path).into_iter().map(describe).collect()
        }
        InodeKind::Directory(_) => merged_entries(tree, &call.kernel.mounts[call.node], directory)?,
        _ => return fail(Errno::ENOTDIR),
    };
    let dots = [(".", directory), ("..", tree.parent(directory).unwrap_or(directory))];
    entries
        .extend(dots.map(|(name, inode)| (name.into(), tree[inode].shown_number(), libc::S_IFDIR)));
    entries.sort();
    Ok(entries)
}

fn merged_entries(tree: &Tree, mounts: &Mounts, directory: InodeId) -> Answer<Vec<DirectoryEntry>> {
    let upper = tree[directory].entries().into_iter().flatten();
    let upper = upper
        .map(|(name, inode)| (name, &tree[*inode]))
        .filter(|(_, inode)| {
            inode
                .lower
                .as_ref()
                .is_none_or(|it| tree.is_listed(mounts, inode.superblock, &it.original))
        })
        .map(|(name, inode)| (name.clone(), inode.shown_number(), inode.format()));
    let lower = tree.lower_entries(mounts, directory)?.into_iter();
    Ok(upper.chain(lower.map(|(name, it)| (name, it.inode, it.mode))).collect())
}

/// As a `linux_dirent64`.
fn encode((position, (name, number, mode)): (usize, DirectoryEntry)) -> Vec<u8> {
    let len = (20 + name.len()).next_multiple_of(8);
    let (next, kind) = (position as u64 + 1, (mode >> 12) as u8);
    let head =
        [&number.to_le_bytes()[..], &next.to_le_bytes(), &(len as u16).to_le_bytes(), &[kind]];
    let mut bytes = [&head.concat(), name.as_bytes()].concat();
    bytes.resize(len, 0);
    bytes
}
