//! What the state machine of each protocol does, and where it puts its results.

use std::collections::VecDeque;
use std::sync::Arc;

use quorate_trace::capture::Side;

use super::boundaries::{Boundary, Refusal, Relayed, Request, Stage};
use super::statuses::{Reply, Status};
use super::units::Unit;

/// The most unanswered requests, and prepared statements, that are kept of one connection. Redis'
/// manual advises pipelines of 10,000 commands.
pub(super) const MAX_ENTRIES: usize = 16 << 10;

pub(super) trait Protocol {
    fn next_unit(&self, from: Side) -> Unit;

    /// Gets the beginning of a unit that has ended. Returns nothing if the connection cannot be
    /// followed any further, as does the next function.
    fn handle_client(&mut self, unit: &[u8], output: &mut Output<'_>) -> Option<()>;

    fn handle_server(&mut self, unit: &[u8], output: &mut Output<'_>) -> Option<()>;

    /// Whether the client's next unit is kept from the server.
    fn withholds(&self) -> bool {
        false
    }
}

/// The result of one write, while that is read.
pub(super) struct Output<'a> {
    pub(super) from: Side,
    pub(super) relayed: Relayed,
    /// Where the current unit begins in the relayed bytes, unless an earlier write has passed some on.
    pub(super) unit_start: Option<usize>,
    /// The same for the current request or answer.
    pub(super) message_start: Option<usize>,
    /// Nothing can be sent to the client in the middle of a unit of the server.
    pub(super) is_server_between_units: bool,
    pub(super) request_count: u64,
    pub(super) refuse: &'a mut dyn FnMut(&Request) -> Option<Refusal>,
}

/// An answer that has not ended. That of a login or the like has no request, and no boundaries.
#[derive(Clone, Debug, Default)]
pub(super) struct Answer {
    pub(super) request: Option<Request>,
    has_begun: bool,
    has_status: bool,
}

impl Output<'_> {
    /// Notes that the current unit is the first of a request or an answer.
    pub(super) fn start_message(&mut self) {
        self.message_start = self.unit_start;
    }

    pub(super) fn begin_request(&mut self, shape: Arc<str>) -> Option<Request> {
        self.begin_or_refuse(shape, false).ok()
    }

    /// For a protocol whose request has ended by the time that its shape is known.
    pub(super) fn whole_request(&mut self, shape: Option<Arc<str>>) -> Answer {
        let request = shape.and_then(|shape| self.begin_request(shape));
        self.end_request(request.clone());
        Answer::to(request)
    }

    pub(super) fn begin_or_refuse(
        &mut self,
        shape: Arc<str>,
        has_refusal: bool,
    ) -> Result<Request, Refusal> {
        let can_be_refused = has_refusal && self.message_start.is_some();
        let request = Request { number: self.request_count, shape, can_be_refused };
        self.request_count += 1;
        let start = self.message_start.unwrap_or(0);
        if let Some(refusal) = (self.refuse)(&request).filter(|_| can_be_refused) {
            self.relayed.bytes.truncate(start);
            return Err(refusal);
        }
        self.add(start, Stage::RequestBegins, Some(request.clone()));
        Ok(request)
    }

    pub(super) fn end_request(&mut self, request: Option<Request>) {
        self.add(self.relayed.bytes.len(), Stage::RequestEnds, request);
    }

    pub(super) fn end_request_before_unit(&mut self, request: Option<Request>) {
        self.add(self.unit_start.unwrap_or(0), Stage::RequestEnds, request);
    }

    pub(super) fn begin_answer(&mut self, answer: &mut Answer) {
        if !std::mem::replace(&mut answer.has_begun, true) {
            self.add(self.message_start.unwrap_or(0), Stage::AnswerBegins, answer.request.clone());
        }
    }

    pub(super) fn end_answer(&mut self, mut answer: Answer) {
        self.begin_answer(&mut answer);
        self.add(self.relayed.bytes.len(), Stage::AnswerEnds, answer.request);
    }

    /// Only the first status of an answer counts.
    pub(super) fn note_status(&mut self, answer: &mut Answer, status: Status) {
        if !std::mem::replace(&mut answer.has_status, true) {
            self.add_reply(answer.request.as_ref().map(|it| Arc::clone(&it.shape)), status);
        }
    }

    pub(super) fn add_reply(&mut self, shape: Option<Arc<str>>, status: Status) {
        self.relayed.replies.extend(shape.map(|shape| Reply { shape, status }));
    }

    pub(super) fn send_to_client(&mut self, bytes: &[u8]) {
        match self.from {
            Side::Client => self.relayed.to_client.extend_from_slice(bytes),
            Side::Server => self.relayed.bytes.extend_from_slice(bytes),
        }
    }

    fn add(&mut self, offset: usize, stage: Stage, request: Option<Request>) {
        self.relayed.boundaries.extend(request.map(|request| Boundary { offset, stage, request }));
    }
}

impl Answer {
    pub(super) fn to(request: Option<Request>) -> Answer {
        Answer { request, ..Answer::default() }
    }
}

/// Returns nothing if the queue is full.
pub(super) fn enqueue<T>(queue: &mut VecDeque<T>, entry: T) -> Option<()> {
    (queue.len() < MAX_ENTRIES).then(|| queue.push_back(entry))
}
