//! The Lock and Election services: carries the [recipes](crate::recipes) out for a client.
//!
//! A member that is cut off may not hear that its client has given a call up, and has since called
//! again elsewhere. So a call acts on a key that it has not written only within the request timeout.

use bytes::Bytes;
use quorate_auth::Error as AuthError;
use quorate_mvcc::{DeleteRangeRequest, KeyValue, LeaseId, Ttl, WatchNews, WatchRequest};

use super::admission::{RETRY_DELAY_NS, attempt, deadline, request};
use super::{CallError, CallResult, Driver, Header, Sender};
use crate::api::error::Error;
use crate::api::inputs_and_outputs::StreamResponse;
use crate::api::leases::{LeaseRequest, LeaseResponse};
use crate::api::request::{Request, Response, ResponseBody};
use crate::recipes::{self, Acquisition, Departure, LockKey, RecipeStep, is_transient};
use crate::time::Time;

/// The TTL of the lease for a client that names none: etcd's default.
const DEFAULT_TTL: Ttl = Ttl(60);

/// Lock and Campaign: waits until the client holds the name. A lock has the empty value.
///
/// `answer` gets the outcome, and returns whether the client is still there to take it. The call then
/// goes on to clean up, or the waiters behind its key would wait for as long as its lease lives.
pub async fn acquire(
    driver: &mut impl Driver,
    name: Bytes,
    lease: Option<LeaseId>,
    value: Bytes,
    answer: impl FnOnce(CallResult<(Header, LockKey)>) -> bool,
) {
    let deadline = deadline(driver);
    let mut acquisition = match lease_or_new(driver, lease).await {
        Ok(lease) => Acquisition::campaign(name, lease, value),
        Err(error) => {
            answer(Err(error));
            return;
        }
    };
    let outcome = compete(driver, &mut acquisition, deadline).await;
    let holds = outcome.is_ok();
    if answer(outcome) && holds {
        return;
    }
    if let Some(departure) = acquisition.clean_up() {
        // If this fails, the key expires with its lease.
        let _ = depart(driver, Sender::CleanUp, departure, None).await;
    }
}

async fn lease_or_new(driver: &mut impl Driver, lease: Option<LeaseId>) -> CallResult<LeaseId> {
    driver.readiness().check_leader(driver.needs_leader())?;
    if let Some(lease) = lease {
        return Ok(lease);
    }
    let grant = Request::Lease(LeaseRequest::Grant { id: None, ttl: DEFAULT_TTL });
    match request(driver, grant).await?.body {
        ResponseBody::Lease(LeaseResponse::Granted(granted)) => Ok(granted.id),
        other => unreachable!("a grant is answered with {other:?}"),
    }
}

async fn compete(
    driver: &mut impl Driver,
    acquisition: &mut Acquisition,
    deadline: Time,
) -> CallResult<(Header, LockKey)> {
    let mut header = None;
    loop {
        match acquisition.next() {
            RecipeStep::Done(outcome) => {
                let place = outcome?;
                return Ok((header.expect("an answer has granted the name"), place));
            }
            RecipeStep::Wait(watch) => {
                wait_for_events(driver, watch).await?;
                acquisition.woken();
            }
            RecipeStep::Ask(request) => {
                let deadline = acquisition.clean_up().is_none().then_some(deadline);
                let answer = attempt(driver, Sender::Client, request, deadline).await?;
                header = answer.as_ref().ok().map(Header::of);
                acquisition.answered(answer);
            }
        }
    }
}

/// Unlock: releases the lock with this key.
///
/// # Errors
/// If a request is refused, or the call takes longer than the request timeout.
pub async fn unlock(driver: &mut impl Driver, key: Bytes) -> CallResult<Header> {
    let deadline = Some(deadline(driver));
    match release(driver, Departure::unlock(key.clone())).await {
        // The recipe reads the key, and etcd asks only for the permission to write it.
        Err(CallError::Refused(Error::Auth(AuthError::PermissionDenied))) => {
            delete_unread(driver, key, deadline).await
        }
        outcome => outcome,
    }
}

/// This delete has no condition, so it is repeated only if it has had no effect for certain.
async fn delete_unread(
    driver: &mut impl Driver,
    key: Bytes,
    deadline: Option<Time>,
) -> CallResult<Header> {
    let delete = Request::DeleteRange(DeleteRangeRequest { key, ..DeleteRangeRequest::default() });
    loop {
        match attempt(driver, Sender::Client, delete.clone(), deadline).await? {
            Err(error) if is_transient(error) && error.is_definite() => {}
            answer => return Ok(Header::of(&answer?)),
        }
    }
}

/// Resign: gives leadership up.
///
/// # Errors
/// As for [`unlock`].
pub async fn resign(driver: &mut impl Driver, place: &LockKey) -> CallResult<Header> {
    release(driver, Departure::resign(place)).await
}

async fn release(driver: &mut impl Driver, departure: Departure) -> CallResult<Header> {
    driver.readiness().check_leader(driver.needs_leader())?;
    let deadline = Some(deadline(driver));
    depart(driver, Sender::Client, departure, deadline).await
}

async fn depart(
    driver: &mut impl Driver,
    sender: Sender,
    mut departure: Departure,
    deadline: Option<Time>,
) -> CallResult<Header> {
    let mut header = None;
    loop {
        let request = match departure.next() {
            RecipeStep::Ask(request) => request,
            RecipeStep::Done(outcome) => {
                outcome?;
                return Ok(header.expect("an answer has ended the departure"));
            }
            RecipeStep::Wait(_) => unreachable!("a departure needs no watch"),
        };
        let mut answer = attempt(driver, sender, request, deadline).await?;
        header = answer.as_ref().ok().map(Header::of);
        // A missing key counts as one of revision 0. Its delete changes nothing, but needs the
        // permission to write, as in etcd.
        if let Ok(Response { body: ResponseBody::Range(found), .. }) = &mut answer
            && found.kvs.is_empty()
        {
            found.kvs.push(KeyValue::default());
        }
        departure.answered(answer);
    }
}

/// Proclaim: gives the leader's key another value.
///
/// # Errors
/// If the client does not lead, or the request is refused.
pub async fn proclaim(
    driver: &mut impl Driver,
    place: &LockKey,
    value: Bytes,
) -> CallResult<Header> {
    let response = request(driver, recipes::proclaim(place, value)).await?;
    let ResponseBody::Txn(answer) = &response.body else {
        unreachable!("a proclamation is answered with {response:?}")
    };
    recipes::proclaimed(answer)?;
    Ok(Header::of(&response))
}

/// Leader: the key of an election's leader, with the value that it has proclaimed.
///
/// # Errors
/// If nobody leads, or the request is refused.
pub async fn leader(driver: &mut impl Driver, name: &Bytes) -> CallResult<(Header, KeyValue)> {
    let response = request(driver, recipes::leader(name)).await?;
    let ResponseBody::Range(answer) = &response.body else {
        unreachable!("a query about a leader is answered with {response:?}")
    };
    Ok((Header::of(&response), recipes::led_by(answer)?.clone()))
}

/// Waits until a watch has an event, or ends for any reason.
pub(super) async fn wait_for_events(
    driver: &mut impl Driver,
    watch: WatchRequest,
) -> CallResult<()> {
    driver.watch(watch).await?;
    let outcome = next_events(driver).await;
    driver.unwatch();
    outcome.map(drop)
}

/// The next response with events, unless the watch has ended.
pub(super) async fn next_events(driver: &mut impl Driver) -> CallResult<Option<StreamResponse>> {
    loop {
        match driver.next_response().await {
            Ok(reply) => match reply.response.news {
                WatchNews::Created | WatchNews::Progress => {}
                WatchNews::Events { .. } => return Ok(Some(reply)),
                WatchNews::Canceled(_) => return Ok(None),
            },
            Err(CallError::Refused(_)) => {
                driver.pause(RETRY_DELAY_NS).await;
                return Ok(None);
            }
            Err(other) => return Err(other),
        }
    }
}
