//! What a loss of power takes from a machine's files.

use std::ops::Range;

use quorate_vfs::SECTOR_BYTES;
use quorate_world::trace::{DiskOperation, DiskOutcome, Kind};
use quorate_world::{Count, NodeId, Stream};

use super::Storage;
use super::contents::Contents;
use super::inode::{InodeId, SuperblockId};
use super::pages::{WHOLE_FILE, part_of_page};
use super::stored::FileChange;
use crate::PAGE_BYTES;
use crate::kernel::lost_operations::{FileLosses, Losses};
use crate::kernel::world::World;
use crate::trace::shown_path;

impl Storage {
    /// A disk keeps its power as long as any container runs that has entered it.
    pub(in crate::kernel) fn lose_power(&mut self, world: &mut World, running: &[NodeId]) {
        self.tree.empty_temporary_folders(InodeId::ROOT);
        self.tree.remount(self.node);
        if world.config.loss_seed != 0 {
            let (seed, earlier) =
                (world.config.loss_seed.into(), self.disks[self.node].chance.next_u64());
            self.disks[self.node].chance =
                Stream::new(world.config.seed, "loss of power", seed, earlier);
        }
        let mut lost = Vec::new();
        for disk in self.tree.disks_of(self.node) {
            if !running.iter().any(|other| self.tree[disk].visitors.contains(other)) {
                lost.extend(self.lose_unsynced(world, disk));
            }
        }
        self.disks[self.node].chosen_loss = None;
        // Other containers may still have their mappings.
        if self.disks.len() == 1 {
            self.mapped.clear();
            self.write_protected.clear();
        }
        self.count_blocks();
        let lost = lost.into_iter().map(|operation| operation.with_outcome(DiskOutcome::Lost));
        world.trace.step(world.now, self.node, Kind::PowerLoss, |step| step.disk.extend(lost));
    }

    /// Returns the operations that one disk has lost.
    fn lose_unsynced(&mut self, world: &mut World, disk: SuperblockId) -> Vec<DiskOperation> {
        self.find_all_stores(disk);
        let loss = match self.disks[self.node].chosen_loss {
            Some(state) => self.loss_for(disk, state),
            None => self.draw_loss(disk),
        };
        let chance = &mut self.disks[self.node].chance;
        let mut changes = loss.strike_metadata(&mut self.tree, disk, chance);
        let mut losses = Losses::of_names(&changes.names);
        let (names, mut lost, mut torn) = (changes.names.len() as u64, changes.names, 0);
        for (path, id) in Vec::from_iter(self.tree.roots_of(disk).flat_map(|it| self.tree.walk(it)))
        {
            // Stored runs have lost the files below `/quorate` that are in memory, too.
            if (disk.is_of_container() || self.tree.has_host_on_disk)
                && self.tree[id].superblock != disk
            {
                continue;
            }
            let mounted = disk.is_of_container().then(|| self.tree.path_on(self.node, id));
            let path = mounted.flatten().unwrap_or(path);
            let Some(file) = self.tree.file(id) else { continue };
            let (path, changes) =
                (shown_path(&path), changes.of_files.remove(&id).unwrap_or_default());
            let (len, dirty) = (file.len(), file.stored.dirty_pages(&WHOLE_FILE));
            let missing_before = missing_bytes(file, &dirty);
            loss.strike_data(id, file, &changes, chance);
            let mut missing = missing_bytes(file, &dirty);
            torn += u64::from(!missing.is_empty() && missing != missing_before);
            let holes = changes.iter().filter(|(_, change)| matches!(change, FileChange::Zero(_)));
            missing.extend(holes.map(|(_, change)| change.zeroed_bytes()));
            lost.extend(
                missing.iter().map(|it| DiskOperation::write(&path, it.start, it.end - it.start)),
            );
            lost.extend((file.stored.len != len).then(|| DiskOperation::set_len(&path, len)));
            file.drop_cache();
            let truncations =
                changes.iter().filter(|(_, it)| matches!(it, FileChange::SetLen(_))).count();
            // A file comes once for each of its names, and has nothing to lose after the first.
            losses
                .files
                .entry(self.tree[id].number)
                .or_insert(FileLosses { bytes: missing, truncations });
        }
        world.file_operations.mark_lost(losses);
        self.dirty_files(&[disk].into()).iter().for_each(|id| _ = self.dirty.remove(id));
        let inodes = self.tree.inodes();
        self.unreported_inodes.retain(|id| inodes.get(id).is_some_and(|it| it.superblock != disk));
        world.faults.count(Count::DirectoryEntryLost, names);
        world.faults.count(Count::UnsyncedWriteLost, lost.len() as u64);
        world.faults.count(Count::TornWrite, torn);
        lost
    }
}

/// The bytes in these pages that programs see and the disk lacks, to the ends of their sectors.
fn missing_bytes(file: &Contents, pages: &[u64]) -> Vec<Range<u64>> {
    let mut missing: Vec<Range<u64>> = Vec::new();
    for &number in pages {
        let (cached, stored) = (file.cache.page(number), file.stored.pages.page(number));
        let bytes = number * PAGE_BYTES..file.len().min((number + 1) * PAGE_BYTES);
        for start in bytes.step_by(SECTOR_BYTES as usize) {
            let end = file.len().min(start + SECTOR_BYTES);
            let on_disk = start..file.stored.len.clamp(start, end);
            let part = part_of_page(number, &on_disk);
            let first = match cached[part.clone()] == stored[part.clone()] {
                true => on_disk.end,
                false => start + part.take_while(|at| cached[*at] == stored[*at]).count() as u64,
            };
            match missing.last_mut() {
                _ if first == end => {}
                Some(last) if last.end == start => last.end = end,
                _ => missing.push(first..end),
            }
        }
    }
    missing
}
