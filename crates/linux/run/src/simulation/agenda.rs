//! The phases of a run, and the events that its parts schedule for themselves.

use quorate_engine::NodeId;
use quorate_linux::kernel::JobId;

use crate::plan::run_mode::Stage;

/// A run passes through these in their order, and may leave some out.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Phase {
    Starting,
    Setup,
    /// The clients have started, and the faults wait for them.
    WarmUp,
    Faults,
    /// The faults are over, and a procedure is not.
    Healed,
    /// The clients make their last requests.
    Recovery,
    /// The cluster is left alone. It may undo what it has answered, as a deposed primary does.
    Settling,
    LastReads,
    Check,
    /// Each node shows once more that it works, if the front end asks for that.
    HealthChecks,
    Over,
}

impl Phase {
    pub(super) fn stage(self) -> Stage {
        match self {
            Phase::Starting | Phase::Setup | Phase::WarmUp | Phase::Faults => Stage::Faults,
            Phase::Healed | Phase::Recovery => Stage::Recovery,
            Phase::Settling | Phase::LastReads => Stage::LastReads,
            Phase::Check | Phase::HealthChecks | Phase::Over => Stage::Checks,
        }
    }
}

#[derive(Clone, Debug)]
pub enum ScheduledEvent {
    /// This phase ends, or should have.
    EndOf(Phase),
    /// All nodes have been ready for a moment.
    Setup,
    FaultOver(usize),
    /// A quiet period ends, unless a longer one has been asked for.
    QuietPeriodOver,
    /// One hold on a node ends, or on the program at this position.
    Release(NodeId, Option<usize>),
    /// A job has had the time to replace a process that has failed.
    Abandoned(JobId),
    /// A line that lacks its newline may have made a job ready.
    UnfinishedLine(JobId),
    /// A program has had the time to end of its panic.
    PanicOutlived,
    /// A time that the front end has set is over.
    Timeout,
    Action(ActionEvent),
    Client(ClientEvent),
    Service(ServiceEvent),
}

#[derive(Clone, Copy, Debug)]
pub enum ServiceEvent {
    /// Time alone may have made a service ready.
    Look,
    /// A check of the round with this number is due.
    HealthCheck(NodeId, u64),
    HealthTimeout(NodeId, JobId),
}

#[derive(Clone, Copy, Debug)]
pub enum ActionEvent {
    /// A procedure that has had to wait for another one tries again to begin.
    Begin(usize),
    /// A step tries again to begin at a node, or to run its command there.
    Step(StepId, NodeId),
    Command(StepId, NodeId),
    /// One of the nodes that are being recreated has stopped.
    Stopped,
    /// A step looks whether the nodes that it has replaced are ready.
    AwaitReady(StepId),
    /// The pause after that is over.
    EndPause(StepId),
    /// The timeout of a program that was asked to stop has passed.
    Kill(JobId),
    /// An action looks again for a child process to kill.
    KillChild {
        action: usize,
        attempt: u32,
    },
}

/// One step of one of the plan's actions, by their numbers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct StepId {
    pub(super) action: usize,
    pub(super) step: usize,
}

#[derive(Clone, Debug)]
pub enum ClientEvent {
    /// A client continues, unless a later turn has superseded the one with this number.
    Turn(usize, u64),
    /// The next driver of the template starts, or its next `anytime_` command.
    Driver,
    Anytime,
    /// The template's command at this position has ended with its container.
    Interrupted(usize),
    /// The run looks whether the clients' entrypoints only keep their machines running.
    WatchEntrypoints,
    /// The run looks whether it still waits for the drivers before an `eventually_` command. It has
    /// waited since this step.
    WatchDrivers(u64),
    /// An event that a front end's clients keep themselves, under this key.
    Own(u64),
}

impl From<ActionEvent> for ScheduledEvent {
    fn from(event: ActionEvent) -> ScheduledEvent {
        ScheduledEvent::Action(event)
    }
}

impl From<ClientEvent> for ScheduledEvent {
    fn from(event: ClientEvent) -> ScheduledEvent {
        ScheduledEvent::Client(event)
    }
}

impl From<ServiceEvent> for ScheduledEvent {
    fn from(event: ServiceEvent) -> ScheduledEvent {
        ScheduledEvent::Service(event)
    }
}
