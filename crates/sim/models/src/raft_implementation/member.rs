//! One member: the shipped consensus core, its disk, and a driver that follows the core's contract.

use std::collections::VecDeque;

use quorate_raft::{
    Body, Change, Configuration, Effect, EntryMeta, EntryRange, HardState, IoId, Log, LogIndex,
    MembershipChange, Message, NodeId, Options, Raft, RaftEvent, ReadId, Restored, Role, Snapshot,
    TimerKind,
};

use quorate_spec::atomic::{Group, Servers};

#[cfg(test)]
use super::member_events::MemberEvent;
use super::packed_log::{CHANGE_BYTES, Entries};
use crate::raft_configurations::{Groups, Roster};

/// A member between two events.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Member {
    pub(crate) raft: Raft,
    pub(crate) disk: Disk,
    /// The entries of its snapshot that the log in memory no longer has.
    compacted: Entries,
    /// Writes that are not durable yet.
    writes: VecDeque<Write>,
    /// Messages that wait for a write, each with that write's sequence number.
    held: Vec<(u64, Envelope)>,
    /// For an answered read: whether its index covers all commits before the request.
    pub(crate) read: Option<bool>,
}

/// A message, with the entries of the snapshot in it, if there is one.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Envelope {
    pub(crate) message: Message,
    compacted: Entries,
}

impl Envelope {
    /// Whether it asks for a vote. A member that still hears from a leader ignores such messages.
    pub(crate) fn asks_for_vote(&self) -> bool {
        matches!(self.message.body, Body::PreVote { .. } | Body::RequestVote { .. })
    }
}

/// The state that survives a crash.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Disk {
    pub(crate) hard_state: HardState,
    snapshot: Snapshot,
    /// The entries of the snapshot.
    compacted: Entries,
    log: Log,
    changes: Vec<(LogIndex, MembershipChange)>,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Write {
    id: IoId,
    snapshot: Option<(Box<Snapshot>, Entries)>,
    first: LogIndex,
    entries: Vec<EntryMeta>,
    changes: Vec<(LogIndex, MembershipChange)>,
    hard_state: Option<HardState>,
}

/// An event at a member, other than a message.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) enum LocalEvent {
    /// Its election timer fires before those of the others.
    Campaign,
    /// As a leader, it sends heartbeats.
    Heartbeat,
    /// A client proposes an entry.
    Propose,
    /// An operator proposes to change to the group of this number.
    Change(u8),
    /// A client asks for a read index, when this many entries are committed.
    Read(u8),
    /// Its oldest write completes.
    Write,
    /// It takes a snapshot of all applied entries, and drops them from the log.
    Compact,
    /// It crashes and restarts from its disk.
    Crash,
}

/// The settings that all members of a model share.
#[derive(Debug)]
pub(crate) struct Environment {
    pub(crate) groups: Groups,
    /// Whether writes complete only at [`LocalEvent::Write`], and not at once.
    pub(crate) has_slow_disks: bool,
    pub(crate) options: Options,
}

impl Environment {
    /// The changes that an operator may propose in a group. Leaders leave a joint group by
    /// themselves.
    pub(crate) fn changes(&self, group: Roster) -> impl Iterator<Item = LocalEvent> {
        let Groups { all, changes } = &self.groups;
        let possible = changes
            .iter()
            .filter(move |(from, _)| !group.voters.is_joint() && all[usize::from(*from)] == group);
        possible.map(|(_, to)| LocalEvent::Change(*to))
    }

    /// The event as the end of a sentence that begins with the member's name.
    pub(crate) fn describe(&self, event: LocalEvent) -> String {
        let text = match event {
            LocalEvent::Campaign => "hears of no leader for a while, and is the first to stand",
            LocalEvent::Heartbeat => "sends heartbeats",
            LocalEvent::Propose => "is given an entry to append",
            LocalEvent::Change(to) => {
                let to = self.groups.all[usize::from(to)];
                return format!("is asked to make the group {to}");
            }
            LocalEvent::Read(_) => "is asked for a read index",
            LocalEvent::Write => "has made its oldest write durable",
            LocalEvent::Compact => "takes a snapshot, and forgets the entries in it",
            LocalEvent::Crash => "crashes and starts again",
        };
        text.to_owned()
    }
}

/// The members of a configuration.
pub(super) fn group_of(configuration: &Configuration) -> Roster {
    let servers =
        |members: &[NodeId]| members.iter().fold(0, |all: Servers, id| all | 1 << (id.0 - 1));
    let Configuration { voters, outgoing, learners, .. } = configuration;
    let voters = Group { voters: servers(voters), outgoing: servers(outgoing) };
    Roster { voters, learners: servers(learners) }
}

/// The change from one group to another.
fn change(from: Roster, to: Roster) -> MembershipChange {
    let ids = |servers: Servers| {
        (0..u64::from(Servers::BITS))
            .filter(move |at| servers >> at & 1 == 1)
            .map(|at| NodeId(at + 1))
    };
    // A joint group removes those old voters that are not among the new ones.
    let voters = to.voters.voters;
    let added = ids(voters & !from.voters.voters).map(Change::AddVoter);
    let learning = ids(to.learners & !from.learners).map(Change::AddLearner);
    let removed = ids(from.members() & !voters & !to.learners).map(Change::Remove);
    let changes = added.chain(learning).chain(removed).collect();
    MembershipChange { changes, ..MembershipChange::default() }
}

impl Member {
    /// A founder of the first group. Its first messages go to `sent`.
    pub(crate) fn founder(
        id: NodeId,
        environment: &Environment,
        sent: &mut Vec<Envelope>,
    ) -> Member {
        let founding = change(Roster::of(0), environment.groups.all[0]);
        Member::new(
            Restored::founder(id, founding, 1, environment.options.clone()),
            environment,
            sent,
        )
    }

    /// A member that may join the group later.
    pub(crate) fn joiner(
        id: NodeId,
        environment: &Environment,
        sent: &mut Vec<Envelope>,
    ) -> Member {
        Member::new(Restored::joiner(id, environment.options.clone()), environment, sent)
    }

    fn new(restored: Restored, environment: &Environment, sent: &mut Vec<Envelope>) -> Member {
        let Restored { id, snapshot, hard_state, log, changes, .. } = restored;
        let disk = Disk { hard_state, snapshot, compacted: Entries::default(), log, changes };
        Member::start(id, disk, environment, sent)
    }

    fn start(
        id: NodeId,
        disk: Disk,
        environment: &Environment,
        sent: &mut Vec<Envelope>,
    ) -> Member {
        let restored = Restored {
            snapshot: disk.snapshot.clone(),
            hard_state: disk.hard_state,
            log: disk.log.clone(),
            changes: disk.changes.clone(),
            ..Restored::joiner(id, environment.options.clone())
        };
        let mut member = Member {
            raft: Raft::new(restored).expect("the protocol wrote it"),
            compacted: disk.compacted,
            disk,
            writes: VecDeque::new(),
            held: Vec::new(),
            read: None,
        };
        member.drain(false, sent);
        member
    }

    /// Its log, with the compacted entries.
    pub(crate) fn entries(&self) -> Entries {
        Entries::of(self.compacted, self.raft.log())
    }

    /// The event that it has just handled, in which it has sent these messages.
    #[cfg(test)]
    pub(crate) fn event(&self, sent: &[Envelope], is_crash: bool) -> MemberEvent {
        let sent = sent.iter().map(|envelope| envelope.message.clone()).collect();
        MemberEvent { after: self.raft.clone(), sent, is_crash }
    }

    /// The group in force at this member.
    pub(crate) fn group(&self) -> Roster {
        group_of(self.raft.view().configuration)
    }

    /// Whether an event is possible now.
    pub(crate) fn can(&self, event: LocalEvent) -> bool {
        let view = self.raft.view();
        let leads = view.role == Role::Leader;
        match event {
            LocalEvent::Campaign => !leads,
            LocalEvent::Heartbeat | LocalEvent::Propose | LocalEvent::Change(_) => leads,
            LocalEvent::Read(_) => leads && view.pending_reads == 0,
            LocalEvent::Write => !self.writes.is_empty(),
            LocalEvent::Compact => view.applying > view.snapshot.index,
            LocalEvent::Crash => true,
        }
    }

    /// Handles an event, and adds the member's messages to `sent`.
    pub(crate) fn handle(
        &mut self,
        event: LocalEvent,
        environment: &Environment,
        sent: &mut Vec<Envelope>,
    ) {
        let is_slow = environment.has_slow_disks;
        match event {
            LocalEvent::Campaign => {
                self.time_out(is_slow, sent);
                self.raft.handle(RaftEvent::Timer(TimerKind::Jitter));
            }
            LocalEvent::Heartbeat => self.raft.handle(RaftEvent::Timer(TimerKind::Heartbeat)),
            LocalEvent::Propose => self.raft.handle(RaftEvent::Propose { sizes: 1.into() }),
            LocalEvent::Change(to) => {
                let change = change(self.group(), environment.groups.all[usize::from(to)]);
                let size = CHANGE_BYTES + u32::from(to);
                self.raft.handle(RaftEvent::ProposeChange { change, size });
            }
            LocalEvent::Read(committed) => {
                self.raft.handle(RaftEvent::Read(ReadId(u64::from(committed))));
            }
            LocalEvent::Write => {
                let write = self.writes.pop_front().expect("there is a write");
                self.complete(write, sent);
            }
            LocalEvent::Compact => self.compact(),
            LocalEvent::Crash => {
                *self = Member::start(self.raft.id(), self.disk.clone(), environment, sent);
                return;
            }
        }
        self.drain(is_slow, sent);
    }

    /// Handles a message. With `after_timeout`, the member has received nothing from a leader for
    /// an election timeout before.
    pub(crate) fn receive(
        &mut self,
        envelope: &Envelope,
        after_timeout: bool,
        environment: &Environment,
        sent: &mut Vec<Envelope>,
    ) {
        let is_slow = environment.has_slow_disks;
        if after_timeout {
            self.time_out(is_slow, sent);
        }
        let base = self.raft.log().base();
        self.raft.handle(RaftEvent::Message(envelope.message.clone()));
        if self.raft.log().base() != base {
            self.compacted = envelope.compacted;
        }
        self.drain(is_slow, sent);
    }

    fn time_out(&mut self, is_slow: bool, sent: &mut Vec<Envelope>) {
        self.raft.handle(RaftEvent::Timer(TimerKind::Election));
        self.drain(is_slow, sent);
    }

    /// Reports to the member that one of its messages was lost.
    pub(crate) fn report_lost(&mut self, envelope: &Envelope) {
        let to = envelope.message.to;
        self.raft.handle(match envelope.message.body {
            Body::Snapshot(_) => RaftEvent::SnapshotReport { to, delivered: false },
            _ => RaftEvent::Unreachable(to),
        });
        let mut sent = Vec::new();
        self.drain(false, &mut sent);
        assert!(sent.is_empty(), "a member sends nothing because of a lost message: {sent:?}");
    }

    fn compact(&mut self) {
        let view = self.raft.view();
        let index = view.applying;
        let term = view.log.term(index).expect("the log has all entries behind the last snapshot");
        let configuration = view.membership.at(index).1.clone();
        self.compacted = self.entries().first(index.0 as usize);
        self.disk.compacted = self.compacted;
        self.disk.snapshot = Snapshot { index, term, configuration };
        self.disk.log.compact(index);
        self.disk.changes.retain(|(changed, _)| *changed > index);
        self.raft.handle(RaftEvent::Compact { snapshot: index, through: index });
    }

    fn complete(&mut self, write: Write, sent: &mut Vec<Envelope>) {
        let id = write.id;
        self.disk.write(write);
        let (ready, held) = std::mem::take(&mut self.held)
            .into_iter()
            .partition(|(after, _)| *after <= id.sequence);
        self.held = held;
        let ready: Vec<(u64, Envelope)> = ready;
        sent.extend(ready.into_iter().map(|(_, envelope)| envelope));
        self.raft.handle(RaftEvent::Persisted(id));
    }

    fn drain(&mut self, is_slow: bool, sent: &mut Vec<Envelope>) {
        while let Some(effect) = self.raft.poll() {
            match effect {
                Effect::Persist { id, snapshot, entries, hard_state } => {
                    let snapshot = snapshot.map(|snapshot| (snapshot, self.compacted));
                    let write = Write::of(&self.raft, id, snapshot, entries, hard_state);
                    if is_slow {
                        self.writes.push_back(write);
                    } else {
                        self.complete(write, sent);
                    }
                }
                Effect::Send { message, after } => {
                    let envelope = self.envelope(message);
                    let waits_for =
                        |after: &IoId| self.writes.iter().any(|write| write.id == *after);
                    match after.filter(waits_for) {
                        Some(after) => self.held.push((after.sequence, envelope)),
                        None => sent.push(envelope),
                    }
                }
                Effect::ReadReady { id, index } => self.read = Some(index.0 >= id.0),
                // Timers may fire at any time in the model, and the log shows the applied entries.
                Effect::SetTimer(_)
                | Effect::Commit(_)
                | Effect::Restore(_)
                | Effect::ReadDropped { .. }
                | Effect::ProposalDropped(_)
                | Effect::RoundBegun(_)
                | Effect::RoundConfirmed(_) => {}
            }
        }
    }

    fn envelope(&self, message: Message) -> Envelope {
        let compacted = match &message.body {
            Body::Snapshot(snapshot) => self.entries().first(snapshot.index.0 as usize),
            _ => Entries::default(),
        };
        Envelope { message, compacted }
    }
}

impl Write {
    fn of(
        raft: &Raft,
        id: IoId,
        snapshot: Option<(Box<Snapshot>, Entries)>,
        range: Option<EntryRange>,
        hard_state: Option<HardState>,
    ) -> Write {
        let (entries, changes) = (Vec::new(), Vec::new());
        let mut write = Write { id, snapshot, first: LogIndex::ZERO, entries, changes, hard_state };
        if let Some(EntryRange { first, last }) = range {
            let indexes = (first.0..=last.0).map(LogIndex);
            write.first = first;
            write.entries =
                indexes.map(|index| raft.log().meta(index).expect("it is in the log")).collect();
            let changes = raft.membership().changes(first, last);
            write.changes = changes.map(|(index, change)| (index, change.clone())).collect();
        }
        write
    }
}

impl Disk {
    /// The log on the disk, with the compacted entries.
    pub(crate) fn entries(&self) -> Entries {
        Entries::of(self.compacted, &self.log)
    }

    fn write(&mut self, write: Write) {
        if let Some((snapshot, compacted)) = write.snapshot {
            self.log = Log::after(snapshot.index, snapshot.term);
            self.changes.clear();
            (self.snapshot, self.compacted) = (*snapshot, compacted);
        }
        if !write.entries.is_empty() {
            self.log.truncate_after(write.first.previous());
            self.log.extend(write.entries);
            self.changes.retain(|(index, _)| *index < write.first);
            self.changes.extend(write.changes);
        }
        self.hard_state = write.hard_state.unwrap_or(self.hard_state);
    }
}
