//! How far damage may go, and what stays wrong with a cluster after its faults. From
//! format 8 on this follows from the seed, like the [limit on a step's work](super::work_per_step).

use quorate_engine::{NodeId, Stream};

use super::FORMAT_WITH_ONE_QUEUE;

/// The share of runs in which damage may hit any number of members.
const UNLIMITED_DAMAGE_SHARE: u32 = 400_000;
/// The share of runs in which removed members stop, as servers do. In the others they keep sending.
const STOPPING_SHARE: u32 = 500_000;
/// The share of absent members that are half connected, and not down.
const OUTSIDER_SHARE: u32 = 600_000;
const HALF: u32 = 500_000;

impl super::Schedule {
    /// Whether damage leaves a quorum of disks alone, so that the cluster has to recover.
    pub(crate) fn spares_a_quorum(&self) -> bool {
        !self.happens("unlimited-damage", UNLIMITED_DAMAGE_SHARE)
    }

    pub(crate) fn removed_members_stop(&self) -> bool {
        self.happens("removed-members-stop", STOPPING_SHARE)
    }

    /// The senders and receivers of the links that are cut while this member is
    /// [absent](super::Phases::absent). If there are none, it is down.
    pub(crate) fn links_cut_without(&self, node: NodeId) -> Vec<(NodeId, NodeId)> {
        let mut stream = Stream::new(self.settings_seed(), "generate/outsider", node.0.into(), 0);
        if self.format <= FORMAT_WITH_ONE_QUEUE || !stream.chance(OUTSIDER_SHARE) {
            return Vec::new();
        }
        let shape = stream.below(4);
        let mut links = Vec::new();
        for peer in (0..self.cluster.member_nodes()).map(NodeId).filter(|peer| *peer != node) {
            let is_chosen = stream.chance(HALF);
            let (is_mute, is_deaf) = match shape {
                // It hears nobody, and stands for election again and again.
                0 => (false, true),
                // Nobody hears it, and it takes the leader's entries without acknowledging them.
                1 => (true, false),
                2 => (is_chosen, is_chosen),
                _ => (is_chosen, stream.chance(HALF)),
            };
            links.extend(is_mute.then_some((node, peer)));
            links.extend(is_deaf.then_some((peer, node)));
        }
        links
    }

    fn happens(&self, what: &str, share: u32) -> bool {
        let mut stream = Stream::new(self.settings_seed(), &format!("generate/{what}"), 0, 0);
        self.format > FORMAT_WITH_ONE_QUEUE && stream.chance(share)
    }
}
