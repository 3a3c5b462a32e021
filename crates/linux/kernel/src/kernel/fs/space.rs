//! How much space a machine's files take. The data directory has the size of the disk. So have the
//! temporary folders and the layer above the host's files together, and each file system of a
//! container.

use std::collections::BTreeSet;
use std::ops::Range;

use super::Storage;
use super::inode::{InodeId, InodeKind, SuperblockId};
use super::pages::touched_pages;
use crate::PAGE_BYTES;

/// A loss of power may bring back this many pages of removed or truncated files. Beyond that their
/// removal becomes durable, as it does on a real disk that needs the blocks.
const MAX_RETAINED_PAGES: u64 = 1 << 15;
/// quorate keeps this much memory free, and looks after each eighth of it.
const SPARE_MEMORY_BYTES: u64 = 256 << 20;

#[derive(Clone, Debug, Default)]
pub(super) struct Usage {
    /// The pages that were written since the last count.
    uncounted: u64,
    pub(super) shortage: Option<Shortage>,
}

/// Why files cannot hold what a program has put into them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Shortage {
    /// Stores through a mapping have passed the disk's size.
    Disk,
    /// The host refuses more memory.
    Memory,
}

impl Usage {
    /// An allocation that fails would abort quorate, so this asks in a way that can fail.
    pub(super) fn has_memory_for(&mut self, pages: u64) -> bool {
        let bytes = pages.saturating_mul(PAGE_BYTES).saturating_add(SPARE_MEMORY_BYTES);
        let mut probe = Vec::<u8>::new();
        let has_it = probe.try_reserve_exact(bytes as usize).is_ok();
        std::hint::black_box(probe);
        self.shortage = self.shortage.or((!has_it).then_some(Shortage::Memory));
        has_it
    }
}

impl Storage {
    pub(crate) fn take_shortage(&mut self) -> Option<Shortage> {
        self.usage.shortage.take()
    }

    pub(crate) fn free_blocks(&mut self, superblock: SuperblockId) -> u64 {
        self.count_blocks();
        self.min_free_blocks(superblock)
    }

    pub(super) fn min_free_blocks(&self, superblock: SuperblockId) -> u64 {
        self.tree[superblock].total_blocks.saturating_sub(self.tree[superblock].max_used_blocks)
    }

    /// How many new blocks these bytes of a file need.
    pub(super) fn missing_blocks(&mut self, id: InodeId, bytes: &Range<u64>) -> u64 {
        self.tree.file(id).map_or(0, |file| file.blocks.missing(touched_pages(bytes)))
    }

    /// The end of the first part of these bytes for which there is space.
    pub(super) fn end_of_space(&mut self, id: InodeId, bytes: &Range<u64>) -> u64 {
        let superblock = self.tree[id].superblock;
        let missing = self.missing_blocks(id, bytes);
        if missing <= self.min_free_blocks(superblock) || missing <= self.free_blocks(superblock) {
            return bytes.end;
        }
        self.disks[self.node].was_full = true;
        let (mut end, mut free) = (bytes.start, self.min_free_blocks(superblock));
        while let Some(left) = free.checked_sub(self.missing_blocks(id, &(end..end + 1))) {
            (end, free) = ((end + 1).next_multiple_of(PAGE_BYTES), left);
        }
        end
    }

    /// The end of the first part of these bytes that needs no new block.
    pub(super) fn end_of_blocks(&mut self, id: InodeId, bytes: &Range<u64>) -> u64 {
        let mut end = bytes.start;
        while end < bytes.end && self.missing_blocks(id, &(end..end + 1)) == 0 {
            end = (end + 1).next_multiple_of(PAGE_BYTES);
        }
        end.min(bytes.end)
    }

    /// Notes that a file has got new blocks, and that pages of it were written.
    pub(super) fn charge(&mut self, id: InodeId, blocks: u64, pages: u64) {
        let superblock = self.tree[id].superblock;
        self.tree[superblock].max_used_blocks += blocks;
        self.usage.uncounted += pages;
        if self.usage.uncounted > SPARE_MEMORY_BYTES / PAGE_BYTES / 8 {
            self.usage.uncounted = 0;
            if self.count_blocks() > MAX_RETAINED_PAGES {
                (0..self.tree.superblocks.len())
                    .for_each(|it| self.tree.commit_all(SuperblockId(it)));
            }
            self.usage.has_memory_for(0);
        }
    }

    /// Returns how many pages only a loss of power could need.
    pub(super) fn count_blocks(&mut self) -> u64 {
        let open = BTreeSet::from_iter(self.open.values().map(|open| open.inode));
        let mut used = vec![0; self.tree.superblocks.len()];
        let mut retained = self.tree.superblocks.iter().map(|it| it.journal.page_count).sum();
        for (id, inode) in self.tree.inodes() {
            let InodeKind::File(file) = &inode.kind else { continue };
            let blocks = if !inode.names.is_empty() || inode.is_root || open.contains(id) {
                file.blocks.count()
            } else {
                0
            };
            used[inode.superblock.0] += blocks;
            retained += file.stored.page_count().saturating_sub(blocks);
        }
        for (superblock, blocks) in self.tree.superblocks.iter_mut().zip(used) {
            superblock.max_used_blocks = blocks;
        }
        retained
    }
}
