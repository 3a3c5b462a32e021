//! What one member promises, by the paper and the crate's documentation.
//!
//! Nothing here predicts a step. Each part remembers what the member was told, and asks whether its
//! acts have a cause, and whether somebody is left waiting. All between is the core's choice.

mod campaign;
mod flow;
mod follower;
mod leader;
mod link;
mod proposals;
mod reads;
mod timers;
mod traffic;
mod voter;

use std::rc::Rc;

use quorate_drill_kit::{Breach, Drill};
use quorate_raft::{
    Body, Configuration, Effect, LogIndex, Message, NodeId, ProtocolView, RaftEvent, Role, Round,
    Term, TimerKind,
};

use crate::harness::Node;

/// The past of a member since its start.
#[derive(Clone)]
pub(crate) struct Promises {
    voter: voter::Voter,
    campaign: campaign::Campaign,
    follower: follower::Follower,
    pub(crate) leader: Option<leader::Leader>,
}

/// One event, its effects, and the member before and after it.
struct ObservedStep<'a> {
    before: Before,
    event: &'a RaftEvent,
    /// The event's sender and body, if it is a message and not of an earlier term.
    heard: Option<(NodeId, &'a Body)>,
    effects: &'a [Effect],
    sent: Vec<&'a Message>,
    node: &'a Node,
    view: ProtocolView<'a>,
}

struct Before {
    term: Term,
    vote: Option<NodeId>,
    role: Role,
    commit: u64,
    end: (Term, LogIndex),
    group: Rc<Configuration>,
    transfer: Option<NodeId>,
    confirmed: Option<Round>,
    /// Its election timeout was over.
    has_timed_out: bool,
    /// The last entry of an append or a snapshot that the log had. None if the two did not join.
    shared: Option<u64>,
}

impl Promises {
    pub(crate) fn new(node: &Node) -> Promises {
        Promises {
            voter: voter::Voter::new(node),
            campaign: campaign::Campaign::default(),
            follower: follower::Follower::new(node),
            leader: None,
        }
    }

    /// Gives the member an event, and judges all its effects.
    pub(crate) fn step(
        &mut self,
        drill: &mut Drill,
        node: &mut Node,
        event: &RaftEvent,
    ) -> Result<Vec<Effect>, Breach> {
        let before = Before::new(node, event);
        node.handle(event.clone())?;
        let effects = node.drain()?;
        drill.observe(effects.len());
        let step = ObservedStep::new(before, event, &effects, node);
        self.follower.judge(drill, &step)?;
        self.voter.judge(&step)?;
        self.campaign.judge(drill, &step, &self.voter)?;
        timers::judge(&step)?;
        proposals::judge(&step)?;
        if node.leads() && self.leader.is_none() {
            self.leader = Some(leader::Leader::default());
        }
        match &mut self.leader {
            Some(leader) => leader.judge(drill, &step)?,
            None => reads::judge_forwarding(&step)?,
        }
        if !node.leads() {
            self.leader = None;
        }
        Ok(effects)
    }
}

impl Before {
    fn new(node: &Node, event: &RaftEvent) -> Before {
        let view = node.raft().view();
        Before {
            term: view.term,
            vote: view.vote,
            role: view.role,
            commit: view.commit.0,
            end: node.log.end(),
            group: Rc::clone(&node.log.at(node.log.last()).group),
            transfer: view.transfer,
            confirmed: node.confirmed,
            has_timed_out: node.timer(TimerKind::Election).is_none(),
            shared: follower::shared(&node.log, event),
        }
    }
}

impl<'a> ObservedStep<'a> {
    fn new(
        before: Before,
        event: &'a RaftEvent,
        effects: &'a [Effect],
        node: &'a Node,
    ) -> ObservedStep<'a> {
        let heard = match event {
            RaftEvent::Message(it) if it.term.0 >= before.term.0 => Some((it.from, &it.body)),
            _ => None,
        };
        let mut sent = Vec::new();
        for effect in effects {
            if let Effect::Send { message, .. } = effect {
                sent.push(message);
            }
        }
        ObservedStep { before, event, heard, effects, sent, node, view: node.raft().view() }
    }

    fn sends(&self, to: NodeId, is_meant: impl Fn(&Body) -> bool) -> bool {
        self.sent.iter().any(|message| message.to == to && is_meant(&message.body))
    }

    fn fires(&self, timer: TimerKind) -> bool {
        matches!(self.event, RaftEvent::Timer(it) if *it == timer)
    }

    fn sets(&self, timer: TimerKind) -> bool {
        self.effects.iter().any(|effect| matches!(effect, Effect::SetTimer(it) if *it == timer))
    }

    /// Whether a leader asks for an answer, on which its lease or its quorum may rest.
    fn is_addressed_by_leader(&self) -> bool {
        matches!(
            self.heard,
            Some((_, Body::Append { .. } | Body::Heartbeat { .. } | Body::Snapshot(_)))
        )
    }

    fn has_new_term(&self) -> bool {
        self.view.term != self.before.term
    }

    fn has_committed_in_term(&self) -> bool {
        self.node.log.has(self.view.commit.0, self.view.term)
    }
}
