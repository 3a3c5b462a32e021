//! Runs one schedule, and judges it.
//!
//! A run goes through its phases, and each phase after the faults has a
//! deadline. Invariants check every step; the checker judges the history at the end.

mod aim_watch;
mod aimed_ending;
mod altered_entries;
mod beyond_repair;
mod committed_log_as_watch;
mod corruption_phase;
mod deadline;
mod deadline_extensions;
mod earlier_releases;
mod engine_adapter;
mod history_annotations;
mod hung_disk;
mod intact_entries;
mod interventions;
mod last_copy;
mod lasting_faults;
pub mod live;
mod liveness;
pub(crate) mod measurements;
mod member_progress;
mod old_copies;
mod outsiders;
mod quiet_phases;
mod removed_members;
mod rollback;
mod rot_repair;
mod state_at_step;
mod steering;
mod tracing;
mod voided_read_lease;

use std::collections::BTreeMap;
use std::sync::Arc;

use quorate_checker::Verdict;
use quorate_engine::campaign::Case;
pub use quorate_engine::campaign::{Failure, FailureKind, RunOptions};
use quorate_engine::{
    Counters, Nanos, NodeConfig, NodeId, NoiseSeed, Stop, TraceHash, World, WorldConfig, WorldTime,
    campaign, panics, pulse, trace,
};
use quorate_history::History;
use quorate_oracle::consensus::Breach;
use quorate_oracle::symptom::Symptom;
use quorate_page::long_trace::PackedEvents;

use self::engine_adapter::Cluster;
pub use self::state_at_step::{rewind, rewind_steered};
pub(crate) use self::steering::Steering;
pub(crate) use self::tracing::Tracing;
use crate::check_exceptions::Exception;
use crate::check_names::find_check;
use crate::invariants::{self, Invariants, fault_model};
use crate::nodes::ClientCounts;
use crate::schedule::{self, Intervention, Only, Schedule};

/// A hundredth of the checker's default limit, which nearly all histories stay far below.
const QUICK_CHECK_STEPS: u64 = 10_000;

/// A finished run, with more detail than a [campaign's outcome](campaign::Outcome) has.
#[derive(Debug)]
pub struct Run {
    /// The run's failure, if it has one.
    pub failure: Option<Failure>,
    /// The hash of the run's steps. Two runs of one schedule must have the same.
    pub trace_hash: TraceHash,
    /// Steps taken.
    pub events: u64,
    /// The simulated time that the run took.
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
    /// The run's events, if `RunOptions::trace` is set.
    pub trace: Vec<trace::TraceEvent>,
    /// The events before those, if they were packed.
    pub(crate) earlier_events: PackedEvents,
    /// Which of the schedule's faults took effect.
    pub took_effect: Vec<bool>,
    /// The members that refused to start from their disks at the end, and why. That is a violation
    /// unless the disks were damaged.
    pub refusals: BTreeMap<NodeId, String>,
    leadership: measurements::Leadership,
}

impl From<Run> for campaign::Outcome {
    fn from(run: Run) -> campaign::Outcome {
        let mut outcome = campaign::Outcome::default();
        outcome.trace_hash = run.trace_hash;
        outcome.events = run.events;
        outcome.lived = run.lived;
        outcome.faults = campaign::owned_names(run.counters.faults());
        outcome.marks = campaign::owned_names(run.marks);
        outcome.operations = run.operations.invoked;
        outcome.empty = run.empty;
        outcome.took_effect = run.took_effect;
        outcome.trace = run.trace;
        outcome.earlier_events = run.earlier_events;
        outcome.set_failure(run.failure);
        // Finding these operations means judging again, and only the page of a traced run shows them.
        if !outcome.trace.is_empty()
            && outcome.failure.as_ref().is_some_and(|it| it.kind == FailureKind::History)
        {
            outcome.refuting = pulse::suspend(|| Failure::of_history(&run.history))
                .map(|it| it.1)
                .unwrap_or_default();
        }
        outcome.history = Some(run.history);
        outcome
    }
}

/// Runs a schedule.
///
/// # Errors
/// If the schedule is invalid, for example with a fault of an unknown member or a rate above one.
pub fn simulate(schedule: &Arc<Schedule>, options: RunOptions) -> Result<Run, String> {
    simulate_steered(schedule, &[], options)
}

/// Runs a schedule with interventions.
///
/// # Errors
/// If those or the schedule are invalid.
pub fn simulate_steered(
    plan: &Arc<Schedule>,
    interventions: &[Intervention],
    options: RunOptions,
) -> Result<Run, String> {
    simulate_tracing(plan, interventions, options.into())
}

pub(crate) fn simulate_tracing(
    plan: &Arc<Schedule>,
    interventions: &[Intervention],
    tracing: Tracing,
) -> Result<Run, String> {
    let mut world = build(plan, interventions, u64::MAX)?;
    let schedule = &Arc::clone(&world.system().schedule);
    let is_traced = !matches!(tracing, Tracing::Off);
    if is_traced {
        world.system_mut().tracing = tracing;
        world.record_trace();
    }
    let drilled = schedule.component_drills().run();
    let failure = match &drilled.failed {
        Some(drill) => Some(drill.failure.clone()),
        None => run_phases(&mut world),
    };
    // The checker takes longer for a longer run, and has its own limit.
    let mut outcome = pulse::suspend(|| into_outcome(world, failure, schedule));
    if let Some(drill) = &drilled.failed {
        outcome.events = drill.failure.step;
        outcome.lived = drill.failure.at.since(WorldTime::ZERO);
        outcome.history = drill.history(outcome.history.header());
        if is_traced {
            outcome.trace = drill.trace();
        }
    }
    outcome.marks.extend(drilled.marks);
    drilled.digests.into_iter().for_each(|digest| outcome.trace_hash.mix(digest));
    Ok(outcome)
}

fn run_phases(world: &mut World<Cluster>) -> Option<Failure> {
    let schedule = &Arc::clone(&world.system().schedule);
    judge_phases(world, schedule, |world| {
        interventions::run(world)?;
        let healed = WorldTime::ZERO + schedule.phases.heal_at;
        aimed_ending::run_until(world, healed)?;
        if let Some(missing) = liveness::run(world, schedule)? {
            if beyond_repair::explains(world) {
                world.mark(Exception::BeyondRepair.mark());
                return Ok(None);
            }
            return Ok(Some(liveness_failure(world.now().since(healed), missing)));
        }
        Cluster::check(world, invariants::ClusterEvent::End)?;
        if let Some(plan) = schedule.aftermath.rollback {
            let missing = rollback::run(world, plan)?;
            return Ok(missing.map(|it| liveness_failure(world.now().since(healed), it)));
        }
        let invariant = invariants::store::corruption_alarm::NAME;
        if !invariants::is_checked(&schedule.checks, invariant) {
            return Ok(None);
        }
        let unnoticed = corruption_phase::run(world, schedule)?;
        Ok(unnoticed.map(|symptom| from_breach(Breach { invariant, symptom: symptom.into() })))
    })
}

/// Runs `phases`, and turns whatever ends them early into a failure.
fn judge_phases(
    world: &mut World<Cluster>,
    schedule: &Schedule,
    phases: impl FnOnce(&mut World<Cluster>) -> Result<Option<Failure>, Stopped>,
) -> Option<Failure> {
    Failure::of_phase(world, from_breach, |world| match phases(world) {
        // The phases have checks of their own, after which they cannot go on.
        Err(Stop::Violation { violation, .. })
            if world.system().shared.phase.is_healed()
                && !invariants::is_checked(&schedule.checks, violation.invariant) =>
        {
            Ok(None)
        }
        Err(Stop::Violation { violation, .. })
            if voided_read_lease::explains(&violation, world, schedule) =>
        {
            world.mark(Exception::ReadLeaseVoidedByClock.mark());
            Ok(None)
        }
        ended => ended,
    })
}

/// Runs a schedule up to a time before `heal_at`, like [`simulate`] but without the final checks.
///
/// # Errors
/// If the schedule does not describe a world.
pub(crate) fn run_prefix(
    schedule: &Arc<Schedule>,
    until: WorldTime,
) -> Result<campaign::Outcome, String> {
    let mut world = build(schedule, &[], u64::MAX)?;
    let prefix = |world: &mut World<Cluster>| aimed_ending::run_until(world, until).map(|()| None);
    let failure = judge_phases(&mut world, schedule, prefix);
    let mut outcome = campaign::Outcome::of_world(&mut world, None);
    outcome.set_failure(failure);
    Ok(outcome)
}

/// The states of the member that meets the schedule's aim, if one does, and when that is.
pub(crate) fn meeting_of_aim(schedule: &Arc<Schedule>) -> Option<(Vec<String>, WorldTime)> {
    let mut world = build(schedule, &[], u64::MAX).ok()?;
    let healed = WorldTime::ZERO + schedule.phases.heal_at;
    let faults = |world: &mut World<Cluster>| aimed_ending::run_until(world, healed).map(|()| None);
    judge_phases(&mut world, schedule, faults);
    world.into_system().ending.map(|ending| (ending.states, ending.at))
}

fn from_breach(Breach { invariant, symptom }: Breach) -> Failure {
    let statement = invariants::statement(invariant);
    Failure::new(FailureKind::Invariant, invariant, statement, symptom.text)
        .in_case(Case::Named(symptom.case))
        .about(symptom.about)
}

fn build(
    schedule: &Arc<Schedule>,
    interventions: &[Intervention],
    max_steps: u64,
) -> Result<World<Cluster>, String> {
    schedule.check()?;
    for name in &schedule.checks.without {
        find_check(name).map_err(|error| error.to_string())?;
    }
    let members = schedule.cluster.member_nodes() as usize;
    let asked = schedule.clients.iter().flat_map(|client| &client.operations);
    if let Some(operation) =
        asked.filter(|it| !it.is_aimed()).find(|it| it.member.index() >= members)
    {
        return Err(format!("operation '{operation}' names a member that does not exist"));
    }
    let mut nodes = vec![NodeConfig::with_disk(); members];
    for (node, clock) in nodes.iter_mut().zip(&schedule.clocks) {
        (node.clock_offset, node.clock_drift) = (clock.offset, clock.drift);
    }
    let cluster = Cluster::new(Arc::clone(schedule), interventions);
    schedule::steering::check(schedule, interventions, cluster.nodes.len())?;
    let added = Vec::from_iter(cluster.steering.added_nodes());
    nodes.resize(cluster.nodes.len(), NodeConfig::diskless());
    let config = WorldConfig {
        noise_seed: NoiseSeed(schedule.noise_seed.0),
        nodes,
        network: schedule.network.clone(),
        disk: schedule.disk.clone(),
        event_budget: schedule.phases.event_budget.min(max_steps),
    };
    let mut world = World::with_faults(&config, cluster, &schedule.faults, false)?;
    for node in added {
        world.keep_down(node).expect("a node that has not started takes no step");
    }
    Ok(world)
}

/// Why a run ended early.
pub(super) type Stopped = Stop<Breach>;
/// The result of a phase: a description of what was missing at its deadline, if anything.
type PhaseResult = Result<Option<Symptom>, Stopped>;

fn liveness_failure(waited: Nanos, missing: Symptom) -> Failure {
    let statement = "once the faults are over, every member serves every kind of request, and all \
                     reach the same state, within a bound";
    let message = format!("{waited} after the heal, {missing}");
    Failure::new(FailureKind::Liveness, "Liveness", statement, message)
        .in_case(Case::Named(missing.case))
        .about(missing.about)
}

fn into_outcome(
    mut world: World<Cluster>,
    mut failure: Option<Failure>,
    schedule: &Schedule,
) -> Run {
    let mut marks = world.marks();
    for (mark, count) in world.system().shadow().exceptions.marks() {
        *marks.entry(mark).or_default() += count;
    }
    marks.append(&mut world.system().pairs.marks().collect());
    marks.extend(world.system().states_by_role.marks(schedule));
    let faults = world.injected_faults();
    let mut trace = world.take_events();
    tracing::name_clients_in_faults(&mut trace, &world.system().nodes);
    // A trace ends when its run does, even if it has skipped the last step.
    if let Some(last) = world.last_step()
        && trace.iter().rev().find_map(|event| event.step).is_some_and(|step| step < last.index)
    {
        let (time, kind) = (last.time.as_nanos(), trace::Kind::Run);
        trace.push(trace::TraceEvent::of_node(time, last.index, last.node.0, kind));
    }
    let (history, invariants);
    let mut outcome = Run {
        failure: None,
        trace_hash: world.trace_hash(),
        events: world.steps(),
        lived: world.now().since(WorldTime::ZERO),
        counters: *world.counters(),
        marks,
        operations: world.system().final_counts(),
        commits: world.system().shadow().committed.len() as u64,
        elections: world.system().shadow().elections,
        empty: None,
        trace,
        earlier_events: world.system_mut().tracing.take_packed(),
        took_effect: world.faults().map(|(_, took_effect)| took_effect).collect(),
        refusals: world.system().refusals.clone(),
        leadership: std::mem::take(&mut world.system_mut().leadership),
        history: {
            (history, invariants) = world.into_system().into_parts();
            history
        },
    };
    history_annotations::add_faults(&mut outcome.history, faults);
    history_annotations::name_clients(&mut outcome.history);
    outcome.empty = missed_floor(schedule, &outcome);
    // Without invariants, members may well panic long after the first wrong answer.
    let is_of_answers = schedule.checks.only == Some(Only::Answers);
    if is_of_answers || failure.as_ref().is_none_or(|it| it.kind == FailureKind::Liveness) {
        let judged =
            panics::catch_with_place(|| decide_history(&mut outcome, schedule, &invariants));
        let judged = judged.unwrap_or_else(|panic| Some(Failure::of_caught_panic(panic)));
        let judged = judged.map(|it| it.at(WorldTime::ZERO + outcome.lived, outcome.events));
        // An invalid history outranks a liveness failure, which outranks an undecided history.
        let is_decided = |it: &Failure| it.kind != FailureKind::Undecided;
        if failure.is_none() || judged.as_ref().is_some_and(is_decided) {
            failure = judged;
        }
    }
    if let Some((last, failure)) = outcome.trace.last_mut().zip(failure.as_ref()) {
        last.failure.clone_from(&failure.about);
    }
    outcome.failure = failure;
    outcome
}

/// Judges the history, with the help of the [log](committed_log_as_watch) if the checker cannot decide without.
fn decide_history(
    outcome: &mut Run,
    schedule: &Schedule,
    invariants: &Invariants,
) -> Option<Failure> {
    if is_quickly_shown_valid(outcome, invariants) {
        return None;
    }
    let judged = judge_history(outcome, schedule)?;
    if judged.kind != FailureKind::Undecided {
        return Some(judged);
    }
    outcome.marks.insert("history-judged-with-the-log", 1);
    let changes = invariants.committed_changes();
    outcome.history = committed_log_as_watch::append(&outcome.history, &changes, outcome.lived);
    history_annotations::name_clients(&mut outcome.history);
    judge_history(outcome, schedule)
}

/// A rare history takes the checker's search as long as hundreds of runs, but not with the log's help.
fn is_quickly_shown_valid(outcome: &Run, invariants: &Invariants) -> bool {
    let options = quorate_checker::Options { steps: QUICK_CHECK_STEPS, ..Default::default() };
    let check = |history: &History| quorate_checker::check(history, &options).verdict;
    match check(&outcome.history) {
        Verdict::Unknown { .. } => {
            let changes = invariants.committed_changes();
            check(&committed_log_as_watch::append(&outcome.history, &changes, outcome.lived))
                == Verdict::Valid
        }
        verdict => verdict == Verdict::Valid,
    }
}

fn judge_history(outcome: &mut Run, schedule: &Schedule) -> Option<Failure> {
    let first = Failure::of_history(&outcome.history)?.0;
    let jumps = fault_model::unnoticed_jumps(schedule).as_nanos();
    if jumps == 0 {
        return Some(first);
    }
    // The events keep their order, and the jumps may lie between any two of them.
    let (mut events, mut shift) = (outcome.history.events().to_vec(), 0);
    for same_time in events.chunk_by_mut(|one, next| one.time == next.time) {
        shift += jumps;
        same_time.iter_mut().for_each(|event| event.time.0 += shift);
    }
    let stretched = History::new(outcome.history.header().clone(), events);
    if let Some((other, _)) = Failure::of_history(&stretched.expect("only its times differ")) {
        // Only the first message has the true times.
        return Some(if other.violation == first.violation { first } else { other });
    }
    outcome.marks.insert(Exception::LeaseShortenedByClock.mark(), 1);
    None
}

fn missed_floor(schedule: &Schedule, outcome: &Run) -> Option<&'static str> {
    let floors = &schedule.floors;
    let before_heal = outcome.operations.ok.saturating_sub(outcome.operations.ok_after_heal);
    let can_recover = !outcome.marks.contains_key(Exception::BeyondRepair.mark());
    let after_heal = outcome.operations.ok_after_heal;
    [
        (outcome.commits < floors.commits, "commits"),
        (outcome.elections < floors.elections, "elections"),
        (before_heal < floors.operations, "operations"),
        (can_recover && after_heal < floors.operations_after_heal, "operations_after_heal"),
    ]
    .into_iter()
    .find_map(|(missed, floor)| missed.then_some(floor))
}
