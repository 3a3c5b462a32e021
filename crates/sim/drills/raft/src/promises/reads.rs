//! A quorum or a lease vouches for each read, which waits for no timer (dissertation 6.4).

use std::collections::{BTreeMap, VecDeque};

use quorate_drill_kit::Checked;
use quorate_raft::{Body, Effect, LogIndex, Message, NodeId, RaftEvent, ReadId, Round};

use super::ObservedStep;
use super::link::{Link, has_quorum};

/// The first round after a read confirms it. One more is no harm, but steady load must add no others.
const MAX_ROUNDS: u64 = 2;

#[derive(Clone, Default)]
pub(crate) struct Reads {
    /// The latest round of heartbeats.
    pub(crate) round: u64,
    /// The latest round that served no waiting read, since the leader had committed nothing in its
    /// term, or had no follower.
    blind_round: u64,
    /// The last entry that an earlier leader may have committed.
    inherited: Option<u64>,
    /// The round and the commit index when each read came.
    arrivals: BTreeMap<ReadId, (u64, u64)>,
    waiting: VecDeque<(ReadId, NodeId)>,
    has_begun_transfer: bool,
    has_asked_successor: bool,
}

impl Reads {
    pub(super) fn judge(&mut self, step: &ObservedStep<'_>, links: &[Link]) -> Checked {
        let ObservedStep { node, before, .. } = step;
        self.inherited.get_or_insert(before.end.1.0);
        self.has_begun_transfer |= before.transfer.is_some();
        let request = match (step.event, step.heard) {
            (&RaftEvent::Read(id) | &RaftEvent::LeaseRead { id, .. }, _) => Some((id, node.id)),
            (_, Some((from, &Body::ReadIndex { id }))) => Some((id, from)),
            _ => None,
        };
        let request = request.filter(|it| !self.arrivals.contains_key(&it.0));
        if let Some((id, from)) = request {
            self.arrivals.insert(id, (self.round, before.commit));
            self.waiting.push_back((id, from));
        }
        // Another leader vouches for such an answer.
        let is_relayed = matches!(
            step.event,
            RaftEvent::Message(Message { body: Body::ReadIndexReply { .. }, .. })
        );
        for effect in step.effects {
            match *effect {
                Effect::ReadReady { .. } if is_relayed => {}
                Effect::ReadReady { id, index } => {
                    self.judge_answer(step, links, (id, node.id), index)?
                }
                Effect::ReadDropped { id } if !node.leads() => self.end((id, node.id)),
                Effect::RoundConfirmed(Round { number, .. }) => {
                    let is_true = is_confirmed(step, links, number);
                    ensure!(is_true, "false-lease", "a round counts that no quorum has confirmed");
                }
                Effect::Send { message: Message { to, ref body, .. }, .. } => match *body {
                    Body::ReadIndexReply { id, index } => {
                        self.judge_answer(step, links, (id, to), index)?
                    }
                    Body::ReadIndex { id } => self.end((id, node.id)),
                    Body::Heartbeat { round, .. } => self.note_round(round),
                    Body::TimeoutNow => self.has_asked_successor = true,
                    _ => {}
                },
                _ => {}
            }
        }
        if !node.leads() {
            let is_told = self.waiting.iter().all(|(_, from)| *from != node.id);
            ensure!(is_told, "read-forgotten", "a leader steps down, and leaves a read waiting");
        } else if step.has_committed_in_term() {
            self.judge_waiting(step, links, request)?;
        } else {
            self.blind_round = self.round;
        }
        Ok(())
    }

    fn note_round(&mut self, round: u64) {
        if round > self.round + 1 {
            self.blind_round = round - 1;
        }
        self.round = self.round.max(round);
    }

    fn end(&mut self, read: (ReadId, NodeId)) {
        if let Some(position) = self.waiting.iter().position(|it| *it == read) {
            self.waiting.remove(position);
        }
    }

    fn has_lease(&self, step: &ObservedStep<'_>) -> bool {
        let RaftEvent::LeaseRead { round, .. } = *step.event else { return false };
        let is_confirmed = round.number > 0 && Some(round) <= step.before.confirmed;
        is_confirmed && round.term == step.view.term && !self.has_asked_successor
    }

    fn judge_answer(
        &mut self,
        step: &ObservedStep<'_>,
        links: &[Link],
        read: (ReadId, NodeId),
        index: LogIndex,
    ) -> Checked {
        let is_safe = self.arrivals.get(&read.0).is_some_and(|&(round, commit)| {
            let is_fresh = index.0 >= commit && Some(index.0) >= self.inherited;
            is_fresh && (self.has_lease(step) || is_confirmed(step, links, round + 1))
        });
        ensure!(is_safe, "read-unconfirmed", "a read is answered at {index}, which may be stale");
        self.end(read);
        Ok(())
    }

    fn judge_waiting(
        &self,
        step: &ObservedStep<'_>,
        links: &[Link],
        request: Option<(ReadId, NodeId)>,
    ) -> Checked {
        let ObservedStep { node, view, before, .. } = step;
        let group = node.log.group();
        let has_all = |round| has_quorum(group, links, true, &|it| it.round >= round);
        let confirmer = links.iter().find(|link| link.has_confirmed);
        if let Some(link) = confirmer.filter(|it| node.options.lease_reads && has_all(it.round)) {
            let is_renewed = node.confirmed >= Some(Round { term: view.term, number: link.round });
            ensure!(is_renewed, "lease-not-renewed", "a confirmed round gives no lease");
        }
        let is_known = |from| from == node.id || group.contains(from);
        let Some(&oldest) = self.waiting.iter().find(|it| is_known(it.1)) else { return Ok(()) };
        let is_latest = match *step.event {
            RaftEvent::LeaseRead { round, .. } => Some(round) == before.confirmed,
            _ => false,
        };
        let has_use_of_lease = is_latest && self.has_lease(step) && !self.has_begun_transfer;
        let is_slow = has_use_of_lease && self.waiting.back() == request.as_ref();
        ensure!(!is_slow, "lease-unused", "a read waits although the lease holds");

        // A smaller group may have a quorum at once. That need not be noticed before the next answer.
        let is_first = view.pending_reads <= 1 && request == Some(oldest);
        let is_unblocked = Some(before.commit) <= self.inherited && *before.group == *group;
        if confirmer.is_some() || is_first || is_unblocked {
            let since = self.arrivals[&oldest.0].0.max(self.blind_round);
            let is_late = has_all(self.round.min(since + MAX_ROUNDS));
            ensure!(!is_late, "read-waits", "a read waits although a quorum has answered");
        }
        Ok(())
    }
}

fn is_confirmed(step: &ObservedStep<'_>, links: &[Link], round: u64) -> bool {
    let groups = [&step.before.group, step.node.log.group()];
    groups.iter().any(|group| has_quorum(group, links, true, &|it| it.round >= round))
}

/// A member that does not lead asks its leader, and passes on what that answers.
pub(super) fn judge_forwarding(step: &ObservedStep<'_>) -> Checked {
    let is_served = match (step.event, step.heard) {
        (&RaftEvent::Read(id) | &RaftEvent::LeaseRead { id, .. }, _) => match step.view.leader {
            Some(leader) => step.sends(leader, |body| *body == Body::ReadIndex { id }),
            None => step.effects.contains(&Effect::ReadDropped { id }),
        },
        (_, Some((from, &Body::ReadIndexReply { id, .. }))) if step.view.leader == Some(from) => {
            step.effects
                .iter()
                .any(|it| matches!(it, Effect::ReadReady { id: read, .. } if *read == id))
        }
        _ => true,
    };
    ensure!(is_served, "read-forgotten", "a follower leaves a read waiting");
    Ok(())
}
