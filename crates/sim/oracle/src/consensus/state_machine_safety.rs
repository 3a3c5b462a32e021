//! Invariant 5: No two members ever commit different entries at one index (§5.4.3), and no member
//! applies an entry that is not committed.

use quorate_raft::LogIndex;

use super::{Change, Checked, Slot, ensure, slot_at};

pub const NAME: &str = "StateMachineSafety";
pub const STATEMENT: &str = "committed prefixes agree across members and time";

pub(super) fn check(change: &Change<'_>, committed: &[Slot]) -> Checked {
    let (node, commit) = (change.node, change.after.commit);
    ensure(
        change.after.applied <= commit,
        NAME,
        "applied-beyond-commit",
        &[&node, &change.after.applied, &commit],
        || format!("{node} has applied {}, but only {commit} is committed", change.after.applied),
    )?;
    if !change.commit_advanced() {
        return Ok(());
    }
    let shared = LogIndex(commit.0.min(committed.len() as u64));
    // A slot's hash covers all earlier entries, so comparing the last slot is enough.
    ensure(
        slot_at(change.log, shared) == slot_at(committed, shared),
        NAME,
        "commits-differ",
        &[&node, &commit],
        || {
            format!(
                "{node} takes entries up to {commit} for committed, and they differ from what was \
             committed there"
            )
        },
    )
}
