//! NoEarlyExpiry, fed by the model.

use quorate_engine::{Nanos, WorldTime};
use quorate_member::{LeaseRequest, LeaseResponse};
use quorate_mvcc::{GrantNumber, LeaseId, LeaseRevokeRequest, Ttl};

use super::*;
use crate::invariants::no_early_expiry::NAME;
use crate::invariants::tests::assert_reports;

fn id() -> LeaseId {
    LeaseId::from_wire(7).expect("not zero")
}

fn revoke(grant: Option<u64>) -> Request {
    Request::Lease(LeaseRequest::Revoke(LeaseRevokeRequest {
        id: id(),
        grant: grant.map(GrantNumber),
    }))
}

/// A lease of ten seconds is granted at time 0.
fn granted(allowance_ms: u64) -> AsDocumented {
    let no_early_expiry = NoEarlyExpiry::new(Nanos::from_millis(allowance_ms));
    let mut check = AsDocumented { no_early_expiry, ..check() };
    let grant = Request::Lease(LeaseRequest::Grant { id: Some(id()), ttl: Ttl(10) });
    check.call(grant.clone());
    assert_eq!(check.commit(grant), Ok(()));
    assert_eq!(check.step(0, &[]), Ok(()));
    check
}

impl AsDocumented {
    fn step(&mut self, at_ms: u64, replies: &[Reply]) -> Checked {
        self.no_early_expiry.check(WorldTime::from_millis(at_ms), replies)
    }

    fn expire(&mut self, at_ms: u64, grant: u64) -> Checked {
        let own =
            RequestHeader { requester_member_id: 1, auth_revision: u64::MAX, ..Default::default() };
        assert_eq!(self.follow_request(own, revoke(Some(grant)), 9), Ok(()));
        self.step(at_ms, &[])
    }
}

#[test]
fn a_lease_may_expire_early_by_the_unnoticed_jumps_and_no_more() {
    for jumps in [0, 300] {
        assert_eq!(granted(jumps).expire(10_000 - jumps, 0), Ok(()));
        assert_reports(granted(jumps).expire(9_999 - jumps, 0), NAME, "lease 7 expired at");
    }
}

#[test]
fn the_ttl_counts_from_the_arrival_of_an_answered_renewal() {
    let renewal = call(Request::Lease(LeaseRequest::KeepAlive(id())));
    let call = Arc::new(Call { world_time: WorldTime::from_millis(1_000), ..renewal });
    let kept = LeaseResponse::KeptAlive { revision: Revision(1), id: id(), ttl: Ttl(10) };
    let response = Response { member: RaftId(1), term: Term(1), body: ResponseBody::Lease(kept) };
    let answer = [Reply { call, result: Ok(response) }];
    let renewed = |expires_at| {
        let mut check = granted(0);
        check.step(1_500, &answer).and_then(|()| check.expire(expires_at, 0))
    };
    assert_eq!(renewed(11_000), Ok(()));
    assert_reports(renewed(10_999), NAME, "was to live until");
    let mut unanswered = granted(0);
    assert_eq!(unanswered.expire(10_000, 0), Ok(()));
    assert_reports(unanswered.step(10_500, &answer), NAME, "was to live until");
}

#[test]
fn a_client_may_revoke_a_lease_at_any_time() {
    let mut check = granted(0);
    assert!(check.commit(revoke(None)).is_err(), "no client has sent it");
    check.call(revoke(None));
    assert_eq!(check.commit(revoke(None)), Ok(()));
    assert_eq!(check.step(200, &[]), Ok(()));
}

#[test]
fn neither_a_refused_expiry_nor_a_lost_revocation_excuses_an_expiry() {
    let mut check = granted(0);
    check.call(revoke(None));
    assert_eq!(check.expire(1_000, 1), Ok(()), "it names another grant");
    assert_reports(check.expire(1_500, 0), NAME, "lease 7 expired at 1.500 s");
}
