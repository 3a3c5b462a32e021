//! The lives of clients' leases.

use prost::Message as _;
use quorate_member::{LeaseRequest, RequestToken};
use quorate_mvcc::{GrantNumber, Lease, LeaseId, LeaseRevokeRequest, Ttl};
use quorate_proto::etcdserverpb::{
    InternalRaftRequest, LeaseGrantRequest, LeaseRevokeRequest as Revocation,
};

use super::super::no_early_expiry::{self, NoEarlyExpiry};
use super::*;
use crate::engine::WorldTime;

const LEASE: i64 = 7;

/// A member that applies one entry after the other, and that the test asks about one lease.
struct Seen {
    invariant: NoEarlyExpiry,
    applied: u64,
    lease: Option<Lease>,
}

impl Seen {
    /// A lease of two seconds is granted at the beginning.
    fn granted() -> Seen {
        let lease = Some(Lease { grant: GrantNumber(0), ttl: Ttl(2), remaining: None });
        let mut seen = Seen { invariant: NoEarlyExpiry::default(), applied: 0, lease };
        let lease_grant = Some(LeaseGrantRequest { id: LEASE, ttl: 2 });
        let grant = InternalRaftRequest { lease_grant, ..Default::default() };
        assert_eq!(seen.applies(0, &grant), Ok(()));
        seen
    }

    fn step(
        &mut self,
        at_ms: u64,
        payload: &[u8],
        activity: impl FnOnce(&mut Activity),
    ) -> Result<(), Violation> {
        let shadow = shadow(&[&[1], &[1], &[1]]);
        let mut made = Made::idle(&shadow, 0);
        made.after.applied = LogIndex(self.applied);
        activity(&mut made.activity);
        let now = WorldTime::from_millis(at_ms);
        self.invariant.check(now, &made.change(), |_| Some(payload), |_| self.lease)
    }

    fn applies(&mut self, at_ms: u64, request: &InternalRaftRequest) -> Result<(), Violation> {
        self.applied += 1;
        self.step(at_ms, &request.encode_to_vec(), |_| {})
    }

    fn ends(&mut self, at_ms: u64) -> Result<(), Violation> {
        self.lease = None;
        self.is_to_end(at_ms)
    }

    /// An entry that ends the lease, unless it is refused.
    fn is_to_end(&mut self, at_ms: u64) -> Result<(), Violation> {
        let lease_revoke = Some(Revocation { id: LEASE, grant: None });
        self.applies(at_ms, &InternalRaftRequest { lease_revoke, ..Default::default() })
    }

    fn is_asked(&mut self, at_ms: u64, request: LeaseRequest) {
        let asked = Some((RequestToken(1), request));
        let step = self.step(at_ms, &[], |activity| activity.lease_request = asked);
        assert_eq!(step, Ok(()));
    }

    fn has_renewed(&mut self, at_ms: u64) -> Result<(), Violation> {
        let renewed = (RequestToken(1), id(), Ttl(2));
        self.step(at_ms, &[], |activity| activity.renewed.push(renewed))
    }
}

fn id() -> LeaseId {
    LeaseId::from_wire(LEASE).expect("not zero")
}

#[test]
fn no_early_expiry_reports_a_lease_that_ends_before_its_time() {
    assert_eq!(Seen::granted().ends(2_000), Ok(()));
    let early = Seen::granted().ends(1_999);
    assert_reports(early, no_early_expiry::NAME, "lease 7 expired at");
}

#[test]
fn no_early_expiry_counts_from_the_request_of_an_answered_renewal() {
    let renewed = |ends_at| {
        let mut seen = Seen::granted();
        seen.is_asked(1_000, LeaseRequest::KeepAlive(id()));
        seen.has_renewed(1_500).and_then(|()| seen.ends(ends_at))
    };
    assert_eq!(renewed(3_000), Ok(()));
    assert_reports(renewed(2_999), no_early_expiry::NAME, "was to live until");
    let mut unanswered = Seen::granted();
    unanswered.is_asked(1_000, LeaseRequest::KeepAlive(id()));
    assert_eq!(unanswered.ends(2_000), Ok(()));
    assert!(unanswered.has_renewed(2_500).is_err(), "it was told too late to be true");
}

#[test]
fn no_early_expiry_is_silent_about_a_lease_that_a_client_ends() {
    let mut seen = Seen::granted();
    let revoke = LeaseRevokeRequest { id: id(), grant: None };
    seen.is_asked(100, LeaseRequest::Revoke(revoke));
    assert_eq!(seen.ends(200), Ok(()));
}

#[test]
fn no_early_expiry_still_guards_a_lease_whose_expiry_was_refused() {
    let mut seen = Seen::granted();
    assert_eq!(seen.is_to_end(1_000), Ok(()), "it was refused, and the lease lives on");
    assert_reports(seen.ends(1_500), no_early_expiry::NAME, "lease 7 expired at 1.500 s");
}

#[test]
fn a_revocation_excuses_one_entry_and_none_that_names_a_grant() {
    let asked = || {
        let mut seen = Seen::granted();
        seen.is_asked(100, LeaseRequest::Revoke(LeaseRevokeRequest { id: id(), grant: None }));
        seen
    };
    let mut refused = asked();
    assert_eq!(refused.is_to_end(200), Ok(()));
    assert_reports(refused.ends(300), no_early_expiry::NAME, "lease 7 expired at");

    let mut lost = asked();
    lost.lease = None;
    let lease_revoke = Some(Revocation { id: LEASE, grant: Some(0) });
    let expiry = lost.applies(300, &InternalRaftRequest { lease_revoke, ..Default::default() });
    assert_reports(expiry, no_early_expiry::NAME, "lease 7 expired at");
}

#[test]
fn a_lease_may_end_early_by_the_unnoticed_jumps_and_no_more() {
    let ends = |at_ms| {
        let mut seen = Seen::granted();
        seen.invariant.allowance = crate::engine::Nanos::from_millis(300);
        seen.ends(at_ms)
    };
    assert_eq!(ends(1_700), Ok(()));
    assert_reports(ends(1_699), no_early_expiry::NAME, "expired at");
}
