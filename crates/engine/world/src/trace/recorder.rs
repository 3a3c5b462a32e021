//! Records a world's events, with the step that caused each and what faults took from the disks.

use std::collections::{BTreeMap, VecDeque};

use quorate_vfs::{DiskOp, MemDisk};
use serde_json::Value;

use super::disks::{describe, disk_changes, lost_at_power_loss};
use super::{DiskOperation, DiskOutcome, Kind, SendOutcome, Sent, TraceEvent};
use crate::disk::Lane;
use crate::ids::{NodeId, TimerId};
use crate::network::Delivery;
use crate::step_and_cause::{Cause, Step};

/// A message that was sent within the step that is being recorded.
pub(crate) struct SentMessage<M> {
    pub(crate) to: NodeId,
    pub(crate) number: u64,
    /// `None` when the link was blocked.
    pub(crate) delivery: Option<Delivery>,
    pub(crate) message: M,
}

/// Collects the events of a trace.
pub(crate) struct Recorder<M> {
    pub(crate) events: Vec<TraceEvent>,
    /// The number of the last step that has begun.
    step: u64,
    /// Whether that step is unfinished. If it still is when the trace is taken, the process
    /// panicked.
    is_in_step: bool,
    sent: Vec<SentMessage<M>>,
    /// The marks since the last step ended; the world itself sets some between steps.
    marks: Vec<String>,
    nodes: BTreeMap<NodeId, NodeRecord>,
}

/// A node's timers and disk batches, to which its later steps refer.
#[derive(Default)]
struct NodeRecord {
    /// For each timer, the step that armed it last.
    timers: BTreeMap<TimerId, u64>,
    /// The batches in each of the disk's queues.
    queued: [VecDeque<Batch>; 2],
    /// The batches that are done, and that the process has not handled yet. Their operations are
    /// those that failed or were cancelled.
    completed: VecDeque<Batch>,
    /// The operations that a fault has undone or damaged since the node's last step.
    taken: Vec<DiskOperation>,
}

struct Batch {
    token: u64,
    submitted_in: u64,
    operations: Vec<DiskOperation>,
}

impl NodeRecord {
    /// Empties the queue, and returns its last operations, which were not carried out.
    fn cancel(&mut self, lane: Lane, undone: u64) -> Vec<DiskOperation> {
        let all: Vec<_> =
            self.queued[lane as usize].drain(..).flat_map(|batch| batch.operations).collect();
        let done = all.len().saturating_sub(undone as usize);
        all.into_iter().skip(done).map(|it| it.with_outcome(DiskOutcome::Cancelled)).collect()
    }
}

impl<M> Recorder<M> {
    pub(crate) fn new() -> Recorder<M> {
        let (events, sent, marks) = (Vec::new(), Vec::new(), Vec::new());
        Recorder { events, step: 0, is_in_step: false, sent, marks, nodes: BTreeMap::new() }
    }

    pub(crate) fn take(&mut self) -> Vec<TraceEvent> {
        if std::mem::take(&mut self.is_in_step) {
            self.current().error = Some("it panics".to_owned());
        }
        std::mem::take(&mut self.events)
    }

    /// Adds an event that belongs to no step.
    pub(crate) fn push(&mut self, event: TraceEvent) {
        self.events.push(event);
    }

    /// Begins a step's event, which stays in the trace even if the process panics in the middle.
    /// `name` is that of the node at a boot, and that of the timer when one fires.
    #[cold]
    pub(crate) fn begin(&mut self, step: &Step, name: Option<String>) {
        let Step { index, time, node, cause } = *step;
        let record = self.nodes.entry(node).or_default();
        let mut caused_by = None;
        let kind = match cause {
            Cause::Boot { incarnation } => Kind::Boot { incarnation, name },
            Cause::Message { from, number } => Kind::message(from.0, number),
            Cause::Timer(timer) => {
                caused_by = record.timers.get(&timer).copied();
                Kind::Timer { timer: timer.0, name }
            }
            Cause::Disk { token } => {
                if let Some(batch) = pop_batch(&mut record.completed, token) {
                    caused_by = Some(batch.submitted_in);
                    record.taken.extend(batch.operations);
                }
                Kind::Disk { token }
            }
            Cause::Crash => Kind::Crash,
            Cause::PowerLoss => Kind::PowerLoss,
            Cause::Replaced => Kind::Replaced,
            Cause::Halt => Kind::Halt,
            Cause::Damage(files) => {
                let files = serde_json::json!(files);
                Kind::Damage { files: files.as_str().unwrap_or_default().to_owned() }
            }
        };
        let mut event = TraceEvent::of_node(time.as_nanos(), index, node.0, kind);
        (event.cause, event.disk) = (caused_by, std::mem::take(&mut record.taken));
        (self.step, self.is_in_step) = (index, true);
        self.events.push(event);
    }

    /// Forgets what a step that is not recorded makes obsolete.
    #[cold]
    pub(crate) fn skip(&mut self, step: &Step) {
        let record = self.nodes.entry(step.node).or_default();
        record.timers.clear();
        if let Cause::Disk { token } = step.cause {
            pop_batch(&mut record.completed, token);
        }
        self.marks.clear();
    }

    /// The event of the step that is being taken.
    pub(crate) fn current(&mut self) -> &mut TraceEvent {
        self.events.last_mut().expect("a step is added to after it was begun")
    }

    /// Completes the current event with the outcome of the step.
    #[cold]
    pub(crate) fn end(&mut self, describe: impl Fn(&M, &mut Sent), state: Option<Value>) {
        let described = self.sent.drain(..).map(|SentMessage { to, number, delivery, message }| {
            let mut sent = Sent::new(to.0, number, to_trace(delivery), Value::Null);
            describe(&message, &mut sent);
            sent
        });
        let (sent, marks) = (described.collect(), std::mem::take(&mut self.marks));
        self.is_in_step = false;
        let event = self.current();
        (event.sent, event.marks) = (sent, marks);
        event.state = state;
    }

    pub(crate) fn mark(&mut self, mark: &'static str) {
        self.marks.push(mark.to_owned());
    }

    pub(crate) fn sent(&mut self, message: SentMessage<M>) {
        self.sent.push(message);
    }

    #[cold]
    pub(crate) fn armed(&mut self, node: NodeId, timer: TimerId) {
        self.nodes.entry(node).or_default().timers.insert(timer, self.step);
    }

    #[cold]
    pub(crate) fn submitted(
        &mut self,
        node: NodeId,
        lane: Lane,
        token: u64,
        operations: &[DiskOp],
    ) {
        let operations: Vec<DiskOperation> = operations.iter().map(describe).collect();
        self.current().disk.extend(operations.iter().cloned());
        let batch = Batch { token, submitted_in: self.step, operations };
        self.nodes.entry(node).or_default().queued[lane as usize].push_back(batch);
    }

    /// Records a finished batch. If it failed, the failed operation is the first of the queue's
    /// last `undone` ones.
    #[cold]
    pub(crate) fn completed(&mut self, node: NodeId, lane: Lane, token: u64, undone: u64) {
        let record = self.nodes.entry(node).or_default();
        let Some(batch) = pop_batch(&mut record.queued[lane as usize], token) else { return };
        let (submitted_in, mut operations) = (batch.submitted_in, Vec::new());
        if undone > 0 {
            record.queued[lane as usize].push_front(batch);
            operations = record.cancel(lane, undone);
            operations.iter_mut().take(1).for_each(|first| first.fate = Some(DiskOutcome::Failed));
        }
        record.completed.push_back(Batch { token, submitted_in, operations });
    }

    /// Records that the process has died, which cancels the last `undone` operations of its queue.
    #[cold]
    pub(crate) fn cut(&mut self, node: NodeId, lane: Lane, undone: u64) {
        let record = self.nodes.entry(node).or_default();
        let cancelled = record.cancel(lane, undone);
        record.taken.extend(record.completed.drain(..).flat_map(|batch| batch.operations));
        record.taken.extend(cancelled);
    }

    /// A disk has changed outside of a batch. The work of a fault belongs to the node's next step,
    /// and that of the process to the beginning of the current one.
    #[cold]
    pub(crate) fn disk_changed(
        &mut self,
        node: NodeId,
        before: &MemDisk,
        after: &MemDisk,
        fate: Option<DiskOutcome>,
    ) {
        let taken = &mut self.nodes.entry(node).or_default().taken;
        match fate {
            Some(DiskOutcome::Lost) => taken.extend(lost_at_power_loss(before, after)),
            Some(fate) => {
                taken.extend(
                    disk_changes(before, after).into_iter().map(|it| it.with_outcome(fate)),
                );
            }
            None => drop(self.current().disk.splice(..0, disk_changes(before, after))),
        }
    }
}

fn to_trace(delivery: Option<Delivery>) -> SendOutcome {
    match delivery {
        None => SendOutcome::Blocked,
        Some(Delivery { arrives: None, .. }) => SendOutcome::Lost,
        Some(Delivery { replay: Some(_), .. }) => SendOutcome::ReplayedLater,
        Some(Delivery { duplicate: Some(_), .. }) => SendOutcome::Duplicated,
        Some(Delivery { held_back: true, .. }) => SendOutcome::HeldBack,
        Some(_) => SendOutcome::Sent,
    }
}

/// Takes the first batch, unless the token is of one that was submitted before the recording began.
fn pop_batch(batches: &mut VecDeque<Batch>, token: u64) -> Option<Batch> {
    if batches.front()?.token == token { batches.pop_front() } else { None }
}
