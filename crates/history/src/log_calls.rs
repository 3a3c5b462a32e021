//! Decodes the operations of the workload `kafka`, which the model `kv` carries. The checker and
//! the reports share this; `docs/reference/maelstrom-models.md` describes the encoding.

use crate::{KvOp, KvResult, Op, OpResult};

/// One request to a log, with its answer if that is known.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum LogCall<'a> {
    /// Appends a message.
    Send(Message<'a>),
    /// Reads the next messages of the client's keys.
    Poll {
        /// False if the history does not say what the poll returned.
        has_answer: bool,
        /// The messages, in the order of the answer.
        messages: Vec<Message<'a>>,
        /// The keys whose consumers changed during the operation.
        rebalanced: Vec<&'a str>,
    },
    /// Changes the client itself: `assign`, `assign-from-start`, `subscribe` or `crash`.
    Control {
        /// The function.
        f: &'a str,
        /// The keys that the client polls from now on, with spaces between them.
        keys: &'a str,
    },
}

/// A value in the log of a key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Message<'a> {
    /// The log's name.
    pub key: &'a str,
    /// The position in the log, if it is known.
    pub offset: Option<i64>,
    /// The value, which no other message of the key has.
    pub value: &'a str,
}

/// The calls of an operation: one, or those of a transaction. `None` if it is not one of logs.
#[must_use]
pub fn decode<'a>(op: &'a Op, answer: Option<&'a OpResult>) -> Option<Vec<LogCall<'a>>> {
    let answer = match answer {
        Some(OpResult::Kv(answer)) => Some(answer),
        _ => None,
    };
    match (op, answer) {
        (Op::Kv(KvOp::Txn { ops }), Some(KvResult::Txn { responses: Some(answers) })) => {
            ops.iter().zip(answers).map(|(op, answer)| call(op, Some(answer))).collect()
        }
        (Op::Kv(KvOp::Txn { ops }), _) => ops.iter().map(|op| call(op, None)).collect(),
        (Op::Kv(op), _) => Some(vec![call(op, answer)?]),
        _ => None,
    }
}

fn call<'a>(op: &'a KvOp, answer: Option<&'a KvResult>) -> Option<LogCall<'a>> {
    let request = str::from_utf8(op.key()).ok()?;
    let answer = match answer {
        Some(KvResult::Get { value: Some(text) }) => Some(str::from_utf8(text).ok()?),
        _ => None,
    };
    match (op, words(request)) {
        (KvOp::Get { .. }, [Some("send"), Some(key), Some(value), None]) => {
            Some(LogCall::Send(message(key, answer.unwrap_or("nil"), value)?))
        }
        (KvOp::Get { .. }, [Some("poll"), None, ..]) => {
            let (mut messages, mut rebalanced) = (Vec::new(), Vec::new());
            for entry in answer.unwrap_or_default().split_terminator(", ") {
                match words(entry) {
                    [Some(key), Some("rebalanced"), None, _] => rebalanced.push(key),
                    [Some(key), Some(offset), Some(value), None] => {
                        messages.push(message(key, offset, value)?);
                    }
                    _ => return None,
                }
            }
            Some(LogCall::Poll { has_answer: answer.is_some(), messages, rebalanced })
        }
        (KvOp::Append { value, .. }, _) if CONTROL_FUNCTIONS.contains(&request) => {
            Some(LogCall::Control { f: request, keys: str::from_utf8(value).ok()?.trim_end() })
        }
        _ => None,
    }
}

const CONTROL_FUNCTIONS: [&str; 5] =
    ["assign", "assign-from-start", "subscribe", "crash", "debug-topic-partitions"];

fn words(text: &str) -> [Option<&str>; 4] {
    let mut words = text.split_ascii_whitespace();
    std::array::from_fn(|_| words.next())
}

fn message<'a>(key: &'a str, offset: &str, value: &'a str) -> Option<Message<'a>> {
    let offset = if offset == "nil" { None } else { Some(offset.parse().ok()?) };
    Some(Message { key, offset, value })
}
