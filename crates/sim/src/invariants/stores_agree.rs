//! Invariant 23: Members that applied the same entries hold the same store, leases included, and
//! agree on the state that they replicate beside it; equal revisions have equal hashes.

use std::hash::{Hash, Hasher};

use quorate_member::{AlarmKind, ClusterState};
use quorate_mvcc::Reader;
use quorate_raft::LogIndex;

use super::shadow::{Change, ShadowCluster, StoreState, digest_of};
use super::{Checked, Context, Event, Invariant, ensure};
use crate::engine::{DigestHasher, NodeId};
use crate::nodes::FALSE_ALARM;

pub(super) const NAME: &str = "StoresAgree";
pub(super) const STATEMENT: &str = "members that applied the same entries hold the same store";

/// The store's digest and the cluster state at each index at which a member's step has ended.
#[derive(Debug, Default)]
pub(crate) struct StoresAgree {
    digests: Vec<Option<u64>>,
}

impl Invariant for StoresAgree {
    fn check(&mut self, change: &Change<'_>, _: &ShadowCluster) -> Checked {
        // Members raise this alarm when they find that their stores differ. The operator raises it,
        // too, but names no member.
        let mut corrupt = change.cluster.alarms().list(Some(AlarmKind::Corrupt));
        if let Some(alarm) = corrupt.find(|alarm| *alarm != FALSE_ALARM) {
            let whose = alarm.member;
            return ensure(false, NAME, || format!("members say that member {whose} is corrupt"));
        }
        let applied = change.after.applied;
        if applied == change.before.applied {
            return Ok(());
        }
        let position = applied.0 as usize;
        if self.digests.len() <= position {
            self.digests.resize(position + 1, None);
        }
        let digest = digest(&change.store, change.cluster_digest());
        let expected = *self.digests[position].get_or_insert(digest);
        ensure(digest == expected, NAME, || {
            format!(
                "n{} has applied {applied} and holds another state than another member did",
                change.member
            )
        })
    }

    fn on(&mut self, event: Event<'_>, run: &Context<'_>) -> Checked {
        match event {
            Event::AtRest => super::comes_back::check_all(run, self),
            Event::End => compare(run.cluster.stores()),
            _ => Ok(()),
        }
    }
}

impl StoresAgree {
    /// Whether a member that has applied the log up to `applied` may hold this state.
    pub(super) fn allows(
        &self,
        applied: LogIndex,
        store: &StoreState,
        cluster: &ClusterState,
    ) -> bool {
        let expected = self.digests.get(applied.0 as usize).copied().flatten();
        expected.is_none_or(|expected| expected == digest(store, digest_of(cluster)))
    }
}

fn digest(store: &StoreState, cluster: u64) -> u64 {
    let mut digest = DigestHasher::new();
    (store.digest, cluster).hash(&mut digest);
    digest.finish()
}

/// Compares the full contents of the stores.
pub(super) fn compare<'a>(stores: impl IntoIterator<Item = (NodeId, Reader<'a>)>) -> Checked {
    let mut seen = Vec::new();
    for (node, store) in stores {
        // Other invariants judge whether a member repairs a store that it cannot read.
        let Ok(hash) = store.hash_kv(None) else { continue };
        for (other, other_hash) in &seen {
            let same = |one: &quorate_mvcc::KvHash, two: &quorate_mvcc::KvHash| {
                (one.hash_revision, one.compact_revision)
                    != (two.hash_revision, two.compact_revision)
                    || one.hash == two.hash
            };
            ensure(same(&hash, other_hash), NAME, || {
                format!("{node} and {other} hash differently at revision {}", hash.hash_revision)
            })?;
        }
        seen.push((node, hash));
    }
    Ok(())
}
