//! Nodes that live as a container engine lets them: they start in an order, have health checks,
//! and may end.

mod ends;
mod health_checks;
mod hooks;
mod readiness;
mod restart_loops;

use quorate_engine::{Nanos, NodeId, WorldTime};
use quorate_linux::container::ProcessRole;
use quorate_linux::kernel::JobId;

pub(super) use self::ends::{ServiceEnd, ending_signal};
use self::health_checks::Health;
use self::restart_loops::RestartLoop;
use super::Nodes;
use crate::plan::containers::{ProcessPlan, ServicePlan};
use crate::plan::{NodePlan, Plan};
use crate::simulation::agenda::{ClientEvent, Phase, ServiceEvent};
use crate::simulation::context::{Context, RunResult};
use crate::simulation::jobs::{Hook, Role};

/// Computing takes almost no simulated time, so a program that waits for nothing is up by now.
const STARTUP_TIME: Nanos = Nanos::from_secs(1);
/// Docker takes a container that has run this long for successfully started.
const STABLE_TIME: Nanos = Nanos::from_secs(10);

#[derive(Clone, Debug, Default)]
pub(super) struct Service {
    /// The time of its last start.
    started: Option<WorldTime>,
    /// Whether that was not its first.
    has_started_again: bool,
    /// Whether it has listened before the faults, and so has to listen after them.
    is_server: bool,
    /// The first of its declared ports on which it has. Others may be open only in some role.
    main_port: Option<u16>,
    /// Whether it has called `setup_complete`, as the load of a harness without templates does.
    has_completed_setup: bool,
    pub(super) work: Work,
    /// As of the last look at it.
    pub(super) is_ready: bool,
    health: Health,
    /// How often its policy has started it again, and how long it had to wait the last time.
    restarts: u32,
    backoff: Nanos,
    restart_loop: RestartLoop,
    /// The rest of a sentence about its last failure, until it has run stably again.
    last_failure: Option<String>,
    /// How long it had run then, if no faults were striking. It has to outlive that, or a slow loop
    /// of crashes would pass.
    failed_after: Nanos,
    /// Compose runs `post_start` when it starts a container, but the engine does not when it
    /// restarts one.
    has_run_post_start: bool,
    /// From when an upgrade has created it until it is ready.
    pub(super) introduction: Option<Introduction>,
}

/// Only the end of a container tells a job from a server.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum Work {
    #[default]
    Ongoing,
    /// It has ended with success, so others may depend on that. But its policy starts it again.
    Completed,
    /// The same, and it stays down.
    Finished,
}

/// What the container of an upgrade has replaced.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Introduction {
    /// One that kept running, so the new one cannot turn out to be a job.
    AfterDaemon,
    /// One that was done, or none at all.
    AfterJob,
}

fn plan_of<'a>(cx: &Context<'a>, id: NodeId) -> &'a ServicePlan {
    cx.node(id).service.as_ref().expect("the node is a service")
}

fn main_of<'a>(cx: &Context<'a>, id: NodeId) -> &'a ProcessPlan {
    &cx.container_of(id).expect("a service is a container").main
}

/// A service has to get ready within the run's timeouts, however short those are.
fn within_timeouts(plan: &Plan, time: Nanos) -> Nanos {
    let shortest = plan.machines.start_timeout.min(plan.machines.recovery_timeout);
    time.min(Nanos::from_nanos(shortest.as_nanos() / 4))
}

/// Looks at the services again at the times at which mere waiting can make one ready.
fn look_again_later(cx: &mut Context<'_>) {
    for time in [STARTUP_TIME, STABLE_TIME] {
        cx.after(within_timeouts(cx.plan, time), ServiceEvent::Look);
    }
}

impl Service {
    /// One that its version lacks is like a job that is done.
    pub(super) fn new(plan: &NodePlan) -> Service {
        let work = if plan.is_absent { Work::Finished } else { Work::Ongoing };
        Service { work, is_ready: plan.is_absent, ..Service::default() }
    }

    fn has_completed(&self) -> bool {
        self.work != Work::Ongoing
    }

    /// The service of the container that replaces this one.
    pub(super) fn successor(&self, old: &NodePlan, new: &NodePlan) -> Service {
        let [old_ports, ports] = [old, new].map(|it| it.service.as_ref().map(|it| &it.ports));
        Service {
            introduction: Some(match self.work {
                Work::Ongoing => Introduction::AfterDaemon,
                Work::Completed | Work::Finished => Introduction::AfterJob,
            }),
            is_server: self.is_server && ports == old_ports,
            health: self.health.of_successor(),
            ..Service::new(new)
        }
    }

    /// Whether nothing has shown yet if it is a server or a job, although the faults have begun.
    fn is_unknown(&self) -> bool {
        self.introduction == Some(Introduction::AfterJob)
    }

    /// `command` is what an action has given it in the place of its own.
    pub(super) fn start(
        &mut self,
        cx: &mut Context<'_>,
        id: NodeId,
        command: Option<&str>,
        start: u32,
    ) -> RunResult<JobId> {
        let main = main_of(cx, id);
        let process = match command {
            Some(command) => main.with_arguments(cx.arguments_of(id, command, start)?),
            None => main.clone(),
        };
        let role =
            if plan_of(cx, id).has_init { ProcessRole::UnderInit } else { ProcessRole::Init };
        let job = cx.start_in_container(id, Role::Program(0), process, role, start)?;
        self.started = Some(cx.now());
        self.has_started_again = start > 0;
        self.is_ready = false;
        self.health.handle_start(cx, id);
        look_again_later(cx);
        if self.last_failure.is_some() {
            cx.after(self.time_to_prove(cx.plan), ServiceEvent::Look);
        }
        if !std::mem::replace(&mut self.has_run_post_start, true) {
            hooks::run(cx, id, Hook::PostStart, 0)?;
        }
        Ok(job)
    }

    /// How long it has to run after a failure.
    fn time_to_prove(&self, plan: &Plan) -> Nanos {
        within_timeouts(plan, STABLE_TIME) + within_timeouts(plan, self.failed_after)
    }

    /// Its container has ended, and with it the commands that ran beside the main one.
    pub(super) fn handle_stop(&mut self, cx: &mut Context<'_>, id: NodeId) {
        self.is_ready = self.has_completed();
        self.health.forget(cx, id);
        let jobs = cx.jobs.iter().filter(|(_, job)| job.node == id);
        for (job, role) in Vec::from_iter(jobs.map(|(job, it)| (job, it.role))) {
            match role {
                Role::Hook(hook, _) => {
                    self.has_run_post_start &= hook != Hook::PostStart;
                    cx.kill_job(job);
                }
                // At any other time the command's end is a failure.
                Role::Template(number) if (Phase::Faults..=Phase::Recovery).contains(cx.phase) => {
                    cx.kill_job(job);
                    cx.after(Nanos::ZERO, ClientEvent::Interrupted(number));
                }
                _ => {}
            }
        }
    }
}

impl Nodes {
    fn service(&mut self, id: NodeId) -> &mut Service {
        self.all[id.index()].service.as_mut().expect("the node is a service")
    }

    /// The services that depend on an interrupted one wait for it as if it had never started.
    pub(in crate::simulation) fn forget_start(&mut self, id: NodeId) {
        let node = &mut self.all[id.index()];
        if !node.is_running()
            && let Some(service) = &mut node.service
        {
            service.started = None;
        }
    }

    pub(in crate::simulation) fn note_setup_by(&mut self, id: NodeId) {
        if let Some(service) = &mut self.all[id.index()].service {
            service.has_completed_setup = true;
        }
    }

    pub(in crate::simulation) fn handle_service_event(
        &mut self,
        cx: &mut Context<'_>,
        event: ServiceEvent,
    ) -> RunResult {
        match event {
            ServiceEvent::Look => Ok(()),
            ServiceEvent::HealthCheck(id, round) => self.service(id).health.check(cx, id, round),
            ServiceEvent::HealthTimeout(id, job) => self.service(id).health.time_out(cx, id, job),
        }
    }
}
