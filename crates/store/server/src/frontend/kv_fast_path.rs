//! The fast path for unary KV calls. It bypasses tonic's server, which treats each call as a pair
//! of streams. That costs more than the member's work on a put, and tonic cannot send a message in
//! chunks.
//!
//! Nearly every request arrives in one frame along with its headers. A malformed message goes to
//! tonic's decoder, and so gets tonic's error.

use std::future::poll_fn;
use std::sync::Arc;

use bytes::Bytes;
use http_body_util::StreamBody;
use hyper::body::{Body as HttpBody, Frame};
use hyper::header::{CONTENT_TYPE, HeaderName, HeaderValue};
use hyper::{HeaderMap, Request, Response};
use prost::Message;
use quorate_member::budgets::answer_bytes;
use quorate_proto::etcdserverpb as pb;
use tokio::time::Instant;
use tokio_stream::StreamExt;
use tonic::body::Body;
use tonic::codec::Codec as _;
use tonic::codegen::{Service, StdError};
use tonic::metadata::MetadataMap;
use tonic::{Status, Streaming};

use super::handler_trait::ResponseFuture;
use super::large_range_encoding::{self, Format, PROTOBUF, whole_answer};
use super::message_limits::LimitedMessages;
use crate::api::kv::{KvService, Unary};
use crate::api::kv_responses;
use crate::api::large_range::{List, ListResponse, PendingList};
use crate::member_channel::CallAccount;
use crate::net::codec::{Codec, framed};
use crate::net::stubs::etcdserverpb::kv_server::KvServer;
use crate::slow_log::RequestTimer;

/// A larger answer is encoded while its client reads it.
const MAX_WHOLE_BYTES: u64 = 256 << 10;

/// The KV service, and tonic's server as the fallback.
pub(crate) struct KvFastPath {
    pub(crate) service: Arc<KvService>,
    /// The size limit of a request, also after it is decompressed.
    pub(crate) max_message_bytes: usize,
    pub(crate) server: KvServer<KvService>,
}

impl KvFastPath {
    /// Answers a call of one of the service's methods.
    pub(super) fn answer<B>(
        &self,
        method: &str,
        request: Request<LimitedMessages<B>>,
        deadline: Option<Instant>,
        timer: Option<RequestTimer>,
        account: Option<CallAccount>,
    ) -> ResponseFuture
    where
        B: HttpBody<Data = Bytes, Error: Into<StdError>> + Send + Unpin + 'static,
    {
        let format = request.extensions().get().copied().unwrap_or(Some(&PROTOBUF));
        let Some(format) = format else { return self.fall_back(request, timer, account) };
        let call = Call { service: Arc::clone(&self.service), format, deadline, timer, account };
        match method {
            "Range" => self.call::<pb::RangeRequest, B>(request, call),
            "Put" => self.call::<pb::PutRequest, B>(request, call),
            "Txn" => self.call::<pb::TxnRequest, B>(request, call),
            "DeleteRange" => self.call::<pb::DeleteRangeRequest, B>(request, call),
            _ => self.fall_back(request, call.timer, call.account),
        }
    }

    fn fall_back<B>(
        &self,
        mut request: Request<LimitedMessages<B>>,
        timer: Option<RequestTimer>,
        account: Option<CallAccount>,
    ) -> ResponseFuture
    where
        B: HttpBody<Data = Bytes, Error: Into<StdError>> + Send + Unpin + 'static,
    {
        if let Some(timer) = timer {
            request.extensions_mut().insert(timer);
        }
        if let Some(account) = account {
            request.extensions_mut().insert(account);
        }
        self.server.clone().call(request.map(Body::new))
    }

    fn call<U, B>(&self, request: Request<LimitedMessages<B>>, call: Call) -> ResponseFuture
    where
        U: Unary<Answer: Message> + Message + Default + 'static,
        B: HttpBody<Data = Bytes, Error: Into<StdError>> + Send + Unpin + 'static,
    {
        let (head, mut body) = request.into_parts();
        let metadata = MetadataMap::from_headers(head.headers);
        if let Some(message) = body.peek().and_then(|message| U::decode(message).ok()) {
            let pending = call.send(&metadata, message);
            return Box::pin(async move {
                Ok(call.answer::<U>(pending).await.unwrap_or_else(Status::into_http))
            });
        }
        let max_bytes = self.max_message_bytes;
        Box::pin(async move {
            let message = receive::<U, B>(body, max_bytes).await;
            let pending = message.and_then(|message| call.send(&metadata, message));
            Ok(call.answer::<U>(pending).await.unwrap_or_else(Status::into_http))
        })
    }
}

/// Waits for the only message of a call.
async fn receive<U, B>(mut body: LimitedMessages<B>, max_bytes: usize) -> Result<U, Status>
where
    U: Message + Default + 'static,
    B: HttpBody<Data = Bytes, Error: Into<StdError>> + Send + Unpin + 'static,
{
    let whole = poll_fn(|context| body.poll_peek(context)).await;
    if let Some(message) = whole.and_then(|message| U::decode(message).ok()) {
        return Ok(message);
    }
    let decoder = Codec::<(), U>::default().decoder();
    let mut messages = Streaming::new_request(decoder, Body::new(body), None, Some(max_bytes));
    messages.next().await.unwrap_or_else(|| Err(Status::internal("Missing request message.")))
}

/// The context that a call needs to stream a list.
struct Call {
    service: Arc<KvService>,
    format: &'static Format,
    deadline: Option<Instant>,
    timer: Option<RequestTimer>,
    account: Option<CallAccount>,
}

impl Call {
    fn send(&self, metadata: &MetadataMap, message: impl Unary) -> Result<PendingList, Status> {
        self.service.send(metadata, message, self.timer.as_ref(), self.account.as_ref())
    }

    async fn answer<U: Unary<Answer: Message>>(
        self,
        pending: Result<PendingList, Status>,
    ) -> Result<Response<Body>, Status> {
        let (header, scan) = match pending?.answer().await? {
            (header, ListResponse::Whole(body)) if answer_bytes(&body) > MAX_WHOLE_BYTES => {
                let response = kv_responses::from_body(header, body);
                return Ok(self.in_chunks(whole_answer::body(response, *self.format)?));
            }
            (header, ListResponse::Whole(body)) => {
                return Ok(respond(whole(framed(&U::to_client(header, body))?)));
            }
            (header, ListResponse::Streamed(scan)) => (header, scan),
        };
        // Boxed, to keep the futures of the many small calls small.
        Box::pin(async move {
            let list = List::begin(self.service.api.clone(), header, scan).await;
            Ok(self.in_chunks(large_range_encoding::body(list, *self.format, self.deadline).await?))
        })
        .await
    }

    fn in_chunks(&self, body: Body) -> Response<Body> {
        let mut response = respond(body);
        response.extensions_mut().insert(self.format);
        response
    }
}

/// A body of one message, with the status OK in its trailers.
fn whole(message: Vec<u8>) -> Body {
    let status = one_header(Status::GRPC_STATUS, "0");
    let frames = [Frame::data(Bytes::from(message)), Frame::trailers(status)];
    Body::new(StreamBody::new(tokio_stream::iter(frames).map(Ok::<_, Status>)))
}

fn respond(body: Body) -> Response<Body> {
    let mut response = Response::new(body);
    *response.headers_mut() = one_header(CONTENT_TYPE, "application/grpc");
    response
}

fn one_header(name: HeaderName, value: &'static str) -> HeaderMap {
    let mut headers = HeaderMap::with_capacity(1);
    headers.insert(name, HeaderValue::from_static(value));
    headers
}
