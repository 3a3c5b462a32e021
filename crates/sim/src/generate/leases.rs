//! Generates the operations of holders, the clients that use leases.
//!
//! A holder grants a lease, attaches keys that all clients share, renews it for a while (mostly in
//! time), and then revokes it or lets it expire. Then it starts over.

use crate::engine::{Nanos, Stream};
use crate::generate::kv::value;
use crate::generate::membership::Churn;
use crate::generate::{Draw, is_present, round_trip, whole_micros};
use crate::scenario::{HoldersSpec, Spec};
use crate::schedule::{
    Action, ClientPlan, Key, Lease, LeaseAction, PlannedOperation, Schedule, Value,
};

/// The limits on the keys that a holder attaches in a row, and on a lease's renewals.
const MAX_KEYS: u64 = 4;
const MAX_RENEWALS: u64 = 5;
/// The number of keys that a holder attaches right before it revokes a lease. A key that another
/// client writes is no longer attached, so mostly none of the earlier keys is left.
const LAST_KEYS: u64 = 3;
/// The longest time that a holder waits before it attaches a key.
const MAX_ATTACH_DELAY: Nanos = Nanos::from_millis(60);
/// The number of leases that a holder lets expire together.
const LEASES_PER_BATCH: u64 = 8;

/// How many clients hold leases in this run.
pub(super) fn count(spec: &Spec, draw: Draw) -> u32 {
    let mut stream = draw.stream("holders", 0, 0);
    let present = is_present(spec, &mut stream);
    let holders = spec.holders.as_ref().filter(|_| present);
    holders.map_or(0, |holders| holders.clients.draw(&mut stream))
}

/// Draws the holders' plans. They are empty if clock drift is unbounded.
pub(super) fn draw(
    spec: &Spec,
    draw: Draw,
    churn: &Churn,
    holders: std::ops::Range<u32>,
    schedule: &Schedule,
) -> Vec<ClientPlan> {
    let Some(spec_of_holders) = spec.holders.as_ref().filter(|_| schedule.drift_bound().is_some())
    else {
        return vec![ClientPlan::default(); holders.len()];
    };
    let keys = spec.workload.keys.draw(&mut draw.stream("keys", 0, 0));
    let until = spec.phases.fault_time + spec.workload.tail;
    let round_trip = round_trip(schedule);
    let holder = |client| {
        let mut plan = HolderPlan {
            client,
            keys,
            churn,
            stream: draw.stream("holder", u64::from(client), 0),
            elapsed: Nanos::ZERO,
            operations: Vec::new(),
        };
        let mut habits = draw.stream("last-moment", u64::from(client), 0);
        while plan.elapsed <= until && plan.operations.len() < spec.workload.operations as usize {
            if habits.chance(spec_of_holders.last_moment.0) {
                plan.add_leases_until_the_last_moment(spec_of_holders, round_trip);
            } else {
                plan.add_lease(spec_of_holders);
            }
        }
        ClientPlan { user: None, operations: plan.operations }
    };
    holders.map(holder).collect()
}

fn part(of: Nanos, parts: u64) -> Nanos {
    Nanos::from_nanos(of.as_nanos() / parts)
}

struct HolderPlan<'a> {
    client: u32,
    keys: u32,
    churn: &'a Churn,
    stream: Stream,
    elapsed: Nanos,
    operations: Vec<PlannedOperation>,
}

impl HolderPlan<'_> {
    /// Adds the operations of one lease, from its grant to its end.
    fn add_lease(&mut self, spec: &HoldersSpec) {
        let seconds = spec.ttl.draw(&mut self.stream);
        let ttl = Nanos::from_secs(u64::from(seconds));
        let lease = Lease(value(self.client, self.operations.len()));
        self.add_operation(Nanos::from_millis(100), LeaseAction::Grant(lease, seconds));
        for _ in 0..self.stream.below(MAX_KEYS + 1) {
            self.attach_key(lease, MAX_ATTACH_DELAY);
        }
        if self.stream.below(2) == 0 {
            self.add_operation(Nanos::ZERO, LeaseAction::Keys(lease));
        }
        for _ in 0..self.stream.below(MAX_RENEWALS + 1) {
            // Real clients renew after a third of the TTL. A holder may wait for all of it.
            let wait = self.stream.between(part(ttl, 5), ttl);
            self.add_operation(wait, LeaseAction::KeepAlive(lease));
            match self.stream.below(4) {
                0 => self.attach_key(lease, MAX_ATTACH_DELAY),
                1 => self.add_operation(Nanos::from_millis(50), LeaseAction::TimeToLive(lease)),
                2 => self.add_operation(Nanos::ZERO, LeaseAction::Keys(lease)),
                _ => {}
            }
        }
        match self.stream.below(3) {
            0 => {
                self.attach_key(lease, part(ttl, 4));
                for _ in 1..LAST_KEYS {
                    self.attach_key(lease, Nanos::ZERO);
                }
                self.add_operation(Nanos::ZERO, LeaseAction::Revoke(lease));
            }
            // The holder sees whether the lease is gone or still there.
            1 => {
                let over = ttl + part(ttl, 4);
                self.add_operation(over, LeaseAction::TimeToLive(lease));
            }
            _ => {}
        }
    }

    /// Adds leases whose next requests race with their expiry.
    fn add_leases_until_the_last_moment(&mut self, spec: &HoldersSpec, round_trip: Nanos) {
        let seconds = spec.ttl.draw(&mut self.stream);
        let grant = |lease| LeaseAction::Grant(lease, seconds);
        let first = value(self.client, self.operations.len());
        let leases = (first..).take(LEASES_PER_BATCH as usize).map(Lease);
        leases.clone().for_each(|lease| self.add_operation(Nanos::ZERO, grant(lease)));
        // The grants have taken some of the first lease's time.
        let taken = self.stream.between(Nanos::ZERO, round_trip * LEASES_PER_BATCH * 2);
        let mut think = Nanos::from_secs(u64::from(seconds)).saturating_sub(taken);
        for lease in leases {
            let think = std::mem::replace(&mut think, Nanos::ZERO);
            match self.stream.below(4) {
                0 => {
                    self.add_after(think, LeaseAction::Revoke(lease));
                    self.add_operation(Nanos::ZERO, grant(lease));
                }
                1 => self.add_after(think, grant(lease)),
                _ => self.add_after(think, LeaseAction::KeepAlive(lease)),
            }
        }
    }

    /// Attaches a key after at most this time.
    fn attach_key(&mut self, lease: Lease, max_delay: Nanos) {
        let key = Key(self.stream.below(u64::from(self.keys)) as u32);
        let value = Value::short(value(self.client, self.operations.len()));
        self.add_operation(max_delay, LeaseAction::Put(key, value, lease));
    }

    /// Adds an operation after at most this time, mostly less.
    fn add_operation(&mut self, max_delay: Nanos, action: LeaseAction) {
        let think = self.stream.between(part(max_delay, 2), max_delay);
        self.add_after(think, action);
    }

    fn add_after(&mut self, think: Nanos, action: LeaseAction) {
        let think = whole_micros(think);
        self.elapsed += think;
        let member = self.churn.any_member(self.elapsed, &mut self.stream);
        self.operations.push(PlannedOperation { think, member, action: Action::Lease(action) });
    }
}
