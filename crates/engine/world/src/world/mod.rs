//! The world: runs processes, one event at a time.
//!
//! It owns the processes and the order of events. It takes the next event from the queue, lets the
//! process that it concerns handle it, mixes the step into the trace hash and lets the system look
//! at the result. It knows nothing of what processes say to each other.

mod faults;
mod immediate_faults;

use std::collections::BTreeMap;
use std::fmt;

use serde_json::Value;

use crate::disk::Completion;
use crate::environment::{Envelope, FaultEntry, PendingInput, QueuedEvent, WorldState};
use crate::fault::{Fault, FaultError, ScheduledFault};
use crate::fault_and_event_counters::{Count, Counters};
use crate::fault_log::InjectedFault;
use crate::ids::NodeId;
use crate::process_io::Io;
use crate::step_and_cause::{Cause, Step};
use crate::system_trait::{Input, NoStart, System, View};
use crate::time::{Nanos, WorldTime};
use crate::timers::TimerStatus;
use crate::trace::{self, Kind, Recorder, TraceEvent, TraceHash};
use crate::world_config::{ConfigError, WorldConfig};

/// How long a process stays down after it stopped, or failed to start, because of its disk: the
/// time that service managers wait by default.
const RESTART_DELAY: Nanos = Nanos::from_millis(100);

/// A seeded world in which a system lives.
///
/// What happens is a function of the configuration, the system and the faults given to
/// [`World::inject`]; a world reads no clock and shares no state with any other.
pub struct World<S: System> {
    system: S,
    nodes: Vec<Option<S::Node>>,
    state: WorldState<S::Message>,
    event_budget: u64,
    steps: u64,
    last_step: Option<Step>,
    /// The recorder during a step that the trace leaves out.
    paused_recorder: Option<Recorder<S::Message>>,
}

/// Why a run ended early.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Stop<V> {
    /// The system reported a violation.
    Violation {
        /// The step after which it was seen.
        step: Step,
        /// The violation.
        violation: V,
    },
    /// The run took more steps than its budget allows: a message storm, or an endless loop.
    EventBudget {
        /// The budget.
        budget: u64,
        /// The world's time at the end.
        at: WorldTime,
    },
}

impl<V: fmt::Display> fmt::Display for Stop<V> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Stop::Violation { step, violation } => write!(f, "{violation} (after {step})"),
            Stop::EventBudget { budget, at } => write!(
                f,
                "the event budget of {budget} steps was used up at {at}: a flood of messages or \
                 an endless loop"
            ),
        }
    }
}

impl<V: fmt::Debug + fmt::Display> std::error::Error for Stop<V> {}

impl<S: System> World<S> {
    /// A world at time zero in which nothing has happened yet: the processes start, in the nodes'
    /// order, with the first steps.
    ///
    /// # Errors
    /// When the configuration makes no sense.
    pub fn new(config: &WorldConfig, system: S) -> Result<World<S>, ConfigError> {
        config.check()?;
        let mut state = WorldState::new(config);
        for index in 0..config.nodes.len() {
            state.queue.push(WorldTime::ZERO, QueuedEvent::Wake { node: NodeId(index as u32) });
        }
        Ok(World {
            system,
            nodes: config.nodes.iter().map(|_| None).collect(),
            state,
            event_budget: config.event_budget,
            steps: 0,
            last_step: None,
            paused_recorder: None,
        })
    }

    /// A [new](World::new) world with these faults, which may [record a
    /// trace](World::record_trace).
    ///
    /// # Errors
    /// The text of a [`ConfigError`] or a [`FaultError`].
    pub fn with_faults(
        config: &WorldConfig,
        system: S,
        faults: &[ScheduledFault],
        records_trace: bool,
    ) -> Result<World<S>, String> {
        let mut world = World::new(config, system).map_err(|error| error.to_string())?;
        if records_trace {
            world.record_trace();
        }
        for fault in faults {
            world.inject(fault.clone()).map_err(|error| error.to_string())?;
        }
        Ok(world)
    }

    /// Adds a fault to the schedule.
    ///
    /// # Errors
    /// When it lies in the past or does not fit this world.
    pub fn inject(&mut self, fault: ScheduledFault) -> Result<(), FaultError> {
        let has_disk: Vec<bool> = self.state.processes.iter().map(|p| p.disk.is_some()).collect();
        fault.check(self.state.now, &has_disk)?;
        let index = u32::try_from(self.state.faults.len()).expect("fewer than 2^32 faults");
        self.state.queue.push(fault.at, QueuedEvent::FaultBegins(index));
        self.state.faults.push(FaultEntry {
            scheduled: fault,
            active: false,
            took_effect: false,
            has_waited: false,
        });
        Ok(())
    }

    /// Carries out all events up to and including `until`, which is the present afterwards.
    ///
    /// # Errors
    /// When the system reports a violation, or the event budget is used up.
    pub fn run_until(&mut self, until: WorldTime) -> Result<(), Stop<S::Violation>> {
        while self.step_until(until)? {}
        Ok(())
    }

    /// Takes the next step up to and including `until`. If there is none, it returns `false`, and
    /// `until` is the present. One step may be several where a fault hits several nodes at once.
    ///
    /// # Errors
    /// When the system reports a violation, or the event budget is used up.
    pub fn step_until(&mut self, until: WorldTime) -> Result<bool, Stop<S::Violation>> {
        let steps = self.steps;
        while steps == self.steps {
            let Some((time, event)) = self.state.queue.pop_until(until) else {
                self.state.now = self.state.now.max(until);
                return Ok(false);
            };
            assert!(time >= self.state.now, "world time went back");
            self.state.now = time;
            self.dispatch(event)?;
        }
        Ok(true)
    }

    /// How many nodes there are.
    pub fn nodes(&self) -> usize {
        self.nodes.len()
    }

    /// Counts a mark for a situation that no single process can see.
    pub fn mark(&mut self, mark: &'static str) {
        self.state.mark(mark);
    }

    /// The world's current time.
    pub fn now(&self) -> WorldTime {
        self.state.now
    }

    /// How many steps were taken.
    pub fn steps(&self) -> u64 {
        self.steps
    }

    /// The last step, or the step in which a process panicked.
    pub fn last_step(&self) -> Option<Step> {
        self.last_step
    }

    /// The hash of all steps so far.
    pub fn trace_hash(&self) -> TraceHash {
        self.state.hash
    }

    /// The counters of all that took effect so far.
    pub fn counters(&self) -> &Counters {
        &self.state.counters
    }

    /// The `sometimes` marks that were reached, and how often.
    pub fn marks(&self) -> BTreeMap<&'static str, u64> {
        self.state.marks()
    }

    /// All faults that were injected, in that order, and whether each took effect so far.
    pub fn faults(&self) -> impl Iterator<Item = (&ScheduledFault, bool)> {
        self.state.faults.iter().map(|entry| (&entry.scheduled, entry.took_effect))
    }

    /// The faults that have taken effect, as they happened and in that order.
    pub fn injected_faults(&self) -> Vec<InjectedFault> {
        self.state.fault_log.effective(&|index| self.state.faults[index as usize].took_effect)
    }

    /// The system.
    pub fn system(&self) -> &S {
        &self.system
    }

    /// The system, to change its state outside of the processes.
    pub fn system_mut(&mut self) -> &mut S {
        &mut self.system
    }

    /// Gives back the system at the end of a run.
    pub fn into_system(self) -> S {
        self.system
    }

    /// A read-only view of the whole world.
    pub fn view(&self) -> View<'_, S> {
        View { nodes: &self.nodes, state: &self.state }
    }

    /// Records an event for each step and fault from now on.
    pub fn record_trace(&mut self) {
        self.state.recorder.get_or_insert_with(Recorder::new);
    }

    /// Takes the events that were recorded since the last call. After a panic, the last one is the
    /// step in which it happened.
    pub fn take_events(&mut self) -> Vec<TraceEvent> {
        let recorder = self.state.recorder.as_mut().or(self.paused_recorder.as_mut());
        recorder.map(Recorder::take).unwrap_or_default()
    }

    /// Takes the [events](World::take_events) as lines of `trace.jsonl`.
    pub fn take_trace(&mut self) -> Vec<Value> {
        trace::to_lines(&self.take_events())
    }

    fn dispatch(&mut self, event: QueuedEvent<S::Message>) -> Result<(), Stop<S::Violation>> {
        match event {
            QueuedEvent::Message(envelope) => {
                if self.state.drops(&envelope) {
                    return Ok(());
                }
                if !self.state.intercepts.is_empty() {
                    let kind = self.system.message_kind(&envelope.message);
                    if let Some(index) = self.state.intercept_for(&envelope, kind) {
                        self.state.intercept(index, envelope);
                        return Ok(());
                    }
                }
                // A ready process gets the message directly: messages are most of the events, and
                // each move of one costs time.
                match self.state.is_ready(envelope.to) {
                    true => self.handle_message(envelope),
                    false => self.offer(envelope.to, PendingInput::Message(envelope)),
                }
            }
            QueuedEvent::Timer { node, entry } => {
                let now = self.state.now;
                let process = &mut self.state.processes[node.index()];
                match process.timers.check(entry, &process.clock, now) {
                    TimerStatus::Due => self.offer(node, PendingInput::Timer(entry.timer)),
                    TimerStatus::Later(wakeup) => {
                        self.state.queue_timer(node, wakeup);
                        Ok(())
                    }
                    TimerStatus::Stale => Ok(()),
                }
            }
            QueuedEvent::Disk { node, lane, epoch } => {
                let is_current = self.state.disk(node).is_current(epoch);
                if is_current && let Some(held) = &mut self.state.processes[node.index()].hung_disk
                {
                    held.push((lane, epoch));
                    return Ok(());
                }
                if is_current && let Some(until) = self.state.batch_held_until(node) {
                    self.state.queue.push(until, QueuedEvent::Disk { node, lane, epoch });
                    return Ok(());
                }
                let may_misdirect = is_current && !self.state.without_effect.is_empty();
                let misdirected =
                    if may_misdirect { self.misdirect_write(node, lane) } else { None };
                let completion = self.state.disk(node).complete(lane, epoch);
                let Some(Completion { token, result, undone }) = completion else { return Ok(()) };
                if let Some(recorder) = &mut self.state.recorder {
                    recorder.completed(node, lane, token, undone);
                }
                self.state.count_disk_effects(node);
                self.state.counters.one(Count::DiskBatch);
                self.state.counters.add(Count::DiskFailure, u64::from(result.is_err()));
                self.state.start_disk(node, lane);
                if let Some((files, into)) = misdirected {
                    self.damaged_by_write(node, files, into)?;
                }
                self.offer(node, PendingInput::Disk { token, result })
            }
            QueuedEvent::Wake { node } => self.wake(node),
            QueuedEvent::FaultBegins(index) if self.state.waits_for_moment(index) => Ok(()),
            QueuedEvent::FaultBegins(index) => self.begin_fault(index),
            QueuedEvent::FaultEnds(index) => {
                self.end_fault(index);
                Ok(())
            }
            QueuedEvent::Restart { node } => {
                self.state.processes[node.index()].awaits_restart = false;
                self.wake_now(node);
                Ok(())
            }
            QueuedEvent::Replace { node, takes } => self.replace(node, takes),
            QueuedEvent::Replaced { node } => {
                self.state.processes[node.index()].between_machines = false;
                self.wake_now(node);
                Ok(())
            }
        }
    }

    /// Lets a process handle an input now, or at the end of its pause or its work.
    fn offer(
        &mut self,
        node: NodeId,
        pending: PendingInput<S::Message>,
    ) -> Result<(), Stop<S::Violation>> {
        if self.state.is_ready(node) {
            return self.handle(node, pending);
        }
        let process = &mut self.state.processes[node.index()];
        if process.waiting.is_empty() && process.busy_until > self.state.now {
            self.state.queue.push(process.busy_until, QueuedEvent::Wake { node });
        }
        process.waiting.push_back(pending);
        self.state
            .count_effects(|fault| matches!(fault, Fault::Pause { node: n, .. } if *n == node));
        Ok(())
    }

    /// Starts a process that is no longer held down, or lets it handle the first of the inputs that
    /// had to wait. The others follow at the same instant, before any input that comes later.
    fn wake(&mut self, node: NodeId) -> Result<(), Stop<S::Violation>> {
        let process = &mut self.state.processes[node.index()];
        if !process.running {
            return if process.is_held_down() { Ok(()) } else { self.boot(node) };
        }
        if process.is_paused() {
            return Ok(());
        }
        if process.busy_until > self.state.now && !process.waiting.is_empty() {
            self.state.queue.push(process.busy_until, QueuedEvent::Wake { node });
            return Ok(());
        }
        let Some(pending) = process.waiting.pop_front() else { return Ok(()) };
        if !process.waiting.is_empty() {
            let now = self.state.now;
            self.state.queue.push(now, QueuedEvent::Wake { node });
        }
        self.handle(node, pending)
    }

    fn boot(&mut self, node: NodeId) -> Result<(), Stop<S::Violation>> {
        let process = &mut self.state.processes[node.index()];
        assert!(!process.running, "{node} was started while it was running");
        process.running = true;
        process.incarnation += 1;
        let incarnation = process.incarnation;
        self.state.fault_log.start(node, self.state.now);
        if incarnation > 1 {
            self.state.counters.one(Count::Restart);
        }
        let step = self.begin_step(node, Cause::Boot { incarnation }, 0)?;
        self.state.arm_reads(node);
        let boot = |state: &mut WorldState<_>| self.system.boot(&mut Io::new(state, node, true));
        let booted = self.state.change_disk(node, None, boot);
        self.state.count_disk_effects(node);
        match booted {
            Ok(process) => {
                self.nodes[node.index()] = Some(process);
                self.state.update_connections();
                self.end_step(step)?;
                self.stop_if_halting(node)
            }
            Err(NoStart::DiskFailed) => {
                self.state.counters.one(Count::StartFailed);
                self.record_error(&"its disk fails");
                self.end_process(node);
                self.start_later(node);
                self.end_step(step)
            }
            Err(NoStart::Refused) => {
                self.state.counters.one(Count::StartRefused);
                self.record_error(&"it refuses what its disk holds");
                self.end_process(node);
                self.state.processes[node.index()].refused = true;
                self.end_step(step)
            }
        }
    }

    /// Stops a process that has asked for it in the last step.
    #[inline]
    fn stop_if_halting(&mut self, node: NodeId) -> Result<(), Stop<S::Violation>> {
        if self.state.processes[node.index()].halting { self.stop(node) } else { Ok(()) }
    }

    #[cold]
    fn stop(&mut self, node: NodeId) -> Result<(), Stop<S::Violation>> {
        self.state.counters.one(Count::Halt);
        self.end_process(node);
        self.start_later(node);
        let step = self.begin_step(node, Cause::Halt, 0)?;
        self.end_step(step)
    }

    /// Starts a process again after the time that a service manager waits.
    fn start_later(&mut self, node: NodeId) {
        let process = &mut self.state.processes[node.index()];
        assert!(!process.awaits_restart, "{node} was not started before it was time");
        process.awaits_restart = true;
        let at = self.state.now.saturating_add(RESTART_DELAY);
        self.state.queue.push(at, QueuedEvent::Restart { node });
    }

    fn handle(
        &mut self,
        node: NodeId,
        pending: PendingInput<S::Message>,
    ) -> Result<(), Stop<S::Violation>> {
        match pending {
            PendingInput::Message(envelope) => self.handle_message(envelope),
            PendingInput::Timer(timer) => {
                let now = self.state.now;
                let process = &mut self.state.processes[node.index()];
                // The timer may have been armed anew or cancelled while the input waited.
                if !process.timers.take_due(timer, &process.clock, now) {
                    return Ok(());
                }
                self.state.counters.one(Count::Timer);
                let step = self.begin_step(node, Cause::Timer(timer), 0)?;
                self.run_process(step, Input::Timer(timer))
            }
            PendingInput::Disk { token, result } => {
                let digest = token.wrapping_mul(2) | u64::from(result.is_err());
                let step = self.begin_step(node, Cause::Disk { token }, digest)?;
                if let Err(error) = &result {
                    self.record_error(error);
                }
                self.run_process(step, Input::Disk { token, result })
            }
        }
    }

    #[inline]
    fn handle_message(&mut self, envelope: Envelope<S::Message>) -> Result<(), Stop<S::Violation>> {
        if self.state.dropped.contains(&(envelope.from, envelope.to, envelope.number)) {
            self.state.note_drop(&envelope, Count::MessageBlocked);
            return Ok(());
        }
        self.state.count_handled(&envelope);
        let Envelope { from, to, number, message, .. } = envelope;
        let digest = self.system.message_digest(&message);
        let step = self.begin_step(to, Cause::Message { from, number }, digest)?;
        if self.state.recorder.is_some() {
            self.record_message(&message);
        }
        self.run_process(step, Input::Message { from, message })
    }

    #[inline]
    fn run_process(
        &mut self,
        step: Step,
        input: Input<S::Message>,
    ) -> Result<(), Stop<S::Violation>> {
        let process = self.nodes[step.node.index()].as_mut().expect("only a running process runs");
        // A waiting fault may strike one of the process's reads.
        let may_misread = !self.state.without_effect.is_empty();
        if may_misread {
            self.state.arm_reads(step.node);
        }
        self.system.handle(process, input, &mut Io::new(&mut self.state, step.node, false));
        if may_misread {
            self.state.count_disk_effects(step.node);
        }
        self.end_step(step)?;
        self.stop_if_halting(step.node)
    }

    /// Counts a step against the budget and adds it to the trace.
    #[inline]
    fn begin_step(
        &mut self,
        node: NodeId,
        cause: Cause,
        digest: u64,
    ) -> Result<Step, Stop<S::Violation>> {
        if self.steps >= self.event_budget {
            return Err(Stop::EventBudget { budget: self.event_budget, at: self.state.now });
        }
        let step = Step { index: self.steps, time: self.state.now, node, cause };
        self.steps += 1;
        self.last_step = Some(step);
        self.state.hash.mix_step(&step, digest);
        if self.state.recorder.is_some() {
            self.record_begin(&step);
        }
        Ok(step)
    }

    /// Completes the step's trace line and lets the system check its invariants.
    #[inline]
    fn end_step(&mut self, step: Step) -> Result<(), Stop<S::Violation>> {
        if self.state.recorder.is_some() {
            self.record_end(step.node);
        } else if self.paused_recorder.is_some() {
            self.state.recorder = self.paused_recorder.take();
        }
        let view = View { nodes: &self.nodes, state: &self.state };
        match self.system.observe(&step, &view) {
            Ok(()) => Ok(()),
            Err(violation) => Err(Stop::Violation { step, violation }),
        }
    }

    #[cold]
    fn record_begin(&mut self, step: &Step) {
        let Some(recorder) = &mut self.state.recorder else { return };
        let is_input =
            matches!(step.cause, Cause::Message { .. } | Cause::Timer(_) | Cause::Disk { .. });
        if is_input && self.system.skips_in_trace(step) {
            recorder.skip(step);
            self.paused_recorder = self.state.recorder.take();
            return;
        }
        self.system.offer_events(&mut recorder.events);
        let name = match step.cause {
            Cause::Boot { .. } => self.system.node_name(step.node),
            Cause::Timer(timer) => self.system.timer_name(step.node, timer),
            _ => None,
        };
        recorder.begin(step, name);
    }

    #[cold]
    fn record_end(&mut self, node: NodeId) {
        let Some(recorder) = &mut self.state.recorder else { return };
        let system = &self.system;
        let state = self.nodes[node.index()].as_ref().map(|process| system.describe_node(process));
        let describe = |message: &S::Message, sent: &mut crate::trace::Sent| {
            sent.message = system.describe_message(message);
            sent.text = system.message_text(message);
            sent.about = system.message_entities(message);
        };
        recorder.end(describe, state);
    }

    #[cold]
    fn record_message(&mut self, message: &S::Message) {
        if let Some(recorder) = &mut self.state.recorder
            && let Kind::Message { message: described, .. } = &mut recorder.current().kind
        {
            *described = self.system.describe_message(message);
        }
    }

    #[cold]
    fn record_error(&mut self, error: &dyn fmt::Display) {
        if let Some(recorder) = &mut self.state.recorder {
            recorder.current().error = Some(error.to_string());
        }
    }

    fn wake_now(&mut self, node: NodeId) {
        let now = self.state.now;
        self.state.queue.push(now, QueuedEvent::Wake { node });
    }

    fn ends_after(&mut self, index: u32, duration: Nanos) {
        let end = self.state.now.saturating_add(duration);
        self.state.queue.push(end, QueuedEvent::FaultEnds(index));
    }
}
