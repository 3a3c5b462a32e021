//! The clients of a run. Each kind has a module, and answers the same calls of the phases.

mod answers;
mod drivers;
mod entrypoints;
mod maelstrom;
mod programs;
mod workload;

use quorate_engine::campaign::Outcome;
use quorate_engine::{Fault, Nanos, NodeId, WorldTime};
use quorate_history::History;
use quorate_linux::kernel::ExitStatus;

use self::drivers::Drivers;
use self::maelstrom::MessageNetwork;
use self::programs::Programs;
use super::agenda::ClientEvent;
use super::context::{Context, RunResult};
use super::jobs::{Job, Role};
use crate::plan::{Branch, Plan};

/// A client that does its own work reads this when the faults are over.
const FINISH: &[u8] = b"finish\n";

#[derive(Clone, Debug)]
pub(super) enum Clients {
    /// Programs whose operations make up a history.
    Programs(Box<Programs>),
    /// Commands that are judged by their exit codes. A run without clients has none of them.
    Drivers(Box<Drivers>),
    /// The clients and services of Maelstrom's protocol, which are part of the simulation.
    Maelstrom(Box<MessageNetwork>),
}

/// What the clients have to tell the rest of the run after an event.
#[derive(Clone, Copy, Debug)]
pub(super) enum Report {
    Nothing,
    /// The faults can begin.
    WarmedUp,
    /// All of them have done what the phase asks of them.
    RoundDone,
    /// This node has answered Maelstrom's first messages.
    NodeAnswered(NodeId),
    /// A message of Maelstrom's protocol has reached this node.
    Delivered(NodeId),
}

impl Clients {
    pub(super) fn of(plan: &Plan) -> Clients {
        match &plan.maelstrom {
            Some(settings) => Clients::Maelstrom(Box::new(MessageNetwork::new(plan, settings))),
            None if plan.clients.has_history() => Clients::Programs(Box::new(Programs::new(plan))),
            None => Clients::Drivers(Box::new(Drivers::new(plan))),
        }
    }

    /// Only programs make requests while the cluster starts and recovers, and so find out by
    /// themselves whether it serves.
    pub(super) fn are_programs(&self) -> bool {
        matches!(self, Clients::Programs(_))
    }

    /// Whether they leave a history.
    pub(super) fn are_recorded(&self) -> bool {
        !matches!(self, Clients::Drivers(_))
    }

    /// The first program of a node has started.
    pub(super) fn handle_start_of_node(&mut self, cx: &mut Context<'_>, node: NodeId) {
        if let Clients::Maelstrom(network) = self {
            network.change(cx, |maelstrom| maelstrom.init(node.0));
        }
    }

    pub(super) fn warm_up(&mut self, cx: &mut Context<'_>) -> RunResult<Report> {
        match self {
            Clients::Programs(programs) => programs.warm_up(cx).map(|()| Report::Nothing),
            Clients::Drivers(drivers) => drivers.warm_up(cx),
            Clients::Maelstrom(_) => Ok(Report::WarmedUp),
        }
    }

    pub(super) fn begin_faults(&mut self, cx: &mut Context<'_>) -> RunResult {
        match self {
            Clients::Programs(_) => {}
            Clients::Drivers(drivers) => drivers.start(cx)?,
            Clients::Maelstrom(network) => {
                network.change(cx, |maelstrom| maelstrom.begin_operations());
            }
        }
        Ok(())
    }

    pub(super) fn begin_branch(&mut self, cx: &mut Context<'_>, branch: &Branch) {
        match self {
            Clients::Programs(programs) => programs.begin_branch(cx, branch),
            Clients::Drivers(drivers) => drivers.begin_branch(cx, branch),
            Clients::Maelstrom(_) => {}
        }
    }

    pub(super) fn end_faults(&mut self, cx: &mut Context<'_>) {
        match self {
            Clients::Programs(programs) => programs.end_long_pauses(cx),
            Clients::Drivers(_) => {}
            Clients::Maelstrom(network) => network.maelstrom.end_operations(),
        }
    }

    pub(super) fn begin_recovery(&mut self, cx: &mut Context<'_>) -> Report {
        match self {
            Clients::Programs(programs) => {
                programs.begin_final_round(cx);
                Report::Nothing
            }
            Clients::Drivers(drivers) => drivers.finish(cx),
            Clients::Maelstrom(network) => {
                network.change(cx, |maelstrom| maelstrom.begin_recovery())
            }
        }
    }

    /// Whether the recovery is over as soon as all nodes are ready.
    pub(super) fn wait_only_for_nodes(&self, cx: &Context<'_>) -> bool {
        match self {
            Clients::Programs(_) => false,
            Clients::Drivers(_) => drivers::working(cx).is_empty(),
            Clients::Maelstrom(network) => network.maelstrom.has_recovered(),
        }
    }

    pub(super) fn begin_last_reads(&mut self, cx: &mut Context<'_>) -> RunResult<Report> {
        match self {
            Clients::Programs(programs) => {
                programs.read_again(cx);
                Ok(Report::Nothing)
            }
            Clients::Drivers(drivers) => drivers.run_last_command(cx),
            Clients::Maelstrom(network) => {
                Ok(network.change(cx, |maelstrom| maelstrom.begin_final_reads()))
            }
        }
    }

    pub(super) fn handle(&mut self, cx: &mut Context<'_>, event: ClientEvent) -> RunResult<Report> {
        match (self, event) {
            (Clients::Programs(programs), ClientEvent::Turn(index, turn)) => {
                programs.wake(cx, index, turn)
            }
            (Clients::Drivers(drivers), ClientEvent::Driver) => {
                drivers.start_driver(cx).map(|()| Report::Nothing)
            }
            (Clients::Drivers(drivers), ClientEvent::Anytime) => {
                drivers.start_anytime(cx).map(|()| Report::Nothing)
            }
            (Clients::Drivers(drivers), ClientEvent::Interrupted(number)) => {
                Ok(drivers.handle_interruption(cx, number))
            }
            (Clients::Drivers(drivers), ClientEvent::WatchEntrypoints) => {
                entrypoints::watch(cx);
                drivers.run_first_command(cx)
            }
            (Clients::Drivers(drivers), ClientEvent::WatchDrivers(first_step)) => {
                Ok(drivers.watch(cx, first_step))
            }
            (Clients::Maelstrom(network), ClientEvent::Arrival(message, number)) => {
                network.deliver(cx, &message, number)
            }
            (Clients::Maelstrom(network), ClientEvent::Timer(timer)) => {
                Ok(network.change(cx, |maelstrom| maelstrom.wake(timer)))
            }
            (_, event) => unreachable!("these clients never schedule {event:?}"),
        }
    }

    /// One of their commands has ended.
    pub(super) fn handle_end(
        &mut self,
        cx: &mut Context<'_>,
        job: Job,
        status: ExitStatus,
    ) -> RunResult<Report> {
        match (self, job.role) {
            (Clients::Programs(programs), Role::Client(index)) => {
                programs.handle_end(cx, index, job.last_lines, status)
            }
            (Clients::Drivers(drivers), _) => drivers.handle_end(cx, &job, status),
            (_, role) => unreachable!("these clients never start a job as {role:?}"),
        }
    }

    /// Begins a template although it still waits for entrypoints. `None` if it waits for none.
    pub(super) fn skip_entrypoints(&mut self, cx: &mut Context<'_>) -> RunResult<Option<Report>> {
        match self {
            Clients::Drivers(drivers) if entrypoints::are_preparing(cx) => {
                entrypoints::take_all_as_ready(cx);
                drivers.run_first_command(cx).map(Some)
            }
            _ => Ok(None),
        }
    }

    /// Until when the run has to wait for a template's commands, or for what follows them.
    pub(super) fn deadline(&self, cx: &Context<'_>) -> Option<WorldTime> {
        if let Clients::Drivers(drivers) = self { drivers.deadline(cx) } else { None }
    }

    /// The plan's `command_timeout`, if a command of a template has used it up.
    pub(super) fn exceeded_timeout(&self, cx: &Context<'_>) -> Option<Nanos> {
        let is_exceeded = self.deadline(cx)? <= cx.now() && !drivers::working(cx).is_empty();
        cx.plan.machines.command_timeout.filter(|_| is_exceeded)
    }

    /// The driver's command for which the run waits, and what it has printed.
    pub(super) fn unfinished_command(&self, cx: &Context<'_>) -> Option<(String, String)> {
        matches!(self, Clients::Drivers(_)).then(|| drivers::unfinished(cx))?
    }

    /// What they have failed to do after the faults, and further lines for a message. The error says
    /// that a client is broken.
    pub(super) fn unfinished(&self, cx: &Context<'_>) -> RunResult<Option<(String, String)>> {
        Ok(match self {
            Clients::Programs(programs) => Some(programs.unfinished(cx)?),
            // The command is not to blame while it has time left.
            Clients::Drivers(drivers) if drivers.deadline(cx) > Some(cx.now()) => None,
            Clients::Drivers(_) => drivers::unfinished(cx)
                .map(|(command, lines)| (format!("{command} had not ended"), lines)),
            Clients::Maelstrom(network) => network.maelstrom.missing_answer(),
        })
    }

    /// Judges their history. The cluster owes them answers from the time `healed` on.
    pub(super) fn judge(
        &self,
        plan: &Plan,
        history: History,
        healed: WorldTime,
        outcome: &mut Outcome,
    ) {
        match self {
            Clients::Programs(programs) => programs.judge(plan, history, healed, outcome),
            Clients::Drivers(_) => unreachable!("drivers leave no history"),
            Clients::Maelstrom(network) => {
                let mut faults = plan.world.faults.iter();
                let has_only_partitions = plan.actions.is_empty()
                    && faults.all(|it| matches!(it.fault, Fault::Partition { .. }));
                network.maelstrom.judge(history, plan.seed, has_only_partitions, outcome);
            }
        }
    }
}
