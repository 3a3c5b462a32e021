//! The contradictions that a check can find in an etcd history, and the reasons for an unknown
//! verdict.
//!
//! Findings are values: the stages return them, and only [`messages`](super::messages) turns them
//! into text. So this module imports no stage.

use quorate_history::{Compare, Data, EtcdOp, KeyValue, LeaseId, OperationId, Revision, Watch};

use crate::budget::Exhausted;
use crate::verdict::Guarantee;

/// Why a history is not called valid.
#[derive(Debug)]
pub(crate) enum CheckError<'a> {
    Invalid(Box<Finding<'a>>),
    Unknown(UnknownReason<'a>),
}

/// Why a check could not decide.
#[derive(Debug)]
pub(crate) enum UnknownReason<'a> {
    Limit(Exhausted),
    /// An answer has no revision, which this model needs to order it.
    NoRevision(OpRef<'a>),
    /// A transaction contains an operation that etcd does not allow in transactions.
    NotForTransactions {
        id: OperationId,
        op: &'a EtcdOp,
    },
    /// The search for the writers of the gaps reached a limit.
    Writers {
        limit: Exhausted,
        /// All answers up to this revision are explained.
        explained: u64,
        /// The contradiction that was found at the highest revision.
        furthest: Option<Box<Finding<'a>>>,
    },
    /// A limit was reached while searching which compactions of unknown outcome took effect.
    Compactions(Exhausted),
}

impl From<Exhausted> for CheckError<'_> {
    fn from(limit: Exhausted) -> Self {
        Self::Unknown(UnknownReason::Limit(limit))
    }
}

impl<'a> From<Box<Finding<'a>>> for CheckError<'a> {
    fn from(finding: Box<Finding<'a>>) -> Self {
        Self::Invalid(finding)
    }
}

impl<'a> From<Finding<'a>> for CheckError<'a> {
    fn from(finding: Finding<'a>) -> Self {
        Self::Invalid(Box::new(finding))
    }
}

/// A reference to an operation in a finding.
#[derive(Clone, Copy, Debug)]
pub(crate) struct OpRef<'a> {
    pub(crate) id: OperationId,
    pub(crate) op: &'a EtcdOp,
    /// The revision at which it was answered, or that it made; 0 if that is not known.
    pub(crate) revision: u64,
    /// Set if the finding means the expiry of this lease. `id` and `op` are then those of the first
    /// operation on the lease.
    pub(crate) expired: Option<LeaseId>,
}

impl<'a> OpRef<'a> {
    pub(crate) const fn new(id: OperationId, op: &'a EtcdOp, revision: u64) -> Self {
        Self { id, op, revision, expired: None }
    }
}

/// An operation in the order of revisions.
#[derive(Clone, Copy, Debug)]
pub(crate) struct OrderedOp<'a> {
    pub(crate) operation: OpRef<'a>,
    /// Whether it made its revision, as an acknowledged write does.
    pub(crate) is_writer: bool,
    pub(crate) has_response: bool,
    pub(crate) serializable: bool,
}

/// An earlier operation of the same client, which was answered at a later revision.
#[derive(Clone, Copy, Debug)]
pub(crate) struct EarlierOp<'a> {
    pub(crate) id: OperationId,
    pub(crate) revision: u64,
    /// `None` if the streaming check has dropped the request.
    pub(crate) op: Option<&'a EtcdOp>,
}

/// A contradiction: answers that no correct store can have given.
#[derive(Debug)]
pub(crate) enum Finding<'a> {
    Revisions(RevisionFault<'a>),
    /// `earlier` precedes `later` in revision order, but was invoked after `later` had completed.
    AgainstRealTime {
        earlier: OrderedOp<'a>,
        later: OrderedOp<'a>,
    },
    /// A read was answered at a revision below one that had been answered before it was invoked.
    StaleRead {
        read: OpRef<'a>,
        newest: u64,
        by: OperationId,
    },
    Mismatch(WrongAnswer<'a>),
    /// An answer contradicts an acknowledged write.
    AgainstWrite {
        answered: OpRef<'a>,
        write: OpRef<'a>,
        shown: WriteMismatch<'a>,
    },
    /// A lease expired early, or without some of its keys.
    WrongExpiry(WrongExpiry<'a>),
    /// The responses of a watch contradict each other or its request.
    Watch {
        id: OperationId,
        watch: &'a Watch,
        fault: WatchFault,
    },
    Lease {
        id: OperationId,
        lease: LeaseId,
        fault: LeaseFault,
    },
    /// `later` acquired a lock that `earlier` certainly held up to the time `until`.
    HeldTwice {
        earlier: OpRef<'a>,
        until: u64,
        later: OpRef<'a>,
        answered_at: u64,
    },
    Compaction(CompactionFault<'a>),
    /// An answer ignores an earlier operation of the same client.
    Session {
        guarantee: Guarantee,
        operation: OpRef<'a>,
        earlier: EarlierOp<'a>,
    },
    Permission {
        operation: OpRef<'a>,
        /// `None` for a client that has not logged in.
        user: Option<&'a str>,
        fault: PermissionFault,
    },
}

/// How revisions contradict each other.
#[derive(Debug)]
pub(crate) enum RevisionFault<'a> {
    /// An answer has a revision that no store has after such an operation.
    Impossible(OpRef<'a>),
    /// An answer has a revision that all writes together cannot have reached.
    BeyondAllWrites { answered: OpRef<'a>, reachable: u64 },
    /// Two acknowledged writes have the same revision.
    TwoWriters { first: OpRef<'a>, second: OpRef<'a> },
    /// A transaction succeeded that writes a key twice.
    WrittenTwice { txn: OpRef<'a>, key: &'a Data },
    /// The store refused revision 1 or below as a future revision.
    InitialRevisionRefused { refused: OpRef<'a>, revision: u64 },
    /// No operation can have made a revision.
    NoWriter {
        revision: u64,
        /// Whether the history has leases, whose expiry could have made the revision.
        has_leases: bool,
        /// An answer that shows a key as written at this revision.
        shown: Option<(OpRef<'a>, &'a KeyValue)>,
        /// The first answer at this revision or at a later one.
        after: Option<OpRef<'a>>,
    },
    /// Answers disagree on what a revision wrote, though each alone has a possible writer.
    ShownDifferently { revision: u64, shown: Vec<(OpRef<'a>, &'a KeyValue)> },
}

/// An answer that differs from that of the model.
#[derive(Debug)]
pub(crate) struct WrongAnswer<'a> {
    pub(crate) answered: OpRef<'a>,
    pub(crate) serializable: bool,
    /// The revision with which the answer was compared.
    pub(crate) revision: u64,
    pub(crate) difference: Difference<'a>,
    /// The operation that made the revision of [`Difference::written`].
    pub(crate) writer: Option<OpRef<'a>>,
    /// Whether the search chose operations of unknown outcome as writers of earlier revisions.
    pub(crate) is_ambiguous: bool,
}

/// How an answer differs from an acknowledged write.
#[derive(Clone, Copy, Debug)]
pub(crate) enum WriteMismatch<'a> {
    /// The answer has a version that the write had replaced.
    Older(&'a KeyValue),
    /// The answer has the write's revision, but other contents.
    Different(&'a KeyValue),
    /// A range omits the key, which existed.
    LeftOut(&'a Data),
    /// A watch received no event for the write.
    MissingEvent(&'a Data),
}

/// How an answer about a lease contradicts others.
#[derive(Clone, Copy, Debug)]
pub(crate) enum LeaseFault {
    /// The operation succeeded before any grant of the lease was invoked.
    NeverGranted,
    /// The operation succeeded after the revocation of the lease had been acknowledged.
    UsedAfterRevoke,
    /// A renewal returned another TTL than the grant. Both are in seconds.
    WrongTtl { granted: i64, answered: i64 },
    /// The answer says that the lease is gone, although its TTL had not run out.
    EndedEarly {
        answered_at: u64,
        lives_until: u64,
        /// The first operation that is about the lease.
        first: OperationId,
    },
}

/// A wrong end of a lease, shown by an attached key that is missing.
#[derive(Debug)]
pub(crate) struct WrongExpiry<'a> {
    pub(crate) lease: LeaseId,
    /// The missing key.
    pub(crate) gone: &'a Data,
    /// The answer that lacks the key; `seen_at` is its completion time.
    pub(crate) seen: OpRef<'a>,
    pub(crate) seen_at: u64,
    pub(crate) granted: Option<OperationId>,
    /// The last renewal and its invocation time.
    pub(crate) renewed: Option<(OperationId, u64)>,
    pub(crate) fault: ExpiryFault<'a>,
}

/// How the end of a lease is wrong.
#[derive(Debug)]
pub(crate) enum ExpiryFault<'a> {
    /// The TTL had not run out.
    TooEarly { lives_until: u64 },
    /// The answer `shown` still has the key `left`, which was attached to the same lease.
    Partial { left: &'a Data, shown: OpRef<'a>, revoked: Option<OperationId> },
}

/// How compactions contradict other answers.
#[derive(Debug)]
pub(crate) enum CompactionFault<'a> {
    /// Two compactions at the same revision succeeded.
    Twice { first: OpRef<'a>, second: OpRef<'a> },
    /// A compaction succeeded at a revision that did not exist yet.
    FutureRevision(OpRef<'a>),
    /// An operation was refused as compacted, which no compaction explains.
    UnexplainedRefusal { refused: OpRef<'a>, needed: u64 },
    /// `second` must come after `first`, which real time forbids.
    Order { first: OpRef<'a>, second: OpRef<'a> },
    /// An operation read a revision that was already compacted.
    ReadOfCompacted { read: OpRef<'a>, compaction: OpRef<'a> },
}

/// How an answer contradicts the permissions.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum PermissionFault {
    CarriedOut,
    Refused,
    /// A client that had not logged in was refused while authentication was off.
    LoginDemanded,
}

/// How the responses of a watch contradict each other or its request.
#[derive(Clone, Debug)]
pub(crate) enum WatchFault {
    /// The watch was canceled for a compaction that removed no revision that it needed.
    SpuriousCancel {
        oldest: Revision,
    },
    /// A progress notification names a lower revision than the watch had reached.
    ProgressWentBack {
        through: u64,
        reached: u64,
    },
    /// A progress notification leaves revisions before the watch's start still to come.
    ProgressBeforeStart {
        through: u64,
        start: Revision,
    },
    /// An event is older than `next`, the first revision that the watch still expected.
    StaleEvent {
        key: Data,
        revision: u64,
        next: u64,
    },
    OutOfOrder {
        revision: u64,
    },
    /// An event's revision is above that of its response's header.
    AheadOfTheStore {
        revision: u64,
    },
    FilteredOut {
        key: Data,
        revision: u64,
    },
    DuplicateEvent {
        key: Data,
        revision: u64,
    },
}

/// One difference between an answer and the right one: observed first, then expected.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Difference<'a> {
    Number {
        key: &'a Data,
        field: &'static str,
        observed: u64,
        expected: u64,
        /// The revision that wrote the expected value.
        written: u64,
    },
    Value {
        key: &'a Data,
        observed: &'a Data,
        expected: &'a Data,
        written: u64,
    },
    Lease {
        key: &'a Data,
        observed: LeaseId,
        expected: LeaseId,
        written: u64,
    },
    /// The answer has a key that did not exist, or was not requested.
    Surplus {
        key: &'a Data,
    },
    /// A key was left out.
    Missing {
        key: &'a Data,
        written: u64,
    },
    /// A watch received no event for a change.
    MissingEvent {
        key: &'a Data,
        written: u64,
    },
    /// A watch received an event for a change that did not happen, or for a key outside its range.
    SpuriousEvent {
        key: &'a Data,
    },
    /// An event shows a put as an update, but the put created the key.
    CreationNotFlagged {
        key: &'a Data,
    },
    /// The keys are not in the requested order.
    Order {
        key: &'a Data,
    },
    Count {
        field: &'static str,
        observed: u64,
        expected: u64,
    },
    Flag {
        field: &'static str,
        observed: bool,
    },
    /// A transaction took the wrong branch, as `compare` and the last write of `key` show.
    Compared {
        observed: bool,
        compare: &'a Compare,
        key: &'a Data,
        /// 0 if the key was never written.
        written: u64,
    },
    /// The answer says that `key` holds a lock, but another key or none did.
    Holder {
        key: &'a Data,
        holder: Option<(&'a Data, u64)>,
    },
    /// The request could not have been carried out, or not with this effect.
    Impossible(Impossibility),
}

/// Why a request cannot have had its answer.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Impossibility {
    AnswerOfAnotherKind,
    /// The answer contradicts itself or its request.
    WrongShape,
    /// A put keeps the value or lease of a key that did not exist.
    KeptNothing,
    FutureRevision,
    RevisionWithoutChange,
    ChangeWithoutRevision,
}

impl Difference<'_> {
    /// The revision whose write shows that the answer is wrong.
    pub(crate) fn written(&self) -> Option<u64> {
        match *self {
            Self::Number { written, .. }
            | Self::Value { written, .. }
            | Self::Lease { written, .. }
            | Self::Missing { written, .. }
            | Self::MissingEvent { written, .. } => Some(written),
            Self::Compared { written, .. } => Some(written).filter(|written| *written > 0),
            Self::Holder { holder, .. } => holder.map(|(_, created)| created),
            Self::Surplus { .. }
            | Self::SpuriousEvent { .. }
            | Self::CreationNotFlagged { .. }
            | Self::Order { .. }
            | Self::Count { .. }
            | Self::Flag { .. }
            | Self::Impossible(_) => None,
        }
    }
}
