//! The order in which one client passes through a log: its polls return each known message once and
//! in order, and its sends get rising offsets. An anomaly within one operation is *internal*.

use quorate_history::ClientId;
use quorate_history::log_calls::{LogCall, Message};

use super::contents::{Logs, Sighting};
use super::{Anomaly, Findings, Transaction};
use crate::budget::Budget;
use crate::hash_table::{Set, Table};
use crate::workloads::{Checked, pass};

/// The latest message that a client has polled from each key, and sent to each.
#[derive(Default)]
struct Session<'a> {
    polled: Table<&'a str, Sighting<'a>>,
    sent: Table<&'a str, Sighting<'a>>,
}

pub(super) fn check<'a>(
    transactions: &'a [Transaction<'a>],
    logs: &Logs<'a>,
    found: &mut Findings,
    budget: &mut Budget<'_>,
) -> Checked {
    // A group of consumers may move a key from one to another between any two operations.
    let subscribes = |call| matches!(call, &LogCall::Control { f: "subscribe", .. });
    let has_groups = transactions.iter().flat_map(|it| &it.calls).any(subscribes);
    let mut sessions: Table<ClientId, Session<'_>> = Table::default();
    for by in transactions.iter().filter(|it| !it.has_failed()) {
        let session = sessions.entry(by.operation.client).or_default();
        for call in &by.calls {
            pass(budget)?;
            match call {
                LogCall::Send(message) => session.send(message, by, logs, found),
                LogCall::Poll { has_answer: false, .. } => session.polled.clear(),
                LogCall::Poll { messages, rebalanced, .. } => {
                    for message in messages {
                        pass(budget)?;
                        let Some((last, next)) = session.poll(message, by, logs) else { continue };
                        let is_internal = last.by.position == by.position;
                        if !rebalanced.contains(&message.key) && (is_internal || !has_groups) {
                            check_step(message.key, last, next, logs, found);
                        }
                    }
                }
                // A consumer keeps its position in the keys that it keeps.
                LogCall::Control { f: "assign" | "subscribe", keys } => {
                    let kept: Set<&str> = keys.split_ascii_whitespace().collect();
                    session.polled.retain(|key, _| kept.contains(key));
                }
                LogCall::Control { f: "assign-from-start", .. } => session.polled.clear(),
                LogCall::Control { f: "crash", .. } => *session = Session::default(),
                LogCall::Control { .. } => {}
            }
        }
        // Jepsen replaces a client after an unknown outcome. One that goes on may have moved in its
        // logs unseen, and its send may take effect late.
        if !by.is_ok() {
            sessions.remove(&by.operation.client);
        }
    }
    Ok(())
}

impl<'a> Session<'a> {
    /// Moves on to a message, and returns the previous one and this one if both have offsets.
    fn poll(
        &mut self,
        message: &Message<'a>,
        by: &'a Transaction<'a>,
        logs: &Logs<'a>,
    ) -> Option<(Sighting<'a>, Sighting<'a>)> {
        let Some(offset) = logs.offset(message) else {
            self.polled.remove(message.key);
            return None;
        };
        let next = Sighting { offset, value: message.value, by };
        Some((self.polled.insert(message.key, next)?, next))
    }

    fn send(
        &mut self,
        message: &Message<'a>,
        by: &'a Transaction<'a>,
        logs: &Logs<'a>,
        found: &mut Findings,
    ) {
        let Message { key, value, .. } = *message;
        let Some(offset) = logs.offset(message) else { return };
        let last = self.sent.insert(key, Sighting { offset, value, by });
        let Some(last) = last.filter(|last| offset <= last.offset) else { return };
        let anomaly = if last.by.position == by.position {
            Anomaly::InternalNonmonotonicSend
        } else {
            Anomaly::NonmonotonicSend
        };
        found.add(
            anomaly,
            &[by, last.by],
            format_args!(
                "{by} sent {value} to key {key} at offset {offset}, after {} had sent {} at offset {}",
                earlier(last.by, by),
                last.value,
                last.offset
            ),
        );
    }
}

/// Checks two messages of a key that a client polled one after the other.
fn check_step(
    key: &str,
    last: Sighting<'_>,
    next: Sighting<'_>,
    logs: &Logs<'_>,
    found: &mut Findings,
) {
    let (by, (from, to)) = (next.by, (last.offset, next.offset));
    let (backwards, skip) = if last.by.position == by.position {
        (Anomaly::InternalNonmonotonicPoll, Anomaly::InternalPollSkip)
    } else {
        (Anomaly::NonmonotonicPoll, Anomaly::PollSkip)
    };
    let step = || {
        let who = earlier(last.by, by);
        format!("{by} polled offset {to} of key {key} right after {who} had polled offset {from}")
    };
    if to <= from {
        found.add(backwards, &[by, last.by], format_args!("{}", step()));
    } else if let Some(skipped) = logs.between(key, from, to).first() {
        let Sighting { offset, value, by: witness } = skipped;
        found.add(
            skip,
            &[by, last.by, witness],
            format_args!(
                "{}, and so skipped {value} at offset {offset}, which {witness} shows",
                step()
            ),
        );
    }
}

/// Names the operation that came before `later` in its session, or is that one.
fn earlier(earlier: &Transaction<'_>, later: &Transaction<'_>) -> String {
    if earlier.position == later.position {
        "it".to_owned()
    } else {
        format!("{earlier} of the same client")
    }
}
