//! The leader's deadlines for leases.
//!
//! Deadlines are not replicated, and count only while this member leads. A new leader gives each
//! lease the remaining TTL of its last checkpoint, or else its full TTL. So a change of leader
//! extends leases and never shortens one. Only a log entry revokes a lease.
//!
//! A deadline has a margin for a leader's clock that is fast and a holder's that is slow. Backward
//! jumps of the clock do not count. Neither does a gap of more than a second between two inputs:
//! either the member was paused, so that no holder could renew, or its clock was set forward by an
//! unknown amount.
//!
//! # Limits
//! A forward jump of less than a second passes for time, so a driver needs a clock that cannot be
//! set, as the server has. With a million leases, a new leader needs about 20 s, by calculation,
//! to set their deadlines, and none expires before it has one.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use quorate_mvcc::{Lease, LeaseCheckpoint, LeaseId, Leases, Ttl};
use quorate_raft::{LogIndex, Term};

use crate::config::Config;
use crate::time::Time;

const SECOND: u64 = 1_000_000_000;

/// The timers of a running member fire several times within this time.
const MAX_GAP_NS: u64 = SECOND;

#[derive(Debug)]
pub(crate) struct Lessor {
    clock: Clock,
    /// The bound on each clock's drift, in parts per million.
    drift_ppm: u32,
    checkpoint_ns: u64,
    /// How many leases [`Lessor::adopt`] and [`Lessor::checkpoints`] look at in one call.
    leases_per_step: usize,
    /// How many leases may have an entry in the log that is not applied.
    max_in_flight: usize,
    /// `Some` while this member leads.
    leader: Option<LeaderState>,
}

/// The deadlines, as the leader of one term counts them.
#[derive(Debug)]
struct LeaderState {
    term: Term,
    since: Time,
    /// Inherited leases up to this cursor have a deadline; `None` once all have.
    adopting: Option<Cursor>,
    deadlines: BTreeMap<LeaseId, Time>,
    /// `deadlines` ordered by time, without the leases whose revocation is in flight.
    queue: BTreeSet<(Time, LeaseId)>,
    /// For each lease, the last entry about it that is not applied yet.
    in_flight: BTreeMap<LeaseId, LogIndex>,
    entries: VecDeque<(LogIndex, LeaseId)>,
    /// `Ok`: the position in the current round of checkpoints. `Err`: when the next round begins.
    checkpoints: Result<Cursor, Time>,
    /// The position before the last batch of checkpoints.
    last_batch: Cursor,
    /// All that was committed at this time is applied.
    applied_as_of: Time,
    /// A later time, and the commit index then.
    awaited: (Time, LogIndex),
}

/// The last lease that was looked at, in the order of their ids.
type Cursor = Option<LeaseId>;

/// Time as it counts for leases.
#[derive(Debug, Default)]
struct Clock {
    seen: Time,
    now: Time,
}

impl Lessor {
    pub(crate) fn new(config: &Config) -> Lessor {
        Lessor {
            clock: Clock::default(),
            drift_ppm: config.clock_drift_ppm,
            checkpoint_ns: config.lease_checkpoint_ns,
            leases_per_step: config.leases_a_step,
            max_in_flight: config.max_ending_leases,
            leader: None,
        }
    }

    /// Advances the lease clock to `now`. A gap of more than a second does not count.
    pub(crate) fn advance_clock(&mut self, now: Time) {
        let passed = now.0 - self.clock.seen.0;
        if passed <= MAX_GAP_NS {
            self.clock.now.0 += passed;
        }
        self.clock.seen = now;
    }

    /// Starts counting. This member leads in `term`, and has applied all entries of earlier terms.
    pub(crate) fn begin(&mut self, term: Term) {
        let since = self.clock.now;
        self.leader = Some(LeaderState {
            term,
            since,
            adopting: Some(None),
            deadlines: BTreeMap::new(),
            queue: BTreeSet::new(),
            in_flight: BTreeMap::new(),
            entries: VecDeque::new(),
            checkpoints: Err(Time(since.0.saturating_add(self.checkpoint_ns))),
            last_batch: None,
            applied_as_of: since,
            awaited: (since, LogIndex::ZERO),
        });
    }

    /// Drops all deadlines.
    pub(crate) fn stop(&mut self) {
        self.leader = None;
    }

    /// Whether the lessor runs in `term`.
    pub(crate) fn counts_in(&self, term: Term) -> bool {
        self.leader.as_ref().is_some_and(|leader| leader.term == term)
    }

    /// Gives a granted or renewed lease its full TTL.
    pub(crate) fn renew(&mut self, id: LeaseId, ttl: Ttl) {
        let deadline = self.deadline(self.clock.now, ttl);
        if let Some(leader) = &mut self.leader {
            leader.set_deadline(id, deadline);
        }
    }

    /// Drops the deadline of a revoked lease.
    pub(crate) fn forget(&mut self, id: LeaseId) {
        let Some(leader) = &mut self.leader else { return };
        if let Some(deadline) = leader.deadlines.remove(&id) {
            leader.queue.remove(&(deadline, id));
        }
    }

    /// The time that a lease has left, in whole seconds.
    pub(crate) fn remaining(&self, id: LeaseId, lease: &Lease) -> Ttl {
        Ttl(self.left_ns(id, lease) / SECOND).min(lease.ttl)
    }

    /// Notes that an entry about a lease is in flight.
    pub(crate) fn wait_for(&mut self, id: LeaseId, entry: LogIndex) {
        if let Some(leader) = &mut self.leader {
            leader.in_flight.insert(id, entry);
            leader.entries.push_back((entry, id));
        }
    }

    /// The last entry about a lease that is not applied yet. The lease's state is undecided until
    /// then.
    pub(crate) fn in_flight(&self, id: LeaseId) -> Option<LogIndex> {
        self.leader.as_ref()?.in_flight.get(&id).copied()
    }

    /// Notes that all entries up to `index` are applied.
    pub(crate) fn applied(&mut self, index: LogIndex) {
        let again = Time(self.clock.now.0.saturating_add(SECOND));
        let Some(leader) = &mut self.leader else { return };
        while let Some(&(entry, id)) = leader.entries.front().filter(|(entry, _)| *entry <= index) {
            leader.entries.pop_front();
            if leader.in_flight.get(&id) == Some(&entry) {
                leader.in_flight.remove(&id);
                let deadline = leader.deadlines.get(&id).copied();
                if deadline.is_some_and(|deadline| !leader.queue.contains(&(deadline, id))) {
                    // An alarm has refused the revocation, so it is repeated later.
                    leader.set_deadline(id, again);
                }
            }
        }
    }

    /// Advances the time up to which leases may expire, as far as applying has kept up. Renewals
    /// may wait behind a long write or a read, and their holders must not lose their leases for that.
    pub(crate) fn follow_commit(&mut self, applied: LogIndex, commit: LogIndex) {
        let (now, Some(leader)) = (self.clock.now, &mut self.leader) else { return };
        let (then, awaited) = leader.awaited;
        if applied >= awaited {
            leader.applied_as_of = if applied >= commit { now } else { then };
            leader.awaited = (now, commit);
        }
    }

    /// The lease whose deadline passed first, if its revocation may be proposed now.
    pub(crate) fn due(&self) -> Option<LeaseId> {
        let leader = self.leader.as_ref()?;
        let (deadline, id) = leader.queue.first()?;
        let is_due =
            *deadline <= leader.applied_as_of && leader.in_flight.len() < self.max_in_flight;
        is_due.then_some(*id)
    }

    /// Notes the index of the entry that revokes an expired lease.
    pub(crate) fn expiry_proposed(&mut self, id: LeaseId, entry: LogIndex) {
        if let Some(leader) = &mut self.leader {
            let deadline = leader.deadlines[&id];
            leader.queue.remove(&(deadline, id));
        }
        self.wait_for(id, entry);
    }

    /// Gives deadlines to the next batch of inherited leases. A lease without a deadline does not
    /// expire.
    pub(crate) fn adopt(&mut self, leases: &Leases) {
        let Some(leader) = &self.leader else { return };
        let Some(cursor) = leader.adopting else { return };
        let since = leader.since;
        let mut last = None;
        for (id, lease) in leases.after(cursor).take(self.leases_per_step) {
            last = Some(id);
            let deadline = self.deadline(since, lease.remaining.unwrap_or(lease.ttl));
            let leader = self.leader.as_mut().expect("the lessor runs");
            if !leader.deadlines.contains_key(&id) {
                leader.set_deadline(id, deadline);
            }
        }
        let leader = self.leader.as_mut().expect("the lessor runs");
        leader.adopting = last.map(Some);
    }

    /// The next batch of checkpoints: for leases whose remaining TTL is at least one checkpoint
    /// interval below the replicated one.
    pub(crate) fn checkpoints(&mut self, leases: &Leases) -> Vec<LeaseCheckpoint> {
        let Some(leader) = &self.leader else { return Vec::new() };
        let capacity = self.max_in_flight.saturating_sub(leader.in_flight.len());
        let cursor = match leader.checkpoints {
            Ok(cursor) => cursor,
            Err(next) if next <= self.clock.now => None,
            Err(_) => return Vec::new(),
        };
        let mut checkpoints = Vec::new();
        let mut last = None;
        for (id, lease) in leases.after(cursor).take(self.leases_per_step) {
            if checkpoints.len() == capacity {
                break;
            }
            last = Some(id);
            let left = self.left_ns(id, lease);
            let known = self.deadline(Time(0), lease.remaining.unwrap_or(lease.ttl)).0;
            if left > 0 && known.saturating_sub(left) >= self.checkpoint_ns {
                let remaining = Some(self.without_margin(left));
                checkpoints.push(LeaseCheckpoint { id, grant: lease.grant, remaining });
            }
        }
        let next = Time(self.clock.now.0.saturating_add(self.checkpoint_ns));
        let is_stuck = capacity == 0;
        let leader = self.leader.as_mut().expect("the lessor runs");
        leader.checkpoints = match last {
            Some(id) => Ok(Some(id)),
            None if is_stuck => Ok(cursor),
            None => Err(next),
        };
        leader.last_batch = cursor;
        checkpoints
    }

    /// Raft has dropped the last batch, as it does during a transfer. Its leases must not have to
    /// wait for the next round.
    pub(crate) fn repeat_checkpoints(&mut self) {
        if let Some(leader) = &mut self.leader {
            leader.checkpoints = Ok(leader.last_batch);
        }
    }

    fn left_ns(&self, id: LeaseId, lease: &Lease) -> u64 {
        let deadline = self.leader.as_ref().map(|leader| {
            let own = leader.deadlines.get(&id).copied();
            own.unwrap_or_else(|| self.deadline(leader.since, lease.remaining.unwrap_or(lease.ttl)))
        });
        deadline.unwrap_or_default().0.saturating_sub(self.clock.now.0)
    }

    /// The deadline of a lease that has `ttl` left at `from`, with a margin for the drift of two
    /// clocks.
    fn deadline(&self, from: Time, ttl: Ttl) -> Time {
        let (fast, slow) = self.clock_rates();
        let ns = u128::from(ttl.0) * u128::from(SECOND) * u128::from(fast) / u128::from(slow) + 1;
        Time(from.0.saturating_add(u64::try_from(ns).unwrap_or(u64::MAX)))
    }

    /// The most that a holder's clock can show as left, `left_ns` before the deadline. A checkpoint
    /// leaves the margin out, because the next leader adds it again.
    fn without_margin(&self, left_ns: u64) -> Ttl {
        let (fast, slow) = self.clock_rates();
        let ns = (u128::from(left_ns) * u128::from(slow)).div_ceil(u128::from(fast));
        Ttl((ns as u64).div_ceil(SECOND))
    }

    /// The rates of the fastest and of the slowest clock, in parts per million.
    fn clock_rates(&self) -> (u32, u32) {
        (1_000_000 + self.drift_ppm, 1_000_000_u32.saturating_sub(self.drift_ppm).max(1))
    }

    /// See [`Member::leftovers`](crate::Member::leftovers).
    pub(crate) fn leftovers(&self) -> Option<[(&'static str, usize); 3]> {
        let LeaderState {
            deadlines,
            queue,
            in_flight,
            entries,
            term: _,
            since: _,
            adopting: _,
            checkpoints: _,
            last_batch: _,
            applied_as_of: _,
            awaited: _,
        } = self.leader.as_ref()?;
        Some([
            ("leases with an entry in flight", in_flight.len()),
            ("entries about leases", entries.len()),
            ("deadlines without their place in the queue", deadlines.len().abs_diff(queue.len())),
        ])
    }
}

impl LeaderState {
    fn set_deadline(&mut self, id: LeaseId, deadline: Time) {
        if let Some(before) = self.deadlines.insert(id, deadline) {
            self.queue.remove(&(before, id));
        }
        self.queue.insert((deadline, id));
    }
}

#[cfg(test)]
mod tests {
    use quorate_raft::NodeId;

    use super::*;

    #[test]
    fn repeated_checkpoints_of_one_lease_do_not_keep_another_from_expiring() {
        let id = |number| LeaseId::from_wire(number).expect("it is not zero");
        let mut config = Config::new(NodeId(1), 1, None, 0);
        config.max_ending_leases = 2;
        let mut lessor = Lessor::new(&config);
        lessor.begin(Term(1));
        lessor.renew(id(2), Ttl(1));
        for second in 1..=2 {
            lessor.advance_clock(Time(second * SECOND));
            lessor.wait_for(id(1), LogIndex(second));
        }
        lessor.follow_commit(LogIndex::ZERO, LogIndex::ZERO);
        assert_eq!(lessor.due(), Some(id(2)));
        lessor.wait_for(id(3), LogIndex(3));
        assert_eq!(lessor.due(), None);
    }
}
