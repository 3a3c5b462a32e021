//! A process's interface to the world while it handles an input.
//!
//! An [`Io`] lives for one call. Through it a process sends, sets timers, writes to its disk, draws
//! from its own streams and reads its own clock; of the world it sees nothing else.

use quorate_history::Time;
use quorate_vfs::{DiskOp, MemDisk};

use crate::disk::Lane;
use crate::environment::WorldState;
use crate::ids::{NodeId, TimerId};
use crate::random_stream::Stream;
use crate::time::{LocalTime, Nanos};

/// All that a process can do and see during one call.
pub struct Io<'a, M> {
    state: &'a mut WorldState<M>,
    node: NodeId,
    booting: bool,
}

impl<'a, M: Clone> Io<'a, M> {
    pub(crate) fn new(state: &'a mut WorldState<M>, node: NodeId, booting: bool) -> Io<'a, M> {
        Io { state, node, booting }
    }

    /// The node whose process this is.
    pub fn node(&self) -> NodeId {
        self.node
    }

    /// How often the process has been started, this time included.
    pub fn incarnation(&self) -> u32 {
        self.state.processes[self.node.index()].incarnation
    }

    /// The reading of the node's clock, which a jump may set back.
    pub fn now(&self) -> LocalTime {
        self.state.processes[self.node.index()].clock.local(self.state.now)
    }

    /// The world's time, for a client's [`Recorder`](quorate_history::Recorder). A process must not
    /// base decisions on it: a history has one clock, but real machines do not.
    pub fn recorded_at(&self) -> Time {
        Time(self.state.now.as_nanos())
    }

    /// Sends a message to any node, this one included. The network may lose, delay, reorder or
    /// duplicate it.
    ///
    /// # Panics
    /// When there is no such node.
    pub fn send(&mut self, to: NodeId, message: M) {
        self.send_delayed(to, message, Nanos::ZERO);
    }

    /// Like [`Io::send`], for a message that takes so much longer than the network's usual time.
    ///
    /// # Panics
    /// When there is no such node.
    pub fn send_delayed(&mut self, to: NodeId, message: M, delay: Nanos) {
        self.state.send(self.node, to, message, delay);
    }

    /// Arms a timer that fires once `after` has passed on the node's clock. An armed timer gets the
    /// new deadline instead of the old one. A crash forgets all timers.
    ///
    /// # Panics
    /// When the timer's number is above [`TimerId::MAX`].
    pub fn set_timer(&mut self, timer: TimerId, after: Nanos) {
        self.state.set_timer(self.node, timer, after);
    }

    /// Makes this step take time. Inputs that arrive meanwhile wait in order. The step's messages
    /// leave at its start.
    pub fn work_for(&mut self, duration: Nanos) {
        self.state.processes[self.node.index()].busy_until =
            self.state.now.saturating_add(duration);
    }

    /// Disarms a timer; nothing happens when it is not armed.
    pub fn cancel_timer(&mut self, timer: TimerId) {
        self.state.processes[self.node.index()].timers.cancel(timer);
    }

    /// From now on, `timer` fires whenever a connection to another node breaks or is back, and
    /// [`Io::take_connection_changes`] says which. Two nodes are connected while both run and no
    /// fault blocks either direction. The process begins without connections, so it hears of each
    /// at once.
    pub fn watch_connections(&mut self, timer: TimerId) {
        self.state.watch_connections(self.node, timer);
    }

    /// The changes of [watched](Io::watch_connections) connections since the last call, in their
    /// order: the other node, and whether it is connected.
    pub fn take_connection_changes(&mut self) -> Vec<(NodeId, bool)> {
        let watch = self.state.processes[self.node.index()].watch.as_mut();
        watch.map(|watch| std::mem::take(&mut watch.changes)).unwrap_or_default()
    }

    /// The node's disk, to recover from: reads and repairs take no time and cannot be interrupted.
    ///
    /// # Panics
    /// Outside of a boot, where a process submits batches instead, and on a node without a disk.
    pub fn disk(&mut self) -> &mut MemDisk {
        assert!(self.booting, "{} used its disk directly outside of a boot", self.node);
        self.state.disk(self.node).contents_mut()
    }

    /// The node's disk, for reads, which take no time. A batch's changes appear only when it
    /// completes.
    ///
    /// # Panics
    /// On a node without a disk.
    pub fn contents(&mut self) -> &MemDisk {
        self.state.disk(self.node).contents()
    }

    /// Hands operations to the disk. They are carried out in order, after all that was submitted
    /// before, and [`Input::Disk`](crate::Input::Disk) with `token` reports when all are done. A
    /// failed operation cancels all later ones, also those of other batches. A crash in between
    /// leaves the first few of them carried out, and the process is not notified.
    ///
    /// # Panics
    /// On a node without a disk.
    pub fn submit(&mut self, token: u64, operations: Vec<DiskOp>) {
        self.submit_delayed(token, operations, Nanos::ZERO);
    }

    /// Like [`Io::submit`], for a batch that takes `delay` longer than usual.
    #[doc(hidden)]
    pub fn submit_delayed(&mut self, token: u64, operations: Vec<DiskOp>, delay: Nanos) {
        self.state.submit(self.node, Lane::First, token, operations, delay);
    }

    /// Like [`Io::submit_delayed`], for the disk's second queue. Neither queue waits for the other,
    /// and a failed operation cancels only those of its own.
    #[doc(hidden)]
    pub fn submit_to_second_queue(&mut self, token: u64, operations: Vec<DiskOp>, delay: Nanos) {
        self.state.submit(self.node, Lane::Second, token, operations, delay);
    }

    /// Stops this process because its disk has failed: right after this step it is gone, and some
    /// time later a service manager starts it again.
    pub fn halt(&mut self) {
        self.state.processes[self.node.index()].halting = true;
    }

    /// Replaces a node's machine, as an operator would. The process and the disk are gone right
    /// after this step, and after `takes` the node starts with an empty disk. The clock runs on.
    /// This is not a fault, so healing does not prevent it.
    ///
    /// # Panics
    /// When there is no such node, or its machine is being replaced already.
    pub fn replace_machine(&mut self, node: NodeId, takes: Nanos) {
        let process = &mut self.state.processes[node.index()];
        assert!(!process.between_machines, "the machine of {node} is being replaced already");
        process.between_machines = true;
        let now = self.state.now;
        self.state.queue.push(now, crate::environment::QueuedEvent::Replace { node, takes });
    }

    /// The node's own stream of draws for `purpose`. It runs on across restarts.
    pub fn stream(&mut self, purpose: &'static str) -> &mut Stream {
        let (seed, node) = (self.state.seed, u64::from(self.node.0));
        let streams = &mut self.state.processes[self.node.index()].streams;
        streams.entry(purpose, || Stream::new(seed, purpose, node, 0))
    }

    /// Counts that the run has reached a situation which every worthwhile test has to reach (a
    /// `sometimes` mark).
    pub fn mark(&mut self, mark: &'static str) {
        self.state.mark(mark);
    }

    /// Whether a fault waits for a moment. If none does, [`Io::moment`] need not be called.
    pub fn is_moment_awaited(&self) -> bool {
        !self.state.waiting.is_empty()
    }

    /// Reports that something has just happened here, by a name of the system's own. A fault whose
    /// [`Trigger`](crate::Trigger) waits for it strikes right after this step.
    pub fn moment(&mut self, moment: &str) {
        self.state.moment(self.node, moment);
    }

    /// How much longer this node is under a [`Fault::Intercept`](crate::Fault::Intercept) that
    /// `moment` has triggered. A test may aim other inputs at the node meanwhile, or hold back
    /// inputs that are no messages.
    pub fn intercepted_after(&mut self, moment: &str) -> Option<Nanos> {
        self.state.intercepted_for(self.node, |_, trigger| trigger == Some(moment))
    }

    /// Lets another node's timer fire now, if it is armed. So a test can make a client act at a
    /// moment of a server.
    pub fn fire_timer_of(&mut self, node: NodeId, timer: TimerId) {
        if self.state.processes[node.index()].timers.is_armed(timer) {
            self.state.set_timer(node, timer, Nanos::ZERO);
        }
    }

    /// Whether a trace is recorded. Nothing but the trace may depend on it.
    pub fn is_traced(&self) -> bool {
        self.state.recorder.is_some()
    }

    /// Adds something to the step's trace line. `describe` is called only while a trace is
    /// recorded. The explanation of a failure quotes a text such as `applies entry 7` after the
    /// node's name.
    pub fn note(&mut self, describe: impl FnOnce() -> serde_json::Value) {
        if let Some(recorder) = &mut self.state.recorder {
            recorder.current().notes.push(describe());
        }
    }

    /// The step's event, while a trace is recorded. quorate's own systems add their notes to it
    /// together with what these are about.
    #[doc(hidden)]
    pub fn traced_step(&mut self) -> Option<&mut crate::trace::TraceEvent> {
        self.state.recorder.as_mut().map(|recorder| recorder.current())
    }
}
