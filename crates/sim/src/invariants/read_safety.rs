//! Invariant 19: A linearizable read reflects every entry that any earlier response reflected.

use super::shadow::{Change, ShadowCluster};
use super::{Checked, ensure};
use crate::nodes::RequestKind;

pub(super) const NAME: &str = "ReadSafety";
pub(super) const STATEMENT: &str =
    "a linearizable read sees all that was acknowledged before it began";

pub(super) fn check(change: &Change<'_>, _: &ShadowCluster) -> Checked {
    for answer in &change.activity.answers {
        if answer.kind != RequestKind::LinearizableRead {
            continue;
        }
        ensure(answer.applied >= answer.acknowledged, NAME, || {
            format!(
                "n{} answered a linearizable read from entry {}, though entry {} had been \
                 acknowledged before the read arrived",
                change.member, answer.applied, answer.acknowledged
            )
        })?;
    }
    Ok(())
}
