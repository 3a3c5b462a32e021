//! Describes what happened to a disk, as the disk operations of a trace.

use std::collections::BTreeSet;

use quorate_vfs::{DiskOp, DiskPath, MemDisk, ReadDisk as _};

use super::{DiskAction, DiskOperation, DiskOutcome};

pub(super) fn describe(operation: &DiskOp) -> DiskOperation {
    let on_path = |action| DiskOperation::new(action, operation.path());
    match operation {
        DiskOp::Create { .. } => on_path(DiskAction::Create),
        DiskOp::SetLen { file, len } => DiskOperation::set_len(file, *len),
        DiskOp::Write { file, offset, data } => {
            DiskOperation::write(file, *offset, data.len() as u64)
        }
        DiskOp::Sync { .. } => on_path(DiskAction::Sync),
        DiskOp::SyncDir { .. } => on_path(DiskAction::SyncDir),
        DiskOp::Rename { from, to } => DiskOperation::rename(from, to),
        DiskOp::Remove { .. } => on_path(DiskAction::Remove),
        _ => on_path(DiskAction::Write),
    }
}

/// The operations that a power loss undid, given the disk before and after it.
#[must_use]
pub fn lost_at_power_loss(before: &MemDisk, after: &MemDisk) -> Vec<DiskOperation> {
    let lost = disk_changes(after, before).into_iter();
    lost.map(|operation| operation.with_outcome(DiskOutcome::Lost)).collect()
}

/// Operations that turn one disk's files into the other's. A file has at most one write, from the
/// first byte that differs to the last.
#[must_use]
pub fn disk_changes(from: &MemDisk, to: &MemDisk) -> Vec<DiskOperation> {
    // A read of the disks themselves could use up a fault that waits for the process.
    let [from, to] = [from, to].map(|disk| {
        let mut copy = disk.clone();
        copy.disarm();
        copy
    });
    let files: BTreeSet<&DiskPath> = from.files().chain(to.files()).collect();
    let mut changes = Vec::new();
    for file in files {
        let (old_len, Ok(new_len)) = (from.len(file).ok(), to.len(file)) else {
            changes.push(DiskOperation::new(DiskAction::Remove, file));
            continue;
        };
        if old_len.is_none() {
            changes.push(DiskOperation::new(DiskAction::Create, file));
        }
        let [old, new] = [&from, &to].map(|disk| {
            let end = disk.data_end(file).unwrap_or(0);
            disk.peek(file, 0, end as usize)
        });
        // Behind its data a file holds zeros.
        let differs = |at: &usize| old.get(*at).unwrap_or(&0) != new.get(*at).unwrap_or(&0);
        let bytes = 0..old.len().max(new.len()).min(new_len as usize);
        let mut end = old_len.unwrap_or(0);
        if let Some((first, last)) = bytes.clone().find(differs).zip(bytes.rev().find(differs)) {
            changes.push(DiskOperation::write(file, first as u64, (last + 1 - first) as u64));
            end = end.max(last as u64 + 1);
        }
        if end != new_len {
            changes.push(DiskOperation::set_len(file, new_len));
        }
    }
    changes
}

#[cfg(test)]
mod tests {
    use quorate_vfs::Disk as _;

    use super::*;

    #[test]
    fn a_loss_of_power_takes_the_bytes_and_the_names_that_were_not_synced() {
        let path = |name| DiskPath::new(name).expect("it is a name");
        let (dir, log, new) = (path("data"), path("data/log"), path("data/new"));
        let mut disk = MemDisk::new();
        disk.create_dir(&dir).expect("it is new");
        disk.sync_dir(&DiskPath::root()).expect("it is there");
        disk.create(&log).expect("it is new");
        disk.write(&log, 0, b"kept").expect("it is there");
        disk.sync(&log).expect("it is there");
        disk.sync_dir(&dir).expect("it is there");
        disk.write(&log, 4, b"gone").expect("it is there");
        disk.create(&new).expect("it is new");
        let before = disk.clone();
        assert_eq!(disk_changes(&before, &disk), []);
        disk.power_loss(|_| false);
        let lost = [DiskOperation::write(log, 4, 4), DiskOperation::new(DiskAction::Create, new)];
        assert_eq!(
            lost_at_power_loss(&before, &disk),
            lost.map(|it| it.with_outcome(DiskOutcome::Lost))
        );
    }
}
