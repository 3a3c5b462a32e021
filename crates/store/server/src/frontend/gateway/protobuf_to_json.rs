//! Turns the answer to a gRPC call into JSON: fields in the order and with the names of the
//! `.proto` files, bytes in base64, and 64-bit numbers as strings.

use bytes::Buf;
use futures_util::stream::{BoxStream, StreamExt as _};
use hyper::{Response, StatusCode};
use prost_reflect::{DynamicMessage, MessageDescriptor, SerializeOptions};
use serde_json::json;
use tonic::body::Body;
use tonic::codec::{DecodeBuf, Decoder};
use tonic::{Code, Status, Streaming};

/// Each message of an answer in JSON, and then the error that has ended the call, if there is one.
pub(super) type JsonResponses = BoxStream<'static, Result<String, Status>>;

/// Decodes a response. Fails if the call was refused at once, with a status in its headers.
pub(super) fn of(
    kind: MessageDescriptor,
    response: Response<Body>,
) -> Result<JsonResponses, Status> {
    if let Some(refusal) = Status::from_header_map(response.headers()) {
        return Err(refusal);
    }
    let (body, no_limit) = (response.into_body(), Some(usize::MAX));
    Ok(Streaming::new_response(ToJson(kind), body, StatusCode::OK, None, no_limit).boxed())
}

struct ToJson(MessageDescriptor);

impl Decoder for ToJson {
    type Item = String;
    type Error = Status;

    fn decode(&mut self, bytes: &mut DecodeBuf<'_>) -> Result<Option<String>, Status> {
        to_json(&self.0, bytes).map(Some)
    }
}

pub(super) fn to_json(kind: &MessageDescriptor, bytes: impl Buf) -> Result<String, Status> {
    let message = DynamicMessage::decode(kind.clone(), bytes);
    let mut message = message.map_err(|error| Status::internal(error.to_string()))?;
    // etcd's snapshot responses have no header, and scripts match on their first bytes.
    if kind.name() == "SnapshotResponse" {
        message.clear_field_by_name("header");
    }
    let mut json = serde_json::Serializer::new(Vec::new());
    let options = SerializeOptions::new().use_proto_field_name(true);
    let written = message.serialize_with_options(&mut json, &options);
    written.map_err(|error| Status::internal(error.to_string()))?;
    Ok(String::from_utf8(json.into_inner()).expect("JSON is UTF-8"))
}

/// Wraps a stream's message in `result`, or its status in `error`.
pub(super) fn in_stream(answer: Result<String, Status>) -> String {
    match answer {
        Ok(message) => format!("{{\"result\":{message}}}"),
        Err(status) => format!("{{\"error\":{}}}", error(&status)),
    }
}

pub(super) fn error(status: &Status) -> String {
    json!({ "code": status.code() as i32, "message": status.message() }).to_string()
}

pub(super) fn http_status(status: &Status) -> StatusCode {
    match status.code() {
        Code::Ok => StatusCode::OK,
        Code::InvalidArgument | Code::FailedPrecondition | Code::OutOfRange => {
            StatusCode::BAD_REQUEST
        }
        Code::Unauthenticated => StatusCode::UNAUTHORIZED,
        Code::PermissionDenied => StatusCode::FORBIDDEN,
        Code::NotFound => StatusCode::NOT_FOUND,
        Code::AlreadyExists | Code::Aborted => StatusCode::CONFLICT,
        Code::ResourceExhausted => StatusCode::TOO_MANY_REQUESTS,
        Code::Cancelled => StatusCode::from_u16(499).expect("it has three digits"),
        Code::Unimplemented => StatusCode::NOT_IMPLEMENTED,
        Code::Unavailable => StatusCode::SERVICE_UNAVAILABLE,
        Code::DeadlineExceeded => StatusCode::GATEWAY_TIMEOUT,
        Code::Unknown | Code::Internal | Code::DataLoss => StatusCode::INTERNAL_SERVER_ERROR,
    }
}
