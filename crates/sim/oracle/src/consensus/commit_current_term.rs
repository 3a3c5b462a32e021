//! Invariant 13: The entries that a leader commits by counting end in an entry of its own term
//! (§5.4.2, figure 8).

use quorate_raft::Term;

use super::{Change, Checked, ensure, slot_at};

pub const NAME: &str = "CommitCurrentTerm";
pub const STATEMENT: &str = "a leader commits by counting only up to an entry of its own term";

/// Called when the node's commit index has advanced.
pub(super) fn check(change: &Change<'_>) -> Checked {
    if !change.leads() {
        return Ok(());
    }
    let (commit, term) = (change.after.commit, change.after.ballot.term);
    let found = slot_at(change.log, commit).map(|slot| slot.term);
    ensure(found == Some(term), NAME, "earlier-term", &[&change.node, &term, &commit], || {
        format!(
            "{}, leading term {term}, committed up to {commit}, an entry of term {}",
            change.node,
            found.unwrap_or(Term(0))
        )
    })
}
