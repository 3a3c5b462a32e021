//! Infers what the revision gaps wrote. The facts (`revision_gaps`, `key_facts`) prune the replay's
//! search. The heuristic (`search_heuristic`, `gap_matching`) only orders its candidates.

mod gap_matching;
mod key_facts;
pub(super) mod possible_key_changes;
pub(super) mod revision_gaps;
pub(super) mod search_heuristic;
