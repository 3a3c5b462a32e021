//! A driver may handle several events before it polls, and may stop polling at any effect.
//!
//! So two copies of a member get the same events. One is drained after each, and its twin is polled
//! at random. The twin may merge and reorder its effects, but nothing that counts may be lost.

use std::collections::BTreeSet;

use quorate_drill_kit::verdict::same;
use quorate_drill_kit::{Breach, Checked, Drill};
use quorate_raft::{AppendOutcome, Body, Effect, NodeId, RaftEvent, Role, Term, TimerKind};

use crate::harness::{Node, PlainLog};
use crate::setting::Setting;
use crate::{events, phrases};

const MAX_EVENTS: u64 = 8;

#[derive(Debug, PartialEq)]
struct Outcome<'a> {
    log: &'a PlainLog,
    vote: (Term, Option<NodeId>),
    leader: Option<NodeId>,
    applied: u64,
    /// The highest acknowledgement in the last term.
    acknowledged: u64,
    /// Who was granted a vote, or had a heartbeat answered, in the last term.
    supported: BTreeSet<NodeId>,
    dropped_proposals: usize,
}

pub(crate) fn compare(drill: &mut Drill, mut node: Node, setting: &Setting) -> Checked {
    let mut twin = node.clone();
    let mut effects = Vec::new();
    let mut twins_effects = Vec::new();
    let max_polls = drill.pick(&[0, 1, 1, 2, 4]);
    for _ in 0..drill.within(2..=MAX_EVENTS) {
        let event = draw_event(drill, &node, setting);
        let polls = drill.within(0..=max_polls);
        drill.note(|| format!("a twin {}, and is polled {polls} times", phrases::event(&event)));
        let (last_term, last) = node.log.end();
        let is_unwritten = twin.log.end() != node.log.end();
        // A notice is handed out first, so polling it leaves a write in the queue.
        let notice = drill.one_in(2).then(|| RaftEvent::Propose { sizes: 0.into() });
        for event in [Some(event), notice].into_iter().flatten() {
            twin.handle(event.clone())?;
            node.handle(event)?;
            let new = node.drain()?;
            // The twin's timer may fire before its driver learns that it was set again.
            if new.contains(&Effect::SetTimer(TimerKind::Election)) && drill.one_in(2) {
                twin.handle(RaftEvent::Timer(TimerKind::Election))?;
            }
            effects.extend(new);
        }
        if is_unwritten && !node.log.has(last.0, last_term) {
            drill.mark("raft-drill:replaced-within-batch");
        }
        // A follower's decisions do not depend on the speed of its disk.
        if node.raft().role() == Role::Follower
            && drill.one_in(3)
            && let Some(report) = twin.sync(usize::MAX)?
        {
            twin.handle(report)?;
        }
        for _ in 0..polls {
            twins_effects.extend(twin.poll()?);
        }
    }
    same("state-after-batch", finish(&mut twin, twins_effects)?, finish(&mut node, effects)?)
}

fn draw_event(drill: &mut Drill, node: &Node, setting: &Setting) -> RaftEvent {
    if node.leads() == drill.one_in(4) {
        return events::of_leader(drill, node, setting);
    }
    let from = events::peer(drill, node, setting);
    match events::local(drill, node, setting, from) {
        // These refer to effects that the twin may not have handed out.
        RaftEvent::Timer(_) | RaftEvent::Compact { .. } => events::of_election(drill, node, from),
        event => event,
    }
}

fn finish(node: &mut Node, mut effects: Vec<Effect>) -> Result<Outcome<'_>, Breach> {
    effects.extend(node.drain()?);
    while let Some(report) = node.sync(usize::MAX)? {
        node.handle(report)?;
        effects.extend(node.drain()?);
    }
    let view = node.raft().view();
    let mut outcome = Outcome {
        log: &node.disk.log,
        vote: (view.term, view.vote),
        leader: view.leader,
        applied: node.applied,
        acknowledged: 0,
        supported: BTreeSet::new(),
        dropped_proposals: 0,
    };
    for effect in effects {
        match effect {
            Effect::ProposalDropped(_) => outcome.dropped_proposals += 1,
            Effect::Send { message, .. } if message.term == view.term => match message.body {
                Body::AppendReply(AppendOutcome::Accepted { matched }) => {
                    outcome.acknowledged = outcome.acknowledged.max(matched.0);
                }
                Body::RequestVoteReply { granted: true } | Body::HeartbeatReply { .. } => {
                    outcome.supported.insert(message.to);
                }
                _ => {}
            },
            _ => {}
        }
    }
    Ok(outcome)
}
