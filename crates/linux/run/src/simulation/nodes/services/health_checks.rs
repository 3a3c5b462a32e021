//! The health checks of services.
//!
//! Docker acts on a check's result only while another service waits for it, and each check costs a
//! process. So they run only while the run waits for one: at the start, after the faults, and at
//! the end. An upgrade may wait for any service, so with one they follow each start.

use quorate_engine::trace::Entity;
use quorate_engine::{Nanos, NodeId, WorldTime};
use quorate_linux::container::ProcessRole;
use quorate_linux::kernel::{ExitStatus, JobId};

use super::{look_again_later, main_of, plan_of};
use crate::failures::early_exit::{EarlyExit, Symptom, Timeout, quote};
use crate::plan::containers::{Condition, HealthCheck, command_line};
use crate::simulation::agenda::{Phase, ServiceEvent};
use crate::simulation::context::{Context, RunResult};
use crate::simulation::jobs::{Job, Role};
use crate::simulation::nodes::Nodes;

/// Where no service waits for a check, a longer interval would only make the run longer.
const MAX_UNAWAITED_INTERVAL: Nanos = Nanos::from_secs(2);
/// Docker refuses a shorter one.
const MIN_INTERVAL: Nanos = Nanos::from_millis(1);

#[derive(Clone, Debug, Default)]
pub(super) struct Health {
    /// A scheduled check of an earlier round is void.
    round: u64,
    round_began: WorldTime,
    check_began: WorldTime,
    /// When a check of this round has passed.
    pub(super) passed: Option<WorldTime>,
    pub(super) has_ever_passed: bool,
    /// The checks of this round that have failed after the start period.
    failures: u32,
    /// Further lines for a message about the last of those.
    pub(super) last_failure: String,
}

fn check_of<'a>(cx: &Context<'a>, id: NodeId) -> Option<&'a HealthCheck> {
    plan_of(cx, id).health_check.as_ref()
}

/// Whether the first start of another service depends on this one's health.
fn is_awaited(cx: &Context<'_>, id: NodeId) -> bool {
    let Some(group) = &cx.plan.nodes[id.index()].group else { return false };
    let mut services = cx.plan.nodes.iter().filter(|it| !it.is_absent).flat_map(|it| &it.service);
    cx.phase() == Phase::Starting
        && services.any(|it| it.depends_on.get(group) == Some(&Condition::Healthy))
}

impl Health {
    /// The checks that were scheduled for this container stay void.
    pub(super) fn of_successor(&self) -> Health {
        Health { round: self.round, ..Health::default() }
    }

    /// Begins a new round, in which no check has passed.
    pub(super) fn forget(&mut self, cx: &mut Context<'_>, id: NodeId) {
        self.round += 1;
        self.round_began = cx.now();
        self.passed = None;
        self.failures = 0;
        if let Some(job) = cx.jobs.with_role(id, Role::HealthCheck) {
            cx.kill_job(job);
        }
    }

    pub(super) fn handle_start(&mut self, cx: &mut Context<'_>, id: NodeId) {
        self.forget(cx, id);
        let is_wanted = cx.phase() != Phase::Faults || cx.plan.is_upgradable();
        if let Some(check) = check_of(cx, id).filter(|_| is_wanted) {
            self.schedule(cx, id, check);
        }
    }

    pub(super) fn check_again(&mut self, cx: &mut Context<'_>, id: NodeId) {
        self.forget(cx, id);
        cx.after(Nanos::ZERO, ServiceEvent::HealthCheck(id, self.round));
    }

    fn is_in_start_period(&self, time: WorldTime, check: &HealthCheck) -> bool {
        time.since(self.round_began) < check.start_period
    }

    fn schedule(&self, cx: &mut Context<'_>, id: NodeId, check: &HealthCheck) {
        let interval = match is_awaited(cx, id) {
            true if self.is_in_start_period(cx.now(), check) => check.start_interval,
            true => check.interval,
            false => check.interval.min(MAX_UNAWAITED_INTERVAL),
        };
        cx.after(interval.max(MIN_INTERVAL), ServiceEvent::HealthCheck(id, self.round));
    }

    pub(super) fn check(&mut self, cx: &mut Context<'_>, id: NodeId, round: u64) -> RunResult {
        let Some(check) = check_of(cx, id).filter(|_| round == self.round) else {
            return Ok(());
        };
        self.check_began = cx.now();
        let process = main_of(cx, id).with_arguments(check.arguments.clone());
        match cx.start_in_container(id, Role::HealthCheck, process, ProcessRole::Exec, 0) {
            Ok(job) => {
                cx.after(check.timeout, ServiceEvent::HealthTimeout(id, job));
                Ok(())
            }
            // The service may yet install the program of its check.
            Err(EarlyExit::CannotRun(error)) => {
                self.fail(cx, id, "has not started", &format!("\n  {}", error.what))
            }
            Err(exit) => Err(exit),
        }
    }

    pub(super) fn time_out(&mut self, cx: &mut Context<'_>, id: NodeId, job: JobId) -> RunResult {
        let Some(lines) = cx.jobs.get(job).map(|job| job.last_lines.brief()) else {
            return Ok(());
        };
        cx.kill_job(job);
        self.fail(cx, id, "has timed out", &lines)
    }

    fn fail(&mut self, cx: &mut Context<'_>, id: NodeId, how: &str, lines: &str) -> RunResult {
        let check = check_of(cx, id).expect("it has run");
        let command = quote(&command_line(&check.arguments));
        cx.note_step(id, format!("its health check {how}"), vec![Entity::topic("health")]);
        self.last_failure = format!("\n  Its health check `{command}` {how}.{lines}");
        self.failures += u32::from(!self.is_in_start_period(self.check_began, check));
        // After an interrupted start, the operator tries again until the time for a recovery is over.
        let may_take_longer = self.has_ever_passed || cx.checks.interruption.is_some();
        if self.failures >= check.retries && is_awaited(cx, id) && !may_take_longer {
            let text = format!(
                "{} is unhealthy after {} checks, so the services that depend on it cannot start{}",
                cx.plan.name_of(id),
                self.failures,
                self.last_failure
            );
            return Err(EarlyExit::NotReady(
                Symptom::new(text).on([id]).after(Timeout::HealthChecks),
            ));
        }
        self.schedule(cx, id, check);
        Ok(())
    }
}

impl Nodes {
    pub(in crate::simulation) fn handle_end_of_health_check(
        &mut self,
        cx: &mut Context<'_>,
        job: &Job,
        status: ExitStatus,
    ) -> RunResult {
        let health = &mut self.service(job.node).health;
        if !status.is_success() {
            let how = format!("has ended with {status}");
            return health.fail(cx, job.node, &how, &job.last_lines.brief());
        }
        health.passed = Some(cx.now());
        health.has_ever_passed = true;
        health.last_failure.clear();
        cx.note_step(job.node, "is healthy".to_owned(), vec![Entity::topic("health")]);
        look_again_later(cx);
        Ok(())
    }
}
