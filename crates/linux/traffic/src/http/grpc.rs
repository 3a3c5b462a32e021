//! The calls of gRPC. A call's first message is its request, and its status the answer. The other
//! messages of a stream stand alone.

use percent_encoding::percent_decode_str;
use quorate_trace::capture::Side;

use super::frames::HalfStream;
use super::headers::decompress;
use super::protobuf;
use crate::conversation::{Message, Reply};
use crate::reader::{Reader, decimal};
use crate::secrets::HIDDEN;
use crate::text;

const STATUSES: &[&str] = &[
    "OK",
    "CANCELLED",
    "UNKNOWN",
    "INVALID_ARGUMENT",
    "DEADLINE_EXCEEDED",
    "NOT_FOUND",
    "ALREADY_EXISTS",
    "PERMISSION_DENIED",
    "RESOURCE_EXHAUSTED",
    "FAILED_PRECONDITION",
    "ABORTED",
    "OUT_OF_RANGE",
    "UNIMPLEMENTED",
    "INTERNAL",
    "UNAVAILABLE",
    "DATA_LOSS",
    "UNAUTHENTICATED",
];
/// Fields have no names on the wire, so only the method tells that one may be a password.
const SECRET_METHODS: &[&str] = &["authenticat", "auth/", "login", "signin", "password"];
/// A larger message is not worth decompressing for one line.
const MAX_DECOMPRESSED_BYTES: usize = 64 << 10;

pub(super) struct GrpcCall {
    pub(super) request: Message,
    pub(super) reply: Reply,
    pub(super) streamed: Vec<(Side, Message)>,
}

pub(super) fn call(asked: &HalfStream<'_>, answered: &HalfStream<'_>) -> GrpcCall {
    let path = asked.headers.text(":path");
    let method = path.trim_start_matches('/');
    let is_secret = SECRET_METHODS.iter().any(|word| method.to_ascii_lowercase().contains(word));
    let mut requests = messages(asked, is_secret).into_iter();
    let mut responses = messages(answered, is_secret);

    let mut request = requests.next().unwrap_or(asked.began.unwrap_or_default().message(""));
    request.text = format!("{method}{} {}", asked.headers.shown(), request.text);
    let mut reply = status(answered);
    if let (Reply::Ok(status), [only]) = (&mut reply, &responses[..]) {
        status.text = format!("{} {}", status.text, only.text);
        responses.clear();
    } else if let (Reply::Awaited, [first, ..]) = (&reply, &responses[..])
        && first.steps.arrived_in.is_some()
    {
        reply = Reply::Incomplete { beginning: first.steps.message("stream"), is_error: false };
    }
    let named = |from, it: Message| (from, it.steps.message(format!("{method} {}", it.text)));
    let mut streamed = Vec::from_iter(requests.map(|it| named(Side::Client, it)));
    streamed.extend(responses.into_iter().map(|it| named(Side::Server, it)));
    GrpcCall { request, reply, streamed }
}

fn status(answered: &HalfStream<'_>) -> Reply {
    let Some(steps) = answered.ended else { return Reply::Awaited };
    let Some(code) = answered.headers.get("grpc-status").and_then(decimal) else {
        // A proxy has answered in the server's place.
        return answered.headers.response(&answered.body(), steps);
    };
    let name = status_name(code);
    let reason = answered.headers.text("grpc-message");
    let text = format!("{name} {}", percent_decode_str(&reason).decode_utf8_lossy());
    Reply::new(steps.message(text), code != 0)
}

pub(crate) fn status_name(code: usize) -> String {
    STATUSES.get(code).map_or(format!("status {code}"), |name| (*name).to_owned())
}

/// A frame may hold several messages, or a part of one.
fn messages(half: &HalfStream<'_>, is_secret: bool) -> Vec<Message> {
    let encoding = half.headers.text("grpc-encoding");
    let body = half.body();
    let mut messages = Vec::new();
    let mut unread = 0..0;
    for (data, steps) in &half.data {
        unread.end += data.len();
        let mut reader = Reader::new(&body[unread.clone()]);
        while let Some(compression) = reader.byte()
            && let Some(len) = reader.big_endian(4)
            && let Some(bytes) = reader.take(len as usize)
        {
            unread.start = unread.end - reader.rest.len();
            messages.push(steps.message(match compression {
                _ if is_secret => HIDDEN.to_owned(),
                0 => protobuf::show(bytes),
                _ => show_compressed(&encoding, bytes),
            }));
        }
    }
    messages
}

fn show_compressed(encoding: &str, bytes: &[u8]) -> String {
    match decompress(encoding, bytes, MAX_DECOMPRESSED_BYTES) {
        Some(plain) if plain.len() < MAX_DECOMPRESSED_BYTES => protobuf::show(&plain),
        _ => format!("{} of {encoding}", text::counted(bytes.len(), "byte")),
    }
}
