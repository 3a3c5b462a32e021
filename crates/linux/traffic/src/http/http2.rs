//! HTTP/2 without TLS, where a request and its response share a stream.

use quorate_trace::capture::Side;

use super::frames::{HalfStream, read_streams};
use super::grpc;
use crate::conversation::{CANCELLED, Conversation, Message, Reply};
use crate::reader::decimal;
use crate::unknown;

pub(crate) const PREFACE: &[u8] = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n";

pub(crate) fn begins(asked: &[u8]) -> bool {
    asked.starts_with(PREFACE)
}

/// `upgraded` is the request of HTTP/1 that has switched to this version. Stream 1 answers it.
pub(crate) fn decode(conversation: &mut Conversation<'_>, upgraded: Option<Message>) {
    conversation.client.read(|reader| reader.take(PREFACE.len()).filter(|it| begins(it)));
    let requests = read_streams(conversation, Side::Client);
    let mut responses = read_streams(conversation, Side::Server);
    if let Some(request) = upgraded {
        let reply = response(conversation, &responses.remove(&1).unwrap_or_default());
        conversation.add(request, reply);
    }
    for (stream, asked) in requests {
        let Some(began) = asked.began else { continue };
        let answered = responses.remove(&stream).unwrap_or_default();
        if asked.headers.is_grpc() {
            let call = grpc::call(&asked, &answered);
            conversation.add(call.request, after_resets(call.reply, &asked, &answered));
            for (from, message) in call.streamed {
                conversation.add_one_way(from, message);
            }
        } else {
            let steps = asked.data.last().map_or(began, |(_, steps)| *steps);
            let request = steps.message(asked.headers.request(&asked.body()));
            let reply = response(conversation, &answered);
            conversation.add(request, after_resets(reply, &asked, &answered));
        }
    }
}

fn response(conversation: &mut Conversation<'_>, answered: &HalfStream<'_>) -> Reply {
    let HalfStream { headers, data, ended, .. } = answered;
    let Some(began) = answered.began else { return Reply::Awaited };
    if headers.is_stream(data, ended.is_some()) {
        for (part, steps) in data {
            conversation.add_one_way(Side::Server, unknown::describe(part, part.len(), *steps));
        }
        return headers.response(b"", began);
    }
    // A client that knows the length need not wait for the end of the stream.
    let body = answered.body();
    let has_length = headers.get("content-length").and_then(decimal) == Some(body.len());
    let end = data.last().filter(|_| has_length).map(|(_, steps)| *steps).or(*ended);
    headers.response_between(&body, began, end)
}

/// A client ignores all that arrives on a stream after it has reset that.
fn after_resets(mut reply: Reply, asked: &HalfStream<'_>, answered: &HalfStream<'_>) -> Reply {
    if let (Reply::Awaited | Reply::Partial | Reply::Incomplete { .. }, Some(reset)) =
        (&reply, &answered.reset)
    {
        reply = Reply::Error(reset.clone());
    }
    let Some(cancelled_in) = asked.reset.as_ref().map(|it| it.steps.sent_in) else { return reply };
    let is_seen = |answer: &Message| answer.steps.has_arrived_before(cancelled_in);
    match reply {
        Reply::Ok(mut answer) => {
            answer.steps.arrived_in.take_if(|step| *step > cancelled_in);
            Reply::Ok(answer)
        }
        Reply::Error(answer) if is_seen(&answer) => Reply::Error(answer),
        Reply::Incomplete { beginning, is_error } if is_seen(&beginning) => {
            Reply::new(beginning.marked_incomplete(CANCELLED), is_error)
        }
        _ => Reply::Cancelled,
    }
}
