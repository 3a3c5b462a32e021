//! CorruptionNoticed: members compare hashes of their stores, and raise an alarm for one that
//! differs.
//!
//! No member differs in a correct run, so the last phase alters one on purpose
//! (`run/corruption_phase.rs`).

use quorate_engine::NodeId;
use quorate_member::{Alarm, AlarmKind};
use quorate_raft::LogIndex;

use crate::nodes::{ClusterView, to_raft_id};

pub(crate) const NAME: &str = "CorruptionNoticed";
pub(crate) const STATEMENT: &str =
    "a member that holds something else than the others is named by the alarm CORRUPT";

pub(crate) fn is_noticed(cluster: &dyn ClusterView, node: NodeId) -> bool {
    let alarm = Alarm { member: to_raft_id(node), kind: AlarmKind::Corrupt };
    cluster.members().any(|(_, member, _)| member.cluster_state().alarms().is_active(alarm))
}

/// Whether a member has applied its entries up to the last `altered` one, and hashes as another
/// does.
pub(crate) fn has_vanished(cluster: &dyn ClusterView, node: NodeId, altered: LogIndex) -> bool {
    let Some((_, member, disk)) = cluster.members().find(|it| it.0 == node) else { return false };
    let Ok(own) = member.store().reader(disk).hash_kv(None) else { return false };
    member.applied() >= altered.min(member.view().log.last_index())
        && cluster.stores().filter(|(other, _)| *other != node).any(|(_, store)| {
            let revision = Some(own.hash_revision).filter(|it| *it != store.revision());
            store.hash_kv(revision).is_ok_and(|theirs| theirs.hash == own.hash)
        })
}
