//! Hands each event of a run to the part that it is for: the kernel's notices, the plan's entries,
//! and what the parts have scheduled.

use std::sync::Arc;

use quorate_base::Error;
use quorate_engine::WorldTime;
use quorate_engine::trace::Entity;
use quorate_linux::kernel::{Execution, ExitStatus, JobId, Notice, OutputStream};
use quorate_linux::machine_settings::Moment;

use super::agenda::{Phase, ScheduledEvent};
use super::assertions::Request;
use super::command_execution::is_exec_failure;
use super::context::{Context, RunResult};
use super::disturbances::has_injected_faults;
use super::faults::Faults;
use super::jobs::{Job, Role};
use super::line_extent::Extent;
use super::nodes::{Nodes, ProgramEnd};
use super::parts::Parts;
use super::phases::Phases;
use super::timeline::Planned;
use super::{
    assertions, features, first_start, output_lines, quiet_periods, uncaught_errors, written_data,
};
use crate::failures::early_exit::{EarlyExit, Symptom};

pub(super) struct Dispatcher<'a> {
    pub(super) cx: Context<'a>,
    pub(super) parts: &'a mut Parts,
    pub(super) phases: &'a mut Phases,
}

impl Dispatcher<'_> {
    pub(super) fn start(&mut self) -> RunResult {
        if self.cx.rules.begins_faults_at_once {
            self.phases.timeline.begin(&mut self.cx);
        }
        self.phases.lifecycle.start(&mut self.cx, self.parts)?;
        self.parts.nodes.register_names(&mut self.cx);
        first_start::begin(&mut self.cx, self.parts);
        Ok(())
    }

    pub(super) fn handle_notice(&mut self, notice: Notice) -> RunResult {
        self.take_replies()?;
        let Dispatcher { cx, parts, phases } = self;
        match notice {
            Notice::Output { job, stream, line, writer } => {
                self.handle_output(job, stream, &line, writer)
            }
            Notice::LineBegun { job } => {
                output_lines::watch_for_readiness(cx, parts, job);
                Ok(())
            }
            Notice::CutLine { job, stream, line } => {
                output_lines::log_last_line(cx, parts, job, stream, &line, Extent::Beginning)
            }
            Notice::Ended { job, status } => self.handle_end(job, status),
            Notice::ProcessEnded(end) => {
                super::anomalies::note_process_end(cx, &end);
                parts.nodes.handle_process_end(cx, end);
                Ok(())
            }
            Notice::Unserved { node, service } => {
                parts.nodes.handle_unserved(cx, node, &service);
                Ok(())
            }
            Notice::ListeningLocally { job, program } => {
                parts.nodes.handle_local_listening(cx, job, &program);
                Ok(())
            }
            Notice::Listening { job, program } => {
                cx.supervisor.breakpoints().note_server(&program.name);
                let Some((node, number)) = cx.jobs.program_of(job) else { return Ok(()) };
                parts.nodes.handle_listening(cx, node, number, &program);
                phases.go_on_if_ready(cx, parts)
            }
            Notice::Concurrent => {
                phases.lifecycle.handle_concurrency(cx, &mut phases.timeline);
                Ok(())
            }
            Notice::Deadlock(_) if !cx.rules.fails_on_deadlock => Ok(()),
            Notice::Deadlock(threads) => Err(phases.lifecycle.judge_deadlock(cx, &threads)),
            Notice::Moment { node, moment, path } => parts.reach(cx, node, |it| {
                it.is_for(moment) || path.as_ref().is_some_and(|path| it.is_for_file(moment, path))
            }),
            Notice::Triggered { trigger, operation } => {
                parts.faults.strike(
                    cx,
                    &mut parts.nodes,
                    &mut parts.actions,
                    trigger,
                    &operation,
                )?;
                first_start::handle_trigger(cx, parts, trigger, operation.node);
                phases.lifecycle.handle_trigger(cx, parts, cx.plan.trigger(trigger), &operation)
            }
            Notice::RequestTriggered(fired, connection) => {
                parts.faults.inject_at_request(
                    cx,
                    &mut parts.nodes,
                    &mut parts.actions,
                    &fired,
                    connection,
                )?;
                first_start::handle_trigger(cx, parts, fired.number, fired.machines.caller);
                Ok(())
            }
            Notice::ConnectionReady(connection) => {
                let report = parts.clients.handle_connection(cx, connection)?;
                phases.follow(cx, parts, report)
            }
            Notice::InjectedFault(what) => Err(EarlyExit::cannot_run(
                what,
                "if the program unmaps or protects that address, have it leave it alone; otherwise \
                 report this as a bug, with the output of 'quorate doctor'",
            )),
            Notice::Refused(refusal) => {
                let name = cx.plan.name_of(refusal.node);
                let lines = cx.jobs.output.last_lines_of(cx.plan, refusal.node);
                let place = match cx.rules.names_machines {
                    true => &format!("on {name},"),
                    false => "cannot run here:",
                };
                let what = format!("{place} `{}` {}{lines}", refusal.program, refusal.action);
                phases.lifecycle.handle_refusal(cx, Error::with_remedy(what, refusal.remedy))
            }
        }
    }

    pub(super) fn handle_planned(&mut self, entry: Planned) -> RunResult {
        self.take_replies()?;
        let Dispatcher { cx, parts, phases } = self;
        let plan = cx.plan;
        match entry {
            Planned::Begin => {
                phases.timeline.draw_stalls(
                    cx,
                    plan.threads.preemption.as_ref(),
                    plan.world.noise_seed,
                );
                features::note_start(cx);
                phases.lifecycle.begin_plan(cx);
            }
            Planned::Branch(number) => {
                phases.timeline.begin_branch(cx, &plan.branches[number]);
                // What the search takes for a new start may share that of a test's profile.
                if plan.branches[number].at == WorldTime::ZERO {
                    features::note_start(cx);
                }
                // A fault that still waits for its moment would strike in every future.
                parts.faults.drop_waiting(cx);
                parts.replies.forget_counts();
                parts.clients.begin_branch(cx, &plan.branches[number]);
            }
            Planned::Fault(number) => {
                parts.faults.begin_or_wait(cx, &mut parts.nodes, &mut parts.actions, number)?;
            }
            Planned::Trigger(number) => Faults::arm(cx, number),
            Planned::Action(number) => parts.actions.begin(cx, &mut parts.nodes, number)?,
            Planned::Stall(number) => {
                cx.supervisor.breakpoints().stalls.expect(plan.threads.stalls[number].clone());
            }
            Planned::End => phases.handle_end_of_plan(cx, parts)?,
        }
        Ok(())
    }

    pub(super) fn handle_scheduled(&mut self, event: ScheduledEvent) -> RunResult {
        self.take_replies()?;
        let Dispatcher { cx, parts, phases } = self;
        match event {
            ScheduledEvent::EndOf(phase) => phases.handle_end_of(cx, parts, phase),
            ScheduledEvent::Setup => phases.begin_setup(cx, parts),
            ScheduledEvent::FaultOver(number) => {
                parts.faults.end(cx, &mut parts.nodes, &mut *parts.clients, number)
            }
            ScheduledEvent::QuietPeriodOver => {
                quiet_periods::handle_end(cx, parts);
                Ok(())
            }
            ScheduledEvent::Release(node, program) => {
                parts.nodes.release(cx, &mut *parts.clients, node, program)?;
                phases.go_on_if_ready(cx, parts)
            }
            ScheduledEvent::Abandoned(job) => match parts.nodes.judge_abandoned(cx, job) {
                Ok(Some(status)) => self.handle_end(job, status),
                Ok(None) => Ok(()),
                Err(exit) => {
                    let Some((node, number)) = cx.jobs.program_of(job) else { return Err(exit) };
                    parts.nodes.restart_if_known(cx, node, number, exit)
                }
            },
            ScheduledEvent::UnfinishedLine(job) => {
                match output_lines::check_readiness(cx, parts, job) {
                    true => phases.go_on_if_ready(cx, parts),
                    false => Ok(()),
                }
            }
            ScheduledEvent::PanicOutlived => uncaught_errors::judge_outlived(cx),
            ScheduledEvent::Timeout => phases.lifecycle.handle_timeout(cx),
            ScheduledEvent::Service(event) => {
                parts.nodes.handle_service_event(cx, event)?;
                phases.go_on_if_ready(cx, parts)
            }
            ScheduledEvent::Action(event) => parts.actions.handle(cx, &mut parts.nodes, event),
            ScheduledEvent::Client(event) => {
                let report = parts.clients.handle(cx, event)?;
                phases.follow(cx, parts, report)
            }
        }
    }

    /// Follows each event, whatever its kind.
    pub(super) fn finish_event(&mut self) -> RunResult {
        let Dispatcher { cx, parts, phases } = self;
        parts.faults.note_spared(cx, &parts.nodes);
        phases.end_overtime(cx, parts)?;
        phases.recover_after_procedures(cx, parts)?;
        parts.nodes.register_names(cx);
        let plan_time = phases.timeline.plan_time(cx.now());
        features::note_work_and_age(cx, plan_time);
        Ok(())
    }

    /// Judges the errors that are left when a run has `ended`, and notes what the run can show for a pass.
    pub(super) fn finish_run(&mut self, ended: RunResult) -> RunResult {
        if !self.cx.rules.judges_errors {
            return ended;
        }
        let ended = ended.and_then(|()| uncaught_errors::judge_all(&mut self.cx));
        let ended = ended.and_then(|()| super::anomalies::judge_crashes(&mut self.cx));
        let Dispatcher { cx, parts, .. } = self;
        parts.replies.add_to_findings(cx, &parts.nodes);
        written_data::add_to_findings(cx);
        cx.checks.findings.anomalies = cx.anomalies();
        cx.count_known_doubts();
        cx.checks.findings.has_judged_errors = true;
        cx.checks.findings.has_planned_faults = !cx.plan.world.faults.is_empty();
        cx.checks.findings.has_injected_faults = has_injected_faults(cx);
        ended
    }

    /// Precedes each event, which may change what an answer means.
    fn take_replies(&mut self) -> RunResult {
        let Parts { replies, nodes, actions, .. } = &mut *self.parts;
        replies.update(&mut self.cx, nodes, actions)
    }

    fn handle_output(
        &mut self,
        id: JobId,
        stream: OutputStream,
        line: &str,
        writer: Option<Arc<Execution>>,
    ) -> RunResult {
        let Dispatcher { cx, parts, phases } = self;
        let Some(job) = cx.jobs.get_mut(id) else {
            return output_lines::log_last_line(cx, parts, id, stream, line, Extent::Whole);
        };
        if stream == OutputStream::Output && assertions::is_chatter(job, line) {
            return Ok(());
        }
        let Job { node, role, .. } = *job;
        match (stream, role) {
            (OutputStream::Assertions, _) => {
                assertions::handle_line(cx, node, line, |cx, request| match request {
                    Request::CompleteSetup if role == Role::Own => Ok(()),
                    Request::CompleteSetup => phases.complete_setup(cx, parts, id),
                    Request::StopFaults(lasts) => quiet_periods::begin(cx, parts, lasts),
                })
            }
            // As in Docker, it is no part of the service's log.
            (_, Role::HealthCheck) => {
                job.last_lines.push(line);
                Ok(())
            }
            (OutputStream::Output, _) if parts.clients.read_output_of(role) => {
                parts.clients.handle_line(cx, node, role, line)?;
                parts.reach(cx, node, |it| it.is_for(Moment::Send) || it.is_for_line(line))
            }
            _ => {
                output_lines::log_line(cx, id, node, stream, line, Extent::Whole)?;
                if let Role::Program(number) = role
                    && parts.nodes.handle_line(node, number, line, writer, Extent::Whole, cx.now())
                {
                    phases.go_on_if_ready(cx, parts)?;
                }
                parts.reach(cx, node, |it| it.is_for_line(line))
            }
        }
    }

    fn handle_end(&mut self, id: JobId, status: ExitStatus) -> RunResult {
        let Dispatcher { cx, parts, phases } = self;
        let Some(job) = cx.jobs.remove(id) else { return Ok(()) };
        if phases.lifecycle.handle_end(cx, &job, status)?.is_break() {
            phases.end_early(cx);
            return Ok(());
        }
        require_success(cx, &job, status)?;
        if job.role == Role::Program(0)
            && status.is_success()
            && first_start::interrupt_exit(cx, parts, job.node)?
        {
            return Ok(());
        }
        match job.role {
            Role::Prepare => {
                parts.nodes.start(cx, &mut *parts.clients, job.node)?;
                phases.go_on_if_ready(cx, parts)
            }
            Role::Program(number) => match parts.nodes.handle_end(cx, &job, number, status) {
                Err(exit) => parts.nodes.restart_if_known(cx, job.node, number, exit),
                Ok(ProgramEnd::Expected) => Ok(()),
                Ok(ProgramEnd::OfService) => phases.go_on_if_ready(cx, parts),
                Ok(ProgramEnd::NodeStopped) => {
                    parts.actions.handle_stop(cx, &mut parts.nodes, job.node)
                }
                Ok(ProgramEnd::NodeLost) => {
                    phases.shorten_recovery(cx, parts);
                    Ok(())
                }
            },
            Role::Setup => phases.begin_warm_up(cx, parts),
            Role::Check => phases.end_check(cx, parts),
            Role::HealthCheck => {
                parts.nodes.handle_end_of_health_check(cx, &job, status)?;
                phases.go_on_if_ready(cx, parts)
            }
            Role::Hook(..) => {
                Nodes::handle_end_of_hook(cx, &job, status)?;
                phases.go_on_if_ready(cx, parts)
            }
            Role::Client(_)
            | Role::Driver
            | Role::Entrypoint { .. }
            | Role::Template(_)
            | Role::Suite => {
                let report = parts.clients.handle_end(cx, job, status)?;
                phases.follow(cx, parts, report)
            }
            Role::Own => Ok(()),
            Role::Action => {
                parts.actions.handle_end_of_step(cx, &mut parts.nodes, job.node, Some(status))
            }
        }
    }
}

/// Fails if a command could not be executed, or if `prepare`, `setup` or `check` has failed. The
/// parts judge the ends of their own commands.
fn require_success(cx: &mut Context<'_>, job: &Job, status: ExitStatus) -> RunResult {
    let name = cx.plan.name_of(job.node);
    let fails = |what: &str| cx.broken_command(what, job, status);
    match job.role {
        _ if status.is_success() => Ok(()),
        Role::HealthCheck | Role::Hook(..) | Role::Own | Role::Suite => Ok(()),
        Role::Program(_) if cx.rules.may_lose_programs && cx.phase() >= Phase::Faults => Ok(()),
        _ if is_exec_failure(status) => Err(fails(&format!("a command on {name}"))),
        Role::Prepare => Err(fails(&format!("`prepare` on {name}"))),
        Role::Setup if cx.phase() > Phase::Setup => {
            let ended = format!("`setup` has ended with {status}");
            let text = job.explain_failure(&ended, status, cx.now());
            let mut symptom = Symptom::of_exit(text, "setup", status.signal(), &job.last_lines);
            symptom.about.extend(status.code().map(Entity::ExitCode));
            Err(EarlyExit::CommandFailed(symptom))
        }
        Role::Setup => Err(fails("`setup`")),
        Role::Check => {
            let mut about = vec![Entity::topic("check-ends")];
            cx.note_step(job.node, format!("`check` ends with {status}"), about.clone());
            about.extend(job.last_lines.reason().map(Entity::Text));
            let ended = format!("`check` has ended with {status}");
            let text = job.explain_failure(&ended, status, cx.now());
            Err(EarlyExit::CheckFailed(Symptom { about, ..Symptom::new(text) }))
        }
        _ => Ok(()),
    }
}
