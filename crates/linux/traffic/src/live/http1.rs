//! Follows HTTP/1, and answers the requests that are refused when their turn comes.

use std::collections::VecDeque;

use quorate_trace::capture::Side;

use super::boundaries::{Refusal, Request};
use super::protocol::{Answer, Output, Protocol, enqueue};
use super::shapes;
use super::statuses::Status;
use super::units::Unit;
use crate::http::headers::Headers;
use crate::http::http1::{
    Framing, framing, has_no_body, is_final, leaves_http1, request_head, response_head,
};
use crate::reader::Reader;

#[derive(Clone, Debug, Default)]
pub(super) struct Http1 {
    client: Position,
    server: Position,
    /// The request whose body the client is sending.
    unfinished: Option<Result<Request, Refused>>,
    awaited: VecDeque<Result<Awaited, Refused>>,
    /// The answer that follows in HTTP/2, once the server has switched to that.
    pub(super) upgraded: Option<Answer>,
}

/// What a side sends next.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum Position {
    #[default]
    Head,
    Body(usize),
    ChunkSize,
    /// With its line break.
    Chunk(usize),
    Trailers,
    BodyUntilClose,
}

#[derive(Clone, Debug)]
struct Awaited {
    answer: Answer,
    method: String,
}

#[derive(Clone, Copy, Debug)]
struct Refused {
    refusal: Refusal,
    closes: bool,
}

impl Protocol for Http1 {
    fn next_unit(&self, from: Side) -> Unit {
        match if from == Side::Client { self.client } else { self.server } {
            Position::Head | Position::Trailers => Unit::Head,
            Position::Body(len) | Position::Chunk(len) => Unit::Bytes(len),
            Position::ChunkSize => Unit::Line,
            Position::BodyUntilClose => Unit::RestOfWrite,
        }
    }

    fn handle_client(&mut self, unit: &[u8], output: &mut Output<'_>) -> Option<()> {
        self.client = match self.client {
            Position::Head if unit.trim_ascii().is_empty() => return Some(()),
            Position::Head => self.begin_request(unit, output)?,
            in_body => in_body.after(unit)?,
        };
        if self.client == Position::Head {
            match self.unfinished.take()? {
                Ok(request) => output.end_request(Some(request)),
                // Only now, since many clients give up a connection that answers amid their body.
                Err(refused) => enqueue(&mut self.awaited, Err(refused))?,
            }
            self.send_due_refusals(output);
        }
        Some(())
    }

    fn handle_server(&mut self, unit: &[u8], output: &mut Output<'_>) -> Option<()> {
        match self.server {
            Position::Head if unit.trim_ascii().is_empty() => Some(()),
            Position::Head => self.begin_answer(unit, output),
            in_body => self.continue_answer(in_body.after(unit)?, output),
        }
    }

    fn withholds(&self) -> bool {
        matches!(self.unfinished, Some(Err(_)))
    }
}

impl Http1 {
    /// The first line is enough, since a script may write one line at a time.
    pub(super) fn begins(first_write: &[u8]) -> bool {
        let mut reader = Reader::new(first_write);
        request_head(&mut reader).is_some() || reader.is_short
    }

    fn begin_request(&mut self, head: &[u8], output: &mut Output<'_>) -> Option<Position> {
        let headers = request_head(&mut Reader::new(head))?;
        let is_old = Reader::new(head).line()?.ends_with(b"HTTP/1.0");
        let closes = is_old || headers.contains("connection", "close");
        output.start_message();
        let begun = output.begin_or_refuse(shapes::of_http(&headers), true);
        if let Ok(request) = &begun {
            let answer = Answer::to(Some(request.clone()));
            enqueue(&mut self.awaited, Ok(Awaited { answer, method: headers.text(":method") }))?;
        } else if headers.contains("expect", "100-continue") && self.awaited.is_empty() {
            output.send_to_client(b"HTTP/1.1 100 Continue\r\n\r\n");
        }
        self.unfinished = Some(begun.map_err(|refusal| Refused { refusal, closes }));
        Some(Position::of_body(&headers).unwrap_or(Position::Head))
    }

    fn begin_answer(&mut self, head: &[u8], output: &mut Output<'_>) -> Option<()> {
        let headers = response_head(&mut Reader::new(head))?;
        if !is_final(&headers) {
            return Some(());
        }
        let Awaited { answer, method } = self.awaited.front_mut()?.as_mut().ok()?;
        output.start_message();
        output.begin_answer(answer);
        let is_last = leaves_http1(method, &headers);
        if is_last && headers.contains("upgrade", "h2c") {
            self.upgraded = Some(answer.clone());
            return Some(());
        }
        // gRPC-Web has its status in the body.
        output.note_status(answer, Status::of_http(&headers).unwrap_or(Status::Success));
        if is_last {
            output.end_answer(answer.clone());
            return None;
        }
        let body = Position::of_body(&headers).unwrap_or(Position::BodyUntilClose);
        let next = if has_no_body(method, &headers) { Position::Head } else { body };
        self.continue_answer(next, output)
    }

    fn continue_answer(&mut self, next: Position, output: &mut Output<'_>) -> Option<()> {
        self.server = next;
        if next == Position::Head {
            output.end_answer(self.awaited.pop_front()?.ok()?.answer);
            self.send_due_refusals(output);
        }
        Some(())
    }

    fn send_due_refusals(&mut self, output: &mut Output<'_>) {
        while let Some(&Err(Refused { refusal, closes })) = self.awaited.front() {
            self.awaited.pop_front();
            let status = match refusal {
                Refusal::Unavailable => "503 Service Unavailable",
                Refusal::TooManyRequests => "429 Too Many Requests\r\nRetry-After: 1",
            };
            let connection = if closes { "Connection: close\r\n" } else { "" };
            let head = format!("HTTP/1.1 {status}\r\n{connection}Content-Length: 0\r\n\r\n");
            output.send_to_client(head.as_bytes());
            output.relayed.closes |= closes;
        }
    }
}

impl Position {
    fn of_body(headers: &Headers) -> Option<Position> {
        Some(match framing(headers)? {
            Framing::Chunked => Position::ChunkSize,
            Framing::Length(0) => Position::Head,
            Framing::Length(len) => Position::Body(len),
        })
    }

    fn after(self, unit: &[u8]) -> Option<Position> {
        Some(match self {
            Position::Head | Position::Body(_) | Position::Trailers => Position::Head,
            Position::Chunk(_) => Position::ChunkSize,
            Position::BodyUntilClose => self,
            Position::ChunkSize => match httparse::parse_chunk_size(unit).ok()? {
                httparse::Status::Complete((_, 0)) => Position::Trailers,
                httparse::Status::Complete((_, len)) => {
                    Position::Chunk((len as usize).checked_add(2)?)
                }
                httparse::Status::Partial => return None,
            },
        })
    }
}
