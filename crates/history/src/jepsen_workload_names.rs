//! Jepsen's workloads. A history names its workload in the header, as `source.workload`.

use std::fmt;

use crate::{Consistency, Header, History, Model};

/// The field of the source that names the workload.
pub(crate) const WORKLOAD: &str = "workload";
/// The field of the source that names the consistency level.
const CONSISTENCY: &str = "consistency";
/// The field of the source that lists what an import had to leave out.
pub(crate) const NOT_JUDGED: &str = "not_judged";
/// The entry of that list for a file without invocations. Converted histories store this exact
/// string, and [`Header::has_real_time`] looks for it, so it is part of the format.
pub(crate) const NO_REAL_TIME: &str = "real-time order (the file has no invocations)";
/// The field of the source that marks a queue without a successful dequeue.
pub(crate) const NEVER_DEQUEUED: &str = "never_dequeued";

/// The workload of a test, which decides the rules for its answers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum WorkloadKind {
    /// Linearizable registers.
    CasRegister,
    /// Linearizable counters.
    Counter,
    /// Locks.
    Mutex,
    /// Transactions that append to lists and read them.
    ListAppend,
    /// Transactions that write and read registers.
    RwRegister,
    /// Writes of one key each, and reads of groups of keys, which have to agree on the order of the
    /// writes.
    LongFork,
    /// Linearizable sets.
    Set,
    /// Sets of which only the last read counts: Jepsen's checker `set`.
    SetFinal,
    /// Sets whose reads may be stale, as long as no element is lost.
    SetFull,
    /// A queue that hands out its elements in any order.
    Queue,
    /// Linearizable queues that hand out the oldest element.
    FifoQueue,
    /// Transfers between accounts: the total never changes, and no balance is negative.
    Bank,
    /// Like `Bank`, but balances may be negative.
    BankAllowNegative,
    /// A generator that never hands out an id twice.
    UniqueIds,
    /// Maelstrom's broadcast: every message reaches every final read.
    Broadcast,
    /// Maelstrom's grow-only set, which has the rules of `Broadcast`.
    GSet,
    /// Maelstrom's eventually consistent counters, of which only the final reads count.
    PnCounter,
    /// Maelstrom's echo: every answer has the payload of its request.
    Echo,
    /// Logs like Kafka's, to which clients send messages, and which they poll by offset.
    Kafka,
}

impl WorkloadKind {
    /// All workloads.
    pub const ALL: &[Self] = &[
        Self::CasRegister,
        Self::Counter,
        Self::Mutex,
        Self::ListAppend,
        Self::RwRegister,
        Self::LongFork,
        Self::Set,
        Self::SetFinal,
        Self::SetFull,
        Self::Queue,
        Self::FifoQueue,
        Self::Bank,
        Self::BankAllowNegative,
        Self::UniqueIds,
        Self::Broadcast,
        Self::GSet,
        Self::PnCounter,
        Self::Echo,
        Self::Kafka,
    ];

    /// The name in the header.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::CasRegister => "cas-register",
            Self::Counter => "counter",
            Self::Mutex => "mutex",
            Self::ListAppend => "list-append",
            Self::RwRegister => "rw-register",
            Self::LongFork => "long-fork",
            Self::Set => "set",
            Self::SetFinal => "set-final",
            Self::SetFull => "set-full",
            Self::Queue => "queue",
            Self::FifoQueue => "fifo-queue",
            Self::Bank => "bank",
            Self::BankAllowNegative => "bank-allow-negative",
            Self::UniqueIds => "unique-ids",
            Self::Broadcast => "broadcast",
            Self::GSet => "g-set",
            Self::PnCounter => "pn-counter",
            Self::Echo => "echo",
            Self::Kafka => "kafka",
        }
    }

    /// Another name that Maelstrom has for the workload.
    #[must_use]
    pub const fn alias(self) -> Option<&'static str> {
        match self {
            Self::CasRegister => Some("lin-kv"),
            Self::ListAppend => Some("txn-list-append"),
            Self::RwRegister => Some("txn-rw-register"),
            Self::PnCounter => Some("g-counter"),
            _ => None,
        }
    }

    /// The workload with this name or [alias](Self::alias).
    #[must_use]
    pub fn named(name: &str) -> Option<Self> {
        Self::ALL.iter().copied().find(|it| it.name() == name || it.alias() == Some(name))
    }
}

impl fmt::Display for WorkloadKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

impl Header {
    /// The level that the source names as the store's promise, if it is a known one.
    #[must_use]
    pub fn consistency(&self) -> Option<Consistency> {
        self.source.get(CONSISTENCY)?.as_str()?.parse().ok()
    }

    /// Sets the level at which the history is judged by default.
    pub fn set_consistency(&mut self, level: Consistency) {
        self.source.insert(CONSISTENCY.to_owned(), level.name().into());
    }

    /// The workload that the source names, if it is a known one.
    #[must_use]
    pub fn workload(&self) -> Option<WorkloadKind> {
        let name = self.source.get(WORKLOAD)?.as_str()?;
        WorkloadKind::named(name).filter(|workload| workload.name() == name)
    }

    /// The workload of a history that was imported from Jepsen, if it has rules of its own. The
    /// model `kv` then only encodes the operations, and its semantics do not apply.
    #[must_use]
    pub fn own_rules(&self) -> Option<WorkloadKind> {
        use WorkloadKind::{CasRegister, Counter, ListAppend, Mutex, Queue, RwRegister, Set};
        self.imported_workload().filter(|workload| {
            self.model == Model::Kv
                && !matches!(
                    workload,
                    CasRegister | Counter | ListAppend | Mutex | Queue | RwRegister | Set
                )
        })
    }

    /// The properties that a reader may expect a verdict to cover, and that it does not cover.
    #[must_use]
    pub fn not_judged(&self) -> Vec<&str> {
        let of_workload: &[&str] = match self.imported_workload() {
            Some(WorkloadKind::Queue) => &["the order of elements"],
            Some(WorkloadKind::SetFinal) => &["reads before the last"],
            Some(WorkloadKind::SetFull | WorkloadKind::GSet) => {
                &["stale reads", "adds that no read follows"]
            }
            Some(WorkloadKind::Broadcast) => &["stale reads", "messages that no read follows"],
            Some(WorkloadKind::PnCounter) => &["reads before the final ones"],
            Some(WorkloadKind::Echo) => &["requests without an answer"],
            Some(WorkloadKind::Kafka) => {
                &["how soon polls see a send", "the order of different clients' sends"]
            }
            Some(WorkloadKind::LongFork) => &["anomalies other than long forks"],
            Some(WorkloadKind::Bank) => {
                &["the initial total", "whether balances match the transfers"]
            }
            Some(WorkloadKind::BankAllowNegative) => {
                &["the initial total", "whether balances match the transfers", "negative balances"]
            }
            _ => &[],
        };
        let listed = self.source.get(NOT_JUDGED).and_then(|list| list.as_array());
        let of_file = listed.into_iter().flatten().filter_map(|property| property.as_str());
        of_workload.iter().copied().chain(of_file).collect()
    }

    /// False if the events' times are meaningless, so that only sessions order operations.
    #[must_use]
    pub fn has_real_time(&self) -> bool {
        !self.not_judged().contains(&NO_REAL_TIME)
    }

    /// Whether this is the history of a queue in which no dequeue was answered.
    #[must_use]
    pub fn is_never_dequeued(&self) -> bool {
        self.source.contains_key(NEVER_DEQUEUED)
    }

    /// The workload, only for imports from Jepsen: `source` is free-form, so another history may
    /// name a workload `bank` without meaning Jepsen's.
    fn imported_workload(&self) -> Option<WorkloadKind> {
        let format = self.source.get("format")?.as_str()?;
        self.workload().filter(|_| format.starts_with("jepsen"))
    }
}

impl History {
    /// Relabels the history with another workload; `None` unless both encode operations alike.
    #[must_use]
    pub fn judged_as(mut self, workload: WorkloadKind) -> Option<Self> {
        use WorkloadKind::{Bank, BankAllowNegative, LongFork, RwRegister, Set, SetFinal, SetFull};
        let fits = match (self.header().imported_workload(), workload) {
            (Some(Set | SetFinal | SetFull), SetFinal | SetFull)
            | (Some(Bank | BankAllowNegative), Bank | BankAllowNegative)
            | (Some(LongFork | RwRegister), LongFork) => self.model() == Model::Kv,
            (Some(LongFork), RwRegister) => true,
            (Some(own), _) => own == workload,
            (None, WorkloadKind::CasRegister | WorkloadKind::Counter) => {
                self.model() == Model::Register
            }
            (None, WorkloadKind::ListAppend | RwRegister) => {
                self.header().workload() == Some(workload)
            }
            (None, _) => false,
        };
        if self.header().imported_workload().is_some() {
            self.source_mut().insert(WORKLOAD.to_owned(), workload.name().into());
        }
        fits.then_some(self)
    }
}
