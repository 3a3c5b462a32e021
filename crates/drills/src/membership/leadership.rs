//! A leader's term as its messages show it: its contacts, and exactly when it holds a read lease.

use std::collections::BTreeMap;

use quorate_drill::Checked;
use quorate_member::{Input, Request, Time, Timer};
use quorate_oracle::follower_contacts::Contacts;
use quorate_oracle::raft_to_spec_messages::to_trace;
use quorate_raft::{Body, NodeId};

use super::step::Step;
use quorate_drill::Drill;
use quorate_raft_drills::group_rules::{is_quorum, members};

const MILLION: u64 = 1_000_000;

#[derive(Default)]
pub(super) struct Leadership {
    pub(super) contacts: Contacts,
    /// When each round of heartbeats began, since the clock was last set back.
    pub(super) begun: BTreeMap<u64, u64>,
    last_round: u64,
    confirmed: u64,
    /// The messages do not show whether earlier rounds were confirmed.
    first_visible_round: u64,
    has_asked_successor: bool,
}

impl Leadership {
    pub(super) fn check(&mut self, step: &Step<'_>, drill: &mut Drill) -> Checked {
        let holds_at = |time| step.member.holds_lease(Time(time));
        if !step.after.leads {
            *self = Leadership::default();
            return step.same("lease-of-follower", holds_at(step.now), false);
        }
        self.check_read(step, drill)?;
        self.follow(step);
        let Some(end) = self.end_of_lease(step) else { return Ok(()) };
        step.same("lease-after-its-end", holds_at(end.max(step.now)), false)?;
        step.same("lease-until-its-end", end <= step.now || holds_at(end - 1), true)
    }

    /// `None` if the messages do not show it.
    fn end_of_lease(&self, step: &Step<'_>) -> Option<u64> {
        if !step.config.raft.lease_reads || self.has_asked_successor {
            return Some(0);
        }
        // A follower's clock may be fast, and the leader's slow.
        let drift = u64::from(step.config.clock_drift_ppm);
        let length = step.config.election_timeout_ns * (MILLION - drift) / (MILLION + drift);
        let end = self.begun.get(&self.confirmed).map_or(0, |begun| begun + length);
        (self.confirmed >= self.first_visible_round).then_some(end)
    }

    /// A read within the lease costs no message, and any other has to wait for a quorum.
    fn check_read(&self, step: &Step<'_>, drill: &mut Drill) -> Checked {
        let Some(Input::Request { token, request: Request::Range(_), .. }) = step.input else {
            return Ok(());
        };
        match self.end_of_lease(step) {
            Some(end) if step.now < end => {
                drill.mark("membership-drill:read-by-lease");
                step.same("heartbeats-despite-lease", step.sends_heartbeats(), false)
            }
            Some(_) if !is_quorum(&step.before.group, &|id| id == step.config.id) => {
                step.same("read-without-lease", step.reply(*token).is_some(), false)
            }
            _ => Ok(()),
        }
    }

    fn follow(&mut self, step: &Step<'_>) {
        let Step { before, after, .. } = step;
        let mut counts_answers = step.sends_heartbeats();
        if let Some(message) = step.received().filter(|it| it.term == after.term) {
            let (traced, detail) = to_trace(message);
            self.contacts.receive(message.from, &traced.body, detail);
            counts_answers |= matches!(message.body, Body::HeartbeatReply { .. })
                && self.contacts.of(message.from).is_member;
        } else if let Some(Input::Timer(Timer::Election)) = step.input {
            self.contacts.check_quorum(before.commit.0, step.elapsed);
        }
        for body in step.sent_bodies() {
            self.has_asked_successor |= *body == Body::TimeoutNow;
            if let Body::Heartbeat { round, .. } = *body {
                self.begun.insert(round, step.now);
                self.last_round = round;
            }
        }
        let members = Vec::from_iter(members(&after.group));
        self.contacts.set_members(&members);
        // Without peers a round has no messages, and during a change either group may count.
        if members == [step.config.id] || (counts_answers && before.group != after.group) {
            self.first_visible_round = self.last_round + 1;
        } else if counts_answers {
            let has =
                |id: NodeId, round| id == step.config.id || self.contacts.of(id).round >= round;
            let mut open = self.confirmed..=self.last_round;
            let confirmed = open.rfind(|round| is_quorum(&after.group, &|id| has(id, *round)));
            self.confirmed = confirmed.unwrap_or(self.confirmed);
        }
    }
}
