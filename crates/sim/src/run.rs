//! One run: a schedule lived through, and judged.
//!
//! A run begins with the safety phase, in which faults strike. Then everything is healed, and in the
//! [liveness phase](liveness) the cluster has to become whole again within a bound. Invariants check every
//! step; the checker judges the history at the end.

mod altered;
mod backlog;
mod liveness;
mod quiet;
mod rewind;
mod space;
mod system;
mod told;

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;

use quorate_checker::{Options as CheckOptions, Verdict};
use quorate_history::History;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::consensus::Violation;
use crate::engine::{
    Counters, Nanos, NodeConfig, NodeId, NoiseSeed, ScheduledFault, Stop, TraceHash, World,
    WorldConfig, WorldTime,
};
use crate::invariants;
use crate::nodes::ClientCounts;
use crate::panics;
use crate::schedule::Schedule;

use self::rewind::Rewound;
pub use self::rewind::rewind;
use self::system::Cluster;

/// The records to keep of a run besides its verdict.
#[derive(Clone, Copy, Debug, Default)]
pub struct RunOptions {
    /// Keep a line for each step.
    pub trace: bool,
}

/// The outcome of a run.
#[derive(Debug)]
pub struct Outcome {
    /// The run's failure, if it has one.
    pub failure: Option<Failure>,
    /// The hash of the run's steps. Two runs of one schedule must have the same.
    pub trace_hash: TraceHash,
    /// Steps taken.
    pub events: u64,
    /// World time lived through.
    pub lived: Nanos,
    /// Faults that took effect.
    pub counters: Counters,
    /// The marks that the run reached, and how often.
    pub marks: BTreeMap<&'static str, u64>,
    /// The outcomes of the clients' operations.
    pub operations: ClientCounts,
    /// Entries committed.
    pub commits: u64,
    /// Elections won.
    pub elections: u64,
    /// The floor that the run missed, if any: such a run has tested too little to count.
    pub empty: Option<&'static str>,
    /// The history, as the clients saw it.
    pub history: History,
    /// A line for each step, if they were asked for.
    pub trace: Vec<Value>,
    /// Which of the schedule's faults took effect.
    pub took_effect: Vec<bool>,
    /// The members that were down at the end, since they refused what their disks held, and why.
    /// Without damage to their disks that is a violation.
    pub refusals: BTreeMap<NodeId, String>,
}

/// The failure of a run.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Failure {
    /// The kind of the failure.
    pub kind: FailureKind,
    /// The name of the invariant, or of the guarantee, that was violated.
    pub violation: String,
    /// The rule that should have held, in one sentence.
    pub statement: String,
    /// The observation that contradicts the rule.
    pub message: String,
    /// The time of the failure.
    pub at: WorldTime,
    /// The number of steps up to the failure.
    pub step: u64,
}

/// Kinds of failures.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum FailureKind {
    /// An invariant did not hold after a step.
    Invariant,
    /// The history is not one that the store may give its clients.
    History,
    /// The code panicked.
    Panic,
    /// The event budget was used up.
    Storm,
    /// The cluster did not become whole again.
    Liveness,
    /// The history could not be judged within the checker's limits.
    Undecided,
}

impl fmt::Display for Failure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {} (at {}, step {})", self.violation, self.message, self.at, self.step)
    }
}

/// Lives through a schedule.
///
/// # Errors
/// If the schedule does not describe a world: a fault of a member that there is not, a rate above
/// one, and the like. The text says which.
pub fn run(schedule: &Arc<Schedule>, options: RunOptions) -> Result<Outcome, String> {
    let mut world = build(schedule)?;
    if options.trace {
        world.record_trace();
    }
    let lived = panics::catch(|| run_to_the_end(&mut world, schedule));
    let failure = match lived {
        Ok(Ok(missing)) => missing.map(|missing| liveness_failure(&world, schedule, &missing)),
        Ok(Err(stop)) => Some(from_stop(&world, stop)),
        Err(panic) => Some(from_panic(panic, world.now(), world.steps())),
    };
    let failure = failure.or_else(|| {
        let looked = panics::catch(|| final_check(&world));
        looked.unwrap_or_else(|panic| Some(from_panic(panic, world.now(), world.steps())))
    });
    let failure = failure.or_else(|| {
        match panics::catch(|| altered::check_alteration(&mut world, schedule)) {
            Ok(Ok(missing)) => missing.map(|missing| alteration_failure(&world, missing)),
            Ok(Err(stop)) => Some(from_stop(&world, stop)),
            Err(panic) => Some(from_panic(panic, world.now(), world.steps())),
        }
    });
    Ok(into_outcome(world, failure, schedule))
}

/// The beginning of a run.
#[derive(Debug)]
pub(crate) struct Prefix {
    /// The failure up to then, if there was one.
    pub(crate) failure: Option<Failure>,
    /// Steps taken.
    pub(crate) events: u64,
    /// Which of the schedule's faults took effect by then.
    pub(crate) took_effect: Vec<bool>,
}

/// Runs a schedule up to a time before its heal. All goes as in a whole [`run`], but only the checks of each
/// step are made.
///
/// # Errors
/// If the schedule does not describe a world.
pub(crate) fn run_prefix(schedule: &Arc<Schedule>, until: WorldTime) -> Result<Prefix, String> {
    let mut world = build(schedule)?;
    let failure = match panics::catch(|| run_with_faults(&mut world, schedule, until)) {
        Ok(lived) => lived.err().map(|stop| from_stop(&world, stop)),
        Err(panic) => Some(from_panic(panic, world.now(), world.steps())),
    };
    let took_effect = world.faults().map(|(_, took_effect)| took_effect).collect();
    Ok(Prefix { failure, events: world.steps(), took_effect })
}

/// Runs a schedule until `rewound` has seen its step, or to the end.
fn run_until_rewound(schedule: &Arc<Schedule>, rewound: Rewound) -> Result<Rewound, String> {
    let mut world = build(schedule)?;
    world.system_mut().rewound = Some(rewound);
    // The caller already knows how the run ends.
    let _ = panics::catch(|| {
        if let Ok(None) = run_to_the_end(&mut world, schedule) {
            let _ = altered::check_alteration(&mut world, schedule);
        }
    });
    Ok(world.system_mut().rewound.take().expect("it was put there"))
}

fn from_violation(violation: Violation, at: WorldTime, step: u64) -> Failure {
    Failure {
        kind: FailureKind::Invariant,
        violation: violation.invariant.to_owned(),
        statement: invariants::statement(violation.invariant).to_owned(),
        message: violation.message,
        at,
        step,
    }
}

fn from_panic(panic: String, at: WorldTime, step: u64) -> Failure {
    Failure {
        kind: FailureKind::Panic,
        violation: "Panic".to_owned(),
        statement: "no input makes a member, a check or the simulator panic".to_owned(),
        message: panic,
        at,
        step,
    }
}

fn build(schedule: &Arc<Schedule>) -> Result<World<Cluster>, String> {
    schedule.check()?;
    let members = schedule.cluster.member_nodes() as usize;
    let asked = schedule.clients.iter().flat_map(|client| &client.operations);
    if let Some(operation) = asked.into_iter().find(|operation| operation.member.index() >= members)
    {
        return Err(format!("operation '{operation}' asks a member that there is not"));
    }
    let mut nodes = vec![NodeConfig::with_disk(); members];
    for (node, clock) in nodes.iter_mut().zip(&schedule.clocks) {
        (node.clock_offset, node.clock_drift) = (clock.offset, clock.drift);
    }
    let operators = usize::from(!schedule.operator.operations.is_empty());
    let clients = schedule.clients.len() + members;
    let others = operators + schedule.watchers.len() + schedule.lockers.len();
    nodes.resize(members + clients + others, NodeConfig::diskless());
    let config = WorldConfig {
        noise_seed: NoiseSeed(schedule.noise_seed.0),
        nodes,
        network: schedule.network.clone(),
        disk: schedule.disk.clone(),
        event_budget: schedule.phases.event_budget,
    };
    let system = Cluster::new(Arc::clone(schedule));
    let mut world = World::new(&config, system).map_err(|error| error.to_string())?;
    for fault in &schedule.faults {
        world.inject(fault.clone()).map_err(|error| error.to_string())?;
    }
    Ok(world)
}

/// Why a run ended before its time.
pub(super) type Stopped = Stop<Violation>;

fn run_to_the_end(
    world: &mut World<Cluster>,
    schedule: &Schedule,
) -> Result<Option<String>, Stopped> {
    run_with_faults(world, schedule, WorldTime::ZERO + schedule.phases.heal_at)?;
    liveness::run(world, schedule)
}

/// Runs the world up to a time, with the faults that begin until then.
fn run_with_faults(
    world: &mut World<Cluster>,
    schedule: &Schedule,
    until: WorldTime,
) -> Result<(), Stopped> {
    let mut faults: Vec<&ScheduledFault> =
        schedule.faults.iter().filter(|fault| fault.at <= until).collect();
    faults.sort_by_key(|fault| fault.at);
    for fault in faults {
        world.run_until(fault.at)?;
        let described = serde_json::to_value(fault).expect("a fault is data");
        world.system_mut().record_fault(fault.at, described);
    }
    world.run_until(until)
}

fn from_stop(world: &World<Cluster>, stop: Stopped) -> Failure {
    match stop {
        Stop::Violation { step, violation } => from_violation(violation, step.time, step.index),
        Stop::EventBudget { budget, at } => Failure {
            kind: FailureKind::Storm,
            violation: "EventBudget".to_owned(),
            statement: "a run ends within its event budget".to_owned(),
            message: format!("{budget} steps were not enough: a message storm or an endless loop"),
            at,
            step: world.steps(),
        },
    }
}

fn liveness_failure(world: &World<Cluster>, schedule: &Schedule, missing: &str) -> Failure {
    Failure {
        kind: FailureKind::Liveness,
        violation: "Liveness".to_owned(),
        statement: "once the faults are over, every member serves every kind of request, and \
                    all reach the same state, within a bound"
            .to_owned(),
        message: format!("after {} without faults, {missing}", schedule.phases.live_within),
        at: world.now(),
        step: world.steps(),
    }
}

fn alteration_failure(world: &World<Cluster>, message: String) -> Failure {
    Failure {
        kind: FailureKind::Invariant,
        violation: altered::NAME.to_owned(),
        statement: altered::STATEMENT.to_owned(),
        message,
        at: world.now(),
        step: world.steps(),
    }
}

fn into_outcome(
    mut world: World<Cluster>,
    failure: Option<Failure>,
    schedule: &Schedule,
) -> Outcome {
    let mut outcome = Outcome {
        failure,
        trace_hash: world.trace_hash(),
        events: world.steps(),
        lived: world.now().since(WorldTime::ZERO),
        counters: *world.counters(),
        marks: world.marks(),
        operations: world.system().counts().clone(),
        commits: world.system().invariants().commits(),
        elections: world.system().invariants().elections(),
        empty: None,
        trace: world.take_trace(),
        took_effect: world.faults().map(|(_, took_effect)| took_effect).collect(),
        refusals: world.system().refusals().clone(),
        history: world.into_system().into_history(),
    };
    outcome.empty = missed_floor(schedule, &outcome);
    if outcome.failure.as_ref().is_none_or(|failure| failure.kind == FailureKind::Liveness) {
        let end = (WorldTime::ZERO + outcome.lived, outcome.events);
        let judged = panics::catch(|| judge(&outcome));
        let judged = judged.unwrap_or_else(|panic| Some(from_panic(panic, end.0, end.1)));
        // A wrong answer weighs more than a late one, and a late one more than an undecided history.
        let undecided = |failure: &Failure| failure.kind == FailureKind::Undecided;
        if outcome.failure.is_none() || judged.as_ref().is_some_and(|failure| !undecided(failure)) {
            outcome.failure = judged.or(outcome.failure);
        }
    }
    outcome
}

fn missed_floor(schedule: &Schedule, outcome: &Outcome) -> Option<&'static str> {
    let floors = &schedule.floors;
    let before_heal = outcome.operations.ok.saturating_sub(outcome.operations.ok_after_heal);
    [
        (outcome.commits < floors.commits, "commits"),
        (outcome.elections < floors.elections, "elections"),
        (before_heal < floors.operations, "operations"),
        (outcome.operations.ok_after_heal < floors.operations_after_heal, "operations_after_heal"),
    ]
    .into_iter()
    .find_map(|(missed, floor)| missed.then_some(floor))
}

/// Checks the invariants that need full scans, too dear for every step.
fn final_check(world: &World<Cluster>) -> Option<Failure> {
    let violation = world.system().invariants().at_end(&world.view()).err()?;
    Some(from_violation(violation, world.now(), world.steps()))
}

/// Judges the clients' history.
fn judge(outcome: &Outcome) -> Option<Failure> {
    let report = quorate_checker::check(&outcome.history, &CheckOptions::default());
    let (kind, violation, message) = match report.verdict {
        Verdict::Valid => return None,
        Verdict::Invalid(finding) => {
            (FailureKind::History, finding.guarantee.to_string(), finding.message)
        }
        Verdict::Unknown { reason } => {
            (FailureKind::Undecided, "UndecidedHistory".to_owned(), reason)
        }
    };
    Some(Failure {
        kind,
        violation,
        statement: "the clients' history is one that a single, correct store may give".to_owned(),
        message,
        at: WorldTime::ZERO + outcome.lived,
        step: outcome.events,
    })
}
