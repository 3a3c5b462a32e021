//! Lists the last events before a violation: messages, disks and faults, and how they changed the
//! members.

use std::collections::BTreeMap;
use std::fmt;

use quorate_history::EventKind;
use serde_json::Value as Json;

use crate::TracedRun;
use crate::trace::{Kind, TraceEvent};

/// At most this many events are listed.
const MOST: usize = 25;
/// Longer descriptions of messages are cut.
const LONGEST: usize = 160;

/// The fields of a member's state that are listed when they change.
const FIELDS: [(&str, &str); 7] = [
    ("role", ""),
    ("term", "term "),
    ("last_index", "log to "),
    ("durable_index", "durable to "),
    ("commit", "committed "),
    ("applied", "applied "),
    ("snapshot", "snapshot "),
];

/// The steps that a failure rests on. As text it has a line for each.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Explanation {
    /// The steps, in the order of time.
    pub steps: Vec<ExplainedStep>,
}

/// One event of an explanation.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct ExplainedStep {
    /// Its position among the trace's events.
    pub position: usize,
    /// Its [number](TraceEvent::step), unless it is an event of the world.
    pub step: Option<u64>,
    /// Nanoseconds since the run began.
    pub time: u64,
    /// What happened, in a sentence.
    pub text: String,
}

impl fmt::Display for Explanation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.steps.iter().try_for_each(|ExplainedStep { time, text, .. }| {
            let micros = time / 1_000;
            writeln!(f, "  {:>3}.{:06} s  {text}", micros / 1_000_000, micros % 1_000_000)
        })
    }
}

pub(crate) fn explain(run: &TracedRun<'_>) -> Explanation {
    let Some(finding) = run.finding.as_ref().filter(|finding| !finding.is_sound) else {
        return Explanation::default();
    };
    let times = run.history.events().iter().filter_map(|event| match &event.kind {
        EventKind::Operation { id, .. } if finding.operations.contains(id) => Some(event.time.0),
        _ => None,
    });
    let until = times.max().or(finding.at).unwrap_or(u64::MAX);
    let clients: BTreeMap<u32, u64> = (run.events.iter())
        .filter_map(|event| event.node.zip(event.field("client").as_u64()))
        .collect();
    // Nodes have the same names as the rows of the drawing.
    let name = |node: u32| {
        clients.get(&node).map_or_else(|| format!("n{node}"), |client| format!("client {client}"))
    };
    let mut known = BTreeMap::new();
    let mut steps = Vec::new();
    for (position, event) in run.events.iter().enumerate().take_while(|it| it.1.time <= until) {
        let changes = changes(&mut known, event);
        let node = event.node.map_or_else(String::new, name);
        let text = match &event.kind {
            Kind::Message { from, message, .. } => {
                let message = message_in_words(message);
                // Heartbeats are many, and few of them matter.
                if message.starts_with("heartbeat") && changes.is_empty() {
                    continue;
                }
                format!("{node} hears from {}: {message}", name(*from))
            }
            Kind::Fault { text, .. } | Kind::Note { text } => text.clone(),
            Kind::Disk { .. } => format!("{node}'s disk is done with a batch"),
            Kind::Timer { .. } if !changes.is_empty() => format!("a timer of {node} fires"),
            Kind::Boot { .. } => format!("{node} starts"),
            Kind::Crash => format!("{node} crashes"),
            Kind::PowerLoss => format!("{node} loses power"),
            Kind::Replaced => format!("{node} gets an empty disk"),
            Kind::Halt => format!("{node} stops by itself"),
            Kind::Damage { files } => format!("{node} has its {files} damaged"),
            _ => continue,
        };
        let (step, time) = (event.step, event.time);
        steps.push(ExplainedStep { position, step, time, text: text + &changes });
    }
    Explanation { steps: steps.split_off(steps.len().saturating_sub(MOST)) }
}

/// The changes of a member's state, in words.
fn changes(known: &mut BTreeMap<u32, Vec<String>>, event: &TraceEvent) -> String {
    let Some(node) = event.node.filter(|_| !event.field("role").is_null()) else {
        return String::new();
    };
    let now: Vec<String> = FIELDS.iter().map(|(field, _)| plain(event.field(field))).collect();
    let before = known.insert(node, now.clone()).unwrap_or_default();
    let changed = FIELDS.iter().zip(&now).enumerate();
    let changed =
        changed.filter(|(at, (_, value))| before.get(*at) != Some(value) && **value != "null");
    let changed: Vec<String> =
        changed.map(|(_, ((_, name), value))| format!("{name}{value}")).collect();
    if changed.is_empty() { String::new() } else { format!(" → {}", changed.join(", ")) }
}

/// A message of a trace line as text, cut if it is long.
#[must_use]
pub fn message_in_words(message: &Json) -> String {
    let mut text = String::new();
    write(message, &mut text);
    match text.char_indices().nth(LONGEST) {
        Some((end, _)) => format!("{}…", &text[..end]),
        None => text,
    }
}

fn write(value: &Json, text: &mut String) {
    match value {
        Json::Object(fields) => {
            let mut is_first = true;
            for (name, value) in fields {
                if matches!(value, Json::Array(items) if items.is_empty()) {
                    continue;
                }
                *text += if is_first { "" } else { ", " };
                is_first = false;
                // Most messages between members are of this kind.
                if name != "raft" {
                    *text += &name.replace('_', " ");
                    text.push(' ');
                }
                write(value, text);
            }
        }
        Json::Array(items) => {
            let items: Vec<String> = items.iter().map(plain).collect();
            *text += &items.join(" ");
        }
        other => *text += &plain(other),
    }
}

fn plain(value: &Json) -> String {
    value.as_str().map_or_else(|| value.to_string(), str::to_owned)
}
