//! Invariant 2: A leader never truncates or overwrites its log (§5.3).

use quorate_raft::LogIndex;

use super::{Change, Checked, ensure};

pub const NAME: &str = "LeaderAppendOnly";
pub const STATEMENT: &str = "a leader never truncates or overwrites its log";

pub(super) fn check(change: &Change<'_>, first_changed: LogIndex) -> Checked {
    // The step in which the node wins counts too: it must lead with the log of its campaign.
    ensure(
        !change.leads() || first_changed > change.last_before,
        NAME,
        "entry-changed",
        &[&change.node, &change.after.ballot.term, &first_changed],
        || {
            format!(
                "{} leads term {} and changed its entry {first_changed}, though its log went up to {}",
                change.node, change.after.ballot.term, change.last_before
            )
        },
    )
}
