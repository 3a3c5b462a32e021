//! Invariant 17: A leader changes the membership only once the previous change and an entry of its
//! own term are committed (the single-server bug of 2015). Every quorum of the new group intersects
//! every quorum of the old one (dissertation 4.1, 4.3).

use quorate_oracle::consensus::quorum::{Group, can_be_disjoint};
use quorate_oracle::consensus::slot_at;
use quorate_raft::LogIndex;

use crate::invariants::shadow_logs::{Change, ShadowCluster};
use crate::invariants::{Checked, ensure, is_leader};

pub(crate) const NAME: &str = "OnePendingConfiguration";
pub(crate) const STATEMENT: &str = "a leader changes the group only when the change before and \
    an entry of its own term are committed, and no two quorums before and after can do without \
    each other";

pub(crate) fn check(change: &Change<'_>, shadow: &ShadowCluster) -> Checked {
    if change.group == change.group_before || !is_leader(change.after.role) {
        return Ok(());
    }
    let log = &shadow.members[change.member].log;
    let term = change.after.term;
    for index in (change.before.last_index.next().0..=log.len() as u64).map(LogIndex) {
        let group_at = |index| slot_at(log, index).map_or(Default::default(), |slot| slot.group);
        let (id, before) = (group_at(index), group_at(index.previous()));
        if id == before {
            continue;
        }
        let (before, after) = (shadow.groups.get(before), shadow.groups.get(id).group);
        let commit = change.after.commit;
        ensure(
            before.since <= commit,
            NAME,
            "earlier-change-pending",
            &[&change.member, &index, &commit, &before.since],
            || {
                format!(
                    "n{} changes the group with entry {index}, though {commit} is committed and the \
                 change of entry {} is not",
                    change.member, before.since
                )
            },
        )?;
        ensure(
            slot_at(log, commit).is_some_and(|slot| slot.term == term),
            NAME,
            "own-term-uncommitted",
            &[&change.member, &index, &term],
            || {
                format!(
                    "n{} changes the group with entry {index}, though no entry of its term {term} is \
                 committed",
                    change.member
                )
            },
        )?;
        ensure(
            overlap(before.group, after),
            NAME,
            "disjoint-quorums",
            &[&change.member, &index],
            || {
                format!(
                    "n{} changes the group with entry {index} from {} to {after}, of which quorums can \
                 do without each other",
                    change.member, before.group
                )
            },
        )?;
    }
    Ok(())
}

fn overlap(before: Group, after: Group) -> bool {
    !can_be_disjoint((before, before.electorate()), (after, after.electorate()))
}
