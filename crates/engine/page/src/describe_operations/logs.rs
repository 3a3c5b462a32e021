//! Describes the operations of logs like Kafka's: `send k 3 → offset 7`, `poll → k: 3 at 7, 4 at 8`.

use quorate_history::log_calls::{self, LogCall, Message};
use quorate_history::{Op, OpResult};

use super::shorten_values::short;

/// A poll shows the messages of this many keys.
const MAX_KEYS: usize = 3;
/// Of a key with more messages, a poll shows the first and the last.
const MAX_MESSAGES: usize = 4;

/// `None` if the operation is not one of logs.
pub(super) fn operation(op: &Op, answer: Option<&OpResult>) -> Option<String> {
    let calls: Vec<_> = log_calls::decode(op, answer)?.iter().map(call).collect();
    Some(calls.join(" | "))
}

fn call(call: &LogCall<'_>) -> String {
    match call {
        LogCall::Send(Message { key, offset, value }) => {
            let offset = offset.map_or_else(String::new, |it| format!(" → offset {it}"));
            format!("send {} {}{offset}", short(key), short(value))
        }
        LogCall::Poll { has_answer: false, .. } => "poll".to_owned(),
        LogCall::Poll { messages, .. } if messages.is_empty() => "poll → nothing".to_owned(),
        LogCall::Poll { messages, .. } => {
            let mut keys = messages.chunk_by(|one, other| one.key == other.key);
            let mut parts: Vec<_> = keys.by_ref().take(MAX_KEYS).map(of_one_key).collect();
            if let more @ 1.. = keys.count() {
                parts.push(format!("and {more} more"));
            }
            format!("poll → {}", parts.join("; "))
        }
        LogCall::Control { f, keys } => format!("{f} {}", short(keys)).trim_end().to_owned(),
    }
}

fn of_one_key(messages: &[Message<'_>]) -> String {
    let describe = |message: &Message<'_>| match message.offset {
        Some(offset) => format!("{} at {offset}", short(message.value)),
        None => short(message.value),
    };
    let shown = match messages {
        [first, .., last] if messages.len() > MAX_MESSAGES => {
            vec![describe(first), "…".to_owned(), describe(last)]
        }
        _ => messages.iter().map(describe).collect(),
    };
    format!("{}: {}", short(messages[0].key), shown.join(", "))
}
