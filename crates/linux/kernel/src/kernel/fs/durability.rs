//! The effects of syncs.

use std::collections::BTreeSet;
use std::ops::Range;

use nix::errno::Errno;
use quorate_world::trace::{DiskAction, DiskOperation};

use super::Storage;
use super::inode::{InodeId, SuperblockId};
use super::journal::SyncKind;
use super::manner::{Manner, Sectors};
use super::pages::WHOLE_FILE;
use crate::PAGE_BYTES;
use crate::kernel::ids::FileId;
use crate::kernel::world::World;
use crate::machine_settings::Moment;

/// What one call is to make durable.
#[derive(Clone, Debug)]
pub(crate) enum SyncScope {
    Files(Vec<FileSync>),
    Disks(BTreeSet<SuperblockId>),
}

#[derive(Clone, Debug)]
pub(crate) struct FileSync {
    pub(crate) inode: InodeId,
    /// The open file that asks, and so learns of errors.
    pub(crate) file: FileId,
    pub(crate) bytes: Range<u64>,
    pub(crate) kind: SyncKind,
}

impl Storage {
    /// Tells the faults that wait for a sync that one has begun.
    pub(crate) fn reach_sync(&self, world: &mut World, scope: &SyncScope) {
        match scope {
            SyncScope::Files(files) if self.tree.inodes().contains_key(&files[0].inode) => {
                world.reach_at_file(self.node, Moment::Sync, || self.logged_path(files[0].inode));
            }
            _ => world.reach(self.node, Moment::Sync),
        }
    }

    /// Returns whether the sync succeeded. After a failure some of the data is not on the disk and
    /// never will be, though the cache may still show it.
    pub(crate) fn make_durable(&mut self, world: &mut World, scope: &SyncScope) -> bool {
        let fails = self.disks[self.node].next_sync_fails(world);
        self.disks[self.node].has_lost_data |= fails;
        let mut is_reported = fails;
        match scope {
            SyncScope::Disks(disks) if !fails => self.sync_disks(disks),
            SyncScope::Disks(disks) => {
                for id in self.dirty_files(disks) {
                    self.fail_sync(world, id, &WHOLE_FILE);
                    self.unreported_inodes.insert(id);
                }
            }
            SyncScope::Files(files) => {
                for FileSync { inode, file, bytes, kind } in files {
                    match fails {
                        true => self.fail_sync(world, *inode, bytes),
                        false => self.sync(*inode, bytes, *kind),
                    }
                    is_reported |= self.unreported_files.remove(file);
                    is_reported |= self.unreported_inodes.remove(inode);
                }
            }
        }
        !is_reported
    }

    fn sync(&mut self, id: InodeId, bytes: &Range<u64>, kind: SyncKind) {
        if !self.tree.inodes().contains_key(&id) {
            self.dirty.remove(&id);
            return;
        }
        self.find_stores(id, bytes);
        self.wait_for_write_back(id, bytes);
        let unplaced = self.tree.file(id).and_then(|file| file.stored.unplaced_pages(bytes).pop());
        // ext4 records a length as it places pages. A range of old pages leaves that as it is.
        let end = match self.tree.journal(id).is_ext4() && *bytes != WHOLE_FILE {
            true => unplaced.map_or(0, |last| (last + 1) * PAGE_BYTES),
            false => bytes.end.next_multiple_of(PAGE_BYTES),
        };
        let len = self.tree[id].len().min(end);
        if unplaced.is_some() || self.tree.file(id).is_some_and(|file| len > file.stored.len) {
            self.tree.journal(id).touch(id, SyncKind::Data);
        }
        self.tree.commit_for(id, kind);
        let Some(file) = self.tree.file(id) else { return };
        for number in file.stored.dirty_pages(bytes) {
            file.stored.clean(number, file.cache.page(number), Sectors::MAX);
        }
        file.stored.len = file.stored.len.max(len);
        file.stored.recorded_len = file.stored.recorded_len.max(len);
        if *bytes == WHOLE_FILE {
            file.stored.partly_zeroed.clear();
            _ = if file.is_mapped_for_writing {
                self.dirty.insert(id, 0)
            } else {
                self.dirty.remove(&id)
            };
        }
    }

    /// Linux marks the pages as clean, and tells each open file of the inode once.
    fn fail_sync(&mut self, world: &World, id: InodeId, bytes: &Range<u64>) {
        self.unreported_files.extend(self.open.ids(|open| open.inode == id));
        if self.tree.file(id).is_none() {
            return;
        }
        for sharer in self.tree.users_of(self.tree[id].superblock) {
            self.disks[sharer].has_lost_data = true;
        }
        self.find_stores(id, bytes);
        self.wait_for_write_back(id, bytes);
        self.tree.commit_for(id, SyncKind::Data);
        let is_ext4 = self.tree.journal(id).is_ext4();
        let (Some(file), chance) = (self.tree.file(id), &mut self.disks[self.node].chance) else {
            return;
        };
        let pages = file.stored.dirty_pages(bytes);
        let is_drawn = !world.file_operations.has_onset;
        let keeps_cache = !is_drawn || chance.chance(500_000);
        let manner = if is_drawn { Manner::draw(chance, &pages) } else { Manner::KeepsNothing };
        // ext4 has recorded the length before the writes fail.
        if let Some(last) = pages.last().filter(|_| is_ext4) {
            file.stored.len = file.stored.len.max(file.len().min((last + 1) * PAGE_BYTES));
        }
        for number in pages {
            file.stored.clean(number, file.cache.page(number), manner.kept_sectors(chance, number));
            if !keeps_cache {
                file.evict(number);
            }
        }
    }

    /// Records the end of a sync, and returns its result.
    pub(crate) fn end_sync(
        &mut self,
        world: &mut World,
        scope: &SyncScope,
        has_failed: bool,
    ) -> Result<(), Errno> {
        let failure = has_failed.then_some(Errno::EIO);
        self.disks[self.node].note_result(world.now, has_failed);
        match scope {
            SyncScope::Disks(_) => world.reach(self.node, Moment::Synced),
            SyncScope::Files(files) => {
                for FileSync { inode: id, .. } in files {
                    // Another thread may have closed a removed file meanwhile.
                    let Some(inode) = self.tree.inodes().get(id) else { continue };
                    let action =
                        if inode.is_directory() { DiskAction::SyncDir } else { DiskAction::Sync };
                    let operation = |path| DiskOperation::new(action, path);
                    _ = self.note_operation(world, *id, Moment::Synced, operation, failure);
                }
            }
        }
        failure.map_or(Ok(()), Err)
    }

    /// Makes all data on the machine's disks durable, as Linux does by itself after a while.
    pub fn write_back(&mut self) {
        self.sync_disks(&self.tree.disks_of(self.node));
    }

    fn sync_disks(&mut self, disks: &BTreeSet<SuperblockId>) {
        disks.iter().for_each(|disk| self.tree.commit_all(*disk));
        for id in self.dirty_files(disks) {
            self.sync(id, &WHOLE_FILE, SyncKind::Data);
        }
    }

    /// Commits the journal and writes files back, if they have waited long enough.
    pub(in crate::kernel) fn pass_second(&mut self) {
        self.age_changes().into_iter().for_each(|id| self.sync(id, &WHOLE_FILE, SyncKind::Data));
    }
}
