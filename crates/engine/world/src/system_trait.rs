//! The interface between the engine and a system that lives in a world.
//!
//! A system is any set of processes that talk by messages, set timers and write to disks. The
//! engine asks for nothing else and knows nothing else about it. A process learns of the world only
//! through its [`Input`]s and its [`Io`]; the system's [`System::observe`] alone sees everything.

use std::fmt;

use quorate_vfs::{DiskError, DiskPath, MemDisk};

use crate::digest::digest_of_text;
use crate::environment::WorldState;
use crate::fault::{Exposed, FileKind};
use crate::ids::{NodeId, TimerId};
use crate::process_io::Io;
use crate::step_and_cause::Step;
use crate::time::{LocalTime, WorldTime};

/// An input that a process has to handle.
#[derive(Clone, Debug)]
pub enum Input<M> {
    /// A message arrived.
    Message {
        /// The sender.
        from: NodeId,
        /// The message itself.
        message: M,
    },
    /// A timer's deadline has passed on the node's clock. The timer is no longer armed.
    Timer(TimerId),
    /// The disk has finished a batch that this incarnation of the process submitted.
    Disk {
        /// The token given with the batch.
        token: u64,
        /// The first failure, after which the rest of the batch was left out.
        result: Result<(), DiskError>,
    },
}

/// A system that lives in a [`World`](crate::World).
///
/// Everything must be a function of what the calls hand in: a system that reads a clock or draws
/// its own random numbers does not replay.
pub trait System: Sized {
    /// A running process with all that it holds in memory; dropped at a crash.
    type Node;
    /// The messages that processes send each other. A message is cloned only when the network
    /// duplicates it, or while a trace is recorded.
    type Message: Clone + fmt::Debug;
    /// A violation that [`System::observe`] reports.
    type Violation;

    /// Starts a process, or starts it again, from what its disk holds. Incarnations count from 1.
    ///
    /// # Errors
    /// If the process cannot start. It may have changed its disk by then, and nothing else.
    fn boot(&mut self, io: &mut Io<'_, Self::Message>) -> Result<Self::Node, NoStart>;

    /// Lets a process react to one input.
    fn handle(
        &mut self,
        node: &mut Self::Node,
        input: Input<Self::Message>,
        io: &mut Io<'_, Self::Message>,
    );

    /// Checks the invariants after each step.
    ///
    /// # Errors
    /// A violation, which stops the run.
    fn observe(&mut self, _step: &Step, _view: &View<'_, Self>) -> Result<(), Self::Violation> {
        Ok(())
    }

    /// The directory that holds a node's files of a kind; `None` if the node has none of that kind.
    fn directory(&self, _node: NodeId, _files: FileKind) -> Option<DiskPath> {
        None
    }

    /// The parts of a node's durable files of a kind that a destructive fault may strike now,
    /// because other members can make up for the loss; `None` if no such fault may strike now. All
    /// parts lie below the files' [durable end](MemDisk::durable_end).
    fn exposed(
        &self,
        _node: NodeId,
        _files: FileKind,
        _view: &View<'_, Self>,
    ) -> Option<Vec<Exposed>> {
        None
    }

    /// The earlier writes to a node's files of a kind that may turn out to have been
    /// [misdirected](crate::Fault::MisdirectedWrite); `None` if that fault takes the next write.
    ///
    /// A log that has lost its newest write has the bytes of a crash, so the fault is fair only
    /// once another write has followed. Each of these writes must have replaced zeros.
    #[doc(hidden)]
    fn past_writes(
        &self,
        _node: NodeId,
        _files: FileKind,
        _view: &View<'_, Self>,
    ) -> Option<Vec<Exposed>> {
        None
    }

    /// The kind of a message, by which [`Fault::Intercept`](crate::Fault::Intercept) chooses its
    /// victims.
    fn message_kind(&self, _message: &Self::Message) -> &'static str {
        "message"
    }

    /// A digest of all of the message that matters; it becomes part of the trace hash. For large
    /// messages, implement it with something quicker than this digest of their text.
    fn message_digest(&self, message: &Self::Message) -> u64 {
        digest_of_text(message)
    }

    /// The message for a trace line. Called only while a trace is recorded.
    fn describe_message(&self, message: &Self::Message) -> serde_json::Value {
        format!("{message:?}").into()
    }

    /// A process's state after a step, for a trace line. Called only while a trace is recorded.
    /// If it is an object, the explanation of a failure finds the steps that changed each field.
    fn describe_node(&self, _node: &Self::Node) -> serde_json::Value {
        serde_json::Value::Null
    }

    /// The message in a few words for explanations and pages, where its
    /// [description](System::describe_message) reads badly. Called only while a trace is recorded.
    fn message_text(&self, _message: &Self::Message) -> Option<String> {
        None
    }

    /// What the message is about. Without it, an explanation searches the message's text for names.
    /// Called only while a trace is recorded.
    #[doc(hidden)]
    fn message_entities(&self, _message: &Self::Message) -> Vec<quorate_trace::Entity> {
        Vec::new()
    }

    /// A node's name in explanations and pages, instead of `n` and its number. Called only while a
    /// trace is recorded.
    fn node_name(&self, _node: NodeId) -> Option<String> {
        None
    }

    /// What a node's timer is for, such as `election`. Called only while a trace is recorded.
    fn timer_name(&self, _node: NodeId, _timer: TimerId) -> Option<String> {
        None
    }

    /// Whether the trace leaves out this step, which handles a message, a timer or a disk. Called
    /// only while a trace is recorded.
    #[doc(hidden)]
    fn skips_in_trace(&mut self, _step: &Step) -> bool {
        false
    }

    /// Offers the events that the world has recorded so far, before it adds another step. A system
    /// with long traces may take them, and keep them in a smaller form.
    #[doc(hidden)]
    fn offer_events(&mut self, _events: &mut Vec<quorate_trace::TraceEvent>) {}
}

/// Why a process did not start.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum NoStart {
    /// Its disk failed; it is started again after a while.
    DiskFailed,
    /// The process refuses the contents of its disk. It is not started again, unless on another
    /// machine.
    Refused,
}

/// A read-only view of the whole world.
pub struct View<'a, S: System> {
    pub(crate) nodes: &'a [Option<S::Node>],
    pub(crate) state: &'a WorldState<S::Message>,
}

impl<'a, S: System> View<'a, S> {
    /// The world's time.
    pub fn now(&self) -> WorldTime {
        self.state.now
    }

    /// A running process; `None` while it is down.
    pub fn node(&self, node: NodeId) -> Option<&'a S::Node> {
        self.nodes[node.index()].as_ref()
    }

    /// All running processes, by node.
    pub fn running(&self) -> impl Iterator<Item = (NodeId, &'a S::Node)> + use<'a, S> {
        let numbered = self.nodes.iter().enumerate();
        numbered.filter_map(|(index, node)| Some((NodeId(index as u32), node.as_ref()?)))
    }

    /// A node's disk; `None` where it has none. Operations of a batch appear when the batch
    /// completes, or when a crash cuts it off.
    pub fn disk(&self, node: NodeId) -> Option<&'a MemDisk> {
        self.state.processes[node.index()].disk.as_ref().map(|disk| disk.contents())
    }

    /// How often a node's process has been started.
    pub fn incarnation(&self, node: NodeId) -> u32 {
        self.state.processes[node.index()].incarnation
    }

    /// The reading of a node's clock.
    pub fn local_time(&self, node: NodeId) -> LocalTime {
        self.state.processes[node.index()].clock.local(self.state.now)
    }

    /// Whether a fault makes the process stand still.
    pub fn is_paused(&self, node: NodeId) -> bool {
        self.state.processes[node.index()].is_paused()
    }

    /// Whether no fault blocks messages from `from` to `to`.
    pub fn is_open(&self, from: NodeId, to: NodeId) -> bool {
        !self.state.link(from, to).is_blocked()
    }
}
