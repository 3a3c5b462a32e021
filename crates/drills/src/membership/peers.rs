//! What a member owes its peers: questions and answers about first starts, admission, its own
//! announcement, and prompt acknowledgements.

use std::collections::BTreeSet;

use quorate_drill::Checked;
use quorate_member::{
    Entry, EntryKind, FirstStartMessage, Input, MembersRequest, Output, PeerMessage, Request,
    Standing, Timer,
};
use quorate_raft::{AppendOutcome, Body, LogIndex, Message, NodeId, Term};

use super::step::Step;
use quorate_drill::Drill;
use quorate_raft_drills::group_rules::members;

/// A log that ends here holds nothing that a peer has sent.
const FOUNDING_ENTRY: LogIndex = LogIndex(1);

/// What one process has been told, and has said.
#[derive(Default)]
pub(super) struct Peers {
    /// Those that know of no earlier start of this member.
    cleared_by: BTreeSet<NodeId>,
    /// The new members that have asked this one as the leader of a term.
    welcomed: BTreeSet<(Term, NodeId)>,
    /// The members of all committed groups that it has seen.
    once_committed: BTreeSet<NodeId>,
    announced_at: Option<u64>,
    /// The ends of the appends of this term that have made its log grow, and have no answer yet.
    unacknowledged: BTreeSet<LogIndex>,
}

impl Peers {
    pub(super) fn check(&mut self, step: &Step<'_>, ids: &[NodeId], drill: &mut Drill) -> Checked {
        self.check_first_start(step, drill)?;
        self.check_acknowledgements(step)?;
        let Step { before, after, .. } = step;
        let [old, new] = [before, after].map(|it| (it.leader, it.commit, &it.group));
        if old != new || step.input.is_none() {
            self.check_admission(step, ids)?;
        }
        if before.applied != after.applied {
            let model = step.members_at(after.applied);
            let listed = Vec::from_iter(step.member.cluster_state().members());
            step.same("list-of-members", listed, Vec::from_iter(model.known.values()))?;
            step.same("cluster-version", step.member.cluster_version(), model.version)?;
        } else if let Some(Input::Timer(Timer::Upkeep)) = step.input {
            self.check_announcement(step)?;
        }
        Ok(())
    }

    fn check_first_start(&mut self, step: &Step<'_>, drill: &mut Drill) -> Checked {
        let Some(Input::Peer(message)) = step.input else { return Ok(()) };
        let from = message.from();
        let state = step.before;
        let is_empty = state.last <= FOUNDING_ENTRY;
        let mut due = None;
        let mut has_to_halt = false;
        match FirstStartMessage::of(message) {
            Some(FirstStartMessage::Question) => {
                let is_new = !has_announcement(step, from);
                due = Some(match is_new {
                    true => FirstStartMessage::NeverStarted,
                    false => FirstStartMessage::HasStarted,
                });
                // One early heartbeat makes up for the message that the new member has dropped.
                let hurries = is_new && state.leads && self.welcomed.insert((state.term, from));
                let has_peers = members(&state.group).iter().any(|id| *id != step.config.id);
                step.same("early-heartbeat", step.sends_heartbeats(), hurries && has_peers)?;
            }
            Some(FirstStartMessage::NeverStarted) => self.cleared_by.extend([from]),
            Some(_) if is_empty => {
                drill.mark("membership-drill:told-of-earlier-start");
                has_to_halt = state.leader.is_none_or(|id| !self.cleared_by.contains(&id));
            }
            _ if is_empty && !self.cleared_by.contains(&from) => {
                let has_to_ask = step.received().is_some_and(|it| !is_of_first_election(it, step));
                due = has_to_ask.then_some(FirstStartMessage::Question);
            }
            _ => {}
        }
        if due.is_some() {
            let [old, new] = [state, step.after].map(|it| (it.term, it.vote, it.leader));
            step.same("state-before-the-answer", new, old)?;
        }
        step.same(
            "halt",
            step.outputs.iter().any(|it| matches!(it, Output::Halt(_))),
            has_to_halt,
        )?;
        let sent = step.sent().find_map(|it| Some((FirstStartMessage::of(it)?, it.to())));
        step.same("first-start-message", sent, due.map(|kind| (kind, from)))
    }

    /// An acknowledgement waits for its own write, and for no later one.
    fn check_acknowledgements(&mut self, step: &Step<'_>) -> Checked {
        if step.after.term != step.before.term {
            self.unacknowledged.clear();
        }
        let is_append = step.received().is_some_and(|it| matches!(it.body, Body::Append { .. }));
        if is_append && step.after.last > step.before.last {
            self.unacknowledged.insert(step.after.last);
        }
        for body in step.sent_bodies() {
            if let Body::AppendReply(AppendOutcome::Accepted { matched }) = body {
                self.unacknowledged.remove(matched);
            }
        }
        let mut overdue = self.unacknowledged.range(..=step.member.view().durable_index);
        step.same("overdue-acknowledgement", overdue.next(), None)
    }

    fn check_admission(&mut self, step: &Step<'_>, ids: &[NodeId]) -> Checked {
        let view = step.member.view();
        let first_seen = view.snapshot.index.max(step.before.commit);
        for committed in &step.history[first_seen.0 as usize..=view.commit.0 as usize] {
            self.once_committed.extend(committed.known.keys());
        }
        self.once_committed.extend(step.config.founders.iter().flatten());
        let present = BTreeSet::from_iter(view.membership.since(view.commit).flat_map(members));
        let is_known = |id| present.contains(&id) || self.once_committed.contains(&id);
        // Any stranger may be the leader that this member has yet to hear of.
        let is_open = view.leader.is_none() || !is_known(view.id);
        for &id in ids {
            let due = match (present.contains(&id) || view.leader == Some(id), is_known(id)) {
                (false, true) => Standing::Removed,
                (false, false) if !is_open => Standing::Unknown,
                _ => Standing::Admitted,
            };
            step.same("admission", (id, step.member.admission().of(id)), (id, due))?;
        }
        let removed = BTreeSet::from_iter(step.member.admission().removed());
        step.same("removed-members", removed, &self.once_committed - &present)
    }

    /// A member proposes what the list lacks at its first chance, and then once in each interval.
    fn check_announcement(&mut self, step: &Step<'_>) -> Checked {
        let Step { config, before, .. } = *step;
        let model = step.members_at(before.applied);
        let mut published = model.clone();
        let own = MembersRequest::Publish { id: config.id, attributes: config.attributes.clone() };
        let is_listed = published.execute(&own).is_ok();
        let is_current = published.known == model.known;
        step.same("is-published", step.member.is_published(), is_listed && is_current)?;
        let common = model.known.values().map(|it| it.attributes.version).min().flatten();
        let lacking = match published.known.get(&config.id).map(|it| it.attributes.clone()) {
            Some(attributes) if !is_current => {
                Some(MembersRequest::Publish { id: config.id, attributes })
            }
            Some(_) if before.leads && common > model.version => common.map(MembersRequest::Speak),
            _ => None,
        };
        let is_time = self.announced_at.is_none_or(|at| step.elapsed - at >= config.read_retry_ns);
        let due = lacking.filter(|_| is_time && before.is_caught_up);
        if due.is_some() {
            self.announced_at = Some(step.elapsed);
        }
        let can_propose =
            before.leader.is_some() && before.transfer.is_none() && !before.is_disk_stalled;
        step.same("announcement", proposed(step), due.filter(|_| can_propose))
    }
}

/// Whether a message belongs to an election among empty logs, or comes from its winner.
fn is_of_first_election(message: &Message, step: &Step<'_>) -> bool {
    match message.body {
        Body::PreVote { last_index, .. } | Body::RequestVote { last_index, .. } => {
            last_index <= FOUNDING_ENTRY
        }
        Body::PreVoteReply { granted, .. } | Body::RequestVoteReply { granted } => granted,
        _ => (step.before.term, step.before.vote) == (message.term, Some(message.from)),
    }
}

/// Whether the last thing that the member's log says of a peer is its announcement.
fn has_announcement(step: &Step<'_>, peer: NodeId) -> bool {
    for index in (step.before.applied.0 + 1..=step.before.last.0).rev().map(LogIndex) {
        let Some(entry) = step.member.entry(index) else { break };
        if entry.kind == EntryKind::Change {
            if !members(step.member.view().membership.at(index).1).contains(&peer) {
                return false;
            }
        } else if matches!(about_members(entry), Some(MembersRequest::Publish { id, .. }) if id == peer)
        {
            return true;
        }
    }
    let listed = step.members_at(step.before.applied).known.get(&peer);
    listed.is_some_and(|it| !it.attributes.name.is_empty())
}

/// The request about members that the step has appended, or has sent to the leader.
fn proposed(step: &Step<'_>) -> Option<MembersRequest> {
    let forwarded = step.sent().find_map(|message| {
        let PeerMessage::Propose { term, payload, .. } = message else { return None };
        about_members(&Entry { term: *term, kind: EntryKind::Request, payload: payload.clone() })
    });
    let mut appended = step.before.last.0 + 1..=step.after.last.0;
    forwarded.or_else(|| appended.find_map(|at| about_members(step.member.entry(LogIndex(at))?)))
}

pub(super) fn about_members(entry: &Entry) -> Option<MembersRequest> {
    match entry.request()? {
        Request::Members(request) => Some(request),
        _ => None,
    }
}
