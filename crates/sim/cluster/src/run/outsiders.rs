//! Members that stay half connected after the faults: they reach only some of the others, or only in
//! one direction. The others are a quorum, and must not wait for the links to come back.
//!
//! Unlike a member that is down, such an outsider goes on sending. It may stand for election for
//! ever, or lead a quorum that some members are not part of.
//!
//! After three election timeouts, the others have to serve their probers beside it. If it leads,
//! only the members that it reaches have to.

use quorate_engine::{Nanos, NodeId, World};
use quorate_oracle::symptom::Symptom;
use quorate_raft::LogIndex;
use serde_json::json;

use super::PhaseResult;
use super::deadline::Deadline;
use super::deadline_extensions::SlowClients;
use super::engine_adapter::Cluster;
use super::lasting_faults::Outsiders;
use super::member_progress::{leader, missing_at_members, unserved_prober};
use crate::check_exceptions::Exception;
use crate::nodes::to_node;
use crate::run_phase::Phase;
use crate::schedule::Schedule;

/// The election timeouts after which the others have to serve. By then a leader without a
/// quorum has stepped down, and an outsider without a leader has stood for election.
const TIMEOUTS_TO_SETTLE: u64 = 3;

impl Outsiders {
    /// Chooses among the absent members. One that is down may have to stay so, since the others have
    /// to finish its work.
    pub(super) fn among(absent: &[NodeId], world: &World<Cluster>, schedule: &Schedule) -> Self {
        let mut outsiders = Outsiders::default();
        for node in absent {
            let stays_down = schedule.phases.stay_down && world.view().node(*node).is_none();
            let links = schedule.aftermath.links_cut_without(*node);
            if !stays_down && !links.is_empty() {
                outsiders.nodes.push(*node);
                outsiders.cut.extend(links);
            }
        }
        outsiders
    }

    /// Lets the outsiders run with their links cut.
    pub(super) fn cut_links(&self, world: &mut World<Cluster>) {
        if self.nodes.is_empty() {
            return;
        }
        self.cut.iter().for_each(|(from, to)| world.cut_link(*from, *to));
        world.heal(&self.nodes);
        let now = world.now();
        world.system_mut().record_fault(now, json!({ "kind": "links_cut", "links": self.cut }));
    }

    /// Requires service beside the outsiders, and restores their links. They are no longer absent
    /// then.
    pub(super) fn outlast(&self, world: &mut World<Cluster>, schedule: &Schedule) -> PhaseResult {
        if self.nodes.is_empty() {
            return Ok(None);
        }
        world.system_mut().enter(Phase::Recovery);
        world.run_until(world.now() + schedule.cluster.election_timeout * TIMEOUTS_TO_SETTLE)?;
        world.system_mut().enter(Phase::Recovery);
        let mut slow = SlowClients::default();
        let deadline = Deadline::new(world, schedule.phases.live_within, Nanos::ZERO);
        let missing = deadline.wait(world, |world, deadline| {
            slow.wait_for_hash(world, deadline);
            self.missing_service(world)
        })?;
        if let Some(missing) = missing {
            let links = self.cut.iter().map(|(from, to)| format!("{from} → {to}"));
            let links = Vec::from_iter(links).join(", ");
            let missing = missing.about(&[&self.nodes]);
            return Ok(Some(
                missing.within("outsiders", |text| format!("but for {links}, {text}")),
            ));
        }
        world.mark("live-beside-outsiders");
        world.restore_links();
        let now = world.now();
        world.system_mut().absent.retain(|node| !self.nodes.contains(node));
        world.system_mut().record_fault(now, json!({ "kind": "links_restored" }));
        Ok(None)
    }

    fn missing_service(&self, world: &mut World<Cluster>) -> Option<Symptom> {
        let leader = leader(world).map(|leader| leader.view());
        let Some(leader) = leader.filter(|leader| self.nodes.contains(&to_node(leader.id))) else {
            return missing_at_members(world, Some(LogIndex::ZERO));
        };
        // An outsider may lead, if it still serves the members that it reaches.
        let id = to_node(leader.id);
        let is_reached = |node: &NodeId| {
            let is_up = self.nodes.contains(node) || !world.system().absent.contains(node);
            is_up && !self.cut.contains(&(id, *node)) && !self.cut.contains(&(*node, id))
        };
        let members = leader.configuration.members().into_iter().map(to_node);
        let mut reached = members.filter(is_reached).chain([id]);
        let missing = reached.find_map(|node| unserved_prober(world.system(), node));
        if missing.is_none() {
            world.mark(Exception::LeaderOutOfReach.mark());
        }
        missing
    }
}
