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

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use quorate_mvcc::{Lease, LeaseCheckpoint, LeaseId, Leases, Ttl};
use quorate_raft::{LogIndex, Term};

use crate::config::{Config, Time};

const SECOND: u64 = 1_000_000_000;

/// The timers of a running member fire several times within this time.
const LONGEST_GAP_NS: u64 = SECOND;

#[derive(Debug)]
pub(crate) struct Lessor {
    clock: Clock,
    /// The bound on each clock's drift, in parts per million.
    drift_ppm: u32,
    checkpoint_ns: u64,
    /// How many leases [`Lessor::adopt`] and [`Lessor::checkpoints`] look at in one call.
    leases_per_step: usize,
    /// How many entries about leases may be in the log without being applied.
    max_pending_entries: usize,
    /// `Some` while this member leads.
    counting: Option<Counting>,
}

/// The deadlines, as the leader of one term counts them.
#[derive(Debug)]
struct Counting {
    term: Term,
    since: Time,
    /// Inherited leases up to this cursor have a deadline; `None` once all have.
    adopting: Option<Cursor>,
    deadlines: BTreeMap<LeaseId, Time>,
    /// `deadlines` ordered by time, without the leases whose revocation is in flight.
    queue: BTreeSet<(Time, LeaseId)>,
    /// For each lease, the last entry about it that is not applied yet.
    under_way: BTreeMap<LeaseId, LogIndex>,
    entries: VecDeque<(LogIndex, LeaseId)>,
    /// `Ok`: the position in the current round of checkpoints. `Err`: when the next round begins.
    checkpoints: Result<Cursor, Time>,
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
            max_pending_entries: config.max_ending_leases,
            counting: None,
        }
    }

    /// Advances the lease clock to `now`. A gap of more than a second does not count.
    pub(crate) fn advance_clock(&mut self, now: Time) {
        let passed = now.0 - self.clock.seen.0;
        if passed <= LONGEST_GAP_NS {
            self.clock.now.0 += passed;
        }
        self.clock.seen = now;
    }

    /// Starts counting. This member leads in `term`, and has applied all entries of earlier terms.
    pub(crate) fn begin(&mut self, term: Term) {
        let since = self.clock.now;
        self.counting = Some(Counting {
            term,
            since,
            adopting: Some(None),
            deadlines: BTreeMap::new(),
            queue: BTreeSet::new(),
            under_way: BTreeMap::new(),
            entries: VecDeque::new(),
            checkpoints: Err(Time(since.0.saturating_add(self.checkpoint_ns))),
        });
    }

    /// Drops all deadlines.
    pub(crate) fn stop(&mut self) {
        self.counting = None;
    }

    /// Whether the lessor runs in `term`.
    pub(crate) fn counts_in(&self, term: Term) -> bool {
        self.counting.as_ref().is_some_and(|counting| counting.term == term)
    }

    /// Gives a granted or renewed lease its full TTL.
    pub(crate) fn renew(&mut self, id: LeaseId, ttl: Ttl) {
        let deadline = self.deadline(self.clock.now, ttl);
        if let Some(counting) = &mut self.counting {
            counting.put_off(id, deadline);
        }
    }

    /// Drops the deadline of a revoked lease.
    pub(crate) fn forget(&mut self, id: LeaseId) {
        let Some(counting) = &mut self.counting else { return };
        if let Some(deadline) = counting.deadlines.remove(&id) {
            counting.queue.remove(&(deadline, id));
        }
    }

    /// The time that a lease has left, in whole seconds.
    pub(crate) fn remaining(&self, id: LeaseId, lease: &Lease) -> Ttl {
        Ttl(self.left_ns(id, lease) / SECOND).min(lease.ttl)
    }

    /// Notes that an entry about a lease is in flight.
    pub(crate) fn wait_for(&mut self, id: LeaseId, entry: LogIndex) {
        if let Some(counting) = &mut self.counting {
            counting.under_way.insert(id, entry);
            counting.entries.push_back((entry, id));
        }
    }

    /// The last entry about a lease that is not applied yet. The lease's state is undecided until
    /// then.
    pub(crate) fn under_way(&self, id: LeaseId) -> Option<LogIndex> {
        self.counting.as_ref()?.under_way.get(&id).copied()
    }

    /// Notes that all entries up to `index` are applied.
    pub(crate) fn applied(&mut self, index: LogIndex) {
        let again = Time(self.clock.now.0.saturating_add(SECOND));
        let Some(counting) = &mut self.counting else { return };
        while let Some(&(entry, id)) = counting.entries.front().filter(|(entry, _)| *entry <= index)
        {
            counting.entries.pop_front();
            if counting.under_way.get(&id) == Some(&entry) {
                counting.under_way.remove(&id);
                let deadline = counting.deadlines.get(&id).copied();
                if deadline.is_some_and(|deadline| !counting.queue.contains(&(deadline, id))) {
                    // An alarm has refused the revocation, so it is repeated later.
                    counting.put_off(id, again);
                }
            }
        }
    }

    /// The lease whose deadline passed first, if its revocation may be proposed now.
    pub(crate) fn due(&self) -> Option<LeaseId> {
        let counting = self.counting.as_ref()?;
        let (deadline, id) = counting.queue.first()?;
        let is_due =
            *deadline <= self.clock.now && counting.entries.len() < self.max_pending_entries;
        is_due.then_some(*id)
    }

    /// Notes the index of the entry that revokes an expired lease.
    pub(crate) fn expiry_proposed(&mut self, id: LeaseId, entry: LogIndex) {
        if let Some(counting) = &mut self.counting {
            let deadline = counting.deadlines[&id];
            counting.queue.remove(&(deadline, id));
        }
        self.wait_for(id, entry);
    }

    /// Gives deadlines to the next batch of inherited leases. A lease without a deadline does not
    /// expire.
    pub(crate) fn adopt(&mut self, leases: &Leases) {
        let Some(counting) = &self.counting else { return };
        let Some(cursor) = counting.adopting else { return };
        let since = counting.since;
        let mut last = None;
        for (id, lease) in leases.after(cursor).take(self.leases_per_step) {
            last = Some(id);
            let deadline = self.deadline(since, lease.remaining.unwrap_or(lease.ttl));
            let counting = self.counting.as_mut().expect("it counts");
            if !counting.deadlines.contains_key(&id) {
                counting.put_off(id, deadline);
            }
        }
        let counting = self.counting.as_mut().expect("it counts");
        counting.adopting = last.map(Some);
    }

    /// The next batch of checkpoints: for leases whose remaining TTL is at least one checkpoint
    /// interval below the replicated one.
    pub(crate) fn checkpoints(&mut self, leases: &Leases) -> Vec<LeaseCheckpoint> {
        let Some(counting) = &self.counting else { return Vec::new() };
        let room = self.max_pending_entries.saturating_sub(counting.entries.len());
        let cursor = match counting.checkpoints {
            Ok(cursor) => cursor,
            Err(next) if next <= self.clock.now => None,
            Err(_) => return Vec::new(),
        };
        let mut checkpoints = Vec::new();
        let mut last = None;
        for (id, lease) in leases.after(cursor).take(self.leases_per_step) {
            if checkpoints.len() == room {
                break;
            }
            last = Some(id);
            let left = self.left_ns(id, lease);
            let known = self.deadline(Time(0), lease.remaining.unwrap_or(lease.ttl)).0;
            if left > 0 && known.saturating_sub(left) >= self.checkpoint_ns {
                let remaining = Some(Ttl(left.div_ceil(SECOND)));
                checkpoints.push(LeaseCheckpoint { id, grant: lease.grant, remaining });
            }
        }
        let next = Time(self.clock.now.0.saturating_add(self.checkpoint_ns));
        let is_stuck = room == 0;
        let counting = self.counting.as_mut().expect("it counts");
        counting.checkpoints = match last {
            Some(id) => Ok(Some(id)),
            None if is_stuck => Ok(cursor),
            None => Err(next),
        };
        checkpoints
    }

    fn left_ns(&self, id: LeaseId, lease: &Lease) -> u64 {
        let deadline = self.counting.as_ref().map(|counting| {
            let own = counting.deadlines.get(&id).copied();
            own.unwrap_or_else(|| {
                self.deadline(counting.since, lease.remaining.unwrap_or(lease.ttl))
            })
        });
        deadline.unwrap_or_default().0.saturating_sub(self.clock.now.0)
    }

    /// The deadline of a lease that has `ttl` left at `from`, with a margin for the drift of two
    /// clocks.
    fn deadline(&self, from: Time, ttl: Ttl) -> Time {
        let (fast, slow) =
            (1_000_000 + self.drift_ppm, 1_000_000_u32.saturating_sub(self.drift_ppm).max(1));
        let ns = u128::from(ttl.0) * u128::from(SECOND) * u128::from(fast) / u128::from(slow) + 1;
        Time(from.0.saturating_add(u64::try_from(ns).unwrap_or(u64::MAX)))
    }
}

impl Counting {
    fn put_off(&mut self, id: LeaseId, deadline: Time) {
        if let Some(before) = self.deadlines.insert(id, deadline) {
            self.queue.remove(&(before, id));
        }
        self.queue.insert((deadline, id));
    }
}
