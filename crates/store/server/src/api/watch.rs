//! The Watch service: many watches on one stream.
//!
//! Each stream has flow control: it returns credit to the member once the client's connection has
//! taken a response. So a client that does not read delays no other one.

use std::future::Future;
use std::pin::Pin;
use std::task::{Context, Poll, ready};

use quorate_member::calls::Header;
use quorate_member::{Error, StreamRequest, StreamResponse};
use quorate_mvcc::{
    CancelReason, ChangeEvent, EventKind, Revision, WatchId, WatchNews, WatchRequest, WatchResponse,
};
use quorate_proto::etcdserverpb as pb;
use quorate_proto::etcdserverpb::watch_create_request::FilterType;
use quorate_proto::etcdserverpb::watch_request::RequestUnion;
use quorate_proto::mvccpb;
use quorate_proto::mvccpb::event::EventType;
use tokio::time::Instant;
use tokio_stream::Stream;
use tonic::{Code, Request, Response, Status, Streaming};

use super::{Api, Caller, EXPIRED_TOKEN, has_passed, kv_responses};
use crate::member_channel::{CallAccount, MemberStopped, Refusal, WatchStream};
use crate::net::stubs::etcdserverpb::watch_server::Watch;

/// How many bytes of responses may be in flight to one client.
const WATCH_CREDIT_BYTES: u64 = 1 << 20;
/// A stream returns credit once it has used this much. Returning it after each response would send
/// the member a message for every watcher and every change.
const CREDIT_REFILL_BYTES: u64 = WATCH_CREDIT_BYTES / 4;
/// A stream reads no further request while this many new watches are not confirmed. A member that
/// has to catch up first keeps twice as many requests of a stream, and ends it beyond that.
const MAX_UNCONFIRMED_WATCHES: usize = 128;

#[derive(Clone, Debug)]
pub(crate) struct WatchService(pub(crate) Api);

#[tonic::async_trait]
impl Watch for WatchService {
    type WatchStream = Responses;

    async fn watch(
        &self,
        request: Request<Streaming<pb::WatchRequest>>,
    ) -> Result<Response<Responses>, Status> {
        let caller = Caller::of(request.metadata());
        self.0.readiness().check_leader(caller.needs_leader).map_err(Refusal::Member)?;
        let (api, stopped) = (self.0.clone(), |MemberStopped| Refusal::Stopped);
        let call = request.extensions().get::<CallAccount>().cloned();
        let stream = api.open_stream(call.as_ref()).await?;
        if let Some(token) = caller.token {
            stream.send(StreamRequest::Identify(token)).await.map_err(stopped)?;
        }
        stream.send(StreamRequest::Room(WATCH_CREDIT_BYTES)).await.map_err(stopped)?;
        let monitor = api.clone();
        Ok(Response::new(Responses {
            api,
            stream,
            requests: Some(request.into_inner()),
            leaderless: caller
                .needs_leader
                .then(|| -> BoxFuture<()> { Box::pin(async move { monitor.leaderless().await }) }),
            token_expires: caller.expires,
            sending: None,
            call,
            encoding_turn: None,
            used_credit: 0,
            unconfirmed: 0,
            is_over: false,
        }))
    }
}

type BoxFuture<T> = Pin<Box<dyn Future<Output = T> + Send>>;

/// The responses to a stream of watches, until the client or the member is gone.
///
/// The connection's own task polls this stream, and each poll also forwards the client's requests
/// to the member. So no further task is woken between a change and its watcher.
pub(crate) struct Responses {
    api: Api,
    stream: WatchStream,
    /// The client's requests. A client that sends no further ones still receives responses.
    requests: Option<Streaming<pb::WatchRequest>>,
    /// Ends once there has been no leader for too long, if the client needs one.
    leaderless: Option<BoxFuture<()>>,
    /// When the stream's signed token expires, until the member has been told of it.
    token_expires: Option<Instant>,
    /// A request that waits for space in the member's queue.
    sending: Option<BoxFuture<Result<(), MemberStopped>>>,
    call: Option<CallAccount>,
    /// Ends when there is memory to encode the next response in.
    encoding_turn: Option<BoxFuture<()>>,
    /// The credit that responses have used and that is not returned yet.
    used_credit: u64,
    /// The new watches that the member has neither created nor refused yet.
    unconfirmed: usize,
    is_over: bool,
}

impl Stream for Responses {
    type Item = Result<pb::WatchResponse, Status>;

    fn poll_next(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        let responses = self.get_mut();
        if responses.is_over {
            return Poll::Ready(None);
        }
        let response = ready!(responses.poll_response(context));
        responses.is_over = response.is_err();
        Poll::Ready(Some(response))
    }
}

impl Responses {
    fn poll_response(
        &mut self,
        context: &mut Context<'_>,
    ) -> Poll<Result<pb::WatchResponse, Status>> {
        if let Some(leaderless) = &mut self.leaderless
            && leaderless.as_mut().poll(context).is_ready()
        {
            return Poll::Ready(Err(Refusal::Member(Error::NoLeader).into()));
        }
        loop {
            if let Some(sending) = &mut self.sending {
                ready!(sending.as_mut().poll(context)).map_err(|MemberStopped| Refusal::Stopped)?;
                self.sending = None;
            }
            let has_room = self.unconfirmed < MAX_UNCONFIRMED_WATCHES;
            let Some(requests) = self.requests.as_mut().filter(|_| has_room) else { break };
            match Pin::new(requests).poll_next(context) {
                Poll::Ready(Some(request)) => {
                    self.sending = to_request(request?).map(|request| self.forward(request));
                }
                Poll::Ready(None) => self.requests = None,
                Poll::Pending => break,
            }
        }
        ready!(self.poll_encoding_turn(context));
        let queued = ready!(self.stream.poll_next(context)).ok_or(Refusal::Stopped)?;
        let response = queued.result.map_err(Refusal::Member)?;
        self.used_credit += queued.credit;
        if self.used_credit >= CREDIT_REFILL_BYTES {
            self.sending = Some(self.send(StreamRequest::Room(self.used_credit)));
            self.used_credit = 0;
        }
        let response = from_response(&self.api, response);
        self.unconfirmed = self.unconfirmed.saturating_sub(response.created.into());
        Poll::Ready(Ok(response))
    }

    fn poll_encoding_turn(&mut self, context: &mut Context<'_>) -> Poll<()> {
        if let Some(call) = self.call.as_ref().filter(|_| self.stream.has_backlog()) {
            let turn = || Box::pin(call.clone().until_may_encode()) as BoxFuture<()>;
            ready!(self.encoding_turn.get_or_insert_with(turn).as_mut().poll(context));
            self.encoding_turn = None;
        }
        Poll::Ready(())
    }

    /// Sends a client's request. If the token has expired, the member first gets an invalid one,
    /// so that it refuses new watches.
    fn forward(&mut self, request: StreamRequest) -> BoxFuture<Result<(), MemberStopped>> {
        self.unconfirmed += usize::from(matches!(request, StreamRequest::Create(_)));
        if !has_passed(self.token_expires) {
            return self.send(request);
        }
        self.token_expires = None;
        let expiry = self.stream.send(StreamRequest::Identify(EXPIRED_TOKEN.to_owned()));
        let request = self.stream.send(request);
        Box::pin(async move {
            expiry.await?;
            request.await
        })
    }

    fn send(&self, request: StreamRequest) -> BoxFuture<Result<(), MemberStopped>> {
        Box::pin(self.stream.send(request))
    }
}

/// Translates a client's request; `None` if it is empty.
fn to_request(request: pb::WatchRequest) -> Option<StreamRequest> {
    Some(match request.request_union? {
        RequestUnion::CreateRequest(create) => StreamRequest::Create(to_watch(create)),
        RequestUnion::CancelRequest(cancel) => StreamRequest::Cancel(WatchId(cancel.watch_id)),
        RequestUnion::ProgressRequest(_) => StreamRequest::Progress,
    })
}

fn to_watch(create: pb::WatchCreateRequest) -> WatchRequest {
    let leaves_out = |kind: FilterType| create.filters.contains(&(kind as i32));
    WatchRequest {
        id: Some(WatchId(create.watch_id)).filter(|id| id.0 != 0),
        start: Revision::from_wire(create.start_revision),
        no_put: leaves_out(FilterType::Noput),
        no_delete: leaves_out(FilterType::Nodelete),
        key: create.key,
        range_end: create.range_end,
        prev_kv: create.prev_kv,
        progress: create.progress_notify,
        fragment: create.fragment,
    }
}

fn from_response(api: &Api, response: StreamResponse) -> pb::WatchResponse {
    let StreamResponse { member, term, response: WatchResponse { watch, revision, news } } =
        response;
    let mut response = pb::WatchResponse {
        header: Some(api.header_of(Header { member, term, revision })),
        watch_id: watch.0,
        ..Default::default()
    };
    match news {
        WatchNews::Created => response.created = true,
        WatchNews::Events { events, is_fragment } => {
            api.metrics.events_sent(events.len());
            response.fragment = is_fragment;
            response.events = events.iter().map(|event| from_event(event)).collect();
        }
        WatchNews::Progress => {}
        WatchNews::Canceled(reason) => {
            response.canceled = true;
            // As in etcd, a refused watch is reported as created, though it never existed.
            response.created = watch == WatchId::ALL;
            response.cancel_reason = cancel_reason_message(reason);
            if let CancelReason::Compacted(oldest) = reason {
                response.compact_revision = oldest.0;
            }
        }
    }
    response
}

/// The reason in etcd's words. A missing login or permission has the text of a gRPC error in Go.
fn cancel_reason_message(reason: CancelReason) -> String {
    let code = match reason {
        CancelReason::NotPermitted => Code::PermissionDenied,
        CancelReason::InvalidToken => Code::Unauthenticated,
        CancelReason::NoToken => Code::InvalidArgument,
        _ => return reason.to_string(),
    };
    format!("rpc error: code = {code:?} desc = {reason}")
}

fn from_event(event: &ChangeEvent) -> mvccpb::Event {
    let kind = match event.kind {
        EventKind::Put => EventType::Put,
        EventKind::Delete => EventType::Delete,
    };
    mvccpb::Event {
        r#type: kind as i32,
        kv: Some(kv_responses::from_key_value(event.kv.clone())),
        prev_kv: event.prev_kv.clone().map(kv_responses::from_key_value),
    }
}
