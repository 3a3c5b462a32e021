//! The world's state without the processes: time, event queue, links, clocks, timers and disks.
//!
//! This state sends messages, arms timers, submits disk batches and counts. Only the world runs
//! processes, so that a running process can borrow the state.

mod connection_notifications;
mod message_interception;
mod triggered_faults;

use std::collections::{BTreeMap, VecDeque};

use quorate_vfs::{DiskError, DiskOp, FaultCounts};

use self::connection_notifications::ConnectionWatch;
use self::message_interception::Intercept;
use self::triggered_faults::ArmedTrigger;
use crate::clock::{Clock, DriftPpm};
use crate::disk::{DiskConfig, DiskEpoch, Lane, NodeDisk};
use crate::event_queue::EventQueue;
use crate::fault::{Fault, ScheduledFault};
use crate::fault_and_event_counters::{Count, Counters};
use crate::fault_log::FaultLog;
use crate::ids::{NodeId, TimerId};
use crate::network::{Delivery, Link, NetworkConfig, Noise};
use crate::random_stream::{NameTable, NoiseSeed, Stream};
use crate::time::{Nanos, WorldTime};
use crate::timers::{TimerEntry, TimerWakeup, Timers};
use crate::trace::{DiskOutcome, Kind, Recorder, SentMessage, TraceEvent, TraceHash};
use crate::world_config::WorldConfig;

/// Which copy of a message this is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum MessageCopy {
    Original,
    Duplicate,
    Replay,
}

/// A message in flight.
#[derive(Clone, Debug)]
pub(crate) struct Envelope<M> {
    pub(crate) from: NodeId,
    pub(crate) to: NodeId,
    pub(crate) number: u64,
    pub(crate) copy: MessageCopy,
    /// The receiver's incarnation when the message was sent; 1 if the receiver had not started yet.
    pub(crate) incarnation: u32,
    pub(crate) message: M,
}

/// An entry of the event queue.
#[derive(Clone, Debug)]
pub(crate) enum QueuedEvent<M> {
    Message(Envelope<M>),
    Timer {
        node: NodeId,
        entry: TimerEntry,
    },
    Disk {
        node: NodeId,
        lane: Lane,
        epoch: DiskEpoch,
    },
    /// Checks whether the node should be started, or has waiting inputs that it may handle now.
    Wake {
        node: NodeId,
    },
    FaultBegins(u32),
    FaultEnds(u32),
    /// The restart delay of a halted process is over.
    Restart {
        node: NodeId,
    },
    /// The node's machine is replaced; the new machine is ready after this time.
    Replace {
        node: NodeId,
        takes: Nanos,
    },
    /// The new machine is ready.
    Replaced {
        node: NodeId,
    },
}

/// An input that waits for its process.
#[derive(Clone, Debug)]
pub(crate) enum PendingInput<M> {
    Message(Envelope<M>),
    Timer(TimerId),
    Disk { token: u64, result: Result<(), DiskError> },
}

/// The engine's state for one node. The system's own state is in the world.
#[derive(Debug)]
pub(crate) struct Process<M> {
    pub(crate) clock: Clock,
    own_drift: DriftPpm,
    pub(crate) added_drift: i32,
    pub(crate) timers: Timers,
    pub(crate) streams: NameTable<Stream>,
    /// Boxed, since it is large and few steps need it.
    pub(crate) disk: Option<Box<NodeDisk>>,
    /// The factor by which slow-disk faults multiply the disk's latency, minus one.
    pub(crate) slowness: u64,
    /// Set by [`World::hang_disk`](crate::World::hang_disk), with the completions that are held back.
    pub(crate) hung_disk: Option<Vec<(Lane, DiskEpoch)>>,
    pub(crate) incarnation: u32,
    pub(crate) running: bool,
    /// Whether its machine is being replaced. Not even healing starts the process before the new
    /// machine is ready.
    pub(crate) between_machines: bool,
    /// The process has asked to halt after this step.
    pub(crate) halting: bool,
    /// The process has halted, and waits for its restart.
    pub(crate) awaits_restart: bool,
    /// The process refused to start from its disk.
    pub(crate) refused: bool,
    /// The number of active faults that fill the disk.
    pub(crate) full: u32,
    /// The numbers of active faults that keep the process down, and paused.
    pub(crate) down: u32,
    pub(crate) paused: u32,
    /// The process is busy with its last input until this time.
    pub(crate) busy_until: WorldTime,
    /// Whether the node is healed, so that faults no longer affect it.
    pub(crate) healed: bool,
    /// Set by [`World::keep_down`](crate::World::keep_down), independently of the schedule's
    /// faults.
    pub(crate) kept_down: bool,
    pub(crate) waiting: VecDeque<PendingInput<M>>,
    /// Present while the running process watches its connections.
    pub(crate) watch: Option<Box<ConnectionWatch>>,
}

impl<M> Process<M> {
    pub(crate) fn is_paused(&self) -> bool {
        self.paused > 0 && !self.healed
    }

    pub(crate) fn is_held_down(&self) -> bool {
        let is_kept =
            self.between_machines || self.awaits_restart || self.refused || self.kept_down;
        is_kept || self.down > 0 && !self.healed
    }

    fn disk_factor(&self) -> u64 {
        if self.healed { 1 } else { 1 + self.slowness }
    }
}

/// A scheduled fault and its state.
#[derive(Clone, Debug)]
pub(crate) struct FaultEntry {
    pub(crate) scheduled: ScheduledFault,
    pub(crate) active: bool,
    pub(crate) took_effect: bool,
    /// Whether the fault has begun to wait for its trigger.
    pub(crate) has_waited: bool,
}

pub(crate) struct WorldState<M> {
    pub(crate) seed: NoiseSeed,
    network: NetworkConfig,
    pub(crate) disk_config: DiskConfig,
    pub(crate) now: WorldTime,
    pub(crate) queue: EventQueue<QueuedEvent<M>>,
    pub(crate) processes: Vec<Process<M>>,
    links: Vec<Link>,
    /// The sum of all noise that is active.
    noise: Noise,
    pub(crate) faults: Vec<FaultEntry>,
    pub(crate) fault_log: FaultLog,
    /// Active faults that have not taken effect yet. The list is mostly empty, so checks are cheap.
    pub(crate) without_effect: Vec<u32>,
    /// Faults that wait for a moment.
    pub(crate) waiting: Vec<ArmedTrigger>,
    /// The active faults that intercept messages.
    pub(crate) intercepts: Vec<Intercept<M>>,
    /// The senders, receivers and numbers of single messages that never arrive.
    pub(crate) dropped: Vec<(NodeId, NodeId, u64)>,
    pub(crate) counters: Counters,
    marks: NameTable<u64>,
    pub(crate) hash: TraceHash,
    pub(crate) recorder: Option<Recorder<M>>,
}

impl<M: Clone> WorldState<M> {
    pub(crate) fn new(config: &WorldConfig) -> WorldState<M> {
        let seed = config.noise_seed;
        let process = |(index, node): (usize, &crate::world_config::NodeConfig)| Process {
            clock: Clock::new(node.clock_offset, node.clock_drift),
            own_drift: node.clock_drift,
            added_drift: 0,
            timers: Timers::default(),
            streams: NameTable::new(),
            disk: node.has_disk.then(|| Box::new(NodeDisk::new(seed, NodeId(index as u32)))),
            slowness: 0,
            hung_disk: None,
            incarnation: 0,
            running: false,
            between_machines: false,
            halting: false,
            awaits_restart: false,
            refused: false,
            full: 0,
            down: 0,
            paused: 0,
            busy_until: WorldTime::ZERO,
            healed: false,
            kept_down: false,
            waiting: VecDeque::new(),
            watch: None,
        };
        let count = config.nodes.len();
        WorldState {
            seed,
            network: config.network.clone(),
            disk_config: config.disk.clone(),
            now: WorldTime::ZERO,
            queue: EventQueue::new(),
            processes: config.nodes.iter().enumerate().map(process).collect(),
            links: (0..count * count).map(|_| Link::default()).collect(),
            noise: Noise::default(),
            faults: Vec::new(),
            fault_log: FaultLog::default(),
            without_effect: Vec::new(),
            waiting: Vec::new(),
            intercepts: Vec::new(),
            dropped: Vec::new(),
            counters: Counters::default(),
            marks: NameTable::new(),
            hash: TraceHash::EMPTY,
            recorder: None,
        }
    }

    pub(crate) fn link(&self, from: NodeId, to: NodeId) -> &Link {
        &self.links[from.index() * self.processes.len() + to.index()]
    }

    pub(crate) fn link_mut(&mut self, from: NodeId, to: NodeId) -> &mut Link {
        &mut self.links[from.index() * self.processes.len() + to.index()]
    }

    /// All pairs of nodes, as (from, to).
    pub(crate) fn pairs(&self) -> impl Iterator<Item = (NodeId, NodeId)> + use<M> {
        let count = self.processes.len() as u32;
        (0..count).flat_map(move |from| (0..count).map(move |to| (NodeId(from), NodeId(to))))
    }

    /// Sends a message. It draws from the link's stream even if the link is blocked, so that a
    /// block does not affect later messages. Blocks apply here and again on arrival.
    pub(crate) fn send(&mut self, from: NodeId, to: NodeId, message: M, after: Nanos) {
        let (seed, count) = (self.seed, self.processes.len());
        assert!(to.index() < count, "{from} sent a message to {to}, but there are {count} nodes");
        let link = &mut self.links[from.index() * count + to.index()];
        let number = link.sent;
        let bits = link.draw(seed, from, to);
        let (blocked, extra, healed) = (link.is_blocked(), link.extra_delay(), link.healed);
        self.counters.one(Count::Sent);
        let noise = if healed { Noise::default() } else { self.noise };
        let delivery = (!blocked).then(|| self.network.delivery(bits, noise));
        if let Some(recorder) = &mut self.recorder {
            recorder.sent(SentMessage { to, number, delivery, message: message.clone() });
        }
        if !self.without_effect.is_empty() {
            self.count_network_effects(from, to, bits, delivery, extra);
        }
        let Some(delivery) = delivery else {
            self.counters.one(Count::MessageBlocked);
            return;
        };
        let Some(delay) = delivery.arrives else {
            self.counters.one(Count::MessageLost);
            return;
        };
        let base = self.now.saturating_add(extra).saturating_add(after);
        let incarnation = self.processes[to.index()].incarnation.max(1);
        for (delay, copy) in
            [(delivery.duplicate, MessageCopy::Duplicate), (delivery.replay, MessageCopy::Replay)]
        {
            if let Some(delay) = delay {
                let message = message.clone();
                let envelope = Envelope { from, to, number, copy, incarnation, message };
                self.queue.push(base.saturating_add(delay), QueuedEvent::Message(envelope));
            }
        }
        let mut arrives = base.saturating_add(delay);
        if self.network.connections {
            let link = self.link_mut(from, to);
            arrives = arrives.max(link.latest);
            link.latest = arrives;
        }
        let envelope =
            Envelope { from, to, number, copy: MessageCopy::Original, incarnation, message };
        self.queue.push(arrives, QueuedEvent::Message(envelope));
    }

    /// Whether a message that arrives is dropped, because its receiver is down or its link blocked.
    pub(crate) fn drops(&mut self, envelope: &Envelope<M>) -> bool {
        let (from, to) = (envelope.from, envelope.to);
        let receiver = &self.processes[to.index()];
        let is_cut_off = self.network.connections && receiver.incarnation != envelope.incarnation;
        let why = if !receiver.running || is_cut_off {
            Count::MessageToDownNode
        } else if self.link(from, to).is_blocked() {
            self.count_effects(|fault| fault.blocks(from, to));
            Count::MessageBlocked
        } else {
            return false;
        };
        self.note_drop(envelope, why);
        true
    }

    pub(crate) fn note_drop(&mut self, envelope: &Envelope<M>, why: Count) {
        self.counters.one(why);
        let Envelope { from: NodeId(from), to: NodeId(to), number, .. } = *envelope;
        self.record(|| Kind::Dropped { why: why.name().to_owned(), from, to, number });
    }

    /// Whether a running process can handle an input now: it is neither paused nor busy, and no
    /// earlier input waits.
    pub(crate) fn is_ready(&self, node: NodeId) -> bool {
        let process = &self.processes[node.index()];
        !process.is_paused() && process.waiting.is_empty() && process.busy_until <= self.now
    }

    /// Counts whether a handled message was duplicated, replayed or overtaken.
    pub(crate) fn count_handled(&mut self, envelope: &Envelope<M>) {
        self.counters.one(Count::Handled);
        let link = self.link_mut(envelope.from, envelope.to);
        let overtaken = envelope.number + 1 < link.arrived;
        link.arrived = link.arrived.max(envelope.number + 1);
        match envelope.copy {
            // Adding zero avoids an unpredictable branch.
            MessageCopy::Original => {
                self.counters.add(Count::MessageReordered, u64::from(overtaken))
            }
            MessageCopy::Duplicate => self.counters.one(Count::MessageDuplicated),
            MessageCopy::Replay => self.counters.one(Count::MessageReplayed),
        }
    }

    pub(crate) fn set_timer(&mut self, node: NodeId, timer: TimerId, after: Nanos) {
        if let Some(recorder) = &mut self.recorder {
            recorder.armed(node, timer);
        }
        let process = &mut self.processes[node.index()];
        let deadline = process.clock.local(self.now).saturating_add(after);
        let wakeup = process.timers.set(timer, deadline, &process.clock, self.now);
        if let Some(wakeup) = wakeup {
            self.queue_timer(node, wakeup);
        }
    }

    pub(crate) fn queue_timer(&mut self, node: NodeId, wakeup: TimerWakeup) {
        self.queue.push(wakeup.at, QueuedEvent::Timer { node, entry: wakeup.entry });
    }

    /// Sets a clock's rate to its own drift and that of the active faults.
    pub(crate) fn apply_drift(&mut self, node: NodeId) {
        let now = self.now;
        let process = &mut self.processes[node.index()];
        let added = if process.healed { 0 } else { process.added_drift };
        process.clock.set_drift(now, process.own_drift.plus(DriftPpm(added)));
        self.requeue_timers(node);
    }

    /// Queues again the timers that a change of the clock made due earlier.
    pub(crate) fn requeue_timers(&mut self, node: NodeId) {
        let process = &mut self.processes[node.index()];
        for wakeup in process.timers.after_clock_change(&process.clock, self.now) {
            self.queue_timer(node, wakeup);
        }
    }

    pub(crate) fn disk(&mut self, node: NodeId) -> &mut NodeDisk {
        let disk = self.processes[node.index()].disk.as_mut();
        disk.unwrap_or_else(|| panic!("{node} used a disk, but its configuration gives it none"))
    }

    pub(crate) fn submit(
        &mut self,
        node: NodeId,
        lane: Lane,
        token: u64,
        operations: Vec<DiskOp>,
        delay: Nanos,
    ) {
        if let Some(recorder) = &mut self.recorder {
            recorder.submitted(node, lane, token, &operations);
        }
        self.disk(node).submit(lane, token, operations, delay);
        self.start_disk(node, lane);
    }

    /// Lets the disk begin with its next batch, if it is idle and there is one.
    pub(crate) fn start_disk(&mut self, node: NodeId, lane: Lane) {
        let now = self.now;
        let process = &mut self.processes[node.index()];
        let factor = process.disk_factor();
        let disk = process.disk.as_mut().expect("only a disk that exists is started");
        if let Some((done, epoch)) = disk.start(lane, &self.disk_config, now, factor) {
            self.queue.push(done, QueuedEvent::Disk { node, lane, epoch });
            if factor > 1 {
                let is_it =
                    |fault: &Fault| matches!(fault, Fault::SlowDisk { node: n, .. } if *n == node);
                self.count_effects(is_it);
            }
        }
    }

    pub(crate) fn mark(&mut self, mark: &'static str) {
        *self.marks.entry(mark, || 0) += 1;
        if let Some(recorder) = &mut self.recorder {
            recorder.mark(mark);
        }
    }

    pub(crate) fn marks(&self) -> BTreeMap<&'static str, u64> {
        self.marks.iter().map(|(mark, count)| (mark, *count)).collect()
    }

    /// Adds an event of the world to the trace, if one is recorded.
    pub(crate) fn record(&mut self, kind: impl FnOnce() -> Kind) {
        if let Some(recorder) = &mut self.recorder {
            recorder.push(TraceEvent::of_world(self.now.as_nanos(), kind()));
        }
    }

    /// Runs `change` on a node's disk outside of a batch. The trace records the difference, and
    /// attributes it to a fault if `outcome` is set.
    pub(crate) fn change_disk<T>(
        &mut self,
        node: NodeId,
        outcome: Option<DiskOutcome>,
        change: impl FnOnce(&mut Self) -> T,
    ) -> T {
        let disk = self.processes[node.index()].disk.as_ref().filter(|_| self.recorder.is_some());
        let before = disk.map(|disk| disk.contents().clone());
        let result = change(self);
        let after = &self.processes[node.index()].disk;
        if let (Some(recorder), Some(before), Some(after)) = (&mut self.recorder, before, after) {
            recorder.disk_changed(node, &before, after.contents(), outcome);
        }
        result
    }

    /// Counts all active faults that `has_struck` picks and that had no effect so far.
    pub(crate) fn count_effects(&mut self, has_struck: impl Fn(&Fault) -> bool) {
        let (faults, counters) = (&mut self.faults, &mut self.counters);
        self.without_effect.retain(|index| {
            let entry = &mut faults[*index as usize];
            let struck = has_struck(&entry.scheduled.fault);
            if struck {
                entry.took_effect = true;
                counters.one(entry.scheduled.fault.count());
            }
            !struck
        });
    }

    /// Counts an active fault as one that had an effect.
    pub(crate) fn count_effect(&mut self, index: u32) {
        let entry = &mut self.faults[index as usize];
        assert!(entry.active && !entry.took_effect, "a fault is counted once, while it is active");
        entry.took_effect = true;
        self.counters.one(entry.scheduled.fault.count());
        self.without_effect.retain(|without_effect| *without_effect != index);
    }

    /// Counts the first active fault that `has_struck` picks and that had no effect so far. A fault
    /// without a duration is over with that.
    pub(crate) fn count_first_effect(&mut self, has_struck: impl Fn(&Fault) -> bool) {
        let picked = |index: &&u32| has_struck(&self.faults[**index as usize].scheduled.fault);
        let Some(index) = self.without_effect.iter().find(picked).copied() else { return };
        self.count_effect(index);
        if self.faults[index as usize].scheduled.fault.duration().is_none() {
            self.deactivate(index);
        }
    }

    /// Arms the waiting faults of reads: the process is about to read from its disk.
    pub(crate) fn arm_reads(&mut self, node: NodeId) {
        if let Some(disk) = &mut self.processes[node.index()].disk {
            disk.arm_reads();
        }
    }

    /// Counts the disk faults that took effect since the last call.
    pub(crate) fn count_disk_effects(&mut self, node: NodeId) {
        let Some(disk) = &mut self.processes[node.index()].disk else { return };
        disk.disarm_reads();
        let struck = disk.contents_mut().take_struck();
        for _ in 0..disk.contents_mut().take_failed_reads() {
            self.count_first_effect(
                |fault| matches!(fault, Fault::FailedRead { node: n, .. } if *n == node),
            );
        }
        if struck == FaultCounts::default() {
            return;
        }
        for _ in 0..struck.operations {
            self.count_first_effect(
                |fault| matches!(fault, Fault::WriteError { node: n } if *n == node),
            );
        }
        for _ in 0..struck.syncs {
            self.count_first_effect(
                |fault| matches!(fault, Fault::SyncError { node: n } if *n == node),
            );
        }
        for _ in 0..struck.misdirected_reads {
            self.fault_log.misread(node, self.now);
            self.count_first_effect(
                |fault| matches!(fault, Fault::MisdirectedRead { node: n, .. } if *n == node),
            );
        }
        if struck.no_space > 0 {
            self.count_effects(
                |fault| matches!(fault, Fault::DiskFull { node: n, .. } if *n == node),
            );
        }
    }

    /// Sets whether a disk is full, by the faults that are active.
    pub(crate) fn apply_full(&mut self, node: NodeId) {
        let process = &mut self.processes[node.index()];
        let full = process.full > 0 && !process.healed;
        if let Some(disk) = &mut process.disk {
            disk.contents_mut().set_full(full);
        }
    }

    /// Ends a fault. If it had no effect so far, it will have none.
    pub(crate) fn deactivate(&mut self, index: u32) {
        self.faults[index as usize].active = false;
        self.fault_log.end(index, self.now);
        self.without_effect.retain(|without_effect| *without_effect != index);
    }

    /// Ends the active faults that `picked` picks and that had no effect so far.
    pub(crate) fn forget_waiting(&mut self, picked: impl Fn(&Fault) -> bool) {
        let faults = &mut self.faults;
        self.without_effect.retain(|index| {
            let entry = &mut faults[*index as usize];
            entry.active &= !picked(&entry.scheduled.fault);
            entry.active
        });
    }

    /// Sums up what all active noise faults add to the network's own rates. (Rates end at a
    /// million, so the end of a fault cannot simply subtract its part.)
    pub(crate) fn sum_noise(&mut self) {
        let active = self.faults.iter().filter(|entry| entry.active);
        self.noise = active.fold(Noise::default(), |sum, entry| match &entry.scheduled.fault {
            Fault::Noise { noise, .. } => sum.plus(*noise),
            _ => sum,
        });
    }

    /// Counts the network faults that affected one message.
    fn count_network_effects(
        &mut self,
        from: NodeId,
        to: NodeId,
        bits: u128,
        delivery: Option<Delivery>,
        extra: Nanos,
    ) {
        match delivery {
            None => self.count_effects(|fault| fault.blocks(from, to)),
            Some(delivery) => {
                let noisy = delivery != self.network.delivery(bits, Noise::default());
                self.count_effects(|fault| match fault {
                    Fault::Noise { noise, .. } => noisy && !noise.is_none(),
                    Fault::SlowLink { from: a, to: b, .. } => {
                        extra > Nanos::ZERO && (*a, *b) == (from, to)
                    }
                    _ => false,
                });
            }
        }
    }
}
