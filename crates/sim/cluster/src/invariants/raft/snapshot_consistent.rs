//! Invariant 21: A snapshot's index, term and configuration are those of the committed log there.
//! Its content is the same as that of members that applied the entries themselves.

use std::collections::BTreeMap;

use quorate_engine::NodeId;
use quorate_mvcc::Reader;
use quorate_oracle::consensus::quorum::Group;
use quorate_oracle::consensus::{slot_at, snapshot_is_committed};
pub(crate) use snapshot_is_committed::NAME;

use crate::invariants::shadow_logs::{Change, ShadowCluster};
use crate::invariants::{Checked, Context, Invariant, MemberStep, ensure};
pub(crate) const STATEMENT: &str =
    "a snapshot has index, term, group and contents of the committed log there";

pub(crate) struct SnapshotConsistent;

impl Invariant for SnapshotConsistent {
    #[inline]
    fn check(&mut self, change: &Change<'_>, shadow: &ShadowCluster) -> Checked {
        let snapshot = change.snapshot;
        if snapshot.index == change.before.snapshot {
            return Ok(());
        }
        let Some(slot) = slot_at(&shadow.committed, snapshot.index) else {
            let node = shadow.members[change.member].node;
            return Err(snapshot_is_committed::beyond(
                node,
                snapshot.index,
                shadow.committed.len(),
            ));
        };
        let (claimed, committed) =
            (Group::of(&snapshot.configuration), shadow.groups.get(slot.group).group);
        ensure(
            snapshot.term == slot.term && claimed == committed,
            NAME,
            "term-or-group",
            &[&change.member, &snapshot.index, &snapshot.term, &slot.term],
            || {
                format!(
                    "n{}'s snapshot of entry {} has term {} and the group {claimed}, but the \
                 committed log has term {} and {committed} there",
                    change.member, snapshot.index, snapshot.term, slot.term
                )
            },
        )
    }

    #[inline]
    fn inspect(&mut self, step: &MemberStep<'_>, run: &Context<'_>) -> Checked {
        if !step.change.restored() {
            return Ok(());
        }
        let others = run.cluster.stores().filter(|(other, _)| *other != run.step.node);
        check_store(run.member(), step.node.member.store().reader(step.disk), others)
    }
}

/// Compares a restored store with the other members' stores, up to their common revision.
pub(crate) fn check_store<'a>(
    member: usize,
    restored: Reader<'_>,
    others: impl IntoIterator<Item = (NodeId, Reader<'a>)>,
) -> Checked {
    // Most of the others are at the same revision.
    let mut hashes = BTreeMap::new();
    for (other, store) in others {
        // The hashes of two stores are not comparable if their histories begin at different
        // revisions.
        if restored.compact_revision() != store.compact_revision() {
            continue;
        }
        let revision = restored.revision().min(store.revision());
        let own = hashes.entry(revision).or_insert_with(|| restored.hash_kv(Some(revision)).ok());
        let (Some(one), Ok(two)) = (own, store.hash_kv(Some(revision))) else { continue };
        ensure(one.hash == two.hash, NAME, "store", &[&member, &revision, &other], || {
            format!(
                "n{member} has restored a snapshot, and up to revision {} it holds another store \
                 than {other}",
                revision.0
            )
        })?;
    }
    Ok(())
}
