//! Carries out the recipes for locks and elections on behalf of a client.
//!
//! The recipes of [`quorate_member`] decide which requests to send and what to wait for; this
//! module does both.

pub(crate) mod elections;
pub(crate) mod locks;

use std::time::Duration;

use bytes::Bytes;
use quorate_member::recipes::{Acquisition, Departure, RecipeError, Step};
use quorate_member::{
    Error, LeaseRequest, LeaseResponse, Request, Response, ResponseBody, StreamRequest,
};
use quorate_mvcc::{LeaseId, Ttl, WatchNews, WatchRequest};
use quorate_proto::etcdserverpb::ResponseHeader;
use tonic::Status;

use super::{Api, Caller, wrong_kind};
use crate::member_channel::{ConnectionId, MemberStopped, Refusal};

/// The pause before a request is retried after a transient refusal.
const RETRY_DELAY: Duration = Duration::from_millis(100);
/// The TTL of the lease for a client that names none: etcd's default.
const DEFAULT_TTL_SECONDS: i64 = 60;
/// Only the first event of a watch matters, so it needs little flow-control credit.
const WATCH_CREDIT_BYTES: u64 = 1 << 16;

/// The interface of the recipes, each with its own type of outcome.
pub(super) trait Recipe {
    type Outcome;

    fn next(&self) -> Step<Self::Outcome>;
    fn answered(&mut self, result: Result<Response, Error>);
    fn woken(&mut self);
}

/// Deletes a waiter's key if its client leaves before it holds the lock or leads the election.
/// Otherwise the waiters behind it would wait for ever.
pub(super) struct WaiterGuard {
    api: Api,
    caller: Caller,
    key: Option<Bytes>,
}

impl WaiterGuard {
    pub(super) fn new(api: &Api, caller: &Caller, acquisition: &Acquisition) -> WaiterGuard {
        WaiterGuard {
            api: api.clone(),
            caller: caller.clone(),
            key: Some(acquisition.key().clone()),
        }
    }

    pub(super) fn disarm(mut self) {
        self.key = None;
    }
}

impl Drop for WaiterGuard {
    fn drop(&mut self) {
        let Some(key) = self.key.take() else { return };
        let (api, caller) = (self.api.clone(), self.caller.clone());
        tokio::spawn(async move {
            // If this fails, the key expires with its lease.
            let _ = api.run_recipe(&caller, &mut Departure::unlock(key)).await;
        });
    }
}

impl Api {
    /// Runs a recipe to its end. The header is that of the last answer.
    pub(super) async fn run_recipe<R: Recipe>(
        &self,
        caller: &Caller,
        recipe: &mut R,
    ) -> Result<(Option<ResponseHeader>, R::Outcome), Status> {
        let mut header = None;
        loop {
            match recipe.next() {
                Step::Done(outcome) => return Ok((header, outcome)),
                Step::Wait(watch) => {
                    self.wait_for(caller, watch).await?;
                    recipe.woken();
                }
                Step::Ask(request) => {
                    let answer = self.try_call(caller, request).await?;
                    header = answer.as_ref().ok().map(|answer| self.header_of(answer)).or(header);
                    recipe.answered(answer);
                }
            }
        }
    }

    /// Sends a request to the member. A refusal is returned after a pause, since the recipe may
    /// repeat the request.
    pub(super) async fn try_call(
        &self,
        caller: &Caller,
        request: Request,
    ) -> Result<Result<Response, Error>, Status> {
        let refused = match self.send(caller.clone(), request).response().await {
            Ok(answer) => return Ok(Ok(answer)),
            Err(Refusal::Member(error)) => error,
            Err(Refusal::Overloaded) => Error::TooManyRequests,
            Err(refusal) => return Err(refusal.into()),
        };
        tokio::time::sleep(RETRY_DELAY).await;
        Ok(Err(refused))
    }

    /// Waits until a watch has an event, or ends for any reason.
    pub(super) async fn wait_for(
        &self,
        caller: &Caller,
        watch: WatchRequest,
    ) -> Result<(), Status> {
        let stopped = |MemberStopped| Refusal::Stopped;
        let mut stream = self.open_stream(ConnectionId::default()).await?;
        if let Some(token) = caller.token.clone() {
            stream.send(StreamRequest::Identify(token)).await.map_err(stopped)?;
        }
        stream.send(StreamRequest::Room(WATCH_CREDIT_BYTES)).await.map_err(stopped)?;
        stream.send(StreamRequest::Create(watch)).await.map_err(stopped)?;
        loop {
            match stream.next().await.ok_or(MemberStopped).map_err(stopped)? {
                Ok(news) if news.response.news == WatchNews::Created => {}
                Ok(_) => return Ok(()),
                Err(_) => {
                    tokio::time::sleep(RETRY_DELAY).await;
                    return Ok(());
                }
            }
        }
    }

    /// The lease that the client names, or a new one.
    pub(super) async fn lease(&self, caller: &Caller, message: i64) -> Result<LeaseId, Status> {
        if let Some(lease) = LeaseId::from_wire(message) {
            return Ok(lease);
        }
        let grant = LeaseRequest::Grant { id: None, ttl: Ttl::from_wire(DEFAULT_TTL_SECONDS) };
        match self.call_as(caller, Request::Lease(grant)).await? {
            (_, ResponseBody::Lease(LeaseResponse::Granted(granted))) => Ok(granted.id),
            (_, other) => wrong_kind("grant", &other),
        }
    }
}

/// The error as etcd's own services for locks and elections return it.
pub(super) fn from_recipe(error: RecipeError) -> Status {
    match error {
        RecipeError::Refused(error) => Refusal::Member(error).into(),
        other => Status::unknown(other.to_string()),
    }
}
