//! etcd's gateway: every method as JSON over plain HTTP, on the same port as gRPC.
//!
//! This module owns the paths, and converts JSON to protobuf messages and back: bytes in base64,
//! 64-bit numbers as texts, names as in the `.proto` files. The requests go to the same services as
//! those of gRPC.

use std::sync::Arc;

use axum::Router;
use axum::body::{Body, Bytes};
use axum::extract::{Extension, Request};
use axum::http::header::{AUTHORIZATION, CONTENT_TYPE, TE};
use axum::http::{HeaderMap, HeaderValue, StatusCode};
use axum::response::{IntoResponse, Response};
use axum::routing::post;
use bytes::{Buf, BytesMut};
use http_body_util::BodyExt;
use prost_reflect::{
    DeserializeOptions, DynamicMessage, MessageDescriptor, MethodDescriptor, SerializeOptions,
};
use serde_json::{Value, json};
use tokio::sync::mpsc;
use tokio_stream::wrappers::ReceiverStream;
use tonic::{Code, Status};
use tower::ServiceExt;

use super::codec::{PREFIX, framed};
use crate::api::UNREAD;
use crate::descriptors;
use crate::driver::turns::ConnectionId;

/// The paths below `/v3/`, each with the service and the method that answer there.
const METHODS: &[(&str, &str, &str)] = &[
    ("kv/range", "etcdserverpb.KV", "Range"),
    ("kv/put", "etcdserverpb.KV", "Put"),
    ("kv/deleterange", "etcdserverpb.KV", "DeleteRange"),
    ("kv/txn", "etcdserverpb.KV", "Txn"),
    ("kv/compaction", "etcdserverpb.KV", "Compact"),
    ("watch", "etcdserverpb.Watch", "Watch"),
    ("lease/grant", "etcdserverpb.Lease", "LeaseGrant"),
    ("lease/revoke", "etcdserverpb.Lease", "LeaseRevoke"),
    ("kv/lease/revoke", "etcdserverpb.Lease", "LeaseRevoke"),
    ("lease/keepalive", "etcdserverpb.Lease", "LeaseKeepAlive"),
    ("lease/timetolive", "etcdserverpb.Lease", "LeaseTimeToLive"),
    ("kv/lease/timetolive", "etcdserverpb.Lease", "LeaseTimeToLive"),
    ("lease/leases", "etcdserverpb.Lease", "LeaseLeases"),
    ("kv/lease/leases", "etcdserverpb.Lease", "LeaseLeases"),
    ("cluster/member/add", "etcdserverpb.Cluster", "MemberAdd"),
    ("cluster/member/remove", "etcdserverpb.Cluster", "MemberRemove"),
    ("cluster/member/update", "etcdserverpb.Cluster", "MemberUpdate"),
    ("cluster/member/list", "etcdserverpb.Cluster", "MemberList"),
    ("cluster/member/promote", "etcdserverpb.Cluster", "MemberPromote"),
    ("maintenance/alarm", "etcdserverpb.Maintenance", "Alarm"),
    ("maintenance/status", "etcdserverpb.Maintenance", "Status"),
    ("maintenance/defragment", "etcdserverpb.Maintenance", "Defragment"),
    ("maintenance/hash", "etcdserverpb.Maintenance", "Hash"),
    ("maintenance/hashkv", "etcdserverpb.Maintenance", "HashKV"),
    ("maintenance/snapshot", "etcdserverpb.Maintenance", "Snapshot"),
    ("maintenance/transfer-leadership", "etcdserverpb.Maintenance", "MoveLeader"),
    ("auth/enable", "etcdserverpb.Auth", "AuthEnable"),
    ("auth/disable", "etcdserverpb.Auth", "AuthDisable"),
    ("auth/status", "etcdserverpb.Auth", "AuthStatus"),
    ("auth/authenticate", "etcdserverpb.Auth", "Authenticate"),
    ("auth/user/add", "etcdserverpb.Auth", "UserAdd"),
    ("auth/user/get", "etcdserverpb.Auth", "UserGet"),
    ("auth/user/list", "etcdserverpb.Auth", "UserList"),
    ("auth/user/delete", "etcdserverpb.Auth", "UserDelete"),
    ("auth/user/changepw", "etcdserverpb.Auth", "UserChangePassword"),
    ("auth/user/grant", "etcdserverpb.Auth", "UserGrantRole"),
    ("auth/user/revoke", "etcdserverpb.Auth", "UserRevokeRole"),
    ("auth/role/add", "etcdserverpb.Auth", "RoleAdd"),
    ("auth/role/get", "etcdserverpb.Auth", "RoleGet"),
    ("auth/role/list", "etcdserverpb.Auth", "RoleList"),
    ("auth/role/delete", "etcdserverpb.Auth", "RoleDelete"),
    ("auth/role/grant", "etcdserverpb.Auth", "RoleGrantPermission"),
    ("auth/role/revoke", "etcdserverpb.Auth", "RoleRevokePermission"),
    ("lock/lock", "v3lockpb.Lock", "Lock"),
    ("lock/unlock", "v3lockpb.Lock", "Unlock"),
    ("election/campaign", "v3electionpb.Election", "Campaign"),
    ("election/proclaim", "v3electionpb.Election", "Proclaim"),
    ("election/leader", "v3electionpb.Election", "Leader"),
    ("election/observe", "v3electionpb.Election", "Observe"),
    ("election/resign", "v3electionpb.Election", "Resign"),
];

/// A method, and the router that contains its service.
struct Called {
    services: Router,
    method: MethodDescriptor,
}

/// All paths of the gateway to these services.
pub(crate) fn to(services: &Router) -> Router {
    METHODS.iter().fold(Router::new(), |routes, (path, service, method)| {
        let service = descriptors::services().get_service_by_name(service).expect("it is described");
        let method = service.methods().find(|found| found.name() == *method);
        let method = method.expect("the service has the method");
        let called = Arc::new(Called { services: services.clone(), method });
        let call = move |headers: HeaderMap, from: Option<Extension<ConnectionId>>, body: Bytes| async move {
            called.ask(&headers, from.map(|from| from.0).unwrap_or_default(), &body).await
        };
        routes.route(&format!("/v3/{path}"), post(call))
    })
}

impl Called {
    async fn ask(&self, headers: &HeaderMap, from: ConnectionId, body: &[u8]) -> Response {
        let asked = match read(&self.method.input(), body) {
            Ok(asked) => asked,
            Err(error) => return refusal(&Status::invalid_argument(error.to_string())),
        };
        let path = format!("/{}/{}", self.method.parent_service().full_name(), self.method.name());
        let mut request = Request::post(path)
            .header(CONTENT_TYPE, "application/grpc")
            .header(TE, "trailers")
            .extension(from)
            .body(Body::from(asked.freeze()))
            .expect("the path is one");
        if let Some(token) = headers.get(AUTHORIZATION) {
            request.headers_mut().insert(AUTHORIZATION, token.clone());
        }
        let answered = self.services.clone().oneshot(request).await;
        let answered = answered.unwrap_or_else(|never| match never {});
        let mut answers = Answers::of(answered);
        if self.method.is_server_streaming() {
            return stream(self.method.output(), answers);
        }
        match answers.next().await {
            Some(Ok(answer)) => match write(&self.method.output(), answer) {
                Ok(value) => in_json(StatusCode::OK, value.to_string()),
                Err(status) => refusal(&status),
            },
            Some(Err(status)) => refusal(&status),
            None => refusal(&Status::internal("the method has answered nothing")),
        }
    }
}

/// Reads one message, or several for a stream, and gives each its prefix.
fn read(kind: &MessageDescriptor, body: &[u8]) -> Result<BytesMut, serde_json::Error> {
    let options = DeserializeOptions::new().deny_unknown_fields(false);
    let mut asked = BytesMut::new();
    let mut json = serde_json::Deserializer::from_slice(body);
    // An empty body stands for an empty message.
    let mut messages = Vec::new();
    while json.end().is_err() {
        let message = DynamicMessage::deserialize_with_options(kind.clone(), &mut json, &options)?;
        messages.push(message);
    }
    if messages.is_empty() {
        messages.push(DynamicMessage::new(kind.clone()));
    }
    for message in messages {
        asked.extend_from_slice(&framed(&message).map_err(serde::de::Error::custom)?);
    }
    Ok(asked)
}

fn write(kind: &MessageDescriptor, answer: Bytes) -> Result<Value, Status> {
    let options = SerializeOptions::new().use_proto_field_name(true);
    let message = DynamicMessage::decode(kind.clone(), answer);
    let message = message.map_err(|error| Status::internal(error.to_string()))?;
    let written = message.serialize_with_options(serde_json::value::Serializer, &options);
    written.map_err(|error| Status::internal(error.to_string()))
}

/// Answers with a line for each message, and one for the error that ends the stream, if there is
/// one.
fn stream(kind: MessageDescriptor, mut answers: Answers) -> Response {
    let (lines, body) = mpsc::channel(UNREAD);
    tokio::spawn(async move {
        loop {
            let answer = tokio::select! {
                answer = answers.next() => answer,
                () = lines.closed() => return,
            };
            let Some(answer) = answer else { return };
            let (line, is_last) = match answer.and_then(|answer| write(&kind, answer)) {
                Ok(value) => (json!({ "result": value }), false),
                Err(status) => (json!({ "error": in_words(&status) }), true),
            };
            if lines.send(Ok::<_, std::convert::Infallible>(format!("{line}\n"))).await.is_err()
                || is_last
            {
                return;
            }
        }
    });
    in_json(StatusCode::OK, Body::from_stream(ReceiverStream::new(body)))
}

/// The messages of an answer, one by one, and the status at its end.
struct Answers {
    body: Body,
    unread: BytesMut,
    ended: Option<Status>,
    is_over: bool,
}

impl Answers {
    fn of(response: Response) -> Answers {
        // A request that is refused at once has the status in its headers.
        let ended = Status::from_header_map(response.headers());
        Answers { body: response.into_body(), unread: BytesMut::new(), ended, is_over: false }
    }

    async fn next(&mut self) -> Option<Result<Bytes, Status>> {
        loop {
            if self.unread.len() >= PREFIX {
                let length = (&self.unread[1..PREFIX]).get_u32() as usize;
                if self.unread.len() >= PREFIX + length {
                    self.unread.advance(PREFIX);
                    return Some(Ok(self.unread.split_to(length).freeze()));
                }
            }
            if let Some(status) = self.ended.take() {
                self.is_over = true;
                return (status.code() != Code::Ok).then_some(Err(status));
            }
            if self.is_over {
                return None;
            }
            match self.body.frame().await {
                None => self.is_over = true,
                Some(Err(error)) => return Some(Err(Status::unavailable(error.to_string()))),
                Some(Ok(frame)) => match frame.into_data() {
                    Ok(data) => self.unread.extend_from_slice(&data),
                    Err(frame) => {
                        let trailers = frame.into_trailers().ok();
                        self.ended =
                            trailers.and_then(|trailers| Status::from_header_map(&trailers));
                    }
                },
            }
        }
    }
}

fn in_words(status: &Status) -> Value {
    json!({ "code": status.code() as i32, "message": status.message(), "details": [] })
}

fn refusal(status: &Status) -> Response {
    let code = match status.code() {
        Code::Ok => StatusCode::OK,
        Code::InvalidArgument | Code::FailedPrecondition | Code::OutOfRange => {
            StatusCode::BAD_REQUEST
        }
        Code::Unauthenticated => StatusCode::UNAUTHORIZED,
        Code::PermissionDenied => StatusCode::FORBIDDEN,
        Code::NotFound => StatusCode::NOT_FOUND,
        Code::AlreadyExists | Code::Aborted => StatusCode::CONFLICT,
        Code::ResourceExhausted => StatusCode::TOO_MANY_REQUESTS,
        Code::Unimplemented => StatusCode::NOT_IMPLEMENTED,
        Code::Unavailable => StatusCode::SERVICE_UNAVAILABLE,
        Code::DeadlineExceeded => StatusCode::GATEWAY_TIMEOUT,
        Code::Cancelled | Code::Unknown | Code::Internal | Code::DataLoss => {
            StatusCode::INTERNAL_SERVER_ERROR
        }
    };
    in_json(code, in_words(status).to_string())
}

fn in_json(code: StatusCode, body: impl Into<Body>) -> Response {
    let kind = HeaderValue::from_static("application/json");
    (code, [(CONTENT_TYPE, kind)], body.into()).into_response()
}
