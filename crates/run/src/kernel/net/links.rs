//! The links between machines: how long a packet takes, and whether it gets through.

use std::collections::BTreeMap;
use std::net::Ipv4Addr;

use quorate_engine::trace::{self, Kind, Sent};
use quorate_engine::{Count, Delivery, Fault, Nanos, NodeId, Noise, Stream};

use crate::kernel::{Kernel, Moment};

/// How many bytes of a packet the trace shows.
const MAX_TRACED_BYTES: usize = 120;

#[derive(Debug, Default)]
pub(in crate::kernel) struct Links(BTreeMap<(NodeId, NodeId), Link>);

#[derive(Debug)]
struct Link {
    chance: Stream,
    /// How many messages the trace has on this link.
    sent: u64,
}

impl Kernel {
    /// The machine that has an address, as seen from a machine.
    pub(super) fn route(&self, from: NodeId, address: Ipv4Addr) -> Option<NodeId> {
        if address.is_loopback() || address.is_unspecified() {
            return Some(from);
        }
        self.machines
            .iter()
            .position(|machine| machine.address == address)
            .map(|index| NodeId(index as u32))
    }

    fn link_between(&mut self, from: NodeId, to: NodeId) -> &mut Link {
        let chance = || Stream::new(self.config.seed, "link", from.0.into(), to.0.into());
        self.links.0.entry((from, to)).or_insert_with(|| Link { chance: chance(), sent: 0 })
    }

    pub(super) fn link_chance(&mut self, from: NodeId, to: NodeId) -> &mut Stream {
        &mut self.link_between(from, to).chance
    }

    /// Draws the outcome of the next packet on a link, given the active faults.
    pub(super) fn packet_outcome(&mut self, from: NodeId, to: NodeId) -> Delivery {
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
        self.note_effect(|fault| noise_of(fault).is_some());
        let noise = self.active_faults().filter_map(noise_of).fold(Noise::default(), Noise::plus);
        let bits = self.link_chance(from, to).next_u128();
        let outcome = self.config.network.delivery(bits, noise);
        self.count(Count::MessageLost, outcome.arrives.is_none().into());
        outcome
    }

    /// Whether a packet that is due now reaches its machine.
    pub(super) fn gets_through(&mut self, from: NodeId, to: NodeId) -> bool {
        let is_blocked = self.note_effect(|fault| fault.blocks(from, to));
        self.count(Count::MessageBlocked, is_blocked.into());
        !is_blocked && self.machine(to).has_power
    }

    /// Traces a packet for another machine, and returns its number on the link.
    pub(super) fn note_sent(
        &mut self,
        from: NodeId,
        to: NodeId,
        text: impl FnOnce(&Kernel) -> String,
    ) -> u64 {
        let link = self.link_between(from, to);
        let number = link.sent;
        link.sent += 1;
        if from != to {
            self.reach(from, Moment::Send);
            let sent = self
                .trace
                .is_on()
                .then(|| Sent::new(to.0, number, trace::SendOutcome::Sent, text(self)));
            self.trace.step(self.now, from, Kind::Run, |step| step.sent.extend(sent));
        }
        number
    }

    /// Traces the arrival or the loss of a packet.
    pub(super) fn note_arrival(
        &mut self,
        from: NodeId,
        to: NodeId,
        number: u64,
        has_arrived: bool,
    ) {
        match has_arrived {
            _ if from == to => {}
            true => self.trace.step(self.now, to, Kind::message(from.0, number), |_| {}),
            false => {
                let why = if self.machine(to).has_power {
                    Count::MessageBlocked
                } else {
                    Count::MessageToDownNode
                };
                let dropped =
                    || Kind::Dropped { why: why.name().to_owned(), from: from.0, to: to.0, number };
                self.trace.event(self.now, dropped);
            }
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
