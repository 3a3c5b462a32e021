//! Lets members fail together, as those do that share a rack, a time server or a storage array.
//!
//! The engine already kills several members at once. Here the same members share faults of every
//! kind, and again and again.

use super::Draw;
use crate::engine::{Fault, NodeId, ScheduledFault};
use crate::scenario::Spec;

/// The share of random worlds and swarms that have a zone, and the share of its faults that spread.
const ZONE_SHARE: u32 = 250_000;
const SPREADING_SHARE: u32 = 700_000;

/// Draws a zone of two or more of the `nodes`, and spreads the faults of each to the others.
pub(super) fn spread(spec: &Spec, draw: Draw, nodes: u32, faults: &mut Vec<ScheduledFault>) {
    let mut stream = draw.stream("zone", 0, 0);
    let is_random = spec.worlds.is_some() || spec.swarm.is_some();
    if !is_random || nodes < 2 || !stream.chance(ZONE_SHARE) {
        return;
    }
    let mut outside = Vec::from_iter((0..nodes).map(NodeId));
    let size = 2 + stream.below(u64::from(nodes / 2));
    let mut pick = || outside.swap_remove(stream.below(outside.len() as u64) as usize);
    let zone = Vec::from_iter((0..size).map(|_| pick()));
    for scheduled in std::mem::take(faults) {
        // A fault that waits for a moment hits whichever member reports it.
        if scheduled.on.is_some() || !stream.chance(SPREADING_SHARE) {
            faults.push(scheduled);
            continue;
        }
        let spread = in_whole_zone(scheduled.fault, &zone).into_iter();
        faults.extend(spread.map(|fault| ScheduledFault { at: scheduled.at, on: None, fault }));
    }
}

/// The faults that do to all of a zone what `fault` does to one of its members.
fn in_whole_zone(mut fault: Fault, zone: &[NodeId]) -> Vec<Fault> {
    let Some(hit) = fault.nodes().into_iter().find(|node| zone.contains(node)) else {
        return vec![fault];
    };
    let fill = |nodes: &mut Vec<NodeId>| {
        let had_it = nodes.contains(&hit);
        nodes.retain(|node| !zone.contains(node));
        nodes.extend(zone.iter().filter(|_| had_it));
        nodes.sort_unstable();
    };
    match &mut fault {
        Fault::PowerLoss { nodes, .. } | Fault::Intercept { to: nodes, .. } => fill(nodes),
        Fault::Partition { groups, .. } if leaves_two_groups(groups, zone, hit) => {
            groups.iter_mut().for_each(fill);
            groups.retain(|group| !group.is_empty());
        }
        Fault::OneWay { from, to, .. }
            if leaves_two_groups(&[from.clone(), to.clone()], zone, hit) =>
        {
            [from, to].into_iter().for_each(fill);
        }
        // The delays of links add up, and their sum is bounded.
        Fault::Partition { .. } | Fault::OneWay { .. } | Fault::SlowLink { .. } => {}
        _ => {
            let at_member = |member: &NodeId| {
                let mut copy = fault.clone();
                copy.exchange(hit, *member);
                copy
            };
            return zone.iter().map(at_member).collect();
        }
    }
    vec![fault]
}

/// Whether a group without `hit` has a node outside the zone.
fn leaves_two_groups(groups: &[Vec<NodeId>], zone: &[NodeId], hit: NodeId) -> bool {
    let mut others = groups.iter().filter(|group| !group.contains(&hit)).flatten();
    others.any(|node| !zone.contains(node))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::engine::Nanos;

    #[test]
    fn a_zone_shares_the_faults_of_its_members_and_stays_together_in_a_partition() {
        let [a, b, c, d] = [0, 1, 2, 3].map(NodeId);
        let lasts = Nanos::from_secs(1);
        let spread = |fault| in_whole_zone(fault, &[a, b]);
        let pause = |node| Fault::Pause { node, lasts };
        assert_eq!(spread(pause(b)), [pause(a), pause(b)]);
        assert_eq!(spread(pause(c)), [pause(c)]);
        let partition = |groups| Fault::Partition { groups, lasts };
        let together = partition(vec![vec![a, b], vec![c, d]]);
        assert_eq!(spread(partition(vec![vec![a], vec![b, c, d]])), [together]);
        let within = partition(vec![vec![a], vec![b]]);
        assert_eq!(spread(within.clone()), [within]);
    }
}
