//! The results of a check: verdicts, violations and guarantees.

use std::fmt;

use quorate_history::OperationId;

/// The result of checking a history.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Report {
    /// The verdict.
    pub verdict: Verdict,
    /// How many operations the history has.
    pub operations: usize,
    /// How many steps of search it took; see [`crate::Options::steps`].
    pub steps: u64,
}

/// Whether a correct store could have produced the history.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Verdict {
    /// A correct store could have given these answers.
    Valid,
    /// No correct store could have given these answers.
    Invalid(Violation),
    /// The check could not decide.
    Unknown {
        /// Why the check stopped, and how far it got.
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

/// A broken guarantee, with its evidence.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Violation {
    /// The broken guarantee.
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

/// The result of [`check_each_guarantee`](crate::check_each_guarantee).
#[doc(hidden)]
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct VerdictPerGuarantee {
    /// The verdicts, as from [`check_each`](crate::check_each).
    pub each: Vec<(Guarantee, Verdict)>,
    /// The guarantees that are unknown because another violation prevents their check.
    pub prevented: Vec<Guarantee>,
}

/// Operations whose answers no correct store could give together.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Counterexample {
    /// The operations, in order of invocation. Empty if the history is impossible whatever the
    /// answers.
    pub operations: Vec<OperationId>,
    /// Whether each operation is needed: with it excused, the history is no longer refuted in the
    /// same way. False if that is not known, as when a limit was reached.
    pub minimal: bool,
    /// Whether the refutation also needs the revisions that all other writes of an etcd store
    /// returned.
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
    /// Linearizability of transactions on several keys.
    StrictSerializability,
    /// Each revision is one transaction, and every answer shows some revision as it was.
    Revisions,
    /// A serializable read shows some committed prefix, and never one from the future.
    SerializableReads,
    /// Reads of compacted revisions stay refused, and all others are answered.
    Compaction,
    /// Clients do only what their permissions allow, and are refused nothing that these allow.
    Permissions,
    /// A lease lives for its full TTL after its grant and each renewal, unless it is revoked. Its
    /// end deletes all attached keys at one revision.
    Leases,
    /// A watch gets each change that it asks for once, in order, whole revisions at a time, and all
    /// changes up to the revision of each progress notification.
    Watches,
    /// One client at a time holds a lock: the one whose key is the oldest under the lock's name.
    Exclusion,
    /// A client's reads see what it wrote before. A store promises neither this one nor the three
    /// after it to a client that sends serializable reads to several members.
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
    /// Every answer has the payload of its request.
    Echo,
    /// Once a cluster has settled, every read of a counter returns the sum of the adds.
    Convergence,
    /// Each offset of a log holds one message, and each message has one offset.
    ConsistentOffsets,
    /// A client polls the messages of a log once each and in order, and its sends get rising offsets.
    LogOrder,
}

impl Guarantee {
    /// The four session guarantees.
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
            Self::Echo => "echo",
            Self::Convergence => "convergence",
            Self::ConsistentOffsets => "consistency of offsets",
            Self::LogOrder => "log order",
        })
    }
}
