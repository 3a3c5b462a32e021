//! The state from which a member starts, and its options.

use std::fmt;

use crate::configuration::{ChangeError, MembershipChange, Snapshot};
use crate::configuration_history::Membership;
use crate::events_effects_messages::EntryMeta;
use crate::log_metadata::Log;
use crate::newtypes::{HardState, LogIndex, NodeId, Term};

/// Limits, priority and leases.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Options {
    /// The maximum number of entries in one append message; not 0.
    pub max_entries_per_message: usize,
    /// The maximum payload bytes in one append message, unless a single entry is larger.
    pub max_bytes_per_message: u64,
    /// Append messages that may be in flight to one follower; not 0.
    pub max_inflight_messages: usize,
    /// Payload bytes that may be in flight to one follower, unless a single message has more.
    pub max_inflight_bytes: u64,
    /// Payload bytes that may be uncommitted at a leader, unless a single proposal has more.
    pub max_uncommitted_bytes: u64,
    /// If logs are equal, the member with the highest priority should lead: a member refuses its
    /// pre-vote to a member of lower priority. It is a preference: it never keeps a group without a
    /// leader.
    pub priority: u32,
    /// Leaders may answer reads without a round of heartbeats while their lease holds
    /// ([`RaftEvent::LeaseRead`](crate::RaftEvent::LeaseRead)). Set alike at all members.
    pub lease_reads: bool,
}

impl Default for Options {
    fn default() -> Options {
        Options {
            max_entries_per_message: 1024,
            max_bytes_per_message: 1 << 20,
            max_inflight_messages: 256,
            max_inflight_bytes: 64 << 20,
            max_uncommitted_bytes: 1 << 30,
            priority: 0,
            lease_reads: false,
        }
    }
}

/// The state from which a member starts: its group, and the contents of its disk.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Restored {
    /// This member.
    pub id: NodeId,
    /// Its latest snapshot; the default if it has none. At index 0 it may have a configuration with
    /// which all members of the group start. No member can join such a group later, since its log
    /// does not name its founders: see [`Restored::founder`].
    pub snapshot: Snapshot,
    /// The hard state on disk; the default for a new member.
    pub hard_state: HardState,
    /// The log on disk from the entry after the snapshot on ([`Log::after`]); empty for a new
    /// member.
    pub log: Log,
    /// Which of the log's entries change the membership, in order.
    pub changes: Vec<(LogIndex, MembershipChange)>,
    /// The last entry that this member may have acknowledged, if its disk has lost entries; 0 if it
    /// has lost none. A quorum may count on the lost entries. Therefore the member abstains: it
    /// votes for no log that may lack them, not even for its own. It is in doubt until it holds the
    /// log up to this index again and knows that it is committed, or until its log has an entry of
    /// a later term than any that it lost: the leader of that term has all entries that were
    /// committed before. Term and vote must not have been lost.
    pub doubtful: LogIndex,
    /// Limits.
    pub options: Options,
}

impl Restored {
    /// A founder of a new group: its log has one entry, which founds the group and is committed by
    /// definition. The driver writes that entry, with a payload of `size` bytes, and the hard state
    /// to disk before it creates the [`Raft`](crate::Raft). All founders write the same.
    #[must_use]
    pub fn founder(
        id: NodeId,
        founding: MembershipChange,
        size: u32,
        options: Options,
    ) -> Restored {
        let (term, index) = (Term(1), LogIndex(1));
        let mut log = Log::new();
        log.append(EntryMeta { term, size });
        Restored {
            id,
            snapshot: Snapshot::default(),
            hard_state: HardState { term, vote: None, commit: index },
            log,
            changes: vec![(index, founding)],
            doubtful: LogIndex::ZERO,
            options,
        }
    }

    /// A member that joins a group. Its log is empty, and it does not stand for election until the
    /// group's leader has sent it the log. It votes, since it may already be a voter without
    /// knowing it.
    #[must_use]
    pub fn joiner(id: NodeId, options: Options) -> Restored {
        Restored {
            id,
            snapshot: Snapshot::default(),
            hard_state: HardState::default(),
            log: Log::new(),
            changes: Vec::new(),
            doubtful: LogIndex::ZERO,
            options,
        }
    }

    /// Returns the commit index and the membership. Moves `changes` into the latter.
    pub(crate) fn validate(&mut self) -> Result<(LogIndex, Membership), InvalidState> {
        let Restored { snapshot, hard_state, log, changes, .. } = self;
        if log.base() != snapshot.index || !log.matches(snapshot.index, snapshot.term) {
            return Err(InvalidState::LogWithoutSnapshot {
                snapshot: (snapshot.index, snapshot.term),
                base: log.base(),
            });
        }
        let commit = hard_state.commit.max(snapshot.index);
        if commit > log.last_index() {
            return Err(InvalidState::CommitPastEnd { commit, last_index: log.last_index() });
        }
        let mut membership = Membership::new(snapshot.index, snapshot.configuration.clone());
        for (index, change) in std::mem::take(changes) {
            if index <= membership.current_index() || index > log.last_index() {
                return Err(InvalidState::ChangeWithoutEntry { index });
            }
            membership
                .append(index, change)
                .map_err(|error| InvalidState::Change { index, error })?;
        }
        Ok((commit, membership))
    }
}

/// Why this protocol cannot have written a state.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum InvalidState {
    /// The commit index lies past the end of the log.
    CommitPastEnd {
        /// The commit index.
        commit: LogIndex,
        /// The last index of the log.
        last_index: LogIndex,
    },
    /// The log does not begin right after the snapshot.
    LogWithoutSnapshot {
        /// Index and term of the snapshot.
        snapshot: (LogIndex, Term),
        /// The index after which the log begins.
        base: LogIndex,
    },
    /// A change of the membership names an entry that the log does not have, or not after the
    /// change before.
    ChangeWithoutEntry {
        /// The entry that it names.
        index: LogIndex,
    },
    /// An entry changes the membership in a way that is not possible there.
    Change {
        /// The entry.
        index: LogIndex,
        /// Why the change is impossible.
        error: ChangeError,
    },
}

impl fmt::Display for InvalidState {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            InvalidState::CommitPastEnd { commit, last_index } => {
                write!(
                    f,
                    "the hard state says that {commit} entries are committed, but the log ends at {last_index}"
                )
            }
            InvalidState::LogWithoutSnapshot { snapshot: (index, term), base } => write!(
                f,
                "the log begins after entry {base}, not after entry {index} of term {term}, where \
                 the snapshot ends"
            ),
            InvalidState::ChangeWithoutEntry { index } => {
                write!(f, "a change of the membership belongs to entry {index}, which is not there")
            }
            InvalidState::Change { index, error } => {
                write!(f, "entry {index} changes the membership, but {error}")
            }
        }
    }
}

impl std::error::Error for InvalidState {}
