//! Streams between watchers and members, over a network that loses, reorders and repeats.
//!
//! As with a real transport, frames arrive in order and once, until the connection breaks. A lost
//! frame is not resent: the watcher times out and resumes at another member. So connections break
//! often here.

use std::collections::BTreeMap;

use quorate_engine::NodeId;
use quorate_member::{Error, StreamRequest, StreamResponse};
use quorate_mvcc::StreamId;

use super::message::{Connection, Frame, Io, Message};

/// One end of a connection. It numbers the frames that it sends, and orders those that it receives.
#[derive(Debug)]
struct Endpoint {
    peer: NodeId,
    connection: Connection,
    sent: u32,
    next: u32,
    early: BTreeMap<u32, Frame>,
}

impl Endpoint {
    fn new(peer: NodeId, connection: Connection) -> Endpoint {
        Endpoint { peer, connection, sent: 0, next: 0, early: BTreeMap::new() }
    }

    fn send(&mut self, frame: Frame, io: &mut Io<'_>) {
        io.send(
            self.peer,
            Message::Stream { connection: self.connection, number: self.sent, frame },
        );
        self.sent += 1;
    }

    /// Buffers a frame, and returns the frames that are now in order.
    pub(super) fn receive(&mut self, number: u32, frame: Frame) -> Vec<Frame> {
        if number >= self.next {
            self.early.insert(number, frame);
        }
        let mut ready = Vec::new();
        while let Some(frame) = self.early.remove(&self.next) {
            ready.push(frame);
            self.next += 1;
        }
        ready
    }
}

/// After a lost frame to the member, responses may still arrive, but the member receives nothing
/// more. Unanswered pings show that.
const MAX_UNANSWERED_PINGS: u32 = 4;

/// A connection, as the client sees it.
#[derive(Debug)]
pub(super) struct ClientStream {
    end: Endpoint,
    /// The member's incarnation, known from its first frame.
    life: Option<u32>,
    /// Whether a frame came since the last call of `is_silent`.
    heard: bool,
    /// How many pings were sent since the last answer to one.
    unanswered: u32,
}

impl ClientStream {
    /// `number`: higher than the numbers of all earlier connections of this client.
    pub(super) fn open(member: NodeId, number: u32) -> ClientStream {
        let end = Endpoint::new(member, Connection { number, life: 0 });
        ClientStream { end, life: None, heard: true, unanswered: 0 }
    }

    pub(super) fn member(&self) -> NodeId {
        self.end.peer
    }

    pub(super) fn send(&mut self, frame: Frame, io: &mut Io<'_>) {
        self.unanswered += u32::from(matches!(frame, Frame::Ping));
        self.end.send(frame, io);
    }

    /// Returns the frames that are now in order. Ignores frames of other connections.
    pub(super) fn receive(
        &mut self,
        connection: Connection,
        number: u32,
        frame: Frame,
    ) -> Vec<Frame> {
        let life = *self.life.get_or_insert(connection.life);
        if connection != (Connection { life, ..self.end.connection }) {
            return Vec::new();
        }
        let ready = self.end.receive(number, frame);
        self.heard |= !ready.is_empty();
        if ready.iter().any(|frame| matches!(frame, Frame::Pong)) {
            self.unanswered = 0;
        }
        ready
    }

    /// Whether no frame came since the last call, or too many pings are unanswered.
    pub(super) fn is_silent(&mut self) -> bool {
        !std::mem::take(&mut self.heard) || self.unanswered > MAX_UNANSWERED_PINGS
    }
}

/// The connections of one member: the latest one of each watcher.
#[derive(Debug, Default)]
pub(super) struct Streams {
    open: BTreeMap<NodeId, ServerStream>,
    next: u64,
}

#[derive(Debug)]
struct ServerStream {
    end: Endpoint,
    stream: StreamId,
    /// Whether the member has ended the stream. Later frames are dropped.
    has_ended: bool,
}

impl Streams {
    pub(super) fn count(&self) -> usize {
        self.open.len()
    }

    /// Takes a watcher's frame. Returns the requests to pass to the member, with their streams.
    pub(super) fn receive(
        &mut self,
        from: NodeId,
        connection: u32,
        number: u32,
        frame: Frame,
        io: &mut Io<'_>,
    ) -> Vec<(StreamId, StreamRequest)> {
        let mut requests = Vec::new();
        let latest = self.open.get(&from).map(|open| open.end.connection.number);
        if latest.is_some_and(|latest| connection < latest) {
            return requests;
        }
        if latest != Some(connection) {
            let end =
                Endpoint::new(from, Connection { number: connection, life: io.incarnation() });
            let open = ServerStream { end, stream: StreamId(self.next), has_ended: false };
            self.next += 1;
            let left = self.open.insert(from, open);
            requests.extend(left.map(|left| (left.stream, StreamRequest::Close)));
        }
        let open = self.open.get_mut(&from).expect("it is open");
        if open.has_ended {
            // If the error was lost, the silence tells the watcher that the stream has ended.
            return requests;
        }
        for frame in open.end.receive(number, frame) {
            match frame {
                Frame::Ask(request) => requests.push((open.stream, request)),
                Frame::Ping => open.end.send(Frame::Pong, io),
                Frame::Tell(_) | Frame::Pong => unreachable!("only members send these"),
            }
        }
        requests
    }

    /// Sends a member's response on a stream, whose watcher may have left.
    pub(super) fn respond(
        &mut self,
        stream: StreamId,
        result: Result<StreamResponse, Error>,
        io: &mut Io<'_>,
    ) {
        let Some(open) = self.open.values_mut().find(|it| it.stream == stream) else { return };
        assert!(!open.has_ended, "a member sends nothing on a stream that it has ended");
        open.has_ended = result.is_err();
        open.end.send(Frame::Tell(Box::new(result)), io);
    }
}
