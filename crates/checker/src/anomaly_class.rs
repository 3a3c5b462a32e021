//! The kinds of anomalies that the checks find, as data.
//!
//! One bug should show as one class, whatever the operations around it are, because campaigns group
//! and shrink failures by it. So a class has no keys, values or numbers of operations.

use std::fmt;

use quorate_history::Precedence;

/// What is wrong with a history, without the particulars. The violated
/// [`Guarantee`](crate::Guarantee) tells the same class in two kinds of stores apart.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum AnomalyClass {
    /// No order of the operations explains all answers. It depends on the surrounding operations
    /// whether a direct contradiction or a search shows that, so both are one class.
    NoOrder,
    /// An answer has something that nobody had begun to write.
    GarbageRead,
    /// A comparison found a value that nobody had begun to write.
    GarbageCompared,
    /// An answer has something that only a failed operation was to write.
    AbortedRead,
    /// An answer has something that was written only later.
    FutureRead,
    /// Of two answers, neither can have become the other.
    IncompatibleOrder,
    /// An element or an id appears twice.
    Duplicate,
    /// An acknowledged element is missing.
    LostElement,
    /// A counter is below the sum of the finished adds.
    CounterTooLow,
    /// A counter is above the sum of all adds.
    CounterTooHigh,
    /// A total is not the sum that it has to be.
    WrongTotal,
    /// An account is overdrawn.
    NegativeBalance,
    /// A queue seemed empty while it held an element.
    FalselyEmpty,
    /// An element or an event came before an earlier one.
    Reordered,
    /// Two readers saw two writes in opposite orders.
    LongFork,
    /// An anomaly of transactions, by Adya's or Elle's name, and the order that its edges take from
    /// the clients or the clock.
    Transactions(&'static str, Precedence),
    /// An anomaly of logs, by its name in `jepsen.tests.kafka`.
    Log(&'static str),

    /// An answer has a revision that no store has.
    ImpossibleRevision,
    /// An answer has a revision beyond all that the writes can have made.
    FutureRevision,
    /// Two writes made the same revision.
    TwoWriters,
    /// No operation can have made a revision.
    NoWriter,
    /// No operation can have written what an answer shows at a revision.
    NoWriterOfValue,
    /// Answers disagree on what a revision wrote.
    ShownDifferently,
    /// A transaction changed a key twice.
    WrittenTwice,
    /// A request was refused without a reason.
    WronglyRefused,
    /// A request was refused for want of a login, while authentication was off.
    LoginDemanded,
    /// A request was carried out that had to be refused.
    WronglyAccepted,
    /// An answer has an older revision than one that was answered before its request.
    StaleRead,
    /// A write made an older revision than one that was answered before its request.
    StaleWrite,
    /// An answer is not the right one in the field of this name.
    WrongField(&'static str),
    /// An answer shows a key otherwise than the write of that revision left it.
    NotAsWritten,
    /// An answer has a key that did not exist, or was not asked for.
    SurplusKey,
    /// An answer lacks a key.
    MissingKey,
    /// The keys of an answer are not in the requested order.
    KeysOutOfOrder,
    /// A transaction's comparisons held, and it took the other branch.
    WronglyFailed,
    /// A transaction's comparisons failed, and it took the branch of success.
    WronglySucceeded,
    /// An answer is that of another kind of request.
    AnswerOfAnotherKind,
    /// A put kept the value or lease of a key that did not exist.
    KeptNothing,
    /// A request that changed nothing made a revision.
    RevisionWithoutChange,
    /// A request that changed something made no revision.
    ChangeWithoutRevision,

    /// A watch was not told of a change.
    MissingEvent,
    /// A watch was told of a change that did not happen, or is outside its range.
    SpuriousEvent,
    /// A watch was told of a change from before its position.
    StaleEvent,
    /// A watch was told of a change that it had filtered out.
    FilteredEvent,
    /// An event has a later revision than its response.
    EventAheadOfHeader,
    /// An event does not flag the creation of its key.
    CreationNotFlagged,
    /// A watch's progress went back.
    ProgressWentBack,
    /// A watch's progress lies before its start.
    ProgressBeforeStart,

    /// A lease was used that nobody had asked for.
    LeaseNeverGranted,
    /// A lease was used after its revocation.
    UsedAfterRevoke,
    /// A lease was reported as gone before its time.
    LeaseEndedEarly,
    /// A lease's key was deleted before the lease's time.
    KeyExpiredEarly,
    /// A lease did not take all its keys with it.
    PartialExpiry,
    /// Two clients held a lock at once.
    HeldTwice,
    /// A lock was given to a key while another key held it.
    WrongHolder,
    /// A lock was given to a key while no key held it.
    NoHolder,

    /// Two compactions at one revision both succeeded.
    CompactedTwice,
    /// A compaction succeeded before its revision was made.
    CompactedEarly,
    /// A read of a compacted revision was answered.
    ReadOfCompacted,
}

/// The name of the class, as the signatures of stored failures have it.
impl fmt::Display for AnomalyClass {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Transactions(name, Precedence::Session) => write!(f, "{name}-process"),
            Self::Transactions(name, Precedence::RealTime) => write!(f, "{name}-realtime"),
            Self::Transactions(name, Precedence::Unordered) | Self::Log(name) => f.write_str(name),
            Self::WrongField(field) => write!(f, "WrongField({field})"),
            plain => write!(f, "{plain:?}"),
        }
    }
}
