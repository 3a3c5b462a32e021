//! All that a check may find wrong with a history of a store, and all that may keep it from a verdict.
//!
//! Findings are values: the modules that judge return them, and [`explain`](super::explain) alone makes
//! sentences of them. So this module imports no other one that judges.

use quorate_history::{Compare, Data, EtcdOp, KeyValue, LeaseId, OperationId, Revision, Watch};

use crate::budget::Exhausted;
use crate::verdict::Guarantee;

/// Why a history is not called valid.
#[derive(Debug)]
pub(crate) enum CheckError<'a> {
    Invalid(Box<Finding<'a>>),
    Unknown(UnknownReason<'a>),
}

/// What keeps a check from a verdict.
#[derive(Debug)]
pub(crate) enum UnknownReason<'a> {
    Limit(Exhausted),
    /// An answer has no revision, by which this model places operations.
    NoRevision(OpRef<'a>),
    /// A transaction holds an operation that etcd does not take there.
    NotForTransactions {
        id: OperationId,
        op: &'a EtcdOp,
    },
    /// A limit was reached while searching the makers of the revisions without an acknowledged write.
    Writers {
        limit: Exhausted,
        /// All answers up to it are explained.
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

/// An operation, as findings name it.
#[derive(Clone, Copy, Debug)]
pub(crate) struct OpRef<'a> {
    pub(crate) id: OperationId,
    pub(crate) op: &'a EtcdOp,
    /// The revision at which it was answered, or that it made; 0 if that is not known.
    pub(crate) revision: u64,
    /// The lease whose time was over, where that is meant and not the operation itself, which is the first
    /// one about the lease.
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

/// An operation of a client, and an earlier one of the same client that was answered at a later revision.
#[derive(Clone, Copy, Debug)]
pub(crate) struct EarlierOp<'a> {
    pub(crate) id: OperationId,
    pub(crate) revision: u64,
    /// `None` if it is not kept.
    pub(crate) op: Option<&'a EtcdOp>,
}

/// A contradiction: answers that no store can have given that keeps its promises.
#[derive(Debug)]
pub(crate) enum Finding<'a> {
    Revisions(RevisionFault<'a>),
    /// `earlier` stands before `later` by its revision, but was invoked after `later` had completed.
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
    /// An answer shows something else than an acknowledged write says that it did.
    AgainstWrite {
        answered: OpRef<'a>,
        write: OpRef<'a>,
        shown: WriteMismatch<'a>,
    },
    /// A lease did not end as leases do.
    WrongExpiry(WrongExpiry<'a>),
    /// The responses of a watch contradict each other, or what it asked for.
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
    /// `later` was told to hold a name while `earlier` still did, for certain until a time.
    HeldTwice {
        earlier: OpRef<'a>,
        until: u64,
        later: OpRef<'a>,
        answered_at: u64,
    },
    Compaction(CompactionFault<'a>),
    /// A client's operation was answered as if an earlier one of it had not been.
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
    /// A revision was refused as a future one that every store has.
    InitialRevisionRefused { refused: OpRef<'a>, revision: u64 },
    /// No operation can have made a revision.
    NoWriter {
        revision: u64,
        /// Whether a lease might have made it by its end.
        has_leases: bool,
        /// An answer that shows a key as written there.
        shown: Option<(OpRef<'a>, &'a KeyValue)>,
        /// The first answer at this revision or at a later one.
        after: Option<OpRef<'a>>,
    },
    /// Answers show the changes of one revision differently, each of which some operation can have made.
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
    /// Whether operations of unknown outcome were chosen as makers of earlier revisions.
    pub(crate) is_ambiguous: bool,
}

/// What an answer shows instead of what a write did.
#[derive(Clone, Copy, Debug)]
pub(crate) enum WriteMismatch<'a> {
    /// The key as it was before.
    Older(&'a KeyValue),
    /// The key as written at the same revision, but otherwise.
    Different(&'a KeyValue),
    /// A range leaves out the key, which was there.
    LeftOut(&'a Data),
    /// A watch was not told of the write.
    MissingEvent(&'a Data),
}

/// How an answer about a lease contradicts others.
#[derive(Clone, Copy, Debug)]
pub(crate) enum LeaseFault {
    /// The operation succeeded, and the lease had not been asked for yet.
    NeverGranted,
    /// The operation succeeded after the revocation of the lease had been acknowledged.
    UsedAfterRevoke,
    /// The operation renewed the lease for another time than it was granted for, both in seconds.
    WrongTtl { granted: i64, answered: i64 },
    /// The operation was told that the lease is gone, which still had time left.
    EndedEarly {
        answered_at: u64,
        lives_until: u64,
        /// The first operation that is about the lease.
        first: OperationId,
    },
}

/// How a lease ended otherwise than leases do: a key that was attached to it was gone.
#[derive(Debug)]
pub(crate) struct WrongExpiry<'a> {
    pub(crate) lease: LeaseId,
    /// The key that was gone.
    pub(crate) gone: &'a Data,
    /// The answer that shows it, and when that was given.
    pub(crate) seen: OpRef<'a>,
    pub(crate) seen_at: u64,
    pub(crate) granted: Option<OperationId>,
    /// The last renewal, and when it was asked for.
    pub(crate) renewed: Option<(OperationId, u64)>,
    pub(crate) fault: ExpiryFault<'a>,
}

/// What is wrong with the end of a lease.
#[derive(Debug)]
pub(crate) enum ExpiryFault<'a> {
    /// Its time was not over.
    TooEarly { lives_until: u64 },
    /// This answer still shows another key that was attached to it.
    Partial { left: &'a Data, shown: OpRef<'a>, revoked: Option<OperationId> },
}

/// How compactions contradict other answers.
#[derive(Debug)]
pub(crate) enum CompactionFault<'a> {
    /// Two compactions at the same revision succeeded.
    Twice { first: OpRef<'a>, second: OpRef<'a> },
    /// A compaction succeeded at a revision that was not there yet.
    FutureRevision(OpRef<'a>),
    /// An operation was refused as compacted, which no compaction explains.
    UnexplainedRefusal { refused: OpRef<'a>, needed: u64 },
    /// `second` must come after `first`, which is not possible in time.
    Order { first: OpRef<'a>, second: OpRef<'a> },
    /// An operation read a revision that a compaction had given up.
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

/// How the responses of a watch contradict each other, or what it asked for.
#[derive(Clone, Debug)]
pub(crate) enum WatchFault {
    /// It was canceled for a compaction that took nothing away that it needed.
    SpuriousCancel {
        oldest: Revision,
    },
    /// A progress notification names a lower revision than the watch had reached.
    ProgressWentBack {
        through: u64,
        reached: u64,
    },
    /// It was told of a revision before `next`, the first one that it was due.
    StaleEvent {
        key: Data,
        revision: u64,
        next: u64,
    },
    OutOfOrder {
        revision: u64,
    },
    /// An event is of a later revision than the response.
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
    /// A key was answered that did not exist, or was not asked for.
    Surplus {
        key: &'a Data,
    },
    /// A key was left out.
    Missing {
        key: &'a Data,
        written: u64,
    },
    /// A watch was not told of a change.
    MissingEvent {
        key: &'a Data,
        written: u64,
    },
    /// A watch was told of a change that was none, or not of a key that it asked for.
    SpuriousEvent {
        key: &'a Data,
    },
    /// A watch was told that a put changed a key, and the put created it.
    CreationNotFlagged {
        key: &'a Data,
    },
    /// Keys stand in another order than was asked for.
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
    /// A transaction's comparisons came out otherwise. This one shows it, by the last write of a key.
    Compared {
        observed: bool,
        compare: &'a Compare,
        key: &'a Data,
        /// 0 if it was never written.
        written: u64,
    },
    /// A client was told to hold a lock by this key; the holder's was another, or there was none.
    Holder {
        key: &'a Data,
        holder: Option<(&'a Data, u64)>,
    },
    /// The request could not have been carried out, or not with this effect.
    Impossible(&'static str),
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
