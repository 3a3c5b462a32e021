//! Invariant 19: A linearizable read reflects every entry that any earlier response reflected.

use crate::invariants::shadow_logs::{Change, ShadowCluster};
use crate::invariants::{Checked, ensure};

pub(crate) const NAME: &str = "ReadSafety";
pub(crate) const STATEMENT: &str =
    "a linearizable read sees all that was acknowledged before it began";

pub(crate) fn check(change: &Change<'_>, _: &ShadowCluster) -> Checked {
    for answer in change.activity.answers.iter().filter(|it| it.is_linearizable_read) {
        ensure(
            answer.applied >= answer.acknowledged,
            NAME,
            "stale",
            &[&change.member, &answer.applied, &answer.acknowledged],
            || {
                format!(
                    "n{} answered a linearizable read from entry {}, though entry {} had been \
                 acknowledged before the read arrived",
                    change.member, answer.applied, answer.acknowledged
                )
            },
        )?;
    }
    Ok(())
}
