//! Grants, checkpoints and revocations with extreme ids and TTLs, and with the numbers of old grants.

use std::collections::BTreeMap;

use quorate_drill::Checked;
use quorate_member::{LeaseRequest, Request};
use quorate_mvcc::{
    Error, GrantNumber, Lease, LeaseCheckpoint, LeaseGrantRequest, LeaseId, LeaseRevokeRequest, Ttl,
};
use quorate_oracle::etcd_model::validation::MAX_TTL;

use super::hashes::{Digest, GRANT, REMAINING_TTL, REVOCATION};
use crate::store_harness::StoreHarness;
use quorate_drill::Drill;
use quorate_drill::verdict::same;

/// The remaining TTL of each grant. Only a leader can make the request that would tell the model.
#[derive(Default)]
pub(super) struct LeaseTimes(BTreeMap<GrantNumber, Option<Ttl>>);

impl LeaseTimes {
    pub(super) fn step(
        &mut self,
        drill: &mut Drill,
        harness: &mut StoreHarness,
        digest: &mut Digest,
    ) -> Checked {
        let number = drill.pick(&[i64::MIN, 1, 1, i64::MAX]);
        let id = LeaseId::from_wire(number).expect("it is not zero");
        let lease = self.leases(harness).remove(&id);
        let grant = GrantNumber(lease.map_or(0, |it| it.grant.0) ^ u64::from(drill.one_in(5)));
        let named = lease.filter(|lease| lease.grant == grant);
        if lease.is_none() != drill.one_in(6) {
            let ttl = Ttl(drill.pick(&[1, 60, MAX_TTL, MAX_TTL, MAX_TTL + 1]));
            if ttl.0 > MAX_TTL {
                let granted = harness.store.grant_lease(&LeaseGrantRequest { id, ttl });
                return same("long-lease", granted, Err(Error::TtlTooLarge));
            }
            harness.apply(drill, &Request::Lease(LeaseRequest::Grant { id: Some(id), ttl }))?;
            if lease.is_none() {
                digest.add(harness, &[GRANT, number as u64, ttl.0]);
            }
        } else if drill.one_in(3) {
            let revoke = LeaseRevokeRequest { id, grant: Some(grant) };
            harness.apply(drill, &Request::Lease(LeaseRequest::Revoke(revoke)))?;
            if named.is_some() {
                digest.add(harness, &[REVOCATION, number as u64]);
            }
        } else {
            let ttl = lease.map_or(1, |lease| lease.ttl.0);
            let remaining = drill.pick(&[None, Some(0), Some(ttl - 1), Some(ttl)]).map(Ttl);
            let checkpoint = LeaseCheckpoint { id, grant, remaining };
            drill.note(|| format!("{checkpoint:?}"));
            harness.store.checkpoint_leases(&[checkpoint]);
            let remaining = remaining.filter(|left| left.0 != ttl);
            if named.is_some_and(|lease| lease.remaining != remaining) {
                self.0.insert(grant, remaining);
                let word = remaining.map_or(0, |left| left.0 + 1);
                digest.add(harness, &[REMAINING_TTL, number as u64, word]);
            }
        }
        self.check(harness)
    }

    /// Compares the whole table, which it reads one lease at a time.
    pub(super) fn check(&self, harness: &StoreHarness) -> Checked {
        let table = harness.store.leases();
        let expected = self.leases(harness);
        let size = (expected.len(), expected.is_empty());
        same("number-of-leases", (table.len(), table.is_empty()), size)?;
        let mut previous = None;
        for (id, lease) in &expected {
            same("lease", table.after(previous).next(), Some((*id, lease)))?;
            let attached = harness.model.attached(*id, harness.model.last_index());
            let keys = Vec::from_iter(attached.map(|kv| &kv.key[..]));
            same("keys-of-lease", table.keys(*id).collect(), keys)?;
            previous = Some(*id);
        }
        Ok(())
    }

    fn leases(&self, harness: &StoreHarness) -> BTreeMap<LeaseId, Lease> {
        let leases = harness.model.leases(harness.model.last_index());
        let remaining = |lease: &Lease| self.0.get(&lease.grant).copied().flatten();
        leases.map(|(id, lease)| (id, Lease { remaining: remaining(lease), ..*lease })).collect()
    }
}
