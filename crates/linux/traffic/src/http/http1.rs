//! HTTP/1.0 and 1.1 (RFC 9112), whose responses come in the order of the requests.

use httparse::{EMPTY_HEADER, Header, ParserConfig, Status};
use quorate_trace::capture::Side;

use super::headers::Headers;
use super::{http2, websocket};
use crate::conversation::{Conversation, Reply, Steps, Stream};
use crate::reader::{Reader, decimal};
use crate::unknown;

/// Common servers refuse more than 100.
const MAX_HEADERS: usize = 128;
const SWITCHING_PROTOCOLS: usize = 101;

/// How the headers say where a body ends.
pub(crate) enum Framing {
    Chunked,
    Length(usize),
}

#[derive(Default)]
struct Body<'a> {
    parts: Vec<(&'a [u8], Steps)>,
    is_cut_off: bool,
}

pub(crate) fn begins(asked: &[u8]) -> bool {
    request_head(&mut Reader::new(asked)).is_some()
}

pub(crate) fn decode(conversation: &mut Conversation<'_>) {
    while let Some(asked) = conversation.client.read(request_head) {
        let body = request_body(conversation, &asked);
        let remark =
            if body.is_cut_off && conversation.client.is_whole() { " (unfinished)" } else { "" };
        let request = conversation.client.message(asked.request(&body.bytes()) + remark);
        let Some(answered) = final_response_head(&mut conversation.server) else {
            conversation.add(request, Reply::Awaited);
            conversation.client.skip_line_breaks();
            continue;
        };
        let is_switch = answered.status() == SWITCHING_PROTOCOLS;
        if is_switch && answered.contains("upgrade", "h2c") {
            return http2::decode(conversation, Some(request));
        } else if leaves_http1(&asked.text(":method"), &answered) {
            conversation.add(request, answered.response(b"", conversation.server.steps()));
            if answered.contains("upgrade", "websocket") {
                websocket::decode(conversation);
            }
            return;
        }
        conversation.client.skip_line_breaks();
        let reply = response(conversation, &asked, &answered);
        conversation.add(request, reply);
        conversation.server.skip_line_breaks();
    }
}

pub(crate) fn request_head(reader: &mut Reader<'_>) -> Option<Headers> {
    let mut fields = [EMPTY_HEADER; MAX_HEADERS];
    let mut request = httparse::Request::new(&mut fields);
    let status = ParserConfig::default()
        .allow_multiple_spaces_in_request_line_delimiters(true)
        .ignore_invalid_headers_in_requests(true)
        .parse_request(&mut request, reader.rest);
    let Status::Complete(len) = status.ok()? else {
        return request.version.and_then(|_| reader.short());
    };
    reader.take(len)?;
    Some(headers(&[(":method", request.method?), (":path", request.path?)], request.headers))
}

pub(crate) fn response_head(reader: &mut Reader<'_>) -> Option<Headers> {
    let mut fields = [EMPTY_HEADER; MAX_HEADERS];
    let mut response = httparse::Response::new(&mut fields);
    let status = ParserConfig::default()
        .allow_multiple_spaces_in_response_status_delimiters(true)
        .ignore_invalid_headers_in_responses(true)
        .parse_response(&mut response, reader.rest);
    let Status::Complete(len) = status.ok()? else { return reader.short() };
    reader.take(len)?;
    Some(headers(&[(":status", &response.code?.to_string())], response.headers))
}

fn headers(first_line: &[(&str, &str)], fields: &[Header<'_>]) -> Headers {
    let first_line = first_line.iter().map(|(name, value)| (*name, value.as_bytes()));
    let all = first_line.chain(fields.iter().map(|field| (field.name, field.value)));
    Headers(all.map(|(name, value)| (name.into(), value.into())).collect())
}

/// Skips interim responses, such as `100 Continue`.
fn final_response_head(server: &mut Stream<'_>) -> Option<Headers> {
    std::iter::from_fn(|| server.read(response_head)).find(is_final)
}

pub(crate) fn is_final(answered: &Headers) -> bool {
    answered.status() >= 200 || answered.status() == SWITCHING_PROTOCOLS
}

/// Whether another protocol follows the head of this response.
pub(crate) fn leaves_http1(method: &str, answered: &Headers) -> bool {
    answered.status() == SWITCHING_PROTOCOLS || method == "CONNECT" && answered.status() < 300
}

pub(crate) fn has_no_body(method: &str, answered: &Headers) -> bool {
    method == "HEAD" || matches!(answered.status(), 204 | 304)
}

pub(crate) fn framing(headers: &Headers) -> Option<Framing> {
    if headers.contains("transfer-encoding", "chunked") {
        return Some(Framing::Chunked);
    }
    decimal(headers.get("content-length")?).map(Framing::Length)
}

fn request_body<'a>(conversation: &mut Conversation<'a>, asked: &Headers) -> Body<'a> {
    let Conversation { client, server, .. } = conversation;
    if let Some(body) = framed_body(client, asked) {
        return body;
    }
    // By the standard there is no body now, but clients written by hand send one all the same.
    let takes_body = matches!(asked.get(":method"), Some(b"POST" | b"PUT" | b"PATCH"));
    if takes_body && !begins(client.rest_before(server)) {
        unframed_body(client, server)
    } else {
        Body::default()
    }
}

fn response(conversation: &mut Conversation<'_>, asked: &Headers, answered: &Headers) -> Reply {
    let Conversation { client, server, .. } = conversation;
    let head_steps = server.steps();
    if has_no_body(&asked.text(":method"), answered) {
        return answered.response(b"", head_steps);
    }
    let body = match framed_body(server, answered) {
        Some(body) => body,
        None if answered.contains("content-type", "event-stream") => unframed_events(server),
        None => unframed_body(server, client),
    };
    if answered.is_stream(&body.parts, !body.is_cut_off) {
        for (part, steps) in body.parts {
            conversation.add_one_way(Side::Server, unknown::describe(part, part.len(), steps));
        }
        answered.response(b"", head_steps)
    } else {
        let is_unfinished = body.is_cut_off && server.is_whole();
        let end = (!is_unfinished).then(|| server.steps());
        answered.response_between(&body.bytes(), head_steps, end)
    }
}

/// Reads a body, if the headers say where it ends.
fn framed_body<'a>(stream: &mut Stream<'a>, headers: &Headers) -> Option<Body<'a>> {
    let Framing::Length(len) = framing(headers)? else { return Some(chunked_body(stream)) };
    let bytes = stream.take_up_to(len);
    Some(Body { parts: vec![(bytes, stream.steps())], is_cut_off: bytes.len() < len })
}

/// Such a body ends with the connection, or else when the other side speaks again.
fn unframed_body<'a>(stream: &mut Stream<'a>, other: &Stream<'_>) -> Body<'a> {
    let bytes = stream.take_up_to(stream.rest_before(other).len());
    Body { parts: vec![(bytes, stream.steps())], is_cut_off: false }
}

fn unframed_events<'a>(stream: &mut Stream<'a>) -> Body<'a> {
    let event = || Some((stream.read(|reader| reader.until(b"\n\n"))?, stream.steps()));
    Body { parts: std::iter::from_fn(event).collect(), is_cut_off: false }
}

fn chunked_body<'a>(stream: &mut Stream<'a>) -> Body<'a> {
    let mut parts = Vec::new();
    loop {
        match stream.read(chunk) {
            None => return Body { parts, is_cut_off: true },
            Some([]) => return Body { parts, is_cut_off: false },
            Some(bytes) => parts.push((bytes, stream.steps())),
        }
    }
}

fn chunk<'a>(reader: &mut Reader<'a>) -> Option<&'a [u8]> {
    let Status::Complete((start, len)) = httparse::parse_chunk_size(reader.rest).ok()? else {
        return reader.short();
    };
    reader.take(start)?;
    let bytes = reader.take(len as usize)?;
    // Only the last chunk, which is empty, may have trailers.
    while !reader.line()?.is_empty() {
        if len > 0 {
            return None;
        }
    }
    Some(bytes)
}

impl Body<'_> {
    fn bytes(&self) -> Vec<u8> {
        Vec::from_iter(self.parts.iter().map(|(bytes, _)| *bytes)).concat()
    }
}
