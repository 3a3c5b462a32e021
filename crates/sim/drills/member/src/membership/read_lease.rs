//! A read lease ends before another leader can be elected, and lasts for a good part of that time.

use std::collections::BTreeMap;

use quorate_drill_kit::{Checked, Drill};
use quorate_member::{Input, Request, Time};
use quorate_raft::{Body, Configuration};
use quorate_raft_drills::group_rules::is_quorum;

use super::facts::MembershipDrillStep;
use super::followers::Followers;

const MILLION: u128 = 1_000_000;

/// The bounds on a member's lease in one term, by its clock.
#[derive(Default)]
pub(super) struct ReadLease {
    /// When each round of heartbeats began.
    begun: BTreeMap<u64, u64>,
    safe_until: u64,
    owed_until: u64,
    has_begun_transfer: bool,
    /// A successor is elected at once, however late the message arrives.
    has_asked_successor: bool,
}

impl ReadLease {
    /// After the clock was set back, nobody knows how old a round is.
    pub(super) fn forget_rounds(&mut self) {
        *self = ReadLease { begun: BTreeMap::new(), safe_until: 0, owed_until: 0, ..*self };
    }

    pub(super) fn check(
        &mut self,
        step: &MembershipDrillStep<'_>,
        followers: &Followers,
        drill: &mut Drill,
    ) -> Checked {
        let holds_at = |time| step.member.holds_lease(Time(time));
        if !step.after.leads {
            return step.require(!holds_at(step.now), "holds a lease, and does not lead");
        }
        self.follow(step, followers);
        step.require(!holds_at(self.safe_until.max(step.now)), "holds its lease for too long")?;
        step.require(!holds_at(step.now - 1), "holds its lease though its clock goes back")?;
        let is_owed = step.now < self.owed_until;
        step.require(!is_owed || holds_at(self.owed_until), "gives its lease up early")?;
        let Some(Input::Request { token, request: Request::Range(_), .. }) = step.input else {
            return Ok(());
        };
        let is_answered = step.reply(*token).is_some_and(|reply| reply.is_ok());
        if is_owed {
            drill.mark("membership-drill:read-by-lease");
            let asks = step.sent_bodies().any(|body| matches!(body, Body::Heartbeat { .. }));
            return step.require(is_answered || !asks, "does not use its lease for a read");
        }
        let is_alone = is_quorum(&step.before.group, &|id| id == step.config.id);
        step.require(
            !is_answered || is_alone || step.now < self.safe_until,
            "reads without a lease",
        )
    }

    fn follow(&mut self, step: &MembershipDrillStep<'_>, followers: &Followers) {
        let MembershipDrillStep { before, after, config, .. } = step;
        for body in step.sent_bodies() {
            self.has_asked_successor |= *body == Body::TimeoutNow;
            if let Body::Heartbeat { round, .. } = *body {
                self.begun.entry(round).or_insert(step.now);
            }
        }
        self.has_begun_transfer |= after.transfer.is_some();
        if !config.raft.lease_reads || self.has_asked_successor {
            return self.forget_rounds();
        }
        // A follower's clock may be fast, and the leader's slow.
        let drift = u128::from(config.clock_drift_ppm);
        let length = (u128::from(config.election_timeout_ns) * (MILLION - drift))
            .div_ceil(MILLION + drift) as u64;
        let confirms = |group: &Configuration, round| {
            is_quorum(group, &|id| id == config.id || followers.of(id).round >= round)
        };
        // A sole voter needs no round, and during a change either group may count.
        let mut rounds = self.begun.iter().chain([(&u64::MAX, &step.now)]);
        let confirmed =
            rounds.rfind(|it| confirms(&after.group, *it.0) || confirms(&before.group, *it.0));
        self.safe_until = self.safe_until.max(confirmed.map_or(0, |(_, at)| at + length));
        if self.has_begun_transfer || before.group != after.group {
            self.owed_until = 0;
        } else if let Some(message) = step.received_by_raft().filter(|it| it.term == after.term)
            && let Body::HeartbeatReply { round, .. } = message.body
            && after.group.voters.contains(&message.from)
            && confirms(&after.group, round)
            && length >= config.election_timeout_ns / 2
        {
            // This leaves room for any margin of safety.
            self.owed_until = self.begun.get(&round).map_or(0, |at| at + length / 5);
        }
    }
}
