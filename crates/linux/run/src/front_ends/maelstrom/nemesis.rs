//! Draws faults in Jepsen's manner: each kind begins and ends in turn, on average once an interval.

use quorate_engine::{Fault, Nanos, NodeId, NoiseSeed, ScheduledFault, Seed, Stream, WorldTime};
use serde::Deserialize;

use super::MaelstromSpec;

// Maelstrom's own words for `--nemesis`. Their order keys the random streams.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "kebab-case")]
pub(super) enum Nemesis {
    Partition,
    Kill,
    Pause,
}

impl MaelstromSpec {
    /// The faults of `nemesis` that begin within `length`. Each kind strikes at least once.
    pub(super) fn draw_nemesis(
        &self,
        seed: Seed,
        nodes: u32,
        length: Nanos,
    ) -> Vec<ScheduledFault> {
        let (mut faults, interval) = (Vec::new(), self.nemesis_interval);
        let kinds = [Nemesis::Partition, Nemesis::Kill, Nemesis::Pause];
        for kind in kinds.into_iter().filter(|kind| self.nemesis.contains(kind)) {
            let chance = &mut Stream::new(NoiseSeed(seed.0), "maelstrom/nemesis", kind as u64, 0);
            let mut at =
                Nanos::from_micros(chance.below(interval.min(length).as_nanos() / 2000 + 1));
            while at < length {
                let [lasts, pause] = [(); 2]
                    .map(|()| Nanos::from_millis(1 + chance.below(2 * interval.as_millis())));
                let begins = |fault| ScheduledFault { at: WorldTime::ZERO + at, on: None, fault };
                faults.extend(kind.draw(nodes, lasts, chance).into_iter().map(begins));
                at = at + lasts + pause;
            }
        }
        faults
    }
}

impl Nemesis {
    fn draw(self, count: u32, lasts: Nanos, chance: &mut Stream) -> Vec<Fault> {
        let mut nodes = Vec::from_iter((0..count).map(NodeId));
        nodes.sort_by_cached_key(|_| chance.next_u64());
        let (count, majority) = (nodes.len(), nodes.len() / 2 + 1);
        let victims = *chance.pick(&[1, (count - majority).max(1), majority, count]);
        let victims = nodes[..victims].iter().copied();
        match self {
            Nemesis::Kill => victims.map(|node| Fault::Crash { node, down_for: lasts }).collect(),
            Nemesis::Pause => victims.map(|node| Fault::Pause { node, lasts }).collect(),
            Nemesis::Partition => {
                let cuts = match chance.below(3) {
                    0 if count > 3 => ring(&nodes),
                    1 => vec![[&nodes[..count / 2], &nodes[count / 2..]].map(<[_]>::to_vec)],
                    _ => vec![[&nodes[..1], &nodes[1..]].map(<[_]>::to_vec)],
                };
                let cuts = cuts.into_iter().filter(|groups| groups.iter().all(|it| !it.is_empty()));
                cuts.map(|groups| Fault::Partition { groups: groups.into(), lasts }).collect()
            }
        }
    }
}

/// The cuts after which each node reaches a majority, and no two nodes reach the same one.
fn ring(nodes: &[NodeId]) -> Vec<[Vec<NodeId>; 2]> {
    let reach = (nodes.len() / 2).div_ceil(2);
    let cut = |at: usize| {
        let is_far = |other: &usize| (other - at).min(nodes.len() - (other - at)) > reach;
        [vec![nodes[at]], (at..nodes.len()).filter(is_far).map(|other| nodes[other]).collect()]
    };
    (0..nodes.len()).map(cut).collect()
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn in_a_ring_each_node_reaches_a_majority_of_its_own() {
        for count in 4..12 {
            let nodes = Vec::from_iter((0..count).map(NodeId));
            let partition =
                |cut: [_; 2]| Fault::Partition { groups: cut.into(), lasts: Nanos::ZERO };
            let faults = Vec::from_iter(ring(&nodes).into_iter().map(partition));
            let reached = |from: &NodeId| {
                let is_open = |to: &&NodeId| !faults.iter().any(|fault| fault.blocks(*from, **to));
                Vec::from_iter(nodes.iter().filter(is_open))
            };
            let majorities = BTreeSet::from_iter(nodes.iter().map(reached));
            assert_eq!(majorities.len(), nodes.len());
            assert!(majorities.iter().all(|reached| reached.len() > nodes.len() / 2));
        }
    }
}
