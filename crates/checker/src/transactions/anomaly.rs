//! Anomalies of transactions, with the names of Adya ("Weak Consistency", 1999) and of Elle.

use quorate_history::{Consistency, Data, Isolation, OperationId, Precedence};

use crate::anomaly_class::AnomalyClass;

/// A few transactions whose answers rule out a consistency level.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Anomaly {
    /// The kind of anomaly.
    pub kind: AnomalyKind,
    /// The level that it rules out, and with it all stronger ones.
    pub violates: Consistency,
    /// The transactions that show it: those of the cycle in its order, then those whose reads tell
    /// the order of versions. Sentences call the operation 7 `T7`.
    pub operations: Vec<OperationId>,
    /// What happened, in a sentence.
    pub summary: String,
    /// The dependencies of the cycle, of which each begins where the last one ends. Some kinds need
    /// none.
    pub cycle: Vec<Dependency>,
    /// The edges of sessions or of real time that the anomaly rests on besides its cycle, such as
    /// those that order two writes.
    pub premises: Vec<Dependency>,
}

impl Anomaly {
    pub(super) fn new(kind: AnomalyKind, operations: Vec<OperationId>, summary: String) -> Self {
        let violates = Consistency::new(kind.forbidden_by(), Precedence::Unordered);
        Self { kind, violates, operations, summary, cycle: Vec::new(), premises: Vec::new() }
    }

    /// The kind's name, with `-process` or `-realtime` if the anomaly has such an edge.
    #[must_use]
    pub fn name(&self) -> String {
        self.class().to_string()
    }

    /// The anomaly without its particulars.
    #[doc(hidden)]
    #[must_use]
    pub fn class(&self) -> AnomalyClass {
        AnomalyClass::Transactions(self.kind.name(), self.precedence())
    }

    /// The order that its edges take from the clients or the clock.
    pub(crate) fn precedence(&self) -> Precedence {
        match self.cycle.iter().chain(&self.premises).map(|edge| edge.kind).max() {
            Some(DependencyKind::RealTime) => Precedence::RealTime,
            Some(DependencyKind::Process) => Precedence::Session,
            _ => Precedence::Unordered,
        }
    }
}

/// The kinds of anomalies, the gravest first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub enum AnomalyKind {
    /// A read returned something that nobody wrote.
    GarbageRead,
    /// A list has an element twice.
    DuplicateElements,
    /// Reads disagree on the order of a list.
    IncompatibleOrder,
    /// A cycle of write dependencies.
    G0,
    /// A transaction read a write of one that failed.
    G1a,
    /// A transaction read a version that its writer replaced before it committed.
    G1b,
    /// A transaction read what it wrote only later.
    FutureRead,
    /// A cycle of write and read dependencies.
    G1c,
    /// A read contradicts an earlier read or write of its own transaction.
    Internal,
    /// Two transactions read the same version of a key, and both wrote that key.
    LostUpdate,
    /// A cycle with exactly one anti-dependency, such as read skew.
    GSingle,
    /// A cycle with several anti-dependencies, of which no two follow each other, such as a long
    /// fork.
    GNonadjacent,
    /// A cycle with two anti-dependencies in a row, such as write skew.
    G2Item,
    /// The search found no order, and no single cycle shows why, since values were written twice.
    NoValidOrder,
}

impl AnomalyKind {
    /// The name in reports.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::GarbageRead => "garbage-read",
            Self::DuplicateElements => "duplicate-elements",
            Self::IncompatibleOrder => "incompatible-order",
            Self::G0 => "G0",
            Self::G1a => "G1a",
            Self::G1b => "G1b",
            Self::FutureRead => "future-read",
            Self::G1c => "G1c",
            Self::Internal => "internal",
            Self::LostUpdate => "lost-update",
            Self::GSingle => "G-single",
            Self::GNonadjacent => "G-nonadjacent",
            Self::G2Item => "G2-item",
            Self::NoValidOrder => "no-valid-order",
        }
    }

    /// The weakest level that forbids every anomaly of this kind. A weaker one may forbid some of
    /// them.
    pub(super) const fn forbidden_by(self) -> Isolation {
        match self {
            Self::GarbageRead | Self::DuplicateElements => Isolation::ReadUncommitted,
            // These two may rest on a dirty read of a transaction whose outcome is unknown.
            Self::IncompatibleOrder | Self::G0 => Isolation::ReadCommitted,
            Self::G1a | Self::G1b | Self::FutureRead | Self::G1c => Isolation::ReadCommitted,
            Self::Internal => Isolation::ReadAtomic,
            Self::LostUpdate | Self::GSingle | Self::GNonadjacent => Isolation::Snapshot,
            Self::G2Item | Self::NoValidOrder => Isolation::Serializable,
        }
    }
}

/// Why one transaction comes before another.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Dependency {
    /// The earlier transaction.
    pub from: OperationId,
    /// The later one.
    pub to: OperationId,
    /// How they depend on each other.
    pub kind: DependencyKind,
    /// The key, unless the dependency is one of a session or of real time.
    pub key: Option<Data>,
    /// The reason, as a whole sentence.
    pub sentence: String,
}

/// The kinds of edges in Adya's serialization graph, and the two that Elle adds.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum DependencyKind {
    /// The second transaction wrote a later version than the first.
    WriteWrite,
    /// The second read a write of the first.
    WriteRead,
    /// The first read a version from before a write of the second: an anti-dependency.
    ReadWrite,
    /// One client ran both, in this order.
    Process,
    /// The first completed before the second was invoked.
    RealTime,
}

impl DependencyKind {
    /// The label of such an edge.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::WriteWrite => "ww",
            Self::WriteRead => "wr",
            Self::ReadWrite => "rw",
            Self::Process => "process",
            Self::RealTime => "realtime",
        }
    }
}
