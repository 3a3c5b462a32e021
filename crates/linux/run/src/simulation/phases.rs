//! How each phase of a run leads to the next, and why a run fails that stays in one for too long.

use quorate_engine::{Nanos, WorldTime};
use quorate_linux::kernel::JobId;
use quorate_linux::machine_settings::Moment;

use super::agenda::{Phase, ScheduledEvent, ServiceEvent};
use super::clients::Report;
use super::context::{Context, RunResult};
use super::jobs::Role;
use super::lifecycle::{Lifecycle, deadlock};
use super::parts::Parts;
use super::timeline::Timeline;
use super::{first_start, written_data};
use crate::failures::early_exit::{EarlyExit, Symptom, Timeout};
use crate::plan::Replacement;

/// A server mostly listens before it has made its files.
const PAUSE_BEFORE_SETUP: Nanos = Nanos::from_millis(200);
/// At Antithesis a template waits for `setup_complete`. Here an image need not call it, so the
/// template waits only this long after all services are ready.
const MAX_WAIT_FOR_SETUP: Nanos = Nanos::from_secs(60);

#[derive(Clone)]
pub(super) struct Phases {
    pub(super) lifecycle: Box<dyn Lifecycle>,
    pub(super) timeline: Timeline,
    /// When the faults have ended.
    pub(super) healed: WorldTime,
    /// When a template in an image stops waiting for `setup_complete`.
    setup_deadline: Option<WorldTime>,
    /// Whether the plan's time is over, and the phase of the faults lasts only for an upgrade.
    is_in_overtime: bool,
}

impl Phases {
    pub(super) fn new(lifecycle: Box<dyn Lifecycle>) -> Phases {
        Phases {
            lifecycle,
            timeline: Timeline::new(),
            healed: WorldTime::ZERO,
            setup_deadline: None,
            is_in_overtime: false,
        }
    }

    /// Acts on what the clients report.
    pub(super) fn follow(
        &mut self,
        cx: &mut Context<'_>,
        parts: &mut Parts,
        report: Report,
    ) -> RunResult {
        match report {
            Report::Nothing => Ok(()),
            Report::WarmedUp => self.begin_faults(cx, parts),
            Report::RoundDone => self.end_round(cx, parts),
            Report::NodeAnswered(node) => {
                parts.nodes.set_serving(node);
                self.go_on_if_ready(cx, parts)
            }
            Report::Delivered(node) => parts.reach(cx, node, |it| it.is_for(Moment::Receive)),
        }
    }

    /// The time of a phase is over. The run may have left it long ago.
    pub(super) fn handle_end_of(
        &mut self,
        cx: &mut Context<'_>,
        parts: &mut Parts,
        ended: Phase,
    ) -> RunResult {
        // The wait for the setup and the last health checks have times of their own.
        if self.setup_deadline.is_some_and(|it| it.saturating_add(PAUSE_BEFORE_SETUP) >= cx.now())
            && ended == Phase::Starting
        {
            cx.after(MAX_WAIT_FOR_SETUP, ScheduledEvent::EndOf(ended));
            return Ok(());
        } else if cx.phase() == Phase::HealthChecks && ended != Phase::HealthChecks {
            return Ok(());
        }
        if let Some(more) = extension(cx, parts, ended) {
            cx.after(more, ScheduledEvent::EndOf(ended));
            return Ok(());
        }
        // At Antithesis the test begins when any program has called `setup_complete`.
        if (ended, cx.phase()) == (Phase::Starting, Phase::WarmUp)
            && parts.nodes.is_set_up()
            && let Some(report) = parts.clients.skip_entrypoints(cx)?
        {
            cx.after(cx.plan.machines.start_timeout, ScheduledEvent::EndOf(ended));
            return self.follow(cx, parts, report);
        }
        let is_overdue = match ended {
            Phase::Recovery if cx.plan.settling.time > Nanos::ZERO => cx.phase() <= Phase::Recovery,
            Phase::Recovery | Phase::LastReads | Phase::HealthChecks => true,
            _ => false,
        };
        match (ended, cx.phase(), parts.clients.programs_mut()) {
            (Phase::Starting, Phase::Starting | Phase::Setup, _) => Err(not_ready(cx, parts)),
            (Phase::Starting, Phase::WarmUp, None) => Err(not_ready(cx, parts)),
            (Phase::WarmUp, Phase::WarmUp, _) => self.begin_faults(cx, parts),
            (Phase::Settling, Phase::Settling, _) => self.begin_last_reads(cx, parts),
            _ if is_overdue && parts.nodes.has_lost_one() => {
                *cx.phase = Phase::Over;
                Ok(())
            }
            (Phase::LastReads, Phase::LastReads, Some(programs))
                if !programs.has_waiting_client() =>
            {
                programs.end_visits();
                cx.after(cx.plan.machines.recovery_timeout, ScheduledEvent::EndOf(ended));
                Ok(())
            }
            _ if is_overdue => Err(no_recovery(cx, parts)),
            _ => Ok(()),
        }
    }

    /// A node may have become ready.
    pub(super) fn go_on_if_ready(&mut self, cx: &mut Context<'_>, parts: &mut Parts) -> RunResult {
        parts.nodes.look_at_services(cx, &mut *parts.clients)?;
        let are_ready = parts.nodes.late_one().is_none();
        match cx.phase() {
            Phase::HealthChecks if are_ready => {
                *cx.phase = Phase::Over;
                self.lifecycle.end_health_checks(cx, &parts.nodes);
                Ok(())
            }
            Phase::Starting if are_ready && !self.waits_for_setup(cx, parts) => {
                *cx.phase = Phase::Setup;
                cx.after(PAUSE_BEFORE_SETUP, ScheduledEvent::Setup);
                Ok(())
            }
            Phase::Recovery if parts.clients.wait_only_for_nodes(cx) => self.end_round(cx, parts),
            _ => Ok(()),
        }
    }

    /// Whether the run still waits for `setup_complete`, although all nodes are ready.
    fn waits_for_setup(&mut self, cx: &mut Context<'_>, parts: &Parts) -> bool {
        if cx.plan.clients.template_nodes.is_empty() || parts.nodes.is_set_up() {
            return false;
        }
        let deadline = *self.setup_deadline.get_or_insert_with(|| {
            cx.after(MAX_WAIT_FOR_SETUP, ServiceEvent::Look);
            cx.now() + MAX_WAIT_FOR_SETUP
        });
        cx.now() < deadline
    }

    pub(super) fn begin_setup(&mut self, cx: &mut Context<'_>, parts: &mut Parts) -> RunResult {
        // The pause before the setup is still a part of the start.
        if cx.checks.interruption.is_some() && parts.nodes.late_one().is_some() {
            *cx.phase = Phase::Starting;
            return Ok(());
        }
        first_start::end(cx, parts)?;
        written_data::note_start(cx, &parts.nodes);
        match &cx.plan.workload.setup {
            Some(command) => {
                cx.start_job(cx.plan.machine_of_checks(), Role::Setup, command, 0).map(drop)
            }
            None => self.begin_warm_up(cx, parts),
        }
    }

    /// A job has called `setup_complete`, and may go on running. A node speaks for all nodes, and
    /// any other job for itself.
    pub(super) fn complete_setup(
        &mut self,
        cx: &mut Context<'_>,
        parts: &mut Parts,
        job: JobId,
    ) -> RunResult {
        match (cx.jobs.get_mut(job).map(|job| &mut job.role), parts.clients.drivers_mut()) {
            (Some(Role::Setup), _) => self.begin_warm_up(cx, parts),
            (Some(Role::Entrypoint { is_ready }), Some(drivers)) => {
                *is_ready = true;
                let report = drivers.run_first_command(cx)?;
                self.follow(cx, parts, report)
            }
            _ => {
                if let Some((node, _)) = cx.jobs.program_of(job) {
                    parts.nodes.note_setup_by(node);
                }
                parts.nodes.complete_setup();
                self.go_on_if_ready(cx, parts)
            }
        }
    }

    pub(super) fn begin_warm_up(&mut self, cx: &mut Context<'_>, parts: &mut Parts) -> RunResult {
        if cx.phase() != Phase::Setup {
            return Ok(());
        }
        *cx.phase = Phase::WarmUp;
        // A real cluster has usually run for a while before its first fault.
        if !cx.plan.machines.strict_disks {
            cx.plan.node_ids().for_each(|node| cx.kernel.storage[node.index()].write_back());
        }
        let report = parts.clients.warm_up(cx)?;
        self.follow(cx, parts, report)
    }

    fn begin_faults(&mut self, cx: &mut Context<'_>, parts: &mut Parts) -> RunResult {
        self.lifecycle.begin_faults(cx);
        cx.note(|| {
            "nodes and clients are ready: the times in the repro file count from here".to_owned()
        });
        self.timeline.begin(cx);
        parts.clients.begin_faults(cx)
    }

    /// No plan can know how long an upgrade takes, and the clients have to work through all of it.
    /// Nothing changes at this time then, so a fork can branch off later, and add faults there.
    pub(super) fn handle_end_of_plan(
        &mut self,
        cx: &mut Context<'_>,
        parts: &mut Parts,
    ) -> RunResult {
        let has_steps_left = cx.kernel.world.steps < self.timeline.last_step();
        self.is_in_overtime = has_steps_left && parts.actions.is_rollout_advancing(cx);
        if self.is_in_overtime { Ok(()) } else { self.end_faults(cx, parts) }
    }

    pub(super) fn end_overtime(&mut self, cx: &mut Context<'_>, parts: &mut Parts) -> RunResult {
        if self.is_in_overtime { self.handle_end_of_plan(cx, parts) } else { Ok(()) }
    }

    fn end_faults(&mut self, cx: &mut Context<'_>, parts: &mut Parts) -> RunResult {
        self.timeline.end();
        cx.supervisor.breakpoints().stalls.end();
        if !self.lifecycle.end_faults(cx) {
            return Ok(());
        }
        *cx.phase = Phase::Healed;
        self.healed = cx.now();
        cx.kernel.world.features.is_healed = true;
        parts.clients.end_faults(cx);
        cx.after(cx.plan.machines.recovery_timeout, ScheduledEvent::EndOf(Phase::Recovery));
        parts.nodes.check_services_again(cx);
        parts.faults.heal(cx, &mut parts.nodes, &mut *parts.clients)?;
        self.shorten_recovery(cx, parts);
        Ok(())
    }

    /// The other nodes may depend on a lost one, so the run does not wait long for them.
    pub(super) fn shorten_recovery(&self, cx: &mut Context<'_>, parts: &Parts) {
        if cx.phase() >= Phase::Healed && parts.nodes.has_lost_one() {
            let timeout = cx.plan.machines.recovery_timeout.as_nanos();
            cx.after(Nanos::from_nanos(timeout / 10), ScheduledEvent::EndOf(Phase::LastReads));
        }
    }

    /// Begins the recovery once the faults and all procedures are over.
    pub(super) fn recover_after_procedures(
        &mut self,
        cx: &mut Context<'_>,
        parts: &mut Parts,
    ) -> RunResult {
        if cx.phase() != Phase::Healed || parts.actions.procedure_under_way(cx.plan).is_some() {
            return Ok(());
        }
        *cx.phase = Phase::Recovery;
        let report = parts.clients.begin_recovery(cx);
        self.follow(cx, parts, report)
    }

    /// All clients have done what the phase asks of them.
    fn end_round(&mut self, cx: &mut Context<'_>, parts: &mut Parts) -> RunResult {
        let are_programs = parts.clients.programs_mut().is_some();
        let settle = cx.plan.settling.time;
        match cx.phase() {
            // No client's request has shown that the nodes are back, so the run waits for them.
            Phase::Recovery if !are_programs && parts.nodes.late_one().is_some() => {}
            // Nothing is promised of a cluster that has lost a node.
            Phase::Recovery | Phase::LastReads if parts.nodes.has_lost_one() => {
                *cx.phase = Phase::Over;
            }
            // A failing run is repeated several times, and settling can be half of each.
            Phase::Recovery if settle > Nanos::ZERO && are_programs && has_failed_already(cx) => {
                *cx.phase = Phase::Over;
            }
            Phase::Recovery if settle > Nanos::ZERO => {
                *cx.phase = Phase::Settling;
                cx.note(|| format!("the cluster is left alone for {settle}"));
                cx.after(settle, ScheduledEvent::EndOf(Phase::Settling));
            }
            Phase::Recovery if !are_programs => {
                *cx.phase = Phase::LastReads;
                let report = parts.clients.begin_last_reads(cx)?;
                self.follow(cx, parts, report)?;
            }
            Phase::Recovery | Phase::LastReads => self.begin_check(cx, parts)?,
            _ => {}
        }
        Ok(())
    }

    fn begin_last_reads(&mut self, cx: &mut Context<'_>, parts: &mut Parts) -> RunResult {
        *cx.phase = Phase::LastReads;
        cx.after(cx.plan.machines.recovery_timeout, ScheduledEvent::EndOf(Phase::LastReads));
        if parts.nodes.has_lost_one() {
            return self.end_round(cx, parts);
        }
        let report = parts.clients.begin_last_reads(cx)?;
        self.follow(cx, parts, report)
    }

    fn begin_check(&mut self, cx: &mut Context<'_>, parts: &mut Parts) -> RunResult {
        parts.nodes.require_servers(cx)?;
        parts.nodes.note_ended_listeners(cx);
        let Some(command) = &cx.plan.criteria.check else { return self.finish(cx, parts) };
        *cx.phase = Phase::Check;
        cx.kernel.end_confinement(cx.plan.machine_of_checks());
        cx.start_job(cx.plan.machine_of_checks(), Role::Check, command, 0).map(drop)
    }

    /// The front end has seen the run pass.
    pub(super) fn end_early(&mut self, cx: &mut Context<'_>) {
        *cx.phase = Phase::Over;
        self.healed = cx.now();
    }

    /// The plan's `check` has succeeded.
    pub(super) fn end_check(&mut self, cx: &mut Context<'_>, parts: &mut Parts) -> RunResult {
        cx.checks.has_checked = true;
        self.finish(cx, parts)
    }

    fn finish(&mut self, cx: &mut Context<'_>, parts: &mut Parts) -> RunResult {
        self.lifecycle.finish(cx, &mut parts.nodes);
        if cx.phase() == Phase::Over { Ok(()) } else { self.go_on_if_ready(cx, parts) }
    }
}

/// Whether the clients have had a wrong answer, which no settling can put right. Only a plain model can
/// tell that early: a workload's checker may miss an element that the last reads would still return.
fn has_failed_already(cx: &Context<'_>) -> bool {
    cx.plan.settling.only_if_valid && cx.plan.clients.workload.is_none() && cx.history.is_invalid()
}

/// How much longer a phase may take whose usual time is over. A template's commands have a time of
/// their own, but nodes and procedures do not get more by it. After a known failure of a node, and
/// with each step of an upgrade, the usual time begins anew. So it does after the control's loss.
fn extension(cx: &Context<'_>, parts: &Parts, ended: Phase) -> Option<Nanos> {
    let Parts { nodes, clients, .. } = parts;
    let usual = match ended {
        _ if nodes.has_lost_one() => return None,
        Phase::Starting if cx.phase() < Phase::Faults => cx.plan.machines.start_timeout,
        Phase::Recovery | Phase::LastReads => cx.plan.machines.recovery_timeout,
        Phase::Settling => cx.plan.settling.time,
        _ => return None,
    };
    let is_cluster_late = cx.phase() == Phase::Healed || nodes.late_one().is_some();
    let for_commands =
        clients.deadline(cx).filter(|_| !is_cluster_late && ended != Phase::Settling);
    let after_restart = nodes.last_known_restart().map(|time| time.saturating_add(usual));
    let after_step =
        parts.actions.last_progress_of_rollout().map(|time| time.saturating_add(usual));
    let interruption = cx.checks.interruption.as_ref().filter(|_| ended == Phase::Starting);
    let after_interruption = interruption.map(|it| it.ends.saturating_add(start_timeout(cx)));
    let second_recovery = cx.checks.second_recovery.filter(|_| ended == Phase::Recovery);
    let after_loss = second_recovery.map(|time| time.saturating_add(usual));
    let end =
        for_commands.max(after_restart).max(after_step).max(after_interruption).max(after_loss)?;
    (end > cx.now()).then(|| end.since(cx.now()).min(usual))
}

/// What follows an interrupted start is both a start and a recovery.
fn start_timeout(cx: &Context<'_>) -> Nanos {
    let machines = &cx.plan.machines;
    match cx.checks.interruption {
        Some(_) => machines.start_timeout.max(machines.recovery_timeout),
        None => machines.start_timeout,
    }
}

fn not_ready(cx: &Context<'_>, parts: &Parts) -> EarlyExit {
    let Parts { nodes, clients, .. } = parts;
    let (what, lines) = match (nodes.late_one(), clients.unfinished_command(cx)) {
        (Some(id), _) if cx.phase() == Phase::Starting => nodes.lateness(cx, &**clients, id),
        (_, Some((command, lines))) => (format!("{command} has not let the test begin"), lines),
        _ => {
            let setup = cx.jobs.find(|job| job.role == Role::Setup);
            let lines = setup.map(|job| job.last_lines.brief()).unwrap_or_default();
            ("`setup` has not ended".to_owned(), lines)
        }
    };
    let timeout = clients.exceeded_timeout(cx).unwrap_or(start_timeout(cx));
    let ended = nodes.failed_processes(cx);
    let symptom =
        Symptom::new(format!("{what} within {timeout}{lines}{ended}")).on(nodes.late_one());
    EarlyExit::NotReady(match clients.exceeded_timeout(cx) {
        Some(_) => symptom.after(Timeout::Command),
        None if cx.checks.interruption.is_none() => symptom.after(Timeout::Start),
        None => symptom,
    })
}

fn no_recovery(cx: &Context<'_>, parts: &Parts) -> EarlyExit {
    let (what, lines) = match parts.nodes.require_servers(cx).and_then(|()| awaited(cx, parts)) {
        Ok(found) => found,
        Err(ended) => return ended,
    };
    let timeout = parts.clients.exceeded_timeout(cx).unwrap_or(cx.plan.machines.recovery_timeout);
    let ended = parts.nodes.failed_processes(cx);
    let is_late = cx.phase() > Phase::Recovery && cx.plan.settling.time > Nanos::ZERO;
    let since = if is_late { "the cluster had settled" } else { "the faults had ended" };
    let text = format!("{timeout} after {since}, {what}{lines}{ended}");
    let halfway = cx.now().as_nanos().saturating_sub(timeout.as_nanos() / 2);
    match cx.supervisor.long_waits(cx.kernel, WorldTime::from_nanos(halfway)) {
        Some(threads) => {
            let mut symptom = deadlock(cx, &threads, "wait for locks that nobody releases");
            symptom.message += &format!("\n  {text}");
            EarlyExit::Deadlock(symptom)
        }
        None => {
            let exceeded = parts.clients.exceeded_timeout(cx);
            let limit = exceeded.map_or(Timeout::Recovery, |_| Timeout::Command);
            EarlyExit::NoRecovery(Symptom::new(text).on(parts.nodes.late_one()).after(limit))
        }
    }
}

/// What a run that has not recovered still waits for, and what that has printed.
fn awaited(cx: &Context<'_>, parts: &Parts) -> RunResult<(String, String)> {
    let Parts { nodes, clients, actions, .. } = parts;
    if let Some(Replacement { node, version, .. }) = actions.awaited_replacement() {
        let (what, lines) = nodes.lateness(cx, &**clients, nodes.first_awaited_by(cx, node));
        Ok((format!("the {} had not ended: {what}", version.rollout_name()), lines))
    } else if let Some(action) = actions.procedure_under_way(cx.plan) {
        let name = cx.plan.name_of(action.node);
        Ok((format!("the procedure '{}' of {name} had not ended", action.name), String::new()))
    } else if cx.phase() == Phase::Check {
        Ok(("`check` had not ended".to_owned(), String::new()))
    } else if let (Phase::HealthChecks, Some(late)) = (cx.phase(), nodes.late_one()) {
        Ok(nodes.lateness(cx, &**clients, late))
    } else if let Some(late) = nodes.late_one().filter(|_| cx.rules.nodes_serve_on_stdio) {
        // A node that is not set up gets no requests, so its clients can say nothing about it.
        Ok(nodes.lateness(cx, &**clients, late))
    } else if let Some(unfinished) = clients.unfinished(cx)? {
        Ok(unfinished)
    } else {
        Ok(nodes.lateness(cx, &**clients, nodes.late_one().expect("the run would go on")))
    }
}
