//! Invariant 14: Committed entries are on the disks of a quorum of the group in force; the leader's
//! own copy counts only if synced.

use crate::invariants::shadow_logs::{Change, FOUNDING_INDEX, ShadowCluster};
use crate::invariants::{Checked, ensure};

pub(crate) const NAME: &str = "CommittedIsDurable";
pub(crate) const STATEMENT: &str =
    "what is committed is on the disks of a quorum of the group in force";

pub(crate) fn check(change: &Change<'_>, shadow: &ShadowCluster) -> Checked {
    let commit = change.after.commit;
    if !change.commit_advanced() || commit <= FOUNDING_INDEX {
        return Ok(());
    }
    // An entry that is missing even in the member's own log counts as being on no disk.
    let (group, copies) = shadow.vouched_for(change, commit);
    ensure(
        group.has_quorum(copies),
        NAME,
        "no-quorum-of-copies",
        &[&change.member, &commit, &copies],
        || {
            format!(
                "n{} takes entry {commit} for committed, which is on the disks of [{copies}], no quorum \
             of {group}",
                change.member
            )
        },
    )
}
