//! What the messages of one term have shown a leader of its followers.
//!
//! Between a follower that is plainly healthy and one that is plainly not, a leader may judge either way.

use std::collections::BTreeMap;

use quorate_member::{Input, Timer};
use quorate_raft::{AppendOutcome, Body, LogIndex, NodeId};
use quorate_raft_drills::group_rules::members;

use super::facts::MembershipDrillStep;

/// When the election timer has fired this often, a fault has lasted for two whole timeouts.
const PLAIN_TIMEOUTS: u32 = 3;

#[derive(Default)]
pub(super) struct Followers(BTreeMap<NodeId, Follower>);

#[derive(Clone, Copy, Default)]
pub(super) struct Follower {
    pub(super) acknowledged: LogIndex,
    /// The last round of heartbeats that it has answered.
    pub(super) round: u64,
    has_spoken: bool,
    was_removed: bool,
    /// Whether it was stuck at the last election timeout at which it was a member.
    was_stuck: bool,
    /// Its last answer, or when it became a follower.
    answered_at: Option<u64>,
    timeouts_silent: u32,
    timeouts_behind: u32,
    /// When it last gave any reason for doubt.
    doubted_at: Option<u64>,
    /// When it was last plainly silent.
    failed_at: Option<u64>,
}

impl Followers {
    pub(super) fn of(&self, id: NodeId) -> Follower {
        self.0.get(&id).copied().unwrap_or_default()
    }

    pub(super) fn follow(&mut self, step: &MembershipDrillStep<'_>) {
        let message = step.received_by_raft().filter(|it| it.term == step.after.term);
        if let Some(message) = message {
            self.0.entry(message.from).or_default().has_spoken = true;
        }
        if !step.after.leads {
            return;
        }
        let members = members(&step.after.group);
        // The answers of a removed member do not count if it returns.
        for (_, removed) in self.0.iter_mut().filter(|(id, _)| !members.contains(id)) {
            *removed = Follower {
                doubted_at: removed.doubted_at,
                was_removed: true,
                was_stuck: removed.was_stuck,
                ..Follower::default()
            };
        }
        for id in members {
            let body = message.filter(|it| it.from == id).map(|it| &it.body);
            self.0.entry(id).or_default().follow(step, body);
        }
    }
}

impl Follower {
    pub(super) fn is_plainly_reachable(&self, step: &MembershipDrillStep<'_>) -> bool {
        (self.acknowledged > LogIndex::ZERO || self.round > 0) && !self.is_overdue(step)
    }

    pub(super) fn is_plainly_silent(&self) -> bool {
        self.timeouts_silent >= PLAIN_TIMEOUTS
    }

    /// A leader may notice the end of a fault only at its next election timeout.
    pub(super) fn is_plainly_healthy(&self, step: &MembershipDrillStep<'_>) -> bool {
        let probation = step.config.health_interval_ns + step.config.election_timeout_ns;
        self.is_plainly_reachable(step)
            && self.doubted_at.is_none_or(|at| step.facts.elapsed - at > probation)
    }

    pub(super) fn is_plainly_unhealthy(&self, step: &MembershipDrillStep<'_>) -> bool {
        !self.has_spoken
            || self.is_plainly_silent()
            || self.timeouts_behind >= PLAIN_TIMEOUTS
            || self
                .failed_at
                .is_some_and(|at| step.facts.elapsed - at < step.config.health_interval_ns)
    }

    /// Under load a follower is always behind. Only a whole timeout without progress counts, which
    /// may have begun before its removal.
    fn is_stuck(&self) -> bool {
        self.timeouts_behind + u32::from(self.was_removed) > 1
    }

    fn is_overdue(&self, step: &MembershipDrillStep<'_>) -> bool {
        self.answered_at
            .is_some_and(|at| step.facts.elapsed - at >= step.config.election_timeout_ns)
    }

    fn follow(&mut self, step: &MembershipDrillStep<'_>, message: Option<&Body>) {
        let now = Some(step.facts.elapsed);
        self.answered_at = self.answered_at.or(now);
        if let Some(Input::Timer(Timer::Election)) = step.input {
            self.timeouts_silent += 1;
            self.timeouts_behind += u32::from(self.acknowledged < step.before.commit);
            self.failed_at = if self.is_plainly_silent() { now } else { self.failed_at };
            self.was_stuck = self.is_stuck();
        }
        // The match index of a member that returns begins anew, and so hides its progress since then.
        if self.is_overdue(step) || self.is_stuck() || self.was_removed && self.was_stuck {
            self.doubted_at = now;
        }
        let Some(message) = message else { return };
        self.timeouts_silent = 0;
        match *message {
            Body::AppendReply(AppendOutcome::Accepted { matched })
                if matched > self.acknowledged =>
            {
                self.acknowledged = matched;
                self.timeouts_behind = 0;
            }
            Body::HeartbeatReply { round, .. } => self.round = self.round.max(round),
            _ => return,
        }
        self.answered_at = now;
    }
}
