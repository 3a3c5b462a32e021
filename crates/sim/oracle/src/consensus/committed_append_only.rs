//! Invariant 6: A node's commit index never decreases, and entries up to it never change.

use super::{Change, Checked, ensure};

pub const NAME: &str = "CommittedAppendOnly";
pub const STATEMENT: &str = "a committed log never shrinks and is never overwritten";

pub(super) fn check(change: &Change<'_>) -> Checked {
    if change.booted {
        return Ok(());
    }
    let (before, after) = (change.before.commit, change.after.commit);
    ensure(after >= before, NAME, "commit-went-back", &[&change.node, &after, &before], || {
        format!("{} takes {after} for committed, after {before}", change.node)
    })?;
    ensure(
        change.first_changed.is_none_or(|first| first > before),
        NAME,
        "committed-entry-changed",
        &[&change.node, &change.first_changed, &before],
        || {
            format!(
                "{} changed its log from entry {} on, though {before} is committed",
                change.node,
                change.first_changed.unwrap_or_default()
            )
        },
    )
}
