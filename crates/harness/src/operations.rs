//! The operations that quorate generates for [clients](crate::Cluster::clients).
//!
//! The type that a client's closure takes decides which operations it gets, and how their answers are
//! checked:
//!
//! | type | for a system that | what is checked |
//! | --- | --- | --- |
//! | [`Register`] | reads and writes keys | linearizability |
//! | [`CasRegister`] | can also compare and set | linearizability |
//! | [`Text`] | can also append to a value | linearizability |
//! | [`Transaction`] | has transactions | their [`Consistency`] |
//! | [`Log`] | is a log with offsets | nothing is lost, duplicated or reordered |
//! | [`Set`], [`Counter`] | is eventually consistent | every change is there in the end |
//! | [`UniqueId`] | hands out ids | no two are the same |
//!
//! Each operation has a [`Reply`], which takes a result of the right type. If the operation ends with
//! an [`Error`](crate::Error) instead, its outcome is unknown. Do not retry a write then, unless your
//! server detects duplicates: it could take effect twice.

use std::collections::BTreeMap;
use std::fmt;

use serde_json::{Value, json};

use crate::error::Result;

/// One of the types of this module that a client can take.
pub trait Operation: Sized + sealed::Protocol {}

impl<O: sealed::Protocol> Operation for O {}

pub(crate) mod sealed {
    use serde_json::Value;

    /// The side of an operation that `docs/reference/client-protocol.md` describes.
    pub trait Protocol: Sized {
        /// The fields of `[clients]` that choose these operations.
        fn fields() -> Value;

        /// `None` if the line is not one of these operations.
        fn parse(line: &Value) -> Option<Self>;
    }
}

/// The way to answer an operation whose result is a `T`.
#[must_use = "an operation is answered with `ok`"]
pub struct Reply<T>(Box<dyn FnOnce(T) -> Value + Send + Sync>);

impl<T> Reply<T> {
    fn new(encode: impl FnOnce(T) -> Value + Send + Sync + 'static) -> Reply<T> {
        Reply(Box::new(encode))
    }

    /// Says that the operation has completed with this result.
    ///
    /// # Errors
    /// None. It returns a `Result` so that it can be the last expression of a client's closure.
    pub fn ok(self, result: T) -> Result<Answer> {
        Ok(Answer(self.0(result)))
    }
}

impl<T> fmt::Debug for Reply<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Reply")
    }
}

/// The result of an operation that has completed. [`Reply::ok`] makes it.
#[derive(Debug)]
pub struct Answer(pub(crate) Value);

/// Reads and writes of integers, by their keys. The history has to be linearizable.
#[derive(Debug)]
pub enum Register {
    /// Reads a key.
    Read {
        /// `k0`, `k1` and so on.
        key: String,
        /// Takes the value, or `None` if the key was never written.
        reply: Reply<Option<i64>>,
    },
    /// Writes a key.
    Write {
        /// `k0`, `k1` and so on.
        key: String,
        /// The new value.
        value: i64,
        /// Confirms the write.
        reply: Reply<()>,
    },
}

impl sealed::Protocol for Register {
    fn fields() -> Value {
        json!({ "model": "register", "operations": ["read", "write"] })
    }

    fn parse(line: &Value) -> Option<Register> {
        let key = text(&line["key"])?;
        Some(match line["f"].as_str()? {
            "read" => Register::Read { key, reply: field("value") },
            "write" => Register::Write { key, value: line["value"].as_i64()?, reply: done() },
            _ => return None,
        })
    }
}

/// A [`Register`] that also has compare-and-set.
#[derive(Debug)]
pub enum CasRegister {
    /// A read or a write.
    Plain(Register),
    /// Writes a key only if it has a certain value.
    CompareAndSet {
        /// `k0`, `k1` and so on.
        key: String,
        /// The value that the key has to have.
        old: i64,
        /// The value to write then.
        new: i64,
        /// Takes whether it was written. A mismatch is `false`, and no error.
        reply: Reply<bool>,
    },
}

impl sealed::Protocol for CasRegister {
    fn fields() -> Value {
        json!({ "model": "register", "operations": ["read", "write", "cas"] })
    }

    fn parse(line: &Value) -> Option<CasRegister> {
        if line["f"] != "cas" {
            return Register::parse(line).map(CasRegister::Plain);
        }
        Some(CasRegister::CompareAndSet {
            key: text(&line["key"])?,
            old: line["old"].as_i64()?,
            new: line["new"].as_i64()?,
            reply: field("succeeded"),
        })
    }
}

/// Strings that can be replaced or appended to, by their keys. The history has to be linearizable.
///
/// Appends expose more than writes, since a read shows the order of all of them. Store each string
/// exactly as it is given.
#[derive(Debug)]
pub enum Text {
    /// Reads a key.
    Get {
        /// `k0`, `k1` and so on.
        key: String,
        /// Takes the value, which is empty if the key was never written.
        reply: Reply<String>,
    },
    /// Replaces a key's value.
    Put {
        /// `k0`, `k1` and so on.
        key: String,
        /// The new value.
        value: String,
        /// Confirms the write.
        reply: Reply<()>,
    },
    /// Appends to a key's value.
    Append {
        /// `k0`, `k1` and so on.
        key: String,
        /// What to append.
        value: String,
        /// Confirms the append.
        reply: Reply<()>,
    },
}

impl sealed::Protocol for Text {
    fn fields() -> Value {
        json!({ "model": "kv" })
    }

    fn parse(line: &Value) -> Option<Text> {
        let key = text(&line["key"])?;
        Some(match line["f"].as_str()? {
            "get" => Text::Get { key, reply: field("value") },
            "put" => Text::Put { key, value: text(&line["value"])?, reply: done() },
            "append" => Text::Append { key, value: text(&line["value"])?, reply: done() },
            _ => return None,
        })
    }
}

/// Reads and appends on lists of integers, which have to take effect together and in order.
///
/// After a rollback, return [`Error::no_effect`](crate::Error::no_effect).
/// [`Cluster::consistency`](crate::Cluster::consistency) sets the isolation level.
#[derive(Debug)]
pub struct Transaction {
    /// What the transaction does. New keys keep coming, and their lists are empty at first.
    pub steps: Vec<Step>,
    /// After the commit, it takes the list that each [`Step::Read`] has seen, in their order.
    pub reply: Reply<Vec<Vec<i64>>>,
}

/// A step of a [`Transaction`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Step {
    /// Reads a key's list.
    Read {
        /// `k0`, `k1` and so on.
        key: String,
    },
    /// Adds an element at the end of a key's list.
    Append {
        /// `k0`, `k1` and so on.
        key: String,
        /// No other append to this key has it.
        element: i64,
    },
}

impl sealed::Protocol for Transaction {
    fn fields() -> Value {
        json!({ "workload": "list-append" })
    }

    fn parse(line: &Value) -> Option<Transaction> {
        let steps: Vec<Step> =
            line["ops"].as_array()?.iter().map(parse_step).collect::<Option<_>>()?;
        let are_reads = Vec::from_iter(steps.iter().map(|step| matches!(step, Step::Read { .. })));
        Some(Transaction { steps, reply: Reply::new(move |lists| responses(&are_reads, lists)) })
    }
}

fn parse_step(step: &Value) -> Option<Step> {
    let key = text(&step["key"])?;
    Some(match step["f"].as_str()? {
        "get" => Step::Read { key },
        "append" => Step::Append { key, element: step["value"].as_str()?.trim().parse().ok()? },
        _ => return None,
    })
}

/// In the protocol a list is a string, in which a space follows each element.
fn responses(are_reads: &[bool], lists: Vec<Vec<i64>>) -> Value {
    let reads = are_reads.iter().filter(|is_read| **is_read).count();
    assert_eq!(lists.len(), reads, "the reply to a transaction needs one list for each read");
    let mut lists = lists.into_iter();
    let mut responses = Vec::new();
    for is_read in are_reads {
        let list = if *is_read { lists.next() } else { None };
        let value = list.map(|list| String::from_iter(list.iter().map(|it| format!("{it} "))));
        responses.push(value.map_or_else(|| json!({}), |value| json!({ "value": value })));
    }
    json!({ "responses": responses })
}

/// The isolation level that a database promises for its [`Transaction`]s.
///
/// The [setting](crate::Cluster::setting) `clients.consistency` takes further levels.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Consistency {
    /// A transaction sees only what was committed.
    ReadCommitted,
    /// What a transaction has read does not change before it ends.
    RepeatableRead,
    /// A transaction reads one snapshot, and no two that overlap write the same key.
    SnapshotIsolation,
    /// The transactions appear to run one after another.
    Serializable,
    /// They also do so in the order of real time. This is the default.
    StrictSerializable,
}

impl Consistency {
    pub(crate) fn name(self) -> &'static str {
        match self {
            Consistency::ReadCommitted => "read-committed",
            Consistency::RepeatableRead => "repeatable-read",
            Consistency::SnapshotIsolation => "snapshot-isolation",
            Consistency::Serializable => "serializable",
            Consistency::StrictSerializable => "strict-serializable",
        }
    }
}

/// Logs of messages with offsets, as in Kafka. Offsets may have gaps, and polls may be stale until
/// the faults are over.
#[derive(Debug)]
pub enum Log {
    /// Appends a message to a log.
    Send {
        /// The log's name.
        log: String,
        /// The message.
        message: i64,
        /// Takes the message's offset.
        reply: Reply<u64>,
    },
    /// Reads from several logs.
    Poll {
        /// For each log, the offset at which to begin.
        offsets: BTreeMap<String, u64>,
        /// Takes for each log any number of the messages from there on, each after its offset.
        reply: Reply<BTreeMap<String, Vec<(u64, i64)>>>,
    },
}

impl sealed::Protocol for Log {
    fn fields() -> Value {
        json!({ "workload": "kafka" })
    }

    fn parse(line: &Value) -> Option<Log> {
        Some(match line["f"].as_str()? {
            "send" => Log::Send {
                log: text(&line["key"])?,
                message: line["msg"].as_i64()?,
                reply: field("offset"),
            },
            "poll" => Log::Poll {
                offsets: serde_json::from_value(line["offsets"].clone()).ok()?,
                reply: Reply::new(|messages| json!({ "msgs": messages })),
            },
            _ => return None,
        })
    }
}

/// A set that only grows. Reads may be stale, but the last ones need every confirmed element.
#[derive(Debug)]
pub enum Set {
    /// Adds an element.
    Add {
        /// No other addition has it.
        element: i64,
        /// Confirms the addition.
        reply: Reply<()>,
    },
    /// Reads the set.
    Read {
        /// Takes its elements, in any order.
        reply: Reply<Vec<i64>>,
    },
}

impl sealed::Protocol for Set {
    fn fields() -> Value {
        json!({ "workload": "g-set" })
    }

    fn parse(line: &Value) -> Option<Set> {
        Some(match line["f"].as_str()? {
            "add" => Set::Add { element: line["element"].as_i64()?, reply: done() },
            "read" => Set::Read { reply: field("value") },
            _ => return None,
        })
    }
}

/// A counter that begins at 0. Reads may be stale, but the last ones need every confirmed addition.
#[derive(Debug)]
pub enum Counter {
    /// Adds to the counter.
    Add {
        /// It may be negative, unless you [set](crate::Cluster::setting) `clients.workload` to
        /// `"g-counter"`.
        delta: i64,
        /// Confirms the addition.
        reply: Reply<()>,
    },
    /// Reads the counter.
    Read {
        /// Takes its value.
        reply: Reply<i64>,
    },
}

impl sealed::Protocol for Counter {
    fn fields() -> Value {
        json!({ "workload": "pn-counter" })
    }

    fn parse(line: &Value) -> Option<Counter> {
        Some(match line["f"].as_str()? {
            "add" => Counter::Add { delta: line["delta"].as_i64()?, reply: done() },
            "read" => Counter::Read { reply: field("value") },
            _ => return None,
        })
    }
}

/// A request for an id that no other request gets.
#[derive(Debug)]
pub struct UniqueId {
    /// Takes the id.
    pub reply: Reply<String>,
}

impl sealed::Protocol for UniqueId {
    fn fields() -> Value {
        json!({ "workload": "unique-ids" })
    }

    fn parse(line: &Value) -> Option<UniqueId> {
        (line["f"] == "generate").then(|| UniqueId { reply: field("id") })
    }
}

fn done() -> Reply<()> {
    Reply::new(|()| json!({}))
}

fn field<T: Into<Value>>(name: &'static str) -> Reply<T> {
    Reply::new(move |result: T| json!({ name: result.into() }))
}

fn text(value: &Value) -> Option<String> {
    value.as_str().map(str::to_owned)
}
