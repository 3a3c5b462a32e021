//! The two streams of a connection, and the calls that decoders have found in them.

use quorate_trace::capture::{Packet, Peer, Side};

use crate::reader::Reader;

pub(crate) const CANCELLED: &str = "the client cancels the request";

pub(crate) struct Conversation<'a> {
    pub(crate) client: Stream<'a>,
    pub(crate) server: Stream<'a>,
    pub(crate) calls: Vec<Call>,
}

pub(crate) struct Call {
    pub(crate) from: Side,
    pub(crate) request: Message,
    pub(crate) reply: Reply,
}

pub(crate) enum Reply {
    NotExpected,
    /// The server has sent none.
    Awaited,
    /// The server has sent only its beginning.
    Partial,
    /// The head of a response has arrived, and its end has not. A client may have acted on it, or
    /// have followed a stream for long, so it is not lost. The steps are those of the head.
    Incomplete {
        beginning: Message,
        is_error: bool,
    },
    /// The connection has broken while no request was open.
    Broken,
    /// The client has withdrawn the request, and kept the connection.
    Cancelled,
    Ok(Message),
    Error(Message),
}

#[derive(Clone)]
pub(crate) struct Message {
    pub(crate) text: String,
    pub(crate) is_opaque: bool,
    pub(crate) steps: Steps,
}

/// When the last byte of something was sent, and when it arrived.
#[derive(Clone, Copy, Default)]
pub(crate) struct Steps {
    pub(crate) sent_in: u64,
    pub(crate) arrived_in: Option<u64>,
}

/// The bytes that one end has sent, up to the first that the capture lacks.
pub(crate) struct Payload<'a> {
    packets: &'a [Packet],
    bytes: Vec<u8>,
    /// The offset after each packet.
    ends: Vec<usize>,
}

/// A position in a payload.
pub(crate) struct Stream<'a> {
    payload: &'a Payload<'a>,
    offset: usize,
    /// Whether the last read has failed for lack of bytes.
    is_short: bool,
}

impl<'a> Conversation<'a> {
    pub(crate) fn new(client: &'a Payload<'a>, server: &'a Payload<'a>) -> Conversation<'a> {
        let stream = |payload| Stream { payload, offset: 0, is_short: false };
        Conversation { client: stream(client), server: stream(server), calls: Vec::new() }
    }

    pub(crate) fn stream(&mut self, side: Side) -> &mut Stream<'a> {
        match side {
            Side::Client => &mut self.client,
            Side::Server => &mut self.server,
        }
    }

    pub(crate) fn add(&mut self, request: Message, reply: Reply) {
        self.calls.push(Call { from: Side::Client, request, reply });
    }

    /// Adds a login, a ping or the like, whose success tells a reader nothing.
    pub(crate) fn add_if_failed(&mut self, request: Message, reply: Reply) {
        if !matches!(reply, Reply::Ok(_) | Reply::NotExpected) {
            self.add(request, reply);
        }
    }

    pub(crate) fn add_one_way(&mut self, from: Side, request: Message) {
        self.calls.push(Call { from, request, reply: Reply::NotExpected });
    }

    /// Adds what was just read from a side as a message that needs no answer.
    pub(crate) fn add_last_read(&mut self, from: Side, text: impl Into<String>) {
        let message = self.stream(from).message(text);
        self.add_one_way(from, message);
    }
}

impl Reply {
    pub(crate) fn new(message: Message, is_error: bool) -> Reply {
        if is_error { Reply::Error(message) } else { Reply::Ok(message) }
    }
}

impl Message {
    /// The remark follows the status, since the end of a long line is not shown.
    pub(crate) fn marked_incomplete(&self, reason: &str) -> Message {
        let (status, rest) = self.text.split_once(' ').unwrap_or((&self.text, ""));
        self.steps.message(format!("{status} (incomplete: {reason}) {rest}"))
    }
}

impl Steps {
    pub(crate) fn of(packet: &Packet) -> Steps {
        Steps { sent_in: packet.sent_in, arrived_in: packet.arrived_in }
    }

    pub(crate) fn message(self, text: impl Into<String>) -> Message {
        Message { text: text.into(), is_opaque: false, steps: self }
    }

    pub(crate) fn has_arrived_before(self, step: u64) -> bool {
        self.arrived_in.is_some_and(|arrival| arrival < step)
    }
}

impl Payload<'_> {
    pub(crate) fn of(peer: &Peer) -> Payload<'_> {
        let mut payload = Payload { packets: &peer.packets, bytes: Vec::new(), ends: Vec::new() };
        let mut end = 0;
        for packet in &peer.packets {
            if payload.bytes.len() == end {
                payload.bytes.extend_from_slice(&packet.bytes);
            }
            end += packet.len;
            payload.ends.push(end);
        }
        payload
    }

    fn start_of(&self, packet: usize) -> usize {
        self.ends[..packet].last().copied().unwrap_or(0)
    }
}

impl<'a> Stream<'a> {
    pub(crate) fn rest(&self) -> &'a [u8] {
        &self.payload.bytes[self.offset..]
    }

    /// Moves on only if `parse` succeeds. A stream that has ended amid a message stays there, so
    /// that the message is not parsed again for each further request.
    pub(crate) fn read<T>(
        &mut self,
        parse: impl FnOnce(&mut Reader<'a>) -> Option<T>,
    ) -> Option<T> {
        if self.is_short {
            return None;
        }
        let mut reader = Reader::new(self.rest());
        let parsed = parse(&mut reader);
        match parsed {
            Some(_) => self.offset = self.payload.bytes.len() - reader.rest.len(),
            None => self.is_short = reader.is_short,
        }
        parsed
    }

    pub(crate) fn take_up_to(&mut self, len: usize) -> &'a [u8] {
        let taken = &self.rest()[..len.min(self.rest().len())];
        self.offset += taken.len();
        taken
    }

    /// The unread bytes that were sent before the next byte of another stream.
    pub(crate) fn rest_before(&self, other: &Stream<'_>) -> &'a [u8] {
        let step = other.unread_packets().0.first().map_or(u64::MAX, |next| next.sent_in);
        let first_later = self.payload.packets.partition_point(|packet| packet.sent_in < step);
        let end = self.payload.start_of(first_later).clamp(self.offset, self.payload.bytes.len());
        &self.payload.bytes[self.offset..end]
    }

    pub(crate) fn skip_line_breaks(&mut self) {
        self.offset += self.rest().iter().take_while(|byte| b"\r\n".contains(byte)).count();
    }

    /// Whether the capture has all bytes that were sent.
    pub(crate) fn is_whole(&self) -> bool {
        self.payload.bytes.len() == self.payload.start_of(self.payload.packets.len())
    }

    /// Whether the rest is the beginning of a message that its sender has not finished.
    pub(crate) fn is_cut_off(&self) -> bool {
        self.is_short && self.is_whole() && !self.rest().is_empty()
    }

    /// The packets with unread bytes, and how much of the first one has been read.
    pub(crate) fn unread_packets(&self) -> (&'a [Packet], usize) {
        let next = self.payload.ends.partition_point(|end| *end <= self.offset);
        (&self.payload.packets[next..], self.offset - self.payload.start_of(next))
    }

    /// The steps of the last byte that was read.
    pub(crate) fn steps(&self) -> Steps {
        let index = self.payload.ends.partition_point(|end| *end < self.offset);
        self.payload.packets.get(index).map(Steps::of).unwrap_or_default()
    }

    /// A message that ends with the last byte that was read.
    pub(crate) fn message(&self, text: impl Into<String>) -> Message {
        self.steps().message(text)
    }
}
