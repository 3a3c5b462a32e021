//! Invariant 23: Members that applied the same entries hold the same store, leases included, and
//! agree on the state that they replicate beside it; equal revisions have equal hashes.

use std::collections::BTreeMap;

use quorate_engine::NodeId;
use quorate_member::{AlarmKind, ClusterState};
use quorate_mvcc::Reader;
use quorate_raft::LogIndex;

use crate::invariants::disk::restart_preserves_state;
use crate::invariants::shadow_logs::{Change, ShadowCluster, StoreState};
use crate::invariants::{Checked, ClusterEvent, Context, Invariant, ensure};
use crate::nodes::FALSE_ALARM;

pub(crate) const NAME: &str = "StoresAgree";
pub(crate) const STATEMENT: &str = "members that applied the same entries hold the same store";

/// The store's digest and the cluster state at each index at which a member's step has ended.
#[derive(Debug, Default)]
pub(crate) struct StoresAgree {
    /// The digest, and a position in `cluster_states`.
    states: Vec<Option<(u64, usize)>>,
    /// Few entries change the cluster state, so consecutive indexes share a copy.
    cluster_states: Vec<ClusterState>,
}

impl Invariant for StoresAgree {
    #[inline]
    fn check(&mut self, change: &Change<'_>, _: &ShadowCluster) -> Checked {
        // Members raise this alarm when they find that their stores differ. The operator raises it,
        // too, but names no member.
        let mut corrupt = change.cluster.alarms().list(Some(AlarmKind::Corrupt));
        if let Some(alarm) = corrupt.find(|alarm| *alarm != FALSE_ALARM) {
            let whose = alarm.member;
            return ensure(false, NAME, "false-alarm", &[], || {
                format!("members say that member {whose} is corrupt")
            });
        }
        let applied = change.after.applied;
        if applied == change.before.applied {
            return Ok(());
        }
        let position = applied.0 as usize;
        if self.states.len() <= position {
            self.states.resize(position + 1, None);
        }
        if self.states[position].is_none() {
            if self.cluster_states.last() != Some(change.cluster) {
                self.cluster_states.push(change.cluster.clone());
            }
            self.states[position] = Some((change.store.digest, self.cluster_states.len() - 1));
            return Ok(());
        }
        ensure(
            self.allows(applied, &change.store, change.cluster),
            NAME,
            "states-differ",
            &[&change.member, &applied],
            || {
                format!(
                    "n{} has applied {applied} and holds another state than another member did",
                    change.member
                )
            },
        )
    }

    fn on(&mut self, event: ClusterEvent<'_>, run: &Context<'_>) -> Checked {
        match event {
            ClusterEvent::AtRest => {
                restart_preserves_state::check_all(run, &|applied, store, cluster| {
                    self.allows(applied, store, cluster)
                })
            }
            ClusterEvent::End => compare(run.cluster.stores()),
            _ => Ok(()),
        }
    }
}

impl StoresAgree {
    /// Whether a member that has applied the log up to `applied` may hold this state.
    pub(crate) fn allows(
        &self,
        applied: LogIndex,
        store: &StoreState,
        cluster: &ClusterState,
    ) -> bool {
        let expected = self.states.get(applied.0 as usize).copied().flatten();
        expected.is_none_or(|(digest, at)| {
            digest == store.digest && self.cluster_states[at] == *cluster
        })
    }
}

/// Compares the full contents of the stores.
pub(crate) fn compare<'a>(stores: impl IntoIterator<Item = (NodeId, Reader<'a>)>) -> Checked {
    let mut hashes = BTreeMap::new();
    for (node, store) in stores {
        // Other invariants judge whether a member repairs a store that it cannot read.
        let Ok(hash) = store.hash_kv(None) else { continue };
        let history = (hash.compact_revision, hash.hash_revision);
        let (other, expected) = *hashes.entry(history).or_insert((node, hash.hash));
        ensure(
            hash.hash == expected,
            NAME,
            "hashes-differ",
            &[&node, &other, &hash.hash_revision],
            || format!("{node} and {other} hash differently at revision {}", hash.hash_revision),
        )?;
    }
    Ok(())
}
