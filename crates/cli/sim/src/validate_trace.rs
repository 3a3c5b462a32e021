//! `quorate trace validate`: steps through the trace of a run with the specification. This module
//! reads the trace; the specification decides which events are allowed.
#![expect(clippy::disallowed_types, reason = "it reads files")]

use std::collections::BTreeMap;
use std::fs::File;
use std::io::BufReader;
use std::path::{Path, PathBuf};

use clap::{Args, Subcommand};
use quorate_base::counts::plural;
use quorate_base::{Error, files};
use quorate_cli_core::commands::MAX_TRACE_LINE_MIB;
use quorate_cli_core::exit_codes::Exit;
use quorate_cli_core::output::Output;
use quorate_page::trace::{Kind, TraceEvent};
use quorate_spec::trace::{
    Body, End, Group, Message, Role, Run, ServerEvent, ServerId, ServerState, Voters,
};
use serde::Deserialize;
use serde_json::{Value, json};

const EXAMPLES: &str = "\
Examples:
  quorate replay swarm --seed 42 --out run && quorate trace validate run/trace.jsonl";

#[derive(Debug, Args)]
#[command(after_help = EXAMPLES, arg_required_else_help = true)]
pub struct TraceArgs {
    #[command(subcommand)]
    command: TraceCommand,
}

#[derive(Debug, Subcommand)]
enum TraceCommand {
    /// Find the first event that the specification does not allow, and list what it allows there
    /// (exit code 1); without such an event the exit code is 0
    Validate {
        /// The trace.jsonl that 'quorate replay --out' or a failure has written
        #[arg(required = true, value_name = "FILE")]
        files: Vec<PathBuf>,
    },
}

/// Checks each trace, and goes on after a bad one.
pub(crate) fn run(args: &TraceArgs, output: &Output) -> Exit {
    let TraceCommand::Validate { files } = &args.command;
    let mut exit = Exit::Success;
    for file in files {
        let file = &if file.is_dir() { file.join("trace.jsonl") } else { file.clone() };
        let result = match validate(file) {
            Ok(result) => {
                report(file, &result, output);
                if result.divergence.is_some() { Exit::Violation } else { Exit::Success }
            }
            Err(error) => {
                output.error(&error);
                Exit::Error
            }
        };
        exit = exit.and(result);
    }
    exit
}

/// No simulated log is longer, and a larger index in a file would exhaust memory.
const MAX_LOG_ENTRIES: u64 = 1 << 24;
/// No simulated cluster is larger, and a larger id in a file would exhaust memory.
const MAX_SERVERS: ServerId = 1 << 10;

struct Validation {
    events: u64,
    /// The line of the first event that the specification does not allow, and the reason.
    divergence: Option<(usize, String)>,
}

fn report(file: &Path, result: &Validation, output: &Output) {
    let Validation { events, divergence } = result;
    if output.is_json() {
        output.json(&json!({
            "file": file.display().to_string(),
            "verdict": if divergence.is_none() { "valid" } else { "invalid" },
            "events": events,
            "line": divergence.as_ref().map(|(line, _)| line),
            "reason": divergence.as_ref().map(|(_, reason)| reason),
        }));
        return;
    }
    let events = plural(*events, "event");
    output.data(match divergence {
        None => format!("valid    {}  ({events})", file.display()),
        Some((line, reason)) => {
            format!("invalid  {}:{line}  (after {events})\n  {reason}", file.display())
        }
    });
}

fn validate(file: &Path) -> Result<Validation, Error> {
    let bad = |line: usize, what: String| {
        let what = format!("{}:{line}: {what}", file.display());
        Error::with_remedy(what, "give a trace.jsonl that quorate has written")
    };
    let input = File::open(file).map_err(|error| Error::unreadable(file, &error))?;
    let (mut run, mut events) = (Run::default(), 0);
    let mut groups: BTreeMap<ServerId, Voters> = BTreeMap::new();
    for (at, line) in files::lines_within(BufReader::new(input), MAX_TRACE_LINE_MIB).enumerate() {
        let line = line.map_err(|error| bad(at + 1, error.to_string()))?;
        let line: TraceEvent =
            serde_json::from_str(&line).map_err(|error| bad(at + 1, error.to_string()))?;
        let Some(id) = line.node else { continue };
        if id >= MAX_SERVERS {
            return Err(bad(at + 1, format!("node {id} exceeds the limit of simulated runs")));
        }
        let after = member_state(&line).map_err(|error| bad(at + 1, error.to_string()))?;
        let after = after.map(|(after, group, since)| {
            let before = groups.insert(id, group.clone());
            // While a configuration change is uncommitted, the previous configuration is the
            // committed one.
            let decided = before.filter(|_| since > after.commit).unwrap_or(group);
            (after, decided)
        });
        let sent: Vec<_> = line
            .sent
            .iter()
            .filter_map(|sent| Some((sent.to, to_message(&sent.message)?)))
            .collect();
        let event = to_event(&line.kind);
        if after.is_none()
            && !matches!(event, ServerEvent::Stop | ServerEvent::Damage | ServerEvent::Replace)
        {
            continue;
        }
        if let Err(divergence) = run.step(
            id,
            &event,
            after.as_ref().map(|(after, group)| (after, group as &dyn Group)),
            &sent,
        ) {
            return Ok(Validation { events, divergence: Some((at + 1, divergence.to_string())) });
        }
        events += 1;
    }
    if events == 0 {
        let what = format!("{} has no event of a member", file.display());
        return Err(Error::with_remedy(what, "give a trace.jsonl that quorate has written"));
    }
    Ok(Validation { events, divergence: None })
}

#[derive(Deserialize)]
struct MemberState {
    term: u64,
    vote: Option<ServerId>,
    role: String,
    last_index: u64,
    last_term: u64,
    durable_index: u64,
    base: u64,
    commit: u64,
    configuration: String,
    configuration_index: u64,
}

fn to_event(kind: &Kind) -> ServerEvent {
    match kind {
        Kind::Boot { .. } => ServerEvent::Start,
        Kind::Crash | Kind::PowerLoss | Kind::Halt => ServerEvent::Stop,
        Kind::Damage { .. } => ServerEvent::Damage,
        Kind::Replaced => ServerEvent::Replace,
        Kind::Message { from, message, .. } => to_message(message)
            .map_or(ServerEvent::Other, |message| ServerEvent::Receive { from: *from, message }),
        _ => ServerEvent::Other,
    }
}

/// The member's state on this line, its configuration, and the index of that configuration's entry.
/// `None` for a line without a member's state, such as a client's.
fn member_state(
    line: &TraceEvent,
) -> Result<Option<(ServerState, Voters, u64)>, serde_json::Error> {
    let Some(state) = line.state.as_ref().filter(|state| state.get("last_index").is_some()) else {
        return Ok(None);
    };
    let state = MemberState::deserialize(state)?;
    if state.last_index > MAX_LOG_ENTRIES {
        let what =
            format!("a log of {} entries exceeds the limit of simulated runs", state.last_index);
        return Err(serde::de::Error::custom(what));
    }
    let role = match state.role.as_str() {
        "leader" => Role::Leader,
        "candidate" => Role::Candidate,
        _ => Role::Follower,
    };
    let member_state = ServerState {
        term: state.term,
        vote: state.vote,
        role,
        end: End { term: state.last_term, index: state.last_index },
        // While a member writes a snapshot that replaces its log, the trace does not show how
        // long the log is.
        durable: state.durable_index.max(state.base),
        commit: state.commit,
    };
    Ok(Some((member_state, voters(&state.configuration), state.configuration_index)))
}

/// Parses `1 2 4 | 1 2 3 + 5`: the voters, the outgoing voters of a joint configuration, and the
/// learners. Node ids start at 0, member ids at 1.
fn voters(text: &str) -> Voters {
    let voters = text.split(" + ").next().unwrap_or_default();
    let voters = voters.split(" then ").next().unwrap_or_default();
    let voters = voters.split(" (").next().unwrap_or_default();
    let list = |text: &str| -> Vec<ServerId> {
        text.split_whitespace()
            .filter_map(|id| id.parse::<ServerId>().ok()?.checked_sub(1))
            .collect()
    };
    match voters.split_once('|') {
        Some((voters, outgoing)) => Voters { voters: list(voters), outgoing: list(outgoing) },
        None => Voters { voters: list(voters), outgoing: Vec::new() },
    }
}

/// Parses a Raft message; `None` for other messages, which have no term.
fn to_message(described: &Value) -> Option<Message> {
    let (term, message) = (described["term"].as_u64()?, described.get("raft")?);
    let number = |of: &Value, name: &str| of.get(name).and_then(Value::as_u64).unwrap_or_default();
    let part = |name: &str| message.get(name);
    let body = if let Some(request) = part("request_vote") {
        let end = End { term: number(request, "last_term"), index: number(request, "last_index") };
        Body::RequestVote { end }
    } else if let Some(vote) = part("vote") {
        Body::Vote { granted: vote.get("granted").and_then(Value::as_bool) == Some(true) }
    } else if let Some(append) = part("append") {
        let terms = append.get("terms").and_then(Value::as_array);
        Body::Append {
            previous: End {
                term: number(append, "previous_term"),
                index: number(append, "previous_index"),
            },
            terms: terms.into_iter().flatten().filter_map(Value::as_u64).collect(),
            commit: number(append, "commit"),
        }
    } else if let Some(matched) = part("append_reply").and_then(|reply| reply.get("matched")) {
        Body::Accepted { matched: matched.as_u64()? }
    } else if let Some(snapshot) = part("snapshot") {
        let end = End { term: number(snapshot, "term"), index: number(snapshot, "index") };
        Body::Snapshot { end }
    } else if let Some(commit) = part("commit") {
        Body::Commit { commit: number(commit, "commit") }
    } else if let Some(heartbeat) = part("heartbeat") {
        Body::Heartbeat { commit: number(heartbeat, "commit") }
    } else if let Some(answer) = part("read_index_reply") {
        Body::ReadIndex { index: number(answer, "index") }
    } else {
        Body::Other
    };
    Some(Message { term, body })
}
