//! Draws a request of any [`Kind`], from any user, with any options: valid or not, permitted or
//! not.
//!
//! A history cannot express every kind, nor borrowed identities. So most of these requests change
//! nothing that other clients rely on, and only the model judges them.

use bytes::Bytes;
use quorate_auth::{AuthRevision, Permission, PermissionKind, Request as Auth, vouched};
use quorate_checker::Random;
use quorate_member::{Alarm, AlarmKind, AlarmRequest, LeaseRequest, MembersRequest, Request};
use quorate_mvcc::{
    CompactRequest, Compare, CompareResult, CompareTarget, DeleteRangeRequest, GrantNumber,
    LeaseId, LeaseRevokeRequest, PutRequest, RangeRequest, RequestOp, Revision, Ttl, TxnRequest,
};
use quorate_oracle::etcd_model::Kind;
use quorate_oracle::etcd_model::validation::{MAX_DEPTH, MAX_OPERATIONS, MAX_TTL};
use quorate_raft::{Change, MembershipChange};

use super::{END_KEY, FIRST_KEY, kv_parts, options};
use crate::nodes::admin_requests::{BAD_URLS, UNKNOWN_MEMBER};
use crate::nodes::knowledge::Knowledge;
use crate::schedule::{Key, ROOT};

/// The users and roles that these requests change. No client logs in as one of them.
const SPARE_NAMES: [&str; 4] = ["x", "x", "y", ""];
const USERS: [&str; 8] = [ROOT, ROOT, "u0", "u1", "u1", "u2", "x", "y"];
const ROLES: [&str; 5] = [ROOT, "r1", "r2", "x", "y"];
/// The kinds with the most options and permissions, which half of the requests have.
const FREQUENT_KINDS: [Kind; 8] = [
    Kind::Range,
    Kind::Range,
    Kind::Txn,
    Kind::Txn,
    Kind::Txn,
    Kind::LeaseRevoke,
    Kind::LeaseKeepAlive,
    Kind::LeaseTimeToLive,
];
/// No client writes this key or grants this lease.
const MISSING_KEY: Bytes = Bytes::from_static(b"k0-");
const MISSING_LEASE: i64 = -7;
/// One request in this many is a write that takes effect.
const RECORDED_ONE_IN: u32 = 6;

pub(crate) struct AnyRequest<'a> {
    key: Key,
    value: Bytes,
    knowledge: &'a Knowledge,
    random: Random,
    /// Whether the client sends the request as its own user, and records it in the history.
    pub(crate) is_recorded: bool,
}

impl AnyRequest<'_> {
    pub(crate) fn new(
        key: Key,
        value: Bytes,
        number: u32,
        knowledge: &Knowledge,
    ) -> AnyRequest<'_> {
        let (random, is_recorded) =
            (Random::new(number.into()), number.is_multiple_of(RECORDED_ONE_IN));
        AnyRequest { key, value, knowledge, random, is_recorded }
    }

    /// A request, and the credential to send with it. `own` is the client's token.
    pub(crate) fn draw(&mut self, own: Option<&str>) -> (Request, Option<String>) {
        let own = own.map(str::to_owned);
        // Only runs with bounded clock drift have leases.
        if self.is_recorded && self.knowledge.lease.is_some() && self.one_in(8) {
            return (
                Request::Lease(LeaseRequest::Grant { id: None, ttl: Ttl(self.below(2)) }),
                own,
            );
        }
        if self.is_recorded {
            return (Request::Txn(self.txn(0, true)), own);
        }
        loop {
            let kinds = self.pick(&[Kind::ALL, &FREQUENT_KINDS]);
            let (kind, user) = (self.pick(kinds), self.pick(&USERS));
            let Some(request) = self.of_kind(kind) else { continue };
            let credential = match self.below(12) {
                // Only root could turn authentication off.
                _ if kind == Kind::AuthDisable => Some(vouched("u1", None)),
                0 => None,
                1 => Some(self.pick(&["unknown", "unknown.1", "unknown.999999"]).to_owned()),
                2 | 3 => Some(vouched(user, Some(AuthRevision(self.below(40))))),
                4..=6 => own,
                _ => Some(vouched(user, None)),
            };
            return (request, credential);
        }
    }

    fn of_kind(&mut self, kind: Kind) -> Option<Request> {
        let (name, id) = (self.pick(&SPARE_NAMES).to_owned(), self.lease());
        let (user, role) = (self.pick(&USERS).to_owned(), self.pick(&ROLES).to_owned());
        let ((key, range_end), flag) = (self.keys(), self.one_in(2));
        let alarm = self.pick(&[AlarmKind::NoSpace, AlarmKind::Corrupt]);
        let (auth, lease, members) = (Request::Auth, Request::Lease, Request::Members);
        Some(match kind {
            Kind::Range => Request::Range(self.range()),
            Kind::Put => Request::Put(self.failing_put()),
            Kind::DeleteRange => Request::DeleteRange(self.empty_delete()),
            Kind::Txn => Request::Txn(self.txn_without_effect()),
            Kind::Compact => {
                Request::Compact(CompactRequest { revision: Revision(self.pick(&[-1, i64::MAX])) })
            }
            Kind::LeaseGrant => lease(LeaseRequest::Grant { id: None, ttl: Ttl(MAX_TTL + 1) }),
            Kind::LeaseRevoke => lease(LeaseRequest::Revoke(LeaseRevokeRequest {
                id,
                grant: Some(GrantNumber(u64::MAX)),
            })),
            Kind::LeaseKeepAlive => lease(LeaseRequest::KeepAlive(id)),
            Kind::LeaseTimeToLive => lease(LeaseRequest::TimeToLive { id, keys: !self.one_in(4) }),
            Kind::LeaseList => lease(LeaseRequest::List),
            Kind::AlarmList => Request::Alarm(AlarmRequest::List(flag.then_some(alarm))),
            Kind::AlarmDisarm => {
                Request::Alarm(AlarmRequest::Disarm(Alarm { member: UNKNOWN_MEMBER, kind: alarm }))
            }
            Kind::Hash => Request::Hash,
            Kind::HashKv => Request::HashKv(self.revision(2)),
            Kind::MemberList => members(MembersRequest::List),
            Kind::MemberAdd => {
                let peer_urls = vec![self.pick(&BAD_URLS).to_owned()];
                members(MembersRequest::Add { id: UNKNOWN_MEMBER, peer_urls, is_learner: flag })
            }
            Kind::MemberRemove => members(MembersRequest::Remove(UNKNOWN_MEMBER)),
            Kind::MemberPromote => members(MembersRequest::Promote(UNKNOWN_MEMBER)),
            Kind::MemberUpdate => {
                let url = self.pick(&["https://a:1", "unix:///a", "unixs://", "http://:1"]);
                members(MembersRequest::Update {
                    id: UNKNOWN_MEMBER,
                    peer_urls: vec![url.to_owned()],
                })
            }
            Kind::ChangeMembers => {
                Request::ChangeMembers(MembershipChange::single(Change::Remove(UNKNOWN_MEMBER)))
            }
            Kind::MoveLeader => Request::TransferLeadership(UNKNOWN_MEMBER),
            Kind::AuthDisable => auth(Auth::Disable),
            Kind::AuthStatus => auth(Auth::Status),
            Kind::Password => auth(Auth::Password { name: user }),
            Kind::Authenticate => {
                let checked = AuthRevision(self.pick(&[0, 1, 1 << 32]));
                auth(Auth::Authenticate { name: user, checked, nonce: "unused".to_owned() })
            }
            Kind::UserAdd => auth(Auth::UserAdd { name, password: flag.then_some(role) }),
            Kind::UserDelete => auth(Auth::UserDelete { name }),
            Kind::UserGet => auth(Auth::UserGet { name: user }),
            Kind::UserList => auth(Auth::UserList),
            Kind::UserChangePassword => auth(Auth::UserChangePassword { name, password: role }),
            Kind::UserGrantRole => auth(Auth::UserGrantRole { name, role }),
            Kind::UserRevokeRole => auth(Auth::UserRevokeRole { name, role }),
            Kind::RoleAdd => auth(Auth::RoleAdd { name }),
            Kind::RoleDelete => auth(Auth::RoleDelete { name }),
            Kind::RoleGet => auth(Auth::RoleGet { name: role }),
            Kind::RoleList => auth(Auth::RoleList),
            Kind::RoleGrantPermission => {
                let kind = if flag { PermissionKind::Read } else { PermissionKind::Write };
                let permission = (!self.is_odd()).then_some(Permission { kind, key, range_end });
                auth(Auth::RoleGrantPermission { name, permission })
            }
            Kind::RoleRevokePermission => auth(Auth::RoleRevokePermission { name, key, range_end }),
            // These concern all clients, so the administrator and the operator send them.
            Kind::AuthEnable | Kind::AlarmActivate => return None,
            // Only members make these.
            Kind::LeaseCheckpoint | Kind::MemberPublish | Kind::ClusterVersion => return None,
        })
    }

    fn below(&mut self, bound: u64) -> u64 {
        self.random.next() % bound
    }

    fn one_in(&mut self, cases: u64) -> bool {
        self.below(cases) == 0
    }

    fn pick<T: Clone>(&mut self, choices: &[T]) -> T {
        choices[self.below(choices.len() as u64) as usize].clone()
    }

    /// Whether to draw something invalid, or something that a history cannot express.
    fn is_odd(&mut self) -> bool {
        !self.is_recorded && self.one_in(16)
    }

    /// The operation's key, or one of its neighbours.
    fn key(&mut self) -> Key {
        Key(self.key.0 ^ self.pick(&[0, 0, 1, 2, 3]))
    }

    fn keys(&mut self) -> (Bytes, Bytes) {
        let key = self.key().bytes();
        match self.below(8) {
            0 if self.is_odd() => (Bytes::new(), key),
            0 | 1 => (key, self.key().bytes()),
            2 => (key.clone(), [&key[..], &[0]].concat().into()),
            3 if !self.is_recorded => (key, Bytes::from_static(&[0])),
            _ => (key, Bytes::new()),
        }
    }

    fn lease(&mut self) -> LeaseId {
        let seen = self.knowledge.lease.filter(|_| !self.one_in(8));
        seen.or(LeaseId::from_wire(MISSING_LEASE)).expect("it is not 0")
    }

    /// Draws a revision, mostly a recent one, in one of `cases` calls.
    fn revision(&mut self, cases: u64) -> Option<Revision> {
        let reach = self.pick(&[3, 12, 80]);
        let revision = match self.is_odd() {
            true => Revision(self.pick(&[-1, -2, self.knowledge.revision + 2, i64::MAX])),
            false => self.knowledge.revision_before(self.below(reach) as u32),
        };
        self.one_in(cases).then_some(revision)
    }

    fn range(&mut self) -> RangeRequest {
        let all = (Bytes::from_static(FIRST_KEY), Bytes::from_static(END_KEY));
        let (key, range_end) = if self.one_in(2) { all } else { self.keys() };
        RangeRequest {
            key,
            range_end,
            revision: self.revision(3),
            serializable: self.one_in(2),
            keys_only: self.one_in(3),
            min_mod_revision: self.revision(6),
            max_mod_revision: self.revision(6),
            min_create_revision: self.revision(6),
            max_create_revision: self.revision(6),
            ..options::list(self.random.next() as u32, self.knowledge)
        }
    }

    fn compare(&mut self) -> Compare {
        let (key, number) = (self.key(), self.random.next() as u32);
        let mut compare = options::compare(key, self.key(), number, self.knowledge);
        match self.below(6) {
            0 => compare.target = CompareTarget::Lease(LeaseId::to_wire(Some(self.lease()))),
            1 => {
                compare.target =
                    CompareTarget::ModRevision(self.knowledge.mod_revision(&compare.key))
            }
            2 => (compare.key, compare.range_end) = self.keys(),
            3 if self.is_odd() => compare.target = CompareTarget::Undefined(9),
            4 if self.is_odd() => compare.result = CompareResult::Undefined(9),
            _ => {}
        }
        compare
    }

    fn put(&mut self) -> PutRequest {
        let (ignore_value, ignore_lease) = (self.one_in(6), self.one_in(6));
        let has_value = !ignore_value && !self.one_in(8) || self.is_odd();
        let value = if has_value { self.value.clone() } else { Bytes::new() };
        let has_lease =
            !ignore_lease && self.knowledge.lease.is_some() && self.one_in(3) || self.is_odd();
        let (lease, prev_kv) = (has_lease.then(|| self.lease()), self.one_in(2));
        PutRequest { key: self.keys().0, value, lease, prev_kv, ignore_value, ignore_lease }
    }

    fn failing_put(&mut self) -> PutRequest {
        match self.put() {
            put if put.ignore_value || put.ignore_lease => PutRequest { key: MISSING_KEY, ..put },
            put => PutRequest { lease: LeaseId::from_wire(MISSING_LEASE), ..put },
        }
    }

    fn empty_delete(&mut self) -> DeleteRangeRequest {
        let key = if self.is_odd() { Bytes::new() } else { self.key().bytes() };
        // An end of one zero byte would mean all keys.
        let range_end = if key[..] == [0] { MISSING_KEY } else { key };
        DeleteRangeRequest { key: range_end.clone(), range_end, prev_kv: self.one_in(2) }
    }

    fn txn(&mut self, depth: u32, writes: bool) -> TxnRequest {
        let compare = (0..self.below(3)).map(|_| self.compare()).collect();
        let [success, failure] = [4, 3]
            .map(|bound| (0..self.below(bound)).map(|_| self.operation(depth, writes)).collect());
        TxnRequest { compare, success, failure }
    }

    fn operation(&mut self, depth: u32, writes: bool) -> RequestOp {
        match self.below(8) {
            0 if depth < 2 => RequestOp::Txn(self.txn(depth + 1, writes)),
            1..=3 if writes => RequestOp::Put(self.put()),
            4 | 5 if writes => {
                let (key, range_end) = self.keys();
                RequestOp::DeleteRange(DeleteRangeRequest {
                    key,
                    range_end,
                    prev_kv: self.one_in(2),
                })
            }
            _ => RequestOp::Range(self.range()),
        }
    }

    fn txn_without_effect(&mut self) -> TxnRequest {
        let branches = |success, failure| TxnRequest { compare: Vec::new(), success, failure };
        match self.below(16) {
            // At the limits of depth and length, or just beyond them.
            0 => (1..MAX_DEPTH + self.below(2) as usize)
                .fold(TxnRequest::default(), |inner, _| kv_parts::txn(vec![RequestOp::Txn(inner)])),
            1 => {
                let length = MAX_OPERATIONS - self.below(2) as usize;
                let long =
                    branches(Vec::new(), vec![RequestOp::Txn(TxnRequest::default()); length]);
                branches(Vec::new(), vec![RequestOp::Txn(long)])
            }
            // A refusal undoes the operations before it.
            2..=4 => {
                kv_parts::txn(vec![self.operation(0, true), RequestOp::Put(self.failing_put())])
            }
            // A branch that does not run needs permission and space all the same.
            5..=9 => branches(self.txn(1, false).success, vec![self.operation(0, true)]),
            _ => self.txn(0, false),
        }
    }
}

#[cfg(test)]
mod tests {
    use quorate_oracle::etcd_model::Model;
    use quorate_oracle::etcd_model::validation::validate;

    use super::*;
    use crate::nodes::request_translation::LiveArguments;
    use crate::nodes::{Message, step_descriptions};

    #[test]
    fn each_kind_draws_a_request_of_that_kind() {
        let knowledge = Knowledge::default();
        let mut any = AnyRequest::new(Key(1), "v".into(), 1, &knowledge);
        let drawn = Kind::ALL.iter().filter_map(|kind| Some((*kind, any.of_kind(*kind)?)));
        let drawn = drawn.inspect(|(kind, request)| assert_eq!(Kind::of(request), *kind));
        assert_eq!(drawn.count(), Kind::ALL.len() - 5);
    }

    #[test]
    fn a_trace_has_words_for_every_request() {
        let knowledge = Knowledge::default();
        for id in 0..5_000 {
            let (request, credential) =
                AnyRequest::new(Key(1), "v".into(), id, &knowledge).draw(None);
            let message = Message::Request { id, credential, request: Box::new(request) };
            assert!(!step_descriptions::of_message(&message).text.is_empty(), "{message:?}");
        }
    }

    #[test]
    fn only_recorded_requests_change_keys() {
        let (knowledge, mut model) = (Knowledge::default(), Model::new());
        for number in 0..5_000 {
            let key = Key(number % 5 + number / 7 % 2 * Key::ODD);
            let mut any = AnyRequest::new(key, "v".into(), number, &knowledge);
            let (mut request, mut credential) = any.draw(None);
            if !any.is_recorded {
                LiveArguments::new(&model, true, number).aim(&mut request, &mut credential);
            }
            let before = model.events.len();
            let _ = validate(&request).and_then(|()| model.apply(None, &request));
            assert!(any.is_recorded || model.events.len() == before, "{request:?}");
        }
        assert!(model.events.len() > 100);
    }
}
