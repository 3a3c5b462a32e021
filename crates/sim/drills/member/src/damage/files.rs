//! Finds the records and the snapshots on a member's disk, and damages them.

use std::ops::Range;

use bytes::Bytes;
use quorate_drill_kit::Drill;
use quorate_member::Member;
use quorate_mvcc::{ChangeId, Manifest, SegmentId};
use quorate_mvcc_drills::frames;
use quorate_oracle::disk_layout::{directory, exposed, is_set_aside};
use quorate_vfs::{DiskPath, MemDisk, ReadDisk};
use quorate_wal::{SnapshotId, snap};
use quorate_world::{Exposed, FileKind};

/// A snapshot's file begins with a checksum, some of whose bits have no meaning.
const SNAPSHOT_HEAD_BYTES: u64 = 6;

/// A record in a data file.
#[derive(Clone, Debug)]
pub(super) struct Record {
    pub(super) segment: SegmentId,
    pub(super) frame: Range<u64>,
    pub(super) change: ChangeId,
    /// Empty for a tombstone.
    pub(super) value: Bytes,
}

impl Record {
    pub(super) fn place(&self) -> Exposed {
        Exposed { file: data_file(self.segment), bytes: self.frame.clone() }
    }
}

pub(super) fn data_file(segment: SegmentId) -> DiskPath {
    segment.data_file(directory(FileKind::Store))
}

pub(super) fn keys_file(segment: SegmentId) -> DiskPath {
    segment.keys_file(directory(FileKind::Store))
}

pub(super) fn contents(disk: &MemDisk, file: &DiskPath) -> Bytes {
    disk.len(file).and_then(|len| disk.read(file, 0, len as usize)).unwrap_or_default()
}

/// The records that a sound store has written.
pub(super) fn records(member: &Member, disk: &MemDisk) -> Vec<Record> {
    let mut records = Vec::new();
    for segment in member.store().segments() {
        let data = contents(disk, &data_file(segment.id));
        let frames = frames(&data);
        let end = frames.last().map_or(0, |frame| frame.end());
        assert_eq!(end, data.len() as u64, "a sound data file has only whole frames");
        records.extend(frames.into_iter().map(|frame| Record {
            segment: segment.id,
            frame: frame.offset..frame.end(),
            change: ChangeId { key: frame.key, revision: frame.revision },
            value: frame.value,
        }));
    }
    records
}

/// The snapshots with an intact file, newest first.
pub(super) fn snapshots(disk: &MemDisk) -> Vec<(SnapshotId, Manifest)> {
    let dir = directory(FileKind::Snapshot);
    let load = |id| {
        let file = snap::load_newest(disk, dir, |other| other == id).ok()?.snapshot?;
        Some((id, Manifest::decode(&file.data?).ok()?))
    };
    let ids = snap::later_than(disk, dir, SnapshotId::BEGINNING).unwrap_or_default();
    ids.into_iter().filter_map(load).collect()
}

/// The parts of files of a kind in which rot has to be noticed, oldest first.
pub(super) fn places(disk: &MemDisk, kind: FileKind) -> Vec<Exposed> {
    let mut places = exposed(disk, kind);
    if kind == FileKind::Snapshot {
        places.iter_mut().for_each(|place| place.bytes.start = SNAPSHOT_HEAD_BYTES);
    }
    places.retain(|place| !is_set_aside(&place.file) && !place.bytes.is_empty());
    places
}

/// The durable bytes of a file, if it has any.
pub(super) fn whole(disk: &MemDisk, file: DiskPath) -> Option<Exposed> {
    let end = disk.durable_end(&file);
    (end > 0).then_some(Exposed { file, bytes: 0..end })
}

/// Flips the lowest bits of a byte. A checksum can correct a single one.
pub(super) fn flip(drill: &mut Drill, disk: &mut MemDisk, place: &Exposed, bits: u64) {
    let byte = drill.within(place.bytes.start..=place.bytes.end - 1);
    for bit in 0..bits {
        disk.flip_bit(&place.file, byte * 8 + bit);
    }
}
