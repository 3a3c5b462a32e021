//! The one gate between clients and the applied state.
//!
//! A member starts from a state of any age: its log's commit index lags, it may have been down for
//! months, and its disk may be new. That state may lack the entry that enabled authentication, or
//! all keys. So it serves nobody until the member has applied a read index that it asked for after
//! its start. Whatever judges a client or answers one is a method of [`CaughtUp`], which only
//! [`AppliedState::caught_up`] makes.

use quorate_auth::{Identity, Request as AuthRequest};
use quorate_mvcc::Revision;

use crate::api::error::Error;
use crate::api::request::{Request, ResponseBody};
use crate::state::AppliedState;
use crate::state::cluster_metadata::ClusterState;

/// Whether the member has caught up since its start. It never closes again: from then on the state
/// may be stale, but is never older than one that a client has seen here.
#[derive(Debug, Default)]
pub(crate) struct Gate {
    is_open: bool,
}

impl Gate {
    pub(crate) fn open(&mut self) {
        self.is_open = true;
    }
}

/// The applied state of a member that has caught up.
#[derive(Clone, Copy, Debug)]
pub(crate) struct CaughtUp<'a>(&'a AppliedState);

impl AppliedState {
    pub(crate) fn is_caught_up(&self) -> bool {
        self.gate.is_open
    }

    /// The state for clients. A request that can wait does so before it gets here.
    pub(crate) fn caught_up(&self) -> Result<CaughtUp<'_>, Error> {
        if self.gate.is_open { Ok(CaughtUp(self)) } else { Err(Error::NotCaughtUp) }
    }
}

impl<'a> CaughtUp<'a> {
    pub(crate) fn revision(self) -> Revision {
        self.0.store.revision()
    }

    pub(crate) fn cluster(self) -> &'a ClusterState {
        &self.0.cluster
    }

    /// Checks a client's permissions, and then the alarms.
    pub(crate) fn check_request(
        self,
        identity: Option<&Identity>,
        request: &Request,
    ) -> Result<(), Error> {
        self.0.check_request(identity, request)
    }

    /// Checks a client's permissions.
    pub(crate) fn permit(
        self,
        identity: Option<&Identity>,
        request: &Request,
    ) -> Result<(), Error> {
        Ok(self.0.permit(identity, request)?)
    }

    /// Answers a client's question about users and roles.
    pub(crate) fn read_auth(
        self,
        identity: Option<&Identity>,
        request: &AuthRequest,
    ) -> Result<ResponseBody, Error> {
        let response = self.0.cluster.auth.read(identity, request)?;
        Ok(ResponseBody::Auth { revision: self.revision(), response })
    }
}
