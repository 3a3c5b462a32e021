//! The events of a history, and the models whose operations they have.

use std::borrow::Cow;
use std::fmt;

use serde::{Deserialize, Serialize};
use serde_json::Value as Json;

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
    /// The name in the header.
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

/// An operation of any model.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize)]
#[serde(untagged)]
pub enum Op {
    /// An operation of the model `register`.
    Register(RegisterOp),
    /// An operation of the model `kv`.
    Kv(KvOp),
    /// An operation of the model `etcd`.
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

/// The result of an operation of any model.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(untagged)]
pub enum OpResult {
    /// A result of the model `register`.
    Register(RegisterResult),
    /// A result of the model `kv`.
    Kv(KvResult),
    /// A result of the model `etcd`.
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
    /// The event's time. Events with equal times are concurrent.
    pub time: Time,
    /// What happened.
    pub kind: EventKind,
}

/// The content of an event.
#[derive(Clone, Debug, PartialEq)]
pub enum EventKind {
    /// An invocation, a completion or a watch response.
    Operation {
        /// The operation's client.
        client: ClientId,
        /// The operation's id.
        id: OperationId,
        /// The step that the operation takes.
        step: Step,
    },
    /// A fault that took effect. It is for people and the viewer; no checker reads it.
    Fault(Json),
    /// A remark for people.
    Note(String),
}

/// A step in an operation's life.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Step {
    /// The client sent the request.
    Invoke(Op),
    /// The store answered.
    Ok(OpResult),
    /// The operation certainly had no effect. Holds the store's error, verbatim.
    Fail(Cow<'static, str>),
    /// The outcome is unknown: the operation may take effect at any later time, or never.
    Info(Cow<'static, str>),
    /// A watch received a response; the operation stays open.
    Watch(WatchResponse),
}
