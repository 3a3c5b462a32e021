//! Carries out the recipes for locks and elections on behalf of a client.
//!
//! The recipes of [`quorate_member`] decide which requests to send and what to wait for; this
//! module does both.

pub(crate) mod elections;
pub(crate) mod locks;

use std::future::poll_fn;
use std::time::Duration;

use bytes::Bytes;
use quorate_member::recipes::{Acquisition, Departure, RecipeError, Step};
use quorate_member::{
    Error, LeaseRequest, LeaseResponse, Request, Response, ResponseBody, StreamRequest,
    StreamResponse,
};
use quorate_mvcc::{LeaseId, Ttl, WatchNews, WatchRequest};
use quorate_proto::etcdserverpb::ResponseHeader;
use tonic::{Code, Status};

use super::{Api, Caller, wrong_kind};
use crate::member_channel::{ConnectionId, MemberStopped, Refusal, WatchStream};

/// The pause before a request is retried after a transient refusal.
const RETRY_DELAY: Duration = Duration::from_millis(100);
/// The TTL of the lease for a client that names none: etcd's default.
const DEFAULT_TTL_SECONDS: i64 = 60;
/// A watch is of one key, or ends at its first event, so it needs little flow-control credit.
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
            // The key also has to go if the wait has outlasted a signed token.
            caller: Caller { expires: None, ..caller.clone() },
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
    ) -> Result<(), Refusal> {
        next_events(&mut self.watch(caller, watch).await?).await.map(drop)
    }

    /// Opens a stream with one watch.
    pub(super) async fn watch(
        &self,
        caller: &Caller,
        watch: WatchRequest,
    ) -> Result<WatchStream, Refusal> {
        let stream = self.open_stream(ConnectionId::default()).await?;
        let identify = caller.clone().into_token().map(StreamRequest::Identify);
        let begin = [StreamRequest::Room(WATCH_CREDIT_BYTES), StreamRequest::Create(watch)];
        for request in identify.into_iter().chain(begin) {
            stream.send(request).await.map_err(|MemberStopped| Refusal::Stopped)?;
        }
        Ok(stream)
    }

    /// The lease that the client names, or a new one.
    pub(super) async fn lease(&self, caller: &Caller, message: i64) -> Result<LeaseId, Status> {
        if let Some(lease) = LeaseId::from_wire(message) {
            return Ok(lease);
        }
        let grant = LeaseRequest::Grant { id: None, ttl: Ttl::from_wire(DEFAULT_TTL_SECONDS) };
        match self.call_as(caller, Request::Lease(grant)).await.map_err(from_refusal)? {
            (_, ResponseBody::Lease(LeaseResponse::Granted(granted))) => Ok(granted.id),
            (_, other) => wrong_kind("grant", &other),
        }
    }
}

/// The next response of a stream with one watch, unless the watch has ended.
pub(super) async fn next_events(
    stream: &mut WatchStream,
) -> Result<Option<StreamResponse>, Refusal> {
    loop {
        let queued = poll_fn(|context| stream.poll_next(context)).await.ok_or(Refusal::Stopped)?;
        let credit = stream.send(StreamRequest::Room(queued.credit));
        credit.await.map_err(|MemberStopped| Refusal::Stopped)?;
        match queued.result {
            Ok(reply) => match reply.response.news {
                WatchNews::Created | WatchNews::Progress => {}
                WatchNews::Events { .. } => return Ok(Some(reply)),
                WatchNews::Canceled(_) => return Ok(None),
            },
            Err(_) => {
                tokio::time::sleep(RETRY_DELAY).await;
                return Ok(None);
            }
        }
    }
}

/// The error as etcd's own services for locks and elections return it.
pub(super) fn from_recipe(error: RecipeError) -> Status {
    match error {
        RecipeError::Refused(error) => from_refusal(Refusal::Member(error)),
        other => Status::unknown(other.to_string()),
    }
}

/// etcd's services for locks and elections pass on the text of an error without its code. The code
/// on which clients try another member is kept.
pub(super) fn from_refusal(refusal: impl Into<Status>) -> Status {
    match refusal.into() {
        status if status.code() == Code::Unavailable => status,
        status => Status::unknown(status.message()),
    }
}
