//! The links between machines: how long a packet takes, and whether it gets through.

use std::collections::BTreeMap;

use quorate_world::trace::{self, Kind, Sent};
use quorate_world::{Count, Delivery, Fault, Nanos, NodeId, Noise, Stream};

use crate::kernel::world::World;
use crate::machine_settings::Moment;

/// How many bytes of a packet the trace shows.
const MAX_TRACED_BYTES: usize = 120;

#[derive(Clone, Debug, Default)]
pub(super) struct Links(BTreeMap<(NodeId, NodeId), Link>);

#[derive(Clone, Debug)]
struct Link {
    chance: Stream,
    /// How many messages the trace has on this link.
    sent: u64,
}

impl Links {
    fn between(&mut self, world: &World, from: NodeId, to: NodeId) -> &mut Link {
        let chance = || Stream::new(world.config.seed, "link", from.0.into(), to.0.into());
        self.0.entry((from, to)).or_insert_with(|| Link { chance: chance(), sent: 0 })
    }

    pub(super) fn chance(&mut self, world: &World, from: NodeId, to: NodeId) -> &mut Stream {
        &mut self.between(world, from, to).chance
    }

    /// Draws the outcome of the next packet on a link, given the active faults.
    pub(super) fn outcome(&mut self, world: &mut World, from: NodeId, to: NodeId) -> Delivery {
        if from == to {
            let mut outcome = Delivery::default();
            outcome.arrives = Some(Nanos::ZERO);
            return outcome;
        }
        let noise_of = |fault: &Fault| match *fault {
            Fault::Noise { noise, .. } => Some(noise),
            Fault::SlowLink { from: sender, to: receiver, extra, .. }
                if (sender, receiver) == (from, to) =>
            {
                Some(Noise { delay: extra, ..Noise::default() })
            }
            _ => None,
        };
        world.faults.note_effect(|fault| noise_of(fault).is_some());
        let noise = world.faults.active().filter_map(noise_of).fold(Noise::default(), Noise::plus);
        let outcome =
            world.config.network.delivery(self.chance(world, from, to).next_u128(), noise);
        world.faults.count(Count::MessageLost, outcome.arrives.is_none().into());
        outcome
    }

    /// Traces a packet for another machine, and returns its number on the link.
    pub(super) fn note_sent(
        &mut self,
        world: &mut World,
        (from, to): (NodeId, NodeId),
        text: impl FnOnce() -> String,
    ) -> u64 {
        let link = self.between(world, from, to);
        let number = link.sent;
        link.sent += 1;
        if from != to {
            world.reach(from, Moment::Send);
            world.trace.step(world.now, from, Kind::Run, |step| {
                let mut sent = Sent::new(to.0, number, trace::SendOutcome::Sent, text());
                sent.is_packet = true;
                step.sent.push(sent);
            });
        }
        number
    }
}

/// Whether a packet that is due now reaches its machine.
pub(super) fn gets_through(world: &mut World, from: NodeId, to: NodeId) -> bool {
    let is_blocked = world.faults.note_effect(|fault| fault.blocks(from, to));
    world.faults.count(Count::MessageBlocked, is_blocked.into());
    !is_blocked && world.has_power(to)
}

/// Traces the arrival or the loss of a packet.
pub(super) fn note_arrival(
    world: &mut World,
    (from, to): (NodeId, NodeId),
    number: u64,
    has_arrived: bool,
) {
    match has_arrived {
        _ if from == to => {}
        true => world.trace.step(world.now, to, Kind::message(from.0, number), |_| {}),
        false => {
            let why =
                if world.has_power(to) { Count::MessageBlocked } else { Count::MessageToDownNode };
            let dropped =
                || Kind::Dropped { why: why.name().to_owned(), from: from.0, to: to.0, number };
            world.trace.event(world.now, dropped);
        }
    }
}

/// A packet's size and its first bytes, with a dot for each run of bytes that are not text.
pub(super) fn describe(bytes: &[u8]) -> String {
    let mut shown: Vec<char> = bytes
        .iter()
        .take(MAX_TRACED_BYTES)
        .map(|byte| if matches!(byte, b' '..=b'~') { char::from(*byte) } else { '·' })
        .collect();
    shown.dedup_by(|next, last| *next == '·' && *last == '·');
    let more = if bytes.len() > MAX_TRACED_BYTES { "…" } else { "" };
    format!("{} bytes: {}{more}", bytes.len(), String::from_iter(shown))
}
