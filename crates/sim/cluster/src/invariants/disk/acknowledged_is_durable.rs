//! Invariant 22: The entries that a response reflects are on the disks of a quorum. After a crash a
//! member still has all of its durable entries.

use quorate_raft::LogIndex;

use crate::check_exceptions::Exception;
use crate::invariants::shadow_logs::{Change, FOUNDING_INDEX, Recovered, ShadowCluster};
use crate::invariants::{Checked, ensure};

pub(crate) const NAME: &str = "AcknowledgedIsDurable";
pub(crate) const STATEMENT: &str = "entries that an answer to a client reflects are on the \
    disks of a quorum, and a member still has its durable entries after a crash";

pub(crate) fn check(change: &Change<'_>, shadow: &ShadowCluster) -> Checked {
    check_doubt(shadow, change.member, change.after.abstains)?;
    for answer in &change.activity.answers {
        // No response depends on the founding entry.
        if answer.applied <= FOUNDING_INDEX {
            continue;
        }
        let (group, copies) = shadow.vouched_for(change, answer.applied);
        ensure(
            group.has_quorum(copies),
            NAME,
            "no-quorum-of-copies",
            &[&change.member, &answer.applied, &copies],
            || {
                format!(
                    "n{} told a client of entry {}, which is on the disks of [{copies}], no quorum of \
                 {group}",
                    change.member, answer.applied
                )
            },
        )?;
    }
    Ok(())
}

/// A restarted member has all of its durable entries. If damage has destroyed some, the member
/// knows an upper bound on the loss, and abstains from elections until it has caught up.
pub(crate) fn check_recovery(
    shadow: &ShadowCluster,
    member: usize,
    recovered: &Recovered,
) -> Checked {
    let durable = &shadow.members[member].durable;
    let untouched = shadow.untouched(member);
    let damaged = shadow.members[member].damage.is_some();
    check_doubt(shadow, member, recovered.abstains)?;
    let kept =
        recovered.log.len() >= untouched && recovered.log[..untouched] == durable[..untouched];
    if !kept
        && shadow.exceptions.allow(Exception::EntriesLostToDamage, damaged && recovered.abstains)
    {
        check_spared(shadow, member, recovered)?;
        let LogIndex(doubtful) = recovered.doubtful;
        return ensure(
            doubtful >= untouched as u64,
            NAME,
            "too-little-doubt",
            &[&member, &doubtful],
            || {
                format!(
                    "n{member} has lost entries to damage and takes those up to {doubtful} to be in \
                 doubt, but it had {untouched}"
                )
            },
        );
    }
    ensure(kept, NAME, "entries-lost", &[&member, &LogIndex(untouched as u64)], || {
        format!(
            "n{member} restarts with {} entries, but {untouched} others were on its disk",
            recovered.log.len()
        )
    })
}

/// A member keeps the committed entries before the first rot in its log, unless it has no usable
/// snapshot and starts over. Uncommitted ones may have been replaced since.
fn check_spared(shadow: &ShadowCluster, member: usize, recovered: &Recovered) -> Checked {
    let spared = shadow.members[member].damage.and_then(|damage| damage.spared);
    let spared = spared.map_or(0, |index| index.0).min(shadow.untouched(member) as u64);
    let kept = recovered.log.len() as u64;
    ensure(
        kept == 0 || kept >= spared,
        NAME,
        "intact-entries-lost",
        &[&member, &LogIndex(spared)],
        || format!("n{member} restarts with {kept} entries, but the damage has spared {spared}"),
    )
}

/// A member with an undamaged disk never abstains: no leader counts on entries that it lacks.
fn check_doubt(shadow: &ShadowCluster, member: usize, abstains: bool) -> Checked {
    ensure(
        shadow.members[member].damage.is_some() || !abstains,
        NAME,
        "abstains-undamaged",
        &[&member],
        || {
            format!(
                "n{member} abstains from elections, though {}",
                shadow.members[member].why_no_excuse()
            )
        },
    )
}
