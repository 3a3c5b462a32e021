//! A leader ends no lease while its holder may rely on it, or within its TTL after a permitted renewal
//! has arrived, and each soon afterwards. Its checkpoints keep a successor from extending a lease for
//! long, and from shortening it at all.

use std::collections::BTreeMap;

use quorate_drill_kit::Checked;
use quorate_member::{
    Input, LeaseMessage, LeaseRequest, LeaseResponse, Output, PeerMessage, Request, RequestToken,
    Response, ResponseBody,
};
use quorate_mvcc::{Lease, LeaseCheckpoint, LeaseId, Ttl};
use quorate_raft::{LogIndex, NodeId};

use super::facts::{ClientDrillStep, TICK};
use crate::harness::SECOND;

pub(super) const MAX_LEASES: u64 = 5;
/// No holder can renew during a longer pause, so it must not count. A shorter one may.
const LONG_PAUSE: u64 = 5 * SECOND;
/// How many chances a leader may miss, a tick apart. etcd looks for expired leases each two ticks.
const MAX_CHANCES: u64 = 4;
/// How long a leader may rest after an alarm has refused an expiry. This is etcd's figure.
const MAX_REST: u64 = 3 * SECOND;

#[derive(Default)]
pub(super) struct LeaseTimes {
    /// The time without long pauses.
    clock: u64,
    last_input: u64,
    /// Since when the member leads and has applied an entry of its term.
    leads_since: Option<u64>,
    leases: BTreeMap<LeaseId, Lifetime>,
    renewals: Vec<Renewal>,
    /// Whether a query may still wait here that an earlier leader has answered.
    may_relay: bool,
    /// For each lease, the leader's last own entry about it that it has not applied yet.
    in_flight: BTreeMap<LeaseId, LogIndex>,
    /// The leader's next chance to propose comes once it has reached this time and this entry.
    next_chance: (u64, LogIndex),
    /// The time and the applied entry of the last step in which no long write kept renewals waiting.
    last_served: (u64, LogIndex),
}

/// A renewal that may still wait at this member.
struct Renewal {
    asker: Asker,
    id: LeaseId,
    arrived_at: u64,
}

#[derive(PartialEq)]
enum Asker {
    Client(RequestToken),
    Peer(NodeId, u64),
}

#[derive(Default)]
struct Lifetime {
    /// The bounds on the last moment at which the lease lives.
    earliest: u64,
    latest: u64,
    /// The end of the TTL after the last renewal that arrived, whether or not it was answered.
    saved_until: u64,
    /// What was committed while the lease certainly lived. A renewal may wait for that.
    committed_alive: LogIndex,
    checkpointed_at: Option<u64>,
    /// The chances at which an expiry, or a checkpoint, was due.
    missed_expiries: u64,
    missed_checkpoints: u64,
}

impl LeaseTimes {
    pub(super) fn check(&mut self, step: &ClientDrillStep<'_>) -> Checked {
        let gap = step.now - std::mem::replace(&mut self.last_input, step.now);
        self.clock += if gap < LONG_PAUSE { gap } else { 0 };
        if (TICK + 1..LONG_PAUSE).contains(&gap) {
            self.leases.values_mut().for_each(|it| it.latest = it.latest.saturating_add(gap));
        }
        self.may_relay = self.leads_since.is_none() || self.may_relay && step.before.waiting > 0;
        if !step.continues_long_write() {
            self.last_served = (self.clock, step.after.applied);
        }
        self.follow_leases(step);
        self.follow_renewals(step);
        self.check_entries(step)?;
        step.record.outputs.iter().try_for_each(|output| self.check_answer(output, step))?;
        self.check_not_late(step)
    }

    /// The last moment of each lease at which an expiry would be too early.
    pub(super) fn last_moments(&self) -> impl Iterator<Item = u64> {
        self.leases
            .values()
            .map(|it| (it.earliest - 1).saturating_add(self.last_input - self.clock))
    }

    fn follow_leases(&mut self, step: &ClientDrillStep<'_>) {
        if !step.after.leads
            || step.member.view().log.term(step.after.applied) != Some(step.after.term)
        {
            self.leads_since = None;
            self.leases.clear();
            return self.in_flight.clear();
        }
        self.in_flight.retain(|_, index| *index > step.after.applied);
        for entry in step.applied() {
            let Request::Lease(LeaseRequest::Revoke(revoke)) = &entry.request else { continue };
            if entry.outcome.is_ok() {
                self.leases.remove(&revoke.id);
            } else if let (Some(it), None) = (self.leases.get_mut(&revoke.id), entry.asked) {
                it.latest = it.latest.max(self.clock + MAX_REST);
            }
        }
        // A new leader may give holders an election timeout to find it, as in etcd.
        let grace = if self.leads_since.is_none() { step.config.election_timeout_ns } else { 0 };
        self.leads_since.get_or_insert(self.clock);
        for (id, lease) in step.member.store().leases().after(None) {
            let lifetime = self.leases.entry(id).or_insert_with(|| Lifetime {
                earliest: self.clock + stretched(replicated(lease), step),
                latest: latest_end(self.clock + grace, replicated(lease), step),
                ..Lifetime::default()
            });
            if self.clock <= lifetime.earliest {
                lifetime.committed_alive = step.after.commit;
            }
        }
    }

    /// A renewal counts from some moment between its arrival and its answer.
    fn follow_renewals(&mut self, step: &ClientDrillStep<'_>) {
        let arrived_at = self.clock;
        match step.input {
            Some(&Input::Request {
                token,
                request: Request::Lease(LeaseRequest::KeepAlive(id)),
                ref credential,
            }) => {
                if !step.replies().any(|(to, result)| *to == token && result.is_err()) {
                    self.note_arrival(id, credential.as_deref(), step);
                }
                self.renewals.push(Renewal { asker: Asker::Client(token), id, arrived_at });
            }
            Some(&Input::Peer(PeerMessage::Lease {
                from,
                question,
                message: LeaseMessage::Ask { id, renews: true, .. },
                ..
            })) => {
                self.note_arrival(id, None, step);
                self.renewals.push(Renewal { asker: Asker::Peer(from, question), id, arrived_at });
            }
            Some(&Input::Peer(PeerMessage::Lease {
                from,
                question,
                message: LeaseMessage::Extend { ref ids, .. },
                ..
            })) => {
                for &id in ids {
                    self.note_arrival(id, None, step);
                    self.renewals.push(Renewal {
                        asker: Asker::Peer(from, question),
                        id,
                        arrived_at,
                    });
                }
            }
            _ => {}
        }
        // A peer gets no answer if its query times out.
        let lag = step.now - self.clock;
        self.renewals
            .retain(|it| !step.is_well_past(it.arrived_at + lag, step.config.request_timeout_ns));
        for Renewal { id, .. } in &self.renewals {
            if let Some((it, lease)) =
                self.leases.get_mut(id).zip(step.member.store().leases().get(*id))
            {
                it.latest = it.latest.max(latest_end(self.clock, lease.ttl.0 * SECOND, step));
            }
        }
    }

    /// A renewal saves its lease if the applied state permits it.
    fn note_arrival(&mut self, id: LeaseId, credential: Option<&str>, step: &ClientDrillStep<'_>) {
        let renewal = Request::Lease(LeaseRequest::KeepAlive(id));
        if step.before.leads
            && step.before.is_caught_up
            && step.facts.log.admit(step.before.applied, credential, &renewal).is_ok()
            && let Some(lease) = step.member.store().leases().get(id)
            && let Some(lifetime) = self.leases.get_mut(&id)
        {
            lifetime.saved_until = self.clock + lease.ttl.0 * SECOND;
        }
    }

    fn check_entries(&mut self, step: &ClientDrillStep<'_>) -> Checked {
        if !step.before.leads || !step.after.leads {
            return Ok(());
        }
        for index in step.appended() {
            match step.member.entry(index).and_then(|entry| entry.request()) {
                Some(Request::Lease(LeaseRequest::Revoke(expiry))) if expiry.grant.is_some() => {
                    self.in_flight.insert(expiry.id, index);
                    self.check_expiry(expiry.id, step)?;
                }
                Some(Request::Lease(LeaseRequest::Checkpoint(checkpoint))) => {
                    for noted in checkpoint.leases() {
                        self.in_flight.insert(noted.id, index);
                        self.check_checkpoint(noted, step)?;
                    }
                }
                _ => {}
            }
        }
        Ok(())
    }

    /// Renewals wait behind committed entries and long writes, and must not come too late for that.
    fn check_expiry(&self, id: LeaseId, step: &ClientDrillStep<'_>) -> Checked {
        let (time, entry) = self.last_served;
        let is_over = self
            .leases
            .get(&id)
            .is_some_and(|lifetime| time >= lifetime.earliest && entry >= lifetime.committed_alive);
        step.require(is_over, "early-expiry", || self.describe("ends a lease too early", id))?;
        let is_saved = self.leases.get(&id).is_some_and(|it| self.clock < it.saved_until);
        step.require(!is_saved, "renewal-in-vain", || {
            self.describe("ends a lease whose renewal has arrived in time", id)
        })?;
        step.require(self.in_flight.len() <= step.config.max_ending_leases, "mass-expiry", || {
            "ends more leases at once than its limit allows".to_owned()
        })
    }

    fn check_checkpoint(&mut self, noted: &LeaseCheckpoint, step: &ClientDrillStep<'_>) -> Checked {
        let Some(remaining) = noted.remaining else { return Ok(()) };
        let lease = step.member.store().leases().get(noted.id).expect("a checkpoint is of a lease");
        let lifetime = self.leases.get_mut(&noted.id).expect("only a settled leader checkpoints");
        let end = |left| self.clock.saturating_add(stretched(left, step));
        let is_right = end(remaining.0 * SECOND) >= lifetime.earliest
            && self.clock + remaining.0.saturating_sub(1) * SECOND <= lifetime.latest;
        // Each checkpoint costs the next renewal an entry, so it has to gain something.
        let min_gain = step.config.lease_checkpoint_ns / 2;
        let last = lifetime.checkpointed_at.replace(self.clock);
        let is_useful = end(replicated(lease)).saturating_sub(lifetime.earliest) >= min_gain
            && last.is_none_or(|last| self.clock - last >= min_gain);
        lifetime.missed_checkpoints = 0;
        step.require(is_right, "wrong-checkpoint", || {
            self.describe(
                &format!("wrongly notes that a lease has {} s left", remaining.0),
                noted.id,
            )
        })?;
        step.require(is_useful, "needless-checkpoint", || {
            self.describe("checkpoints a lease that has hardly aged", noted.id)
        })
    }

    fn check_answer(&mut self, output: &Output, step: &ClientDrillStep<'_>) -> Checked {
        let (asker, is_renewed) = match output {
            Output::Reply {
                result:
                    Ok(Response {
                        body: ResponseBody::Lease(LeaseResponse::TimeToLive { id, remaining, .. }),
                        ..
                    }),
                ..
            } => {
                return self.check_time_left(*id, (!self.may_relay).then_some(*remaining), step);
            }
            Output::Reply { token, result } => (Asker::Client(*token), result.is_ok()),
            Output::Send(PeerMessage::Lease {
                to,
                question,
                message: LeaseMessage::Tell { state, .. },
                ..
            }) => (Asker::Peer(*to, *question), state.is_some()),
            _ => return Ok(()),
        };
        let renewal = self.renewals.extract_if(.., |it| it.asker == asker).next();
        if let Some(Renewal { id, arrived_at, .. }) = renewal.filter(|_| is_renewed)
            && (!self.may_relay || matches!(asker, Asker::Peer(..)))
            && let Some((it, lease)) =
                self.leases.get_mut(&id).zip(step.member.store().leases().get(id))
        {
            it.earliest = it.earliest.max(arrived_at + stretched(lease.ttl.0 * SECOND, step));
            let is_durable = lease.remaining.is_none() && !self.in_flight.contains_key(&id);
            return step.require(is_durable, "renewal-undecided", || {
                self.describe("confirms a renewal that a successor would not honour", id)
            });
        }
        Ok(())
    }

    /// The time may be rounded either way, and may leave out the margin for the clocks' drift.
    fn check_time_left(
        &self,
        id: LeaseId,
        said: Option<Ttl>,
        step: &ClientDrillStep<'_>,
    ) -> Checked {
        let Some((lifetime, Ttl(said))) = self.leases.get(&id).zip(said) else { return Ok(()) };
        let is_right = latest_end(self.clock, (said + 1) * SECOND, step) >= lifetime.earliest
            && said <= lifetime.latest.saturating_sub(self.clock) / SECOND + 1;
        step.require(is_right, "time-left", || {
            self.describe(&format!("wrongly says that a lease has {said} s left"), id)
        })
    }

    /// A leader has a chance whenever it has applied what was committed at the last one. So one that
    /// a steady load always keeps behind has to end its leases too.
    fn check_not_late(&mut self, step: &ClientDrillStep<'_>) -> Checked {
        let Some(since) = self.leads_since else { return Ok(()) };
        let (time, entry) = self.next_chance;
        let is_busy = step.after.is_in_long_write
            || step.after.transfer.is_some()
            || self.in_flight.len() >= step.config.max_ending_leases;
        if is_busy || self.clock < time || step.after.applied < entry {
            return Ok(());
        }
        self.next_chance = (self.clock + TICK, step.after.commit);
        // A leader needs this many ticks to look at all leases.
        let round = MAX_LEASES.div_ceil(step.config.leases_a_step as u64);
        let interval = step.config.lease_checkpoint_ns;
        for (id, lease) in step.member.store().leases().after(None) {
            self.check_time_left(id, step.member.lease_time_left(id), step)?;
            let Some(it) = self.leases.get_mut(&id).filter(|_| !self.in_flight.contains_key(&id))
            else {
                continue;
            };
            let is_over = self.clock > it.latest.max(since + round * TICK);
            // etcd leaves out the checkpoint of a lease that ends within the interval.
            let is_stale = it.earliest.saturating_sub(self.clock) > interval
                && (self.clock + replicated(lease)).saturating_sub(it.latest) > interval;
            it.missed_expiries = if is_over { it.missed_expiries + 1 } else { 0 };
            it.missed_checkpoints = if is_stale { it.missed_checkpoints + 1 } else { 0 };
            let is_ended = it.missed_expiries <= MAX_CHANCES;
            let is_noted = it.missed_checkpoints <= interval / TICK + round + MAX_CHANCES;
            step.require(is_ended, "late-expiry", || {
                self.describe("does not end an expired lease", id)
            })?;
            step.require(is_noted, "late-checkpoint", || {
                self.describe("does not checkpoint a lease", id)
            })?;
        }
        Ok(())
    }

    fn describe(&self, mistake: &str, id: LeaseId) -> String {
        let Some(lifetime) = self.leases.get(&id) else { return mistake.to_owned() };
        let left = |end| (i128::from(end) - i128::from(self.clock)) / 1_000_000;
        let id = LeaseId::to_wire(Some(id));
        format!(
            "{mistake}\nlease {id} has {} to {} ms left",
            left(lifetime.earliest),
            left(lifetime.latest)
        )
    }
}

/// The time that the log gives a lease under a new leader.
fn replicated(lease: &Lease) -> u64 {
    lease.remaining.unwrap_or(lease.ttl).0 * SECOND
}

/// How much a leader's fast clock advances while a duration passes on a holder's slow one.
fn stretched(duration: u64, step: &ClientDrillStep<'_>) -> u64 {
    let drift = u128::from(step.config.clock_drift_ppm);
    (u128::from(duration) * (1_000_000 + drift) / (1_000_000 - drift))
        .try_into()
        .unwrap_or(u64::MAX)
}

/// A leader may take twice the margin that the clocks' drift needs.
fn latest_end(from: u64, duration: u64, step: &ClientDrillStep<'_>) -> u64 {
    from.saturating_add(stretched(stretched(duration, step), step))
}
