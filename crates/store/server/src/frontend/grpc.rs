//! Validates gRPC calls, dispatches them to their services, and counts and times them.

use std::convert::Infallible;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};

use bytes::Bytes;
use http_body_util::BodyExt as _;
use hyper::body::{Body as HttpBody, Frame, Incoming};
use hyper::header::CONTENT_TYPE;
use hyper::{HeaderMap, Method as HttpMethod, Request, Response, StatusCode, Version};
use tokio::time::Instant;
use tonic::body::Body;
use tonic::codegen::{Service as _, StdError};
use tonic::service::Routes;
use tonic::{Code, Status};

use super::compression::{self, Gzip};
use super::grpc_deadline;
use super::handler_trait::{Client, ClientConnection, ResponseFuture};
use super::kv_fast_path::KvFastPath;
use super::large_range_encoding::Format;
use super::message_limits::{LimitedMessages, MessageBoundaries, MessageLimits};
use super::read_ahead::read_ahead;
use super::upload_budget::UploadBudget;
use crate::api::large_range::ListBudget;
use crate::api::watch::WatchService;
use crate::member_channel::CallAccount;
use crate::metrics::{Call, Method, Metrics};
use crate::net::Signer;
use crate::net::caller_identity::{self, CertificateUser};
use crate::net::stubs::etcdserverpb::kv_server;
use crate::net::stubs::etcdserverpb::watch_server::{self, WatchServer};
use crate::proto_descriptors;
use crate::slow_log::{RequestTimer, SlowRequests};

/// The reflection method, which serves the descriptors and is not among them.
const REFLECTION_PATH: &str = "/grpc.reflection.v1.ServerReflection/ServerReflectionInfo";

/// The gRPC services of one thread.
pub(crate) struct Grpc {
    pub(crate) routes: Routes,
    /// tonic's router costs as much as the service does, so KV and Watch calls bypass it.
    pub(crate) kv: KvFastPath,
    pub(crate) watch: WatchServer<WatchService>,
    pub(crate) signer: Option<Arc<Signer>>,
    pub(crate) limits: MessageLimits,
    pub(super) uploads: Arc<UploadBudget>,
    /// Has the memory in which large responses are compressed.
    pub(crate) lists: Arc<ListBudget>,
    pub(crate) metrics: Metrics,
    pub(crate) slow_requests: Arc<SlowRequests>,
}

/// A call under way. Dropping it counts the call, and logs it if it was slow.
struct ObservedCall {
    counts: Call,
    _timer: Option<RequestTimer>,
}

/// Whether a request is meant as gRPC, even if it is not a valid call.
pub(super) fn is_grpc<B>(request: &Request<B>) -> bool {
    request.version() == Version::HTTP_2
        && (has_grpc_type(request.headers()) || is_of_a_service(request.uri().path()))
}

fn has_grpc_type(headers: &HeaderMap) -> bool {
    let kind = headers.get(CONTENT_TYPE).map(|kind| kind.as_bytes());
    let subtype = kind.and_then(|kind| kind.strip_prefix(b"application/grpc"));
    matches!(subtype, Some([] | [b'+' | b';', ..]))
}

fn is_of_a_service(path: &str) -> bool {
    proto_descriptors::services().get_service_by_name(split(path).0).is_some()
}

/// The service and the method that a path names.
fn split(path: &str) -> (&str, &str) {
    let path = path.trim_start_matches('/');
    path.rsplit_once('/').unwrap_or((path, ""))
}

impl Grpc {
    /// Answers a request that a client has sent as gRPC.
    pub(super) fn answer(&self, request: Request<Incoming>, client: &Client) -> ResponseFuture {
        let deadline = match admit(&request) {
            Ok(deadline) => deadline,
            Err((code, status)) => return refuse(code, status),
        };
        let connection = client.connection.clone();
        let method = self.metrics.of_method(request.uri().path());
        if method.is_some_and(|method| !method.takes_stream()) {
            return self.call(request, deadline, connection, &client.user);
        }
        let request = request.map(|body| read_ahead(body, &self.uploads));
        self.call(request, deadline, connection, &client.user)
    }

    /// Identifies the caller and calls a method. Every call of every client comes through here.
    pub(super) fn call<B>(
        &self,
        mut request: Request<B>,
        deadline: Option<Instant>,
        connection: ClientConnection,
        user: &CertificateUser,
    ) -> ResponseFuture
    where
        B: HttpBody<Data = Bytes, Error: Into<StdError>> + Send + Unpin + 'static,
    {
        caller_identity::vouch(request.headers_mut(), user, self.signer.as_deref());
        let path = request.uri().path();
        let method = self.metrics.of_method(path);
        if method.is_none() && path != REFLECTION_PATH {
            return refuse(StatusCode::OK, unknown(path));
        }
        let gzip = match Gzip::take_from(request.headers_mut()) {
            Ok(gzip) => gzip,
            Err(unknown) => return refuse(StatusCode::OK, unknown),
        };
        let version = request.headers().get("client-api-version").map(|value| value.as_bytes());
        let timer = method
            .filter(|method| is_timed(method))
            .map(|method| self.slow_requests.time(Arc::clone(method), connection.remote));
        let call = method.map(|method| ObservedCall {
            counts: Call::begin(Arc::clone(method), version),
            _timer: timer.clone(),
        });
        let upload = self.uploads.begin();
        let request = request.map(|body| match method {
            Some(method) if !method.takes_stream() => {
                LimitedMessages::first(body, self.limits, upload)
            }
            _ => LimitedMessages::all(body, self.limits, upload, method.cloned()),
        });
        let request = request.map(|messages| messages.in_gzip(gzip.requests));
        let method = method.map(|method| &**method);
        let answer = self.route(request, method, deadline, timer, connection.call);
        if !gzip.responses {
            return Box::pin(finish(answer, deadline, call));
        }
        let lists = Arc::clone(&self.lists);
        Box::pin(async move {
            let response = finish(answer, deadline, call).await?;
            Ok(compression::compress(response, lists))
        })
    }

    fn route<B>(
        &self,
        mut request: Request<LimitedMessages<B>>,
        method: Option<&Method>,
        deadline: Option<Instant>,
        timer: Option<RequestTimer>,
        account: Option<CallAccount>,
    ) -> ResponseFuture
    where
        B: HttpBody<Data = Bytes, Error: Into<StdError>> + Send + Unpin + 'static,
    {
        if let Some(method) = method.filter(|method| method.is_of(kv_server::SERVICE_NAME)) {
            return self.kv.answer(method.name(), request, deadline, timer, account);
        }
        if let Some(account) = account {
            request.extensions_mut().insert(account);
        }
        if method.is_some_and(|method| method.is_of(watch_server::SERVICE_NAME)) {
            return self.watch.clone().call(request.map(Body::new));
        }
        Box::pin(self.routes.clone().call(request.map(Body::new)))
    }
}

/// Whether a slow call of this method is logged. A stream lasts as long as its client likes, unless
/// it is a range in parts.
fn is_timed(method: &Method) -> bool {
    !method.is_stream() || method.is_of(kv_server::SERVICE_NAME)
}

/// The deadline of a valid call, or the refusal that etcd has for any other request.
fn admit<B>(request: &Request<B>) -> Result<Option<Instant>, (StatusCode, Status)> {
    let headers = request.headers();
    if !has_grpc_type(headers) {
        let kind = headers.get(CONTENT_TYPE).and_then(|kind| kind.to_str().ok());
        let what = format!("invalid gRPC request content-type {:?}", kind.unwrap_or_default());
        return Err((StatusCode::UNSUPPORTED_MEDIA_TYPE, Status::invalid_argument(what)));
    }
    let timeout = grpc_deadline::timeout(headers).map_err(|text| {
        let what = format!("malformed grpc-timeout: {text:?} is not 1 to 8 digits and a unit");
        (StatusCode::BAD_REQUEST, Status::internal(what))
    })?;
    if request.method() != HttpMethod::POST {
        let what = format!("a gRPC request has the method POST, not {}", request.method());
        return Err((StatusCode::METHOD_NOT_ALLOWED, Status::internal(what)));
    }
    match timeout.map(|timeout| Instant::now() + timeout) {
        Some(deadline) if deadline <= Instant::now() => {
            Err((StatusCode::OK, grpc_deadline::exceeded()))
        }
        deadline => Ok(deadline),
    }
}

fn unknown(path: &str) -> Status {
    let (service, method) = split(path);
    Status::unimplemented(match is_of_a_service(path) {
        true => format!("unknown method {method} for service {service}"),
        false => format!("unknown service {service}"),
    })
}

fn refuse(code: StatusCode, status: Status) -> ResponseFuture {
    let mut response = status.into_http();
    *response.status_mut() = code;
    Box::pin(std::future::ready(Ok(response)))
}

/// Enforces the call's deadline, and counts its final status.
async fn finish(
    answer: ResponseFuture,
    deadline: Option<Instant>,
    call: Option<ObservedCall>,
) -> Result<Response<Body>, Infallible> {
    let Ok(response) = grpc_deadline::within(deadline, answer)
        .await
        .unwrap_or_else(|exceeded| Ok(exceeded.into_http()));
    let limited = |body| grpc_deadline::DeadlineBody::new(body, deadline);
    let Some(mut call) = call else { return Ok(response.map(|body| Body::new(limited(body)))) };
    if response.extensions().get::<&Format>().is_some() {
        return Ok(response.map(|body| Body::new(CountedList { body, call: Some(call) })));
    }
    // A refusal has the status in its headers.
    let refusal = Status::from_header_map(response.headers());
    if refusal.is_some() || !call.counts.method().is_stream() {
        call.counts.ends_with(refusal.map_or(Code::Ok, |refusal| refusal.code()));
        return Ok(response);
    }
    let mut boundaries = MessageBoundaries::default();
    Ok(response.map(|body| {
        Body::new(limited(body).map_frame(move |frame| {
            // The closure has to own the timer too, and not only the field that it uses.
            let ObservedCall { counts, _timer } = &mut call;
            if let Some(data) = frame.data_ref() {
                counts.method().sent(boundaries.count_ends(data));
            } else if let Some(status) = frame.trailers_ref().and_then(Status::from_header_map) {
                counts.ends_with(status.code());
            }
            frame
        }))
    }))
}

/// The body of a streamed list. That can fail after its first bytes, so its call counts at its end.
struct CountedList {
    body: Body,
    call: Option<ObservedCall>,
}

impl HttpBody for CountedList {
    type Data = Bytes;
    type Error = Status;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, Status>>> {
        let frame = ready!(Pin::new(&mut self.body).poll_frame(context));
        // A list in JSON has no trailers: it is aborted, or just ends.
        let code = match &frame {
            Some(Ok(frame)) => {
                frame.trailers_ref().and_then(Status::from_header_map).map(|it| it.code())
            }
            Some(Err(status)) => Some(status.code()),
            None => Some(Code::Ok),
        };
        if let Some(code) = code
            && let Some(mut call) = self.call.take()
        {
            call.counts.ends_with(code);
        }
        Poll::Ready(frame)
    }
}
