//! What a check comes to.

use std::fmt;

use quorate_history::OperationId;

/// What was found out about a history.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Report {
    /// The verdict.
    pub verdict: Verdict,
    /// How many operations the history has.
    pub operations: usize,
    /// How many steps of search it took; see [`crate::Options::steps`].
    pub steps: u64,
}

/// Whether a store that keeps its promises could have answered so.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Verdict {
    /// It could.
    Valid,
    /// It could not.
    Invalid(Violation),
    /// It was not found out.
    Unknown {
        /// What stood in the way, and how far the check came.
        reason: String,
    },
}

impl Verdict {
    /// The name of the verdict, as in files and folders.
    #[must_use]
    pub const fn name(&self) -> &'static str {
        match self {
            Self::Valid => "valid",
            Self::Invalid(_) => "invalid",
            Self::Unknown { .. } => "unknown",
        }
    }
}

/// A promise that was broken.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Violation {
    /// Which promise.
    pub guarantee: Guarantee,
    /// One sentence that names the operations, keys and revisions.
    pub message: String,
    /// The operations that the sentence is about, the one at fault first.
    pub operations: Vec<OperationId>,
}

impl fmt::Display for Violation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.message, self.guarantee)
    }
}

/// The operations whose answers together are no store's.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Counterexample {
    /// The operations, in order of invocation. Empty where not even their answers are needed:
    /// such a history cannot be, whatever was answered.
    pub operations: Vec<OperationId>,
    /// Whether every single one of them is needed: with it excused, the history is no longer
    /// refuted in the same way. False where that was not found out, as when a limit was reached.
    pub minimal: bool,
    /// Whether it takes more than these answers: the revisions that all other writes of an etcd store
    /// say they made.
    pub given_revisions: bool,
}

/// A promise of a store.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub enum Guarantee {
    /// Every operation takes effect at one moment between its invocation and its completion, and
    /// sees all that took effect before. For etcd, whose revisions are that order, this is strict
    /// serializability.
    Linearizability,
    /// The same of transactions on several keys.
    StrictSerializability,
    /// Each revision is one transaction, and every answer shows some revision as it was.
    Revisions,
    /// A serializable read shows some committed prefix, and never one from the future.
    SerializableReads,
    /// Reads of compacted revisions stay refused, and all others are answered.
    Compaction,
    /// Clients do only what their permissions allow, and are refused nothing that these allow.
    Permissions,
    /// A lease is there for all of its time after its grant and each renewal, unless it is revoked, and its
    /// end deletes all keys that are attached to it, at one revision.
    Leases,
    /// A watch gets each change that it asks for once, in order, whole revisions at a time, and all changes
    /// up to the revision of each progress notification.
    Watches,
    /// One client at a time holds a name: the one whose key is the oldest under it.
    Exclusion,
    /// A client's reads see what it wrote before. A store promises neither this one nor the three after it
    /// to a client that sends serializable reads to several members.
    ReadYourWrites,
    /// A client's reads never go back.
    MonotonicReads,
    /// A client's writes take effect in its order.
    MonotonicWrites,
    /// A client's writes take effect after what it had read before.
    WritesFollowReads,
    /// The consistency level that was asked for, where that is weaker than strict serializability.
    Consistency,
    /// A queue hands out its oldest element.
    FifoOrder,
    /// A set keeps every element that was acknowledged or read.
    NoLostElements,
    /// A set holds only elements that were added, each once.
    NoUnexpectedElements,
    /// All reads of a bank show the same total.
    ConstantTotal,
    /// No account of a bank is overdrawn.
    NoNegativeBalances,
    /// A generator hands out no id twice.
    UniqueIds,
    /// All readers agree on the order of two writes.
    NoLongFork,
}

impl Guarantee {
    /// What a client may expect of the order of its own operations.
    pub(crate) const SESSIONS: [Self; 4] = [
        Self::ReadYourWrites,
        Self::MonotonicReads,
        Self::MonotonicWrites,
        Self::WritesFollowReads,
    ];
}

impl fmt::Display for Guarantee {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Linearizability => "linearizability",
            Self::StrictSerializability => "strict serializability",
            Self::Consistency => "consistency level",
            Self::Revisions => "revisions",
            Self::SerializableReads => "serializable reads",
            Self::Compaction => "compaction",
            Self::Permissions => "permissions",
            Self::Leases => "leases",
            Self::Watches => "watches",
            Self::Exclusion => "mutual exclusion",
            Self::ReadYourWrites => "read your writes",
            Self::MonotonicReads => "monotonic reads",
            Self::MonotonicWrites => "monotonic writes",
            Self::WritesFollowReads => "writes follow reads",
            Self::FifoOrder => "FIFO order",
            Self::NoLostElements => "durability of elements",
            Self::NoUnexpectedElements => "integrity of elements",
            Self::ConstantTotal => "constant total",
            Self::NoNegativeBalances => "non-negative balances",
            Self::UniqueIds => "uniqueness of ids",
            Self::NoLongFork => "freedom from long forks",
        })
    }
}
