//! The commands that show the state of the group.

use super::command_parser::CommandParser;
use super::commands::Run;
use crate::group::Group;
use crate::script_output;
use quorate_raft::{LogIndex, NodeId, Role};
use quorate_raft_drills::harness::TIMERS;

impl Run {
    pub(super) fn chosen(&mut self, words: &mut CommandParser<'_>) -> Result<Vec<NodeId>, String> {
        if words.is_empty() { Ok(self.group.ids()) } else { self.members(words) }
    }

    /// `state [nX …]`: role, term, commit, and the terms of the log.
    pub(super) fn state(&mut self, words: &mut CommandParser<'_>) -> Result<(), String> {
        for id in self.chosen(words)? {
            let line = describe_state(&self.group, id);
            self.group.narrate_outcome(|_| line);
        }
        Ok(())
    }

    /// `log [nX …]`: every entry, as index/term and payload.
    pub(super) fn log(&mut self, words: &mut CommandParser<'_>) -> Result<(), String> {
        for id in self.chosen(words)? {
            self.must_be_up(id)?;
            let log = self.group.raft(id).log().clone();
            self.group.narrate_outcome(|payloads| {
                let indexes = (log.first_index().0..=log.last_index().0).map(LogIndex);
                let entries = indexes.filter_map(|index| log.term(index).map(|term| (index, term)));
                let entries = entries
                    .map(|(index, term)| format!("{index}/{term} {}", payloads.get(index, term)));
                format!("n{id}: {}", entries.collect::<Vec<_>>().join(", "))
            });
        }
        Ok(())
    }

    /// `progress nX [nY …]`: the progress of the followers of a leader.
    pub(super) fn progress(&mut self, words: &mut CommandParser<'_>) -> Result<(), String> {
        let id = words.node()?;
        self.must_lead(id)?;
        let only = if words.is_empty() { Vec::new() } else { words.nodes()? };
        let shown = self.group.view(id).progress.iter();
        let shown = shown.filter(|peer| only.is_empty() || only.contains(&peer.id));
        for line in shown.map(script_output::progress).collect::<Vec<_>>() {
            self.group.narrate_outcome(|_| line);
        }
        Ok(())
    }

    /// `network`: the messages under way.
    pub(super) fn network(&mut self, words: &mut CommandParser<'_>) -> Result<(), String> {
        words.end()?;
        for message in self.group.network.clone() {
            self.group.narrate_outcome(|payloads| payloads.in_flight(&message));
        }
        for message in &self.delayed {
            self.group
                .narrate_outcome(|payloads| format!("{} (delayed)", payloads.in_flight(message)));
        }
        if self.group.network.is_empty() && self.delayed.is_empty() {
            self.group.narrate_outcome(|_| "nothing is on its way".to_owned());
        }
        Ok(())
    }

    /// `timers [nX …]`: which run, and since when on its clock.
    pub(super) fn timers(&mut self, words: &mut CommandParser<'_>) -> Result<(), String> {
        for id in self.chosen(words)? {
            let node = self.group.node(id);
            let timers = TIMERS.into_iter().filter_map(|timer| Some((timer, node.timer(timer)?)));
            let timers = timers.map(|(timer, since)| format!("{timer:?} since {since} ms"));
            let timers = timers.collect::<Vec<_>>().join(", ");
            let clock = node.clock;
            self.group.narrate_outcome(|_| format!("n{id} at {clock} ms: {timers}"));
        }
        Ok(())
    }
}

fn describe_state(group: &Group, id: NodeId) -> String {
    if !group.is_up(id) {
        return format!("n{id} is down");
    }
    let view = group.view(id);
    let role = match (view.role, view.leader) {
        (Role::Leader, _) => "leader".to_owned(),
        (Role::Candidate, _) => "candidate".to_owned(),
        (Role::PreCandidate, _) => "pre-candidate".to_owned(),
        (Role::Follower, Some(leader)) => format!("follower of n{leader}"),
        (Role::Follower, None) => "follower of nobody".to_owned(),
    };
    let mut terms = Vec::new();
    if view.log.base() > LogIndex::ZERO {
        terms.push(format!("({} forgotten)", view.log.base()));
    }
    let indexes = (view.log.first_index().0..=view.log.last_index().0).map(LogIndex);
    terms.extend(indexes.filter_map(|index| view.log.term(index)).map(|term| term.to_string()));
    let mut line = format!(
        "n{id} {role}, term {}, commit {}, log {}",
        view.term,
        view.commit,
        terms.join(" ")
    );
    if let Some(to) = view.transfer {
        line += &format!(", handing over to n{to}");
    }
    if view.abstains {
        line += ", abstains from elections";
    }
    if view.durable_index < view.log.last_index() {
        line += &format!(", durable up to {}", view.durable_index);
    }
    line
}
