//! Exports a run as a Perfetto trace, or as a Mermaid sequence diagram for a bug report.

use std::fmt::Write as _;

use quorate_history::ClientId;
use serde_json::{Value as Json, json};

use crate::trace::Kind;
use crate::{TracedRun, page_data};

/// A diagram has at most this many messages of a run, the last ones.
const MAX_MERMAID_LINES: usize = 60;

impl TracedRun<'_> {
    /// A trace that <https://ui.perfetto.dev> opens. Each member and each client is a process
    /// there.
    #[must_use]
    pub fn to_perfetto(&self) -> Json {
        let page_data = page_data::of(self);
        let micros = |nanos: u64| nanos as f64 / 1e3;
        let named = |process: u64, name: &str| json!({ "ph": "M", "pid": process, "name": "process_name", "args": { "name": name } });
        let slice = |process: u64, from: u64, to: Option<u64>, name: &str| {
            let length = to.map(|to| micros(to.saturating_sub(from)));
            match length {
                Some(length) => json!({
                    "ph": "X", "pid": process, "tid": 0, "ts": micros(from), "dur": length, "name": name,
                }),
                None => {
                    json!({ "ph": "i", "s": "p", "pid": process, "tid": 0, "ts": micros(from), "name": name })
                }
            }
        };
        let mut events = Vec::new();
        for (number, member) in (1..).zip(&page_data.members) {
            events.push(named(number, &member.name));
            let ends = member.roles.iter().skip(1).map(|(at, _)| *at).chain([page_data.until]);
            for ((from, role), to) in member.roles.iter().zip(ends) {
                events.push(slice(number, *from, Some(to), role));
            }
            for (at, [last, durable, commit, applied]) in &member.logs {
                let log = json!({ "last": last, "durable": durable, "committed": commit, "applied": applied });
                events.push(json!({ "ph": "C", "pid": number, "ts": micros(*at), "name": "log", "args": log }));
            }
        }
        events.push(named(900, "faults"));
        events.extend(
            page_data.faults.iter().map(|fault| slice(900, fault.from, fault.to, &fault.text)),
        );
        let mut clients = std::collections::BTreeSet::new();
        for operation in page_data.each_operation() {
            let process = 1_000 + operation.client;
            if clients.insert(process) {
                let name = self.history.header().client_name(ClientId(operation.client));
                events.push(named(process, &name));
            }
            events.push(slice(process, operation.from, operation.to, operation.text));
        }
        json!({ "traceEvents": events, "displayTimeUnit": "ns" })
    }

    /// The end of a simulated run as a sequence diagram: the messages between members without
    /// heartbeats, and the faults that struck members.
    #[must_use]
    pub fn to_mermaid(&self) -> String {
        let members: Vec<u32> = page_data::of(self)
            .members
            .iter()
            .filter_map(|member| member.name[1..].parse().ok())
            .collect();
        let mut lines = Vec::new();
        for event in self.events {
            let Some(node) = event.node.filter(|node| members.contains(node)) else { continue };
            let note = |text: &str| Some(format!("Note over n{node}: {text}"));
            lines.extend(match &event.kind {
                Kind::Message { from, message, .. } if members.contains(from) => {
                    summary(message).map(|summary| format!("n{from}->>n{node}: {summary}"))
                }
                Kind::Crash => note("crash"),
                Kind::PowerLoss => note("power loss"),
                Kind::Halt => note("halt"),
                Kind::Boot { incarnation: 2.., .. } => note("starts again"),
                _ => None,
            });
        }
        let mut text = "sequenceDiagram\n".to_owned();
        for member in &members {
            let _ = writeln!(text, "  participant n{member}");
        }
        for line in &lines[lines.len().saturating_sub(MAX_MERMAID_LINES)..] {
            let _ = writeln!(text, "  {line}");
        }
        if let Some(finding) = &self.finding
            && let (Some(first), Some(last)) = (members.first(), members.last())
        {
            // Mermaid ends a line at a semicolon.
            let sentence = finding.sentences.first().map(|it| it.replace(['\n', ';'], ","));
            let _ =
                writeln!(text, "  Note over n{first},n{last}: {}", sentence.unwrap_or_default());
        }
        text
    }
}

/// A short text for a message between members; `None` if the message does not matter.
fn summary(message: &Json) -> Option<String> {
    let term = message["term"].as_u64().map_or_else(String::new, |term| format!(" (term {term})"));
    let (kind, body) = match &message["raft"] {
        Json::Object(raft) => raft.iter().next()?,
        Json::String(kind) => return Some(kind.replace('_', " ") + &term),
        _ => return None,
    };
    let number = |field: &str| body[field].as_u64().unwrap_or(0);
    Some(match &kind[..] {
        "heartbeat" | "heartbeat_reply" | "commit" => return None,
        "append" => {
            let entries = body["terms"].as_array().map_or(0, Vec::len) as u64;
            let first = number("previous_index") + 1;
            match entries {
                0 => return None,
                1 => format!("entry {first}{term}"),
                _ => format!("entries {first} to {}{term}", number("previous_index") + entries),
            }
        }
        "append_reply" if body["matched"].is_u64() => format!("has {}", number("matched")),
        kind => kind.replace('_', " ") + &term,
    })
}
