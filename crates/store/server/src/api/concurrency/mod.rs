//! Carries out the recipes for locks and elections on behalf of a client.
//!
//! The recipes of [`quorate_member`] decide which requests to send and what to wait for; this
//! module does both.

pub(crate) mod elections;
pub(crate) mod locks;

use std::future::poll_fn;
use std::pin::Pin;
use std::time::Duration;

use quorate_member::recipes::{Acquisition, Departure, LockKey, RecipeError, RecipeStep};
use quorate_member::{
    Error, LeaseRequest, LeaseResponse, Request, Response, ResponseBody, StreamRequest,
    StreamResponse,
};
use quorate_mvcc::{KeyValue, LeaseId, Ttl, WatchNews, WatchRequest};
use quorate_proto::etcdserverpb::ResponseHeader;
use tonic::{Code, Status};

use super::{Api, Caller, wrong_kind};
use crate::member_channel::{MemberStopped, Refusal, WatchStream};

/// The pause before a request is retried after a transient refusal.
const RETRY_DELAY: Duration = Duration::from_millis(100);
/// The TTL of the lease for a client that names none: etcd's default.
const DEFAULT_TTL_SECONDS: i64 = 60;
/// A watch is of one key, or ends at its first event, so it needs little flow-control credit.
const WATCH_CREDIT_BYTES: u64 = 1 << 16;

type Answer = Result<Result<Response, Error>, Status>;

/// A call of Lock or Campaign. It cleans up when it is dropped, which happens however the call ends.
/// Otherwise the waiters behind its key would wait for as long as its lease lives.
struct AcquiringCall {
    api: Api,
    caller: Caller,
    /// `None` once the call has succeeded.
    acquisition: Option<Acquisition>,
    /// The request under way. It may write the key even if the client has left.
    pending: Option<Pin<Box<dyn Future<Output = Answer> + Send>>>,
}

impl AcquiringCall {
    async fn run(&mut self) -> Result<(Option<ResponseHeader>, LockKey), Status> {
        let acquisition = self.acquisition.as_mut().expect("a call runs once");
        let mut header = None;
        let mut has_begun = false;
        let place = loop {
            match acquisition.next() {
                RecipeStep::Done(outcome) => break outcome.map_err(from_recipe)?,
                RecipeStep::Wait(watch) => {
                    self.api.wait_for(&self.caller, watch).await?;
                    acquisition.woken();
                }
                RecipeStep::Ask(request) => {
                    let api = self.api.clone();
                    let caller = self.caller.clone();
                    let call = Box::pin(async move { api.try_call(&caller, request).await });
                    let answer = self.pending.insert(call).await;
                    self.pending = None;
                    let answer = answer?;
                    has_begun |= answer.is_ok();
                    if !has_begun {
                        give_up_at_timeout(&answer)?;
                    }
                    header = answer.as_ref().ok().map(|answer| self.api.header_of(answer));
                    acquisition.answered(answer);
                }
            }
        };
        self.acquisition = None;
        Ok((header, place))
    }
}

impl Drop for AcquiringCall {
    fn drop(&mut self) {
        let Some(mut acquisition) = self.acquisition.take() else { return };
        let pending = self.pending.take();
        let api = self.api.clone();
        // The key also has to go if the wait has outlasted a signed token.
        let caller = Caller { expires: None, ..self.caller.clone() };
        tokio::spawn(async move {
            if let Some(pending) = pending
                && let Ok(answer) = pending.await
            {
                acquisition.answered(answer);
            }
            if let Some(departure) = acquisition.clean_up() {
                // If this fails, the key expires with its lease.
                let _ = api.depart(&caller, departure).await;
            }
        });
    }
}

impl Api {
    /// Waits until the client holds the name. The header is that of the last answer.
    async fn acquire(
        &self,
        caller: Caller,
        acquisition: Acquisition,
    ) -> Result<(Option<ResponseHeader>, LockKey), Status> {
        let acquisition = Some(acquisition);
        AcquiringCall { api: self.clone(), caller, acquisition, pending: None }.run().await
    }

    /// Runs a departure to its end. The header is that of the last answer.
    async fn depart(
        &self,
        caller: &Caller,
        mut departure: Departure,
    ) -> Result<(Option<ResponseHeader>, Result<(), RecipeError>), Status> {
        let mut header = None;
        loop {
            let request = match departure.next() {
                RecipeStep::Ask(request) => request,
                RecipeStep::Done(outcome) => return Ok((header, outcome)),
                RecipeStep::Wait(_) => unreachable!("a departure needs no watch"),
            };
            let is_first_look = matches!(request, Request::Range(_));
            let mut answer = self.try_call(caller, request).await?;
            if is_first_look {
                give_up_at_timeout(&answer)?;
            }
            header = answer.as_ref().ok().map(|answer| self.header_of(answer));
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

    /// Sends a request to the member. A refusal is returned after a pause, since the recipe may
    /// repeat the request.
    async fn try_call(&self, caller: &Caller, request: Request) -> Answer {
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
        let stream = self.open_stream(None).await?;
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

/// Ends a call that has yet to see its key. A member that is cut off may not hear that its client has
/// gone, and would later act on a key that the client has since written elsewhere.
fn give_up_at_timeout(answer: &Result<Response, Error>) -> Result<(), Status> {
    match answer {
        Err(Error::TimedOut) => Err(from_refusal(Refusal::Member(Error::TimedOut))),
        _ => Ok(()),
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
