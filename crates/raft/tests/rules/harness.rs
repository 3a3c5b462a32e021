//! The harness of all tests of a whole group: a group in memory. A test chooses which message
//! arrives, which write completes, which timer fires and which member crashes. The harness keeps
//! the driver's contract, and asserts at every effect what the core promises to its driver.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use super::disk::{Disk, Write, entries_in};
use super::script_output::Narration;
use quorate_raft::{
    Body, Change, Configuration, DropReason, EntryMeta, EntryRange, Event, IoId, LogIndex,
    MembershipChange, Message, NodeId, Options, ProtocolView, Raft, ReadId, Restored, Role, Round,
    Snapshot, Term, TimerKind, Transition,
};

pub(super) const N1: NodeId = NodeId(1);
pub(super) const N2: NodeId = NodeId(2);
pub(super) const N3: NodeId = NodeId(3);
pub(super) const N4: NodeId = NodeId(4);

/// The election timeout of every member, on its own clock.
pub(super) const ELECTION: u64 = 1000;
/// How much faster or slower than the world's a member's clock may be, in thousandths.
pub(super) const DRIFT: u64 = 50;
/// How long a lease lasts on its leader's clock: an election timeout on the fastest clock is not
/// over before that has passed on the slowest one. Both are read in whole ticks.
pub(super) const LEASE: u64 = ELECTION * (1000 - DRIFT) / (1000 + DRIFT) - 2;

#[derive(Clone, Debug)]
pub(super) struct Node {
    /// None while it is down.
    pub(super) raft: Option<Raft>,
    pub(super) options: Options,
    pub(super) disk: Disk,
    /// Writes under way.
    pub(super) writes: VecDeque<Write>,
    /// Writes on disk that are not reported to the core yet.
    pub(super) completions: VecDeque<IoId>,
    /// Last write of this incarnation that is on disk.
    pub(super) durable_sequence: u64,
    /// Messages that wait for a write.
    pub(super) unsent: Vec<(IoId, Message)>,
    /// Its disk is prompt: a write is durable before the next event. Otherwise the test completes
    /// each write.
    pub(super) prompt: bool,
    /// The driver handles this many events before it asks for effects.
    pub(super) gathers: usize,
    /// The entries that it has applied since its last start, after those of its snapshot.
    pub(super) applied: Vec<EntryMeta>,
    pub(super) answered: Vec<(ReadId, LogIndex)>,
    pub(super) dropped_proposals: Vec<DropReason>,
    /// Timers that are running, and since when on its own clock.
    pub(super) running: BTreeMap<TimerKind, u64>,
    /// Ticks of its clock in a thousand of the world's.
    pub(super) clock_rate: u64,
    /// Ticks by which its clock is ahead of that.
    pub(super) clock_ahead: u64,
    /// When each round of this incarnation began on its own clock.
    pub(super) begun: BTreeMap<Round, u64>,
    /// The latest round of this incarnation that was confirmed.
    pub(super) confirmed: Option<Round>,
}

#[derive(Clone, Debug)]
pub(super) struct Group {
    nodes: Vec<Node>,
    /// Stands for every member that has not joined yet.
    absent: Node,
    /// Sent and neither delivered nor lost, in the order of sending.
    pub(super) network: Vec<Message>,
    /// All messages that were delivered, if `keeps_delivered`.
    pub(super) delivered: Vec<Message>,
    pub(super) keeps_delivered: bool,
    /// Links, from sender to receiver, on which messages are lost when they are sent.
    pub(super) cut: BTreeSet<(NodeId, NodeId)>,
    reads: u64,
    /// The world's clock.
    pub(super) now: u64,
    /// The election timeout of every member, on its own clock.
    pub(super) election_timeout: u64,
    /// How long a lease lasts, on its leader's clock.
    pub(super) lease_length: u64,
    /// Every snapshot that a member ever took, with its state.
    pub(super) snapshots: BTreeMap<LogIndex, (Snapshot, Vec<EntryMeta>)>,
    /// Members whose state may have changed since the last check of the invariants.
    touched: Vec<NodeId>,
    /// The configuration before any change in a log.
    initial: Configuration,
    /// Set only in scripts.
    pub(super) narration: Option<Narration>,
}

impl Group {
    pub(super) fn new(size: u64) -> Group {
        Group::with_options(size, Options::default())
    }

    pub(super) fn with_options(size: u64, options: Options) -> Group {
        Group::from_disks((0..size).map(|_| Disk::default()).collect(), options)
    }

    /// Members 1, 2, … that start from these disks. Their configuration is in no log.
    pub(super) fn from_disks(mut disks: Vec<Disk>, options: Options) -> Group {
        let voters = Configuration::of_voters((1..=disks.len() as u64).map(NodeId));
        for disk in &mut disks {
            disk.snapshot.configuration.clone_from(&voters);
        }
        Group::start(disks, options)
    }

    /// Members 1, 2, … found a group, the others wait to be added.
    pub(super) fn founded(founders: u64, joiners: u64, options: Options) -> Group {
        let founding = MembershipChange::found((1..=founders).map(NodeId));
        let founder = Disk::of_founder(&founding);
        let mut disks = vec![founder; founders as usize];
        disks.resize((founders + joiners) as usize, Disk::default());
        Group::start(disks, options)
    }

    fn start(disks: Vec<Disk>, options: Options) -> Group {
        let mut group = Group::without_members(disks[0].snapshot.configuration.clone());
        for disk in disks {
            group.join(Node::new(disk, options.clone()));
        }
        group
    }

    /// `initial` is the configuration before any change in a log.
    pub(super) fn without_members(initial: Configuration) -> Group {
        Group {
            nodes: Vec::new(),
            absent: Node::new(Disk::default(), Options::default()),
            network: Vec::new(),
            delivered: Vec::new(),
            keeps_delivered: true,
            cut: BTreeSet::new(),
            reads: 0,
            now: 0,
            election_timeout: ELECTION,
            lease_length: LEASE,
            snapshots: BTreeMap::new(),
            touched: Vec::new(),
            initial,
            narration: None,
        }
    }

    /// A member with the next id, which starts at once.
    pub(super) fn join(&mut self, node: Node) {
        let id = NodeId(self.nodes.len() as u64 + 1);
        self.nodes.push(node);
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
        self.nodes.get(id.0 as usize - 1).unwrap_or(&self.absent)
    }

    pub(super) fn node_mut(&mut self, id: NodeId) -> &mut Node {
        &mut self.nodes[id.0 as usize - 1]
    }

    pub(super) fn is_up(&self, id: NodeId) -> bool {
        self.node(id).raft.is_some()
    }

    pub(super) fn raft(&self, id: NodeId) -> &Raft {
        self.node(id).raft.as_ref().expect("the member is up")
    }

    pub(super) fn view(&self, id: NodeId) -> ProtocolView<'_> {
        self.raft(id).view()
    }

    /// The log in memory, with its compacted entries.
    pub(super) fn log(&self, id: NodeId) -> Vec<EntryMeta> {
        let log = self.raft(id).log();
        let base = log.base();
        let applied = &self.node(id).applied;
        let mut entries = match applied.get(..base.0 as usize) {
            Some(forgotten) => forgotten.to_vec(),
            None => self.snapshots[&base].1.clone(),
        };
        let range = EntryRange { first: log.first_index(), last: log.last_index() };
        entries.extend(entries_in(log, range));
        entries
    }

    pub(super) fn log_terms(&self, id: NodeId) -> Vec<u64> {
        self.log(id).iter().map(|entry| entry.term.0).collect()
    }

    /// The members whose role is leader.
    pub(super) fn leaders(&self) -> Vec<NodeId> {
        self.ids()
            .into_iter()
            .filter(|&id| self.is_up(id) && self.view(id).role == Role::Leader)
            .collect()
    }

    /// The configuration before any change in a log.
    pub(super) fn initial_configuration(&self) -> &Configuration {
        &self.initial
    }

    /// Whether the first entry is the founders', committed by definition.
    pub(super) fn has_founders_entry(&self) -> bool {
        self.initial.is_empty()
    }

    /// The members whose state may have changed since the last call.
    pub(super) fn take_touched(&mut self) -> Vec<NodeId> {
        let mut touched = std::mem::take(&mut self.touched);
        touched.sort_unstable();
        touched.dedup();
        touched
    }

    // Events.

    /// An event for a member; lost if it is down.
    pub(super) fn event(&mut self, id: NodeId, event: Event) {
        if !self.is_up(id) {
            return;
        }
        self.touched.push(id);
        let node = self.node_mut(id);
        node.raft.as_mut().expect("it is up").handle(event);
        node.gathers = node.gathers.saturating_sub(1);
        if node.gathers == 0 {
            self.drain(id);
        }
    }

    /// The driver takes the next `events` of this member together: it asks for effects only when
    /// the last of them is handled.
    pub(super) fn gather(&mut self, id: NodeId, events: usize) {
        self.node_mut(id).gathers = events;
    }

    /// No driver waits for further events.
    pub(super) fn drain_all(&mut self) {
        for id in self.ids() {
            self.drain_now(id);
        }
    }

    /// This member's driver waits for no further events.
    pub(super) fn drain_now(&mut self, id: NodeId) {
        self.node_mut(id).gathers = 0;
        self.touched.push(id);
        self.drain(id);
    }

    /// A timer fires, which is then no longer running.
    pub(super) fn fire(&mut self, id: NodeId, timer: TimerKind) {
        self.node_mut(id).running.remove(&timer);
        self.event(id, Event::Timer(timer));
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
        self.event(id, Event::Propose { sizes: sizes.to_vec().into() });
    }

    pub(super) fn change(&mut self, id: NodeId, change: MembershipChange) {
        self.event(id, Event::ProposeChange { change, size: 1 });
    }

    /// Proposes a change of the membership, which is committed.
    pub(super) fn changed(&mut self, id: NodeId, changes: &[Change], transition: Transition) {
        let before = self.node(id).dropped_proposals.len();
        self.change(id, MembershipChange { changes: changes.to_vec(), transition });
        assert_eq!(self.node(id).dropped_proposals.len(), before, "{changes:?} was refused");
        for _ in 0..4 {
            self.run_until_idle();
            self.heartbeat(id);
        }
        self.run_until_idle();
    }

    /// The driver takes a snapshot of the state at `index`, and compacts the log up to `through`.
    pub(super) fn compact(&mut self, id: NodeId, index: u64, through: u64) {
        // Effects that wait may need the compacted entries.
        self.drain_now(id);
        let (index, through) = (LogIndex(index), LogIndex(through));
        let log = self.raft(id).log();
        let term = log.term(index).expect("a snapshot is taken of what is still there");
        let configuration = self.view(id).membership.at(index).1.clone();
        let snapshot = Snapshot { index, term, configuration };
        let state = self.node(id).applied[..index.0 as usize].to_vec();
        let known = self.snapshots.entry(index).or_insert((snapshot.clone(), state.clone()));
        assert_eq!((&known.0, &known.1), (&snapshot, &state), "two snapshots of {index} differ");
        self.node_mut(id).disk.compact(snapshot, state);
        self.event(id, Event::Compact { snapshot: index, through });
    }

    /// The id of the next read.
    pub(super) fn next_read(&self) -> ReadId {
        ReadId(self.reads + 1)
    }

    pub(super) fn read(&mut self, id: NodeId) -> ReadId {
        let read = self.next_read();
        self.reads += 1;
        self.event(id, Event::Read(read));
        read
    }

    /// Reads under this member's lease if it has one.
    pub(super) fn lease_read(&mut self, id: NodeId) -> ReadId {
        let Some(round) = self.lease(id) else {
            return self.read(id);
        };
        let read = self.next_read();
        self.reads += 1;
        self.event(id, Event::LeaseRead { id: read, round });
        read
    }

    /// The read index that a member answered a read with.
    pub(super) fn answer(&self, id: NodeId, read: ReadId) -> Option<LogIndex> {
        let mut answers = self.node(id).answered.iter();
        answers.find(|(answered, _)| *answered == read).map(|&(_, index)| index)
    }

    // Clocks.

    /// The time on a member's clock.
    pub(super) fn clock(&self, id: NodeId) -> u64 {
        let node = self.node(id);
        self.now * node.clock_rate / 1000 + node.clock_ahead
    }

    /// The round whose lease holds, by this member's clock.
    pub(super) fn lease(&self, id: NodeId) -> Option<Round> {
        let node = self.node(id);
        let round = node.confirmed?;
        let age = self.clock(id) - node.begun[&round];
        (age < self.lease_length).then_some(round)
    }

    // The disk.

    /// How many writes are under way.
    pub(super) fn pending_writes(&self, id: NodeId) -> usize {
        self.node(id).writes.len()
    }

    /// The oldest write reaches the disk, and with it the messages that waited for it reach the
    /// network; the driver does not report it to the core yet. Returns whether there was one.
    pub(super) fn write_one(&mut self, id: NodeId) -> bool {
        let node = self.node_mut(id);
        let Some(written) = node.write_first() else {
            return false;
        };
        let (sent, unsent): (Vec<_>, Vec<_>) = std::mem::take(&mut node.unsent)
            .into_iter()
            .partition(|(after, _)| after.sequence <= written.sequence);
        node.unsent = unsent;
        self.touched.push(id);
        self.narrate(|_| format!("n{id}'s write {} is durable", written.sequence));
        for (_, message) in sent {
            self.post(message);
        }
        true
    }

    /// The driver reports the oldest completed write to the core. Returns whether there was one.
    pub(super) fn complete_one(&mut self, id: NodeId) -> bool {
        let Some(io) = self.node_mut(id).completions.pop_front() else {
            return false;
        };
        self.event(id, Event::Persisted(io));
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
        self.touched.push(id);
        let node = self.node_mut(id);
        for write in node.writes.drain(..survivors.min(node.writes.len())) {
            node.disk.write(write);
        }
        if let Some(entries) = torn
            && let Some(write) = node.writes.pop_front()
        {
            node.disk.write(write.torn(entries));
        }
        let disk = std::mem::take(&mut node.disk);
        let answered = std::mem::take(&mut node.answered);
        *node = Node {
            answered,
            prompt: node.prompt,
            clock_rate: node.clock_rate,
            clock_ahead: node.clock_ahead,
            ..Node::new(disk, node.options.clone())
        };
        self.narrate_crash(id);
    }

    /// While it is down, its disk loses the last `entries` entries of its log.
    pub(super) fn damage(&mut self, id: NodeId, entries: usize) {
        assert!(!self.is_up(id), "{id} is up");
        self.touched.push(id);
        self.node_mut(id).disk.lose(entries);
    }

    /// While it is down, its disk loses everything, and the driver does not notice.
    pub(super) fn empty(&mut self, id: NodeId) {
        assert!(!self.is_up(id), "{id} is up");
        self.touched.push(id);
        let mut disk = Disk::default();
        disk.snapshot.configuration = self.initial.clone();
        self.node_mut(id).disk = disk;
    }

    /// While it is down, its disk loses everything but term and vote.
    pub(super) fn destroy(&mut self, id: NodeId) {
        assert!(!self.is_up(id), "{id} is up");
        self.touched.push(id);
        self.node_mut(id).disk.lose_all();
    }

    /// Whether it abstains, or would abstain after a restart if it is down.
    pub(super) fn abstains(&self, id: NodeId) -> bool {
        if self.is_up(id) { self.view(id).abstains } else { self.would_abstain(id) }
    }

    /// Whether it would abstain after a restart.
    pub(super) fn would_abstain(&self, id: NodeId) -> bool {
        let disk = &self.node(id).disk;
        disk.hard_state.commit < disk.doubtful
    }

    /// Starts a member from its disk.
    pub(super) fn restart(&mut self, id: NodeId) {
        self.touched.push(id);
        let node = self.node_mut(id);
        assert!(node.raft.is_none(), "{id} is up");
        let restored = Restored {
            id,
            snapshot: node.disk.snapshot.clone(),
            hard_state: node.disk.hard_state,
            log: node.disk.restored_log(),
            changes: node.disk.changes.clone().into_iter().collect(),
            doubtful: node.disk.doubtful,
            options: node.options.clone(),
        };
        node.applied.clone_from(&node.disk.state);
        node.raft = Some(Raft::new(restored).expect("what the protocol wrote is a valid state"));
        self.drain(id);
    }

    // The network.

    pub(super) fn deliver(&mut self, message: Message) {
        let to = message.to;
        if self.keeps_delivered {
            self.delivered.push(message.clone());
        }
        self.narrate_arrival(&message);
        self.event(to, Event::Message(message));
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

impl Node {
    pub(super) fn new(disk: Disk, options: Options) -> Node {
        Node {
            raft: None,
            options,
            disk,
            writes: VecDeque::new(),
            completions: VecDeque::new(),
            durable_sequence: 0,
            unsent: Vec::new(),
            prompt: false,
            gathers: 0,
            applied: Vec::new(),
            answered: Vec::new(),
            dropped_proposals: Vec::new(),
            running: BTreeMap::new(),
            clock_rate: 1000,
            clock_ahead: 0,
            begun: BTreeMap::new(),
            confirmed: None,
        }
    }

    /// The oldest write reaches the disk. Returns its id.
    pub(super) fn write_first(&mut self) -> Option<IoId> {
        let write = self.writes.pop_front()?;
        let id = write.id;
        self.durable_sequence = id.sequence;
        self.completions.push_back(id);
        self.disk.write(write);
        Some(id)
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
