//! Processes of a node that fail while others of the same command go on, as in `a & b & wait`.
//!
//! A server that exits with 0 has failed too. But helpers and the parents of daemons exit like that
//! all the time, so such an end counts only if what the process has offered is missed: the node
//! offers nothing in its place, somebody goes on asking for it, or the node was ready by its word.
//!
//! A local listener does not replace one that other machines could reach. A process that ends
//! before the line `ready` belongs to the start.
//!
//! Where nothing is missed, only the user can tell a server from a helper, so the campaign is undecided.

use std::sync::Arc;

use quorate_engine::trace::Entity;
use quorate_engine::{Nanos, NodeId, WorldTime};
use quorate_linux::kernel::{Execution, ExitStatus, JobId, ProcessEnd, Service};

use super::Nodes;
use crate::failures::early_exit::{EarlyExit, LastLines, Symptom};
use crate::simulation::agenda::{Phase, ScheduledEvent};
use crate::simulation::context::{Context, RunResult};

/// Scripts let short commands fail all the time.
const MIN_LIFE: Nanos = Nanos::from_secs(1);
/// The command may end with its process, or start it again, within this time.
const GRACE: Nanos = Nanos::from_secs(2);

#[derive(Clone, Debug)]
pub(super) struct FailedProcess {
    program: Arc<Execution>,
    status: ExitStatus,
    at: WorldTime,
    /// Whether it has a program of its own, and that has not succeeded.
    has_failed: bool,
    /// Whether it has failed, and has listened to other machines in this or an earlier life of the
    /// node.
    is_failed_server: bool,
    /// What it has abandoned, if only that shows that it was a server.
    services: Vec<Service>,
    /// Whether it was as short-lived as a command of a script, and began after the line `ready`
    /// if there is one.
    is_passing: bool,
    /// Whether it began when the node served already, as a helper for one task does.
    is_late: bool,
    /// Whether it has printed the line `ready`.
    is_announcer: bool,
    /// Whether somebody has asked for one of its services, long after its end.
    is_wanted: bool,
    /// Whether an error of the disk explains its end.
    is_excused: bool,
    last_lines: LastLines,
}

impl FailedProcess {
    /// Whether the end of its whole command at this time follows from an error of the disk.
    pub(super) fn excuses_end(&self, now: WorldTime) -> bool {
        self.is_excused && now.since(self.at) < GRACE * 2
    }

    /// Whether a program that listens takes its place.
    pub(super) fn is_replaced_by(&self, server: &Execution) -> bool {
        server.began >= self.at
    }

    fn was_local(&self) -> bool {
        self.services.iter().any(|service| !service.is_public())
    }

    /// Whether its services are gone, and the node cannot do without them.
    fn is_missed(&self, cx: &Context<'_>, nodes: &Nodes, node: NodeId) -> bool {
        let left = Vec::from_iter(cx.kernel.services(node));
        if self.services.is_empty() || left.iter().any(|it| self.services.contains(it)) {
            return false;
        }
        let is_needed = match self.was_local() {
            // Many runtimes give each process a Unix socket, also those of short commands.
            true => left.is_empty() && !self.is_passing && !nodes[node].is_serving,
            false => self.is_announcer || !left.iter().any(Service::is_public),
        };
        is_needed || self.is_wanted
    }

    /// Whether it was a server, and nobody has stopped it.
    fn is_server(&self, cx: &Context<'_>, nodes: &Nodes, node: NodeId) -> bool {
        !self.status.is_requested() && (self.is_failed_server || self.is_missed(cx, nodes, node))
    }

    /// Whether nothing has taken over its work.
    fn is_missing(&self, cx: &Context<'_>, nodes: &Nodes, node: NodeId, job: JobId) -> bool {
        let living = cx.kernel.processes.programs_of(job);
        let mut alike = living.filter(|it| it.arguments == self.program.arguments);
        if self.has_failed {
            return alike.next().is_none();
        }
        // An older process with the same arguments is the wrapper that has forked it.
        !alike.any(|it| it.began >= self.at) && self.is_missed(cx, nodes, node)
    }

    fn symptom(&self, cx: &Context<'_>, node: NodeId) -> Symptom {
        let FailedProcess { program, status, at, last_lines, .. } = self;
        let machine = cx.plan.name_of(node);
        let ended = format!("the process `{}` of {machine} has ended with {status}", program.name);
        let text = format!(
            "{}\n  That was at {at}. The rest of the node's command went on.",
            last_lines.explain(&ended)
        );
        // The nodes of a group may run copies of one program, such as `server-0` and `server-1`.
        let name = cx.plan.within_group(node, &program.name.replace(char::is_numeric, ""));
        let mut symptom = Symptom::of_exit(text, &name, status.signal(), last_lines);
        symptom.about.extend(entities_of_end(program));
        symptom.about.extend(status.code().map(Entity::ExitCode));
        symptom.on([node])
    }
}

impl Nodes {
    pub(in crate::simulation) fn handle_process_end(
        &mut self,
        cx: &mut Context<'_>,
        end: ProcessEnd,
    ) {
        let ProcessEnd { job, program, status, has_failed, abandoned } = end;
        let Some((id, number)) = cx.jobs.program_of(job) else { return };
        let now = cx.now();
        let node = &mut self.all[id.index()];
        // An entrypoint starts and stops servers of its own, and a service has other checks.
        if node.service.is_some() {
            return;
        }
        let is_failed_server = has_failed && node.servers.contains(&program.arguments);
        // What ends before its program says that it is ready belongs to the start.
        let is_starting = node.programs[number].awaits_line();
        let services = if is_failed_server || is_starting { Vec::new() } else { abandoned };
        let has_served = is_failed_server || !services.is_empty();
        let is_short_lived = now.since(program.began) < MIN_LIFE;
        if !has_served && (is_short_lived || !has_failed) || node.is_stopping {
            return;
        }
        let has_lived_at = |time: Option<WorldTime>| time.map(|time| time >= program.began);
        let is_passing =
            is_short_lived && has_lived_at(node.programs[number].ready_at) != Some(true);
        let is_late = has_lived_at(node.programs[number].first_listened) == Some(false);
        let announcer = node.programs[number].announcer.as_ref();
        let is_announcer = announcer.is_some_and(|it| Arc::ptr_eq(it, &program));
        let about = entities_of_end(&program);
        cx.note_step(id, format!("its process `{}` ends with {status}", program.name), about);
        cx.after(GRACE, ScheduledEvent::Abandoned(job));
        let disk = cx.kernel.storage.disk(id);
        let failed = &mut node.programs[number].failed;
        failed.retain(|earlier| earlier.program.arguments != program.arguments);
        failed.push(FailedProcess {
            program,
            status,
            at: now,
            has_failed,
            is_failed_server,
            services,
            is_passing,
            is_late,
            is_announcer,
            is_wanted: false,
            is_excused: disk.excuses_end(now) && !status.is_requested(),
            last_lines: cx.jobs.get(job).expect("the job runs").last_lines.clone(),
        });
    }

    /// A process that listens only to its own machine replaces those that did the same.
    pub(in crate::simulation) fn handle_local_listening(
        &mut self,
        cx: &Context<'_>,
        job: JobId,
        server: &Execution,
    ) {
        let Some((id, number)) = cx.jobs.program_of(job) else { return };
        let program = &mut self.all[id.index()].programs[number];
        let replaced =
            program.failed.extract_if(.., |it| it.was_local() && it.is_replaced_by(server));
        program.replaces_servers |= replaced.count() > 0;
    }

    /// Somebody has asked a node in vain for what one of its processes has abandoned.
    pub(in crate::simulation) fn handle_unserved(
        &mut self,
        cx: &mut Context<'_>,
        id: NodeId,
        service: &Service,
    ) {
        for program in &mut self.all[id.index()].programs {
            let Some(job) = program.job else { continue };
            for failed in program.failed.iter_mut().filter(|it| it.services.contains(service)) {
                // A helper's last callers may come just after its end, or be held up by a fault.
                let may_be_delayed = cx.now().since(failed.at) < GRACE
                    || (failed.is_passing || failed.is_late) && cx.phase() <= Phase::Faults;
                if !may_be_delayed && !std::mem::replace(&mut failed.is_wanted, true) {
                    cx.after(Nanos::ZERO, ScheduledEvent::Abandoned(job));
                }
            }
        }
    }

    /// The failed processes of a job that nobody has started again.
    fn missing_from(&self, cx: &Context<'_>, job: JobId) -> Vec<&FailedProcess> {
        let Some((id, number)) = cx.jobs.program_of(job) else { return Vec::new() };
        self[id].programs[number]
            .failed
            .iter()
            .filter(|it| it.is_missing(cx, self, id, job))
            .collect()
    }

    /// Judges a job that has had the time to replace a failed process. After an error of the disk it
    /// kills the job, so that it starts again as a whole, and returns the status of that end.
    pub(in crate::simulation) fn judge_abandoned(
        &self,
        cx: &mut Context<'_>,
        job: JobId,
    ) -> RunResult<Option<ExitStatus>> {
        let Some((node, _)) = cx.jobs.program_of(job) else { return Ok(None) };
        let due = self.missing_from(cx, job).into_iter().rfind(|it| cx.now().since(it.at) >= GRACE);
        let Some(failed) = due else { return Ok(None) };
        let is_server = failed.is_server(cx, self, node);
        if failed.is_excused || is_server && may_stay_down(cx, node) {
            cx.kernel.kill_job(job);
            return Ok(Some(failed.status));
        }
        // A shell that is paused, or that has begun something new, may yet start the server again.
        let may_recover = cx.kernel.is_paused(node)
            || cx.kernel.processes.programs_of(job).any(|it| it.began >= failed.at);
        // After a helper, the server itself may still be starting. The end of the run shows that.
        let is_certain = failed.is_failed_server
            || failed.is_wanted && !failed.is_passing && cx.phase() > Phase::Starting;
        if is_server && is_certain && !may_recover {
            Err(EarlyExit::NodeEnded(failed.symptom(cx, node)))
        } else {
            Ok(None)
        }
    }

    /// Fails if a server has ended by itself, and is not back.
    pub(in crate::simulation) fn require_servers(&self, cx: &Context<'_>) -> RunResult {
        for (id, job) in cx.jobs.iter().filter(|(_, job)| !may_stay_down(cx, job.node)) {
            let Some((node, number)) = cx.jobs.program_of(id) else { continue };
            let mut missing = self.missing_from(cx, id);
            // A loop may start a server anew for each request.
            if self[node].programs[number].replaces_servers {
                missing.retain(|it| it.services.is_empty() || cx.now().since(it.at) >= GRACE);
            }
            missing.retain(|it| it.is_server(cx, self, node) && !it.is_excused);
            if let Some(failed) = missing.first() {
                return Err(EarlyExit::ServerMissing(failed.symptom(cx, job.node)));
            }
        }
        Ok(())
    }

    /// Lists the processes whose ports have stayed closed since they exited with 0.
    pub(in crate::simulation) fn note_ended_listeners(&self, cx: &mut Context<'_>) {
        for id in cx.plan.node_ids() {
            let left = Vec::from_iter(cx.kernel.services(id));
            for process in self[id].programs.iter().flat_map(|it| &it.failed) {
                let is_gone = |it: &Service| it.is_public() && !left.contains(it);
                if process.status.is_success()
                    && !process.is_passing
                    && !process.is_excused
                    && process.services.iter().any(is_gone)
                {
                    let name = process.program.name.replace(char::is_numeric, "");
                    cx.checks.findings.ended_listeners.note(name);
                }
            }
        }
    }

    /// Further lines for the message of a cluster that does not work.
    pub(in crate::simulation) fn failed_processes(&self, cx: &Context<'_>) -> String {
        let mut text = String::new();
        for (id, job) in cx.jobs.iter().filter(|(id, _)| cx.jobs.program_of(*id).is_some()) {
            let node = cx.plan.name_of(job.node);
            if let Some(FailedProcess { program, status, at, .. }) = self.missing_from(cx, id).pop()
            {
                let name = &program.name;
                text +=
                    &format!("\n  The process `{name}` of {node} has ended with {status} at {at}.");
            }
        }
        text
    }
}

/// By these the explanation of a failure finds the step in which the process has ended.
pub(in crate::simulation) fn entities_of_end(program: &Execution) -> Vec<Entity> {
    vec![Entity::topic("process-ends"), Entity::text(&program.name)]
}

/// Whether a node's disk is such that it may refuse to start.
pub(in crate::simulation) fn may_stay_down(cx: &Context<'_>, node: NodeId) -> bool {
    cx.kernel.storage.disk(node).has_lost_data && !cx.plan.machines.strict_disks
}
