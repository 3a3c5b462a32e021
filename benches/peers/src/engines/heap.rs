//! The least that any simulator has to do: a heap of what comes next, and a draw for each delay.

use std::cmp::Reverse;
use std::collections::BinaryHeap;

use super::{DELAY_SPREAD, MIN_DELAY, NODES, PINGS, next};

/// When, in which order of those at one instant, to whom, and what.
type Event = Reverse<(u64, u64, u32, u64)>;

pub(super) fn run(messages: u64) -> u64 {
    let width = DELAY_SPREAD.as_nanos() as u64;
    let (mut chance, mut number) = (1u64, 0);
    let mut heap: BinaryHeap<Event> = BinaryHeap::new();
    let mut send = |heap: &mut BinaryHeap<Event>, now, to, message| {
        // SplitMix64.
        chance = chance.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mut drawn = (chance ^ (chance >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        drawn = (drawn ^ (drawn >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        drawn ^= drawn >> 31;
        let delay = MIN_DELAY.as_nanos() as u64 + drawn % width;
        number += 1;
        heap.push(Reverse((now + delay, number, to, message)));
    };
    for node in 0..NODES {
        for message in 0..PINGS {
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
