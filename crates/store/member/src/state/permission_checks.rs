//! Checks that a user has the permissions that a request needs.
//!
//! A write's entry names its user, and the auth revision at which the user was identified. Every
//! member checks the write when it applies the entry, so all decide alike. A read is checked
//! against the state that it reads. Only requests that take effect without being applied are
//! checked earlier: membership changes, leadership transfers and lease renewals.
//!
//! A transaction needs permission for both branches, since a refusal would otherwise reveal the
//! compared keys.

use quorate_auth::{Access, Error, Identity, Request as AuthRequest, Response, Tokens};
use quorate_mvcc::{
    DeleteRangeRequest, LeaseId, LeaseRevokeRequest, Leases, PutRequest, RequestOp, TxnRequest,
};
use quorate_raft::LogIndex;

use crate::api::alarms::AlarmRequest;
use crate::api::error::Error as RequestError;
use crate::api::leases::LeaseRequest;
use crate::api::members::MembersRequest;
use crate::api::request::{Request, ResponseBody};
use crate::codec::Header;
use crate::state::AppliedState;
use crate::time::Time;

impl AppliedState {
    /// Checks an entry that is applied next. Clients' requests go through the [gate](super::gate).
    pub(crate) fn check_entry(
        &self,
        header: &Header,
        request: &Request,
    ) -> Result<(), RequestError> {
        self.check_request(header.identity.as_ref(), request)
    }

    /// Checks permissions and then alarms, so that a user without permission does not learn of an
    /// alarm.
    pub(super) fn check_request(
        &self,
        identity: Option<&Identity>,
        request: &Request,
    ) -> Result<(), RequestError> {
        self.permit(identity, request)?;
        self.cluster.refuses(request).map_or(Ok(()), Err)
    }

    /// Checks the user's permissions against the applied state.
    pub(super) fn permit(
        &self,
        identity: Option<&Identity>,
        request: &Request,
    ) -> Result<(), Error> {
        let auth = &self.cluster.auth;
        let check =
            || Ok(PermissionCheck { access: auth.access(identity)?, leases: self.store.leases() });
        match request {
            Request::Range(range) => check()?.access.read(&range.key, &range.range_end),
            Request::Put(put) => check()?.put(put),
            Request::DeleteRange(delete) => check()?.delete(delete),
            Request::Txn(txn) => check()?.txn(txn),
            Request::Lease(lease) => check()?.lease(lease),
            Request::Alarm(AlarmRequest::List(_)) | Request::Members(MembersRequest::List) => {
                check().map(drop)
            }
            Request::Compact(_)
            | Request::HashKv(_)
            | Request::Hash
            | Request::Alarm(_)
            | Request::Members(_)
            | Request::ChangeMembers(_)
            | Request::TransferLeadership(_) => auth.administrate(identity),
            // The store of users and roles has its own rules.
            Request::Auth(_) => Ok(()),
        }
    }

    /// Applies a request of the Auth service. The token of a login goes into `tokens`, if given.
    pub(crate) fn apply_auth(
        &mut self,
        identity: Option<&Identity>,
        request: &AuthRequest,
        index: LogIndex,
        (tokens, now): (Option<&mut Tokens>, Time),
    ) -> Result<ResponseBody, Error> {
        let auth = &mut self.cluster.auth;
        let response = auth.apply(identity, request, index.0)?;
        if let (AuthRequest::Authenticate { name, .. }, Response::Token(token)) =
            (request, &response)
            && let Some(tokens) = tokens
        {
            tokens.learn(token.clone(), name.clone(), auth.revision(), now.0);
        }
        Ok(ResponseBody::Auth { revision: self.store.revision(), response })
    }
}

/// A user's permissions, and the leases, through which requests reach keys that they do not name.
struct PermissionCheck<'a> {
    access: Access<'a>,
    leases: &'a Leases,
}

impl PermissionCheck<'_> {
    fn put(&self, put: &PutRequest) -> Result<(), Error> {
        self.access.write(&put.key, &[])?;
        if let Some(lease) = put.lease {
            // Only a user who may revoke the lease may attach a key to it.
            self.keys(lease, |key| self.access.write(key, &[]))?;
        }
        if put.prev_kv { self.access.read(&put.key, &[]) } else { Ok(()) }
    }

    fn delete(&self, delete: &DeleteRangeRequest) -> Result<(), Error> {
        self.access.write(&delete.key, &delete.range_end)?;
        if delete.prev_kv { self.access.read(&delete.key, &delete.range_end) } else { Ok(()) }
    }

    /// Checks both branches. A refusal that depended on the branch taken would reveal something
    /// about the compared keys.
    fn txn(&self, txn: &TxnRequest) -> Result<(), Error> {
        for condition in &txn.compare {
            self.access.read(&condition.key, &condition.range_end)?;
        }
        for operation in txn.success.iter().chain(&txn.failure) {
            match operation {
                RequestOp::Range(range) => self.access.read(&range.key, &range.range_end)?,
                RequestOp::Put(put) => self.put(put)?,
                RequestOp::DeleteRange(delete) => self.delete(delete)?,
                RequestOp::Txn(nested) => self.txn(nested)?,
            }
        }
        Ok(())
    }

    /// The end of a lease deletes its keys, and a renewal keeps them: both need permission to write
    /// them.
    fn lease(&self, request: &LeaseRequest) -> Result<(), Error> {
        match request {
            LeaseRequest::Revoke(LeaseRevokeRequest { id, .. }) | LeaseRequest::KeepAlive(id) => {
                self.keys(*id, |key| self.access.write(key, &[]))
            }
            LeaseRequest::TimeToLive { id, keys: true } => {
                self.keys(*id, |key| self.access.read(key, &[]))
            }
            // As in etcd, only a user who may read the keys of all leases sees their ids.
            LeaseRequest::List if !self.access.is_unlimited() => {
                let mut keys = self.leases.after(None).flat_map(|(id, _)| self.leases.keys(id));
                keys.try_for_each(|key| self.access.read(key, &[]))
            }
            LeaseRequest::Grant { .. }
            | LeaseRequest::TimeToLive { .. }
            | LeaseRequest::List
            | LeaseRequest::Checkpoint(_) => Ok(()),
        }
    }

    /// Checks every key of a lease, unless the user may access everything.
    fn keys(
        &self,
        lease: LeaseId,
        check: impl FnMut(&[u8]) -> Result<(), Error>,
    ) -> Result<(), Error> {
        match self.access.is_unlimited() {
            true => Ok(()),
            false => self.leases.keys(lease).try_for_each(check),
        }
    }
}
