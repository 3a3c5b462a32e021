//! Invariant 11: Terms in a log never decrease, and never exceed the member's term.

use quorate_raft::LogIndex;

use super::{Change, Checked, ensure};

pub const NAME: &str = "MonotonicLog";
pub const STATEMENT: &str = "terms in a log never decrease and never exceed the member's term";

pub(super) fn check(change: &Change<'_>, first_changed: LogIndex) -> Checked {
    let (node, log, term) = (change.node, change.log, change.after.ballot.term);
    let from = (first_changed.previous().0 as usize).saturating_sub(1).min(log.len());
    ensure(
        log[from..].is_sorted_by_key(|slot| slot.term),
        NAME,
        "terms-decrease",
        &[&node, &LogIndex(from as u64)],
        || format!("terms decrease in {node}'s log after entry {from}"),
    )?;
    let last_term = log.last().map_or(term, |slot| slot.term);
    ensure(last_term <= term, NAME, "entry-of-later-term", &[&node, &term, &last_term], || {
        format!("{node} is in term {term} and has an entry of term {last_term}")
    })
}
