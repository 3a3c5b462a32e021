//! The baseline for any simulator: a heap of pending events, and a random delay for each.

use std::cmp::Reverse;
use std::collections::BinaryHeap;

use super::{DELAY_JITTER, MIN_DELAY, NODES, PINGS_PER_NODE, next};

/// The delivery time, a sequence number that breaks ties, the receiver, and the message.
type Event = Reverse<(u64, u64, u32, u64)>;

pub(super) fn run(messages: u64) -> u64 {
    let jitter = DELAY_JITTER.as_nanos() as u64;
    let (mut rng_state, mut sequence) = (1u64, 0);
    let mut heap: BinaryHeap<Event> = BinaryHeap::new();
    let mut send = |heap: &mut BinaryHeap<Event>, now, to, message| {
        // SplitMix64.
        rng_state = rng_state.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mut random = (rng_state ^ (rng_state >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        random = (random ^ (random >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        random ^= random >> 31;
        let delay = MIN_DELAY.as_nanos() as u64 + random % jitter;
        sequence += 1;
        heap.push(Reverse((now + delay, sequence, to, message)));
    };
    for node in 0..NODES {
        for message in 0..PINGS_PER_NODE {
            send(&mut heap, 0, next(node), u64::from(message));
        }
    }
    let mut handled = [0u64; NODES as usize];
    for _ in 0..messages {
        let Reverse((now, _, node, message)) = heap.pop().expect("each message leads to another");
        handled[node as usize] += 1;
        send(&mut heap, now, next(node), message + 1);
    }
    handled.iter().sum()
}
