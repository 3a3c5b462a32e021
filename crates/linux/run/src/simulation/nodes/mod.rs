//! The life of a node: it is prepared, starts, is kept down, and starts again.

pub(super) mod failed_processes;
mod killed_children;
mod known_ends;
mod loss_of_data;
mod names;
mod readiness;
mod replacement;
mod services;
mod stock_servers;

use std::collections::BTreeSet;
use std::ops::Index;
use std::sync::Arc;

use quorate_engine::trace::{Entity, Kind};
use quorate_engine::{Count, Nanos, NodeId, WorldTime};
use quorate_linux::kernel::{Execution, ExitStatus, JobId};
use regex_lite::Regex;

use self::failed_processes::{FailedProcess, may_stay_down};
use self::known_ends::KnownEnds;
use self::services::{Service, ServiceEnd, Work};
use super::agenda::{Phase, ScheduledEvent};
use super::clients::Clients;
use super::context::{Context, RunResult};
use super::jobs::{Job, Role};
use crate::failures::early_exit::{EarlyExit, Symptom};
use crate::plan::{Kill, NodePlan, NodeProgram, Plan, Strategy};

/// How long a service manager waits before it starts a node again whose disk has failed.
const RESTART_DELAY: Nanos = Nanos::from_millis(500);

#[derive(Clone, Debug)]
pub struct Nodes {
    all: Vec<Node>,
    /// Whether one of them has said that the setup is complete.
    is_set_up: bool,
    known_ends: KnownEnds,
}

#[derive(Clone, Debug)]
pub struct Node {
    programs: Vec<RunningProgram>,
    prepare: Option<String>,
    /// How many faults and actions keep the node down.
    holds: u32,
    /// Whether one of the holds is that of an action which has asked the node to stop, and has not
    /// finished its step.
    is_stopping: bool,
    /// Whether it has listened since its start, or has answered the clients' first messages.
    is_serving: bool,
    /// Whether it has ever been ready by its own output or by serving.
    shows_readiness: bool,
    /// The arguments of all processes that have ever listened on it.
    servers: BTreeSet<Vec<u8>>,
    /// Whether one of those is a well-known database or broker.
    is_stock: bool,
    /// Whether it has refused its damaged disk, and stays down.
    is_lost: bool,
    service: Option<Service>,
}

#[derive(Clone, Debug)]
struct RunningProgram {
    name: String,
    command: String,
    /// Whether an action has given it that command.
    is_replaced: bool,
    /// The pattern of the line by which it is ready, and when it has printed one.
    ready: Option<Regex>,
    ready_at: Option<WorldTime>,
    /// The process that has printed the line `ready`.
    announcer: Option<Arc<Execution>>,
    job: Option<JobId>,
    starts: u32,
    /// How many reasons there are to keep this program down, beside those for its node.
    holds: u32,
    failed: Vec<FailedProcess>,
    /// If a fault has killed a child since its start: how long it stays down if it ends with that.
    down_with_child: Option<Nanos>,
    /// When one of its processes has first listened, since its start.
    first_listened: Option<WorldTime>,
    /// Whether one of its processes has ever begun to listen after another one had failed.
    replaces_servers: bool,
}

/// What the end of a program means, if it does not fail the run.
#[derive(Clone, Copy, Debug)]
pub(super) enum ProgramEnd {
    /// It has a reason, and nothing else follows from it.
    Expected,
    /// A service has done its work, or is going to start again. Others may have waited for that.
    OfService,
    /// It was the last program of a node that an action has asked to stop.
    NodeStopped,
    /// The node stays down for good.
    NodeLost,
}

impl Node {
    fn new(plan: &NodePlan) -> Node {
        let program = |(name, NodeProgram { command, ready })| RunningProgram {
            name,
            command,
            is_replaced: false,
            ready: ready.and_then(|pattern| Regex::new(&pattern).ok()),
            ready_at: None,
            announcer: None,
            job: None,
            starts: 0,
            holds: 0,
            failed: Vec::new(),
            down_with_child: None,
            first_listened: None,
            replaces_servers: false,
        };
        Node {
            programs: plan.programs().into_iter().map(program).collect(),
            prepare: plan.prepare.clone(),
            holds: 0,
            is_stopping: false,
            is_serving: false,
            shows_readiness: false,
            servers: BTreeSet::new(),
            is_stock: false,
            is_lost: false,
            service: plan.service.as_ref().map(|_| Service::new(plan)),
        }
    }

    pub(super) fn jobs(&self) -> Vec<JobId> {
        self.programs.iter().filter_map(|program| program.job).collect()
    }

    /// Whether all its programs run.
    pub(super) fn is_running(&self) -> bool {
        self.programs.iter().all(|program| program.job.is_some())
    }

    /// Whether it is a service that has done its work, and never starts again.
    pub(crate) fn has_finished(&self) -> bool {
        self.service.as_ref().is_some_and(|service| service.work == Work::Finished)
    }

    /// Whether more than the present step of an action keeps it down.
    pub(super) fn is_machine_down(&self) -> bool {
        self.holds > u32::from(self.is_stopping)
    }
}

impl Index<NodeId> for Nodes {
    type Output = Node;

    fn index(&self, id: NodeId) -> &Node {
        &self.all[id.index()]
    }
}

impl Nodes {
    pub(super) fn of(plan: &Plan) -> Nodes {
        Nodes {
            all: plan.nodes.iter().map(Node::new).collect(),
            is_set_up: false,
            known_ends: KnownEnds::default(),
        }
    }

    pub(super) fn lost_count(&self) -> u64 {
        self.all.iter().filter(|node| node.is_lost).count() as u64
    }

    pub(super) fn has_lost_one(&self) -> bool {
        self.lost_count() > 0
    }

    /// Whether a node has ever listened.
    pub(super) fn has_server(&self) -> bool {
        self.all.iter().any(|node| !node.servers.is_empty())
    }

    /// Starts those of a node's programs that are down, and that nothing keeps down.
    pub(super) fn start(
        &mut self,
        cx: &mut Context<'_>,
        clients: &mut dyn Clients,
        id: NodeId,
    ) -> RunResult {
        if self[id].has_finished() || self.awaited_dependency(cx, id).is_some() {
            return Ok(());
        }
        let node = &mut self.all[id.index()];
        if let Some(command) = node.prepare.take() {
            return cx.start_job(id, Role::Prepare, &command, 0).map(drop);
        }
        for number in 0..node.programs.len() {
            let is_down = node.jobs().is_empty();
            let program = &mut node.programs[number];
            if program.job.is_some() || program.holds > 0 || node.holds > 0 {
                continue;
            }
            let start = program.starts;
            program.starts += 1;
            program.ready_at = None;
            program.failed.clear();
            program.down_with_child = None;
            program.first_listened = None;
            if is_down {
                node.is_serving = false;
                let disk = cx.kernel.storage.disk_mut(id);
                disk.forget_failure();
                disk.was_full = false;
            }
            cx.count(Count::Restart.name(), (start > 0).into());
            program.job = Some(match &mut node.service {
                Some(service) => {
                    service.start(cx, id, program.is_replaced.then_some(&program.command), start)?
                }
                None => cx.start_job(id, Role::Program(number), &program.command, start)?,
            });
            if number == 0 {
                clients.handle_start_of_node(cx, id);
            }
        }
        node.note_readiness();
        Ok(())
    }

    /// Ends one hold on a node or on one of its programs, which start after the last.
    pub(super) fn release(
        &mut self,
        cx: &mut Context<'_>,
        clients: &mut dyn Clients,
        id: NodeId,
        program: Option<usize>,
    ) -> RunResult {
        let node = &mut self.all[id.index()];
        *program.map_or(&mut node.holds, |number| &mut node.programs[number].holds) -= 1;
        self.start(cx, clients, id)
    }

    /// A fault has killed all jobs on a node's machine, and holds it until it is released.
    pub(super) fn crash(&mut self, cx: &mut Context<'_>, id: NodeId) {
        let node = &mut self.all[id.index()];
        if let Some(service) = &mut node.service {
            service.handle_stop(cx, id);
        }
        cx.jobs.remove_all_on(id);
        node.programs.iter_mut().for_each(|program| program.job = None);
        node.holds += 1;
    }

    /// Expects a node's programs to end, and holds it.
    pub(super) fn begin_stop(&mut self, id: NodeId) {
        let node = &mut self.all[id.index()];
        node.is_stopping = true;
        node.holds += 1;
    }

    /// Releases a node that was stopped, after a time.
    pub(super) fn end_stop(&mut self, cx: &mut Context<'_>, id: NodeId, down: Nanos) {
        self.all[id.index()].is_stopping = false;
        cx.after(down, ScheduledEvent::Release(id, None));
    }

    /// Gives a node's first program another command, from its next start on.
    pub(super) fn replace_command(&mut self, id: NodeId, command: &str) {
        let program = &mut self.all[id.index()].programs[0];
        command.clone_into(&mut program.command);
        program.is_replaced = true;
    }

    pub(super) fn kill_program(&mut self, cx: &mut Context<'_>, id: NodeId, kill: &Kill) {
        let Node { programs, service, .. } = &mut self.all[id.index()];
        let Some(number) = programs.iter().position(|it| it.name == kill.program) else { return };
        if let Some(job) = programs[number].job.take() {
            cx.kill_job(job);
            if let Some(service) = service {
                service.handle_stop(cx, id);
            }
            cx.count(Count::Kill.name(), 1);
            self.hold_program(cx, id, number, kill.down);
        }
    }

    fn hold_program(&mut self, cx: &mut Context<'_>, id: NodeId, number: usize, time: Nanos) {
        self.all[id.index()].programs[number].holds += 1;
        cx.after(time, ScheduledEvent::Release(id, Some(number)));
    }

    /// The program at this position of its node has ended, and not by a fault.
    pub(super) fn handle_end(
        &mut self,
        cx: &mut Context<'_>,
        job: &Job,
        number: usize,
        status: ExitStatus,
    ) -> RunResult<ProgramEnd> {
        let id = job.node;
        let node = &mut self.all[id.index()];
        node.programs[number].job = None;
        let has_started = node.is_serving || node.service.as_ref().is_some_and(|it| it.is_ready);
        if let Some(service) = &mut node.service {
            service.handle_stop(cx, id);
        }
        let is_last = node.jobs().is_empty();
        let program = &node.programs[number];
        let who = match node.programs.len() {
            1 => cx.plan.name_of(id),
            _ => format!("the program '{}' of {}", program.name, cx.plan.name_of(id)),
        };
        let now = cx.now();
        let is_excused = cx.kernel.storage.disk(id).excuses_end(now)
            || program.failed.iter().any(|it| it.excuses_end(now));
        let (kind, error) = match is_last {
            true => (Kind::Halt, status.to_string()),
            false => (Kind::Run, format!("{who} ends with {status}")),
        };
        cx.trace_step(id, kind, |step| step.error = Some(error));
        if node.is_stopping {
            if cx.plan.strategy() == Some(Strategy::Recreate) {
                // Its database may have stopped first.
                cx.checks.uncaught.excuse_failed_start(id, now);
            }
            return Ok(if is_last { ProgramEnd::NodeStopped } else { ProgramEnd::Expected });
        } else if is_excused {
            cx.checks.uncaught.excuse_end(id, now);
            cx.count(Count::Halt.name(), 1);
            self.hold_program(cx, id, number, RESTART_DELAY);
            return Ok(ProgramEnd::Expected);
        } else if let Some(down) = node.downtime_with_child(number, status) {
            cx.checks.uncaught.excuse_end(id, now);
            self.hold_program(cx, id, number, down);
            return Ok(ProgramEnd::Expected);
        } else if may_stay_down(cx, id) {
            cx.checks.uncaught.excuse_end(id, now);
            cx.count(Count::StartRefused.name(), 1);
            node.holds += 1;
            node.is_lost = true;
            cx.note(|| {
                format!("{who} stays down: it may refuse a disk on which a sync has failed")
            });
            return Ok(ProgramEnd::NodeLost);
        }
        let is_serving = node.is_serving;
        match node.service.as_mut().map(|it| it.judge_end(cx, job, status, is_serving)) {
            Some(ServiceEnd::Finished) => Ok(ProgramEnd::OfService),
            Some(ServiceEnd::RestartsAfter(delay)) => {
                if !has_started {
                    cx.checks.uncaught.excuse_failed_start(id, now);
                }
                self.hold_program(cx, id, number, delay);
                Ok(ProgramEnd::OfService)
            }
            Some(ServiceEnd::Failed(advice)) => {
                let mut symptom = node.symptom_of_end(cx, job, number, &who, status);
                symptom.message += &format!("\n  {advice}");
                Err(EarlyExit::ServiceEnded(symptom))
            }
            None => Err(EarlyExit::NodeEnded(node.symptom_of_end(cx, job, number, &who, status))),
        }
    }
}

impl Node {
    /// `who` names the program at the position `number`.
    fn symptom_of_end(
        &self,
        cx: &Context<'_>,
        job: &Job,
        number: usize,
        who: &str,
        status: ExitStatus,
    ) -> Symptom {
        let id = job.node;
        let program = &self.programs[number];
        let has_reason = !program.has_only_said_it_is_ready(&job.last_lines);
        let ended = format!("{who} has ended with {status}");
        let mut text = if has_reason {
            job.last_lines.explain(&ended)
        } else {
            ended + &job.last_lines.brief()
        };
        if cx.kernel.storage.disk(id).was_full {
            text += "\n  Its files have filled its disk or its temporary folders. If it needs more \
                     space, raise `nodes.disk_size`, which applies to groups too.";
        }
        if cx.phase() == Phase::Starting && cx.checks.interruption.is_none() {
            let what = if self.service.is_some() { "the service" } else { "the node's command" };
            text += &format!(
                "\n  No fault was injected yet. If all runs fail like this, correct {what}."
            );
        }
        let name = if self.programs.len() == 1 { "node" } else { &program.name };
        let name = cx.plan.within_group(id, name);
        let mut symptom = Symptom::of_exit(text, &name, status.signal(), &job.last_lines);
        if !has_reason {
            symptom.about.clear();
        }
        symptom.about.extend(status.code().map(Entity::ExitCode));
        symptom.on([id])
    }
}
