//! A group of the harness's members that a test steers by hand. The test chooses which message
//! arrives, which write completes, which timer fires and which member crashes.

use std::collections::{BTreeMap, BTreeSet};

use super::script_output::Narration;
use quorate_drill_kit::Breach;
use quorate_raft::{
    Body, Change, Configuration, Effect, EntryMeta, LogIndex, MembershipChange, Message, NodeId,
    Options, ProtocolView, Raft, RaftEvent, ReadId, Role, Round, Snapshot, Term, TimerKind,
    Transition,
};
use quorate_raft_drills::harness::{Disk, Node, Safety};

pub(super) const N1: NodeId = NodeId(1);
pub(super) const N2: NodeId = NodeId(2);
pub(super) const N3: NodeId = NodeId(3);
pub(super) const N4: NodeId = NodeId(4);

/// The election timeout of every member, on its own clock.
pub(super) const ELECTION_MS: u64 = 100;
/// How long a lease lasts on its leader's clock, if clocks differ by a tenth.
pub(super) const LEASE_MS: u64 = 90;

#[derive(Clone, Debug, Default)]
pub(super) struct Group {
    nodes: Vec<Node>,
    /// The members whose writes are durable before their next event.
    pub(super) prompt: BTreeSet<NodeId>,
    /// How many more events a driver handles before it asks for effects.
    pub(super) gathers: BTreeMap<NodeId, usize>,
    /// Sent and neither delivered nor lost, in the order of sending.
    pub(super) network: Vec<Message>,
    pub(super) delivered: Vec<Message>,
    /// Links, from sender to receiver, on which messages are lost when they are sent.
    pub(super) cut: BTreeSet<(NodeId, NodeId)>,
    reads: u64,
    pub(super) answered: BTreeMap<ReadId, LogIndex>,
    /// Every entry that some member has applied.
    applied: Vec<EntryMeta>,
    /// The time at which the clock of a new member starts.
    now: u64,
    /// What precedes all logs.
    origin: Snapshot,
    /// Set only in scripts, since other tests forge messages.
    safety: Option<Safety>,
    /// Set only in scripts.
    pub(super) narration: Option<Narration>,
}

/// Fails the test if a check of the harness has failed.
fn kept<T>(checked: Result<T, Breach>) -> T {
    checked.unwrap_or_else(|breach| panic!("{}", breach.text))
}

impl Group {
    pub(super) fn new(size: u64) -> Group {
        Group::with_options(size, Options::default())
    }

    pub(super) fn with_options(size: u64, options: Options) -> Group {
        Group::from_logs(0, &vec![&[][..]; size as usize], options)
    }

    /// Members 1, 2, … in this term, with entries of these terms. Their configuration is in no log.
    pub(super) fn from_logs(term: u64, logs: &[&[u64]], options: Options) -> Group {
        let mut group = Group::default();
        group.origin.configuration = Configuration::of_voters((1..=logs.len() as u64).map(NodeId));
        for log in logs {
            let mut disk = Disk::after(&group.origin);
            disk.hard_state.term = Term(term);
            log.iter().for_each(|term| disk.log.push(Term(*term), 8));
            group.join(disk, options.clone());
        }
        group
    }

    /// Members 1, 2, … found a group, the others wait to be added.
    pub(super) fn founded(founders: u64, joiners: u64, options: Options) -> Group {
        let mut group = Group::default();
        let founding = MembershipChange::found((1..=founders).map(NodeId));
        (0..founders).for_each(|_| group.join(Disk::of_founder(&founding, 8), options.clone()));
        (0..joiners).for_each(|_| group.join(Disk::after(&group.origin), options.clone()));
        group
    }

    pub(super) fn of_script() -> Group {
        let safety = Some(Safety::new(&Snapshot::default(), LEASE_MS));
        Group { safety, narration: Some(Narration::default()), ..Group::default() }
    }

    /// A member with the next id, which starts at once.
    pub(super) fn join(&mut self, disk: Disk, options: Options) {
        let id = NodeId(self.nodes.len() as u64 + 1);
        self.nodes.push(Node::new(id, options, disk, self.now));
        self.restart(id);
    }

    /// A group of which member 1 leads and every member has its first, empty entry.
    pub(super) fn with_leader(size: u64, options: Options) -> Group {
        let mut group = Group::with_options(size, options);
        group.campaign(N1);
        group.run_until_idle();
        assert_eq!(group.view(N1).role, Role::Leader);
        group
    }

    /// A founded group of which member 1 leads and every founder has its first, empty entry.
    pub(super) fn founded_with_leader(founders: u64, joiners: u64, options: Options) -> Group {
        let mut group = Group::founded(founders, joiners, options);
        group.campaign(N1);
        group.run_until_idle();
        assert_eq!(group.view(N1).role, Role::Leader);
        group
    }

    /// Three founders, of which member 1 leads. Member 3 has two entries of 12; member 1 has a
    /// snapshot up to `snapshot`, and has compacted its log up to `through`.
    pub(super) fn with_laggard(joiners: u64, snapshot: u64, through: u64) -> Group {
        let mut group = Group::founded_with_leader(3, joiners, Options::default());
        group.isolate(&[N3]);
        for size in 11..=20 {
            group.propose(N1, &[size]);
        }
        group.run_until_idle();
        group.compact(N1, snapshot, through);
        group.heal();
        group
    }

    pub(super) fn ids(&self) -> Vec<NodeId> {
        (1..=self.nodes.len() as u64).map(NodeId).collect()
    }

    pub(super) fn node(&self, id: NodeId) -> &Node {
        &self.nodes[id.0 as usize - 1]
    }

    pub(super) fn node_mut(&mut self, id: NodeId) -> &mut Node {
        &mut self.nodes[id.0 as usize - 1]
    }

    pub(super) fn is_up(&self, id: NodeId) -> bool {
        self.nodes.get(id.0 as usize - 1).is_some_and(Node::is_up)
    }

    pub(super) fn raft(&self, id: NodeId) -> &Raft {
        self.node(id).raft()
    }

    pub(super) fn view(&self, id: NodeId) -> ProtocolView<'_> {
        self.raft(id).view()
    }

    /// The log in memory, with its compacted entries.
    pub(super) fn log(&self, id: NodeId) -> Vec<EntryMeta> {
        let log = self.raft(id).log();
        let compacted = &self.applied[..log.base().0 as usize];
        [compacted, &log.slice(log.first_index(), usize::MAX, u64::MAX)].concat()
    }

    /// The entries that its state machine has.
    pub(super) fn applied(&self, id: NodeId) -> &[EntryMeta] {
        &self.applied[..self.node(id).applied as usize]
    }

    pub(super) fn log_terms(&self, id: NodeId) -> Vec<u64> {
        self.log(id).iter().map(|entry| entry.term.0).collect()
    }

    /// The members whose role is leader.
    pub(super) fn leaders(&self) -> Vec<NodeId> {
        self.nodes.iter().filter(|node| node.leads()).map(|node| node.id).collect()
    }

    /// Checks the invariants of a script's group.
    pub(super) fn check(&mut self) {
        let safety = self.safety.as_mut().expect("it is a script's group");
        kept((0..self.nodes.len()).try_for_each(|at| safety.check(&self.nodes, at)));
        kept(self.answered.iter().try_for_each(|(read, index)| safety.check_read(*read, *index)));
        kept(safety.check_quorums(&self.nodes));
    }

    // Events.

    /// An event for a member; lost if it is down.
    pub(super) fn event(&mut self, id: NodeId, event: RaftEvent) {
        if self.is_up(id) {
            kept(self.node_mut(id).handle(event));
            match self.gathers.get_mut(&id) {
                Some(left) if *left > 1 => *left -= 1,
                _ => self.drain(id),
            }
        }
    }

    /// The driver takes the next `events` of this member together: it asks for effects only when
    /// the last of them is handled.
    pub(super) fn gather(&mut self, id: NodeId, events: usize) {
        self.gathers.insert(id, events);
    }

    /// The driver waits for no further events, and carries out all effects.
    pub(super) fn drain(&mut self, id: NodeId) {
        self.gathers.remove(&id);
        let is_prompt = self.prompt.contains(&id);
        let mut answers = Vec::new();
        self.narrate_changes(id);
        while let Some(effect) = kept(self.node_mut(id).poll()) {
            match effect {
                Effect::ReadReady { id: read, index } => answers.push((read, index)),
                Effect::Commit(range) if range.last.0 as usize > self.applied.len() => {
                    self.applied = self.log(id)[..range.last.0 as usize].to_vec();
                }
                _ => {}
            }
            self.narrate_effect(id, &effect);
            if is_prompt {
                kept(self.node_mut(id).write_first());
            }
            self.post_outbox(id);
        }
        self.narrate_answers(id, &answers);
        self.answered.extend(answers);
        if is_prompt && let Some(report) = kept(self.node_mut(id).sync(0)) {
            self.event(id, report);
        }
    }

    pub(super) fn fire(&mut self, id: NodeId, timer: TimerKind) {
        self.event(id, RaftEvent::Timer(timer));
    }

    /// The election timeout of all members that do not lead is over.
    pub(super) fn silence(&mut self) {
        for id in self.ids() {
            if self.is_up(id) && self.view(id).role != Role::Leader {
                self.fire(id, TimerKind::Election);
            }
        }
    }

    /// Like `silence`, and this member is the first to ask for pre-votes.
    pub(super) fn pre_campaign(&mut self, id: NodeId) {
        self.silence();
        self.fire(id, TimerKind::Jitter);
    }

    /// Like `pre_campaign`, and the pre-votes arrive. If it gets enough, it stands, and requests
    /// votes once its own vote is durable.
    pub(super) fn campaign(&mut self, id: NodeId) {
        self.pre_campaign(id);
        self.deliver_where(|message| {
            message.from == id && matches!(message.body, Body::PreVote { .. })
        });
        self.deliver_where(|message| {
            message.to == id && matches!(message.body, Body::PreVoteReply { .. })
        });
    }

    /// This member stands for election without pre-votes, as if its leader had asked it to.
    pub(super) fn stand(&mut self, id: NodeId, leader: NodeId) {
        let term = self.view(id).term;
        self.deliver(Message { from: leader, to: id, term, body: Body::TimeoutNow });
    }

    /// This member stands for election as if it had got all pre-votes.
    pub(super) fn stand_by_itself(&mut self, id: NodeId) {
        let campaign = self.view(id).term.next();
        for from in self.ids().into_iter().filter(|&from| from != id) {
            let term = self.view(id).term;
            let body = Body::PreVoteReply { campaign, granted: true };
            self.deliver(Message { from, to: id, term, body });
        }
    }

    pub(super) fn heartbeat(&mut self, id: NodeId) {
        self.fire(id, TimerKind::Heartbeat);
    }

    pub(super) fn propose(&mut self, id: NodeId, sizes: &[u32]) {
        self.event(id, RaftEvent::Propose { sizes: sizes.to_vec().into() });
    }

    pub(super) fn change(&mut self, id: NodeId, change: MembershipChange) {
        self.event(id, RaftEvent::ProposeChange { change, size: 1 });
    }

    /// Proposes a change of the membership, which is committed.
    pub(super) fn changed(&mut self, id: NodeId, changes: &[Change], transition: Transition) {
        let before = self.node(id).log.last();
        self.change(id, MembershipChange { changes: changes.to_vec(), transition });
        assert!(self.node(id).log.last() > before, "{changes:?} was refused");
        for _ in 0..4 {
            self.run_until_idle();
            self.heartbeat(id);
        }
        self.run_until_idle();
    }

    /// The driver takes a snapshot of the state at `index`, and compacts the log up to `through`.
    pub(super) fn compact(&mut self, id: NodeId, index: u64, through: u64) {
        // Effects that wait may need the compacted entries.
        self.drain(id);
        self.event(
            id,
            RaftEvent::Compact { snapshot: LogIndex(index), through: LogIndex(through) },
        );
    }

    /// The next read, under the lease of this round if there is one.
    pub(super) fn read(&mut self, member: NodeId, lease: Option<Round>) -> ReadId {
        self.reads += 1;
        let id = ReadId(self.reads);
        if let Some(safety) = &mut self.safety {
            safety.read_began(id);
        }
        self.event(
            member,
            lease.map_or(RaftEvent::Read(id), |round| RaftEvent::LeaseRead { id, round }),
        );
        id
    }

    // Clocks.

    pub(super) fn advance(&mut self, ms: u64) {
        self.now += ms;
        self.nodes.iter_mut().for_each(|node| node.clock += ms);
    }

    /// The round whose lease holds, by this member's clock.
    pub(super) fn lease(&self, id: NodeId) -> Option<Round> {
        self.node(id).lease(LEASE_MS)
    }

    // The disk.

    /// How many writes are under way.
    pub(super) fn pending_writes(&self, id: NodeId) -> usize {
        self.node(id).writes.len()
    }

    /// The oldest write reaches the disk, and with it the messages that waited for it reach the
    /// network; the driver does not report it to the core yet. Returns whether there was one.
    pub(super) fn write_one(&mut self, id: NodeId) -> bool {
        let Some(written) = kept(self.node_mut(id).write_first()) else {
            return false;
        };
        self.narrate(|_| format!("n{id}'s write {} is durable", written.sequence));
        self.post_outbox(id);
        true
    }

    /// The driver reports the oldest completed write to the core. Returns whether there was one.
    pub(super) fn complete_one(&mut self, id: NodeId) -> bool {
        let Some(io) = self.node_mut(id).completions.pop_front() else {
            return false;
        };
        self.event(id, RaftEvent::Persisted(io));
        true
    }

    /// All writes under way reach the disk, and the driver reports each to the core.
    pub(super) fn persist(&mut self, id: NodeId) {
        while self.write_one(id) || self.complete_one(id) {}
    }

    /// A crash. The first `survivors` writes under way reach the disk.
    pub(super) fn crash(&mut self, id: NodeId, survivors: usize) {
        self.crash_tearing(id, survivors, None);
    }

    /// A crash that leaves, in addition, a part of the next write without its hard state: its
    /// snapshot, and its first `torn` entries.
    pub(super) fn crash_tearing(&mut self, id: NodeId, survivors: usize, torn: Option<usize>) {
        kept(self.node_mut(id).crash(survivors, torn));
        self.narrate_crash(id);
    }

    /// While it is down, its disk loses everything, and the driver does not notice.
    pub(super) fn empty(&mut self, id: NodeId) {
        let mut disk = Disk::after(&self.origin);
        disk.losses = self.node(id).disk.losses + 1;
        self.node_mut(id).disk = disk;
    }

    /// Starts a member from its disk.
    pub(super) fn restart(&mut self, id: NodeId) {
        kept(self.node_mut(id).start());
        self.drain(id);
    }

    // The network.

    fn post_outbox(&mut self, id: NodeId) {
        for message in std::mem::take(&mut self.node_mut(id).outbox) {
            self.post(message);
        }
    }

    /// A message goes out.
    pub(super) fn post(&mut self, message: Message) {
        let lost = self.cut.contains(&(message.from, message.to));
        self.narrate_post(&message, lost);
        if !lost {
            self.network.push(message);
        }
    }

    pub(super) fn deliver(&mut self, message: Message) {
        let to = message.to;
        self.delivered.push(message.clone());
        self.narrate_arrival(&message);
        self.event(to, RaftEvent::Message(message));
        self.narrate_handled();
    }

    /// Delivers the picked messages, but not the messages that they cause.
    pub(super) fn deliver_where(&mut self, pick: impl Fn(&Message) -> bool) -> usize {
        let picked = self.take_where(pick);
        let count = picked.len();
        for message in picked {
            self.deliver(message);
        }
        count
    }

    /// Removes the picked messages from the network, to lose them or to deliver them later.
    pub(super) fn take_where(&mut self, pick: impl Fn(&Message) -> bool) -> Vec<Message> {
        let (picked, rest) = std::mem::take(&mut self.network).into_iter().partition(pick);
        self.network = rest;
        picked
    }

    /// Removes the only message from the network.
    pub(super) fn take_only(&mut self) -> Message {
        assert_eq!(self.network.len(), 1, "{:?}", self.network);
        self.network.remove(0)
    }

    /// These members hear nobody, and nobody hears them; all other links work. Messages under way
    /// to or from them are lost too.
    pub(super) fn isolate(&mut self, ids: &[NodeId]) {
        self.heal();
        for other in self.ids() {
            self.cut.extend(ids.iter().flat_map(|&id| [(id, other), (other, id)]));
        }
        let cut = &self.cut;
        self.network.retain(|message| !cut.contains(&(message.from, message.to)));
    }

    pub(super) fn heal(&mut self) {
        self.cut.clear();
    }

    /// Completes all writes and delivers all messages in order until nothing is left to do.
    pub(super) fn run_until_idle(&mut self) {
        self.run_until_idle_with(|_| {});
    }

    /// Like `run_until_idle`, and calls `look` after each step.
    pub(super) fn run_until_idle_with(&mut self, mut look: impl FnMut(&mut Group)) {
        for _ in 0..100_000 {
            for id in self.ids() {
                while self.write_one(id) || self.complete_one(id) {
                    look(self);
                }
            }
            if self.network.is_empty() {
                return;
            }
            let message = self.network.remove(0);
            self.deliver(message);
            look(self);
        }
        panic!("the group never comes to rest");
    }
}

// Selections of messages.

pub(super) fn to(id: NodeId) -> impl Fn(&Message) -> bool {
    move |message| message.to == id
}

pub(super) fn from(id: NodeId) -> impl Fn(&Message) -> bool {
    move |message| message.from == id
}

pub(super) fn is_append(message: &Message) -> bool {
    matches!(message.body, Body::Append { .. })
}

pub(super) fn is_heartbeat(message: &Message) -> bool {
    matches!(message.body, Body::Heartbeat { .. })
}

/// Whether a message grants a vote, if it answers a request for one.
pub(super) fn vote_reply(message: &Message) -> Option<bool> {
    match message.body {
        Body::RequestVoteReply { granted } => Some(granted),
        _ => None,
    }
}

/// An append message as a leader of `term` sends it: entries of these terms after `previous`.
pub(super) fn append(
    from: NodeId,
    to: NodeId,
    term: u64,
    previous: (u64, u64),
    entries: &[u64],
) -> Message {
    let body = Body::Append {
        previous_index: LogIndex(previous.0),
        previous_term: Term(previous.1),
        entries: entries.iter().map(|&term| EntryMeta { term: Term(term), size: 8 }).collect(),
        changes: Vec::new(),
        commit: LogIndex::ZERO,
    };
    Message { from, to, term: Term(term), body }
}
