//! Extracts the time line's lanes from a trace: faults, and the states of members.

use std::collections::BTreeMap;

use serde::Serialize;
use serde_json::Value as Json;

use crate::trace::{Kind, TraceEvent, name_of};

/// A labelled interval of time.
#[derive(Debug, Serialize)]
pub(crate) struct Span {
    pub(crate) from: u64,
    pub(crate) to: Option<u64>,
    pub(crate) text: String,
}

/// The changes of a member's state, each with its time.
#[derive(Debug, Default, Serialize)]
pub(crate) struct Member {
    pub(crate) name: String,
    /// The times of changes, and the new role: `leader`, `candidate`, `follower`, or `down`.
    pub(crate) roles: Vec<(u64, String)>,
    terms: Vec<(u64, u64)>,
    /// The member's last index, durable index, commit index and applied index.
    pub(crate) logs: Vec<(u64, [u64; 4])>,
}

/// The span of a fault from a history or a trace, which took effect at `time`.
pub(crate) fn fault(time: u64, fault: &Json, events: &[TraceEvent]) -> Option<Span> {
    let kind = fault["kind"].as_str()?;
    let lasts = fault["for_ns"].as_u64().or_else(|| fault["down_for_ns"].as_u64());
    let nodes = |field: &str| {
        let nodes = match &fault[field] {
            Json::Array(nodes) => nodes.iter().filter_map(Json::as_u64).collect(),
            node => node.as_u64().into_iter().collect::<Vec<_>>(),
        };
        nodes.iter().map(|node| name_of(events, *node as u32)).collect::<Vec<_>>().join(" ")
    };
    let mut text = kind.replace('_', " ");
    for field in ["node", "nodes", "from", "to"] {
        let nodes = nodes(field);
        if !nodes.is_empty() {
            text += if field == "to" { " → " } else { " " };
            text += &nodes;
        }
    }
    for field in ["action", "outcome"] {
        if let Some(word) = fault[field].as_str() {
            text = format!("{text} {word}");
        }
    }
    Some(Span { from: time, to: lasts.map(|lasts| time + lasts), text })
}

pub(crate) fn members(events: &[TraceEvent]) -> Vec<Member> {
    let mut members: BTreeMap<u32, Member> = BTreeMap::new();
    for event in events {
        let (time, Some(node)) = (event.time, event.node) else { continue };
        let role = match event.kind {
            Kind::Crash | Kind::PowerLoss | Kind::Halt => "down",
            _ => match event.field("role").as_str() {
                Some(role) => role,
                // Other nodes are clients.
                None => continue,
            },
        };
        // A node that is down and never was a member is a client.
        if role == "down" && !members.contains_key(&node) {
            continue;
        }
        let member = members
            .entry(node)
            .or_insert_with(|| Member { name: format!("n{node}"), ..Member::default() });
        if member.roles.last().is_none_or(|(_, last)| last != role) {
            member.roles.push((time, role.to_owned()));
        }
        if role == "down" {
            continue;
        }
        let number = |field: &str| event.field(field).as_u64().unwrap_or(0);
        if member.terms.last().is_none_or(|(_, last)| *last != number("term")) {
            member.terms.push((time, number("term")));
        }
        let log = ["last_index", "durable_index", "commit", "applied"].map(number);
        if member.logs.last().is_none_or(|(_, last)| *last != log) {
            member.logs.push((time, log));
        }
    }
    members.into_values().collect()
}
