//! Promises about heartbeats, replication, commits, applying entries, and snapshots.

use std::collections::BTreeMap;

use quorate_member::{Input, Member, PeerMessage, StoreMessage, Timer};
use quorate_oracle::consensus::quorum::Group;
use quorate_raft::{AppendOutcome, Body, LogIndex, Message, NodeId, Progress, ProgressState, Role};

use super::bounds_table::Promise;
use super::clock::{Clock, Instant};
use super::expected_messages::{Messages, takes_messages};
use crate::schedule::MessageKind as Kind;

/// A leader may let a follower answer this many heartbeats before it takes an append for lost.
const SPARE_HEARTBEATS: usize = 2;
/// The window is an upper limit. A leader that uses one part in so many may keep the rest in
/// reserve, or wait for a fuller message.
const WINDOW_PARTS: usize = 4;

#[derive(Debug, Default)]
pub(super) struct Replication {
    /// When the member last sent a heartbeat, or got its first follower.
    heartbeat: Option<Instant>,
    /// Its commit index after the last step, or the higher one that its leader has just sent.
    commit: LogIndex,
    /// Its applied index, and since when the next entry could be applied.
    backlog: Option<(LogIndex, Instant)>,
    /// When each peer was last sent a snapshot, or asked for a part of one.
    snapshots: BTreeMap<NodeId, Instant>,
    /// How many more heartbeats each follower that lacks entries may answer without getting any.
    spare_heartbeats: BTreeMap<NodeId, usize>,
    /// When the member asked for a chunk that has not come.
    fetch: Option<Instant>,
}

impl Replication {
    pub(super) fn note_message(
        &mut self,
        &Message { from, term, ref body, .. }: &Message,
        member: &Member,
        messages: &mut Messages,
    ) {
        let view = member.view();
        let last = view.log.last_index();
        let follower = || view.progress.iter().find(|peer| peer.id == from && term == view.term);
        match *body {
            Body::Snapshot(_) => self.fetch = None,
            _ if !takes_messages(member) => {}
            // A deposed leader learns the term from the answer to its next heartbeat.
            Body::Append { .. } if term < view.term => {}
            Body::Append { .. } => messages.expect(from, Kind::AppendReply),
            Body::Heartbeat { commit, .. } | Body::Commit { commit } => {
                if matches!(body, Body::Heartbeat { .. }) {
                    messages.expect(from, Kind::HeartbeatReply);
                }
                // A starting member may have other entries than those that it has acknowledged.
                let knows_its_log = member.is_caught_up() || view.log.last_term() == term;
                if term >= view.term && commit <= last && !view.abstains && knows_its_log {
                    self.commit = self.commit.max(commit);
                }
            }
            Body::HeartbeatReply { round } => {
                let waits = |peer: &&Progress| peer.matched < last && round > peer.confirmed_round;
                if let Some(peer) = follower().filter(waits) {
                    self.note_waiting(peer, messages);
                }
            }
            Body::AppendReply(AppendOutcome::Rejected { previous_index, .. }) => {
                let probed = follower().filter(|peer| peer.next == previous_index.next());
                if probed.is_some_and(|peer| matches!(peer.state, ProgressState::Probe { .. })) {
                    messages.expect(from, Kind::Append);
                }
            }
            _ => {}
        }
    }

    /// Notes that a follower that lacks entries has answered another heartbeat.
    fn note_waiting(&mut self, peer: &Progress, messages: &mut Messages) {
        let in_flight = match &peer.state {
            ProgressState::Snapshot { .. } => return,
            ProgressState::Probe { .. } => 0,
            ProgressState::Replicate { inflight } => inflight.len(),
        };
        // A leader may give up its unanswered appends one by one, so as not to flood a slow link.
        match self.spare_heartbeats.entry(peer.id).or_insert(SPARE_HEARTBEATS + in_flight) {
            0 => messages.expect(peer.id, Kind::Append),
            spare => *spare -= 1,
        }
    }

    pub(super) fn note_input(&mut self, input: &Input, now: Instant) {
        let Input::Peer(PeerMessage::Store { from, message, .. }) = input else { return };
        match message {
            StoreMessage::Fetch { .. } | StoreMessage::WantSnapshot { .. } => {
                self.snapshots.insert(*from, now);
            }
            StoreMessage::Chunk { .. } | StoreMessage::Offer { .. } => self.fetch = None,
            _ => {}
        }
    }

    pub(super) fn note_sent(&mut self, message: &PeerMessage, now: Instant) {
        match message {
            PeerMessage::Raft { message, .. } => match message.body {
                Body::Heartbeat { .. } => self.heartbeat = Some(now),
                Body::Append { .. } => drop(self.spare_heartbeats.remove(&message.to)),
                Body::Snapshot(_) => {
                    self.spare_heartbeats.remove(&message.to);
                    self.snapshots.insert(message.to, now);
                }
                _ => {}
            },
            PeerMessage::Store { message: StoreMessage::Fetch { .. }, .. } => {
                self.fetch = Some(now)
            }
            _ => {}
        }
    }

    pub(super) fn check(
        &mut self,
        member: &Member,
        timer: Option<Timer>,
        blocked_at: Instant,
        clock: &mut Clock,
        messages: &mut Messages,
    ) {
        let (view, applied) = (member.view(), member.applied());
        if let Some((_, since)) = self.backlog {
            clock.check_not_late(Promise::Apply, since.max(blocked_at));
        }
        let waiting = self.backlog.take().filter(|(index, _)| *index == applied);
        if applied < view.commit.min(view.durable_index) {
            self.backlog = waiting.or(Some((applied, clock.now)));
        }
        let (before, last) = (std::mem::replace(&mut self.commit, view.commit), view.durable_index);
        let has_all =
            |id| id == view.id || view.progress.iter().any(|it| (it.id, it.matched) == (id, last));
        let may_commit = view.role == Role::Leader && view.commit < last && !messages.is_writing;
        if view.commit < before
            || may_commit && Group::of(view.configuration).has_quorum_where(has_all)
        {
            clock.report(Promise::Commit, "late");
        }
        if view.progress.is_empty() {
            self.heartbeat = None;
            return;
        }
        clock.check_not_late(Promise::Heartbeat, *self.heartbeat.get_or_insert(clock.now));
        if timer == Some(Timer::Heartbeat) {
            view.progress.iter().for_each(|peer| messages.expect(peer.id, Kind::Heartbeat));
        }
        if view.commit > before {
            let concerned = view.progress.iter().filter(|peer| peer.matched > before);
            concerned.for_each(|peer| messages.expect(peer.id, Kind::Commit));
        }
    }

    pub(super) fn check_followers(&self, member: &Member, clock: &mut Clock) {
        let view = member.view();
        for peer in view.progress {
            let limits = &clock.settings.config.raft;
            let has_ample_room = match &peer.state {
                ProgressState::Probe { waiting } => !waiting,
                ProgressState::Replicate { inflight } => {
                    inflight.is_empty()
                        || (inflight.len() < limits.max_inflight_messages / WINDOW_PARTS
                            && inflight.bytes() < limits.max_inflight_bytes / WINDOW_PARTS as u64)
                }
                ProgressState::Snapshot { .. } => {
                    let since = self.snapshots.get(&peer.id).copied().unwrap_or_default();
                    clock.check_not_late(Promise::ResendSnapshot, since);
                    false
                }
            };
            if has_ample_room && peer.next <= view.log.last_index() {
                clock.report(Promise::Replicate, "late");
            }
        }
    }

    pub(super) fn check_snapshots(&self, member: &Member, is_blocked: bool, clock: &mut Clock) {
        if member.has_pending_work() {
            return;
        }
        if let Some(since) = self.fetch.filter(|_| member.is_receiving_snapshot()) {
            clock.check_not_late(Promise::RefetchChunk, since);
        }
        // A member that started from an older snapshot takes none until it has passed the damaged
        // one.
        let entries = member.applied().0.saturating_sub(member.view().snapshot.index.0);
        let count = clock.settings.config.snapshot_every;
        // The count limits memory and the time of a restart, so a few more entries do no harm.
        if entries > count.saturating_add(count / 4) && member.is_caught_up() && !is_blocked {
            clock.report(Promise::TakeSnapshot, "late");
        }
    }
}
