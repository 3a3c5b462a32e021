//! Streams between watchers and members, over a network that loses, reorders and repeats.
//!
//! As with a real transport, frames arrive in order and once, until the connection breaks. A lost
//! frame is not resent: the watcher times out and resumes at another member. So connections break
//! often here.

use std::collections::BTreeMap;
use std::hash::{Hash, Hasher};

use quorate_member::{Error, StreamRequest, StreamResponse};
use quorate_mvcc::{StreamId, WatchNews};
use serde_json::{Value, json};

use super::message::{Io, Message};
use crate::engine::NodeId;

/// Identifies a connection between a watcher and one incarnation of a member.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Connection {
    /// The watcher's number for the connection. Later connections have higher numbers.
    pub number: u32,
    /// The member's incarnation. The watcher cannot know it, and sends 0.
    pub life: u32,
}

/// A frame on a connection, in either direction.
#[derive(Clone, Debug)]
pub enum Frame {
    /// A watcher's request to the member.
    Ask(StreamRequest),
    /// A watcher's check that the member is still reachable.
    Ping,
    /// A member's response to the watcher, or the error that ends the stream.
    Tell(Box<Result<StreamResponse, Error>>),
    /// A member's answer to a ping.
    Pong,
}

impl Frame {
    pub(super) fn digest(&self, hasher: &mut impl Hasher) {
        match self {
            Frame::Ping => hasher.write_u8(0),
            Frame::Pong => hasher.write_u8(1),
            Frame::Ask(request) => {
                hasher.write_u8(2);
                match request {
                    StreamRequest::Create(watch) => (&watch.key, watch.start).hash(hasher),
                    StreamRequest::Cancel(watch) => watch.hash(hasher),
                    StreamRequest::Identify(token) => token.hash(hasher),
                    StreamRequest::Room(bytes) => bytes.hash(hasher),
                    StreamRequest::Progress | StreamRequest::Close => {}
                }
            }
            Frame::Tell(result) => {
                hasher.write_u8(3);
                let Ok(StreamResponse { term, response, .. }) = result.as_ref() else { return };
                (term, response.watch, response.revision).hash(hasher);
                if let WatchNews::Events { events, .. } = &response.news {
                    events.iter().for_each(|event| event.kv.mod_revision.hash(hasher));
                }
            }
        }
    }

    pub(super) fn describe(&self) -> Value {
        match self {
            Frame::Ping => json!("ping"),
            Frame::Pong => json!("pong"),
            Frame::Ask(request) => json!(format!("{request:?}")),
            Frame::Tell(result) => match result.as_ref() {
                Err(error) => json!({ "error": error.to_string() }),
                Ok(StreamResponse { response, .. }) => {
                    let news = match &response.news {
                        WatchNews::Events { events, .. } => {
                            let revisions = events.iter().map(|event| event.kv.mod_revision.0);
                            json!({ "events": revisions.collect::<Vec<_>>() })
                        }
                        other => json!(format!("{other:?}")),
                    };
                    json!({ "watch": response.watch.0, "revision": response.revision.0, "news": news })
                }
            },
        }
    }
}

/// Puts frames into the order in which they were sent.
#[derive(Debug, Default)]
struct ReorderBuffer {
    next: u32,
    early: BTreeMap<u32, Frame>,
}

impl ReorderBuffer {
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
    member: NodeId,
    number: u32,
    /// The member's incarnation, known from its first frame.
    life: Option<u32>,
    inbox: ReorderBuffer,
    sent: u32,
    /// Whether a frame came since the last call of `is_silent`.
    heard: bool,
    /// How many pings were sent since the last answer to one.
    unanswered: u32,
}

impl ClientStream {
    /// `number`: higher than the numbers of all earlier connections of this client.
    pub(super) fn open(member: NodeId, number: u32) -> ClientStream {
        let inbox = ReorderBuffer::default();
        ClientStream { member, number, life: None, inbox, sent: 0, heard: true, unanswered: 0 }
    }

    pub(super) fn member(&self) -> NodeId {
        self.member
    }

    pub(super) fn send(&mut self, frame: Frame, io: &mut Io<'_>) {
        let connection = Connection { number: self.number, life: 0 };
        let number = self.sent;
        self.sent += 1;
        self.unanswered += u32::from(matches!(frame, Frame::Ping));
        io.send(self.member, Message::Stream { connection, number, frame });
    }

    /// Returns the frames that are now in order. Ignores frames of other connections.
    pub(super) fn receive(
        &mut self,
        connection: Connection,
        number: u32,
        frame: Frame,
    ) -> Vec<Frame> {
        let life = *self.life.get_or_insert(connection.life);
        if connection != (Connection { number: self.number, life }) {
            return Vec::new();
        }
        let ready = self.inbox.receive(number, frame);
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
    connection: Connection,
    stream: StreamId,
    inbox: ReorderBuffer,
    sent: u32,
    /// Whether the member has ended the stream. Later frames are dropped.
    has_ended: bool,
}

impl Streams {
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
        let latest = self.open.get(&from).map(|open| open.connection.number);
        if latest.is_some_and(|latest| connection < latest) {
            return requests;
        }
        if latest != Some(connection) {
            if let Some(left) = self.open.remove(&from) {
                requests.push((left.stream, StreamRequest::Close));
            }
            let stream = StreamId(self.next);
            self.next += 1;
            let connection = Connection { number: connection, life: io.incarnation() };
            let inbox = ReorderBuffer::default();
            let open = ServerStream { connection, stream, inbox, sent: 0, has_ended: false };
            self.open.insert(from, open);
        }
        let open = self.open.get_mut(&from).expect("it is open");
        if open.has_ended {
            // If the error was lost, the silence tells the watcher that the stream has ended.
            return requests;
        }
        let stream = open.stream;
        for frame in open.inbox.receive(number, frame) {
            match frame {
                Frame::Ask(request) => requests.push((stream, request)),
                Frame::Ping => open.send(from, Frame::Pong, io),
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
        let mut open = self.open.iter_mut();
        let Some((&watcher, open)) = open.find(|(_, it)| it.stream == stream) else { return };
        assert!(!open.has_ended, "a member sends nothing on a stream that it has ended");
        open.has_ended = result.is_err();
        open.send(watcher, Frame::Tell(Box::new(result)), io);
    }
}

impl ServerStream {
    fn send(&mut self, to: NodeId, frame: Frame, io: &mut Io<'_>) {
        let (connection, number) = (self.connection, self.sent);
        self.sent += 1;
        io.send(to, Message::Stream { connection, number, frame });
    }
}
