//! Computes a run's figures, and checks its availability as Maelstrom does.

use std::collections::BTreeMap;

use quorate_checker::SetFigures;
use quorate_engine::campaign::{Case, Failure, FailureKind, Outcome};
use quorate_engine::{Count, WorldTime};

use crate::workloads::maelstrom::RunFigures;

/// The violation of a run in which too few operations have succeeded.
pub(crate) const UNAVAILABLE: &str = "Unavailable";
const NEVER_SERVED: &str = "a kind of operation never succeeded, and nodes were stopped";
/// Swaps of a correct register may all fail by chance, but not more than this many.
const MAX_REFUSALS: u64 = 200;
/// The quantiles of [`RunFigures::stable_latencies_ms`], in percent.
const QUANTILES: [usize; 5] = [0, 50, 95, 99, 100];

/// What became of the operations of one name.
#[derive(Clone, Debug, Default)]
pub(super) struct OperationCounts {
    pub(super) invoked: u64,
    pub(super) ok: u64,
    pub(super) failed: u64,
    /// Those that have failed by the rules of a register.
    pub(super) refusals: u64,
    pub(super) last_error: String,
}

#[derive(Clone, Copy, Debug, Default)]
pub(super) struct MessageCounts {
    pub(super) clients: u64,
    pub(super) servers: u64,
}

/// The figures of a run. It fails if less than `required_ppm` of its operations have succeeded.
pub(super) fn conclude(
    required_ppm: Option<u32>,
    counts: &BTreeMap<String, OperationCounts>,
    messages: MessageCounts,
    outcome: &mut Outcome,
) -> RunFigures {
    let sum = |count: fn(&OperationCounts) -> u64| counts.values().map(count).sum();
    let latencies = outcome.history.as_ref().and_then(SetFigures::of).map(|it| it.stable_latencies);
    let figures = RunFigures {
        operations: sum(|it| it.invoked),
        ok: sum(|it| it.ok),
        failed: sum(|it| it.failed),
        client_messages: messages.clients,
        server_messages: messages.servers,
        stable_latencies_ms: latencies.filter(|all| !all.is_empty()).map(|all| {
            QUANTILES.map(|it| all[(all.len() * it / 100).min(all.len() - 1)].as_millis() as u64)
        }),
    };
    let mut unserved =
        counts.iter().find(|(_, it)| it.ok == 0 && !(1..=MAX_REFUSALS).contains(&it.refusals));
    // Nodes may have been stopped for nearly all of the run.
    let stops = [Count::Crash, Count::PowerLoss, Count::Pause];
    if unserved.take_if(|_| stops.iter().any(|it| outcome.faults.contains_key(it.name()))).is_some()
    {
        outcome.empty.get_or_insert(NEVER_SERVED);
    }
    if outcome.failure.as_ref().is_none_or(|failure| failure.kind == FailureKind::Undecided)
        && let Some(failure) = check_availability(required_ppm, counts, unserved, &figures)
    {
        let failure = failure.at(WorldTime::ZERO + outcome.lived, outcome.events);
        outcome.set_failure(Some(failure.in_case(Case::Any)));
    }
    figures
}

fn check_availability(
    required_ppm: Option<u32>,
    counts: &BTreeMap<String, OperationCounts>,
    unserved: Option<(&String, &OperationCounts)>,
    &RunFigures { operations, ok, .. }: &RunFigures,
) -> Option<Failure> {
    let failure = |statement: &str, what: String, counts: &OperationCounts| {
        let message = format!("{what}\n  An error came from {}", counts.last_error);
        Failure::new(FailureKind::Liveness, UNAVAILABLE, statement, message)
    };
    if let Some((name, counts)) = unserved {
        let what = format!("no {name} has succeeded, of {}", counts.invoked);
        return Some(failure("each kind of operation succeeds at least once", what, counts));
    }
    let ppm = required_ppm.filter(|ppm| ok * 1_000_000 < operations * u64::from(*ppm))?;
    let statement = format!("at least {} % of the operations succeed", f64::from(ppm) / 1e4);
    let worst = counts.values().max_by_key(|counts| counts.invoked - counts.ok)?;
    Some(failure(&statement, format!("only {ok} of {operations} operations have succeeded"), worst))
}
