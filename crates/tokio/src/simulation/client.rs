//! Records the operations of clients as the clients see them.

use std::borrow::Cow;
use std::sync::{Arc, Mutex};

use madsim::time::TimeHandle;
use quorate_engine::ScheduledFault;
use quorate_engine::history::{
    ClientId, History, Model, Op, OpResult, OperationId, Recorder, Time,
};
use quorate_engine::trace::{DiskOperation, Kind, TraceEvent};
use serde_json::json;

use super::lock;

/// A client of the run, which records its operations and their outcomes.
#[derive(Clone)]
pub struct Client {
    number: u32,
    /// The client's node number in the trace. Servers come first.
    node: u32,
    recording: SharedRecording,
}

/// The history and the trace of a run, shared by all clients and disks.
#[derive(Clone)]
pub(crate) struct SharedRecording(Arc<Mutex<Recording>>);

struct Recording {
    recorder: Recorder,
    /// The trace, if one is recorded. madsim does not show its messages.
    events: Option<Vec<TraceEvent>>,
}

impl Client {
    pub(super) fn new(number: u32, servers: u32, recording: SharedRecording) -> Client {
        Client { number, node: servers + number, recording }
    }

    /// The client's number, from 0. Histories are judged more sharply if clients write different
    /// values.
    #[must_use]
    pub fn number(&self) -> u32 {
        self.number
    }

    /// Records that the client invokes an operation now. It can have one operation at a time.
    pub fn invoke(&self, op: impl Into<Op>) -> OperationId {
        let client = ClientId(u64::from(self.number));
        let id = lock(&self.recording.0).recorder.invoke(now(), client, op);
        self.write(id, |_, _| {});
        id
    }

    /// Records the answer.
    pub fn ok(&self, id: OperationId, result: impl Into<OpResult>) {
        self.write(id, |recording, now| recording.ok(now, id, result));
    }

    /// Records that the operation certainly had no effect.
    pub fn fail(&self, id: OperationId, error: impl Into<Cow<'static, str>>) {
        self.write(id, |recording, now| recording.fail(now, id, error));
    }

    /// Records that the outcome is unknown, as after a timeout or a broken connection.
    pub fn info(&self, id: OperationId, error: impl Into<Cow<'static, str>>) {
        self.write(id, |recording, now| recording.info(now, id, error));
    }

    fn write(&self, id: OperationId, what: impl FnOnce(&mut Recorder, Time)) {
        what(&mut lock(&self.recording.0).recorder, now());
        self.recording.step(self.node, Kind::Operation { id: id.0 }, Vec::new());
    }
}

impl SharedRecording {
    pub(super) fn new(model: Model, wants_trace: bool) -> SharedRecording {
        let recorder = Recorder::new(model, serde_json::Map::new());
        SharedRecording(Arc::new(Mutex::new(Recording {
            recorder,
            events: wants_trace.then(Vec::new),
        })))
    }

    pub(super) fn fault(&self, fault: &ScheduledFault) {
        let now = now();
        lock(&self.0).recorder.fault(now, json!(fault));
        self.event(fault.begins());
    }

    /// Adds an event of the world to the trace.
    pub(super) fn event(&self, kind: Kind) {
        if let Some(events) = &mut lock(&self.0).events {
            events.push(TraceEvent::of_world(now().0, kind));
        }
    }

    /// Adds a step of a node to the trace.
    pub(super) fn step(&self, node: u32, kind: Kind, disk: Vec<DiskOperation>) {
        if let Some(events) = &mut lock(&self.0).events {
            let mut event = TraceEvent::of_node(now().0, events.len() as u64, node, kind);
            event.disk = disk;
            events.push(event);
        }
    }

    /// Takes the history and the trace.
    pub(super) fn take(&self) -> (History, Vec<TraceEvent>) {
        let written = &mut *lock(&self.0);
        (written.recorder.clone().into_history(), written.events.take().unwrap_or_default())
    }
}

fn now() -> Time {
    Time(TimeHandle::current().elapsed().as_nanos() as u64)
}
