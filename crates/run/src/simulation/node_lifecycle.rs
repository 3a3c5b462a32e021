//! The life of a node: it is prepared, starts, is kept down, and starts again.

use std::collections::BTreeSet;

use quorate_engine::trace::Kind;
use quorate_engine::{Count, Nanos, NodeId};
use quorate_linux::kernel::{ExitStatus, JobId};
use regex_lite::Regex;

use super::command_execution::{Job, Role};
use super::failed_processes::FailedProcess;
use super::operator_actions::StepId;
use super::{Phase, RunResult, ScheduledEvent, Simulation};
use crate::early_exit::{EarlyExit, Symptom};
use crate::plan::{Kill, NodePlan, NodeProgram};

/// How long a service manager waits before it starts a node again whose disk has failed.
const RESTART_DELAY: Nanos = Nanos::from_millis(500);

#[derive(Clone, Debug)]
pub(super) struct Node {
    pub(super) programs: Vec<RunningProgram>,
    prepare: Option<String>,
    /// How many faults and actions keep the node down.
    pub(super) holds: u32,
    pub(super) has_listened: bool,
    /// Whether it has ever been ready by its own output or by listening.
    pub(super) shows_readiness: bool,
    /// The arguments of all processes that have ever listened on it.
    pub(super) servers: BTreeSet<Vec<u8>>,
    /// Whether it has refused its damaged disk, and stays down.
    pub(super) is_lost: bool,
    /// The step of an action that is under way at it.
    pub(super) step: Option<StepId>,
}

#[derive(Clone, Debug)]
pub(super) struct RunningProgram {
    pub(super) name: String,
    pub(super) command: String,
    /// The pattern of the line by which it is ready, and whether it has printed one.
    pub(super) ready: Option<Regex>,
    pub(super) is_ready: bool,
    pub(super) job: Option<JobId>,
    starts: u32,
    /// How many reasons there are to keep this program down, beside those for its node.
    holds: u32,
    pub(super) failed: Vec<FailedProcess>,
}

impl Node {
    pub(super) fn new(plan: &NodePlan) -> Node {
        let program = |(name, NodeProgram { command, ready })| RunningProgram {
            name,
            command,
            ready: ready.and_then(|pattern| Regex::new(&pattern).ok()),
            is_ready: false,
            job: None,
            starts: 0,
            holds: 0,
            failed: Vec::new(),
        };
        Node {
            programs: plan.programs().into_iter().map(program).collect(),
            prepare: plan.prepare.clone(),
            holds: 0,
            has_listened: false,
            shows_readiness: false,
            servers: BTreeSet::new(),
            is_lost: false,
            step: None,
        }
    }

    pub(super) fn jobs(&self) -> Vec<JobId> {
        self.programs.iter().filter_map(|program| program.job).collect()
    }
}

impl Simulation<'_> {
    pub(super) fn has_lost_node(&self) -> bool {
        self.nodes.iter().any(|node| node.is_lost)
    }

    /// The node, and the position among its programs, of a job that is one.
    pub(super) fn program_of(&self, job: JobId) -> Option<(NodeId, usize)> {
        let node = self.jobs.get(&job)?.node;
        Some((
            node,
            self.nodes.get(node.index())?.programs.iter().position(|it| it.job == Some(job))?,
        ))
    }

    /// Starts those of a node's programs that are down, and that nothing keeps down.
    pub(super) fn start_node(&mut self, id: NodeId) -> RunResult {
        let node = &mut self.nodes[id.index()];
        if let Some(command) = node.prepare.take() {
            return self.start_job(id, Role::Prepare, &command, 0).map(drop);
        }
        for number in 0..node.programs.len() {
            let node = &mut self.nodes[id.index()];
            let (is_down, program) = (node.jobs().is_empty(), &mut node.programs[number]);
            if program.job.is_some() || program.holds > 0 || node.holds > 0 {
                continue;
            }
            let (command, start) = (program.command.clone(), program.starts);
            (program.starts, program.is_ready, program.failed) = (start + 1, false, Vec::new());
            if is_down {
                node.has_listened = false;
                let storage = &mut self.kernel.storage[id.index()];
                storage.disk.forget_failure();
                storage.usage.was_full = false;
            }
            self.kernel.world.faults.count_name(Count::Restart.name(), (start > 0).into());
            let job = self.start_job(id, Role::Node, &command, start)?;
            self.nodes[id.index()].programs[number].job = Some(job);
            if number == 0 {
                self.with_maelstrom(|maelstrom| maelstrom.init(id.0))?;
            }
        }
        self.go_on_if_ready()
    }

    /// Ends one hold on a node or on one of its programs, which start after the last.
    pub(super) fn release(&mut self, id: NodeId, program: Option<usize>) -> RunResult {
        let node = &mut self.nodes[id.index()];
        *program.map_or(&mut node.holds, |number| &mut node.programs[number].holds) -= 1;
        self.start_node(id)
    }

    fn hold_program(&mut self, id: NodeId, number: usize, time: Nanos) {
        self.nodes[id.index()].programs[number].holds += 1;
        self.after(time, ScheduledEvent::Release(id, Some(number)));
    }

    pub(super) fn kill_program(&mut self, id: NodeId, kill: &Kill) {
        let programs = &mut self.nodes[id.index()].programs;
        let Some(number) = programs.iter().position(|it| it.name == kill.program) else { return };
        if let Some(job) = programs[number].job.take() {
            self.kernel.kill_job(job);
            self.jobs.remove(&job);
            self.kernel.world.faults.count_name("kill", 1);
            self.hold_program(id, number, kill.down);
        }
    }

    pub(super) fn handle_end_of_node(
        &mut self,
        job_id: JobId,
        job: &Job,
        status: ExitStatus,
    ) -> RunResult {
        let (id, node) = (job.node, &mut self.nodes[job.node.index()]);
        let Some(number) = node.programs.iter().position(|it| it.job == Some(job_id)) else {
            return Ok(());
        };
        node.programs[number].job = None;
        let (is_last, program) = (node.jobs().is_empty(), &node.programs[number]);
        let who = match node.programs.len() {
            1 => self.plan.name_of(id),
            _ => format!("the program '{}' of {}", program.name, self.plan.name_of(id)),
        };
        let name = if node.programs.len() == 1 { "node".to_owned() } else { program.name.clone() };
        let disk = &self.kernel.storage[id.index()].disk;
        let now = self.kernel.now();
        let is_excused =
            disk.excuses_end(now) || program.failed.iter().any(|it| it.excuses_end(now));
        let (kind, error) = match is_last {
            true => (Kind::Halt, status.to_string()),
            false => (Kind::Run, format!("{who} ends with {status}")),
        };
        self.kernel.world.trace.step(now, id, kind, |step| step.error = Some(error));
        if let Some(step) = self.stopping_step(id) {
            return if is_last { self.run_step_command(step, id) } else { Ok(()) };
        } else if is_excused {
            self.kernel.world.faults.count_name(Count::Halt.name(), 1);
            self.hold_program(id, number, RESTART_DELAY);
            return Ok(());
        }
        if self.may_stay_down(id) {
            let node = &mut self.nodes[id.index()];
            self.kernel.world.faults.count_name(Count::StartRefused.name(), 1);
            (node.holds, node.is_lost) = (node.holds + 1, true);
            self.note(|| {
                format!("{who} stays down: it may refuse a disk on which a sync has failed")
            });
            self.shorten_recovery();
            return Ok(());
        }
        let mut text = format!("{who} has ended with {status}{}", job.last_lines.explanation());
        if self.kernel.storage[id.index()].usage.was_full {
            text += "\n  Its files have filled its disk or its temporary folders. If it needs more \
                     space, raise `disk_size` in [nodes].";
        }
        if self.phase == Phase::Starting {
            text += "\n  No fault has struck yet. If all seeds fail like this, correct the node's command.";
        }
        Err(EarlyExit::NodeEnded(
            Symptom::of_exit(text, &name, status.signal(), &job.last_lines).on([id]),
        ))
    }
}
