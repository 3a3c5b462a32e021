//! A history in memory: its header and its events. It is only made by the recorder and the reader
//! (or through the same checks), so whoever holds one knows that operations are well formed: a
//! client has one open at a time, a completion follows its invocation, time never goes back.

use std::borrow::Cow;
use std::fmt;

use serde::{Deserialize, Serialize};
use serde_json::{Map, Value as Json};

use crate::error::Problem;
use crate::sequence::Sequence;
use crate::{
    ClientId, EtcdOp, EtcdResult, KvOp, KvResult, OperationId, RegisterOp, RegisterResult, Time,
    WatchResponse,
};

/// What kind of store a history is about.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Model {
    /// Keys that each hold one value.
    Register,
    /// Keys that each hold text which can grow.
    Kv,
    /// An etcd store, with revisions.
    Etcd,
}

impl Model {
    /// The name that stands in the header.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Register => "register",
            Self::Kv => "kv",
            Self::Etcd => "etcd",
        }
    }
}

impl fmt::Display for Model {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

/// A history's first line.
#[derive(Clone, Debug, PartialEq)]
pub struct Header {
    /// What kind of store the history is about.
    pub model: Model,
    /// Where the history comes from, in free form: scenario, seed, commit, foreign file.
    pub source: Map<String, Json>,
}

/// What a client asked.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize)]
#[serde(untagged)]
pub enum Op {
    /// Of a register.
    Register(RegisterOp),
    /// Of a kv store.
    Kv(KvOp),
    /// Of an etcd store.
    Etcd(EtcdOp),
}

impl Op {
    /// The model whose operation this is.
    #[must_use]
    pub const fn model(&self) -> Model {
        match self {
            Self::Register(_) => Model::Register,
            Self::Kv(_) => Model::Kv,
            Self::Etcd(_) => Model::Etcd,
        }
    }
}

impl From<RegisterOp> for Op {
    fn from(op: RegisterOp) -> Self {
        Self::Register(op)
    }
}

impl From<KvOp> for Op {
    fn from(op: KvOp) -> Self {
        Self::Kv(op)
    }
}

impl From<EtcdOp> for Op {
    fn from(op: EtcdOp) -> Self {
        Self::Etcd(op)
    }
}

/// What a store answered.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(untagged)]
pub enum OpResult {
    /// A register.
    Register(RegisterResult),
    /// A kv store.
    Kv(KvResult),
    /// An etcd store.
    Etcd(EtcdResult),
}

impl From<RegisterResult> for OpResult {
    fn from(result: RegisterResult) -> Self {
        Self::Register(result)
    }
}

impl From<KvResult> for OpResult {
    fn from(result: KvResult) -> Self {
        Self::Kv(result)
    }
}

impl From<EtcdResult> for OpResult {
    fn from(result: EtcdResult) -> Self {
        Self::Etcd(result)
    }
}

/// One line of a history after the header.
#[derive(Clone, Debug, PartialEq)]
pub struct Event {
    /// When it happened. Events with equal times are concurrent.
    pub time: Time,
    /// What happened.
    pub kind: EventKind,
}

/// What happened.
#[derive(Clone, Debug, PartialEq)]
pub enum EventKind {
    /// Something of an operation.
    Operation {
        /// Whose operation.
        client: ClientId,
        /// Which operation.
        id: OperationId,
        /// What of it.
        step: Step,
    },
    /// A fault that took effect: for people and the viewer, no checker reads it.
    Fault(Json),
    /// A remark for people.
    Note(String),
}

/// A step in an operation's life.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Step {
    /// The client asked.
    Invoke(Op),
    /// The store answered.
    Ok(OpResult),
    /// The operation certainly had no effect. The text is the store's, word for word.
    Fail(Cow<'static, str>),
    /// The outcome is unknown: it may take effect at any later time, or never.
    Info(Cow<'static, str>),
    /// A watch's stream brought a response; the operation stays open.
    Watch(WatchResponse),
}

/// Where an event stands in the file that it was read from.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Place {
    /// Its line, counted from 1.
    pub line: u32,
    /// The number that the file gives it, as Jepsen's `:index`.
    pub index: Option<u32>,
    /// Whether the file says when it happened. Otherwise its time only says in which order.
    pub is_timed: bool,
    /// Whether it says a part of the same event of the file as the one before.
    pub is_more: bool,
}

/// A whole history, well formed.
#[derive(Clone, Debug)]
pub struct History {
    header: Header,
    events: Vec<Event>,
    operations: usize,
    /// Of each event, if the history was read; of those that were put in later, the default.
    places: Vec<Place>,
}

/// Where it was read from makes no difference.
impl PartialEq for History {
    fn eq(&self, other: &Self) -> bool {
        (&self.header, &self.events) == (&other.header, &other.events)
    }
}

impl History {
    /// A history from its parts.
    ///
    /// # Errors
    /// The index of the first event that cannot stand where it stands, and why.
    pub fn new(header: Header, events: Vec<Event>) -> Result<Self, (usize, Problem)> {
        let mut sequence = Sequence::new(header.model);
        for (index, event) in events.iter().enumerate() {
            sequence.accept(event).map_err(|problem| (index, problem))?;
        }
        let operations = sequence.operations();
        Ok(Self::from_checked(header, events, operations))
    }

    /// A history whose events were each accepted by a [`Sequence`] (or recorded).
    pub(crate) const fn from_checked(
        header: Header,
        events: Vec<Event>,
        operations: usize,
    ) -> Self {
        Self { header, events, operations, places: Vec::new() }
    }

    /// The same, read from these places: one for each event, or none.
    pub(crate) fn with_places(mut self, places: Vec<Place>) -> Self {
        self.places = places;
        self
    }

    /// Where an event, by its number, stands in the file that the history was read from.
    #[must_use]
    pub fn place(&self, event: usize) -> Option<Place> {
        self.places.get(event).copied().filter(|place| place.line > 0)
    }

    /// How many events of the file that the history was read from are told as a whole by the first `events`.
    #[must_use]
    pub fn in_file(&self, events: usize) -> usize {
        let is_none = |place: &&Place| place.line == 0 || place.is_more;
        let is_cut = self.places.get(events).is_some_and(|place| place.is_more);
        events - self.places.iter().take(events).filter(is_none).count() - usize::from(is_cut)
    }

    /// How many operations were put before those of the file, so that registers start with something.
    #[must_use]
    pub fn operations_before(&self) -> usize {
        self.places.iter().take_while(|place| place.line == 0).count() / 2
    }

    /// The first line.
    #[must_use]
    pub const fn header(&self) -> &Header {
        &self.header
    }

    /// What kind of store the history is about.
    #[must_use]
    pub const fn model(&self) -> Model {
        self.header.model
    }

    /// All events, in real-time order.
    #[must_use]
    pub fn events(&self) -> &[Event] {
        &self.events
    }

    /// How many operations were invoked.
    #[must_use]
    pub const fn operations(&self) -> usize {
        self.operations
    }

    /// The history as it was after so many events.
    ///
    /// # Panics
    /// If it has fewer.
    #[must_use]
    pub fn beginning(&self, events: usize) -> Self {
        let events = self.events[..events].to_vec();
        let is_invocation = |event: &&Event| {
            matches!(event.kind, EventKind::Operation { step: Step::Invoke(_), .. })
        };
        let operations = events.iter().filter(is_invocation).count();
        let places = self.places.iter().take(events.len()).copied().collect();
        Self { header: self.header.clone(), events, operations, places }
    }

    /// Whether it is known where the events that were read stand.
    #[must_use]
    pub const fn has_places(&self) -> bool {
        !self.places.is_empty()
    }

    pub(crate) const fn source_mut(&mut self) -> &mut Map<String, Json> {
        &mut self.header.source
    }

    pub(crate) fn places(&self) -> &[Place] {
        &self.places
    }

    /// The parts, to build another history from.
    #[must_use]
    pub fn into_parts(self) -> (Header, Vec<Event>) {
        (self.header, self.events)
    }
}
