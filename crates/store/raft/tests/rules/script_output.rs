//! The narration of a group, for scripts: what happens in it, line by line. Groups of other tests
//! have none, and each call here returns at once.

use std::collections::BTreeMap;
use std::fmt;

use super::group::{Group, LEASE_MS};
use quorate_raft::{
    AppendOutcome, Body, Configuration, Effect, EntryMeta, EntryRange, HardState, IoId, Log,
    LogIndex, MembershipChange, Message, NodeId, Progress, ProgressState, ReadId, Role, Round,
    Term, Transition,
};
use quorate_raft_drills::harness::Write;

/// The payload of an entry. The core and the harness know its size only.
#[derive(Clone, Debug)]
pub(super) enum Payload {
    /// The entry with which a leader begins (§8).
    Empty,
    /// A client's command, by its name.
    Command(String),
    /// A change of the membership.
    Change(MembershipChange),
}

/// The payloads of all entries that ever were in a log: index and term name an entry.
#[derive(Clone, Debug, Default)]
pub(super) struct Payloads(BTreeMap<(LogIndex, Term), Payload>);

/// One line of narration.
#[derive(Clone, Debug)]
pub(super) struct Line {
    /// Clients and operators notice it: elections, applied entries, answers. The other lines say
    /// how that came about.
    pub(super) outcome: bool,
    /// It followed from a message that was delivered: shown below that one.
    pub(super) follows: bool,
    pub(super) text: String,
}

#[derive(Clone, Debug, Default)]
pub(super) struct Narration {
    pub(super) lines: Vec<Line>,
    pub(super) payloads: Payloads,
    /// The last narrated state of each member.
    members: BTreeMap<NodeId, Narrated>,
    /// A member handles a message now.
    delivering: bool,
}

#[derive(Clone, Debug, Default)]
struct Narrated {
    /// None if it was down.
    state: Option<MemberState>,
    log: Log,
    /// Answers for which it has not applied enough.
    waiting: Vec<(ReadId, LogIndex)>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
struct MemberState {
    term: Term,
    role: Role,
    leader: Option<NodeId>,
    commit: LogIndex,
    configuration: Configuration,
}

impl Payloads {
    pub(super) fn insert(&mut self, index: LogIndex, term: Term, payload: Payload) {
        self.0.insert((index, term), payload);
    }

    pub(super) fn get(&self, index: LogIndex, term: Term) -> &Payload {
        self.0.get(&(index, term)).unwrap_or(&Payload::Empty)
    }

    fn all(&self, first: LogIndex, entries: &[EntryMeta]) -> Vec<&Payload> {
        let indexes = (first.0..).map(LogIndex);
        indexes.zip(entries).map(|(index, entry)| self.get(index, entry.term)).collect()
    }

    /// The entries from `first` on: `a b c`
    fn names(&self, first: LogIndex, entries: &[EntryMeta]) -> String {
        names(&self.all(first, entries))
    }

    /// The state machine after these entries: the commands among them.
    fn commands(&self, applied: &[EntryMeta]) -> String {
        let mut applied = self.all(LogIndex(1), applied);
        applied.retain(|payload| matches!(payload, Payload::Command(_)));
        names(&applied)
    }

    /// The entries from `first` on, with their terms where those are not `term`.
    fn with_terms(&self, first: LogIndex, entries: &[EntryMeta], term: Term) -> String {
        if entries.is_empty() {
            return "nothing".to_owned();
        }
        let payloads = self.all(first, entries);
        let entry = |(payload, entry): (&&Payload, &EntryMeta)| match entry.term == term {
            true => payload.to_string(),
            false => format!("{payload} of term {}", entry.term),
        };
        payloads.iter().zip(entries).map(entry).collect::<Vec<_>>().join(", ")
    }

    /// A message without its sender and receiver.
    fn message(&self, message: &Message) -> String {
        let term = message.term;
        let kind = kind(&message.body);
        let yes = |granted: &bool| if *granted { "yes" } else { "no" };
        let says = match &message.body {
            Body::PreVote { last_index, last_term, priority } => {
                let rank =
                    if *priority == 0 { String::new() } else { format!(", priority {priority}") };
                format!(
                    "would you vote for me in term {}? my log ends {last_index}/{last_term}{rank}",
                    term.next()
                )
            }
            Body::PreVoteReply { campaign, granted } => {
                format!("{} for term {campaign}", yes(granted))
            }
            Body::RequestVote { last_index, last_term, transfer } => {
                let how = if *transfer { ", my leader wants it" } else { "" };
                format!("my log ends {last_index}/{last_term}{how}")
            }
            Body::RequestVoteReply { granted } => yes(granted).to_owned(),
            Body::Append { previous_index, previous_term, entries, commit, .. } => {
                let entries = self.with_terms(previous_index.next(), entries, term);
                format!("after {previous_index}/{previous_term}: {entries}; commit {commit}")
            }
            Body::AppendReply(AppendOutcome::Accepted { matched }) => {
                format!("equal up to {matched}")
            }
            Body::AppendReply(AppendOutcome::Lost { committed, .. }) => {
                format!("lost entries after {committed}")
            }
            Body::AppendReply(AppendOutcome::Rejected {
                previous_index,
                hint_index,
                hint_term,
            }) => {
                format!("refused after {previous_index}, try {hint_index}/{hint_term}")
            }
            Body::Commit { commit } => format!("up to {commit}"),
            Body::Heartbeat { commit, round } => format!("round {round}, commit {commit}"),
            Body::HeartbeatReply { round: 0 } => "confirms nothing".to_owned(),
            Body::HeartbeatReply { round } => format!("confirms round {round}"),
            Body::Snapshot(snapshot) => format!(
                "up to {}/{}, members {}",
                snapshot.index, snapshot.term, snapshot.configuration
            ),
            Body::TimeoutNow => "stand for election at once".to_owned(),
            Body::ReadIndex { id } => format!("r{}", id.0),
            Body::ReadIndexReply { id, index } => format!("r{} at {index}", id.0),
        };
        format!("{kind} of term {term} ({says})")
    }

    /// A message on its way.
    pub(super) fn in_flight(&self, message: &Message) -> String {
        format!("n{} → n{} {}", message.from, message.to, self.message(message))
    }

    fn write(&self, write: &Write, term: Term) -> String {
        let snapshot = write.snapshot.as_ref();
        let snapshot = snapshot.map(|snapshot| format!("the snapshot up to {}", snapshot.index));
        let entries = Some(&write.entries).filter(|it| !it.is_empty()).map(|entries| {
            let first = LogIndex(write.first);
            let last = LogIndex(first.previous().0 + entries.len() as u64);
            let range = range(EntryRange { first, last });
            format!("{range} {}", self.with_terms(first, entries, term))
        });
        let hard_state = write.hard_state.map(|HardState { term, vote, commit }| {
            let vote = vote.map_or("no vote".to_owned(), |vote| format!("vote n{vote}"));
            format!("term {term}, {vote}, commit {commit}")
        });
        [snapshot, entries, hard_state].into_iter().flatten().collect::<Vec<_>>().join("; ")
    }
}

impl Narration {
    fn add(&mut self, outcome: bool, text: String) {
        self.lines.push(Line { outcome, follows: self.delivering, text });
    }

    /// Forgets how the outcomes came about.
    pub(super) fn keep_outcomes(&mut self) {
        self.lines.retain(|line| line.outcome);
        self.lines.iter_mut().for_each(|line| line.follows = false);
    }
}

impl Group {
    fn narrate_as(&mut self, outcome: bool, line: impl FnOnce(&Payloads) -> String) {
        if let Some(narration) = &mut self.narration {
            let text = line(&narration.payloads);
            narration.add(outcome, text);
        }
    }

    /// Narrates how something came about.
    pub(super) fn narrate(&mut self, line: impl FnOnce(&Payloads) -> String) {
        self.narrate_as(false, line);
    }

    /// Narrates an outcome, which clients and operators notice.
    pub(super) fn narrate_outcome(&mut self, line: impl FnOnce(&Payloads) -> String) {
        self.narrate_as(true, line);
    }

    /// Narrates the changes of a member's state by its last events.
    pub(super) fn narrate_changes(&mut self, id: NodeId) {
        let Some(mut narration) = self.narration.take() else {
            return;
        };
        let view = self.view(id);
        let now = MemberState {
            term: view.term,
            role: view.role,
            leader: view.leader,
            commit: view.commit,
            configuration: view.configuration.clone(),
        };
        let narrated = narration.members.entry(id).or_default();
        let before = narrated.state.replace(now.clone());
        let before = before.as_ref();
        let role = |state: &MemberState| (state.term, state.role, state.leader);
        if before.is_none_or(|before| role(before) != role(&now)) {
            let term = now.term;
            let line = match (now.role, now.leader) {
                (Role::Leader, _) => format!("n{id} leads in term {term}"),
                (Role::Candidate, _) => format!("n{id} stands for election in term {term}"),
                (Role::PreCandidate, _) => {
                    format!("n{id} asks whether it could win term {}", term.next())
                }
                (Role::Follower, Some(leader)) => format!("n{id} follows n{leader} in term {term}"),
                (Role::Follower, None) => format!("n{id} follows nobody in term {term}"),
            };
            narration.add(true, line);
        }
        if before.is_none_or(|before| before.configuration != now.configuration) {
            let members = match now.configuration.is_empty() {
                true => "nobody yet".to_owned(),
                false => now.configuration.to_string(),
            };
            narration.add(true, format!("n{id} has as members: {members}"));
        }
        if before.is_some_and(|before| before.commit != now.commit) {
            narration.add(false, format!("n{id} commits {}", now.commit));
        }
        self.narration = Some(narration);
    }

    /// Narrates an effect that the member's driver has just taken.
    pub(super) fn narrate_effect(&mut self, id: NodeId, effect: &Effect) {
        match *effect {
            Effect::Persist { .. } => self.narrate_write(id),
            Effect::Send { ref message, after: Some(after) } if self.node(id).outbox.is_empty() => {
                self.narrate_waiting(message, after);
            }
            Effect::Commit(applied) => {
                let entries = self.applied(id)[applied.first.0 as usize - 1..].to_vec();
                self.narrate_outcome(|payloads| {
                    let names = payloads.names(applied.first, &entries);
                    format!("n{id} applies {}: {names}", range(applied))
                });
            }
            Effect::Restore(_) => self.narrate_restored(id),
            Effect::ReadDropped { id: read } => {
                self.narrate_outcome(|_| format!("n{id} drops r{}", read.0));
            }
            Effect::ProposalDropped(reason) => {
                self.narrate_outcome(|_| format!("n{id} drops the proposal: {reason}"));
            }
            Effect::RoundConfirmed(round) => self.narrate_lease(id, round),
            _ => {}
        }
    }

    fn narrate_write(&mut self, id: NodeId) {
        let Some(mut narration) = self.narration.take() else {
            return;
        };
        let write = self.node(id).writes.back().expect("a write has begun");
        for (index, change) in &write.changes {
            let term = self.raft(id).log().term(*index).expect("it writes what its log has");
            narration.payloads.insert(*index, term, Payload::Change(change.clone()));
        }
        if write.snapshot.is_none() && !write.entries.is_empty() {
            let first = LogIndex(write.first);
            let log = narration.members.entry(id).or_default().log.clone();
            let replaced = log.slice(first, usize::MAX, u64::MAX);
            if !replaced.is_empty() {
                let range = range(EntryRange { first, last: log.last_index() });
                let names = narration.payloads.names(first, &replaced);
                narration.add(true, format!("n{id} gives up {range}: {names}"));
            }
        }
        let what = narration.payloads.write(write, self.view(id).term);
        let line = match self.prompt.contains(&id) {
            true => format!("n{id} writes {what}"),
            false => format!("n{id} begins write {}: {what}", write.id.sequence),
        };
        narration.add(false, line);
        self.narration = Some(narration);
    }

    fn narrate_waiting(&mut self, message: &Message, after: IoId) {
        let Message { from, to, .. } = message;
        self.narrate(|payloads| {
            let what = payloads.message(message);
            format!("n{from} ⋯ n{to} {what}, once write {} is durable", after.sequence)
        });
    }

    pub(super) fn narrate_post(&mut self, message: &Message, lost: bool) {
        let Message { from, to, .. } = message;
        let arrow = if lost { "✗" } else { "→" };
        self.narrate(|payloads| format!("n{from} {arrow} n{to} {}", payloads.message(message)));
    }

    /// Lines until [`Group::narrate_handled`] are consequences of this message.
    pub(super) fn narrate_arrival(&mut self, message: &Message) {
        let Message { from, to, .. } = message;
        let joined = self.ids().contains(to);
        let up = self.is_up(*to);
        self.narrate(|payloads| {
            let what = payloads.message(message);
            match (joined, up) {
                (false, _) => format!("n{to} is not there for n{from}'s {what}"),
                (true, false) => format!("n{to} is down when n{from}'s {what} arrives"),
                (true, true) => format!("n{to} ← n{from} {what}"),
            }
        });
        if let Some(narration) = &mut self.narration {
            narration.delivering = true;
        }
    }

    pub(super) fn narrate_handled(&mut self) {
        if let Some(narration) = &mut self.narration {
            narration.delivering = false;
        }
    }

    fn narrate_lease(&mut self, id: NodeId, round: Round) {
        let began = self.node(id).begun[&round];
        let until = began + LEASE_MS;
        self.narrate_outcome(|_| {
            format!(
                "n{id} has a lease until {until} ms of its clock: round {}, begun at {began} ms, is confirmed",
                round.number
            )
        });
    }

    fn narrate_restored(&mut self, id: NodeId) {
        if let Some(mut narration) = self.narration.take() {
            let node = self.node(id);
            let state = narration.payloads.commands(self.applied(id));
            let index = node.applied;
            narration.add(true, format!("n{id} restores the snapshot up to {index}: {state}"));
            self.narration = Some(narration);
        }
    }

    /// The effects of a member's last events are carried out: it answers the reads for which it has
    /// applied enough.
    pub(super) fn narrate_answers(&mut self, id: NodeId, new: &[(ReadId, LogIndex)]) {
        let Some(mut narration) = self.narration.take() else {
            return;
        };
        let node = self.node(id);
        let mut narrated = narration.members.remove(&id).unwrap_or_default();
        narrated.log = self.raft(id).log().clone();
        let state = narration.payloads.commands(self.applied(id));
        let applied = LogIndex(node.applied);
        for (read, index) in new.iter().filter(|(_, index)| *index > applied) {
            let line = format!("n{id} waits with r{} until it has applied {index}", read.0);
            narration.add(false, line);
        }
        narrated.waiting.extend(new);
        for (read, index) in narrated.waiting.extract_if(.., |(_, index)| *index <= applied) {
            narration.add(true, format!("n{id} answers r{} from {index} on: {state}", read.0));
        }
        narration.members.insert(id, narrated);
        self.narration = Some(narration);
    }

    /// A member is down: its next start is narrated from scratch.
    pub(super) fn narrate_crash(&mut self, id: NodeId) {
        if let Some(narration) = &mut self.narration {
            narration.members.remove(&id);
        }
    }
}

impl fmt::Display for Payload {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Payload::Empty => f.write_str("(empty)"),
            Payload::Command(name) => f.write_str(name),
            Payload::Change(change) if change.is_leave() => f.write_str("[leave]"),
            Payload::Change(MembershipChange { changes, transition }) => {
                let how = match transition {
                    Transition::Auto => "",
                    Transition::Joint => " jointly",
                    Transition::JointExplicit => " jointly until left",
                };
                let changes: Vec<_> = changes.iter().map(ToString::to_string).collect();
                write!(f, "[{}{how}]", changes.join(", "))
            }
        }
    }
}

fn names(payloads: &[&Payload]) -> String {
    if payloads.is_empty() {
        return "nothing".to_owned();
    }
    payloads.iter().map(ToString::to_string).collect::<Vec<_>>().join(" ")
}

/// `3` or `3–5`
fn range(EntryRange { first, last }: EntryRange) -> String {
    if first == last { first.to_string() } else { format!("{first}–{last}") }
}

/// The kind of a message, as scripts select it.
pub(super) fn kind(body: &Body) -> &'static str {
    match body {
        Body::PreVote { .. } => "PreVote",
        Body::PreVoteReply { .. } => "PreVoteReply",
        Body::RequestVote { .. } => "RequestVote",
        Body::RequestVoteReply { .. } => "RequestVoteReply",
        Body::Append { .. } => "Append",
        Body::AppendReply(_) => "AppendReply",
        Body::Commit { .. } => "Commit",
        Body::Heartbeat { .. } => "Heartbeat",
        Body::HeartbeatReply { .. } => "HeartbeatReply",
        Body::Snapshot(_) => "Snapshot",
        Body::TimeoutNow => "TimeoutNow",
        Body::ReadIndex { .. } => "ReadIndex",
        Body::ReadIndexReply { .. } => "ReadIndexReply",
    }
}

/// All kinds, to refuse a selection that could never match.
pub(super) const KINDS: [&str; 13] = [
    "PreVote",
    "PreVoteReply",
    "RequestVote",
    "RequestVoteReply",
    "Append",
    "AppendReply",
    "Commit",
    "Heartbeat",
    "HeartbeatReply",
    "Snapshot",
    "TimeoutNow",
    "ReadIndex",
    "ReadIndexReply",
];

/// A follower as its leader sees it.
pub(super) fn progress(peer: &Progress) -> String {
    let state = match &peer.state {
        ProgressState::Probe { waiting: true } => "probe, waiting for an answer".to_owned(),
        ProgressState::Probe { waiting: false } => "probe".to_owned(),
        ProgressState::Replicate { inflight } if inflight.is_empty() => "replicate".to_owned(),
        ProgressState::Replicate { inflight } => {
            let (messages, bytes) = (inflight.len(), inflight.bytes());
            format!("replicate, {messages} messages of {bytes} bytes under way")
        }
        ProgressState::Snapshot { index } => format!("snapshot up to {index} under way"),
    };
    let silent = if peer.active { "" } else { ", not heard lately" };
    format!("n{}: match {}, next {}, {state}{silent}", peer.id, peer.matched, peer.next)
}
