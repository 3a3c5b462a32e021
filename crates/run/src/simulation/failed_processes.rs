//! Processes of a node that fail while others of the same command go on, as in `a & b & wait`.

use std::sync::Arc;

use quorate_engine::{Nanos, WorldTime};

use super::{RunResult, ScheduledEvent, Simulation};
use crate::early_exit::{EarlyExit, LastLines};
use crate::kernel::{Execution, ExitStatus, JobId};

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
    pub(super) is_excused: bool,
    last_lines: LastLines,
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
        self.note_step(id, format!("its process `{}` ends with {status}", program.name));
        let disk = &self.kernel.storage[id.index()].disk;
        let is_excused = disk.excuses_end(now) && !status.is_requested();
        if is_excused || is_server && disk.has_lost_data && !status.is_requested() {
            self.after(GRACE, ScheduledEvent::Abandoned(job));
        }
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
        failed.filter(move |it| !self.kernel.processes.runs(job, &it.program.arguments))
    }

    /// Ends a command whose process has failed with its disk, so that it starts again as a whole.
    pub(super) fn end_abandoned(&mut self, id: JobId) -> RunResult {
        let Some(status) = self.missing_from(id).last().map(|it| it.status) else { return Ok(()) };
        self.kernel.kill_job(id);
        self.handle_end(id, status)
    }

    /// Fails if a server has ended by itself, and is not back.
    pub(super) fn require_servers(&self) -> RunResult {
        for (id, job) in &self.jobs {
            let has_lost_data = self.kernel.storage[job.node.index()].disk.has_lost_data;
            let mut missing = self.missing_from(*id).filter(|it| it.is_server && !it.is_excused);
            if let Some(it) = missing.find(|_| !has_lost_data || self.plan.machines.strict_disks) {
                let (name, lines) = (self.plan.name_of(job.node), it.last_lines.explanation());
                let text = format!(
                    "the process `{}` of {name} has ended with {}",
                    it.program.name, it.status
                );
                let rest =
                    format!("That was at {}. The rest of the node's command went on.", it.at);
                return Err(EarlyExit::NodeEnded(format!("{text}{lines}\n  {rest}")));
            }
        }
        Ok(())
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
        }
        text
    }
}
