//! The actions that features ask for, in their order.
//!
//! A feature changes its own data, and nothing else. [`Member`](crate::Member) carries its actions out
//! as soon as it returns.

use std::collections::VecDeque;

use quorate_mvcc::Damage;
use quorate_raft::{Event, Message, NodeId};

use crate::core::Core;
use crate::error::Error;
use crate::io::{HaltReason, Output, PeerMessage, Timer};
use crate::journal::StoredSnapshot;
use crate::request::{Request, RequestToken, ResponseBody};
use crate::store_messages::StoreMessage;

#[derive(Debug)]
pub(crate) enum Action {
    /// The driver has something to do.
    Output(Output),
    /// A request of the member's own goes through the log. It may be lost: the feature looks whether it was
    /// applied, and asks again.
    Propose(Request),
    /// The log is to have one more entry, whatever it is, so that another snapshot can be taken.
    AddEntry,
    /// Consensus has to know something.
    Step(Event),
    /// Consensus decides whether this snapshot, all of which is on the disk, takes the place of the log.
    Install(Message, StoredSnapshot),
    /// A record of the store cannot be read.
    ReportDamage(Damage),
    /// The newest snapshot is of no more use: another one is taken as soon as possible.
    ReplaceSnapshot,
    /// Long work has spent its budget, and can go on at once: at [`Timer::Compaction`].
    ContinueWork,
    /// The member does nothing more.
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

    /// Asks for another step of long work as soon as possible. Work that waits for something, such as the
    /// disk, only sets the timer.
    pub(crate) fn continue_work(&mut self) {
        self.push(Action::ContinueWork);
    }

    pub(crate) fn send_to_store(&mut self, core: &Core, to: NodeId, message: StoreMessage) {
        let from = core.config.id;
        self.output(Output::Send(PeerMessage::Store { from, to, message }));
    }

    /// Answers a client by what is applied.
    pub(crate) fn reply(
        &mut self,
        core: &Core,
        token: RequestToken,
        result: Result<ResponseBody, Error>,
    ) {
        let result = result.map(|body| core.response(body));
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
