//! The Lease service's calls that may name the id 0, which is `None` here. No lease has that id, so
//! the member gets no request for it, and the call itself has to check the client's login.

use bytes::Bytes;
use quorate_mvcc::{Error as StoreError, LeaseId, LeaseRevokeRequest, Revision, Ttl};

use super::admission::{admit, request};
use super::maintenance::{authorize, header};
use super::{CallError, CallResult, Driver, Header};
use crate::api::error::Error;
use crate::api::leases::{LeaseRequest, LeaseResponse};
use crate::api::request::{Privilege, Request, Response, ResponseBody};

const NOT_FOUND: CallError = CallError::Refused(Error::Store(StoreError::LeaseNotFound));

/// A lease that exists.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LiveLease {
    /// The full TTL.
    pub granted: Ttl,
    /// The remaining TTL.
    pub remaining: Ttl,
    /// The keys that are attached to it, if they were asked for.
    pub keys: Vec<Bytes>,
}

/// LeaseRevoke.
///
/// # Errors
/// If there is no such lease, or the request is refused.
pub async fn revoke_lease(driver: &mut impl Driver, id: Option<LeaseId>) -> CallResult<Header> {
    let revoke = id.map(|id| LeaseRequest::Revoke(LeaseRevokeRequest { id, grant: None }));
    Ok(Header::of(&ask(driver, revoke).await?))
}

/// LeaseTimeToLive. As in etcd, it is no error that there is no such lease.
///
/// # Errors
/// If the request is refused.
pub async fn time_to_live(
    driver: &mut impl Driver,
    id: Option<LeaseId>,
    keys: bool,
) -> CallResult<(Header, Option<LiveLease>)> {
    let response = match ask(driver, id.map(|id| LeaseRequest::TimeToLive { id, keys })).await {
        Err(NOT_FOUND) => {
            let visit = driver.visit(|it, _| header(it, it.revision().unwrap_or(Revision(0))));
            return Ok((visit.await?, None));
        }
        answer => answer?,
    };
    let header = Header::of(&response);
    match response.body {
        ResponseBody::Lease(LeaseResponse::TimeToLive { granted, remaining, keys, .. }) => {
            Ok((header, Some(LiveLease { granted, remaining, keys })))
        }
        other => unreachable!("a TTL query is answered with {other:?}"),
    }
}

/// LeaseKeepAlive: waits until these renewals of a stream may go to the member.
///
/// # Errors
/// Those of [`admit`], and a missing login if an id is 0.
pub async fn admit_renewals(driver: &mut impl Driver, ids: &[Option<LeaseId>]) -> CallResult<()> {
    if ids.contains(&None) {
        authorize(driver, Privilege::Login).await?;
    }
    if ids.iter().any(Option::is_some) {
        admit(driver, false).await?;
    }
    Ok(())
}

async fn ask(driver: &mut impl Driver, about: Option<LeaseRequest>) -> CallResult<Response> {
    match about {
        Some(about) => request(driver, Request::Lease(about)).await,
        None => authorize(driver, Privilege::Login).await.and(Err(NOT_FOUND)),
    }
}
