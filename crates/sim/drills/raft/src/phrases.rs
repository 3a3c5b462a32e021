//! Events in plain words, for the report of a failure. `4/2` is the entry at index 4, of term 2.

use quorate_drill_kit::Breach;
use quorate_raft::{AppendOutcome, Body, Message, Options, RaftEvent};

use crate::harness::{Disk, Node};

/// Adds which member failed, and at what.
pub(crate) fn locate(mut breach: Breach, node: &Node, cause: &RaftEvent) -> Breach {
    breach.text += &format!("\nwhen n{} {}", node.id, event(cause));
    if node.leads() {
        breach.text += &format!("\n{}", limits(&node.options));
    }
    breach
}

fn limits(options: &Options) -> String {
    format!(
        "its limits: {} entries or {} bytes a message, {} messages or {} bytes in flight, \
         {} uncommitted",
        options.max_entries_per_message,
        options.max_bytes_per_message,
        options.max_inflight_messages,
        options.max_inflight_bytes,
        options.max_uncommitted_bytes,
    )
}

/// What follows the name of the member that handles it.
pub(crate) fn event(event: &RaftEvent) -> String {
    match event {
        RaftEvent::Message(it) => format!("gets {}", message(it)),
        RaftEvent::Propose { sizes } => {
            let bytes: u64 = sizes.iter().copied().map(u64::from).sum();
            format!("is asked to append {} entries, {bytes} bytes in all", sizes.len())
        }
        RaftEvent::ProposeChange { change, .. } => format!("is asked to {change}"),
        RaftEvent::Persisted(id) => format!("learns that write {} is durable", id.sequence),
        RaftEvent::Read(_) => "is asked to read".into(),
        RaftEvent::LeaseRead { round, .. } => {
            format!("is asked to read by round {}/{}", round.number, round.term)
        }
        RaftEvent::Timer(kind) => format!("has its {kind:?} timer fire").to_lowercase(),
        RaftEvent::Repair { .. } => "takes a repaired log".into(),
        RaftEvent::StepDown => "is asked to step down".into(),
        RaftEvent::Transfer { to } => format!("is asked to hand over to n{to}"),
        RaftEvent::Unreachable(to) => format!("cannot reach n{to}"),
        RaftEvent::SnapshotReport { to, delivered: true } => format!("has sent n{to} a snapshot"),
        RaftEvent::SnapshotReport { to, .. } => format!("has failed to send n{to} a snapshot"),
        RaftEvent::Compact { snapshot, through } => {
            format!("takes snapshot {snapshot}, and compacts up to {through}")
        }
    }
}

pub(crate) fn message(message: &Message) -> String {
    let answer = |granted: &bool| if *granted { "a granted" } else { "a refused" };
    let what = match &message.body {
        Body::PreVote { last_index, last_term, .. } => {
            format!("a request for a pre-vote at {last_index}/{last_term}")
        }
        Body::RequestVote { last_index, last_term, transfer } => {
            let whose = if *transfer { "a successor's" } else { "a" };
            format!("{whose} request for a vote at {last_index}/{last_term}")
        }
        Body::PreVoteReply { granted, .. } => format!("{} pre-vote", answer(granted)),
        Body::RequestVoteReply { granted } => format!("{} vote", answer(granted)),
        Body::Append { previous_index, previous_term, entries, commit, .. } => {
            format!(
                "{} entries after {previous_index}/{previous_term} with commit {commit}",
                entries.len()
            )
        }
        Body::AppendReply(outcome) => match outcome {
            AppendOutcome::Accepted { matched } => format!("an acknowledgement of {matched}"),
            AppendOutcome::Rejected { previous_index, .. } => {
                format!("a refusal after {previous_index}")
            }
            AppendOutcome::Lost { committed, .. } => format!("a loss after {committed}"),
        },
        Body::Commit { commit } => format!("commit {commit}"),
        Body::Heartbeat { commit, round } => format!("heartbeat {round} with commit {commit}"),
        Body::HeartbeatReply { round } => format!("an answer to heartbeat {round}"),
        Body::Snapshot(it) => format!("snapshot {}/{}", it.index, it.term),
        Body::TimeoutNow => "a request to stand".into(),
        Body::ReadIndex { .. } => "a request for a read index".into(),
        Body::ReadIndexReply { index, .. } => format!("read index {index}"),
    };
    format!("{what} from n{} in term {}", message.from, message.term)
}

pub(crate) fn disk(disk: &Disk) -> String {
    let (term, index) = disk.log.end();
    match disk.is_in_doubt() {
        true => format!("with a log up to {index}/{term}, and a loss up to {}", disk.doubtful),
        false => format!("with a log up to {index}/{term}"),
    }
}
