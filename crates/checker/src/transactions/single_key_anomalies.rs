//! Collects the anomalies that a single key shows: of each kind the one whose reader comes first.

use quorate_history::OperationId;

use super::accesses_by_key::Txn;
use super::anomaly::{Anomaly, AnomalyKind};
use super::version_order::{Status, Transaction};

pub(super) struct Findings<'t> {
    transactions: &'t [Transaction],
    found: Vec<(Txn, Anomaly)>,
}

impl<'t> Findings<'t> {
    pub(super) const fn new(transactions: &'t [Transaction]) -> Self {
        Self { transactions, found: Vec::new() }
    }

    pub(super) const fn status(&self, txn: Txn) -> Status {
        self.transactions[txn as usize].status
    }

    pub(super) const fn id(&self, txn: Txn) -> OperationId {
        self.transactions[txn as usize].id
    }

    /// `summary` gets the ids of `involved`, of which the first is the reader.
    pub(super) fn report<const N: usize>(
        &mut self,
        kind: AnomalyKind,
        involved: [Txn; N],
        summary: impl FnOnce([OperationId; N]) -> String,
    ) {
        let reader = involved[0];
        if self.found.iter().any(|(txn, known)| known.kind == kind && *txn <= reader) {
            return;
        }
        self.found.retain(|(_, known)| known.kind != kind);
        let ids = involved.map(|txn| self.id(txn));
        let mut operations = ids.to_vec();
        operations.dedup();
        self.found.push((reader, Anomaly::new(kind, operations, summary(ids))));
    }

    pub(super) fn into_anomalies(mut self) -> Vec<Anomaly> {
        self.found.sort_by_key(|(_, anomaly)| anomaly.kind);
        self.found.into_iter().map(|(_, anomaly)| anomaly).collect()
    }
}
