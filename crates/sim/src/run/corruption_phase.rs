//! [`Phase::Corruption`]: one follower receives altered values in the probers' writes, as if its
//! memory had failed where no checksum helps. The cluster has to raise the alarm CORRUPT.

use bytes::Bytes;
use quorate_member::PeerMessage;

use super::PhaseResult;
use super::deadline::Deadline;
use super::engine_adapter::Cluster;
use super::liveness::{leader, running};
use crate::check_exceptions::Exception;
use crate::engine::{Input, Nanos, NodeId, World};
use crate::invariants::store::corruption_alarm::{has_vanished, is_noticed};
use crate::nodes::{FIRST_PROBE_KEY, Message, to_node, to_raft_id};
use crate::run_phase::Phase;
use crate::schedule::{Key, Schedule};

/// A cap on the time in which writes are altered, since `live_within` may be hours.
const MAX_ALTERING_TIME: Nanos = Nanos::from_secs(30);

pub(super) fn run(world: &mut World<Cluster>, schedule: &Schedule) -> PhaseResult {
    let Some(node) = schedule.phases.altered.and_then(|first| follower(world, first)) else {
        return Ok(None);
    };
    world.system_mut().enter(Phase::Corruption);
    world.system_mut().altered = Some(node);
    let within = schedule.phases.live_within;
    // The bound counts from the last write that may have been altered.
    let altering = within.min(MAX_ALTERING_TIME);
    let (until, mut last) = (world.now() + altering, None);
    Deadline::new(world, within, altering).wait(world, |world, _| {
        if is_noticed(&world.view(), node) {
            world.mark("corruption-noticed");
            return None;
        }
        if world.now() >= until && world.system_mut().altered.take().is_some() {
            last = running(world).map(|(_, member)| member.view().log.last_index()).max();
        }
        if last.is_some_and(|last| has_vanished(&world.view(), node, last)) {
            world.mark(Exception::AlterationVanished.mark());
            return None;
        }
        Some(format!(
            "{node} differs from the others since {until} at the latest, and no alarm named it within {within}"
        ))
    })
}

/// The first follower from `first` on, if all members run and the others are a majority.
fn follower(world: &World<Cluster>, first: NodeId) -> Option<NodeId> {
    let leader = leader(world)?.view();
    let mut members: Vec<NodeId> =
        leader.configuration.members().into_iter().map(to_node).collect();
    if members.len() < 3 || members.iter().any(|node| world.view().node(*node).is_none()) {
        return None;
    }
    members.retain(|node| to_raft_id(*node) != leader.id);
    members.sort();
    members.iter().find(|node| **node >= first).or(members.first()).copied()
}

/// Alters the entries that arrive at a member.
pub(super) fn alter(input: &mut Input<Message>) {
    if let Input::Message { message: Message::Peer(PeerMessage::Raft { payloads, .. }), .. } = input
    {
        for payload in payloads {
            *payload = altered(payload).unwrap_or_else(|| payload.clone());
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
    // A digit stays a digit.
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
