//! The neighbours that the workload `broadcast` suggests to each node.

use serde::{Deserialize, Serialize};

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "kebab-case")]
pub(super) enum Topology {
    #[default]
    Grid,
    Line,
    Total,
    #[serde(alias = "tree")]
    Tree2,
    Tree3,
    Tree4,
}

impl Topology {
    pub(super) fn neighbours(self, node: u32, nodes: u32) -> impl Iterator<Item = u32> {
        let side = (nodes - 1).isqrt() + 1;
        (0..nodes).filter(move |other| {
            let (low, high) = (node.min(*other), node.max(*other));
            match self {
                _ if low == high => false,
                Topology::Grid => high - low == side || (high - low == 1 && high % side > 0),
                Topology::Line => high - low == 1,
                Topology::Total => true,
                Topology::Tree2 => (high - 1) / 2 == low,
                Topology::Tree3 => (high - 1) / 3 == low,
                Topology::Tree4 => (high - 1) / 4 == low,
            }
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_topology_has_its_links() {
        let all = |topology: Topology, nodes| {
            Vec::from_iter((0..nodes).map(|node| Vec::from_iter(topology.neighbours(node, nodes))))
        };
        assert_eq!(all(Topology::Grid, 5), [&[1, 3][..], &[0, 2, 4], &[1], &[0, 4], &[1, 3]]);
        assert_eq!(all(Topology::Tree3, 5), [&[1, 2, 3][..], &[0, 4], &[0], &[0], &[1]]);
        let kinds = [Topology::Grid, Topology::Line, Topology::Tree4, Topology::Total];
        assert_eq!(kinds.map(|kind| all(kind, 25).concat().len() / 2), [40, 24, 24, 300]);
        assert_eq!(kinds.map(|kind| all(kind, 1).concat().len()), [0; 4]);
    }
}
