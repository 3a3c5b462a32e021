//! Processes of a node that fail while others of the same command go on, as in `a & b & wait`.

use std::sync::Arc;

use quorate_engine::trace::Entity;
use quorate_engine::{Nanos, NodeId, WorldTime};
use quorate_linux::kernel::{Execution, ExitStatus, JobId};

use super::{RunResult, ScheduledEvent, Simulation};
use crate::early_exit::{EarlyExit, LastLines, Symptom};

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
}

impl Simulation<'_> {
    pub(super) fn handle_failed_process(
        &mut self,
        job: JobId,
        program: Arc<Execution>,
        status: ExitStatus,
    ) {
        let (Some((id, number)), now) = (self.program_of(job), self.kernel.now()) else { return };
        let is_server = self.nodes[id.index()].servers.contains(&program.arguments);
        if !is_server && now.since(program.began) < MIN_LIFE || self.stopping_step(id).is_some() {
            return;
        }
        let about = vec![Entity::topic("process-ends"), Entity::text(&*program.name)];
        self.note_step(id, format!("its process `{}` ends with {status}", program.name), about);
        let disk = &self.kernel.storage[id.index()].disk;
        let is_excused = disk.excuses_end(now) && !status.is_requested();
        self.after(GRACE, ScheduledEvent::Abandoned(job));
        let (last_lines, is_server) =
            (self.jobs[&job].last_lines.clone(), is_server && !status.is_requested());
        let failed = &mut self.nodes[id.index()].programs[number].failed;
        failed.retain(|earlier| earlier.program.arguments != program.arguments);
        failed.push(FailedProcess { program, status, at: now, is_server, is_excused, last_lines });
    }

    /// The failed processes of a job that nobody has started again.
    fn missing_from(&self, job: JobId) -> impl Iterator<Item = &FailedProcess> {
        let failed =
            self.program_of(job).map(|(id, it)| &self.nodes[id.index()].programs[it].failed);
        let failed = failed.into_iter().flatten();
        failed.filter(move |it| {
            self.kernel.processes.programs_of(job).all(|own| own.arguments != it.program.arguments)
        })
    }

    /// Whether a node's disk is such that it may refuse to start.
    pub(super) fn may_stay_down(&self, node: NodeId) -> bool {
        self.kernel.storage[node.index()].disk.has_lost_data && !self.plan.machines.strict_disks
    }

    /// Judges a job that has had the time to replace a failed process. After an error of the disk
    /// the job ends, so that it starts again as a whole.
    pub(super) fn judge_abandoned(&mut self, id: JobId) -> RunResult {
        let now = self.kernel.now();
        let due = self.missing_from(id).filter(|it| now.since(it.at) >= GRACE).last().cloned();
        let (Some(failed), Some((node, _))) = (due, self.program_of(id)) else { return Ok(()) };
        if failed.is_excused || failed.is_server && self.may_stay_down(node) {
            self.kernel.kill_job(id);
            return self.handle_end(id, failed.status);
        }
        // A shell that is paused, or that has begun something new, may yet start the server again.
        let may_recover = self.kernel.is_paused(node)
            || self.kernel.processes.programs_of(id).any(|it| it.began >= failed.at);
        if failed.is_server && !may_recover {
            Err(self.server_ended(node, &failed))
        } else {
            Ok(())
        }
    }

    /// Fails if a server has ended by itself, and is not back.
    pub(super) fn require_servers(&self) -> RunResult {
        for (id, job) in self.jobs.iter().filter(|(_, job)| !self.may_stay_down(job.node)) {
            if let Some(failed) = self.missing_from(*id).find(|it| it.is_server && !it.is_excused) {
                return Err(self.server_ended(job.node, failed));
            }
        }
        Ok(())
    }

    fn server_ended(&self, node: NodeId, failed: &FailedProcess) -> EarlyExit {
        let FailedProcess { program, status, at, last_lines, .. } = failed;
        let text = format!(
            "the process `{}` of {} has ended with {status}{}\n  That was at {at}. The rest of the \
             node's command went on.",
            program.name,
            self.plan.name_of(node),
            last_lines.explanation()
        );
        EarlyExit::NodeEnded(
            Symptom::of_exit(text, &program.name, status.signal(), last_lines).on([node]),
        )
    }

    /// Further lines for the message of a cluster that does not work.
    pub(super) fn failed_processes(&self) -> String {
        let mut text = String::new();
        for (id, job) in &self.jobs {
            if let Some(FailedProcess { program, status, at, .. }) = self.missing_from(*id).last() {
                let (node, name) = (self.plan.name_of(job.node), &program.name);
                text +=
                    &format!("\n  The process `{name}` of {node} has ended with {status} at {at}.");
            }
            let errors = job.last_lines.fatal_errors();
            if self.program_of(*id).is_some() && !errors.is_empty() {
                let (node, errors) = (self.plan.name_of(job.node), errors.join("\n  | "));
                text += &format!("\n  The last errors of {node}:\n  | {errors}");
            }
        }
        text
    }
}
