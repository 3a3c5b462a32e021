//! How writes become dirty pages, and what ext4 and XFS do with them although nobody syncs.

use std::collections::BTreeSet;
use std::fs::File;
use std::io;
use std::ops::Range;

use quorate_world::WorldTime;

use super::Storage;
use super::inode::{InodeId, SuperblockId};
use super::journal::SyncKind;
use super::pages::{WHOLE_FILE, covered_pages, touched_pages};
use super::space::Shortage;
use super::stored::{FileChange, Version};
use crate::PAGE_BYTES;
use crate::kernel::ids::FileId;

/// The default of ext4's option `commit`.
const EXT4_COMMIT_SECONDS: u32 = 5;
/// The default of `fs.xfs.xfssyncd_centisecs`.
const XFS_COMMIT_SECONDS: u32 = 30;
/// `dirty_expire_centisecs`, and the flusher's period. A commit has to follow.
const WRITE_BACK_SECONDS: u32 = 30 + 5;
/// The times of files come from a clock that ticks 250 times a second.
const TICK_NANOS: u64 = 4_000_000;
/// Stores in a mapping of more pages are taken only if there is memory for them.
const MAX_UNCHECKED_PAGES: u64 = 8192;
/// In a memory map, the id of a simulated file's inode follows this.
const COPY_PREFIX: &str = "quorate-inode-";

impl Storage {
    /// Notes that these pages of the cache have changed.
    pub(super) fn mark_dirty(&mut self, id: InodeId, pages: impl IntoIterator<Item = u64>) {
        if !self.tree[id].is_on_disk {
            return;
        }
        for number in pages {
            let change = self.tree.journal(id).next_number();
            let Some(file) = self.tree.file(id) else { return };
            let (page, file_len) = (file.cache.page(number).clone(), file.len());
            file.stored.add_version(number, Version { change, page, file_len });
            self.dirty.entry(id).or_insert(0);
        }
    }

    /// The files of these disks that may have dirty pages, and those that are freed.
    pub(super) fn dirty_files(&self, disks: &BTreeSet<SuperblockId>) -> Vec<InodeId> {
        let inodes = self.tree.inodes();
        let is_meant =
            |id: &InodeId| inodes.get(id).is_none_or(|it| disks.contains(&it.superblock));
        self.dirty.keys().copied().filter(is_meant).collect()
    }

    /// The journal frees the whole pages of a hole. Its edges are ordinary writes of zeros.
    pub(super) fn note_hole(&mut self, id: InodeId, bytes: &Range<u64>) {
        let Some(file) = self.tree.file(id) else { return };
        let (edges, freed) = (file.cache.numbers(touched_pages(bytes)), covered_pages(bytes));
        if !freed.is_empty() {
            self.tree.change_file(
                id,
                FileChange::Zero(freed.start * PAGE_BYTES..freed.end * PAGE_BYTES),
            );
        }
        self.mark_dirty(id, edges);
    }

    /// Notes what a write changes in the journal.
    pub(super) fn journal_write(&mut self, id: InodeId, now: WorldTime, appended: Range<u64>) {
        let is_ext4 = self.tree.journal(id).is_ext4();
        let is_journaled = self.tree.journal(id).is_ordered() && self.tree[id].is_on_disk;
        let Some(file) = self.tree.file(id).filter(|_| is_journaled) else { return };
        let tick = Some(now.as_nanos() / TICK_NANOS);
        // As far as an append needs no new block, ext4 changes the length ahead of the data.
        let first = appended.start / PAGE_BYTES;
        let is_ahead = is_ext4 && !appended.is_empty() && file.stored.is_placed(first);
        let grown = is_ahead.then(|| appended.end.min((first + 1) * PAGE_BYTES));
        if std::mem::replace(&mut file.stored.last_tick, tick) != tick {
            self.tree.journal(id).touch(id, SyncKind::Full);
        }
        grown.into_iter().for_each(|len| self.tree.change_file(id, FileChange::Append(len)));
    }

    /// The file that programs map for an open file. `None` if that is no regular file.
    pub(crate) fn copy_for_mapping(&mut self, file: FileId) -> Option<io::Result<&File>> {
        let id = self.inode_of(file)?;
        let contents = self.tree.file(id)?;
        self.mapped.insert(id, file);
        Some(contents.copy_for_mapping(&format!("{COPY_PREFIX}{}", id.0), false))
    }

    /// The file whose copy has this name in a memory map, and the open file that was mapped last.
    pub(crate) fn mapped_file(&self, name: &str) -> Option<(InodeId, FileId)> {
        let id = InodeId(name.split_once(COPY_PREFIX)?.1.split(' ').next()?.parse().ok()?);
        self.tree.inodes().get(&id).and(self.mapped.get(&id)).map(|file| (id, *file))
    }

    /// From now on programs may change a file without a system call.
    pub(crate) fn expect_stores(&mut self, id: InodeId) {
        self.write_protected.remove(&id);
        self.tree.file(id).into_iter().for_each(|file| file.is_mapped_for_writing = true);
        if self.tree[id].is_on_disk {
            self.dirty.entry(id).or_insert(0);
        }
    }

    /// Notices stores that have passed the disk's size in a file that nobody syncs.
    pub(crate) fn check_stores(&mut self, id: InodeId) {
        let pages = self.tree.file(id).map(|file| file.pages_in_copy());
        if pages.is_some_and(|pages| pages > self.tree.superblock_of(id).total_blocks) {
            self.find_stores(id, &WHOLE_FILE);
        }
    }

    /// Treats what programs have stored in these bytes through their mappings as writes.
    pub(super) fn find_stores(&mut self, id: InodeId, bytes: &Range<u64>) {
        let Some(file) = self.tree.file(id) else { return };
        let max_pages = file.pages_in_copy().min((bytes.end - bytes.start) / PAGE_BYTES);
        let cached_pages = file.cache.len() as u64;
        let max_pages = max_pages.min(self.tree.superblock_of(id).total_blocks);
        let new_pages = max_pages.saturating_sub(cached_pages);
        if new_pages > MAX_UNCHECKED_PAGES && !self.usage.has_memory_for(new_pages) {
            return;
        }
        if !self.take_stores(id, bytes) {
            self.count_blocks();
            if !self.take_stores(id, bytes) {
                self.usage.shortage = Some(Shortage::Disk);
            }
        }
    }

    fn take_stores(&mut self, id: InodeId, bytes: &Range<u64>) -> bool {
        let free = self.min_free_blocks(self.tree[id].superblock);
        let Some(file) = self.tree.file(id) else { return true };
        let before = file.blocks.count();
        let fits = file.find_stores(bytes, free);
        let (blocks, pages) =
            (file.blocks.count() - before, std::mem::take(&mut file.found_stores));
        if !pages.is_empty() && self.tree[id].is_on_disk {
            self.tree.journal(id).touch(id, SyncKind::Full);
        }
        self.charge(id, blocks, pages.len() as u64);
        self.mark_dirty(id, pages);
        fits
    }

    /// Before XFS changes a file's length, it writes the appends that lie below the new one. A
    /// truncation makes the next `close` write the file, as one to nothing does on ext4.
    pub(super) fn prepare_length(&mut self, id: InodeId, len: u64) {
        let is_xfs = self.tree.journal(id).is_xfs();
        if len < self.tree[id].len() {
            self.wait_for_write_back(id, &(len..WHOLE_FILE.end));
        }
        let Some(file) = self.tree.file(id) else { return };
        let (recorded, old) = (file.stored.recorded_len, file.len());
        file.stored.is_written_at_close |= if is_xfs { len <= old && old > 0 } else { len == 0 };
        if is_xfs && recorded < len.min(old) {
            self.write_and_wait(id, &(recorded..len));
        }
    }

    /// `O_TRUNC` counts for ext4 also if the file is empty, as one from `mkstemp` is. Stored runs,
    /// whose disks lack the host's files, have done without that.
    pub(crate) fn truncate_empty_file(&mut self, id: InodeId, now: u64) {
        self.tree.note_write(id, now);
        if self.tree.has_host_on_disk {
            self.prepare_length(id, 0);
        }
    }

    /// ext4's `auto_da_alloc`, for a file that replaces another.
    pub(super) fn prepare_replacement(&mut self, id: InodeId) {
        if self.tree.journal(id).is_ext4() {
            self.allocate_delayed_blocks(id);
        }
    }

    /// It writes nothing if all blocks are allocated already, as after `fallocate`.
    fn allocate_delayed_blocks(&mut self, id: InodeId) {
        if !self.tree.journal(id).is_ordered() || !self.tree[id].is_on_disk {
            return;
        }
        self.find_stores(id, &WHOLE_FILE);
        let Some(file) = self.tree.file(id) else { return };
        let is_delayed =
            |page: &u64| file.cache.contains_key(page) && !file.stored.reserved.contains(*page);
        if file.stored.unplaced_pages(&WHOLE_FILE).iter().any(is_delayed) {
            self.start_write_back(id, &WHOLE_FILE);
        }
    }

    /// A file that was truncated and written anew replaces its old self.
    pub(super) fn note_close(&mut self, id: InodeId) {
        // A loss of power ends the programs first, but a real one closes no file.
        if self.disks[self.node].chosen_loss.is_some() {
            return;
        }
        let stored = self.tree.file(id).map(|file| &mut file.stored);
        if stored.is_some_and(|it| std::mem::take(&mut it.is_written_at_close)) {
            self.allocate_delayed_blocks(id);
        }
    }

    /// Ages the changes by a second, and returns the files that are due to be written back.
    pub(super) fn age_changes(&mut self) -> Vec<InodeId> {
        for id in self.dirty.ids(|_| true) {
            self.wait_for_write_back(id, &WHOLE_FILE);
        }
        let is_ext4 = self.tree[SuperblockId::DATA].journal.is_ext4();
        let period = if is_ext4 { EXT4_COMMIT_SECONDS } else { XFS_COMMIT_SECONDS };
        for disk in (0..self.tree.superblocks.len()).map(SuperblockId) {
            let journal = &mut self.tree[disk].journal;
            journal.age += u32::from(!journal.touched.is_empty());
            if journal.age > period {
                self.tree.commit_all(disk);
            }
        }
        self.dirty.values_mut().for_each(|age| *age += 1);
        self.dirty.ids(|age| *age > WRITE_BACK_SECONDS + period)
    }
}
