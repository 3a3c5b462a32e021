//! Extends a deadline that has passed, for as long as watchers or a hash make progress.

use quorate_engine::{Nanos, World};
use quorate_mvcc::Revision;

use super::deadline::{Deadline, Progress};
use super::engine_adapter::Cluster;
use super::member_progress::running;
use crate::check_exceptions::Exception;
use crate::nodes::{ClusterNode, member_settings};

/// How long watchers or a hash may make no progress.
const MAX_STALL: Nanos = Nanos::from_secs(1);
/// A hash takes a step every 20 ms. It may wait behind other ones.
const MAX_HASH_STEP_TIME: Nanos = Nanos::from_millis(80);
/// A record takes this much of a step beside its own bytes, if the index has to be asked about it.
const RECORD_COST_BYTES: u64 = 1_280;

#[derive(Default)]
pub(super) struct SlowClients {
    watch_positions: Progress<i64>,
    hash_steps: Progress<u64>,
}

impl SlowClients {
    /// Watchers make progress while they come closer to the revision `through`.
    pub(super) fn wait_for_watchers(
        &mut self,
        world: &World<Cluster>,
        through: Revision,
        deadline: &mut Deadline,
    ) {
        let positions = world.view().running().filter_map(|(_, node)| match node {
            ClusterNode::Watcher(watcher) => Some(watcher.position(through)),
            _ => None,
        });
        if deadline.has_passed(world.now()) && !world.system().schedule.watchers.is_empty() {
            let advanced = self.watch_positions.advanced_at(positions.sum(), world.now());
            deadline.extend(Exception::SlowWatcher, advanced + MAX_STALL);
        }
    }

    /// The operator's hash makes progress while a member takes steps for it, and so does one that
    /// delays a compaction. A hash that never ends takes steps too, so the size of the largest store
    /// limits the extension.
    pub(super) fn wait_for_hash(&mut self, world: &World<Cluster>, deadline: &mut Deadline) {
        let operator = world.system().operator_in(&world.view());
        let is_late =
            deadline.has_passed(world.now()) && operator.is_some_and(|it| it.wants_hash());
        let is_delaying = running(world).any(|(_, it)| it.store().delayed_compaction().is_some());
        if !is_late && !is_delaying {
            return;
        }
        let (mut taken, mut needed) = (0, 0);
        for (id, node) in world.view().running() {
            let Some(node) = node.as_member() else { continue };
            let step_bytes =
                member_settings::config(&world.system().schedule, id, false, 0).upkeep_bytes;
            let segments = node.member.store().segments();
            let cost = segments.iter().map(|it| it.data_bytes + it.records * RECORD_COST_BYTES);
            taken += node.monitor.hash_steps();
            needed = needed.max(cost.sum::<u64>() / step_bytes.max(1) as u64);
        }
        let advanced = self.hash_steps.advanced_at(taken, world.now());
        let limit = deadline.planned + MAX_HASH_STEP_TIME * needed;
        // The space is freed only after the hash.
        let then = if is_delaying { deadline.after_change } else { MAX_STALL };
        deadline.extend(Exception::SlowHash, limit.min(advanced + then));
    }
}
