//! From operations to an observation, key by key, with the anomalies that need no cycle.

use quorate_history::Data;

use super::accesses_by_key::{self, Action, KeyAccesses, printable};
use super::anomaly::{Anomaly, AnomalyKind};
use super::single_key_anomalies::Findings;
use super::version_order::{Key, Observation, Status, Transaction};
use super::{list_append_inference, register_inference};
use crate::operation_intervals::{Operation, Outcome};

pub(super) struct Inference<'a> {
    pub(super) observation: Observation<'a>,
    /// The gravest comes first.
    pub(super) anomalies: Vec<Anomaly>,
    /// The first key that is neither a list nor a register. The observation leaves such keys out,
    /// so it can refute a level but not prove one.
    pub(super) skipped_key: Option<&'a Data>,
}

/// `unknown` is the status of operations without an answer.
pub(super) fn infer<'a>(
    setup: &[&Operation<'a>],
    operations: &[&Operation<'a>],
    unknown: Status,
) -> Inference<'a> {
    let transactions = operations.iter().map(|operation| {
        let &Operation { id, client, invoked, completed, outcome, .. } = *operation;
        let status = match outcome {
            Outcome::Ok(_) => Status::Committed,
            Outcome::Failed(_) => Status::Aborted,
            Outcome::Unknown => unknown,
        };
        Transaction { id, client, invoked, completed, status }
    });
    let transactions: Vec<_> = transactions.collect();
    let mut findings = Findings::new(&transactions);
    let (mut keys, mut skipped_key) = (Vec::new(), None);
    for accesses in accesses_by_key::by_key(setup, operations) {
        let Some(mut key) = infer_key(&accesses, &mut findings) else {
            skipped_key.get_or_insert(accesses.name);
            continue;
        };
        key.reads.sort_unstable();
        key.reads.dedup();
        key.reads.shrink_to_fit();
        key.versions.shrink_to_fit();
        find_lost_update(&key, &mut findings);
        keys.push(key);
    }
    let anomalies = findings.into_anomalies();
    Inference { observation: Observation { transactions, keys }, anomalies, skipped_key }
}

fn infer_key<'a>(accesses: &KeyAccesses<'a>, findings: &mut Findings<'_>) -> Option<Key<'a>> {
    if accesses.has(Action::Append) {
        let is_list = !accesses.has(Action::Write) && accesses.initial.bytes().is_empty();
        is_list.then(|| list_append_inference::infer(accesses, findings))?
    } else {
        (!accesses.has(Action::Modify)).then(|| register_inference::infer(accesses, findings))
    }
}

fn find_lost_update(key: &Key<'_>, findings: &mut Findings<'_>) {
    for reads in key.reads_by_version() {
        let mut updates = reads.iter().filter(|read| read.is_update);
        let (Some(one), Some(other)) = (updates.next(), updates.next()) else { continue };
        let sentence = |one, other, version: &str| {
            let name = printable(key.name);
            format!("T{one} and T{other} both read key {name} {version}, and both changed it.")
        };
        let kind = AnomalyKind::LostUpdate;
        match key.writer(one.version) {
            None => findings.report(kind, [one.txn, other.txn], |[one, other]| {
                sentence(one, other, "in its initial state")
            }),
            Some(writer) => {
                findings.report(kind, [one.txn, other.txn, writer], |[one, other, writer]| {
                    sentence(one, other, &format!("as T{writer} left it"))
                })
            }
        }
    }
}
