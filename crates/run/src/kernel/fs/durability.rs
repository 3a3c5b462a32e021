//! Syncs, the faults of a disk, and the effects of a power loss.

use std::io;
use std::os::unix::fs::{FileExt as _, PermissionsExt as _};
use std::path::Path;

use nix::errno::Errno;
use quorate_engine::trace::{DiskAction, DiskOperation, DiskOutcome, Kind};
use quorate_engine::{Count, Fault, Nanos, NodeId, Stream};
use quorate_vfs::{MemFile, SECTOR_BYTES};

use super::inode::{InodeKind, InodeRef};
use crate::DATA_DIRECTORY;
use crate::kernel::scheduler::OnSignal;
use crate::kernel::syscall_result::{Answer, Call, fail};
use crate::kernel::time::Deadline;
use crate::kernel::{Kernel, Moment};
use crate::machine_settings::FileSystem;
use crate::trace::shown_path;

/// A sync covers what was written before it began. Of later writes it mostly covers some too, but
/// programs must not count on that: so this many of a million syncs take effect at their start.
const EARLY_SYNC_PPM: u32 = 250_000;
/// The stages of a sync while its caller waits.
const SYNC_EARLY: u64 = 0;
const SYNC_LATE: u64 = 1;
const SYNC_DONE: u64 = 2;
const SYNC_FAILED: u64 = 3;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Space {
    Needed,
    NotNeeded,
}

impl Kernel {
    /// The error with which a fault ends the next change of a machine's disk.
    pub(super) fn disk_failure(&mut self, node: NodeId, space: Space) -> Option<Errno> {
        let is_full =
            |fault: &Fault| matches!(fault, Fault::DiskFull { node: it, .. } if *it == node);
        if space == Space::Needed && self.note_effect(is_full) {
            self.machine(node).disk_has_failed = true;
            return Some(Errno::ENOSPC);
        }
        self.strikes(&Fault::WriteError { node }).then_some(Errno::EIO)
    }

    fn sync_time(&mut self, node: NodeId) -> Nanos {
        let factor_of = |fault: &Fault| match fault {
            Fault::SlowDisk { node: it, factor, .. } if *it == node => Some(u64::from(*factor) - 1),
            _ => None,
        };
        self.note_effect(|fault| factor_of(fault).is_some());
        let factor = 1 + self.active_faults().filter_map(factor_of).sum::<u64>();
        let (disk, chance) = (&self.config.disk, &mut self.machines[node.index()].disk_chance);
        let tail = if chance.chance(disk.tail_ppm) { disk.tail } else { Nanos::ZERO };
        chance.between(disk.sync, disk.sync + disk.jitter + tail) * factor
    }

    pub(in crate::kernel) fn fsync(&mut self, call: Call, descriptor: u64) -> Answer {
        let Ok(file) = self.file(call, descriptor) else {
            return self.answer_for_host(call, descriptor, Ok(0));
        };
        let inode = self.open_inode(file, Errno::EINVAL)?.inode.clone();
        self.sync_inode(call, &inode)
    }

    pub(super) fn sync_inode(&mut self, call: Call, inode: &InodeRef) -> Answer {
        if !inode.borrow().is_on_disk {
            return Ok(0);
        }
        if !call.is_retry {
            // The faults that wait for this moment come before any effect.
            self.reach(call.node, Moment::Sync);
            let is_early = self.machine(call.node).disk_chance.chance(EARLY_SYNC_PPM);
            let takes = if is_early { Nanos::ZERO } else { self.sync_time(call.node) };
            self.progress(call).done = if is_early { SYNC_EARLY } else { SYNC_LATE };
            return self.wait_for_disk(call, takes);
        }
        if !self.is_timed_out(call) {
            return self.block(call, &[], OnSignal::Ignore);
        }
        let stage = self.progress(call).done;
        if matches!(stage, SYNC_EARLY | SYNC_LATE) {
            self.progress(call).done =
                if self.make_durable(call.node, inode) { SYNC_DONE } else { SYNC_FAILED };
        }
        if stage == SYNC_EARLY {
            let takes = self.sync_time(call.node);
            return self.wait_for_disk(call, takes);
        }
        let failure = (self.progress(call).done == SYNC_FAILED).then_some(Errno::EIO);
        let action =
            if inode.borrow().is_directory() { DiskAction::SyncDir } else { DiskAction::Sync };
        self.note_operation(
            call.node,
            inode,
            Moment::Synced,
            |path| DiskOperation::new(action, path),
            failure,
        )?;
        Ok(0)
    }

    fn wait_for_disk(&mut self, call: Call, takes: Nanos) -> Answer {
        self.progress(call).deadline = Some(Deadline::World(self.now + takes));
        self.block(call, &[], OnSignal::Ignore)
    }

    /// Returns whether the sync succeeded. After a failure some of the data is not on the disk and
    /// never will be, though the cache may still show it.
    fn make_durable(&mut self, node: NodeId, inode: &InodeRef) -> bool {
        let fails = self.strikes(&Fault::SyncError { node });
        let machine = &mut self.machines[node.index()];
        if !fails {
            machine.tree.sync_names(inode);
        }
        let keeps_cache = fails && machine.disk_chance.chance(500_000);
        let mut keep = |_| machine.disk_chance.chance(500_000);
        machine.has_lost_data |= fails;
        match inode.borrow_mut().contents() {
            Some(contents) if keeps_cache => contents.undo(|file| file.fail_sync_cached(&mut keep)),
            Some(contents) if fails => contents.undo(|file| file.fail_sync(&mut keep)),
            Some(contents) => contents.sync(),
            None => {}
        }
        !fails
    }

    pub(in crate::kernel) fn sync_all(&mut self, call: Call) -> Answer {
        if self.strikes(&Fault::SyncError { node: call.node }) {
            return fail(Errno::EIO);
        }
        self.write_back(call.node);
        Ok(0)
    }

    /// Makes all data on a machine's disk durable, as Linux does by itself after a while.
    pub(crate) fn write_back(&mut self, node: NodeId) {
        let tree = &mut self.machine(node).tree;
        tree.sync_all_names();
        tree.walk().iter().for_each(|(_, inode)| {
            inode.borrow_mut().contents().into_iter().for_each(|it| it.sync())
        });
    }

    pub(in crate::kernel) fn lose_unsynced(&mut self, node: NodeId) {
        let machine = &mut self.machines[node.index()];
        machine.tree.empty_temporary_folders();
        let mut lost = machine.tree.lose_names(&mut machine.disk_chance);
        let (names, mut torn) = (lost.len() as u64, 0);
        for (path, inode) in machine.tree.walk() {
            let (file_system, chance, path) =
                (self.config.file_system, &mut machine.disk_chance, shown_path(&path));
            if let Some(contents) = inode.borrow_mut().contents() {
                torn +=
                    contents.undo(|file| lose_data(file, file_system, chance, &path, &mut lost));
            }
        }
        self.count(Count::DirectoryEntryLost, names);
        self.count(Count::UnsyncedWriteLost, lost.len() as u64);
        self.count(Count::TornWrite, torn);
        let lost = lost.into_iter().map(|operation| operation.with_outcome(DiskOutcome::Lost));
        self.trace.step(self.now, node, Kind::PowerLoss, |step| step.disk.extend(lost));
    }

    /// Copies a machine's data directory into a new folder of the host.
    pub(crate) fn export_data(&self, node: NodeId, folder: &Path) -> io::Result<()> {
        for (path, inode) in self.machines[node.index()].tree.walk() {
            let (Ok(relative), mut inode) = (path.strip_prefix(DATA_DIRECTORY), inode.borrow_mut())
            else {
                continue;
            };
            let copy = folder.join(relative);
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
                std::fs::set_permissions(
                    &copy,
                    std::fs::Permissions::from_mode(inode.permissions | 0o600),
                )?;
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
