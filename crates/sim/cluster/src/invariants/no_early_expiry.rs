//! Invariant 25: A lease does not expire until its TTL has passed, in world time, since its grant
//! and since the arrival of each successful renewal.
//!
//! The reference model says which entries grant and end leases, and which of them no client sent.

use std::collections::BTreeMap;

use quorate_engine::{Nanos, WorldTime};
use quorate_member::{LeaseRequest, LeaseResponse, ResponseBody};
use quorate_mvcc::LeaseId;

use crate::invariants::{Checked, ensure};
use crate::nodes::Reply;

pub(super) const NAME: &str = "NoEarlyExpiry";
pub(super) const STATEMENT: &str =
    "no lease expires before its TTL has passed since its last renewal";

#[derive(Debug, Default)]
pub(crate) struct NoEarlyExpiry {
    /// By how much the clock faults of this run may shorten a lease.
    allowance: Nanos,
    /// The successful lease entries that no member had applied before this step, and whether a
    /// member proposed each by itself.
    pub(super) entries: Vec<(LeaseRequest, bool)>,
    leases: BTreeMap<LeaseId, Lifetime>,
}

#[derive(Clone, Copy, Debug)]
struct Lifetime {
    granted: WorldTime,
    lives_until: WorldTime,
    expired: Option<WorldTime>,
}

impl NoEarlyExpiry {
    pub(super) fn new(allowance: Nanos) -> NoEarlyExpiry {
        NoEarlyExpiry { allowance, ..NoEarlyExpiry::default() }
    }

    pub(super) fn check(&mut self, now: WorldTime, replies: &[Reply]) -> Checked {
        for (request, is_own) in &self.entries {
            match *request {
                LeaseRequest::Grant { id: Some(id), ttl } => {
                    let lives_until = now + Nanos::from_secs(ttl.0);
                    self.leases.insert(id, Lifetime { granted: now, lives_until, expired: None });
                }
                LeaseRequest::Revoke(ref expiry) if *is_own => {
                    let lifetime = self.leases.get_mut(&expiry.id).expect("the lease was granted");
                    lifetime.expired = Some(now);
                    lifetime.check(expiry.id, self.allowance)?;
                }
                LeaseRequest::Revoke(ref revoke) => drop(self.leases.remove(&revoke.id)),
                _ => {}
            }
        }
        self.entries.clear();
        for Reply { call, result } in replies {
            let body = result.as_ref().map(|response| &response.body);
            let Ok(&ResponseBody::Lease(LeaseResponse::KeptAlive { id, ttl, .. })) = body else {
                continue;
            };
            let Some(lifetime) = self.leases.get_mut(&id) else { continue };
            // Such a renewal may be of an earlier lease with this id. If it is of this one, the
            // grant already promises more.
            if call.world_time < lifetime.granted {
                continue;
            }
            lifetime.lives_until =
                lifetime.lives_until.max(call.world_time + Nanos::from_secs(ttl.0));
            lifetime.check(id, self.allowance)?;
        }
        Ok(())
    }
}

impl Lifetime {
    fn check(self, id: LeaseId, allowance: Nanos) -> Checked {
        let Lifetime { lives_until, expired: Some(expired), .. } = self else { return Ok(()) };
        ensure(expired + allowance >= lives_until, NAME, "early", &[&id], || {
            let id = LeaseId::to_wire(Some(id));
            format!("lease {id} expired at {expired}, but was to live until {lives_until} at least")
        })
    }
}
