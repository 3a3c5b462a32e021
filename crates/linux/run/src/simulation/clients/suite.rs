//! The user's end-to-end tests as the workload. They have to pass before and after the faults, and run
//! again and again in between, where they may fail.

use quorate_engine::trace::{Entity, Kind};
use quorate_engine::{Nanos, NodeId, NoiseSeed, Seed, Stream, WorldTime};
use quorate_linux::kernel::{ExitStatus, JobId};

use super::{Clients, Report};
use crate::failures::early_exit::{EarlyExit, Symptom};
use crate::plan::{Branch, Plan};
use crate::simulation::agenda::{ClientEvent, Phase};
use crate::simulation::context::{Context, RunResult};
use crate::simulation::jobs::{Job, Role};

/// Tests that pass only on empty data would fail after the faults, and blame those. A second pass
/// before them rules that out.
const PASSES_BEFORE_FAULTS: u32 = 2;
/// A pool notices a dead connection only when it uses it, and a test stops at its first error. So a
/// pool of a hundred needs many tries. The last pauses outlast a backoff.
const SECONDS_BEFORE_RETRIES: [u64; 11] = [1, 1, 1, 1, 1, 1, 2, 4, 8, 15, 30];
/// When the faults end, the tests get this long beyond twice their usual time, so that they can clean
/// up. Few have timeouts, so one may wait for ever for an answer that is lost.
const TIME_TO_END: Nanos = Nanos::from_secs(20);
const MIN_PAUSE: Nanos = Nanos::from_millis(1);

#[derive(Clone, Debug)]
pub(super) struct Suite {
    machine: NodeId,
    chance: Stream,
    think: Nanos,
    job: Option<JobId>,
    starts: u32,
    retries: usize,
    /// How long a pass takes without faults.
    usual_time: Nanos,
    /// When the command has last begun or ended, or when the faults have ended.
    last_change: Option<WorldTime>,
}

impl Suite {
    pub(super) fn new(plan: &Plan) -> Suite {
        Suite {
            machine: NodeId(plan.nodes.len() as u32),
            chance: stream(plan.workload.seed),
            think: plan.clients.think,
            job: None,
            starts: 0,
            retries: 0,
            usual_time: Nanos::ZERO,
            last_change: None,
        }
    }

    fn start(&mut self, cx: &mut Context<'_>) -> RunResult<Report> {
        let command = &cx.plan.clients.command;
        self.job = Some(cx.start_job(self.machine, Role::Suite, command, self.starts)?);
        self.starts += 1;
        self.last_change = Some(cx.now());
        Ok(Report::Nothing)
    }

    fn start_after_pause(&mut self, cx: &mut Context<'_>) {
        let pause = self.chance.between(MIN_PAUSE, self.think.max(MIN_PAUSE));
        cx.after(pause, ClientEvent::Driver);
    }

    fn failure_before_faults(&self, cx: &Context<'_>, job: &Job, status: ExitStatus) -> EarlyExit {
        let (what, remedy) = match self.starts {
            _ if cx.checks.interruption.is_some() => {
                return cx.broken_command("the workload", job, status);
            }
            1 => (
                "the workload fails without any fault",
                "check that it passes after `docker compose up`, and set the variables that it \
                 needs in its command",
            ),
            _ => (
                "the workload passes once, but fails when it runs again without any fault",
                "leave out the tests that need empty data, or have them clean up",
            ),
        };
        EarlyExit::cannot_run(format!("{what}, with {status}{}", job.last_lines.quoted()), remedy)
    }

    fn failure_after_faults(cx: &mut Context<'_>, job: &Job, status: ExitStatus) -> EarlyExit {
        let ended = format!("the workload, which passed before the faults, ends with {status}");
        cx.trace_step(job.node, Kind::Run, |step| step.error = Some(ended.clone()));
        let text = job.explain_failure(&ended, status, cx.now());
        let mut symptom = Symptom::of_exit(text, "workload", status.signal(), &job.last_lines);
        symptom.about.extend(status.code().map(Entity::ExitCode));
        EarlyExit::WorkloadFailed(symptom.on([job.node]))
    }
}

impl Clients for Suite {
    fn warm_up(&mut self, cx: &mut Context<'_>) -> RunResult<Report> {
        cx.checks.findings.workload_command = Some(cx.plan.clients.command.clone());
        self.start(cx)
    }

    fn begin_faults(&mut self, cx: &mut Context<'_>) -> RunResult {
        // Runs share their start, so the first pause lets each have its own timing.
        self.start_after_pause(cx);
        Ok(())
    }

    fn begin_branch(&mut self, _: &mut Context<'_>, branch: &Branch) {
        self.chance = stream(branch.seed);
        self.think = branch.think;
    }

    fn begin_recovery(&mut self, cx: &mut Context<'_>) -> Report {
        self.last_change = Some(cx.now());
        if self.job.is_none() {
            return Report::RoundDone;
        }
        let time = (self.usual_time * 2).saturating_add(TIME_TO_END);
        let limit = cx.plan.machines.command_timeout;
        cx.after(time.min(Nanos::from_nanos(limit.as_nanos() / 2)), ClientEvent::Interrupted(0));
        Report::Nothing
    }

    fn wait_only_for_nodes(&self, _: &Context<'_>) -> bool {
        self.job.is_none()
    }

    fn begin_last_reads(&mut self, cx: &mut Context<'_>) -> RunResult<Report> {
        self.start(cx)
    }

    fn handle(&mut self, cx: &mut Context<'_>, event: ClientEvent) -> RunResult<Report> {
        match (event, cx.phase(), self.job) {
            (ClientEvent::Driver, Phase::Faults, _) | (ClientEvent::Own(_), ..) => self.start(cx),
            (ClientEvent::Interrupted(_), Phase::Recovery, Some(job)) => {
                cx.kill_job(job);
                self.job = None;
                self.last_change = Some(cx.now());
                Ok(Report::RoundDone)
            }
            _ => Ok(Report::Nothing),
        }
    }

    fn handle_end(
        &mut self,
        cx: &mut Context<'_>,
        job: Job,
        status: ExitStatus,
    ) -> RunResult<Report> {
        let began = self.last_change.replace(cx.now()).unwrap_or(cx.now());
        self.job = None;
        match (cx.phase(), status.is_success()) {
            (Phase::WarmUp, false) => return Err(self.failure_before_faults(cx, &job, status)),
            (Phase::WarmUp, true) if self.starts < PASSES_BEFORE_FAULTS => return self.start(cx),
            (Phase::WarmUp, true) => {
                self.usual_time = cx.now().since(began);
                return Ok(Report::WarmedUp);
            }
            (Phase::Faults, _) => self.start_after_pause(cx),
            (Phase::Recovery, _) => return Ok(Report::RoundDone),
            (Phase::LastReads, false) if self.retries < SECONDS_BEFORE_RETRIES.len() => {
                let pause = Nanos::from_secs(SECONDS_BEFORE_RETRIES[self.retries]);
                self.retries += 1;
                self.last_change = Some(cx.now() + pause);
                cx.after(pause, ClientEvent::Own(0));
            }
            (Phase::LastReads, has_passed) => {
                if !has_passed {
                    let exit = Suite::failure_after_faults(cx, &job, status);
                    cx.fail_unless_known(exit)?;
                }
                cx.checks.has_checked = true;
                return Ok(Report::RoundDone);
            }
            _ => {}
        }
        Ok(Report::Nothing)
    }

    fn are_recorded(&self) -> bool {
        false
    }

    fn deadline(&self, cx: &Context<'_>) -> Option<WorldTime> {
        let machines = &cx.plan.machines;
        let timeout =
            if self.job.is_some() { machines.command_timeout } else { machines.recovery_timeout };
        Some(self.last_change?.saturating_add(timeout))
    }

    fn unfinished_command(&self, cx: &Context<'_>) -> Option<(String, String)> {
        Some(("the workload".to_owned(), cx.jobs.get(self.job?)?.last_lines.brief()))
    }

    fn unfinished(&self, cx: &Context<'_>) -> RunResult<Option<(String, String)>> {
        let late = self.unfinished_command(cx).filter(|_| self.deadline(cx) <= Some(cx.now()));
        Ok(late.map(|(command, lines)| (format!("{command} had not ended"), lines)))
    }
}

fn stream(seed: Seed) -> Stream {
    Stream::new(NoiseSeed(seed.0), "suite", 0, 0)
}
