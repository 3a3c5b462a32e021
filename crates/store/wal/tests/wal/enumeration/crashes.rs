//! The disks that a crash can leave.

use std::collections::BTreeMap;

use super::faults::SECTOR;
use super::*;

/// A seal's frame.
const SEAL_BYTES: usize = 80;

/// The bytes of each file of a log.
pub(super) type Files = BTreeMap<DiskPath, Vec<u8>>;

pub(super) struct Crash {
    pub(super) disk: MemDisk,
    /// How many batches were complete before it.
    pub(super) acknowledged: usize,
}

fn all_files_of(disk: &MemDisk) -> Files {
    disk.files().map(|file| (file.clone(), content(disk, file))).collect()
}

/// What a reader can go by. A segment that has no name yet is no part of the log. And only the
/// witness knows a file's length: an earlier release cut a segment short before it began the next.
pub(super) fn files_of(disk: &MemDisk) -> Files {
    let mut files = all_files_of(disk);
    files.retain(|file, _| !file.name().ends_with(".wal.tmp"));
    if faults::has_no_witness(disk) {
        for bytes in files.values_mut() {
            bytes.resize(bytes.len().max(OPTIONS.segment_bytes as usize), 0);
        }
    }
    files
}

/// Every different disk that a loss of power leaves during these operations: after each of them,
/// with each subset of what is not synced.
pub(super) fn during(before: &MemDisk, operations: &[DiskOp]) -> Vec<MemDisk> {
    let mut disk = before.clone();
    let mut all = BTreeMap::new();
    for operation in operations {
        operation.execute(&mut disk).expect("a healthy disk");
        let mut unsynced = 0;
        disk.clone().power_loss(|_| {
            unsynced += 1;
            true
        });
        for subset in 0..1_u32 << unsynced {
            let mut bits = (0..).map(|bit| subset >> bit & 1 == 1);
            let mut left = disk.clone();
            left.power_loss(|_| bits.next() == Some(true));
            all.entry(all_files_of(&left)).or_insert(left);
        }
    }
    all.into_values().collect()
}

/// Whether a crash during a batch leaves these files, once `faults` have struck too.
pub(super) fn may_leave(history: &History, batch: usize, faults: &[&Fault], files: &Files) -> bool {
    let mut disks = history.crashes_in(batch).iter().chain([&history.disks[batch]]);
    disks.any(|disk| files_of(&faults::apply(disk, faults)) == *files)
        || is_torn_with_other_values(history, batch, faults, files)
}

/// A reader does not know what a client was writing. So a batch that lacks a sector is torn,
/// whatever its other sectors hold, unless they hold the seal of a later batch.
fn is_torn_with_other_values(
    history: &History,
    batch: usize,
    faults: &[&Fault],
    files: &Files,
) -> bool {
    let operations = &history.operations[batch];
    let (position, file, written) = write_of_records(operations);
    let mut before = history.disks[batch].clone();
    DiskOp::execute_all(&operations[..position], &mut before).expect("a healthy disk");
    let mut expected = files_of(&faults::apply(&before, faults));
    let (Some(held), Some(old)) = (files.get(file), expected.get_mut(file)) else { return false };
    if held.len() < old.len() || old.len() < written.start {
        return false;
    }
    old.splice(written.start.., held[written.start..].iter().copied());
    let is_zero = |sector: usize| {
        let bytes = written.start.max(sector * SECTOR)..(sector + 1) * SECTOR;
        bytes.filter_map(|at| held.get(at)).all(|byte| *byte == 0)
    };
    let is_sealed = |later: &Vec<DiskOp>| {
        let (_, later_file, bytes) = write_of_records(later);
        let seal = bytes.end - SEAL_BYTES..bytes.end;
        let original = history.disks.iter().rfind(|disk| disk.len(file).is_ok());
        later_file == file
            && held.get(seal.clone())
                == original.map(|disk| content(disk, file)).as_ref().map(|it| &it[seal])
    };
    expected == *files
        && (written.start / SECTOR..written.end.div_ceil(SECTOR)).any(is_zero)
        && !history.operations[batch + 1..].iter().any(is_sealed)
}
