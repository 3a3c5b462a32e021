//! Stops the members that were removed, as their servers would, so that the cluster has to recover
//! without their votes and their logs.

use quorate_engine::{NodeId, World};
use quorate_member::Standing;

use super::Stopped;
use super::engine_adapter::Cluster;
use super::member_progress::running;
use crate::nodes::to_raft_id;

/// A server stops once any member has applied its removal, and refuses it for that. The operator
/// reuses ids, so a member that it may add again goes on.
pub(super) fn stop(world: &mut World<Cluster>) -> Result<(), Stopped> {
    if !world.system().stops_removed_members {
        return Ok(());
    }
    for node in (0..world.system().schedule.cluster.member_nodes()).map(NodeId) {
        let system = world.system();
        let planned = system.planned_changes(&world.view());
        let is_needed = system.shadow().was_added_again(node.index())
            || planned.iter().any(|change| change.action.members().contains(&node));
        let is_removed = running(world)
            .any(|(_, member)| member.admission().of(to_raft_id(node)) == Standing::Removed);
        if is_needed && !system.absent.contains(&node) && system.stopped.contains(&node) {
            world.system_mut().stopped.remove(&node);
            world.let_go(&[node]);
        } else if is_removed && !is_needed && world.view().node(node).is_some() {
            world.system_mut().stopped.insert(node);
            world.mark("removed-member-stopped");
            world.keep_down(node)?;
        }
    }
    Ok(())
}
