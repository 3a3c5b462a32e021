//! Judges transactions at a consistency level: infer first, search last.
//!
//! | step | files |
//! | --- | --- |
//! | infer versions and single-key anomalies | `inference`, `accesses_by_key`, `list_append_inference`, `register_inference` |
//! | derive the dependencies that these force | `dependencies` |
//! | find a shortest cycle of each kind | `cycles` |
//! | order the other writes, or prove that none fits | `commit_order_search`, `cdcl_order_solver`, `topological_order` |
//! | put a cycle or a refutation into words | `explain`, `precedence_edges` |
//!
//! As in Elle, `read-committed` allows a transaction to miss its own writes. Unlike Elle's,
//! `read-uncommitted` forbids reads that disagree on the order of committed elements.
//! `repeatable-read` is Adya's, which differs from `serializable` only in reads by predicates. From
//! `read-atomic` on, a transaction also has to see its predecessors in session order or in real
//! time, if the level has those.
//!
//! # Limits
//!
//! With thousands of transactions on cycles, an explanation may lack one kind of cycle. The verdict
//! still holds.

mod accesses_by_key;
mod anomaly;
mod cdcl_order_solver;
mod commit_order_search;
mod cycles;
mod dependencies;
mod explain;
mod graph;
mod inference;
mod list_append_inference;
mod precedence_edges;
mod register_inference;
mod single_key_anomalies;
mod topological_order;
mod version_order;

use std::cell::OnceCell;
use std::collections::BTreeSet;

use quorate_history::{Consistency, Isolation, OperationId, Precedence};

pub use anomaly::{Anomaly, AnomalyKind, Dependency, DependencyKind};
pub(crate) use explain::no_valid_order;

use crate::budget::{Budget, Options};
use crate::operation_intervals::Operation;
use crate::verdict::{Guarantee, Violation};
use commit_order_search::Solution;
use dependencies::Dependencies;
use inference::{Inference, infer};
use version_order::Status;

/// The search gets this many extra steps for each transaction, since it has to order the writes of
/// registers even where that is easy.
const STEPS_PER_TRANSACTION: u64 = 100;

/// The result for one level.
#[derive(Debug)]
pub(crate) enum Decision {
    /// The transactions that took effect, in an order of commits that the level allows.
    Holds(Vec<OperationId>),
    Refuted(Anomaly),
    /// The level was not decided, for this reason.
    Open(String),
}

/// Which levels imply which in one history.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Hierarchy {
    /// False if a client invokes an operation at the very time at which its last one completed.
    real_time_covers_sessions: bool,
}

impl Hierarchy {
    pub(crate) fn implies(self, level: Consistency, other: Consistency) -> bool {
        let orders = (level.precedence(), other.precedence());
        level.implies(other)
            && (self.real_time_covers_sessions
                || orders != (Precedence::RealTime, Precedence::Session))
    }
}

/// The transactions of a history, and all that was inferred about them.
pub(crate) struct Transactions<'o, 'a> {
    setup: &'o [&'o Operation<'a>],
    operations: &'o [&'o Operation<'a>],
    committed: (Inference<'a>, Dependencies),
    /// Under read uncommitted, a read does not show that its writer committed.
    uncommitted: OnceCell<(Inference<'a>, Dependencies)>,
}

fn with_graph(inference: Inference<'_>) -> (Inference<'_>, Dependencies) {
    let graph = Dependencies::of(&inference.observation);
    (inference, graph)
}

impl<'o, 'a> Transactions<'o, 'a> {
    /// The first `initial_writes` operations only give keys their initial values.
    pub(crate) fn new(operations: &'o [&'o Operation<'a>], initial_writes: usize) -> Self {
        let (setup, operations) = operations.split_at(initial_writes.min(operations.len()));
        let committed = with_graph(infer(setup, operations, Status::Unknown));
        Self { setup, operations, committed, uncommitted: OnceCell::new() }
    }

    /// Whether every read identifies the write that it returned.
    pub(crate) fn are_unambiguous(&self) -> bool {
        let Inference { observation, skipped_key, .. } = &self.committed.0;
        skipped_key.is_none() && observation.keys.iter().all(|key| key.ambiguous.is_empty())
    }

    /// The steps that a search gets on top of its limit.
    pub(crate) const fn allowance(&self) -> u64 {
        STEPS_PER_TRANSACTION * self.operations.len() as u64
    }

    pub(crate) fn hierarchy(&self) -> Hierarchy {
        let (Inference { observation, .. }, graph) = &self.committed;
        let mut sessions = graph.edges.iter().filter(|edge| edge.kind == DependencyKind::Process);
        let real_time_covers_sessions =
            sessions.all(|edge| observation.ended_before(edge.from, edge.to));
        Hierarchy { real_time_covers_sessions }
    }

    /// The anomalies that take no search: of each kind a smallest one. Sessions and real time are
    /// used only for levels that nothing else rules out.
    pub(crate) fn inferred_anomalies(&self, options: &Options<'_>) -> Vec<Anomaly> {
        let ((inference, graph), hierarchy) = (&self.committed, self.hierarchy());
        let mut anomalies = inference.anomalies.clone();
        for precedence in [Precedence::Unordered, Precedence::Session, Precedence::RealTime] {
            for kind in cycles::KINDS {
                let violates = Consistency::new(kind.0.forbidden_by(), precedence);
                let is_known =
                    anomalies.iter().any(|known| hierarchy.implies(violates, known.violates));
                if (precedence == Precedence::Unordered || !is_known)
                    && !options.is_out_of_time()
                    && let Some(edges) = cycles::shortest(graph, kind, precedence)
                {
                    let found = explain::cycle(&inference.observation, kind.0, &edges);
                    // The search without this precedence may have missed a cycle that needs none.
                    let violates = Consistency::new(violates.isolation(), found.precedence());
                    anomalies.push(Anomaly { violates, ..found });
                }
            }
        }
        anomalies
    }

    /// The edges of real time between these operations.
    pub(crate) fn real_time_between(&self, operations: &[OperationId]) -> Vec<Dependency> {
        let operations: BTreeSet<_> = operations.iter().collect();
        let all = self.committed.0.observation.transactions.iter();
        let named: Vec<_> = all.filter(|it| operations.contains(&it.id)).copied().collect();
        precedence_edges::all_of_real_time(&named)
    }

    pub(crate) fn decide(&self, level: Consistency, budget: &mut Budget<'_>) -> Decision {
        let weakest = level.isolation().min(Isolation::ReadCommitted);
        let (Inference { observation, anomalies, skipped_key }, graph) = match weakest {
            Isolation::ReadUncommitted => self.uncommitted.get_or_init(|| self.infer_uncommitted()),
            _ => &self.committed,
        };
        if let Some(anomaly) = anomalies.iter().find(|anomaly| level.implies(anomaly.violates)) {
            return Decision::Refuted(anomaly.clone());
        }
        let order = match commit_order_search::solve(observation, graph, level, budget) {
            Ok(Solution::Order(order)) => order,
            Ok(Solution::Core(core)) => {
                let hierarchy = self.hierarchy();
                let is_weaker = |other: Consistency| {
                    hierarchy.implies(level, other) && other.isolation() >= weakest
                };
                return Decision::Refuted(explain::refutation(
                    observation,
                    &core,
                    level,
                    is_weaker,
                    budget,
                ));
            }
            Err(limit) => return Decision::Open(limit.to_string()),
        };
        if let Some(key) = skipped_key {
            let what = "is neither a register nor a list of unique elements, and was not judged";
            return Decision::Open(format!("key {} {what}", accesses_by_key::printable(key)));
        }
        if matches!(level.isolation(), Isolation::ReadAtomic | Isolation::Causal)
            && !self.are_unambiguous()
        {
            return Decision::Open(format!(
                "{level} was not judged for values that are written twice"
            ));
        }
        let setup = self.setup.iter().map(|operation| operation.id);
        Decision::Holds(
            setup.chain(order.iter().map(|&txn| observation.transaction(txn).id)).collect(),
        )
    }

    fn infer_uncommitted(&self) -> (Inference<'a>, Dependencies) {
        let mut inference = infer(self.setup, self.operations, Status::Aborted);
        inference.anomalies.retain(|anomaly| anomaly.kind <= AnomalyKind::G0);
        for anomaly in &mut inference.anomalies {
            anomaly.violates = Consistency::new(Isolation::ReadUncommitted, Precedence::Unordered);
        }
        with_graph(inference)
    }
}

/// Decides strict serializability within a budget, which it extends by the allowance. Where values
/// were written twice it uses only that, and leaves the rest to the search of linearizability.
pub(crate) fn decide_strict(operations: &[&Operation<'_>], budget: &mut Budget<'_>) -> Decision {
    let transactions = Transactions::new(operations, 0);
    budget.extend(transactions.allowance());
    let steps = if transactions.are_unambiguous() { u64::MAX } else { transactions.allowance() };
    budget.attempt(steps, |budget| transactions.decide(Consistency::STRICT_SERIALIZABLE, budget)).0
}

impl Anomaly {
    /// The anomaly as the reason why a history does not keep a guarantee.
    pub(crate) fn violation(&self, guarantee: Guarantee) -> Violation {
        let sentence = self.summary.trim_end_matches('.');
        let message = format!("{}: {sentence}", self.name());
        Violation { guarantee, message, operations: self.operations.clone() }
    }
}
