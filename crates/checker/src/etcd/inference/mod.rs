//! Infers what the revision gaps wrote. The facts (`revision_gaps`, `key_facts`) prune the replay's
//! search. The heuristic (`search_heuristic`, `gap_matching`) only orders its candidates.
//!
//! ```text
//! put a=1 → revision 2    put a=2 → timeout    put b=3 → timeout    put a=4 → revision 4
//! get a   → value 4, version 3
//! ```
//!
//! Either put that timed out could have made revision 3. But `a` has version 3, so it was written
//! three times, and `put a=2` must be the one. Such facts usually leave one candidate.

mod gap_matching;
mod key_facts;
pub(super) mod possible_key_changes;
pub(super) mod revision_gaps;
pub(super) mod search_heuristic;
