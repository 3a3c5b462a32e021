//! The effects of syncs, and of a loss of power.

use std::io;
use std::os::unix::fs::{FileExt as _, PermissionsExt as _};
use std::path::Path;

use nix::errno::Errno;
use quorate_engine::trace::{DiskAction, DiskOperation, DiskOutcome, Kind};
use quorate_engine::{Count, Stream};
use quorate_vfs::{MemFile, SECTOR_BYTES};

use super::Storage;
use super::inode::{InodeId, InodeKind};
use crate::DATA_DIRECTORY;
use crate::kernel::world::World;
use crate::machine_settings::{FileSystem, Moment};
use crate::trace::shown_path;

impl Storage {
    /// Returns whether the sync succeeded. After a failure some of the data is not on the disk and
    /// never will be, though the cache may still show it.
    pub(crate) fn make_durable(&mut self, world: &mut World, inode: InodeId) -> bool {
        let fails = self.disk.next_sync_fails(world);
        if !fails {
            self.tree.sync_names(inode);
        }
        self.disk.has_lost_data |= fails;
        let keeps_cache = fails && self.disk.chance.chance(500_000);
        let mut keep = |_| self.disk.chance.chance(500_000);
        match self.tree[inode].contents() {
            Some(contents) if keeps_cache => contents.undo(|file| file.fail_sync_cached(&mut keep)),
            Some(contents) if fails => contents.undo(|file| file.fail_sync(&mut keep)),
            Some(contents) => contents.sync(),
            None => {}
        }
        !fails
    }

    /// Records the end of a sync, and returns its result.
    pub(crate) fn end_sync(
        &self,
        world: &mut World,
        inode: InodeId,
        has_failed: bool,
    ) -> Result<(), Errno> {
        let action =
            if self.tree[inode].is_directory() { DiskAction::SyncDir } else { DiskAction::Sync };
        let operation = |path| DiskOperation::new(action, path);
        self.note_operation(
            world,
            inode,
            Moment::Synced,
            operation,
            has_failed.then_some(Errno::EIO),
        )
    }

    /// Makes all data on the disk durable, as Linux does by itself after a while.
    pub(crate) fn write_back(&mut self) {
        self.tree.sync_all_names();
        for (_, inode) in self.tree.walk() {
            self.tree[inode].contents().into_iter().for_each(|contents| contents.sync());
        }
    }

    pub(in crate::kernel) fn lose_power(&mut self, world: &mut World) {
        self.tree.empty_temporary_folders();
        let mut lost = self.tree.lose_names(&mut self.disk.chance);
        let (names, mut torn) = (lost.len() as u64, 0);
        for (path, inode) in self.tree.walk() {
            let (file_system, chance, path) =
                (world.config.file_system, &mut self.disk.chance, shown_path(&path));
            if let Some(contents) = self.tree[inode].contents() {
                torn +=
                    contents.undo(|file| lose_data(file, file_system, chance, &path, &mut lost));
            }
        }
        world.faults.count(Count::DirectoryEntryLost, names);
        world.faults.count(Count::UnsyncedWriteLost, lost.len() as u64);
        world.faults.count(Count::TornWrite, torn);
        let lost = lost.into_iter().map(|operation| operation.with_outcome(DiskOutcome::Lost));
        world.trace.step(world.now, self.node, Kind::PowerLoss, |step| step.disk.extend(lost));
    }

    /// Copies the data directory into a new folder of the host.
    pub(crate) fn export_data(&mut self, folder: &Path) -> io::Result<()> {
        for (path, inode) in self.tree.walk() {
            let Ok(relative) = path.strip_prefix(DATA_DIRECTORY) else { continue };
            let (copy, inode) = (folder.join(relative), &mut self.tree[inode]);
            match &mut inode.kind {
                InodeKind::Directory(_) => std::fs::create_dir_all(&copy)?,
                InodeKind::File(contents) => {
                    let file = std::fs::File::create_new(&copy)?;
                    file.set_len(contents.len())?;
                    file.write_all_at(&contents.written(), 0)?;
                }
                InodeKind::Link(target) => std::os::unix::fs::symlink(target, &copy)?,
                _ => continue,
            }
            if !copy.is_symlink() {
                let permissions = std::fs::Permissions::from_mode(inode.permissions | 0o600);
                std::fs::set_permissions(&copy, permissions)?;
            }
        }
        Ok(())
    }
}

/// Rolls back some of a file's unsynced changes, and adds them to `lost`. Returns the number of
/// torn writes.
fn lose_data(
    file: &mut MemFile,
    file_system: FileSystem,
    chance: &mut Stream,
    path: &str,
    lost: &mut Vec<DiskOperation>,
) -> u64 {
    let (len, durable_len, shortest) = (file.len(), file.durable_len(), file.shortest_len());
    let sectors: Vec<(u64, bool)> =
        file.unsynced_sectors().map(|sector| (sector, chance.chance(500_000))).collect();
    let mut choices = sectors.iter().map(|(_, is_kept)| *is_kept);
    let torn = file.power_loss(&mut |_| choices.next().unwrap_or_else(|| chance.chance(500_000)));
    let runs =
        sectors.chunk_by(|(one, is_kept), (next, is_too)| one + 1 == *next && is_kept == is_too);
    for run in runs.filter(|run| !run[0].1) {
        let (start, end) = (run[0].0 * SECTOR_BYTES, (run[0].0 + run.len() as u64) * SECTOR_BYTES);
        lost.push(DiskOperation::write(path, start, end.min(len).saturating_sub(start)));
        if file_system == FileSystem::Journaled && end > durable_len {
            // The journal gets a new length only after the data up to it.
            file.set_len(file.len().min(start.max(durable_len)));
            file.sync();
        }
    }
    // A file that was truncated and rewritten may keep only the truncation.
    if shortest < len.min(durable_len) && chance.chance(333_333) {
        file.set_len(shortest);
        file.sync();
    }
    if file.len() != len {
        lost.push(DiskOperation::set_len(path, len));
    }
    torn
}
