//! Invariant 25: No lease ends by time before all of its time has passed since its grant and since
//! the call of each renewal that was answered, on the world's clock.
//!
//! A lease that ends without any client having asked for it has expired, whichever member proposed
//! the end: the check does not take the members' word for that.

use std::collections::BTreeMap;

use prost::Message as _;
use quorate_member::{LeaseRequest, RequestToken};
use quorate_mvcc::{GrantNumber, Lease, LeaseId, Ttl};
use quorate_proto::etcdserverpb::InternalRaftRequest;
use quorate_raft::LogIndex;

use crate::engine::{Nanos, WorldTime};
use crate::invariants::shadow::Change;
use crate::invariants::{Checked, Context, Invariant, MemberStep, Violation, ensure};

pub(super) const NAME: &str = "NoEarlyExpiry";
pub(super) const STATEMENT: &str =
    "no lease ends by time before all of its time has passed since its last renewal";

/// The first bytes of entries that grant and revoke leases: fields 8 and 9 of the message, which
/// come before its header.
const GRANT: u8 = 8 << 3 | 2;
const REVOKE: u8 = 9 << 3 | 2;

#[derive(Debug, Default)]
pub(crate) struct NoEarlyExpiry {
    /// By how much the clock faults of this run may shorten a lease.
    pub(super) allowance: Nanos,
    /// The last entry that the check has seen: it sees each when the first member applies it.
    seen: LogIndex,
    leases: BTreeMap<LeaseId, Life>,
    /// How many revocations of each lease clients have asked for that no member has applied yet.
    under_way: BTreeMap<LeaseId, u32>,
    /// The time at which each renewal was asked for, by the member and the request's number there.
    asked: BTreeMap<(usize, RequestToken), WorldTime>,
}

/// The facts that the check knows of a lease.
#[derive(Clone, Copy, Debug)]
struct Life {
    grant: GrantNumber,
    lives_until: WorldTime,
    /// The time at which the lease was seen to be gone, by time alone.
    expired: Option<WorldTime>,
}

impl Invariant for NoEarlyExpiry {
    fn inspect(&mut self, step: &MemberStep<'_>, run: &Context<'_>) -> Checked {
        let member = &step.node.member;
        let payload = |index| member.entry(index).map(|entry| &entry.payload[..]);
        self.check(run.step.time, step.change, payload, |id| {
            member.store().leases().get(id).copied()
        })
    }
}

impl NoEarlyExpiry {
    pub(super) fn new(allowance: Nanos) -> NoEarlyExpiry {
        NoEarlyExpiry { allowance, ..NoEarlyExpiry::default() }
    }

    /// `payload` returns the payload of an entry in the member's log, and `None` where a snapshot
    /// stands for the entry. `lease` returns a lease that the member's store has.
    pub(super) fn check<'a>(
        &mut self,
        now: WorldTime,
        change: &Change<'_>,
        payload: impl Fn(LogIndex) -> Option<&'a [u8]>,
        lease: impl Fn(LeaseId) -> Option<Lease>,
    ) -> Result<(), Violation> {
        match &change.activity.lease_request {
            Some((_, LeaseRequest::Revoke(revoke))) => {
                *self.under_way.entry(revoke.id).or_default() += 1;
            }
            Some((token, LeaseRequest::KeepAlive(_))) => {
                self.asked.insert((change.member, *token), now);
            }
            _ => {}
        }
        // Another member has applied the entries that a snapshot stands for before.
        let applied = (self.seen.0 + 1..=change.after.applied.0).map(LogIndex).filter_map(payload);
        // The store shows only the result of all these entries, so a revocation excuses any of
        // them.
        let mut revoked = BTreeMap::<LeaseId, bool>::new();
        for (id, may_be_of_client) in applied.filter_map(lease_of_entry) {
            *revoked.entry(id).or_default() |= may_be_of_client && self.take_revocation(id);
        }
        for (id, is_revoked) in revoked {
            self.note_grant_or_end(now, id, lease(id), is_revoked)?;
        }
        self.seen = self.seen.max(change.after.applied);
        for &(token, id, ttl) in &change.activity.renewed {
            let asked = self.asked.remove(&(change.member, token));
            let asked = asked.expect("what is answered was asked");
            self.renew(id, asked, ttl)?;
        }
        Ok(())
    }

    /// Whether a client's revocation was under way. Each excuses one entry, also if the member
    /// refuses that.
    fn take_revocation(&mut self, id: LeaseId) -> bool {
        let under_way = self.under_way.get_mut(&id).filter(|count| **count > 0);
        under_way.map(|count| *count -= 1).is_some()
    }

    /// An entry was to grant or to revoke a lease. The present lease shows whether it did: the
    /// member may have refused the entry, for an alarm or for want of a permission.
    fn note_grant_or_end(
        &mut self,
        now: WorldTime,
        id: LeaseId,
        present: Option<Lease>,
        is_revoked: bool,
    ) -> Result<(), Violation> {
        if let Some(life) = self.leases.get_mut(&id)
            && life.expired.is_none()
            && present.is_none_or(|present| present.grant != life.grant)
        {
            if is_revoked {
                self.leases.remove(&id);
            } else {
                life.expired = Some(now);
                judge(id, life, self.allowance)?;
            }
        }
        if let Some(Lease { grant, ttl, .. }) = present
            && self.leases.get(&id).is_none_or(|life| life.grant != grant)
        {
            self.leases.insert(id, Life { grant, lives_until: now + time(ttl), expired: None });
        }
        Ok(())
    }

    /// A client was told that its renewal succeeded.
    fn renew(&mut self, id: LeaseId, asked: WorldTime, ttl: Ttl) -> Result<(), Violation> {
        let Some(life) = self.leases.get_mut(&id) else { return Ok(()) };
        life.lives_until = life.lives_until.max(asked + time(ttl));
        judge(id, life, self.allowance)
    }
}

fn judge(id: LeaseId, life: &Life, allowance: Nanos) -> Result<(), Violation> {
    let Life { lives_until, expired, .. } = *life;
    ensure(expired.is_none_or(|expired| expired + allowance >= lives_until), NAME, || {
        format!(
            "lease {} expired at {}, but was to live until {lives_until} at least",
            LeaseId::to_wire(Some(id)),
            expired.unwrap_or(lives_until)
        )
    })
}

/// The lease that an entry is to grant or to revoke, and whether the entry may be a client's
/// revocation: those name no grant.
fn lease_of_entry(payload: &[u8]) -> Option<(LeaseId, bool)> {
    if !matches!(payload.first(), Some(&(GRANT | REVOKE))) {
        return None;
    }
    let request = InternalRaftRequest::decode(payload).expect("a member applied it");
    let granted = request.lease_grant.map(|grant| (grant.id, false));
    let revoked = request.lease_revoke.map(|revoke| (revoke.id, revoke.grant.is_none()));
    let (id, may_be_of_client) = granted.or(revoked)?;
    Some((LeaseId::from_wire(id)?, may_be_of_client))
}

fn time(ttl: Ttl) -> Nanos {
    Nanos::from_secs(ttl.0)
}
