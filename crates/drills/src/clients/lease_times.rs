//! When a leader may and must end or checkpoint each lease, derived from its inputs and outputs.
//!
//! A renewal counts from some moment between its arrival and its answer. So a lease's end is known
//! as an interval, which is a single point while no renewal waits.

use std::collections::BTreeMap;

use quorate_drill::Checked;
use quorate_member::{
    Input, LeaseMessage, LeaseRequest, LeaseResponse, Member, Output, PeerMessage, Request,
    RequestToken, Response, ResponseBody, Timer,
};
use quorate_mvcc::{Lease, LeaseCheckpoint, LeaseId, Ttl};
use quorate_raft::{LogIndex, NodeId};

use super::step::Step;
use crate::member_harness::{SECOND, is_in_state};

/// The drill's leases have the ids from 1 to this.
pub(super) const LEASES: u64 = 5;
/// The interval of the members' periodic tasks.
pub(super) const TICK: u64 = SECOND / 4;
const MILLION: u64 = 1_000_000;

#[derive(Default)]
pub(super) struct LeaseTimes {
    /// The time without the gaps of more than a second, in which the member was paused.
    clock: u64,
    last_input: u64,
    renewals: Vec<Renewal>,
    /// The ticks since the member leads and has applied an entry of its term.
    ticks_led: Option<u64>,
    leases: BTreeMap<LeaseId, Lifetime>,
    /// The leader's own entries about leases that it has not applied yet.
    in_flight: Vec<(LogIndex, LeaseId)>,
    /// What was committed when the member last worked on a long write.
    behind_long_write: LogIndex,
}

/// A renewal that may still wait at this member.
struct Renewal {
    asker: Asker,
    id: LeaseId,
    deadline: u64,
    /// Whether the member has led since it arrived, so that no other one can have served it.
    is_served_here: bool,
}

#[derive(PartialEq)]
enum Asker {
    Client(RequestToken),
    Peer(NodeId, u64),
}

#[derive(Debug, Default)]
struct Lifetime {
    /// The bounds on the last moment at which the lease lives.
    earliest: u64,
    latest: u64,
    is_inherited: bool,
    /// What was committed while the lease certainly lived. A renewal may wait for that.
    committed_alive: LogIndex,
    /// How often since `latest` the member has applied all that was committed, and the next such entry.
    caught_up: Option<(u32, LogIndex)>,
    revoked_at: Option<u64>,
    checkpointed_at: Option<u64>,
    /// The ticks at which a checkpoint was due, and there was room for it.
    ticks_stale: u64,
}

impl LeaseTimes {
    pub(super) fn check(&mut self, step: &Step<'_>) -> Checked {
        let gap = step.now - std::mem::replace(&mut self.last_input, step.now);
        if gap <= SECOND {
            self.clock += gap;
        } else {
            self.leases.values_mut().for_each(|lifetime| lifetime.ticks_stale = 0);
        }
        self.follow_leases(step);
        self.note_renewals(step);
        self.check_outputs(step)?;
        for (id, lease) in step.member.store().leases().after(None) {
            self.check_time_left(id, step.member.lease_time_left(id), step)?;
            self.check_not_late(id, lease, step)?;
        }
        if step.began_with(Timer::Housekeeping) {
            self.renewals.retain(|renewal| renewal.deadline > step.now);
        }
        check_transient_state(step)
    }

    fn follow_leases(&mut self, step: &Step<'_>) {
        let leadership = step.after.leadership;
        if step.before.is_in_long_write || step.after.is_in_long_write {
            self.behind_long_write = step.after.commit;
        }
        if !leadership.leads
            || step.member.view().log.term(step.after.applied) != Some(leadership.term)
        {
            self.ticks_led = None;
            self.leases.clear();
            self.in_flight.clear();
            self.renewals.iter_mut().for_each(|renewal| renewal.is_served_here = false);
            return;
        }
        self.in_flight.retain(|(index, _)| *index > step.after.applied);
        for entry in step.applied() {
            let Request::Lease(LeaseRequest::Revoke(revoke)) = &entry.request else { continue };
            if entry.outcome.is_ok() {
                self.leases.remove(&revoke.id);
            } else if entry.asked.is_none()
                && let Some(lifetime) = self.leases.get_mut(&revoke.id)
            {
                lifetime.note_refused_expiry(self.clock);
            }
        }
        let is_inherited = self.ticks_led.is_none();
        for (id, lease) in step.member.store().leases().after(None) {
            self.leases.entry(id).or_insert_with(|| {
                let end = self.clock + stretched(lease.remaining.unwrap_or(lease.ttl), step);
                Lifetime { earliest: end, latest: end, is_inherited, ..Lifetime::default() }
            });
        }
        let tick = u64::from(step.began_with(Timer::Upkeep));
        self.ticks_led = Some(self.ticks_led.map_or(0, |ticks| ticks + tick));
    }

    fn note_renewals(&mut self, step: &Step<'_>) {
        let arrived = match step.input {
            Some(&Input::Request {
                token,
                request: Request::Lease(LeaseRequest::KeepAlive(id)),
                ..
            }) => Some((Asker::Client(token), id)),
            Some(&Input::Peer(PeerMessage::Lease {
                from,
                question,
                message: LeaseMessage::Ask { id, renews: true },
                ..
            })) => Some((Asker::Peer(from, question), id)),
            _ => None,
        };
        if let Some((asker, id)) = arrived {
            let deadline = step.now + step.config.request_timeout_ns;
            self.renewals.push(Renewal {
                asker,
                id,
                deadline,
                is_served_here: self.ticks_led.is_some(),
            });
        }
        for Renewal { id, .. } in &self.renewals {
            if let Some((lifetime, lease)) =
                self.leases.get_mut(id).zip(step.member.store().leases().get(*id))
            {
                lifetime.latest = self.clock + stretched(lease.ttl, step);
            }
        }
    }

    fn check_outputs(&mut self, step: &Step<'_>) -> Checked {
        let appended = (step.before.last_index.0 + 1..=step.after.last_index.0).map(LogIndex);
        for index in
            appended.filter(|_| step.before.leadership.leads && step.after.leadership.leads)
        {
            match lease_request_at(step.member, index) {
                Some(LeaseRequest::Revoke(expiry)) if expiry.grant.is_some() => {
                    self.check_expiry(expiry.id, step)?;
                    self.in_flight.push((index, expiry.id));
                }
                Some(LeaseRequest::Checkpoint(checkpoint)) => {
                    for noted in checkpoint.leases() {
                        self.check_checkpoint(noted, step)?;
                        self.in_flight.push((index, noted.id));
                    }
                }
                _ => {}
            }
        }
        step.outputs.iter().try_for_each(|output| self.check_answer(output, step))
    }

    fn check_answer(&mut self, output: &Output, step: &Step<'_>) -> Checked {
        // An older answer may be that of an earlier leader.
        let has_led_long = self.ticks_led > Some(step.config.request_timeout_ns / TICK + 2);
        if let Output::Reply { result: Ok(Response { body, .. }), .. } = output
            && let ResponseBody::Lease(LeaseResponse::TimeToLive { id, remaining, .. }) = body
            && has_led_long
            && !self.is_being_renewed(*id)
        {
            return self.check_time_left(*id, Some(*remaining), step);
        }
        let (asker, is_renewed) = match output {
            Output::Reply { token, result } => (Asker::Client(*token), result.is_ok()),
            Output::Send(PeerMessage::Lease {
                to,
                question,
                message: LeaseMessage::Tell { state, .. },
                ..
            }) => (Asker::Peer(*to, *question), state.is_some()),
            _ => return Ok(()),
        };
        let Some(position) = self.renewals.iter().position(|it| it.asker == asker) else {
            return Ok(());
        };
        let Renewal { id, is_served_here, .. } = self.renewals.remove(position);
        let Some(lifetime) = self.leases.get_mut(&id).filter(|_| is_renewed && is_served_here)
        else {
            return Ok(());
        };
        lifetime.earliest = lifetime.latest;
        let is_whole =
            step.member.store().leases().get(id).is_some_and(|it| it.remaining.is_none());
        step.require(is_whole && !self.is_in_flight(id), "renewal-undecided", || {
            format!("confirms a renewal of {id:?}, though a successor could end the lease sooner")
        })
    }

    fn check_expiry(&mut self, id: LeaseId, step: &Step<'_>) -> Checked {
        let has_room = self.in_flight.len() < step.config.max_ending_leases;
        let writes_on = step.began_with(Timer::Compaction)
            && step.before.is_in_long_write
            && step.after.applied < step.after.commit;
        let clock = self.clock;
        let is_due = self.leases.get_mut(&id).is_some_and(|lifetime| {
            // Only a renewal that has come too late gives a lease a second end.
            let is_first = lifetime
                .revoked_at
                .replace(clock)
                .is_none_or(|at| at < lifetime.latest && at < clock);
            is_first && clock > lifetime.earliest && step.after.applied >= lifetime.committed_alive
        });
        step.require(is_due && has_room && !writes_on, "early-expiry", || {
            self.describe("revokes", id)
        })
    }

    fn check_checkpoint(&mut self, noted: &LeaseCheckpoint, step: &Step<'_>) -> Checked {
        let id = noted.id;
        let lease = step.member.store().leases().get(id).expect("a checkpoint is of a lease");
        let Some(remaining) = noted.remaining else {
            let is_needed =
                lease.remaining.is_some() && self.is_being_renewed(id) && !self.is_in_flight(id);
            return step.require(is_needed, "needless-clearing", || {
                self.describe("clears the checkpoint of", id)
            });
        };
        let interval = step.config.lease_checkpoint_ns;
        let clock = self.clock;
        let seconds = |end: u64| end.saturating_sub(clock).div_ceil(SECOND);
        let is_right = self.leases.get_mut(&id).is_some_and(|lifetime| {
            lifetime.ticks_stale = 0;
            lifetime.checkpointed_at.replace(clock).is_none_or(|last| clock >= last + interval)
                && extension(lease, lifetime.earliest, clock, step) >= interval
                && (seconds(lifetime.earliest).max(1)..=seconds(lifetime.latest + 1))
                    .contains(&remaining.0)
        });
        let has_room = self.in_flight.len() < step.config.max_ending_leases;
        step.require(is_right && has_room, "wrong-checkpoint", || {
            self.describe(&format!("notes {remaining:?} for"), id)
        })
    }

    fn check_time_left(&self, id: LeaseId, said: Option<Ttl>, step: &Step<'_>) -> Checked {
        let Some(lease) = step.member.store().leases().get(id) else { return Ok(()) };
        let left = |end: u64| Ttl(end.saturating_sub(self.clock) / SECOND).min(lease.ttl);
        let is_right = match self.leases.get(&id) {
            Some(it) => {
                said.is_some_and(|said| (left(it.earliest)..=left(it.latest + 1)).contains(&said))
            }
            None => said.is_none(),
        };
        step.require(is_right, "time-left", || self.describe(&format!("has {said:?} left for"), id))
    }

    fn check_not_late(&mut self, id: LeaseId, lease: &Lease, step: &Step<'_>) -> Checked {
        let Some(lifetime) = self.leases.get_mut(&id) else { return Ok(()) };
        let config = step.config;
        let may_propose = !step.after.leadership.hands_over;
        let rank = LeaseId::to_wire(Some(id)).unsigned_abs();
        let is_adopted = !lifetime.is_inherited
            || self.ticks_led >= Some(rank.div_ceil(config.leases_a_step as u64));
        let is_late = lifetime.is_overdue(self.clock, step)
            && is_adopted
            && may_propose
            && self.in_flight.len() < config.max_ending_leases
            && step.after.applied >= self.behind_long_write;
        let is_stale = may_propose
            && self.clock < lifetime.earliest
            && extension(lease, lifetime.latest, self.clock, step) >= config.lease_checkpoint_ns;
        let tick = u64::from(step.began_with(Timer::Upkeep) && self.in_flight.is_empty());
        lifetime.ticks_stale = if is_stale { lifetime.ticks_stale + tick } else { 0 };
        // One round of checkpoints has to end, and after the interval the next has to get here.
        let round = LEASES.div_ceil(config.leases_a_step as u64) + 2;
        let is_in_time = lifetime.ticks_stale <= config.lease_checkpoint_ns / TICK + round;
        step.require(is_in_time, "late-checkpoint", || self.describe("does not checkpoint", id))?;
        step.require(!is_late, "late-expiry", || self.describe("does not revoke", id))
    }

    fn is_in_flight(&self, id: LeaseId) -> bool {
        self.in_flight.iter().any(|(_, of)| *of == id)
    }

    fn is_being_renewed(&self, id: LeaseId) -> bool {
        self.renewals.iter().any(|renewal| renewal.id == id)
    }

    fn describe(&self, verb: &str, id: LeaseId) -> String {
        let LeaseTimes { clock, in_flight, .. } = self;
        format!(
            "{verb} {id:?} after {clock} ns, with {:?} and the entries {in_flight:?}",
            self.leases.get(&id)
        )
    }
}

impl Lifetime {
    /// A leader repeats an expiry a second after an alarm has refused it.
    fn note_refused_expiry(&mut self, clock: u64) {
        let again = clock + SECOND - 1;
        if self.revoked_at.take().is_some_and(|at| at > self.latest) {
            self.earliest = again;
        }
        self.latest = self.latest.max(again);
    }

    /// Whether the lease has ended, and all renewals that came in time have been served. A member
    /// that is always behind knows that once it has twice applied what was committed.
    fn is_overdue(&mut self, clock: u64, step: &Step<'_>) -> bool {
        let commit = step.after.commit;
        if clock <= self.earliest {
            self.committed_alive = commit;
        }
        if clock <= self.latest {
            self.caught_up = None;
            return false;
        }
        let (rounds, awaited) = self.caught_up.get_or_insert((0, commit));
        if step.after.applied >= *awaited {
            *rounds += 1;
            *awaited = commit;
        }
        self.revoked_at.is_none() && (step.after.applied == commit || *rounds >= 2)
    }
}

/// A TTL on a leader's fast clock, as it passes on a holder's slow one.
fn stretched(ttl: Ttl, step: &Step<'_>) -> u64 {
    let drift = u64::from(step.config.clock_drift_ppm);
    ttl.0 * SECOND * (MILLION + drift) / (MILLION - drift)
}

/// How much longer than until `end` a lease would live under a leader that was elected now.
fn extension(lease: &Lease, end: u64, clock: u64, step: &Step<'_>) -> u64 {
    (clock + stretched(lease.remaining.unwrap_or(lease.ttl), step)).saturating_sub(end)
}

fn lease_request_at(member: &Member, index: LogIndex) -> Option<LeaseRequest> {
    if let Request::Lease(request) = member.entry(index)?.request()? { Some(request) } else { None }
}

/// Holds and triggers of faults rely on the member to say when it revokes a lease.
fn check_transient_state(step: &Step<'_>) -> Checked {
    let last = step.after.last_index;
    if !step.after.leadership.leads
        || last == step.before.last_index
        || last != step.after.commit.next()
    {
        return Ok(());
    }
    let revokes = matches!(lease_request_at(step.member, last), Some(LeaseRequest::Revoke(_)));
    let is_revoking = is_in_state(step.member, "lease-revoking");
    step.require(
        [is_revoking, step.member.revokes_lease(last)] == [revokes; 2],
        "transient-state",
        || format!("is wrong about whether entry {last} revokes a lease"),
    )
}
