//! A [`Server`](super::Server)'s interface to the world. A context only queues effects, in order.

use std::collections::{BTreeSet, VecDeque};

use quorate_history::{OpResult, OperationId};
use quorate_vfs::DiskOp;
use serde::{Deserialize, Serialize};

use super::{Files, Packet};
use crate::{LocalTime, Nanos, NodeId, Stream};

/// Identifies a client's request. It is unique within a run, and may be stored in a log.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Request {
    pub(super) client: NodeId,
    pub(super) operation: OperationId,
}

pub(super) enum Effect<M> {
    Disk(Vec<DiskOp>),
    Send(NodeId, Packet<M>),
    /// Arms a timer, or disarms it.
    Timer(&'static str, Option<Nanos>),
    Moment(&'static str),
    Note(String),
}

/// All that a server can do and see.
pub struct Context<M> {
    pub(super) node: NodeId,
    pub(super) servers: u32,
    pub(super) now: LocalTime,
    pub(super) stream: Stream,
    pub(super) files: Files,
    /// The requests that this process has received, and not answered.
    pub(super) open: BTreeSet<Request>,
    pub(super) effects: VecDeque<Effect<M>>,
}

impl<M> Context<M> {
    /// This server.
    pub fn node(&self) -> NodeId {
        self.node
    }

    /// All servers, this one included. They count from 0.
    pub fn servers(&self) -> impl Iterator<Item = NodeId> + use<M> {
        (0..self.servers).map(NodeId)
    }

    /// The reading of the server's clock, which a jump may set back.
    pub fn now(&self) -> LocalTime {
        self.now
    }

    /// The server's source of random numbers.
    pub fn stream(&mut self) -> &mut Stream {
        &mut self.stream
    }

    /// The server's disk. A library's storage may keep this handle.
    pub fn files(&self) -> Files {
        self.files.clone()
    }

    /// Sends a message to a server.
    ///
    /// # Panics
    /// If there is no such server.
    pub fn send(&mut self, to: NodeId, message: M) {
        assert!(to.0 < self.servers, "{to} is no server: there are {}, from n0 on", self.servers);
        self.push(Effect::Send(to, Packet::Peer(message)));
    }

    /// Answers a request. Nothing happens unless this process has received it and not answered it,
    /// so every server may call this for every entry of a log.
    pub fn reply(&mut self, request: Request, result: impl Into<OpResult>) {
        self.answer(request, Ok(result.into()));
    }

    /// Tells a client that its request certainly has no effect, now or later. The client turns to
    /// another server. If that is not certain, do not answer.
    pub fn refuse(&mut self, request: Request, reason: &'static str) {
        self.answer(request, Err(reason));
    }

    /// Arms a timer. An armed one of the same name gets the new deadline.
    pub fn set_timer(&mut self, name: &'static str, after: Nanos) {
        self.push(Effect::Timer(name, Some(after)));
    }

    /// Disarms a timer, if it is armed.
    pub fn cancel_timer(&mut self, name: &'static str) {
        self.push(Effect::Timer(name, None));
    }

    /// Reports a moment for which [faults may wait](crate::fuzz::Fuzz::at_moments).
    pub fn moment(&mut self, name: &'static str) {
        self.push(Effect::Moment(name));
    }

    /// Adds a remark such as `applies entry 7` to the trace. An explanation quotes it.
    pub fn note(&mut self, text: impl Into<String>) {
        self.push(Effect::Note(text.into()));
    }

    fn answer(&mut self, request: Request, answer: Result<OpResult, &'static str>) {
        if self.open.remove(&request) {
            self.push(Effect::Send(request.client, Packet::Reply(request.operation, answer)));
        }
    }

    fn push(&mut self, effect: Effect<M>) {
        self.collect_disk_operations();
        self.effects.push_back(effect);
    }

    pub(super) fn collect_disk_operations(&mut self) {
        let operations = self.files.take_operations();
        if !operations.is_empty() {
            self.effects.push_back(Effect::Disk(operations));
        }
    }
}
