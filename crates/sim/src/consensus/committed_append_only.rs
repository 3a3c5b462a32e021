//! Invariant 6: The part of the log that a member takes for committed never shrinks, and stays in its
//! log.

use super::{Change, Violation, ensure};

pub(crate) const NAME: &str = "CommittedAppendOnly";
pub(crate) const STATEMENT: &str = "a committed log never shrinks and is never overwritten";

pub(super) fn check(change: &Change<'_>) -> Result<(), Violation> {
    if change.booted {
        return Ok(());
    }
    let (before, after) = (change.before.commit, change.after.commit);
    ensure(after >= before, NAME, || {
        format!("{} takes {after} for committed, after {before}", change.node)
    })?;
    ensure(change.first_changed.is_none_or(|first| first > before), NAME, || {
        format!(
            "{} changed its log from entry {} on, though {before} is committed",
            change.node,
            change.first_changed.unwrap_or_default()
        )
    })
}
