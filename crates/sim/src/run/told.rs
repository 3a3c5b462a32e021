//! Tells a watcher that reads slowly from one that its member has forgotten.
//!
//! A member sends a watcher no more than the watcher has room for. One that takes a few events in each round
//! trip may lack hundreds when a phase's time is over, through no fault of the cluster. So the run waits for as
//! long as watchers come closer to the revision that they have to reach, which cannot go on for ever.

use quorate_mvcc::Revision;

use super::system::Cluster;
use crate::engine::{Nanos, World, WorldTime};
use crate::nodes::ClusterNode;

/// The time within which a watcher that lacks something is told more.
const TOLD_WITHIN: Nanos = Nanos::from_secs(1);

/// How far the watchers have come, and the time since which they have been no further.
pub(super) struct Told {
    through: Revision,
    position: i64,
    since: WorldTime,
}

impl Told {
    /// News behind the revision `through` do not count.
    pub(super) fn new(world: &World<Cluster>, through: Revision) -> Told {
        Told { through, position: 0, since: world.now() }
    }

    /// Whether watchers were told more a moment ago.
    pub(super) fn is_news(&mut self, world: &World<Cluster>) -> bool {
        let positions = world.view().running().filter_map(|(_, state)| match state {
            ClusterNode::Watcher(watcher) => Some(watcher.position(self.through)),
            _ => None,
        });
        let position = positions.sum();
        if position > self.position {
            (self.position, self.since) = (position, world.now());
        }
        world.now().since(self.since) < TOLD_WITHIN
    }
}
