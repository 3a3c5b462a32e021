//! The segments of the log. Each has a data file and a keys file.
//!
//! Owns their file names and metadata. The log appends to a segment until it is full; after that
//! only repairs change it. A transaction never spans two segments.

use std::cell::{OnceCell, RefCell};
use std::collections::BTreeMap;
use std::fmt;

use bytes::Bytes;
use quorate_vfs::{Disk, DiskError, DiskPath, read_ahead};

use crate::revision::{ChangeRevision, Revision};

const DATA_SUFFIX: &str = ".data";
const KEYS_SUFFIX: &str = ".keys";
const NEW_KEYS_SUFFIX: &str = ".keys.new";

/// A segment's id, which is never reused in a directory.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct SegmentId(pub u64);

impl SegmentId {
    pub(crate) fn next(self) -> SegmentId {
        SegmentId(self.0 + 1)
    }

    /// The file of the segment's records.
    #[must_use]
    pub fn data_file(self, dir: &DiskPath) -> DiskPath {
        dir.join(&format!("{self}{DATA_SUFFIX}"))
    }

    /// The file of the segment's records without their values.
    #[must_use]
    pub fn keys_file(self, dir: &DiskPath) -> DiskPath {
        dir.join(&format!("{self}{KEYS_SUFFIX}"))
    }

    /// The temporary name of a keys file that is being rebuilt. After a crash this file is useless.
    pub(crate) fn new_keys_file(self, dir: &DiskPath) -> DiskPath {
        dir.join(&format!("{self}{NEW_KEYS_SUFFIX}"))
    }

    /// Parses the name of a segment's file.
    #[must_use]
    pub fn of_file(name: &str) -> Option<SegmentId> {
        let suffixes = [DATA_SUFFIX, KEYS_SUFFIX, NEW_KEYS_SUFFIX];
        let stem = suffixes.into_iter().find_map(|suffix| name.strip_suffix(suffix))?;
        let is_digit = |digit| matches!(digit, b'0'..=b'9' | b'a'..=b'f');
        let is_plain = stem.len() == 16 && stem.bytes().all(is_digit);
        u64::from_str_radix(stem, 16).ok().filter(|_| is_plain).map(SegmentId)
    }
}

impl fmt::Display for SegmentId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:016x}", self.0)
    }
}

/// A prefix of a file: its length and its CRC-32C.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Extent {
    /// The length in bytes.
    pub len: u64,
    /// CRC-32C of these bytes.
    pub crc: u32,
}

impl Extent {
    /// Extends the prefix by appended bytes.
    pub(crate) fn append(&mut self, bytes: &[u8]) {
        self.len += bytes.len() as u64;
        self.crc = crc32c::crc32c_append(self.crc, bytes);
    }
}

/// The description of a segment in a manifest.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SegmentInfo {
    /// The segment's id.
    pub id: SegmentId,
    pub(crate) first: ChangeRevision,
    pub(crate) last: ChangeRevision,
    /// The last compaction whose dead records a merge has removed; `NEVER_COMPACTED` for a segment
    /// that no merge produced.
    pub(crate) cleaned: Revision,
    /// The number of changes.
    pub records: u64,
    /// The extent of the data file.
    pub data: Extent,
    /// The extent of the keys file.
    pub keys: Extent,
}

impl SegmentInfo {
    /// A segment with nothing in it. Its first change is set with the first record.
    pub(crate) fn empty(id: SegmentId) -> SegmentInfo {
        let none = ChangeRevision { main: Revision(0), sub: 0 };
        let (data, keys) = (Extent::default(), Extent::default());
        let cleaned = Revision::NEVER_COMPACTED;
        SegmentInfo { id, first: none, last: none, cleaned, records: 0, data, keys }
    }

    pub(crate) fn seed(&self) -> ChecksumSeed {
        ChecksumSeed { first: self.first, cleaned: self.cleaned }
    }

    /// The revision of the first change in it.
    #[must_use]
    pub fn first_revision(&self) -> Revision {
        self.first.main
    }

    /// The revision of the last change in it.
    #[must_use]
    pub fn last_revision(&self) -> Revision {
        self.last.main
    }
}

/// The disk space of a segment, and how much of it is live.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SegmentUse {
    /// The segment's id.
    pub id: SegmentId,
    /// The number of changes.
    pub records: u64,
    /// The size of the data file.
    pub data_bytes: u64,
    /// The size of the keys file.
    pub keys_bytes: u64,
    /// The size of the records that reads can still see. The estimate is off by less than one part
    /// in 64, and lags behind compactions.
    pub live_bytes: u64,
    /// Whether a merge produced the segment. Its tombstones that hide writes in older segments
    /// count as live until the next merge or start.
    pub is_merged: bool,
}

/// Identifies a segment in the checksums of its files, so that another segment's records fail them.
/// Two segments share a seed only if they begin with the same bytes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct ChecksumSeed {
    /// The first change.
    pub(crate) first: ChangeRevision,
    /// See `SegmentInfo::cleaned`.
    pub(crate) cleaned: Revision,
}

impl ChecksumSeed {
    pub(crate) const BYTES: usize = 8 + 4 + 8;

    pub(crate) fn to_bytes(self) -> [u8; ChecksumSeed::BYTES] {
        let mut bytes = [0; ChecksumSeed::BYTES];
        bytes[..8].copy_from_slice(&self.first.main.0.to_le_bytes());
        bytes[8..12].copy_from_slice(&self.first.sub.to_le_bytes());
        bytes[12..].copy_from_slice(&self.cleaned.0.to_le_bytes());
        bytes
    }
}

/// A segment of an open store.
#[derive(Clone, Debug)]
pub(crate) struct Segment {
    /// The extents cover the encoded records; `first`, `last` and `records` cover all.
    pub(crate) info: SegmentInfo,
    /// Where the next record will begin, in bytes.
    pub(crate) end: u32,
    /// The length of the data on the disk. Later records are in memory.
    pub(crate) written: u32,
    /// The size of the records that no read can see any more.
    pub(crate) dead_bytes: u64,
    /// The dead tombstones that a merge had to keep in it. They do not count among `dead_bytes`.
    pub(crate) kept: Option<KeptTombstones>,
    /// Whether a merge has to replace its files, since damage cannot be repaired in them.
    pub(crate) must_rewrite: bool,
    /// Whether the open store has rebuilt its keys file, which earlier manifests then misdescribe.
    pub(crate) has_rebuilt_keys: bool,
    /// The frames that stand in for those in bad sectors until that merge, by their offsets.
    pub(crate) substitutes: BTreeMap<u32, Bytes>,
    /// Whether the files exist, or their creation is queued.
    pub(crate) has_files: bool,
    /// The cached path of the data file, which each read needs.
    data_file: OnceCell<DiskPath>,
    /// A sparse index from revisions to offsets, which walks fill.
    marks: RefCell<BTreeMap<Revision, u32>>,
}

impl Segment {
    /// Reads from the frame at `offset` on: `needed` bytes, and up to `wanted` if they can be read.
    pub(crate) fn read(
        &self,
        dir: &DiskPath,
        offset: u32,
        needed: usize,
        wanted: usize,
        disk: &dyn Disk,
    ) -> Result<Bytes, DiskError> {
        let wanted = match self.substitutes.range(offset..).next() {
            Some((at, frame)) if *at == offset => return Ok(frame.clone()),
            // A sector that has failed a read may answer the next one, with wrong bytes.
            Some((at, _)) => wanted.min(needed.max((at - offset) as usize)),
            None => wanted,
        };
        read_ahead(disk, self.data_file(dir), offset.into(), needed, wanted)
    }

    pub(crate) fn empty(id: SegmentId) -> Segment {
        let info = SegmentInfo::empty(id);
        Segment {
            info,
            end: 0,
            written: 0,
            dead_bytes: 0,
            kept: None,
            must_rewrite: false,
            has_rebuilt_keys: false,
            substitutes: BTreeMap::new(),
            has_files: false,
            data_file: OnceCell::new(),
            marks: RefCell::default(),
        }
    }

    /// A segment as a manifest names it, all of it on the disk.
    pub(crate) fn restored(info: SegmentInfo) -> Segment {
        let end = u32::try_from(info.data.len).expect("a manifest's lengths were checked");
        Segment { end, written: end, has_files: true, info, ..Segment::empty(info.id) }
    }

    /// The size of its files, including pending writes.
    pub(crate) fn file_bytes(&self) -> u64 {
        u64::from(self.end) + self.info.keys.len
    }

    /// The file of its data, in the directory of its store.
    pub(crate) fn data_file(&self, dir: &DiskPath) -> &DiskPath {
        self.data_file.get_or_init(|| self.info.id.data_file(dir))
    }

    /// The last marked offset at or before a revision.
    pub(crate) fn begin_of(&self, revision: Revision) -> u32 {
        self.marks.borrow().range(..=revision).next_back().map_or(0, |(_, offset)| *offset)
    }

    /// Marks where a revision begins, unless there is a mark less than `spacing` bytes before it.
    pub(crate) fn mark(&self, revision: Revision, offset: u32, spacing: u32) {
        if offset - self.begin_of(revision) >= spacing {
            self.marks.borrow_mut().insert(revision, offset);
        }
    }

    /// Whether a merge would free enough space, or has to remove a damaged record.
    pub(crate) fn is_mostly_dead(&self) -> bool {
        self.must_rewrite || self.dead_bytes * 2 >= u64::from(self.end)
    }

    /// The size of the records that reads can still see.
    pub(crate) fn live_bytes(&self) -> u64 {
        u64::from(self.end).saturating_sub(self.dead_bytes)
    }
}

/// Tombstones that no read can see, and that may hide writes on the disk.
#[derive(Clone, Copy, Debug)]
pub(crate) struct KeptTombstones {
    pub(crate) bytes: u64,
    /// The oldest write that one of them may hide.
    pub(crate) since: Revision,
    /// The revision of the newest one.
    pub(crate) newest: Revision,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_names_that_a_store_makes_are_taken_for_its_files() {
        let dir = DiskPath::new("store").unwrap();
        let id = SegmentId(0xab);
        for file in [id.data_file(&dir), id.keys_file(&dir), id.new_keys_file(&dir)] {
            assert_eq!(SegmentId::of_file(file.name()), Some(id));
        }
        for name in
            ["ab.data", "00000000000000AB.data", "+0000000000000ab.keys", "00000000000000ab"]
        {
            assert_eq!(SegmentId::of_file(name), None, "{name}");
        }
    }

    #[test]
    fn an_extent_has_the_checksum_of_all_appended_bytes() {
        let mut extent = Extent::default();
        extent.append(b"1234");
        extent.append(b"56789");
        assert_eq!(extent, Extent { len: 9, crc: crc32c::crc32c(b"123456789") });
    }

    #[test]
    fn marks_keep_their_spacing_and_lie_at_or_before_a_revision() {
        let segment = Segment::empty(SegmentId(1));
        for (revision, offset) in [(2, 99), (3, 100), (4, 199), (5, 250)] {
            segment.mark(Revision(revision), offset, 100);
        }
        let begins = [2, 3, 4, 5, 6].map(|revision| segment.begin_of(Revision(revision)));
        assert_eq!(begins, [0, 100, 100, 250, 250]);
    }
}
