//! Draws the starts from old copies of disks, and from the files of earlier releases.

use super::Draw;
use crate::engine::{Nanos, NodeId};
use crate::scenario::Spec;
use crate::schedule::{Rollback, Schedule, Upgrade};

/// A leader without a quorum steps down within two election timeouts.
const MAX_DOWN_TIMEOUTS: u64 = 5;

pub(super) fn draw(spec: &Spec, draw: Draw, schedule: &mut Schedule) {
    schedule.aftermath.rollback = rollback(spec, draw, schedule);
    let nodes = (0..schedule.cluster.member_nodes()).map(NodeId);
    schedule.upgrades = nodes.filter_map(|node| upgrade(spec, draw, node, schedule)).collect();
}

fn rollback(spec: &Spec, draw: Draw, schedule: &Schedule) -> Option<Rollback> {
    let odds = spec.rollback.as_ref()?;
    let (stream, cluster) = (&mut draw.stream("rollback", 0, 0), &schedule.cluster);
    // Only one of the two last phases can take place.
    let is_wanted = stream.chance(odds.share.0) && schedule.phases.altered.is_none();
    is_wanted.then(|| Rollback {
        copied_at: stream.between(Nanos::ZERO, schedule.phases.heal_at),
        empty: stream.chance(odds.empty.0),
        first: NodeId(stream.below(cluster.member_nodes().into()) as u32),
        victims: odds.victims.draw(stream),
        laggards: odds.laggards.draw(stream),
        down_for: stream.between(Nanos::ZERO, cluster.election_timeout * MAX_DOWN_TIMEOUTS),
    })
}

fn upgrade(spec: &Spec, draw: Draw, node: NodeId, schedule: &Schedule) -> Option<Upgrade> {
    let odds = spec.upgrades.as_ref()?;
    let stream = &mut draw.stream("upgrade", node.0.into(), 0);
    stream.chance(odds.share.0).then(|| Upgrade {
        node,
        after: stream.between(Nanos::ZERO, schedule.phases.heal_at),
        from: *odds.from.draw(stream),
    })
}
