//! The check accepts right answers and entries, and reports wrong ones.

mod lease_expiry;
mod refused_changes;

use std::sync::Arc;

use bytes::Bytes;
use proptest::prelude::*;
use quorate_auth::{
    AuthRevision, AuthStore, Error as AuthError, Identity, Permission, PermissionKind,
    Request as AuthRequest,
};
use quorate_member::{Error, Response, ResponseBody};
use quorate_mvcc::{Error as StoreError, PutRequest, PutResponse, RangeRequest};
use quorate_oracle::consensus::quorum::Group;
use quorate_oracle::etcd_model::Outcome;
use quorate_proto::etcdserverpb::RequestHeader;
use quorate_raft::{LogIndex, NodeId as RaftId, Term};

use super::*;
use crate::invariants::ShadowCluster;
use crate::invariants::tests::call;
use crate::nodes::{Call, Reply};
use crate::schedule::LimitsPlan;

fn check() -> AsDocumented {
    let mut schedule = crate::schedule::fixture::three_members();
    schedule.cluster.limits = LimitsPlan::default();
    AsDocumented::new(&schedule)
}

fn put() -> Request {
    Request::Put(PutRequest { key: "a".into(), ..PutRequest::default() })
}

impl AsDocumented {
    /// A request arrives at n0, which has applied nothing, while all entries are acknowledged.
    fn call(&mut self, request: Request) -> Arc<Call> {
        let call = Call { acknowledged: self.model.last_index(), ..call(request) };
        self.members[0].note_call(&call);
        Arc::new(call)
    }

    fn commit(&mut self, request: Request) -> Verdict {
        self.follow_request(
            RequestHeader { requester_member_id: 1, ..Default::default() },
            request,
            9,
        )
    }

    fn accepts(&mut self, call: &Arc<Call>, outcome: Outcome) -> bool {
        let mut shadow = ShadowCluster::new(3);
        let (voters, learners) = ((0..2).collect(), (2..3).collect());
        let group =
            shadow.groups.enter(LogIndex(1), Group { voters, learners, ..Group::default() });
        let result = outcome.map(|body| Response { member: RaftId(1), term: Term(1), body });
        let by = Responder {
            shadow: &shadow,
            member: 0,
            applied: self.model.last_index(),
            now: 1,
            leader: None,
            groups: [group; 2],
            at_once: false,
        };
        self.check_reply(&Reply { call: Arc::clone(call), result }, &by).is_ok()
    }
}

#[test]
fn a_write_has_one_entry_and_is_answered_with_its_outcome() {
    let written = |at| Ok(ResponseBody::Put(PutResponse { revision: Revision(at), prev_kv: None }));
    let mut check = check();
    assert!(check.commit(put()).is_err(), "no client has sent it");
    let call = check.call(put());
    assert!(!check.accepts(&call, written(2)), "it has no entry yet");
    assert_eq!(check.commit(put()), Ok(()));
    assert!(check.commit(put()).is_err(), "it was sent once");
    assert!(!check.accepts(&call, Err(Error::NoLeader)), "it has taken effect");
    assert!(!check.accepts(&call, written(3)));
    assert!(check.accepts(&call, written(2)));
}

#[test]
fn a_refusal_needs_a_cause_and_is_final() {
    let mut check = check();
    let call = check.call(put());
    for wrong in [
        StoreError::DuplicateKey.into(),
        StoreError::LeaseNotFound.into(),
        AuthError::PermissionDenied.into(),
        AuthError::InvalidToken.into(),
        Error::Corrupt,
        Error::NoSpace,
        Error::TimedOut,
        Error::TooLarge,
        Error::TooManyRequests,
        Error::NotLearner,
    ] {
        assert!(!check.accepts(&call, Err(wrong)), "{wrong:?}");
    }
    assert!(check.accepts(&call, Err(Error::NoLeader)));
    assert!(check.commit(put()).is_err());
}

#[test]
fn only_a_serializable_read_may_miss_an_acknowledged_write() {
    let mut check = check();
    check.call(put());
    assert_eq!(check.commit(put()), Ok(()));
    for serializable in [false, true] {
        let get = RangeRequest { key: "a".into(), serializable, ..RangeRequest::default() };
        let call = check.call(Request::Range(get));
        let [old, new] = [0, 1].map(|at| check.model.answer(LogIndex(at), &call.request));
        assert!(check.accepts(&call, new));
        assert_eq!(check.accepts(&call, old), serializable);
    }
}

#[test]
fn users_that_changed_without_an_entry_are_reported() {
    let mut store = AuthStore::new();
    assert_eq!(check().compare_auth(LogIndex::ZERO, &store), Ok(()));
    store.apply(None, &AuthRequest::RoleAdd { name: "r".into() }, 1).expect("it is new");
    assert!(check().compare_auth(LogIndex::ZERO, &store).is_err());
}

/// The names are few, so that requests meet each other, and odd.
const NAMES: [&str; 5] = ["root", "ann", "ann ", "", "\0"];
const KEYS: [&[u8]; 6] = [b"a", b"a\0", b"b", b"c", b"", b"\0"];

fn requests() -> impl Strategy<Value = AuthRequest> {
    let name = || prop::sample::select(&NAMES[..]).prop_map(str::to_owned);
    let key = || prop::sample::select(&KEYS[..]).prop_map(Bytes::from_static);
    let kinds = [PermissionKind::Read, PermissionKind::Write, PermissionKind::ReadWrite];
    let kind = prop::sample::select(kinds.to_vec());
    let permission = (kind, key(), key());
    let permission =
        permission.prop_map(|(kind, key, range_end)| Permission { kind, key, range_end });
    let password = || prop::option::weighted(0.8, name());
    prop_oneof![
        2 => Just(AuthRequest::Enable),
        1 => Just(AuthRequest::Disable),
        4 => (name(), password()).prop_map(|(name, password)| AuthRequest::UserAdd { name, password }),
        1 => name().prop_map(|name| AuthRequest::UserDelete { name }),
        1 => (name(), name())
            .prop_map(|(name, password)| AuthRequest::UserChangePassword { name, password }),
        6 => (name(), name()).prop_map(|(name, role)| AuthRequest::UserGrantRole { name, role }),
        1 => (name(), name()).prop_map(|(name, role)| AuthRequest::UserRevokeRole { name, role }),
        4 => name().prop_map(|name| AuthRequest::RoleAdd { name }),
        1 => name().prop_map(|name| AuthRequest::RoleDelete { name }),
        6 => (name(), prop::option::weighted(0.9, permission))
            .prop_map(|(name, permission)| AuthRequest::RoleGrantPermission { name, permission }),
        2 => (name(), key(), key()).prop_map(|(name, key, range_end)| {
            AuthRequest::RoleRevokePermission { name, key, range_end }
        }),
        3 => name().prop_map(|name| {
            AuthRequest::Authenticate { name, checked: AuthRevision(0), nonce: "nonce".into() }
        }),
    ]
}

proptest! {
    #![proptest_config(quorate_testing::proptest_config())]

    /// The sender is any user, or none, and logged in now or a few revisions ago.
    #[test]
    fn the_real_store_of_users_agrees_with_the_model(
        steps in prop::collection::vec((0..8usize, 0..3u64, requests()), 1..60)
    ) {
        let (mut check, mut store) = (check(), AuthStore::new());
        for (index, (who, ago, mut request)) in (1..).zip(steps) {
            // The sender is the administrator most of the time, or little would happen.
            let name = *NAMES.get(who).unwrap_or(&"root");
            let revision = AuthRevision(store.revision().0.saturating_sub(ago).max(1));
            let by = (!name.is_empty()).then(|| Identity { user: name.into(), revision });
            if let AuthRequest::Authenticate { checked, .. } = &mut request {
                *checked = revision;
            }
            let actual = store.apply(by.as_ref(), &request, index).map_err(Error::Auth);
            let actual = actual.map(|response| ResponseBody::Auth { revision: Revision(1), response });
            prop_assert_eq!(actual, check.model.apply(by.as_ref(), &Request::Auth(request)));
            prop_assert_eq!(check.compare_auth(LogIndex(index), &store), Ok(()));
        }
    }
}
