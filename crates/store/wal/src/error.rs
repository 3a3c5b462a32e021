//! Why a log cannot be created or opened.

use crate::disk::{DiskError, DiskPath};
use crate::indices_and_terms::UNKNOWN_LAST_INDEX;
use crate::snap::SnapshotId;

/// Why a log was not created or opened.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum WalError {
    /// The disk failed.
    #[error(transparent)]
    Disk(#[from] DiskError),
    /// There is a log already.
    #[error(
        "{dir}: {}; open it, or choose an empty directory",
        self.problem()
    )]
    AlreadyExists {
        /// The directory.
        dir: DiskPath,
    },
    /// There is no log.
    #[error(
        "{dir}: {}; create one, or point to the right data directory",
        self.problem()
    )]
    NoLog {
        /// The directory.
        dir: DiskPath,
    },
    /// A segment is missing between others.
    #[error(
        "{dir}: {}; put the file back; otherwise, in a cluster, remove this member, empty its data \
         directory and add it anew",
        self.problem()
    )]
    MissingSegment {
        /// The directory.
        dir: DiskPath,
        /// The sequence number that no file has.
        missing: u64,
    },
    /// The log has no record of the snapshot, which belongs to another log or is newer than this
    /// one.
    #[error(
        "{dir}: {}; start from one that it has a record of; otherwise, in a cluster, remove this \
         member, empty its data directory and add it anew",
        self.problem()
    )]
    UnknownSnapshot {
        /// The directory.
        dir: DiskPath,
        /// The requested snapshot.
        snapshot: SnapshotId,
    },
    /// The log does not reach back to a snapshot.
    #[error(
        "{dir}: {}; put the file of a later snapshot back; otherwise, in a cluster, remove this \
         member, empty its data directory and add it anew",
        self.problem()
    )]
    EntriesMissing {
        /// The directory.
        dir: DiskPath,
        /// The requested snapshot; [`SnapshotId::BEGINNING`] for none.
        snapshot: SnapshotId,
        /// The index of the first entry that the log has, or could have.
        first: u64,
    },
    /// A segment is corrupt in a way that a power loss cannot explain.
    #[error(
        "{}, so nothing was changed: in a cluster, remove this member, empty its data directory \
         and add it anew; alone, restore a backup",
        self.problem()
    )]
    Corrupt {
        /// The segment's file.
        segment: DiskPath,
        /// The byte offset of the bad frame.
        offset: u64,
        /// What is wrong with it.
        found: Corruption,
        /// Why recovery cannot repair it.
        because: &'static str,
    },
    /// Entries are lost, but a seal or the witness has the term and the vote after them.
    #[error(
        "{}; {} may have been acknowledged, so nothing was changed: in a cluster, let the member \
         go on and fetch them from its peers; alone, restore it from a backup",
        self.problem(),
        doubtful_entries(*doubtful_up_to)
    )]
    Damaged {
        /// The first damage.
        damage: Box<Damage>,
        /// The number of further damaged ranges.
        others: usize,
        /// The highest index that may have been acknowledged.
        doubtful_up_to: u64,
    },
}

impl WalError {
    /// What is wrong, without the log's directory and the remedy, for a report that shows those by
    /// themselves.
    #[doc(hidden)]
    #[must_use]
    pub fn problem(&self) -> String {
        match self {
            WalError::Disk(error) => error.to_string(),
            WalError::AlreadyExists { .. } => "holds a write-ahead log already".to_owned(),
            WalError::NoLog { .. } => "holds no write-ahead log".to_owned(),
            WalError::MissingSegment { missing, .. } => format!(
                "segment {missing:016x} of the write-ahead log is missing, though later ones are there"
            ),
            WalError::UnknownSnapshot { snapshot, .. } => format!(
                "the write-ahead log knows of no snapshot at entry {} of term {}",
                snapshot.index, snapshot.term
            ),
            WalError::EntriesMissing { snapshot, first, .. } => format!(
                "the write-ahead log begins with entry {first}, so entries are missing after the \
                 snapshot at entry {}",
                snapshot.index
            ),
            WalError::Corrupt { segment, offset, found, because } => {
                format!("{segment}: corrupt at byte {offset}: {found}; {because}")
            }
            WalError::Damaged { damage, others, .. } => format!("{damage}{}", and_others(*others)),
        }
    }
}

/// Names the entries that are in doubt up to an index, for a message.
#[doc(hidden)]
#[must_use]
pub fn doubtful_entries(up_to: u64) -> String {
    match up_to {
        UNKNOWN_LAST_INDEX => "an unknown number of later entries".to_owned(),
        index => format!("entries up to {index}"),
    }
}

fn and_others(others: usize) -> String {
    match others {
        0 => String::new(),
        others => format!(" (further damaged ranges: {others})"),
    }
}

/// A range of the log that was durable and is now unreadable.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{segment}: bytes {start} to {end} are damaged (at byte {found_at}: {found})")]
pub struct Damage {
    /// The segment's file.
    pub segment: DiskPath,
    /// The offset of the first discarded byte: the start of the damaged batch.
    pub start: u64,
    /// The offset after the last discarded byte.
    pub end: u64,
    /// The byte offset of the bad frame.
    pub found_at: u64,
    /// What is wrong with it.
    pub found: Corruption,
    /// The first and last index of the entries that may be lost; `None` if the log did not grow in
    /// this range, or if nothing says how far. The range may also have replaced earlier entries.
    pub lost: Option<(u64, u64)>,
}

/// The error for a log that neither a crash nor a damaged disk can have left.
pub(crate) fn corrupt(segment: &DiskPath, offset: u64, found: Corruption) -> WalError {
    let because = "no crash explains this, and these records may have been acknowledged";
    WalError::Corrupt { segment: segment.clone(), offset, found, because }
}

/// What is wrong with a frame of a segment.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum Corruption {
    /// The length field cannot be right.
    #[error("the length field {field:#018x} is impossible")]
    Length {
        /// The field as read.
        field: u64,
    },
    /// The length field differs from the length of the record after it, which is intact.
    #[error("the length field says {field} bytes, but the intact record after it has {record}")]
    LengthOfIntactRecord {
        /// The record size in the field.
        field: u64,
        /// The record's own size.
        record: u64,
    },
    /// The frame extends past the end of the file.
    #[error("the record ends before its length of {len} bytes")]
    Truncated {
        /// The record's size.
        len: u64,
    },
    /// The bytes do not parse as a record.
    #[error("the bytes are not a valid record")]
    Record,
    /// The padding is not zero.
    #[error("the padding after the record is not zero")]
    Padding,
    /// The checksum differs.
    #[error("the checksum is {stored:#010x}, but that of the data is {computed:#010x}")]
    Checksum {
        /// The checksum in the record.
        stored: u32,
        /// The checksum of the record's data, continuing the chain.
        computed: u32,
    },
    /// A record of a type that does not exist.
    #[error("a record of the unknown type {0}")]
    UnknownType(u64),
    /// A segment's header has a record of the wrong type.
    #[error("a record of type {found} where a segment's header has one of type {expected}")]
    Header {
        /// The type that belongs here.
        expected: u64,
        /// The type that is here.
        found: u64,
    },
    /// A segment is empty, or ends within its header.
    #[error("the header that each segment begins with is missing")]
    NoHeader,
    /// The records up to a seal are not those that were sealed.
    #[error("the records since byte {start} are not those that were sealed here")]
    Seal {
        /// Where the sealed records begin.
        start: u64,
    },
    /// A single bit of a seal has flipped.
    #[error("a single bit of the seal has flipped")]
    FlippedBit,
    /// A record's data is not what its type says.
    #[error("a record that should hold {expected}: {message}")]
    Content {
        /// The expected kind of content.
        expected: &'static str,
        /// The decoding error.
        message: String,
    },
    /// The log belongs to another member or cluster from here on.
    #[error("the metadata differs from that of the segments before")]
    Metadata,
    /// Entries are missing.
    #[error("entry {found} follows, where at most entry {expected} can")]
    IndexGap {
        /// The largest index that could come here.
        expected: u64,
        /// The index that is here.
        found: u64,
    },
    /// The log has a gap of zeros, followed by records that were written only after the missing
    /// bytes were durable.
    #[error("a gap of zeros, followed by later records at byte {later}")]
    Hole {
        /// Where the later records begin.
        later: u64,
    },
    /// No seal can be found.
    #[error("no intact batch was found")]
    NoSeal,
    /// A seal is intact, but its last index contradicts the records.
    #[error("the seal's last index does not match the records before it")]
    Statement,
    /// Later records have a lower term than earlier ones.
    #[error("term {found} follows, though term {known} came before: this is an older file")]
    TermGoesBack {
        /// The term of the earlier records.
        known: u64,
        /// The term of the later records.
        found: u64,
    },
    /// A segment ends before the next one begins.
    #[error("the log ends here, although another segment follows")]
    EndBeforeNextSegment,
    /// The segment that continues the log is gone, though later ones or the witness show it.
    #[error("the log ends here, and segment {0:016x} is missing")]
    NextSegmentMissing(u64),
    /// The log is shorter than it has been, by its witness or by the length of its file.
    #[error("the log ends here, although it has been longer")]
    LostEnd,
    /// A copy of the term and the vote beside the log is damaged.
    #[error("this copy of the term and the vote has a wrong checksum")]
    WitnessCopy,
}
