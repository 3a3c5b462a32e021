//! When a service is ready, and when those that depend on it may start.
//!
//! A real container takes a second or more to start, and many files work only thanks to that. Here
//! it takes almost no time. So a service also waits a little for its dependencies to listen, which
//! is one of the orders that Docker allows.

use std::collections::BTreeSet;

use quorate_engine::{Nanos, NodeId, WorldTime};
use quorate_linux::kernel::Service::Public;

use super::{STABLE_TIME, STARTUP_TIME, Service, Work, plan_of, within_timeouts};
use crate::plan::Strategy;
use crate::plan::containers::Condition;
use crate::plan::start_fault::InterruptStart;
use crate::simulation::agenda::Phase;
use crate::simulation::clients::Clients;
use crate::simulation::context::{Context, RunResult};
use crate::simulation::jobs::Role;
use crate::simulation::nodes::Nodes;

/// A server makes its last lock files just after it has begun to listen.
const END_OF_START: Nanos = Nanos::from_millis(500);

/// Why a service is not ready.
#[derive(Clone, Copy, Debug)]
enum Obstacle {
    Dependency,
    Failures,
    Down,
    Hook,
    UnfinishedJob,
    Line,
    Health,
    NoListener,
    JustStarted,
}

fn has_passed(cx: &Context<'_>, time: Nanos, since: Option<WorldTime>) -> bool {
    since.is_some_and(|since| cx.now().since(since) >= within_timeouts(cx.plan, time))
}

impl Nodes {
    /// Notes which services are ready, and starts those whose turn has come.
    pub(in crate::simulation) fn look_at_services(
        &mut self,
        cx: &mut Context<'_>,
        clients: &mut dyn Clients,
    ) -> RunResult {
        for id in cx.plan.node_ids() {
            let node = &mut self.all[id.index()];
            let is_running = node.is_running();
            let Some(service) = &mut node.service else { continue };
            if (cx.phase() < Phase::Faults || service.introduction.is_some())
                && listens(cx, id, None)
            {
                let mut declared = plan_of(cx, id).ports.iter().copied();
                service.main_port = declared.find(|port| listens(cx, id, Some(*port)));
                service.is_server = true;
            }
            // A server may exit once, after it has prepared its files.
            if is_running
                && (node.is_serving || service.health.passed.is_some())
                && !plan_of(cx, id).is_job
            {
                service.work = Work::Ongoing;
            }
            let life = service.started.map(|time| cx.now().since(time));
            if is_running && life >= Some(service.time_to_prove(cx.plan)) {
                service.last_failure = None;
            }
            if service.started.is_none() && cx.jobs.with_role(id, Role::Prepare).is_none() {
                self.start(cx, clients, id)?;
            }
            self.service(id).is_ready = self.obstacle(cx, id).is_none();
            if self.service(id).is_ready
                && let Some(interruption) =
                    cx.checks.interruption.as_mut().filter(|it| it.node == id)
            {
                interruption.recovered.get_or_insert(cx.kernel.now());
            }
        }
        self.require_no_restart_loop(cx)
    }

    /// Lets each service show anew that it works.
    pub(crate) fn check_services_again(&mut self, cx: &mut Context<'_>) {
        for id in cx.plan.node_ids() {
            if self[id].is_running() && self[id].service.is_some() {
                self.service(id).health.check_again(cx, id);
                self.service(id).is_ready = self.obstacle(cx, id).is_none();
            }
        }
    }

    /// Whether a node is a server that is spared while it starts, and does start.
    pub(in crate::simulation) fn is_spared_now(&self, cx: &Context<'_>, id: NodeId) -> bool {
        let node = &self[id];
        // Nothing would run `prepare` again.
        if cx.phase() == Phase::Starting && cx.jobs.with_role(id, Role::Prepare).is_some() {
            return true;
        }
        let Some(service) = &node.service else { return false };
        // An upgrade may add a stock server, and nothing shows that before it listens.
        if service.is_unknown() && !plan_of(cx, id).is_job {
            return plan_of(cx, id).is_spared_at_start
                && cx.node(id).interrupt_start != InterruptStart::Always;
        }
        let has_started = match node.programs[0].first_listened {
            None => has_passed(cx, STABLE_TIME, service.started),
            listened => has_passed(cx, END_OF_START, listened),
        };
        plan_of(cx, id).is_spared_at_start
            && !self.may_interrupt_start(cx, id)
            && service.is_server
            && node.is_running()
            && !has_started
    }

    /// Lists the services that have passed without a sign that they work.
    pub(crate) fn note_unchecked_services(&self, cx: &mut Context<'_>) {
        for id in cx.plan.node_ids() {
            let Some(service) = &self[id].service else { continue };
            let plan = plan_of(cx, id);
            let has_sign = plan.health_check.is_some() || self[id].programs[0].ready.is_some();
            let what = match plan.ports.first() {
                _ if plan.is_job || cx.node(id).is_absent => continue,
                _ if service.has_completed() => "exits with 0, and is treated as a job".to_owned(),
                _ if has_sign || listens(cx, id, None) => continue,
                Some(port) => format!("runs, but does not listen on port {port}"),
                None => "runs".to_owned(),
            };
            let entry = format!("{} ({what})", cx.plan.name_of(id));
            cx.checks.findings.unchecked_services.note(entry);
        }
    }

    /// The node for which the first start of this one still waits.
    pub(in crate::simulation::nodes) fn awaited_dependency(
        &self,
        cx: &Context<'_>,
        id: NodeId,
    ) -> Option<NodeId> {
        self.dependencies(cx, id)
            .find(|(other, service, condition)| !self.meets(cx, *other, service, *condition))
            .map(|(other, ..)| other)
            .or_else(|| self.awaited_through_others(cx, id))
    }

    /// Compose goes through all services in their order, also through those that keep running. So a
    /// new container waits for the new ones that such a service depends on.
    fn awaited_through_others(&self, cx: &Context<'_>, id: NodeId) -> Option<NodeId> {
        let own = self[id].service.as_ref()?;
        let is_new = own.started.is_none() && own.introduction.is_some();
        if !is_new || cx.plan.strategy() != Some(Strategy::Recreate) {
            return None;
        }
        let mut seen = BTreeSet::new();
        let mut waiting = vec![id];
        while let Some(id) = waiting.pop() {
            for (other, service, condition) in self.all_dependencies(cx, id) {
                if service.introduction.is_some() && !self.meets(cx, other, service, condition) {
                    return Some(other);
                }
                waiting.extend(seen.insert(other).then_some(other));
            }
        }
        None
    }

    /// Whether the first start of a node still waits for a health check or a job, also through others.
    pub(in crate::simulation::nodes) fn would_wait_in_compose(
        &self,
        cx: &Context<'_>,
        id: NodeId,
    ) -> bool {
        let mut seen = BTreeSet::new();
        let mut waiting = vec![id];
        while let Some(id) = waiting.pop() {
            for (other, service, condition) in self.dependencies(cx, id) {
                match condition {
                    Condition::Healthy if !service.health.has_ever_passed => return true,
                    Condition::Completed if !service.has_completed() => return true,
                    _ => waiting.extend(seen.insert(other).then_some(other)),
                }
            }
        }
        false
    }

    /// Only a service that has never started has any.
    fn dependencies(
        &self,
        cx: &Context<'_>,
        id: NodeId,
    ) -> impl Iterator<Item = (NodeId, &Service, Condition)> {
        let is_new = self[id].service.as_ref().is_some_and(|service| service.started.is_none());
        is_new.then(|| self.all_dependencies(cx, id)).into_iter().flatten()
    }

    fn all_dependencies(
        &self,
        cx: &Context<'_>,
        id: NodeId,
    ) -> impl Iterator<Item = (NodeId, &Service, Condition)> {
        let depends_on = plan_of(cx, id).depends_on_in(cx.versions.of(id));
        let present = cx.plan.node_ids().filter(|other| !cx.node(*other).is_absent);
        present.filter_map(move |other| {
            let condition = depends_on.get(cx.node(other).group.as_ref()?)?;
            Some((other, self[other].service.as_ref()?, *condition))
        })
    }

    fn meets(&self, cx: &Context<'_>, id: NodeId, service: &Service, wanted: Condition) -> bool {
        let wait = if plan_of(cx, id).ports.is_empty() { STARTUP_TIME } else { STABLE_TIME };
        let is_up = |since: Option<WorldTime>| {
            since.is_some() && self[id].is_serving || has_passed(cx, wait, since)
        };
        match wanted {
            Condition::Completed => service.has_completed(),
            _ if has_hook(cx, id) => false,
            // It may fail until the service that depends on it is there.
            Condition::Started if service.has_completed() || service.restarts > 0 => true,
            Condition::Started => is_up(service.started),
            // Amid a rollback, the other version may be one without a check.
            Condition::Healthy if plan_of(cx, id).health_check.is_none() => is_up(service.started),
            // A database's check often passes while its entrypoint still prepares it.
            Condition::Healthy => is_up(service.health.passed),
        }
    }

    fn obstacle(&self, cx: &Context<'_>, id: NodeId) -> Option<Obstacle> {
        let node = &self[id];
        let service = node.service.as_ref().filter(|service| !service.has_completed())?;
        let plan = plan_of(cx, id);
        let main = &node.programs[0];
        let is_first_start = cx.phase() == Phase::Starting || service.is_unknown();
        let is_healthy = match is_first_start {
            true => self.meets(cx, id, service, Condition::Healthy),
            false => service.health.passed.is_some(),
        };
        let awaits_setup = main.ready.is_some() && main.ready_at.is_none() && !self.is_set_up;
        let has_sign = plan.health_check.is_some() || main.ready.is_some();
        // At first it may still turn out to be a server or a job.
        let wait =
            if is_first_start && !service.has_completed_setup { STABLE_TIME } else { STARTUP_TIME };
        let is_up = has_sign || node.is_serving || has_passed(cx, wait, service.started);
        let obstacles = [
            (service.started.is_none(), Obstacle::Dependency),
            (service.last_failure.is_some(), Obstacle::Failures),
            (!node.is_running() || node.is_stopping, Obstacle::Down),
            (has_hook(cx, id), Obstacle::Hook),
            (plan.is_job, Obstacle::UnfinishedJob),
            (main.awaits_line() || awaits_setup, Obstacle::Line),
            (plan.health_check.is_some() && !is_healthy, Obstacle::Health),
            (
                plan.health_check.is_none()
                    && service.is_server
                    && !listens(cx, id, service.main_port),
                Obstacle::NoListener,
            ),
            (!is_up, Obstacle::JustStarted),
        ];
        obstacles.into_iter().find_map(|(is_there, obstacle)| is_there.then_some(obstacle))
    }

    /// What a service has failed to do, and further lines. `None` if it is what any node can fail to do.
    pub(in crate::simulation::nodes) fn lateness_of_service(
        &self,
        cx: &Context<'_>,
        id: NodeId,
    ) -> Option<(String, String)> {
        let service = self[id].service.as_ref()?;
        let name = cx.plan.name_of(id);
        let output = cx.jobs.output.brief_of(cx.plan, id);
        Some(match self.obstacle(cx, id)? {
            Obstacle::Dependency => {
                let other = cx.plan.name_of(self.awaited_dependency(cx, id)?);
                (format!("{other} has not let {name} start"), String::new())
            }
            Obstacle::Failures => {
                let last = service.last_failure.as_ref()?;
                let lines =
                    format!("\n  It was restarted {} times, last after {last}", service.restarts);
                (format!("{name} has not stayed up"), lines)
            }
            Obstacle::Hook => (format!("`post_start` of {name} has not ended"), output),
            Obstacle::UnfinishedJob => (format!("the job {name} has not ended"), output),
            Obstacle::Health => (
                format!("{name} has not become healthy"),
                service.health.last_failure.clone() + &output,
            ),
            Obstacle::JustStarted => (format!("{name} has not finished its start"), output),
            Obstacle::NoListener => {
                (format!("{name} has not listened on port {}", service.main_port?), output)
            }
            Obstacle::Down | Obstacle::Line => return None,
        })
    }
}

/// Whether a node listens to other machines, on this port or else on any that they can know.
fn listens(cx: &Context<'_>, id: NodeId, port: Option<u16>) -> bool {
    cx.kernel.services(id).any(|it| port.map_or(it.is_public(), |port| it == Public(port)))
}

fn has_hook(cx: &Context<'_>, id: NodeId) -> bool {
    cx.jobs.find(|job| job.node == id && matches!(job.role, Role::Hook(..))).is_some()
}
