//! etcd's gateway: every method as JSON over plain HTTP or a WebSocket, on the same port as gRPC.
//!
//! It turns a request into a gRPC call of the same services, so it decides nothing about
//! permissions. [`requests`] splits a body into JSON objects, [`json_to_protobuf`] encodes each,
//! and [`protobuf_to_json`] turns the service's messages and its status back into JSON.
//!
//! A token comes in `Authorization`, with or without `Bearer`, or in `Grpc-Metadata-Token`, and
//! `Grpc-Timeout` sets a deadline. All clients of the gateway share one allowance of
//! `--max-concurrent-streams` calls. Unlike etcd, it also serves HTTP/2 without TLS, and an error
//! in the JSON names the field and what that takes.

mod json_to_protobuf;
mod large_range_json;
mod paths;
mod protobuf_to_json;
mod requests;
mod websocket;
mod whole_messages;

use std::convert::Infallible;
use std::sync::Arc;

use axum::body::Body;
use axum::response::{IntoResponse as _, Response};
use futures_util::{StreamExt as _, stream};
use http_body_util::BodyExt as _;
use hyper::header::{AUTHORIZATION, CONTENT_TYPE, HeaderName, WWW_AUTHENTICATE};
use hyper::{HeaderMap, Method, Request, StatusCode, Version};
use prost_reflect::MethodDescriptor;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::time::{Instant, timeout};
use tonic::Status;

use self::protobuf_to_json::JsonResponses;
use self::requests::Requests;
pub(crate) use self::websocket::is_websocket;
use super::grpc::Grpc;
use super::grpc_deadline;
use super::handler_trait::Client;
use super::large_range_encoding::Format;
use super::message_limits::MessageLimits;
use super::read_ahead::read_ahead;
use crate::frontend::handler_trait::ClientConnection;
use crate::net::caller_identity::CertificateUser;

/// The gateway to the services of one thread.
#[derive(Clone)]
pub(crate) struct Gateway {
    pub(crate) grpc: Arc<Grpc>,
    /// A permit for each call that may be under way, on all threads together. As in etcd, the
    /// gateway has the limit of one connection.
    pub(crate) calls: Arc<Semaphore>,
}

/// The part of a path that names a method, if the path is one of the gateway's.
pub(super) fn method_path(path: &str) -> Option<&str> {
    path.strip_prefix("/v3/").or_else(|| path.strip_prefix("/v3beta/"))
}

impl Gateway {
    /// Answers a request for one of the gateway's paths.
    pub(super) async fn answer(&self, request: Request<Body>, client: &Client) -> Response {
        let path = method_path(request.uri().path()).unwrap_or_default();
        let method = match paths::method_at(path) {
            Some(method) => method,
            None if path == "maintenance/downgrade" => {
                return refusal(&Status::unimplemented("quorate cannot downgrade a cluster"));
            }
            None => return refusal(&Status::not_found("Not Found")),
        };
        if is_websocket(request.headers()) {
            return websocket::accept(self.clone(), method, request, client);
        }
        if request.method() != Method::POST {
            return refusal(&Status::unimplemented("Method Not Allowed"));
        }
        let (head, mut body) = request.into_parts();
        // What is unread of HTTP/1.1 stays in the socket.
        if head.version == Version::HTTP_2 && method.is_client_streaming() {
            body = read_ahead(body, &self.grpc.uploads);
        }
        let called = self.send(
            &method,
            &head.headers,
            body,
            client.connection.clone(),
            Some(&large_range_json::JSON),
        );
        let mut answers = match called.await {
            Ok(list) if list.extensions().get::<&Format>().is_some() => {
                return success(Body::new(list.into_body()));
            }
            called => to_answers(&method, called),
        };
        // The first response decides the HTTP status.
        let first = answers.next().await;
        if !method.is_server_streaming() {
            return match first {
                Some(Ok(answer)) => success(answer),
                Some(Err(status)) => refusal(&status),
                None => refusal(&Status::internal("the method has answered nothing")),
            };
        }
        let code = first
            .as_ref()
            .and_then(|first| first.as_ref().err())
            .map(protobuf_to_json::http_status);
        let lines = stream::iter(first).chain(answers).map(|answer| {
            let mut line = protobuf_to_json::in_stream(answer);
            line.push('\n');
            Ok::<_, Infallible>(line)
        });
        let lines = Body::from_stream(lines);
        match code {
            Some(code) => json_response(code, lines),
            None => success(lines),
        }
    }

    /// The limits for one message in JSON, which is larger than in protobuf: base64 adds a third,
    /// and fields have names.
    fn limits(&self) -> MessageLimits {
        MessageLimits {
            max_bytes: self.grpc.limits.max_bytes.saturating_mul(2),
            ..self.grpc.limits
        }
    }

    /// Calls a method with the messages in a body.
    async fn call(
        &self,
        method: &MethodDescriptor,
        headers: &HeaderMap,
        body: Body,
        connection: ClientConnection,
    ) -> JsonResponses {
        to_answers(method, self.send(method, headers, body, connection, None).await)
    }

    /// Like [`Gateway::call`], but returns the raw response. With a `format`, that may stream a
    /// list.
    async fn send(
        &self,
        method: &MethodDescriptor,
        headers: &HeaderMap,
        body: Body,
        connection: ClientConnection,
        format: Option<&'static Format>,
    ) -> CallResult {
        let timeout = grpc_deadline::timeout(headers)
            .map_err(|text| Status::invalid_argument(format!("invalid grpc-timeout: {text}")))?;
        // In etcd's gateway, zero stands for no timeout.
        let timeout = timeout.filter(|timeout| !timeout.is_zero());
        let deadline = timeout.map(|timeout| Instant::now() + timeout);
        let requests =
            Requests::new(body, method.input(), self.limits(), self.grpc.uploads.begin());
        let messages = match method.is_client_streaming() {
            true => requests.all(),
            false => grpc_deadline::within(deadline, requests.only()).await??,
        };
        let permit = grpc_deadline::within(deadline, self.wait_for_permit()).await??;
        let path = format!("/{}/{}", method.parent_service().full_name(), method.name());
        let mut request = Request::post(path).body(messages).expect("the path is valid");
        *request.headers_mut() = metadata(headers);
        request.extensions_mut().insert(format);
        // As in etcd, the gateway does not log clients in by their certificates.
        let Ok(response) =
            self.grpc.call(request, deadline, connection, &CertificateUser::default()).await;
        Ok(response.map(|body| {
            tonic::body::Body::new(body.map_frame(move |frame| {
                let _held_by_the_body = &permit;
                frame
            }))
        }))
    }

    async fn wait_for_permit(&self) -> Result<OwnedSemaphorePermit, Status> {
        let permit = timeout(self.grpc.limits.timeout, Arc::clone(&self.calls).acquire_owned());
        let what = "the gateway has as many calls under way as --max-concurrent-streams allows";
        permit.await.ok().and_then(Result::ok).ok_or_else(|| Status::resource_exhausted(what))
    }
}

type CallResult = Result<hyper::Response<tonic::body::Body>, Status>;

fn to_answers(method: &MethodDescriptor, called: CallResult) -> JsonResponses {
    let answers = called.and_then(|response| protobuf_to_json::of(method.output(), response));
    answers.unwrap_or_else(|refusal| stream::iter([Err(refusal)]).boxed())
}

/// The metadata of the call: `Authorization`, and each `Grpc-Metadata-…` whose name gRPC does not
/// reserve.
fn metadata(headers: &HeaderMap) -> HeaderMap {
    let passed_on = headers.iter().filter_map(|(name, value)| {
        let name = match name.as_str().strip_prefix("grpc-metadata-") {
            Some(name) if !name.starts_with("grpc-") => HeaderName::try_from(name).ok()?,
            _ if name == AUTHORIZATION => AUTHORIZATION,
            _ => return None,
        };
        Some((name, value.clone()))
    });
    passed_on.collect()
}

pub(super) fn json_response(code: StatusCode, body: impl Into<Body>) -> Response {
    (code, [(CONTENT_TYPE, "application/json")], body.into()).into_response()
}

fn success(body: impl Into<Body>) -> Response {
    let mut response = json_response(StatusCode::OK, body);
    let kind = "application/grpc".parse().expect("it can stand in a header");
    response.headers_mut().insert("grpc-metadata-content-type", kind);
    response
}

fn refusal(status: &Status) -> Response {
    let mut response =
        json_response(protobuf_to_json::http_status(status), protobuf_to_json::error(status));
    if response.status() == StatusCode::UNAUTHORIZED
        && let Ok(challenge) = status.message().parse()
    {
        response.headers_mut().insert(WWW_AUTHENTICATE, challenge);
    }
    response
}
