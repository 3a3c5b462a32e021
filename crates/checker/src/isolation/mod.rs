//! Judges transactions, and single reads and writes, at a [`Consistency`] level.
//! `docs/concepts/transactions.md` defines the levels and the anomalies.
//!
//! ```
//! use quorate_checker::{Options, Verdict, isolation};
//! use quorate_history::{Consistency, History};
//!
//! let write_skew = "
//!     {:process 0, :type :invoke, :f :txn, :value [[:r :x nil] [:w :y 1]]}
//!     {:process 1, :type :invoke, :f :txn, :value [[:r :y nil] [:w :x 1]]}
//!     {:process 0, :type :ok, :f :txn, :value [[:r :x nil] [:w :y 1]]}
//!     {:process 1, :type :ok, :f :txn, :value [[:r :y nil] [:w :x 1]]}";
//! let history = History::read_any(write_skew.as_bytes(), None, "example").unwrap();
//! let at = |level| isolation::check(&history, level, &Options::default());
//! assert_eq!(at(Consistency::SNAPSHOT_ISOLATION).report.verdict, Verdict::Valid);
//! assert_eq!(at(Consistency::SERIALIZABLE).anomalies[0].name(), "G2-item");
//! ```

mod strongest_level_first;

use quorate_history::WorkloadKind::{CasRegister, ListAppend, RwRegister};
use quorate_history::{
    Certificate, Consistency, EventKind, History, KvOp, Model, Op, Precedence, Step,
};

use crate::budget::Options;
use crate::operation_intervals::Operations;
pub use crate::transactions::{Anomaly, AnomalyKind, Dependency, DependencyKind};
use crate::transactions::{Decision, Transactions};
use crate::verdict::{Guarantee, Report, Verdict};
use strongest_level_first::Levels;

/// The result of [`check`].
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct IsolationReport {
    /// The level that was asked for; its session form if it needs real time and the history has
    /// none.
    pub level: Consistency,
    /// The verdict at that level. `Valid` is proved by an order. If no anomaly was found and no
    /// order either, it is `Unknown`.
    pub report: Report,
    /// Of each kind of anomaly that the level forbids, the smallest example that was found; the
    /// gravest first.
    pub anomalies: Vec<Anomaly>,
    /// The same for the other kinds, which rule out only other levels.
    pub allowed: Vec<Anomaly>,
    /// The strongest levels that are proved to hold. None of them implies another.
    pub strongest: Vec<Consistency>,
    /// The strongest of the levels that were neither proved nor refuted.
    pub undecided: Vec<Consistency>,
    /// The evidence for the verdict, for `quorate_verifier::verify_at`: an order of commits, or the
    /// transactions of the first anomaly.
    pub certificate: Option<Certificate>,
}

/// Whether levels mean anything for a history: it has registers, texts or lists, and these stand
/// for nothing else.
#[must_use]
pub fn applies_to(history: &History) -> bool {
    history.model() != Model::Etcd
        && matches!(history.header().workload(), None | Some(CasRegister | ListAppend | RwRegister))
}

/// Whether a history is one of transactions, whose report should name anomalies at the default
/// level too.
#[must_use]
pub fn has_transactions(history: &History) -> bool {
    applies_to(history)
        && (matches!(history.header().workload(), Some(ListAppend | RwRegister))
            || has_txn_operation(history))
}

fn has_txn_operation(history: &History) -> bool {
    history.events().iter().any(|event| {
        matches!(
            event.kind,
            EventKind::Operation { step: Step::Invoke(Op::Kv(KvOp::Txn { .. })), .. }
        )
    })
}

/// Judges a history at a level, and finds the strongest levels that it keeps. The level has the
/// limits of `options`; all others together have them once more, and at most the usual number of
/// steps.
#[must_use]
pub fn check(history: &History, level: Consistency, options: &Options<'_>) -> IsolationReport {
    let is_judged = |level: &Consistency| {
        level.precedence() != Precedence::RealTime || history.header().has_real_time()
    };
    let level = if is_judged(&level) {
        level
    } else {
        Consistency::new(level.isolation(), Precedence::Session)
    };
    let reason = format!("{level} is a level of registers, lists and their transactions");
    let mut result = IsolationReport {
        level,
        report: Report {
            verdict: Verdict::Unknown { reason },
            operations: history.operations(),
            steps: 0,
        },
        anomalies: Vec::new(),
        allowed: Vec::new(),
        strongest: Vec::new(),
        undecided: Vec::new(),
        certificate: None,
    };
    if !applies_to(history) {
        return result;
    }
    let operations = Operations::of(history);
    let operations: Vec<_> = operations.0.iter().collect();
    let transactions = Transactions::new(&operations, history.initial_writes());
    let candidates =
        if has_transactions(history) { Consistency::DISTINCT } else { SINGLE_OPERATION_LEVELS };
    let candidates = candidates.iter().copied().filter(is_judged).collect();
    let levels = Levels::decide(history, &transactions, level, candidates, options);
    (result.anomalies, result.allowed) = levels.anomalies(level);
    result.strongest = levels.strongest(|decision| matches!(decision, Decision::Holds(_)));
    result.undecided = levels.strongest(|decision| matches!(decision, Decision::Open(_)));
    result.report.steps = levels.steps;
    (result.report.verdict, result.certificate) = if let Some(anomaly) = result.anomalies.first() {
        let guarantee = match level.is_strict() {
            true if has_txn_operation(history) => Guarantee::StrictSerializability,
            true => Guarantee::Linearizability,
            false => Guarantee::Consistency,
        };
        let operations = anomaly.operations.clone();
        (Verdict::Invalid(anomaly.violation(guarantee)), Some(Certificate::Invalid { operations }))
    } else {
        match levels.into_order(level) {
            Ok(order) => (Verdict::Valid, Some(Certificate::Valid { order })),
            Err(why) => (Verdict::Unknown { reason: format!("no anomaly found, but {why}") }, None),
        }
    };
    result
}

const SINGLE_OPERATION_LEVELS: &[Consistency] =
    &[Consistency::CAUSAL, Consistency::SEQUENTIAL, Consistency::LINEARIZABLE];
