//! The clients of a run. `programs` record a history, and `drivers` are judged by their exit codes.
//! `requests` sends the user's requests, and `suite` runs their tests. A front end may bring others.

mod answers;
mod drivers;
mod entrypoints;
mod programs;
mod requests;
mod suite;
mod workload;

use std::any::Any;

use dyn_clone::DynClone;
use quorate_engine::campaign::Outcome;
use quorate_engine::{Nanos, NodeId, WorldTime};
use quorate_history::History;
use quorate_linux::kernel::{Connection, ExitStatus};

use self::drivers::Drivers;
use self::programs::Programs;
use self::requests::RequestClient;
use self::suite::Suite;
use super::agenda::ClientEvent;
use super::context::{Context, RunResult};
use super::jobs::{Job, Role};
use crate::plan::{Branch, Plan};

/// A client that does its own work reads this when the faults are over.
const FINISH: &[u8] = b"finish\n";

/// What the clients have to tell the rest of the run after an event.
#[derive(Clone, Copy, Debug)]
pub enum Report {
    Nothing,
    /// The faults can begin.
    WarmedUp,
    /// All of them have done what the phase asks of them.
    RoundDone,
    /// This node has answered their first messages.
    NodeAnswered(NodeId),
    /// A message that they carry has reached this node.
    Delivered(NodeId),
}

/// Those of the plan's table `clients`. A run without clients has drivers without commands.
pub(super) fn of(plan: &Plan) -> Box<dyn Clients> {
    match &plan.clients.requests {
        Some(requests) => Box::new(RequestClient::new(plan, requests)),
        None if plan.clients.is_suite => Box::new(Suite::new(plan)),
        None if plan.clients.has_history() => Box::new(Programs::new(plan)),
        None => Box::new(Drivers::new(plan)),
    }
}

/// What a run asks of its clients: first by phase, then by event, and last for its verdict.
pub trait Clients: Any + DynClone {
    /// The first program of a node has started.
    fn handle_start_of_node(&mut self, _: &mut Context<'_>, _: NodeId) {}

    fn warm_up(&mut self, cx: &mut Context<'_>) -> RunResult<Report>;

    fn begin_faults(&mut self, _: &mut Context<'_>) -> RunResult {
        Ok(())
    }

    fn begin_branch(&mut self, _: &mut Context<'_>, _: &Branch) {}

    fn end_faults(&mut self, _: &mut Context<'_>) {}

    fn begin_recovery(&mut self, cx: &mut Context<'_>) -> Report;

    /// Whether the recovery is over as soon as all nodes are ready.
    fn wait_only_for_nodes(&self, cx: &Context<'_>) -> bool;

    fn begin_last_reads(&mut self, cx: &mut Context<'_>) -> RunResult<Report>;

    fn handle(&mut self, cx: &mut Context<'_>, event: ClientEvent) -> RunResult<Report>;

    /// One of the connections that they have opened themselves may have changed.
    fn handle_connection(&mut self, _: &mut Context<'_>, _: Connection) -> RunResult<Report> {
        unreachable!("these clients open no connection")
    }

    /// Whether they leave a history.
    fn are_recorded(&self) -> bool {
        true
    }

    /// Until when the run has to wait for work that has a time of its own, or for what follows that.
    fn deadline(&self, _: &Context<'_>) -> Option<WorldTime> {
        None
    }

    /// The command for which the run waits, and what it has printed.
    fn unfinished_command(&self, _: &Context<'_>) -> Option<(String, String)> {
        None
    }

    /// Whether the standard output of such a job is their protocol, and no log.
    fn read_output_of(&self, _: Role) -> bool {
        false
    }

    /// Takes a line of that output.
    fn handle_line(&mut self, _: &mut Context<'_>, _: NodeId, role: Role, _: &str) -> RunResult {
        unreachable!("these clients read no output of {role:?}")
    }

    /// One of their commands has ended.
    fn handle_end(&mut self, _: &mut Context<'_>, job: Job, _: ExitStatus) -> RunResult<Report> {
        unreachable!("these clients never start a job as {:?}", job.role)
    }

    /// Why a node is not ready, and further lines for a message, if it is they who set it up.
    fn missing_setup(&self, _: NodeId) -> Option<(String, String)> {
        None
    }

    /// What they have failed to do after the faults, and further lines for a message. The error says
    /// that a client is broken.
    fn unfinished(&self, cx: &Context<'_>) -> RunResult<Option<(String, String)>>;

    /// Judges their history. The cluster owes them answers from the time `healed` on.
    fn judge(&self, _: &Plan, history: History, healed: WorldTime, outcome: &mut Outcome) {
        outcome.judge(history, healed);
    }
}

dyn_clone::clone_trait_object!(Clients);

/// What the phases do only for programs, or only for drivers.
impl dyn Clients {
    /// Only programs make requests while the cluster starts and recovers, and so find out by
    /// themselves whether it serves.
    pub(super) fn programs_mut(&mut self) -> Option<&mut Programs> {
        (self as &mut dyn Any).downcast_mut()
    }

    pub(super) fn drivers_mut(&mut self) -> Option<&mut Drivers> {
        (self as &mut dyn Any).downcast_mut()
    }

    /// Begins a template although it still waits for entrypoints. `None` if it waits for none.
    pub(super) fn skip_entrypoints(&mut self, cx: &mut Context<'_>) -> RunResult<Option<Report>> {
        match self.drivers_mut() {
            Some(drivers) if entrypoints::are_preparing(cx) => {
                entrypoints::take_all_as_ready(cx);
                drivers.run_first_command(cx).map(Some)
            }
            _ => Ok(None),
        }
    }

    /// The plan's `command_timeout`, if one of their commands has used it up.
    pub(super) fn exceeded_timeout(&self, cx: &Context<'_>) -> Option<Nanos> {
        let is_exceeded = self.deadline(cx)? <= cx.now() && !drivers::working(cx).is_empty();
        is_exceeded.then_some(cx.plan.machines.command_timeout)
    }
}
