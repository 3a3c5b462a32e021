//! Maelstrom's workloads by name, and the rules that judge each.

use quorate_engine::workload::TransactionKind;
use quorate_history::WorkloadKind;
use serde::de::Error as _;
use serde::de::value::{Error as ValueError, StrDeserializer};
use serde::{Deserialize, Deserializer, Serialize};

/// One of Maelstrom's workloads.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Workload {
    Echo,
    UniqueIds,
    Broadcast,
    GSet,
    GCounter,
    PnCounter,
    LinKv,
    Kafka,
    TxnListAppend,
    TxnRwRegister,
}

impl Workload {
    /// The rules by which the checker judges its histories.
    pub(crate) fn rules(self) -> WorkloadKind {
        match self {
            Workload::Echo => WorkloadKind::Echo,
            Workload::UniqueIds => WorkloadKind::UniqueIds,
            Workload::Broadcast => WorkloadKind::Broadcast,
            Workload::GSet => WorkloadKind::GSet,
            Workload::GCounter | Workload::PnCounter => WorkloadKind::PnCounter,
            Workload::LinKv => WorkloadKind::CasRegister,
            Workload::Kafka => WorkloadKind::Kafka,
            Workload::TxnListAppend => WorkloadKind::ListAppend,
            Workload::TxnRwRegister => WorkloadKind::RwRegister,
        }
    }

    /// Whether its promises hold only eventually, so that the reads after the faults decide.
    pub(crate) fn has_final_reads(self) -> bool {
        use Workload::{Broadcast, GCounter, GSet, Kafka, PnCounter};
        matches!(self, Broadcast | GSet | GCounter | PnCounter | Kafka)
    }

    /// What a node answers to a read of a register that nobody has written, in words.
    pub(crate) fn answer_for_unwritten_key(self) -> &'static str {
        if self == Workload::LinKv { "the error 20 or null" } else { "null" }
    }

    pub(crate) fn has_transactions(self) -> bool {
        matches!(self, Workload::TxnListAppend | Workload::TxnRwRegister)
    }
}

/// The `workload` of client programs.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(untagged)]
pub(crate) enum ClientWorkload {
    Elle(TransactionKind),
    Maelstrom(Workload),
}

impl<'de> Deserialize<'de> for ClientWorkload {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        /// The workloads that the manual names for client programs.
        const ADVISED: &[&str] = &[
            "list-append",
            "rw-register",
            "broadcast",
            "kafka",
            "g-set",
            "g-counter",
            "pn-counter",
            "unique-ids",
        ];
        let name = quorate_engine::document::read_name(deserializer, ADVISED)?;
        let value = StrDeserializer::<ValueError>::new(&name);
        TransactionKind::deserialize(value)
            .map(ClientWorkload::Elle)
            .or_else(|_| Workload::deserialize(value).map(ClientWorkload::Maelstrom))
            .map_err(|_| D::Error::unknown_variant(&name, ADVISED))
    }
}

impl ClientWorkload {
    pub(crate) fn of_maelstrom(self) -> Option<Workload> {
        if let ClientWorkload::Maelstrom(workload) = self { Some(workload) } else { None }
    }

    pub(crate) fn has_transactions(self) -> bool {
        self.of_maelstrom().is_none_or(Workload::has_transactions)
    }
}
