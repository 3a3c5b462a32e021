//! Messages as text, for counterexamples.

use std::fmt;

use quorate_raft::{AppendOutcome, Body, Change, EntryMeta, LogIndex, MembershipChange, Message};

use super::member::Envelope;
use super::properties::member_index;

impl fmt::Display for Envelope {
    /// The contents that distinguish it from other messages between the same two members.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Message { from, term, .. } = &self.message;
        write!(f, "from n{}, in term {term}: {}", member_index(*from), self.contents())
    }
}

impl Envelope {
    /// The message without its sender and its term.
    pub(super) fn contents(&self) -> impl fmt::Display {
        Contents(&self.message.body)
    }
}

struct Contents<'a>(&'a Body);

impl fmt::Display for Contents<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.0 {
            Body::PreVote { last_index, last_term, .. } => {
                write!(f, "PreVote, with a log up to entry {last_index} of term {last_term}")
            }
            Body::PreVoteReply { campaign, granted } => {
                write!(f, "PreVoteReply, {} for term {campaign}", verdict(*granted))
            }
            Body::RequestVote { last_index, last_term, transfer } => {
                let asked = if *transfer { ", as its leader has asked it to" } else { "" };
                write!(
                    f,
                    "RequestVote, with a log up to entry {last_index} of term {last_term}{asked}"
                )
            }
            Body::RequestVoteReply { granted } => {
                write!(f, "RequestVoteReply, {}", verdict(*granted))
            }
            Body::Append { previous_index, previous_term, entries, changes, commit } => {
                write!(f, "Append after entry {previous_index} of term {previous_term}: ")?;
                write_entries(f, *previous_index, entries, changes)?;
                write!(f, ", of which {commit} committed")
            }
            Body::AppendReply(AppendOutcome::Accepted { matched }) => {
                write!(f, "AppendReply, the same up to entry {matched}")
            }
            Body::AppendReply(AppendOutcome::Rejected {
                previous_index,
                hint_index,
                hint_term,
            }) => {
                write!(
                    f,
                    "AppendReply, not after entry {previous_index}, perhaps after entry {hint_index} of \
                     term {hint_term}"
                )
            }
            Body::AppendReply(AppendOutcome::Lost { committed, doubtful }) => {
                write!(f, "AppendReply, lost what is between entry {committed} and {doubtful}")
            }
            Body::Commit { commit } => write!(f, "Commit, {commit} committed"),
            Body::Heartbeat { commit, round } => {
                write!(f, "Heartbeat of round {round}, {commit} committed")
            }
            Body::HeartbeatReply { round } => write!(f, "HeartbeatReply of round {round}"),
            Body::Snapshot(snapshot) => {
                let (index, term) = (snapshot.index, snapshot.term);
                write!(f, "Snapshot up to entry {index} of term {term}")
            }
            Body::TimeoutNow => f.write_str("TimeoutNow"),
            Body::ReadIndex { id } => write!(f, "ReadIndex {}", id.0),
            Body::ReadIndexReply { id, index } => write!(f, "ReadIndexReply {}: {index}", id.0),
        }
    }
}

fn verdict(granted: bool) -> &'static str {
    if granted { "granted" } else { "refused" }
}

/// The entries' terms and changes: `[1, 2 (add voter n4)]`.
fn write_entries(
    f: &mut fmt::Formatter<'_>,
    previous: LogIndex,
    entries: &[EntryMeta],
    changes: &[(LogIndex, MembershipChange)],
) -> fmt::Result {
    f.write_str("[")?;
    for (index, entry) in (previous.0 + 1..).zip(entries) {
        let separator = if index > previous.0 + 1 { ", " } else { "" };
        write!(f, "{separator}{}", entry.term)?;
        if let Some((_, change)) = changes.iter().find(|(changed, _)| changed.0 == index) {
            write!(f, " ({})", describe_change(change))?;
        }
    }
    f.write_str("]")
}

/// The core's own text has the members' ids, which count from 1, and not their names.
fn describe_change(change: &MembershipChange) -> String {
    if change.is_leave() {
        return change.to_string();
    }
    let describe = |change: &Change| match *change {
        Change::AddVoter(id) => format!("add voter n{}", member_index(id)),
        Change::AddLearner(id) => format!("add learner n{}", member_index(id)),
        Change::Remove(id) => format!("remove n{}", member_index(id)),
    };
    Vec::from_iter(change.changes.iter().map(describe)).join(", ")
}
