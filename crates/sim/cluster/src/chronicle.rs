//! Summarises a trace: elections, commits, lost entries, and members that were down.
//!
//! A trace has about ten thousand steps. The chronicle lists the few events to read first.

use std::collections::BTreeMap;

pub use quorate_engine::campaign::Happening;
use quorate_engine::trace::{self, Kind, TraceEvent};
use quorate_engine::{NodeId, WorldTime};
use serde_json::Value;

/// Marks that change the state of a member, and their wording in the chronicle.
const MARK_DESCRIPTIONS: [(&str, &str); 9] = [
    ("snapshot-installed", "takes a snapshot over"),
    ("configuration-rolled-back", "takes back a change of the group"),
    ("log-repaired", "has its lost entries again"),
    ("log-pieced-together", "pieces its log together with entries of its peers"),
    ("log-renewed", "writes its log anew"),
    ("store-repaired", "has a damaged record again"),
    ("store-fetched", "goes on with another member's store"),
    ("snapshot-rewritten", "writes its snapshot anew"),
    ("transfer-aborted", "keeps its leadership"),
];

/// The events that matter in the trace of a run, in the order of time.
#[must_use]
pub fn chronicle(trace: &[Value]) -> Vec<Happening> {
    of_events(&trace::from_lines(trace))
}

pub(crate) fn of_events(trace: &[TraceEvent]) -> Vec<Happening> {
    let mut writer = Writer::default();
    trace.iter().for_each(|event| writer.read(event));
    writer.happenings
}

/// A member's state after its last step.
#[derive(Clone, Debug, Default)]
struct MemberState {
    term: u64,
    role: String,
    vote: Option<u64>,
    last_index: u64,
    commit: u64,
    configuration: String,
}

#[derive(Default)]
struct Writer {
    happenings: Vec<Happening>,
    members: BTreeMap<u64, MemberState>,
    /// The latest line about commits: its leader, its first entry, and its index in `happenings`.
    committing: Option<(u64, u64, usize)>,
}

impl Writer {
    fn read(&mut self, event: &TraceEvent) {
        let time = WorldTime::from_nanos(event.time);
        let name = NodeId(event.node.unwrap_or_default());
        // The end of a crash needs no line, since the member's restart has one.
        let kills = |fault: &Value| matches!(fault["kind"].as_str(), Some("crash" | "power_loss"));
        match &event.kind {
            Kind::Fault { text, .. } => self.write(time, format!("fault: {text}")),
            Kind::FaultOver { fault, text } if !kills(fault) => {
                self.write(time, format!("over: {text}"));
            }
            Kind::Halt => self.write(time, format!("{name} stops by itself")),
            Kind::Replaced => self.write(time, format!("{name} gets an empty disk")),
            _ => {}
        }
        for mark in &event.marks {
            let described = MARK_DESCRIPTIONS.iter().find(|(name, _)| mark == name);
            if let Some((_, description)) = described {
                self.write(time, format!("{name} {description}"));
            }
        }
        if let Some(now) = event.state.as_ref().and_then(MemberState::read) {
            let starts_again = matches!(event.kind, Kind::Boot { incarnation: 2.., .. });
            self.compare(time, name.0.into(), now, starts_again);
        }
    }

    fn compare(&mut self, time: WorldTime, node: u64, now: MemberState, starts_again: bool) {
        let name = NodeId(node as u32);
        let before = self.members.insert(node, now.clone()).unwrap_or_default();
        if starts_again {
            let (term, last) = (now.term, now.last_index);
            self.write(time, format!("{name} starts again in term {term}, its log up to {last}"));
        } else if now.last_index < before.last_index {
            let cut = entries(now.last_index + 1, before.last_index);
            self.write(time, format!("{name} cuts {cut} off its log"));
        }
        let (leads, led) = (now.role == "leader", before.role == "leader" && !starts_again);
        if leads && (!led || now.term != before.term) {
            let for_it = |(_, voter): &(&u64, &MemberState)| {
                voter.term == now.term && voter.vote == Some(node)
            };
            let voters: Vec<String> = (self.members.iter().filter(for_it))
                .map(|(voter, _)| NodeId(*voter as u32).to_string())
                .collect();
            let voters = voters.join(", ");
            self.write(time, format!("{name} leads in term {}, with votes of {voters}", now.term));
        } else if led && !leads {
            self.write(time, format!("{name} leads no more: it is in term {}", now.term));
        }
        if leads && led && now.configuration != before.configuration {
            let group = with_names(&now.configuration);
            self.write(time, format!("{name} changes the group to {group}"));
        }
        if leads && now.commit > before.commit {
            self.commit(time, node, &before, &now);
        }
    }

    /// Extends the previous line if it reports commits by the same leader.
    fn commit(&mut self, time: WorldTime, leader: u64, before: &MemberState, now: &MemberState) {
        let line = self.happenings.len();
        let (first, at) = match self.committing {
            Some((by, first, at)) if by == leader && at + 1 == line => (first, at),
            _ => (before.commit + 1, line),
        };
        self.happenings.truncate(at);
        let (name, last) = (NodeId(leader as u32), now.commit);
        self.write(time, format!("{name} commits {}", entries(first, last)));
        self.committing = Some((leader, first, at));
    }

    fn write(&mut self, at: WorldTime, text: String) {
        self.happenings.push(Happening { at, text });
    }
}

pub(crate) fn entries(first: u64, last: u64) -> String {
    if first == last { format!("entry {last}") } else { format!("entries {first} to {last}") }
}

/// Replaces the Raft ids in a configuration such as `1 2 | 2 3` by node names.
pub(crate) fn with_names(configuration: &str) -> String {
    let name = |word: &str| {
        let id = word.parse::<u32>().ok().and_then(|id| id.checked_sub(1));
        id.map_or_else(|| word.to_owned(), |id| NodeId(id).to_string())
    };
    configuration.split(' ').map(name).collect::<Vec<_>>().join(" ")
}

impl MemberState {
    /// `None` if the state does not belong to a member.
    fn read(state: &Value) -> Option<MemberState> {
        Some(MemberState {
            term: state["term"].as_u64()?,
            role: state["role"].as_str()?.to_owned(),
            vote: state["vote"].as_u64(),
            last_index: state["last_index"].as_u64()?,
            commit: state["commit"].as_u64()?,
            configuration: state["configuration"].as_str()?.to_owned(),
        })
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn step(time: u64, node: u64, event: &str, state: [u64; 4], role: &str) -> Value {
        let [term, vote, last_index, commit] = state;
        json!({
            "time": time * 1_000_000, "node": node, "event": event, "incarnation": 2, "from": 0,
            "state": {
                "term": term, "vote": vote, "role": role, "last_index": last_index,
                "commit": commit, "configuration": "{1, 2, 3}",
            },
        })
    }

    #[test]
    fn the_chronicle_contains_elections_commits_losses_and_faults_only() {
        let trace = [
            step(1, 0, "timer", [2, 0, 1, 1], "candidate"),
            step(1, 1, "message", [2, 0, 1, 1], "follower"),
            step(2, 0, "message", [2, 0, 1, 1], "leader"),
            step(3, 0, "disk", [2, 0, 4, 2], "leader"),
            step(4, 0, "disk", [2, 0, 4, 3], "leader"),
            step(5, 1, "message", [2, 0, 4, 3], "follower"),
            json!({ "time": 6_000_000, "event": "fault", "text": "crash n0 for 5 ms" }),
            json!({ "time": 6_000_000, "node": 0, "event": "crash" }),
            json!({
                "time": 7_000_000, "event": "fault over", "text": "crash n0 for 5 ms",
                "fault": { "kind": "crash" },
            }),
            step(7, 0, "boot", [2, 0, 3, 1], "follower"),
            step(8, 1, "message", [3, 1, 2, 3], "follower"),
        ];
        let described: Vec<String> =
            chronicle(&trace).iter().map(|line| line.text.clone()).collect();
        assert_eq!(
            described,
            [
                "n0 leads in term 2, with votes of n0, n1",
                "n0 commits entries 2 to 3",
                "fault: crash n0 for 5 ms",
                "n0 starts again in term 2, its log up to 3",
                "n1 cuts entries 3 to 4 off its log",
            ]
        );
    }
}
