//! The messages between the nodes of the cluster's world.

use std::hash::{Hash, Hasher};

use quorate_engine::DigestHasher;
use quorate_member::{
    Error, PeerMessage, Request, Response, StoreMessage, StreamRequest, StreamResponse,
};
use quorate_mvcc::WatchNews;
use quorate_raft::{AppendOutcome, Body};
use serde_json::{Value, json};

use super::call_frames::CallFrame;
use crate::schedule::MessageKind;

/// A node's access to the world.
pub(super) type Io<'a> = quorate_engine::Io<'a, Message>;

/// A message between two nodes.
#[derive(Clone, Debug)]
pub enum Message {
    /// From member to member.
    Peer(PeerMessage),
    /// From a client to a member.
    Request {
        /// The client's number for the request, from 0.
        id: u32,
        /// The credential that identifies the client.
        credential: Option<String>,
        /// The request itself.
        request: Box<Request>,
    },
    /// From a member to a client.
    Reply {
        /// The client's number for the request that this answers.
        id: u32,
        /// The answer.
        result: Box<Result<Response, Error>>,
    },
    /// Between a client and the member that serves its call.
    Call {
        /// The client's number for the call, from those of its requests.
        id: u32,
        /// The call, or an answer to it.
        frame: Box<CallFrame>,
    },
    /// Between a watcher and a member.
    Stream {
        /// The connection that carries the frame.
        connection: Connection,
        /// The sender's number for the frame, from 0.
        number: u32,
        /// The frame itself.
        frame: Frame,
    },
}

impl Message {
    pub(crate) fn kind(&self) -> MessageKind {
        match self {
            Message::Peer(message) => MessageKind::of(message),
            Message::Request { .. } => MessageKind::Request,
            Message::Call { frame, .. } if matches!(**frame, CallFrame::Begin(_)) => {
                MessageKind::Request
            }
            Message::Reply { .. } | Message::Call { .. } => MessageKind::Reply,
            Message::Stream { .. } => MessageKind::Frame,
        }
    }

    pub(crate) fn digest(&self) -> u64 {
        let mut hasher = DigestHasher::new();
        match self {
            Message::Peer(PeerMessage::Raft { message, payloads }) => {
                message.hash(&mut hasher);
                hasher.write_usize(payloads.iter().map(bytes::Bytes::len).sum());
            }
            Message::Peer(PeerMessage::Propose { term, ticket, payload, .. }) => {
                (term, ticket).hash(&mut hasher);
                payload.hash(&mut hasher);
            }
            Message::Peer(PeerMessage::Lease { question, message, .. }) => {
                (6, question, message).hash(&mut hasher);
            }
            Message::Peer(PeerMessage::Ask { term, ticket, payload, .. }) => {
                (1, term, ticket, payload).hash(&mut hasher);
            }
            Message::Peer(PeerMessage::Refuse { number, error, .. }) => {
                (2, number, error).hash(&mut hasher);
            }
            Message::Peer(PeerMessage::Store { message, .. }) => match message {
                StoreMessage::Fetch { index, chunk } => (0, index, chunk.offset).hash(&mut hasher),
                StoreMessage::Chunk { index, chunk, data } => {
                    (1, index, chunk.offset, data).hash(&mut hasher);
                }
                StoreMessage::WantRecord { change } => (2, &change.key).hash(&mut hasher),
                StoreMessage::Record { change, record } => {
                    (3, &change.key, record).hash(&mut hasher);
                }
                StoreMessage::WantSnapshot { after } => (4, after).hash(&mut hasher),
                StoreMessage::Offer { index, term, manifest } => {
                    (5, index, term, manifest).hash(&mut hasher);
                }
                StoreMessage::WantHash { revision, compacted } => {
                    (6, revision, compacted).hash(&mut hasher);
                }
                StoreMessage::Hash { revision, compacted, hash } => {
                    (7, revision, compacted, hash).hash(&mut hasher);
                }
            },
            Message::Stream { connection, number, frame } => {
                (connection, number).hash(&mut hasher);
                frame.digest(&mut hasher);
            }
            Message::Call { id, frame } => {
                hasher.write_u32(*id);
                if let CallFrame::Answer(answer) = frame.as_ref() {
                    answer.as_ref().map(|outcome| outcome.header()).hash(&mut hasher);
                }
            }
            Message::Request { id, .. } => hasher.write_u32(*id),
            Message::Reply { id, result } => {
                hasher.write_u32(*id);
                match result.as_ref() {
                    Ok(response) => {
                        hasher.write_u64(response.term.0);
                        hasher.write_u64(response.body.revision().0 as u64);
                    }
                    Err(error) => error.hash(&mut hasher),
                }
            }
        }
        hasher.finish()
    }

    pub(crate) fn describe(&self) -> Value {
        match self {
            Message::Peer(PeerMessage::Raft { message, .. }) => {
                json!({ "term": message.term.0, "raft": describe_body(&message.body) })
            }
            Message::Peer(PeerMessage::Propose { term, ticket, payload, .. }) => {
                json!({ "propose": { "term": term.0, "number": ticket.number, "bytes": payload.len() } })
            }
            Message::Peer(PeerMessage::Lease { question, message, .. }) => {
                json!({ "lease": { "question": question, "says": format!("{message:?}") } })
            }
            Message::Peer(PeerMessage::Ask { term, ticket, .. }) => {
                json!({ "ask": { "term": term.0, "number": ticket.number } })
            }
            Message::Peer(PeerMessage::Refuse { number, error, .. }) => {
                json!({ "refuse": { "number": number, "error": error.to_string() } })
            }
            Message::Peer(PeerMessage::Store { message, .. }) => describe_store(message),
            Message::Stream { connection, number, frame } => json!({ "stream": {
                "connection": connection.number, "number": number, "says": frame.describe(),
            } }),
            Message::Call { id, frame } => json!({ "call": id, "says": frame.in_words() }),
            Message::Request { id, request, .. } => {
                json!({ "request": id, "asks": format!("{request:?}") })
            }
            Message::Reply { id, result } => match result.as_ref() {
                Ok(response) => json!({
                    "reply": id, "revision": response.body.revision().0, "term": response.term.0,
                }),
                Err(error) => json!({ "reply": id, "error": error.to_string() }),
            },
        }
    }
}

fn describe_store(message: &StoreMessage) -> Value {
    match message {
        StoreMessage::Fetch { index, chunk } => json!({ "fetch": {
            "snapshot": index.0, "segment": chunk.segment.0, "offset": chunk.offset,
        } }),
        StoreMessage::Chunk { index, chunk, data } => json!({ "chunk": {
            "snapshot": index.0, "segment": chunk.segment.0, "offset": chunk.offset,
            "bytes": data.len(),
        } }),
        StoreMessage::WantRecord { change } => {
            json!({ "want_record": { "revision": change.revision.0 } })
        }
        StoreMessage::Record { change, record } => json!({ "record": {
            "revision": change.revision.0, "found": record.is_some(),
        } }),
        StoreMessage::WantSnapshot { after } => json!({ "want_snapshot": { "after": after.0 } }),
        StoreMessage::Offer { index, term, .. } => {
            json!({ "offer": { "snapshot": index.0, "term": term.0 } })
        }
        StoreMessage::WantHash { revision, .. } => json!({ "want_hash": revision.0 }),
        StoreMessage::Hash { revision, hash, .. } => {
            json!({ "hash": { "revision": revision.0, "hash": hash } })
        }
    }
}

fn describe_body(body: &Body) -> Value {
    match body {
        Body::PreVote { last_index, last_term, priority } => json!({ "pre_vote": {
            "last_index": last_index.0, "last_term": last_term.0, "priority": priority,
        } }),
        Body::PreVoteReply { campaign, granted } => {
            json!({ "pre_vote_reply": { "campaign": campaign.0, "granted": granted } })
        }
        Body::RequestVote { last_index, last_term, transfer } => json!({ "request_vote": {
            "last_index": last_index.0, "last_term": last_term.0, "transfer": transfer,
        } }),
        Body::RequestVoteReply { granted } => json!({ "vote": { "granted": granted } }),
        Body::Append { previous_index, previous_term, entries, changes, commit } => {
            let changes = changes.iter().map(|(index, change)| (index.0, change.to_string()));
            json!({ "append": {
                "previous_index": previous_index.0, "previous_term": previous_term.0,
                "terms": entries.iter().map(|entry| entry.term.0).collect::<Vec<_>>(),
                "changes": changes.collect::<Vec<_>>(), "commit": commit.0,
            } })
        }
        Body::AppendReply(AppendOutcome::Accepted { matched }) => {
            json!({ "append_reply": { "matched": matched.0 } })
        }
        Body::AppendReply(AppendOutcome::Lost { committed, .. }) => {
            json!({ "append_reply": { "lost_after": committed.0 } })
        }
        Body::AppendReply(AppendOutcome::Rejected { previous_index, hint_index, hint_term }) => {
            json!({ "append_reply": {
                "rejected": previous_index.0, "hint_index": hint_index.0, "hint_term": hint_term.0,
            } })
        }
        Body::Commit { commit } => json!({ "commit": { "commit": commit.0 } }),
        Body::Snapshot(snapshot) => json!({ "snapshot": {
            "index": snapshot.index.0, "term": snapshot.term.0,
            "configuration": snapshot.configuration.to_string(),
        } }),
        Body::TimeoutNow => json!("timeout_now"),
        Body::Heartbeat { commit, round } => {
            json!({ "heartbeat": { "commit": commit.0, "round": round } })
        }
        Body::HeartbeatReply { round } => json!({ "heartbeat_reply": { "round": round } }),
        Body::ReadIndex { id } => json!({ "read_index": { "id": id.0 } }),
        Body::ReadIndexReply { id, index } => {
            json!({ "read_index_reply": { "id": id.0, "index": index.0 } })
        }
    }
}

/// Counts each mark whose condition holds.
pub(super) fn mark_if<const N: usize>(io: &mut Io<'_>, marks: [(&'static str, bool); N]) {
    marks.into_iter().filter(|(_, is_reached)| *is_reached).for_each(|(mark, _)| io.mark(mark));
}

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
    fn digest(&self, hasher: &mut impl Hasher) {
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

    fn describe(&self) -> Value {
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
