//! Converts Raft messages to the specification's.

use quorate_raft::{AppendOutcome, Body, Message};
use quorate_spec::trace::{self, End};

use super::to_node;

pub(crate) fn to_arrival(message: &Message) -> trace::Event {
    trace::Event::Receive { from: to_node(message.from).0, message: to_trace(message) }
}

pub(crate) fn to_trace(message: &Message) -> trace::Message {
    let body = match &message.body {
        Body::RequestVote { last_index, last_term, .. } => {
            trace::Body::RequestVote { end: End { term: last_term.0, index: last_index.0 } }
        }
        Body::RequestVoteReply { granted } => trace::Body::Vote { granted: *granted },
        Body::Append { previous_index, previous_term, entries, commit, .. } => {
            trace::Body::Append {
                previous: End { term: previous_term.0, index: previous_index.0 },
                terms: entries.iter().map(|entry| entry.term.0).collect(),
                commit: commit.0,
            }
        }
        Body::AppendReply(AppendOutcome::Accepted { matched }) => {
            trace::Body::Accepted { matched: matched.0 }
        }
        Body::Snapshot(snapshot) => {
            trace::Body::Snapshot { end: End { term: snapshot.term.0, index: snapshot.index.0 } }
        }
        Body::Commit { commit } => trace::Body::Commit { commit: commit.0 },
        Body::Heartbeat { commit, .. } => trace::Body::Heartbeat { commit: commit.0 },
        Body::ReadIndexReply { index, .. } => trace::Body::ReadIndex { index: index.0 },
        Body::PreVote { .. }
        | Body::PreVoteReply { .. }
        | Body::AppendReply(_)
        | Body::HeartbeatReply { .. }
        | Body::TimeoutNow
        | Body::ReadIndex { .. } => trace::Body::Other,
    };
    trace::Message { term: message.term.0, body }
}
