//! The last examination: one member's store is altered, and the cluster has to notice.
//!
//! Members compare hashes of their stores, and raise the alarm CORRUPT for a member that differs. In a
//! correct run no member ever differs, so no check would notice if members no longer compared. So in some
//! runs, after all else was judged, one follower gets another value than the others with the next write. It
//! is as if the follower's memory had failed, where no checksum helps. The invariants check nothing any more
//! by then, and the history has ended.

use bytes::Bytes;
use quorate_member::{Alarm, AlarmKind, PeerMessage};

use super::Stopped;
use super::liveness::leader;
use super::system::Cluster;
use crate::engine::{Input, Nanos, NodeId, World};
use crate::invariants::stores_agree;
use crate::nodes::{ClusterNode, ClusterView, FIRST_PROBE_KEY, Message, to_node, to_raft_id};
use crate::phase::Phase;
use crate::schedule::{Key, Schedule};

pub(super) const NAME: &str = "CorruptionNoticed";
pub(super) const STATEMENT: &str =
    "a member that holds something else than the others is named by the alarm CORRUPT";

/// How often the run looks for the alarm.
const LOOK_EVERY: Nanos = Nanos::from_millis(50);
/// How often it looks whether anything is left to notice. A schedule's bound may be hours, for slow newcomers.
const COMPARE_EVERY: Nanos = Nanos::from_secs(30);

/// The member whose entries are altered on their way.
#[derive(Clone, Copy, Debug)]
pub(super) struct Altered {
    node: NodeId,
    goes_on: bool,
}

/// Alters the store of a follower, and waits until the others notice. Says what is wrong if they do not in
/// time.
pub(super) fn check_alteration(
    world: &mut World<Cluster>,
    schedule: &Schedule,
) -> Result<Option<String>, Stopped> {
    let Some(node) = schedule.phases.altered.and_then(|first| follower(world, first)) else {
        return Ok(None);
    };
    world.system_mut().enter(Phase::Corruption);
    world.system_mut().altered = Some(Altered { node, goes_on: true });
    let (begin, within) = (world.now(), schedule.phases.live_within);
    let (mut differs_since, mut compared_at) = (None, begin);
    loop {
        if is_noticed(world, node) {
            world.mark("corruption-noticed");
            return Ok(None);
        }
        // A write that was refused has altered nothing.
        if differs_since.is_none() && differs(world, node) {
            differs_since = Some(world.now());
        }
        if world.now() >= compared_at + COMPARE_EVERY {
            if !do_stores_differ(&world.view()) {
                return Ok(None);
            }
            compared_at = world.now();
        }
        let deadline = differs_since.unwrap_or(begin) + within;
        if world.now() >= deadline {
            // If the altered key was deleted and compacted since, the stores are the same again, as far as
            // any member can see.
            let Some(since) = differs_since.filter(|_| do_stores_differ(&world.view())) else {
                return Ok(None);
            };
            // The present difference may come from a write just now. So the run alters no further write, and
            // waits once more.
            let altered = world.system_mut().altered.as_mut().expect("it is under way");
            if std::mem::replace(&mut altered.goes_on, false) {
                differs_since = Some(world.now());
                continue;
            }
            return Ok(Some(format!(
                "{node} differs from the others since {since} at the latest, and no alarm named it within {within}"
            )));
        }
        let look_at = (world.now() + LOOK_EVERY).min(deadline);
        world.run_until(look_at)?;
    }
}

/// The first follower from `first` on. A majority of members that are alike has to be left, and all members
/// have to answer.
fn follower(world: &World<Cluster>, first: NodeId) -> Option<NodeId> {
    let leader = leader(world)?.view();
    let mut members: Vec<NodeId> =
        leader.configuration.members().into_iter().map(to_node).collect();
    let is_up = |node: &NodeId| matches!(world.view().node(*node), Some(ClusterNode::Member(_)));
    if members.len() < 3 || !members.iter().all(is_up) {
        return None;
    }
    members.retain(|node| to_raft_id(*node) != leader.id);
    members.sort();
    members.iter().find(|node| **node >= first).or(members.first()).copied()
}

/// Whether a member's store differs from its leader's, where both have applied the same entries.
fn differs(world: &World<Cluster>, node: NodeId) -> bool {
    let Some(ClusterNode::Member(state)) = world.view().node(node) else { return false };
    leader(world).is_some_and(|leader| {
        let member = &state.member;
        leader.applied() == member.applied() && leader.store().digest() != member.store().digest()
    })
}

fn do_stores_differ(cluster: &dyn ClusterView) -> bool {
    stores_agree::compare(cluster.stores()).is_err()
}

fn is_noticed(world: &World<Cluster>, node: NodeId) -> bool {
    let alarm = Alarm { member: to_raft_id(node), kind: AlarmKind::Corrupt };
    world.view().running().any(|(_, state)| match state {
        ClusterNode::Member(member) => member.member.cluster_state().alarms().is_active(alarm),
        _ => false,
    })
}

impl Altered {
    /// Alters the entries that a member gets, if it is the chosen one.
    pub(super) fn alter(self, node: NodeId, input: &mut Input<Message>) {
        let Input::Message { message: Message::Peer(PeerMessage::Raft { payloads, .. }), .. } =
            input
        else {
            return;
        };
        if node != self.node || !self.goes_on {
            return;
        }
        for payload in payloads {
            if let Some(altered) = altered(payload) {
                *payload = altered;
            }
        }
    }
}

/// The entry of a prober's put with another value of the same length.
fn altered(payload: &Bytes) -> Option<Bytes> {
    let prefix = Key(FIRST_PROBE_KEY).bytes();
    // All probers' keys have the same length, and only their last digits differ.
    let shared = &prefix[..prefix.len() - 2];
    let key = payload.windows(shared.len()).position(|bytes| bytes == shared)?;
    // In protobuf, the tag and the length of the value follow.
    let value = key + prefix.len();
    let (&[tag, length], rest) = payload[value..].split_first_chunk()?;
    let last =
        usize::from(length).checked_sub(1).filter(|last| tag == 0x12 && *last < rest.len())?;
    let mut altered = payload.to_vec();
    // A digit becomes the next or the one before.
    altered[value + 2 + last] ^= 1;
    Some(altered.into())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_value_of_a_probers_put_is_altered() {
        let put = |value: &[u8]| {
            let key = Key(FIRST_PROBE_KEY + 7).bytes();
            let lengths = [key.len() as u8, value.len() as u8];
            Bytes::from(
                [b"\x22\x30\x0a", &lengths[..1], &key, b"\x12", &lengths[1..], value].concat(),
            )
        };
        assert_eq!(altered(&put(b"v1000008")), Some(put(b"v1000009")));
        assert_eq!(altered(&put(b"")), None);
        assert_eq!(altered(&Bytes::from_static(b"\x0a\x02k1\x12\x02v1")), None);
        assert_eq!(altered(&Bytes::new()), None);
    }
}
