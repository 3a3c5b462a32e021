//! Finds the records and the snapshots on a member's disk, and damages them.

use std::ops::Range;

use bytes::{Buf, Bytes};
use quorate_member::Member;
use quorate_mvcc::{ChangeId, Manifest, Revision, SegmentId};
use quorate_vfs::{DiskPath, MemDisk, ReadDisk};
use quorate_wal::{SnapshotId, snap};

use crate::components::drill::Drill;
use crate::engine::{Exposed, FileKind};
use crate::nodes::{directory, exposed, is_set_aside};

/// All keys of these drills are as long.
const KEY_BYTES: usize = 2;
/// A frame's header, which ends with the length of the body. The body begins with the revision.
const HEADER_BYTES: usize = 12;
/// The bytes of a put's body before its key. A tombstone is shorter, and ends with its key.
const PUT_BYTES: usize = 41;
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
        let mut rest = contents(disk, &data_file(segment.id));
        let mut start = 0;
        while !rest.is_empty() {
            let length = rest.split_to(HEADER_BYTES).slice(8..).get_u32_le() as usize;
            let body = rest.split_to(length);
            let mut value = body.slice(PUT_BYTES.min(length - KEY_BYTES)..);
            let key = value.split_to(KEY_BYTES);
            let change = ChangeId { key, revision: Revision((&body[..]).get_i64_le()) };
            let end = start + (HEADER_BYTES + length) as u64;
            records.push(Record { segment: segment.id, frame: start..end, change, value });
            start = end;
        }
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

/// Flips the lowest bits of a byte, and returns its offset. A checksum can correct a single one.
pub(super) fn flip(drill: &mut Drill, disk: &mut MemDisk, place: &Exposed, bits: u64) -> u64 {
    let byte = drill.within(place.bytes.start..=place.bytes.end - 1);
    drill.note(|| format!("{bits} bits of byte {byte} of {} flip", place.file));
    for bit in 0..bits {
        disk.flip_bit(&place.file, byte * 8 + bit);
    }
    byte
}
