//! The reasons why a member does not start, and their messages.

use std::fmt;

use quorate_mvcc::{Damage, ManifestError, OpenError};
use quorate_raft::{InvalidState, LogIndex, NodeId, Term};
use quorate_vfs::{DiskError, DiskPath};
use quorate_wal::WalError;
use quorate_wal::snap::DamagedSnapshot;

use crate::codec::conf_change::ChangeDecodeError;

/// Why a member does not start.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum RecoveryError {
    /// The log cannot be read.
    Wal(WalError),
    /// The log begins with something else than a member's metadata.
    Metadata(prost::DecodeError),
    /// etcd wrote the log.
    OfEtcd,
    /// The disk belongs to another member, or another cluster.
    Foreign {
        /// The cluster and the member that wrote it.
        found: (u64, u64),
        /// The cluster and the member that wants to start from it.
        expected: (u64, u64),
    },
    /// There is no log, though an earlier run has left other files. The member's votes and
    /// acknowledged entries are unknown.
    LogMissing {
        /// One of those files.
        found: DiskPath,
        /// Where the log should be.
        directory: DiskPath,
    },
    /// The entries do not begin at index 1 or leave a gap.
    Gap {
        /// Where an entry was expected.
        expected: LogIndex,
        /// The index of the entry found there.
        found: LogIndex,
    },
    /// An entry's term is 0, or lower than that of the entry before it.
    TermGoesBack {
        /// The entry's index.
        index: LogIndex,
        /// Its term.
        term: Term,
        /// The term of the entry before it.
        last_term: Term,
    },
    /// The member is not among its configured founders.
    NotAFounder(NodeId),
    /// An entry is of a type that no member of this version writes.
    EntryType {
        /// The entry's index.
        index: LogIndex,
        /// Its type's number.
        kind: i32,
    },
    /// An entry should change the membership, and cannot be decoded.
    Change {
        /// The entry's index.
        index: LogIndex,
        /// The cause.
        error: ChangeDecodeError,
    },
    /// A snapshot's file is intact, but does not hold the manifest of a store.
    Manifest {
        /// The snapshot's index.
        index: LogIndex,
        /// The cause.
        error: ManifestError,
    },
    /// The store cannot be opened, and no older snapshot helps.
    Store {
        /// The snapshot's index; 0 for an empty store.
        index: LogIndex,
        /// The cause.
        error: OpenError,
    },
    /// The log has lost entries, and the member has no peer to get them from.
    Alone {
        /// The damage; empty if the entries were lost before an earlier start.
        damage: Vec<quorate_wal::Damage>,
        /// The highest index of an entry that may have been acknowledged and is lost.
        doubtful_up_to: u64,
    },
    /// There is nothing to start from, and no other member from which to get everything.
    NothingLeft(Box<NothingLeft>),
    /// An earlier run has lost a record of the store, and there is still no copy of it.
    RecordLost(Damage),
    /// Consensus cannot have written such a state.
    State(InvalidState),
}

/// Why a member has nothing to start from: its log neither continues a usable snapshot nor begins
/// at index 1.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct NothingLeft {
    /// The snapshots whose files are damaged.
    pub snapshots: Vec<DamagedSnapshot>,
    /// The index and the error of each snapshot whose store is damaged.
    pub stores: Vec<(LogIndex, OpenError)>,
}

impl fmt::Display for NothingLeft {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for DamagedSnapshot { file, damage, .. } in &self.snapshots {
            write!(f, "{file} is damaged: {damage}; ")?;
        }
        for (index, error) in &self.stores {
            write!(f, "the store as of entry {index} cannot be opened: {error}; ")?;
        }
        write!(
            f,
            "the log goes on from no other snapshot, and does not reach back to its beginning"
        )
    }
}

impl From<WalError> for RecoveryError {
    fn from(error: WalError) -> RecoveryError {
        RecoveryError::Wal(error)
    }
}

impl From<DiskError> for RecoveryError {
    fn from(error: DiskError) -> RecoveryError {
        RecoveryError::Wal(WalError::from(error))
    }
}

impl RecoveryError {
    /// What is wrong, without the remedy, for a report that shows the remedy by itself.
    #[doc(hidden)]
    #[must_use]
    pub fn problem(&self) -> String {
        match self {
            RecoveryError::Wal(error) => error.problem(),
            RecoveryError::Metadata(error) => {
                format!("the log does not begin with a member's metadata: {error}")
            }
            RecoveryError::OfEtcd => {
                "this is a data directory of etcd's own, which no member starts from".to_owned()
            }
            RecoveryError::Foreign { found, expected } => format!(
                "the disk belongs to member {:x} of cluster {:x}, not to member {:x} of cluster {:x}",
                found.1, found.0, expected.1, expected.0
            ),
            RecoveryError::LogMissing { found, directory } => {
                format!("{found} is there, but {directory} has no file of a log")
            }
            RecoveryError::Gap { expected, found } => {
                format!("the log has entry {found} where entry {expected} belongs")
            }
            RecoveryError::TermGoesBack { index, term, last_term } => format!(
                "the log has entry {index} of term {term} after one of term {last_term}: it was \
                 not written by consensus"
            ),
            RecoveryError::NotAFounder(id) => {
                format!("member {id} is not among the founders of the cluster")
            }
            RecoveryError::EntryType { index, kind } => format!(
                "entry {index} of the log has type {kind}, which no member of this version writes"
            ),
            RecoveryError::Change { index, error } => {
                format!("entry {index} of the log changes the membership, but it is {error}")
            }
            RecoveryError::Manifest { index, error } => format!(
                "the snapshot at entry {index} is intact, but what it holds is not what this \
                 version keeps there: {error}"
            ),
            RecoveryError::Store { index, error } => {
                format!("the store as of entry {index} cannot be opened: {error}")
            }
            RecoveryError::Alone { damage, doubtful_up_to } => {
                let ranges = String::from_iter(damage.iter().map(|damage| format!("; {damage}")));
                let extent = match *doubtful_up_to {
                    quorate_wal::UNKNOWN_LAST_INDEX => "at its end".to_owned(),
                    index => format!("up to entry {index}"),
                };
                format!(
                    "the log has lost entries that may have been acknowledged, {extent}{ranges}"
                )
            }
            RecoveryError::NothingLeft(why) => why.to_string(),
            RecoveryError::RecordLost(damage) => format!(
                "the store is damaged ({damage}): neither the log nor an older snapshot has it, \
                 and there is no other member to repair it from"
            ),
            RecoveryError::State(error) => error.to_string(),
        }
    }
}

impl fmt::Display for RecoveryError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let advice = match self {
            RecoveryError::Wal(error) => return error.fmt(f),
            RecoveryError::OfEtcd => "; nothing was changed",
            RecoveryError::Foreign { .. } => ": start the member with its own data directory",
            RecoveryError::LogMissing { .. } => {
                ": bring the log's files back; if they are lost, remove the member from its \
                 cluster, and add it anew with an empty data directory"
            }
            RecoveryError::TermGoesBack { .. } => "; restore the member from its peers",
            RecoveryError::NotAFounder(_) => ": name it there, or let it join the cluster",
            RecoveryError::Alone { damage, .. } if lacks_segment(damage) => {
                "; there is no other member to get them from, so nothing was changed: put the file \
                 back if it was moved away; otherwise restore a backup"
            }
            RecoveryError::Alone { .. } => {
                "; there is no other member to get them from, so nothing was changed: restore a \
                 backup"
            }
            RecoveryError::NothingLeft(_) => {
                "; there is no other member to get everything from, so nothing was changed: \
                 restore a backup"
            }
            RecoveryError::RecordLost(_) => "; restore the data directory from a backup",
            _ => "",
        };
        write!(f, "{}{advice}", self.problem())
    }
}

impl std::error::Error for RecoveryError {}

/// Whether a file of the log is gone, which its operator may still have.
pub(super) fn lacks_segment(damage: &[quorate_wal::Damage]) -> bool {
    damage.iter().any(|it| matches!(it.found, quorate_wal::Corruption::NextSegmentMissing(_)))
}
