//! Processes of a node that fail while others of the same command go on, as in `a & b & wait`.
//!
//! A server that exits with 0 has failed too. But helpers and the parents of daemons exit like that
//! all the time, so such an end counts only if it leaves the process's ports unserved.

use std::sync::Arc;

use quorate_engine::trace::Entity;
use quorate_engine::{Nanos, NodeId, WorldTime};
use quorate_linux::kernel::{Execution, ExitStatus, JobId, ProcessEnd};

use super::Nodes;
use crate::early_exit::{EarlyExit, LastLines, Symptom};
use crate::simulation::agenda::ScheduledEvent;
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
    /// Whether it has listened, in this or an earlier life of the node, and nobody has stopped it.
    is_server: bool,
    /// The ports that it has left unserved, if only they show that it was a server.
    ports: Vec<u16>,
    /// Whether it may have been a helper that listens for one task: it was short-lived, or began
    /// when the node served already. Its ports are not missed then, as long as the node has others.
    may_be_helper: bool,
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

    /// Whether nothing has taken over its work.
    fn is_missing(&self, cx: &Context<'_>, node: NodeId, job: JobId) -> bool {
        let mut living = cx.kernel.processes.programs_of(job);
        if self.ports.is_empty() {
            return living.all(|it| it.arguments != self.program.arguments);
        }
        // An older process with the same arguments is the wrapper that has forked it.
        let is_back =
            living.any(|it| it.arguments == self.program.arguments && it.began >= self.at);
        let mut served = cx.kernel.served_ports(node);
        !is_back && !served.any(|port| self.may_be_helper || self.ports.contains(&port))
    }

    fn fail_run(&self, cx: &Context<'_>, node: NodeId) -> EarlyExit {
        let FailedProcess { program, status, at, last_lines, .. } = self;
        let text = format!(
            "the process `{}` of {} has ended with {status}{}\n  That was at {at}. The rest of the \
             node's command went on.",
            program.name,
            cx.plan.name_of(node),
            last_lines.explanation()
        );
        // The nodes of a group may run copies of one program, such as `server-0` and `server-1`.
        let name = cx.plan.within_group(node, &program.name.replace(char::is_numeric, ""));
        let mut symptom = Symptom::of_exit(text, &name, status.signal(), last_lines);
        symptom.about.extend(entities_of_end(program));
        EarlyExit::NodeEnded(symptom.on([node]))
    }
}

impl Nodes {
    pub(in crate::simulation) fn handle_process_end(
        &mut self,
        cx: &mut Context<'_>,
        end: ProcessEnd,
    ) {
        let ProcessEnd { job, program, status, has_failed, abandoned_ports } = end;
        let Some((id, number)) = cx.jobs.program_of(job) else { return };
        let now = cx.now();
        let node = &mut self.all[id.index()];
        let is_failed_server = has_failed && node.servers.contains(&program.arguments);
        // What ends before its program says that it is ready belongs to the start.
        let is_starting = node.programs[number].awaits_line();
        let ports = if is_failed_server || is_starting { Vec::new() } else { abandoned_ports };
        let is_server = is_failed_server || !ports.is_empty();
        let is_short_lived = now.since(program.began) < MIN_LIFE;
        if !is_server && (is_short_lived || !has_failed) || node.is_stopping {
            return;
        }
        let is_late = node.programs[number].first_listened.is_some_and(|at| at < program.began);
        let about = entities_of_end(&program);
        cx.note_step(id, format!("its process `{}` ends with {status}", program.name), about);
        cx.after(GRACE, ScheduledEvent::Abandoned(job));
        let disk = &cx.kernel.storage[id.index()].disk;
        let failed = &mut node.programs[number].failed;
        failed.retain(|earlier| earlier.program.arguments != program.arguments);
        failed.push(FailedProcess {
            may_be_helper: !ports.is_empty() && (is_short_lived || is_late),
            ports,
            program,
            status,
            at: now,
            is_server: is_server && !status.is_requested(),
            is_excused: disk.excuses_end(now) && !status.is_requested(),
            last_lines: cx.jobs.get(job).expect("the job runs").last_lines.clone(),
        });
    }

    /// The failed processes of a job that nobody has started again.
    fn missing_from(&self, cx: &Context<'_>, job: JobId) -> Vec<&FailedProcess> {
        let Some((id, number)) = cx.jobs.program_of(job) else { return Vec::new() };
        self[id].programs[number].failed.iter().filter(|it| it.is_missing(cx, id, job)).collect()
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
        if failed.is_excused || failed.is_server && may_stay_down(cx, node) {
            cx.kernel.kill_job(job);
            return Ok(Some(failed.status));
        }
        // A shell that is paused, or that has begun something new, may yet start the server again.
        // After a helper, the server itself may still be starting.
        let may_recover = cx.kernel.is_paused(node)
            || failed.may_be_helper
            || cx.kernel.processes.programs_of(job).any(|it| it.began >= failed.at);
        if failed.is_server && !may_recover { Err(failed.fail_run(cx, node)) } else { Ok(None) }
    }

    /// Fails if a server has ended by itself, and is not back.
    pub(in crate::simulation) fn require_servers(&self, cx: &Context<'_>) -> RunResult {
        for (id, job) in cx.jobs.iter().filter(|(_, job)| !may_stay_down(cx, job.node)) {
            let Some((node, number)) = cx.jobs.program_of(id) else { continue };
            let mut missing = self.missing_from(cx, id);
            // A loop may start a server anew for each request.
            if self[node].programs[number].replaces_servers {
                missing.retain(|it| it.ports.is_empty() || cx.now().since(it.at) >= GRACE);
            }
            if let Some(failed) = missing.iter().find(|it| it.is_server && !it.is_excused) {
                return Err(failed.fail_run(cx, job.node));
            }
        }
        Ok(())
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
fn entities_of_end(program: &Execution) -> Vec<Entity> {
    vec![Entity::topic("process-ends"), Entity::text(&program.name)]
}

/// Whether a node's disk is such that it may refuse to start.
pub(super) fn may_stay_down(cx: &Context<'_>, node: NodeId) -> bool {
    cx.kernel.storage[node.index()].disk.has_lost_data && !cx.plan.machines.strict_disks
}
