//! The actions that features request, in their order.
//!
//! A feature never calls Raft or the driver. It queues an action, which [`Member`](crate::Member)
//! carries out after the feature has returned.

use std::collections::VecDeque;

use bytes::Bytes;
use quorate_mvcc::{CompactRequest, Damage};
use quorate_raft::{Message, NodeId, RaftEvent};

use crate::api::error::Error;
use crate::api::inputs_and_outputs::{HaltReason, Output, PeerMessage, Timer};
use crate::api::peer_store_messages::StoreMessage;
use crate::api::renewals::RenewalId;
use crate::api::request::{Request, RequestToken, ResponseBody};
use crate::consensus::log_journal::StoredSnapshot;
use crate::core::Core;

#[derive(Debug)]
pub(crate) enum Action {
    /// Hands an output to the driver.
    Output(Output),
    /// Proposes a request that this member makes itself. The proposal may be lost, so the feature
    /// repeats it until it is applied.
    Propose(Request),
    /// Proposes an automatic compaction, as the leader. It stays due if Raft drops it.
    Compact(CompactRequest),
    /// Appends an empty entry, so that there is a new index for a snapshot.
    AddEntry,
    /// Passes an event to Raft.
    Step(RaftEvent),
    /// Passes a fully fetched snapshot to Raft, which decides whether it replaces the log.
    Install(Message, StoredSnapshot),
    /// Passes a [repair](RaftEvent::Repair) of the log to Raft, with the payloads of its entries.
    Repair(RaftEvent, Vec<Bytes>),
    /// Reports an unreadable record of the store.
    ReportDamage(Damage),
    /// Takes a snapshot as soon as possible, because the newest one is unusable.
    ReplaceSnapshot,
    /// Schedules the next step of long work, at [`Timer::Compaction`].
    ContinueWork,
    /// Hands the result of a renewal to its stream.
    SettleRenewal(RenewalId, Result<(), Error>),
    /// Halts the member.
    Halt(HaltReason),
}

#[derive(Debug, Default)]
pub(crate) struct Actions(VecDeque<Action>);

impl Actions {
    pub(crate) fn push(&mut self, action: Action) {
        self.0.push_back(action);
    }

    pub(crate) fn pop(&mut self) -> Option<Action> {
        self.0.pop_front()
    }

    pub(crate) fn output(&mut self, output: Output) {
        self.push(Action::Output(output));
    }

    pub(crate) fn set_timer(&mut self, timer: Timer) {
        self.output(Output::SetTimer(timer));
    }

    /// Asks for another step of long work as soon as possible. Work that waits for something, such
    /// as the disk, only sets the timer.
    pub(crate) fn continue_work(&mut self) {
        self.push(Action::ContinueWork);
    }

    pub(crate) fn send_to_store(&mut self, core: &Core, to: NodeId, message: StoreMessage) {
        let from = core.config.id;
        self.output(Output::Send(PeerMessage::Store { from, to, message }));
    }

    /// Replies to a client, with this member's id and durable term in the header.
    pub(crate) fn reply(
        &mut self,
        core: &Core,
        token: RequestToken,
        result: Result<ResponseBody, Error>,
    ) {
        let result = result.and_then(|body| core.response(body));
        self.output(Output::Reply { token, result });
    }

    pub(crate) fn propose(&mut self, request: Request) {
        self.push(Action::Propose(request));
    }

    pub(crate) fn report_damage(&mut self, damage: Damage) {
        self.push(Action::ReportDamage(damage));
    }

    pub(crate) fn halt(&mut self, reason: impl Into<HaltReason>) {
        self.push(Action::Halt(reason.into()));
    }
}
