//! Sends a member's messages, and charges it for them by the schedule's regions and costs.

use quorate_engine::{Nanos, NodeId};
use quorate_member::{PeerMessage, StoreMessage};

use super::message::{Io, Message};
use crate::schedule::{Costs, Regions, Schedule};

#[derive(Debug)]
pub(super) struct MemberNetwork {
    regions: Option<Regions>,
    costs: Option<Costs>,
    /// The time that the messages of the present step have taken so far.
    spent: Nanos,
    /// The time of the run at which the last message will have left.
    busy_until: Nanos,
}

impl MemberNetwork {
    pub(super) fn new(schedule: &Schedule) -> MemberNetwork {
        let (regions, costs) = (schedule.regions.clone(), schedule.costs);
        MemberNetwork { regions, costs, spent: Nanos::ZERO, busy_until: Nanos::ZERO }
    }

    pub(super) fn begin_step(&mut self, has_received: bool) {
        self.spent = self.costs.filter(|_| has_received).map_or(Nanos::ZERO, |it| it.message);
    }

    /// How long the member is busy with the messages of the present step.
    pub(super) fn spent(&self) -> Nanos {
        self.spent
    }

    pub(super) fn send(&mut self, to: NodeId, message: Message, io: &mut Io<'_>) {
        let mut delay = Nanos::ZERO;
        if let Some(costs) = self.costs {
            let now = Nanos::from_nanos(io.recorded_at().0);
            self.spent += costs.message;
            let begins = self.busy_until.max(now + self.spent);
            self.busy_until = begins.saturating_add(costs.of_sending(payload_bytes(&message)));
            delay = self.busy_until.saturating_sub(now);
        }
        if let (Some(regions), Message::Peer(_)) = (&self.regions, &message) {
            delay = delay.saturating_add(regions.delay(io.node(), to));
        }
        io.send_delayed(to, message, delay);
    }
}

fn payload_bytes(message: &Message) -> usize {
    let Message::Peer(message) = message else { return 0 };
    match message {
        PeerMessage::Raft { payloads, .. } => payloads.iter().map(bytes::Bytes::len).sum(),
        PeerMessage::Propose { payload, .. } => payload.len(),
        PeerMessage::Store { message: StoreMessage::Chunk { data, .. }, .. } => data.len(),
        _ => 0,
    }
}
