//! Part of Liveness: a member at rest has freed the space that it no longer needs.
//!
//! A store that leaks space still answers every request, so no other check notices. The sizes come
//! from the files and from the readable history, not from the member's own accounting.
//!
//! # Limits
//! An idle member must have removed every segment of its log that it no longer needs, so a harmless
//! change that delays their removal is rejected. Allowing one such segment would miss the canary in
//! which a crash leaves one behind. If you need that slack, allow it here and retire the canary.

use quorate_engine::FileKind;
use quorate_member::Member;
use quorate_mvcc::{Change, HistoryReader};
use quorate_oracle::disk_layout::{directory, is_set_aside, log_segments};
use quorate_oracle::symptom::Symptom;
use quorate_vfs::{MemDisk, ReadDisk};
use quorate_wal::snap::{self, SnapshotId};

use crate::invariants::files;
use crate::schedule::store_segment_bytes;

/// The bytes of a record beside its value and two copies of its key.
const MAX_RECORD_OVERHEAD: usize = 64;
/// A member may keep older snapshots in case the newest is damaged. etcd keeps this many.
const MAX_SNAPSHOTS: usize = 5;
/// The allowed ratio of the store's files to its live data (`docs/operating/limits.md`).
const MAX_AMPLIFICATION: u64 = 3;
/// The number of newly opened segments, which do not count.
const NEW_FILES: u64 = 2;
/// How much of the history is read in one step.
const READ_BYTES: usize = 1 << 20;

/// Describes space that the member has failed to free, if there is any.
pub(crate) fn leaked_space(
    member: &Member,
    disk: &MemDisk,
    wal_segment_bytes: u64,
) -> Option<Symptom> {
    snapshots_and_log(disk).or_else(|| store(member, disk, store_segment_bytes(wal_segment_bytes)))
}

/// Looks for snapshots that pile up, and for segments of the log that no snapshot needs.
fn snapshots_and_log(disk: &MemDisk) -> Option<Symptom> {
    let files = files(disk, &[FileKind::Snapshot]).filter(|file| !is_set_aside(file)).count();
    if files > MAX_SNAPSHOTS {
        return Some(Symptom::new(
            "snapshots",
            format!("{files} files of snapshots, where {MAX_SNAPSHOTS} are plenty"),
        ));
    }
    let dir = directory(FileKind::Snapshot);
    let snapshots = snap::later_than(disk, dir, SnapshotId::BEGINNING).ok()?;
    let [_, .., SnapshotId { index: oldest, .. }] = snapshots[..] else { return None };
    let segments = log_segments(disk);
    let needed = segments.iter().rposition(|segment| segment.first_index <= oldest)?;
    (needed > 0).then(|| {
        let file = segments[0].file.name();
        Symptom::new(
            "log",
            format!("the file {file} of its log, though its oldest snapshot is of entry {oldest}"),
        )
    })
}

/// Compares the size of the store's files with that of its readable history.
fn store(member: &Member, disk: &MemDisk, segment_bytes: u64) -> Option<Symptom> {
    let in_use = files(disk, &[FileKind::Store]).filter(|file| !is_set_aside(file));
    let held: u64 = in_use.filter_map(|file| disk.data_end(&file).ok()).sum();
    // Skip reading the history where the files are small anyway.
    if held <= NEW_FILES * segment_bytes {
        return None;
    }
    let live = history_bytes(member, disk, |key, value| 2 * key + value + MAX_RECORD_OVERHEAD)?;
    (held > MAX_AMPLIFICATION * live + NEW_FILES * segment_bytes).then(|| {
        Symptom::new("store", format!("{held} bytes of its store, of which {live} are alive"))
    })
}

/// The size of the readable history, given that of a change by the lengths of its key and its
/// value; `None` if a read fails.
pub(super) fn history_bytes(
    member: &Member,
    disk: &MemDisk,
    size: impl Fn(usize, usize) -> usize,
) -> Option<u64> {
    let size = |change: &Change| size(change.kv.key.len(), change.kv.value.len());
    let mut history = HistoryReader::begin(member.store());
    let mut live = 0;
    loop {
        let part = history.next(member.store(), disk, READ_BYTES).ok()?;
        live += part.changes.iter().map(size).sum::<usize>() as u64;
        if part.is_last {
            return Some(live);
        }
    }
}
