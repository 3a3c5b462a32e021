//! The edges of sessions and of real time that a refutation rests on. They may lie outside its
//! cycle: where a client's two writes have no other order, the cycle shows only that a read missed
//! the later one.

use quorate_history::{ClientId, Precedence};

use super::anomaly::{Anomaly, AnomalyKind, Dependency, DependencyKind};
use super::dependencies::Dependencies;
use super::version_order::{Observation, Status, Transaction};

/// Adds to an anomaly the edges of its level's precedence without which `few` would have a valid
/// order. `refutes` returns `None` at a limit; the edges then include some that are not needed.
pub(super) fn add_needed(
    anomaly: &mut Anomaly,
    few: &Observation<'_>,
    refutes: impl FnMut(&Observation<'_>) -> Option<bool>,
) {
    let precedence = anomaly.violates.precedence();
    let mut loose = few.clone();
    loosen(&mut loose, precedence, refutes);
    anomaly.premises = match precedence {
        Precedence::Unordered => Vec::new(),
        Precedence::Session => {
            let edges = Dependencies::of(&loose).edges.into_iter();
            let sessions = edges.filter(|edge| edge.kind == DependencyKind::Process);
            sessions
                .map(|it| of_session(few.transaction(it.from), few.transaction(it.to)))
                .collect()
        }
        Precedence::RealTime => all_of_real_time(&loose.transactions),
    };
    // These kinds of cycles are named by their anti-dependencies alone, so a premise can take the
    // place of any other edge between the same transactions.
    let is_named_by_rw = anomaly.kind >= AnomalyKind::GSingle;
    for edge in &mut anomaly.cycle {
        let is_replaceable = edge.kind >= DependencyKind::Process
            || is_named_by_rw && edge.kind != DependencyKind::ReadWrite;
        let parallel =
            anomaly.premises.iter().position(|it| (it.from, it.to) == (edge.from, edge.to));
        if let Some(position) = parallel.filter(|_| is_replaceable) {
            *edge = anomaly.premises.remove(position);
        }
    }
}

/// Takes each transaction out of its session, or lets it complete later, as long as there is still
/// no valid order.
fn loosen(
    few: &mut Observation<'_>,
    precedence: Precedence,
    mut refutes: impl FnMut(&Observation<'_>) -> Option<bool>,
) {
    for txn in 0..few.transactions.len() {
        loop {
            let before = few.transactions[txn];
            let own_client = ClientId(u64::MAX - txn as u64);
            let next = few.transactions.partition_point(|it| it.invoked <= before.completed);
            few.transactions[txn] = match (precedence, few.transactions.get(next)) {
                (Precedence::Session, _) if before.client != own_client => {
                    Transaction { client: own_client, ..before }
                }
                (Precedence::RealTime, Some(next)) => {
                    Transaction { completed: next.invoked, ..before }
                }
                _ => break,
            };
            let is_refuted = refutes(few);
            if is_refuted != Some(true) {
                few.transactions[txn] = before;
            }
            match is_refuted {
                Some(true) => {}
                Some(false) => break,
                None => return,
            }
        }
    }
}

/// The edges of real time between transactions, without those that follow from two others.
pub(super) fn all_of_real_time(transactions: &[Transaction]) -> Vec<Dependency> {
    let mut committed: Vec<_> =
        transactions.iter().filter(|it| it.status == Status::Committed).collect();
    committed.sort_by_key(|it| it.completed);
    let mut edges = Vec::new();
    for second in transactions.iter().filter(|it| it.status != Status::Aborted) {
        let earlier = &committed[..committed.partition_point(|it| it.completed < second.invoked)];
        let mut latest_invocation = 0;
        for first in earlier.iter().rev() {
            if first.completed < latest_invocation {
                break;
            }
            latest_invocation = latest_invocation.max(first.invoked);
            edges.push(of_real_time(first, second));
        }
    }
    edges
}

pub(super) fn of_session(first: &Transaction, second: &Transaction) -> Dependency {
    let (from, to) = (first.id, second.id);
    let sentence = format!("Client {} ran T{from} before T{to}.", first.client);
    Dependency { from, to, kind: DependencyKind::Process, key: None, sentence }
}

pub(super) fn of_real_time(first: &Transaction, second: &Transaction) -> Dependency {
    let (from, to) = (first.id, second.id);
    let sentence = format!("T{from} completed before T{to} began.");
    Dependency { from, to, kind: DependencyKind::RealTime, key: None, sentence }
}
