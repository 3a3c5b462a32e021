//! What the logs hold, by all answers together: each offset has one value and each value one offset,
//! polls return only what was sent, and every acknowledged message is polled.

use quorate_history::log_calls::{LogCall, Message};

use super::{Anomaly, Findings, Transaction};
use crate::budget::Budget;
use crate::hash_table::{Set, Table};
use crate::workloads::{Checked, pass, unknown};

/// An answer that shows a value at an offset.
#[derive(Clone, Copy)]
pub(super) struct Sighting<'a> {
    pub(super) offset: i64,
    pub(super) value: &'a str,
    pub(super) by: &'a Transaction<'a>,
}

/// What is known of one value of a key.
#[derive(Default)]
struct Facts<'a> {
    sender: Option<&'a Transaction<'a>>,
    first_seen: Option<Sighting<'a>>,
    is_polled: bool,
}

#[derive(Default)]
struct Log<'a> {
    values: Table<&'a str, Facts<'a>>,
    /// The first sighting of each offset, sorted.
    entries: Vec<Sighting<'a>>,
    highest_polled: Option<Sighting<'a>>,
}

pub(super) struct Logs<'a>(Table<&'a str, Log<'a>>);

impl<'a> Logs<'a> {
    /// Collects the logs, and finds the answers that contradict the sends or each other.
    pub(super) fn of(
        transactions: &'a [Transaction<'a>],
        found: &mut Findings,
        budget: &mut Budget<'_>,
    ) -> Checked<Self> {
        let mut logs = Self(Table::default());
        for sender in transactions {
            for Message { key, value, .. } in sender.sent() {
                pass(budget)?;
                let facts = logs.0.entry(*key).or_default().values.entry(*value).or_default();
                if let Some(first) = facts.sender.replace(sender) {
                    return Err(unknown(format!(
                        "{first} and {sender} both send {value} to key {key}: the values of a key have to be unique"
                    )));
                }
            }
        }
        let (mut offsets, mut seen) = (Table::default(), Set::default());
        for by in transactions {
            let sent = by.sent().map(|it| (it, false));
            for (message, is_polled) in sent.chain(by.polled().map(|it| (it, true))) {
                pass(budget)?;
                let log = logs.0.entry(message.key).or_default();
                if is_polled {
                    log.poll(message, by, found);
                }
                let Message { key, offset: Some(offset), value } = *message else { continue };
                // Many polls may repeat one contradiction, which counts once.
                if seen.insert((key, offset, value)) {
                    let sighting = Sighting { offset, value, by };
                    log.place(
                        key,
                        sighting,
                        *offsets.entry((key, offset)).or_insert(sighting),
                        found,
                    );
                }
            }
        }
        // The order in which the logs are sorted has no effect.
        logs.0.values_mut().for_each(|log| log.entries.sort_unstable_by_key(|it| it.offset));
        Ok(logs)
    }

    /// The operation that sent a message.
    pub(super) fn sender(&self, message: &Message<'_>) -> Option<&'a Transaction<'a>> {
        self.0[message.key].values.get(message.value)?.sender
    }

    /// The offset that an answer gives a message, or else the one that another answer gives it.
    pub(super) fn offset(&self, message: &Message<'_>) -> Option<i64> {
        let known = || Some(self.0[message.key].values.get(message.value)?.first_seen?.offset);
        message.offset.or_else(known)
    }

    /// The messages that are known to lie strictly between two offsets, of which `low` is lower.
    pub(super) fn between(&self, key: &str, low: i64, high: i64) -> &[Sighting<'a>] {
        if low + 1 == high {
            return &[];
        }
        let entries = &self.0[key].entries;
        let start = entries.partition_point(|it| it.offset <= low);
        &entries[start..entries.partition_point(|it| it.offset < high)]
    }

    /// Finds the acknowledged messages that no poll returned. The result is unknown if no poll even
    /// began after such a send, or if a poll whose answer the history lacks may have returned it.
    pub(super) fn find_unpolled(
        &self,
        transactions: &[Transaction<'_>],
        found: &mut Findings,
        budget: &mut Budget<'_>,
    ) -> Checked {
        let is_poll = |call: &LogCall<'_>| matches!(call, LogCall::Poll { .. });
        let last_poll = transactions.iter().rfind(|it| it.calls.iter().any(is_poll));
        let lacks_answer = |call| matches!(call, &LogCall::Poll { has_answer: false, .. });
        let blind =
            transactions.iter().filter(|it| it.is_ok() && it.calls.iter().any(lacks_answer));
        let last_blind = blind.max_by_key(|it| it.operation.completed);
        let mut result = Ok(());
        for sender in transactions.iter().filter(|it| it.is_ok()) {
            for message @ Message { key, value, .. } in sender.sent() {
                pass(budget)?;
                let log = &self.0[key];
                if log.values[value].is_polled {
                    continue;
                }
                if let Some(blind) =
                    last_blind.filter(|it| sender.operation.invoked <= it.operation.completed)
                {
                    result = result.and_then(|()| Err(unknown(format!(
                        "no poll shows the {value} that {sender} sent to key {key}, but the file lacks the answer of a poll, {blind}: if Maelstrom wrote it, check the history.txt beside it"
                    ))));
                    continue;
                }
                let later =
                    last_poll.filter(|it| sender.operation.completed < it.operation.invoked);
                match (message.offset, log.highest_polled, later) {
                    (Some(offset), Some(high), _) if offset <= high.offset => found.add(
                        Anomaly::LostWrite,
                        &[sender, high.by],
                        format_args!(
                            "{sender} sent {value} to key {key} at offset {offset}, and no poll returned it, though {} polled offset {}",
                            high.by, high.offset
                        ),
                    ),
                    (_, _, Some(last)) => found.add(
                        Anomaly::Unseen,
                        &[sender, last],
                        format_args!(
                            "{sender} sent {value} to key {key}, and no poll returned it, up to the last one, {last}"
                        ),
                    ),
                    _ if result.is_ok() => {
                        result = Err(unknown(format!(
                            "the history has no final polls: none began after {sender} had sent {value} to key {key}"
                        )));
                    }
                    _ => {}
                }
            }
        }
        result
    }
}

impl<'a> Log<'a> {
    fn poll(&mut self, message: &Message<'a>, by: &'a Transaction<'a>, found: &mut Findings) {
        let Message { key, offset, value } = *message;
        if let Some(offset) = offset
            && self.highest_polled.is_none_or(|highest| highest.offset < offset)
        {
            self.highest_polled = Some(Sighting { offset, value, by });
        }
        let facts = self.values.entry(value).or_default();
        facts.is_polled = true;
        match facts.sender {
            None => found.add(
                Anomaly::UnexpectedValue,
                &[by],
                format_args!("{by} polled {value} from key {key}, to which nobody sent it"),
            ),
            Some(sender) if sender.has_failed() => found.add(
                Anomaly::AbortedRead,
                &[by, sender],
                format_args!("{by} polled {value} from key {key}, which {sender} failed to send"),
            ),
            Some(sender) if sender.position == by.position => found.add(
                Anomaly::PrecommittedRead,
                &[by],
                format_args!("{by} polled {value} from key {key} before it had committed its send"),
            ),
            Some(_) => {}
        }
    }

    /// Notes a new pair of offset and value. `first` is the first sighting of that offset.
    fn place(&mut self, key: &str, new: Sighting<'a>, first: Sighting<'a>, found: &mut Findings) {
        let Sighting { offset, value, by } = new;
        if first.value == value {
            self.entries.push(new);
        } else {
            found.add(
                Anomaly::InconsistentOffsets,
                &[by, first.by],
                format_args!(
                    "offset {offset} of key {key} holds {value} for {by}, and {} for {}",
                    first.value, first.by
                ),
            );
        }
        let other = *self.values.entry(value).or_default().first_seen.get_or_insert(new);
        if other.offset != offset {
            found.add(
                Anomaly::Duplicate,
                &[by, other.by],
                format_args!(
                    "key {key} holds {value} at offset {offset} for {by}, and at offset {} for {}",
                    other.offset, other.by
                ),
            );
        }
    }
}
