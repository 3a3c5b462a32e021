//! Carries out the effects of consensus: writes, messages, timers.

use bytes::Bytes;
use quorate_raft::{
    Body, DropReason, Effect, IoId, List, LogIndex, MembershipChange, Message, RaftEvent, TimerKind,
};

use super::Member;
use crate::api::inputs_and_outputs::{Output, PeerMessage, Timer};
use crate::consensus::log_journal::StoredSnapshot;

impl Member {
    /// Passes an event without payloads to Raft.
    pub(super) fn step(&mut self, event: RaftEvent) {
        self.step_with(event, &[], None);
    }

    /// Passes an event to Raft, with the payloads of its entries or its snapshot. Returns the
    /// reason if Raft drops a proposal.
    pub(super) fn step_with(
        &mut self,
        event: RaftEvent,
        payloads: &[Bytes],
        snapshot: Option<StoredSnapshot>,
    ) -> Option<DropReason> {
        let raft = &mut self.core.consensus.raft;
        let first = match &event {
            RaftEvent::Message(message) => match &message.body {
                Body::Append { previous_index, entries, .. } => {
                    assert_eq!(entries.len(), payloads.len(), "each entry comes with its payload");
                    previous_index.next()
                }
                _ => LogIndex::ZERO,
            },
            RaftEvent::Propose { .. } | RaftEvent::ProposeChange { .. } => {
                raft.log().last_index().next()
            }
            RaftEvent::Repair { .. } => raft.commit().next(),
            _ => LogIndex::ZERO,
        };
        raft.handle(event);
        self.carry_out_effects(first, payloads, snapshot)
    }

    /// Proposes a write to Raft, as the leader.
    pub(super) fn propose(&mut self, payload: Bytes) -> Result<(), DropReason> {
        let sizes = List::from(payload.len() as u32);
        self.step_with(RaftEvent::Propose { sizes }, &[payload], None).map_or(Ok(()), Err)
    }

    /// Hands a change of the membership to consensus.
    pub(super) fn propose_change(
        &mut self,
        change: MembershipChange,
        payload: Bytes,
    ) -> Result<(), DropReason> {
        let event = RaftEvent::ProposeChange { change, size: payload.len() as u32 };
        self.step_with(event, &[payload], None).map_or(Ok(()), Err)
    }

    /// `payloads` are those of the entries from `first` on.
    pub(super) fn carry_out_effects(
        &mut self,
        first: LogIndex,
        payloads: &[Bytes],
        mut arrived: Option<StoredSnapshot>,
    ) -> Option<DropReason> {
        let mut dropped = None;
        while let Some(effect) = self.core.consensus.raft.poll() {
            let (now, consensus) = (self.core.now, &mut self.core.consensus);
            match effect {
                Effect::Persist { id, snapshot: Some(snapshot), hard_state, entries } => {
                    assert!(entries.is_none(), "no entries come along with a snapshot");
                    let state = arrived.take().expect("the event came with a snapshot");
                    assert_eq!(state.snapshot, *snapshot, "Raft persists the received snapshot");
                    consensus.journal.install(id, hard_state, &state);
                    consensus.apply_queue.forget_entries();
                    self.snapshots.install(state);
                }
                Effect::Persist { id, hard_state, entries: None, .. } => {
                    let hard_state =
                        hard_state.expect("a write without entries is of the hard state");
                    consensus.journal.write_hard_state(id, hard_state);
                }
                Effect::Persist { id, hard_state, entries: Some(range), .. } => {
                    consensus.write_entries(id, hard_state, range, first, payloads);
                }
                Effect::Send { message, after } => self.send(message, after),
                Effect::Commit(range) => consensus.apply_queue.push_entries(range),
                Effect::Restore(snapshot) => consensus.apply_queue.push_snapshot(*snapshot),
                Effect::ReadReady { id, index } => self.requests.reads.confirm(id, index),
                Effect::ReadDropped { id } => self.requests.reads.dropped(id),
                Effect::ProposalDropped(reason) => dropped = Some(reason),
                Effect::SetTimer(timer) => {
                    let timer = match timer {
                        TimerKind::Election => Timer::Election,
                        TimerKind::Jitter => Timer::Jitter,
                        TimerKind::Heartbeat => Timer::Heartbeat,
                    };
                    self.outputs.push_back(Output::SetTimer(timer));
                }
                Effect::RoundBegun(round) => consensus.read_lease.begun(round, now),
                Effect::RoundConfirmed(round) => consensus.read_lease.confirmed(round),
            }
        }
        dropped
    }

    fn send(&mut self, message: Message, after: Option<IoId>) {
        let payloads = match &message.body {
            Body::Snapshot(snapshot) => {
                vec![self.snapshots.send(snapshot, message.to, &mut self.core)]
            }
            _ => self.core.consensus.payloads(&message),
        };
        let message = PeerMessage::Raft { message, payloads };
        match after {
            Some(write) => self.core.consensus.hold(write, message),
            None => self.outputs.push_back(Output::Send(message)),
        }
    }
}
