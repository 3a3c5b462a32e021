//! Aims an arbitrary request at what exists: the keys, leases, revisions, users, roles and members of
//! the reference model's present state, and their neighbours.
//!
//! Blind arguments mostly name nothing, or lie far from any boundary. These requests are not
//! recorded in the history, so an aimed one still changes nothing that other clients rely on,
//! however late it arrives.

use bytes::Bytes;
use quorate_auth::{AuthRevision, Request as Auth, vouched};
use quorate_checker::Random;
use quorate_member::{LeaseRequest, MembersRequest, Request};
use quorate_mvcc::{
    Compare, CompareTarget, KeyValue, LeaseId, RangeRequest, RequestOp, Revision, TxnRequest,
};
use quorate_oracle::etcd_model::{Model, State};

/// Looking at more keys would slow the runs with large stores down.
const MAX_KEYS_SEEN: usize = 64;

pub(crate) struct LiveArguments<'a> {
    model: &'a Model,
    state: &'a State,
    /// Whether no operator changes the membership, so that a voter stays one.
    has_fixed_members: bool,
    random: Random,
}

impl<'a> LiveArguments<'a> {
    pub(crate) fn new(model: &'a Model, has_fixed_members: bool, number: u32) -> LiveArguments<'a> {
        let state = model.state(model.last_index());
        // The request itself was drawn from `number`.
        LiveArguments { model, state, has_fixed_members, random: Random::new(!u64::from(number)) }
    }

    /// Aims half of the requests, and a quarter of their credentials.
    pub(crate) fn aim(&mut self, request: &mut Request, credential: &mut Option<String>) {
        // Only root could turn authentication off.
        if self.below(2) == 0 || *request == Request::Auth(Auth::Disable) {
            return;
        }
        self.request(request);
        if self.below(4) == 0
            && let Some(user) = self.any(self.state.auth.users.keys())
        {
            let signed_at = self.state.auth.revision().0.saturating_sub(self.below(4));
            *credential = Some(vouched(user, Some(AuthRevision(signed_at))));
        }
    }

    /// Like the functions below, it returns `None` if there is nothing to aim at.
    fn request(&mut self, request: &mut Request) -> Option<()> {
        match request {
            Request::Range(range) => self.range(range)?,
            Request::Txn(txn) => self.txn(txn),
            Request::Compact(compact) => {
                compact.revision = Revision(self.state.compacted.0 - self.below(2) as i64);
            }
            Request::HashKv(at) => *at = Some(self.revision()?),
            // The revocation names a grant that does not exist.
            Request::Lease(LeaseRequest::Revoke(revoke)) => revoke.id = self.lease()?,
            Request::Lease(LeaseRequest::TimeToLive { id, .. }) => *id = self.lease()?,
            Request::Members(MembersRequest::Promote(id)) if self.has_fixed_members => {
                *id = *self.any(&self.state.members.configuration.voters)?;
            }
            Request::Auth(auth) => self.auth(auth)?,
            _ => {}
        }
        Some(())
    }

    /// The user or role that a request changes stays a spare one.
    fn auth(&mut self, request: &mut Auth) -> Option<()> {
        let auth = &self.state.auth;
        match request {
            Auth::UserGet { name } | Auth::Password { name } => {
                name.clone_from(self.any(auth.users.keys())?);
            }
            Auth::RoleGet { name: role } | Auth::UserGrantRole { role, .. } => {
                role.clone_from(self.any(auth.roles.keys())?);
            }
            Auth::UserRevokeRole { name, role } => {
                role.clone_from(self.any(&auth.users.get(name)?.roles)?);
            }
            Auth::Authenticate { checked, .. } => checked.0 = auth.revision().0 - self.below(2),
            Auth::RoleGrantPermission { permission: Some(permission), .. } => {
                permission.key = self.bound()?;
                permission.range_end = self.bound()?;
            }
            Auth::RoleRevokePermission { name, key, range_end } => {
                let granted = self.any(auth.roles.get(name)?)?;
                *key = granted.key.clone();
                *range_end = self.neighbour(&granted.range_end);
            }
            _ => {}
        }
        Some(())
    }

    /// Leaves the writes alone, which were drawn so that they have no effect.
    fn txn(&mut self, txn: &mut TxnRequest) {
        for compare in &mut txn.compare {
            self.compare(compare);
        }
        for operation in txn.success.iter_mut().chain(&mut txn.failure) {
            match operation {
                RequestOp::Range(range) => _ = self.range(range),
                RequestOp::Txn(nested) => self.txn(nested),
                RequestOp::Put(_) | RequestOp::DeleteRange(_) => {}
            }
        }
    }

    fn compare(&mut self, compare: &mut Compare) -> Option<()> {
        let kv = self.key_value()?;
        compare.key = kv.key.clone();
        match &mut compare.target {
            CompareTarget::Version(version) => *version = self.around(kv.version),
            CompareTarget::CreateRevision(at) => *at = self.around(kv.create_revision.0),
            CompareTarget::ModRevision(at) => *at = self.around(kv.mod_revision.0),
            CompareTarget::Lease(id) => *id = self.around(LeaseId::to_wire(kv.lease)),
            CompareTarget::Value(value) => *value = self.neighbour(&kv.value),
            CompareTarget::Undefined(_) => {}
        }
        Some(())
    }

    fn range(&mut self, range: &mut RangeRequest) -> Option<()> {
        if range.range_end.is_empty() {
            range.key = self.bound()?;
        } else if self.below(2) == 0 {
            let mut bounds = [self.bound()?, self.bound()?];
            bounds.sort();
            [range.key, range.range_end] = bounds;
        }
        if range.limit > 0 {
            let keys = self.model.keys((&range.key, &range.range_end), self.state.revision);
            range.limit = self.around(keys.take(MAX_KEYS_SEEN).count() as i64).unsigned_abs();
        }
        let revisions = [
            &mut range.revision,
            &mut range.min_mod_revision,
            &mut range.max_mod_revision,
            &mut range.min_create_revision,
            &mut range.max_create_revision,
        ];
        for revision in revisions.into_iter().flatten() {
            *revision = self.revision()?;
        }
        Some(())
    }

    /// A key that exists or at which a permission begins or ends, or a neighbour.
    fn bound(&mut self) -> Option<Bytes> {
        let permissions = self.state.auth.roles.values().flatten();
        let ends = permissions.flat_map(|it| [&it.key, &it.range_end]).filter(|it| !it.is_empty());
        let bound = match self.any(ends) {
            Some(end) if self.below(2) == 0 => end,
            _ => &self.key_value()?.key,
        };
        Some(self.neighbour(bound))
    }

    fn revision(&mut self) -> Option<Revision> {
        let boundary = match self.below(4) {
            0 => self.state.compacted,
            1 => self.state.revision,
            2 => self.key_value()?.create_revision,
            _ => self.key_value()?.mod_revision,
        };
        Some(Revision(self.around(boundary.0).max(1)))
    }

    fn key_value(&mut self) -> Option<&'a KeyValue> {
        self.any(self.model.keys((&[0], &[0]), self.state.revision).take(MAX_KEYS_SEEN))
    }

    fn lease(&mut self) -> Option<LeaseId> {
        self.any(self.model.leases(self.model.last_index())).map(|(id, _)| id)
    }

    fn neighbour(&mut self, bytes: &Bytes) -> Bytes {
        match self.below(4) {
            0 => [&bytes[..], &[0]].concat().into(),
            1 if bytes.len() > 1 => bytes.slice(..bytes.len() - 1),
            _ => bytes.clone(),
        }
    }

    fn around(&mut self, number: i64) -> i64 {
        number.saturating_add(self.below(3) as i64 - 1)
    }

    fn any<T: Copy>(&mut self, items: impl IntoIterator<Item = T>) -> Option<T> {
        let items = Vec::from_iter(items);
        items.get(self.below(items.len().max(1) as u64) as usize).copied()
    }

    fn below(&mut self, bound: u64) -> u64 {
        self.random.next() % bound
    }
}
