//! Invariant 3: If two logs have an entry of equal index and term, they are equal up to it (§5.3).

use quorate_raft::{LogIndex, Term};
use quorate_world::NodeId;

use super::{Change, Checked, Slot, ensure};

pub const NAME: &str = "LogMatching";
pub const STATEMENT: &str = "equal index and term imply equal prefixes";

/// All entries seen so far, by index: one slot for each term.
#[derive(Debug, Default)]
pub(super) struct LogMatching {
    seen: Vec<Vec<Slot>>,
}

impl LogMatching {
    pub(super) fn check(&mut self, change: &Change<'_>, first_changed: LogIndex) -> Checked {
        let log = change.log;
        if self.seen.len() < log.len() {
            self.seen.resize_with(log.len(), Vec::new);
        }
        let from = first_changed.previous().0 as usize;
        for (position, slot) in log.iter().enumerate().skip(from) {
            let seen = &mut self.seen[position];
            match seen.iter().find(|other| other.term == slot.term) {
                None => seen.push(*slot),
                Some(other) => ensure(
                    other.chain == slot.chain,
                    NAME,
                    "logs-differ",
                    &[&change.node, &LogIndex(position as u64 + 1), &slot.term],
                    || violated(change.node, LogIndex(position as u64 + 1), slot.term),
                )?,
            }
        }
        Ok(())
    }
}

/// Compares all logs with each other, entry by entry.
pub fn check_fully(logs: &[(NodeId, &[Slot])]) -> Checked {
    for (position, (node, log)) in logs.iter().enumerate() {
        for (_, other) in &logs[position + 1..] {
            for (index, (one, two)) in (1..).zip(log.iter().zip(*other)) {
                ensure(
                    one.term != two.term || one == two,
                    NAME,
                    "logs-differ",
                    &[&node, &LogIndex(index), &one.term],
                    || violated(*node, LogIndex(index), one.term),
                )?;
            }
        }
    }
    Ok(())
}

fn violated(node: NodeId, index: LogIndex, term: Term) -> String {
    format!(
        "{node}'s log up to entry {index} of term {term} differs from another with such an entry"
    )
}
