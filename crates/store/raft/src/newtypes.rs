//! The numbers of the protocol, each a type of its own.

use std::fmt;

/// A member of the group. An id is never used again: a member that loses its disk has to be
/// removed, and returns under a new id. Members that have not heard of the removal may still count
/// votes and entries of the old id, which the new disk does not hold; so may messages that are
/// still under way.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct NodeId(pub u64);

/// A term: one election, at most one leader (§5.1).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Term(pub u64);

/// A position in the log. The first entry has index 1; index 0 stands before it, with term 0.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct LogIndex(pub u64);

/// Identifies one read request. A member never uses an id twice, not even after a restart:
/// otherwise it could take an answer to an earlier request for the answer to this one (etcd's issue
/// 20418).
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ReadId(pub u64);

/// Identifies one round of heartbeats, with which a leader confirms that it still leads
/// (dissertation 6.4). Rounds are numbered from 1 in each term.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Round {
    /// The leader's term.
    pub term: Term,
    /// The round in that term; 0 is before the first one.
    pub number: u64,
}

/// Identifies one write to stable storage.
///
/// `sequence` orders the writes of one process. `term` and `index` say how far the log reached when
/// the write was issued, so that a late completion is not taken for the completion of entries that
/// have replaced the written ones.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct IoId {
    /// Position among all writes of this process, from 1.
    pub sequence: u64,
    /// Term in which the write was issued.
    pub term: Term,
    /// Last index of the log when the write was issued.
    pub index: LogIndex,
}

/// The state that a server must keep across restarts, besides its log (§5.1, figure 2).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct HardState {
    /// Latest term the server has seen.
    pub term: Term,
    /// Candidate that received its vote in `term`.
    pub vote: Option<NodeId>,
    /// Highest index known to be committed. It only shortens recovery: safety does not need it.
    pub commit: LogIndex,
}

impl Term {
    /// The term after this one.
    #[must_use]
    pub fn next(self) -> Term {
        Term(self.0 + 1)
    }
}

impl LogIndex {
    /// Before the first entry.
    pub const ZERO: LogIndex = LogIndex(0);

    /// The index after this one.
    #[must_use]
    pub fn next(self) -> LogIndex {
        LogIndex(self.0 + 1)
    }

    /// The index before this one.
    ///
    /// # Panics
    /// At index 0, before which there is none.
    #[must_use]
    pub fn previous(self) -> LogIndex {
        LogIndex(self.0.checked_sub(1).expect("nothing stands before index 0"))
    }

    /// How many entries lie in `(other, self]`; 0 if `other` is not below.
    #[must_use]
    pub fn distance_from(self, other: LogIndex) -> u64 {
        self.0.saturating_sub(other.0)
    }
}

impl fmt::Display for NodeId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.0)
    }
}

impl fmt::Display for Term {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.0)
    }
}

impl fmt::Display for LogIndex {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.0)
    }
}
