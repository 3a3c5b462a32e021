//! Converts Raft messages to the specification's.

use quorate_raft::{AppendOutcome, Body, LogIndex, Message, Term};
use quorate_spec::trace::{self, Body as Spec, Detail, End};

pub fn to_trace(message: &Message) -> (trace::Message, Detail) {
    let end = |term: Term, index: LogIndex| End { term: term.0, index: index.0 };
    let (only, other) = (|body| (body, Detail::None), |detail| (Spec::Other, detail));
    let (body, detail) = match message.body {
        Body::PreVote { last_index, last_term, .. } => {
            other(Detail::PreVote(end(last_term, last_index)))
        }
        Body::PreVoteReply { campaign: Term(campaign), granted } => {
            other(Detail::PreVoteReply { campaign, granted })
        }
        Body::RequestVote { last_index, last_term, transfer } => {
            let detail = if transfer { Detail::Transfer } else { Detail::None };
            (Spec::RequestVote { end: end(last_term, last_index) }, detail)
        }
        Body::RequestVoteReply { granted } => only(Spec::Vote { granted }),
        Body::Append { previous_index, previous_term, ref entries, commit, .. } => {
            let terms = entries.iter().map(|entry| entry.term.0).collect();
            only(Spec::Append {
                previous: end(previous_term, previous_index),
                terms,
                commit: commit.0,
            })
        }
        Body::AppendReply(outcome) => match outcome {
            AppendOutcome::Accepted { matched } => only(Spec::Accepted { matched: matched.0 }),
            AppendOutcome::Rejected {
                previous_index: LogIndex(previous),
                hint_index,
                hint_term,
            } => other(Detail::Rejected { previous, hint: end(hint_term, hint_index) }),
            AppendOutcome::Lost { committed, .. } => other(Detail::Lost { committed: committed.0 }),
        },
        Body::Snapshot(ref it) => only(Spec::Snapshot { end: end(it.term, it.index) }),
        Body::Commit { commit } => only(Spec::Commit { commit: commit.0 }),
        Body::Heartbeat { commit, round } => {
            (Spec::Heartbeat { commit: commit.0 }, Detail::Round(round))
        }
        Body::HeartbeatReply { round } => other(Detail::Confirms(round)),
        Body::TimeoutNow => other(Detail::TimeoutNow),
        Body::ReadIndex { id } => other(Detail::Asks(id.0)),
        Body::ReadIndexReply { id, index } => {
            (Spec::ReadIndex { index: index.0 }, Detail::Answers(id.0))
        }
    };
    (trace::Message { term: message.term.0, body }, detail)
}
