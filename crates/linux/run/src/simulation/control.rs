//! The control of a campaign: a run in which the nodes lose all their data, which the user's check has
//! to notice.
//!
//! It has no faults, so that the workload is sure to have written something. The nodes start again as
//! they did at first, with `prepare` and their jobs. Otherwise they would fail for the lack of a schema,
//! and the check would never be asked.
//!
//! # Limits
//!
//! The control leaves some data alone: volumes that a client mounts too, the files of a cluster
//! file's nodes outside `{data}`, and nodes that only generate load. It tries only those commands
//! of a template that the first seed draws.

use quorate_base::{Cancellation, Error};
use quorate_engine::Nanos;
use quorate_engine::campaign::{FailureKind, Mark, MarkKind, Outcome};

use super::Simulation;
use super::agenda::Phase;
use super::context::RunResult;
use super::dispatch::Dispatcher;
use super::launch::{NEVER, SharedTurns, attempts, begin, cannot_begin};
use super::threads::on_own_thread;
use super::written_data::{has_data, targets};
use crate::findings::ControlResult;
use crate::plan::run_mode::Stage;
use crate::plan::{Plan, Protocol};
use crate::workloads::test_template::CommandKind;

/// The run looks so often whether its workload has begun.
const POLL_INTERVAL: Nanos = Nanos::from_millis(100);

/// When the data are destroyed: as late as possible, so that nothing writes them anew, and no request
/// fails only because its server is down.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum LossTime {
    /// Only the running workload and the nodes' assertions can notice it.
    Midway,
    /// The clients check what they have written when they are told to finish.
    BeforeFinish,
    /// The last reads or a last command follow.
    AfterRecovery,
}

/// Makes the control of a plan that starts the cluster.
pub(crate) fn run_control(mut plan: Plan) -> ControlResult {
    let time = LossTime::of(&plan);
    let length = plan.world.fault_time;
    plan.world.faults.clear();
    plan.triggers.clear();
    plan.actions.clear();
    plan.set_stalls(Vec::new());
    plan.machines.coverage = false;
    // The recovery includes a first start.
    plan.machines.recovery_timeout =
        plan.machines.recovery_timeout.max(plan.machines.start_timeout);
    if time == LossTime::Midway {
        plan.world.fault_time = length * 2;
    }
    // Without any settling, the run would go from the recovery right into its check.
    if time == LossTime::AfterRecovery || !plan.clients.has_history() {
        plan.settling.time = plan.settling.time.max(Nanos::from_millis(1));
    }
    let result = on_own_thread(move || {
        let turns = SharedTurns::default();
        attempts(&turns, |_| run_with_loss(begin(&plan, false, &turns)?, time, length))
    });
    result.map_err(cannot_begin).and_then(|result| result).unwrap_or_else(|error| {
        match Cancellation::current().is_due() {
            true => ControlResult::Interrupted,
            false => inconclusive(error.what.lines().next().unwrap_or_default()),
        }
    })
}

impl LossTime {
    fn of(plan: &Plan) -> LossTime {
        let clients = &plan.clients;
        let is_last = |path: &String| {
            matches!(CommandKind::of(path), Some(CommandKind::Eventually | CommandKind::Finally))
        };
        match clients.protocol {
            Protocol::Operations if clients.has_history() => LossTime::AfterRecovery,
            Protocol::Events if clients.has_history() => LossTime::BeforeFinish,
            _ if clients.has_own_check() => LossTime::AfterRecovery,
            _ if plan.criteria.check.is_some() || clients.template.iter().any(is_last) => {
                LossTime::AfterRecovery
            }
            _ if clients.template.is_empty() && clients.has_commands() => LossTime::BeforeFinish,
            _ => LossTime::Midway,
        }
    }
}

fn run_with_loss(
    mut run: Simulation<'_>,
    time: LossTime,
    length: Nanos,
) -> Result<ControlResult, Error> {
    let reached = go_to(&mut run, time, length);
    if reached.is_err() || run.state.phase == Phase::Over || run.supervisor.is_cancelled() {
        run.conclude(reached, None)?;
        return Ok(inconclusive("a run without faults ends before they can be destroyed"));
    }
    let had_data = has_data(&run.dispatcher().cx);
    run.last_stage = Stage::Checks;
    let ended = destroy_data(run.dispatcher()).and_then(|()| run.go_until(NEVER, &mut |_, _| {}));
    let phase = run.state.phase;
    let are_nodes_back = run.state.parts.nodes.late_one().is_none();
    Ok(match result_of(&run.conclude(ended, None)?.outcome, phase, are_nodes_back) {
        ControlResult::Missed if !had_data => ControlResult::NoData,
        result => result,
    })
}

fn go_to(run: &mut Simulation<'_>, time: LossTime, length: Nanos) -> RunResult {
    run.last_stage = if time == LossTime::AfterRecovery { Stage::Recovery } else { Stage::Faults };
    if time != LossTime::Midway {
        return run.go_until(NEVER, &mut |_, _| {});
    }
    while run.state.phase < Phase::Faults && !run.supervisor.is_cancelled() {
        run.go_until(run.state.kernel.now() + POLL_INTERVAL, &mut |_, _| {})?;
    }
    run.go_until(run.state.phases.timeline.began + length, &mut |_, _| {})
}

fn destroy_data(Dispatcher { mut cx, parts, phases }: Dispatcher<'_>) -> RunResult {
    // Only what is set aside from here on can hide the check's verdict.
    cx.checks.marks.values_mut().for_each(|count| *count = 0);
    // Unlike a client with a history, a command would not wait for the nodes.
    if cx.phase() == Phase::Settling && !parts.clients.are_recorded() {
        *cx.phase = Phase::Recovery;
        cx.checks.second_recovery = Some(cx.now());
    }
    let targets = targets(&cx);
    parts.nodes.start_without_data(&mut cx, &mut *parts.clients, &targets)?;
    phases.go_on_if_ready(&mut cx, parts)
}

/// `phase` is the one in which the run has ended.
fn result_of(outcome: &Outcome, phase: Phase, are_nodes_back: bool) -> ControlResult {
    let Some(failure) = &outcome.failure else {
        let mut reached = outcome.marks.iter().filter(|(_, count)| **count > 0);
        return match reached.any(|(key, _)| Mark::of_key(key).kind == MarkKind::KnownFailure) {
            true => inconclusive("that run has a known failure"),
            false => ControlResult::Missed,
        };
    };
    match failure.kind {
        FailureKind::Invariant | FailureKind::History => {
            ControlResult::Noticed(failure.violation.clone())
        }
        FailureKind::Undecided => inconclusive("the history of that run stays undecided"),
        _ if phase >= Phase::HealthChecks => ControlResult::Missed,
        // The clients or the check wait in vain for what is lost.
        FailureKind::Liveness if are_nodes_back => {
            ControlResult::Noticed(failure.violation.clone())
        }
        _ => inconclusive(&format!("without them, {}", failure.headline())),
    }
}

fn inconclusive(reason: &str) -> ControlResult {
    ControlResult::Inconclusive(reason.to_owned())
}
