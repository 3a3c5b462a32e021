//! Damage to the files of a store.

use std::fmt;

use bytes::Bytes;
use quorate_vfs::DiskError;

use super::segment::SegmentId;
use crate::revision::Revision;

/// Corrupt or unreadable bytes on the disk. The request that needed them had no effect, and can be
/// retried after a [repair](crate::Store::repair).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Damage {
    /// The damaged segment.
    pub segment: SegmentId,
    /// The damaged part of its files.
    pub part: DamagedPart,
    /// The kind of damage.
    pub what: Defect,
}

/// A part of a segment's files.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum DamagedPart {
    /// One record of the data.
    Record {
        /// The byte offset in the data file.
        offset: u32,
        /// Identifies the record for a request to a peer. `None` if the keys file is damaged too.
        change: Option<ChangeId>,
    },
    /// The keys file. It is rebuilt from the data.
    Keys,
}

/// Identifies a change on every member.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct ChangeId {
    /// The key.
    pub key: Bytes,
    /// The revision that changed it.
    pub revision: Revision,
}

/// A kind of damage.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum Defect {
    /// The read failed.
    #[error("it cannot be read: {0}")]
    Unreadable(Box<DiskError>),
    /// The file is too short.
    #[error("the file is too short")]
    Missing,
    /// The header is corrupt, or belongs to another offset.
    #[error("its header is corrupt or misplaced")]
    Header,
    /// The checksum of the content differs.
    #[error("its checksum does not match")]
    Body,
    /// The bytes are intact, but belong elsewhere.
    #[error("it is intact, but belongs elsewhere")]
    Foreign,
    /// The bytes are intact, but this version cannot decode them.
    #[error("it is intact, but this version cannot decode it")]
    Undecodable,
}

impl Damage {
    /// A segment's keys file is damaged.
    #[must_use]
    pub fn of_keys(segment: SegmentId, what: Defect) -> Damage {
        Damage { segment, part: DamagedPart::Keys, what }
    }

    /// Whether nothing is known to be damaged, and only a read is [not ready](DiskError::NotReady).
    #[doc(hidden)]
    #[must_use]
    pub fn is_not_ready(&self) -> bool {
        self.what.is_not_ready()
    }
}

impl Defect {
    /// Whether the medium has failed the read.
    pub(crate) fn is_bad_sector(&self) -> bool {
        matches!(self, Defect::Unreadable(error) if matches!(**error, DiskError::Io { .. }))
    }

    pub(crate) fn is_not_ready(&self) -> bool {
        matches!(self, Defect::Unreadable(error) if matches!(**error, DiskError::NotReady { .. }))
    }
}

impl From<DiskError> for Defect {
    fn from(error: DiskError) -> Defect {
        Defect::Unreadable(Box::new(error))
    }
}

/// Says where the damage is, and what is wrong there. The member, which knows its peers, adds how
/// to repair it.
impl fmt::Display for Damage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Damage { segment, part, what } = self;
        match part {
            DamagedPart::Record { offset, change } => {
                write!(f, "the record at byte {offset} of segment {segment}")?;
                if let Some(ChangeId { key, revision }) = change {
                    write!(f, ", the change of {key:?} at revision {revision}")?;
                }
            }
            DamagedPart::Keys => write!(f, "the keys file of segment {segment}")?,
        }
        write!(f, ": {what}")
    }
}

impl std::error::Error for Damage {}
