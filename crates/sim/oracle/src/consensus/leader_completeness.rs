//! Invariant 4: An entry committed in a term is in the log of every leader of a later term (§5.4).
//! The term of the commit counts, not the entry's: a delayed win of an older term is no violation.

use std::collections::BTreeMap;

use quorate_raft::{LogIndex, Term};

use super::{Change, Checked, Slot, ensure, slot_at};

pub const NAME: &str = "LeaderCompleteness";
pub const STATEMENT: &str = "what was committed in a term is in every leader of a later term";

/// For each term, the last entry that is known to be committed in it.
#[derive(Debug, Default)]
pub(super) struct LeaderCompleteness {
    committed_in: BTreeMap<Term, LogIndex>,
}

impl LeaderCompleteness {
    pub(super) fn note_commit(&mut self, change: &Change<'_>) {
        let committed = self.committed_in.entry(change.after.ballot.term).or_default();
        *committed = (*committed).max(change.after.commit);
    }

    /// Called when the node has won an election.
    pub(super) fn check(&self, change: &Change<'_>, committed: &[Slot]) -> Checked {
        let term = change.after.ballot.term;
        let needed = self.committed_in.range(..term).map(|(_, index)| *index).max();
        let needed = needed.unwrap_or_default();
        ensure(
            slot_at(change.log, needed) == slot_at(committed, needed),
            NAME,
            "entry-missing",
            &[&change.node, &term, &needed],
            || {
                format!(
                    "{} leads term {term} without entry {needed}, which was committed in an earlier term",
                    change.node
                )
            },
        )
    }
}
