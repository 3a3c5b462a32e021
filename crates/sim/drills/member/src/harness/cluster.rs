//! A few real members on simulated disks, which a drill steps by hand.
//!
//! Messages and disk batches take no time, and each timer fires exactly when it is due. So every
//! delay is the member's own, or one that the drill has made. An output waits in a queue until the
//! drill carries it out, singly or with [`Cluster::settle`]. Only reads are done at once, unless
//! they hang, and
//! count as a part of the step that has asked for them. Members are addressed by their index.

use std::collections::{BTreeMap, VecDeque};

use quorate_drill_kit::Drill;
use quorate_member::{
    Attributes, BatchId, Config, DiskQueue, Error, HaltReason, Input, Member, Output, PeerMessage,
    Reader, Recovery, RecoveryError, Request, RequestToken, Response, Time, Timer, Version,
};
use quorate_raft::{LogIndex, NodeId, Role};
use quorate_vfs::{Disk, DiskOp, MemDisk};

pub(crate) const MILLISECOND: u64 = 1_000_000;
pub(crate) const SECOND: u64 = 1_000 * MILLISECOND;
/// The longest jump of a clock: about two years.
pub(crate) const MAX_JUMP: u64 = 1 << 56;

const CLUSTER_ID: u64 = 7;
/// No drill has this much to do at one moment, unless members answer each other without end.
pub(super) const MAX_STEPS_AT_ONCE: u32 = 100_000;

pub(crate) struct Cluster {
    pub(crate) nodes: Vec<Node>,
    /// The clock of all members, in nanoseconds.
    pub(crate) now: u64,
    pub(crate) intervals: Intervals,
    /// The messages under way, oldest first.
    pub(crate) messages: VecDeque<PeerMessage>,
    /// What [`Cluster::step`] does with each message.
    pub(crate) network: Box<dyn Fn(&PeerMessage) -> Delivery>,
    /// The answers that the drill has not taken yet.
    pub(crate) replies: BTreeMap<RequestToken, Result<Response, Error>>,
    /// The members' steps in their order. The drill may drain it.
    pub(crate) records: Vec<Record>,
    next_token: u64,
}

pub(crate) struct Node {
    /// The configuration of the next start.
    pub(crate) config: Config,
    /// `None` while it is down.
    pub(crate) member: Option<Member>,
    pub(crate) disk: MemDisk,
    /// The batches that wait for the disk, oldest first.
    pub(crate) batches: VecDeque<Batch>,
    /// When each running timer is due.
    pub(crate) timers: BTreeMap<Timer, u64>,
    /// The timers that fire only by [`Cluster::fire`].
    pub(crate) held_timers: Vec<Timer>,
    /// Whether its batches complete only by [`Cluster::complete_batch`].
    pub(crate) is_disk_held: bool,
    /// See [`Cluster::hang_store`].
    is_store_hung: bool,
    /// See [`Cluster::hang_reads`].
    are_reads_hung: bool,
    /// Whose reads its last step has had.
    pub(crate) readers: Vec<Reader>,
    /// Whether [`Cluster::step`] drops all messages from and to it.
    pub(crate) is_isolated: bool,
    pub(crate) halted: Option<HaltReason>,
}

pub(crate) struct Batch {
    pub(crate) queue: DiskQueue,
    id: BatchId,
    pub(crate) operations: Vec<DiskOp>,
}

impl Node {
    pub(crate) fn is_writing(&self) -> bool {
        !self.batches.is_empty()
    }
}

/// The durations of the timers that a member's configuration does not set, in nanoseconds.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Intervals {
    pub(crate) heartbeat: u64,
    pub(crate) housekeeping: u64,
    pub(crate) upkeep: u64,
    pub(crate) compaction: u64,
    pub(crate) watches: u64,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Delivery {
    Deliver,
    /// The message stays in the queue, and later ones overtake it.
    Hold,
    Drop,
}

/// One step of one member.
pub(crate) struct Record {
    pub(crate) at: u64,
    pub(crate) node: usize,
    /// `None` for a start, or a call of another method.
    pub(crate) input: Option<Input>,
    pub(crate) outputs: Vec<Output>,
    /// How far it had applied, once it had caught up, whenever it waited for reads. They take no time
    /// here, and so belong to the step.
    pub(crate) applied_at_reads: Vec<LogIndex>,
}

impl Record {
    pub(crate) fn sent(&self) -> impl Iterator<Item = &PeerMessage> {
        self.outputs.iter().filter_map(|output| match output {
            Output::Send(message) => Some(message),
            _ => None,
        })
    }
}

impl Cluster {
    /// Founders that have started. The first one leads, and all have published their names.
    pub(crate) fn with_leader(size: usize, configure: &dyn Fn(&mut Config)) -> Cluster {
        let mut cluster = Cluster::stopped(size, configure);
        cluster.start_all();
        cluster
    }

    /// Founders with empty disks, which have not started yet.
    pub(crate) fn stopped(size: usize, configure: &dyn Fn(&mut Config)) -> Cluster {
        let mut cluster = Cluster {
            nodes: Vec::new(),
            now: SECOND,
            intervals: Intervals {
                heartbeat: 250 * MILLISECOND,
                housekeeping: 250 * MILLISECOND,
                upkeep: 100 * MILLISECOND,
                compaction: 10 * MILLISECOND,
                watches: MILLISECOND,
            },
            messages: VecDeque::new(),
            network: Box::new(|_| Delivery::Deliver),
            replies: BTreeMap::new(),
            records: Vec::new(),
            next_token: 0,
        };
        for _ in 0..size {
            cluster.add_node(&|config| {
                config.founders = Some((0..size).map(id_of).collect());
                configure(config);
            });
        }
        cluster
    }

    /// Adds a node with an empty disk, which will join the cluster. It has not started yet.
    pub(crate) fn add_node(&mut self, configure: &dyn Fn(&mut Config)) -> usize {
        let node = self.nodes.len();
        let mut config = Config::new(id_of(node), CLUSTER_ID, None, (node as u64) << 48);
        config.attributes = attributes_of(node);
        config.wal.segment_bytes = 16 << 10;
        // Scrubbing all files at each upkeep would take most of a drill's time.
        config.scrub_bytes = 64;
        configure(&mut config);
        self.nodes.push(Node {
            config,
            member: None,
            disk: MemDisk::new(),
            batches: VecDeque::new(),
            timers: BTreeMap::new(),
            held_timers: Vec::new(),
            is_disk_held: false,
            is_store_hung: false,
            are_reads_hung: false,
            readers: Vec::new(),
            is_isolated: false,
            halted: None,
        });
        node
    }

    /// Starts all nodes, elects the first, and waits for their names and the cluster's version.
    pub(crate) fn start_all(&mut self) {
        for node in 0..self.nodes.len() {
            self.start(node).expect("a member starts from an undamaged disk");
        }
        self.settle();
        self.campaign(0);
        assert_eq!(self.leader(), Some(0), "the only candidate wins");
        let limit = 4 * (self.nodes[0].config.read_retry_ns + self.intervals.upkeep);
        self.advance_until(limit, &|cluster| cluster.member(0).cluster_version().is_some());
    }

    /// Starts a member from its disk. One that still runs is killed first.
    pub(crate) fn start(&mut self, node: usize) -> Result<Recovery, RecoveryError> {
        self.kill(node);
        let Node { config, disk, member, halted, .. } = &mut self.nodes[node];
        config.first_request_id += 1 << 32;
        let (started, recovery) = Member::start(config.clone(), disk, Time(self.now))?;
        *member = Some(started);
        *halted = None;
        self.collect(node, None);
        Ok(recovery)
    }

    /// Ends a member's process. Its waiting batches are never written.
    pub(crate) fn kill(&mut self, node: usize) {
        let node = &mut self.nodes[node];
        node.member = None;
        node.batches.clear();
        node.is_store_hung = false;
        node.are_reads_hung = false;
        node.timers.clear();
    }

    /// From now on until it is killed, a member's disk completes only the batches of its log.
    pub(crate) fn hang_store(&mut self, node: usize) {
        self.nodes[node].is_store_hung = true;
    }

    /// From now on until it is killed, the reads that a member asks its driver for never end.
    pub(crate) fn hang_reads(&mut self, node: usize) {
        self.nodes[node].are_reads_hung = true;
    }

    /// Kills a member, and its disk loses all that is not synced.
    pub(crate) fn crash(&mut self, node: usize) {
        self.kill(node);
        self.nodes[node].disk.power_loss(|_| false);
    }

    pub(crate) fn restart(&mut self, node: usize) -> Recovery {
        self.crash(node);
        self.start(node).expect("a member starts from an undamaged disk")
    }

    /// Ends the election timeout of all followers, lets this one stand, and settles.
    pub(crate) fn campaign(&mut self, node: usize) {
        for other in self.running() {
            if self.member(other).view().role != Role::Leader {
                self.fire(other, Timer::Election);
            }
        }
        if self.nodes[node].timers.contains_key(&Timer::Jitter) {
            self.fire(node, Timer::Jitter);
        }
        self.settle();
    }

    pub(crate) fn member(&self, node: usize) -> &Member {
        self.nodes[node].member.as_ref().expect("the member is up")
    }

    /// The members that are up and have not halted.
    pub(crate) fn running(&self) -> Vec<usize> {
        let runs = |node: &Node| node.member.is_some() && node.halted.is_none();
        (0..self.nodes.len()).filter(|node| runs(&self.nodes[*node])).collect()
    }

    /// The running leader of the highest term.
    pub(crate) fn leader(&self) -> Option<usize> {
        let leads = |node: &usize| self.member(*node).view().role == Role::Leader;
        self.running().into_iter().filter(leads).max_by_key(|node| self.member(*node).view().term)
    }

    /// Calls a method of a member that is up, and queues its outputs.
    pub(crate) fn with_member<T>(
        &mut self,
        node: usize,
        call: impl FnOnce(&mut Member, &MemDisk) -> T,
    ) -> T {
        let Node { member, disk, .. } = &mut self.nodes[node];
        let result = call(member.as_mut().expect("the member is up"), disk);
        self.collect(node, None);
        self.records.pop_if(|record| record.outputs.is_empty());
        result
    }

    /// Hands a member an input. It is lost if the member is down or does not exist.
    pub(crate) fn input(&mut self, node: usize, input: Input) {
        if let Some(Node { member: Some(member), disk, .. }) = self.nodes.get_mut(node) {
            member.handle(Time(self.now), input.clone(), disk);
            self.collect(node, Some(input));
        }
    }

    /// Like [`Cluster::input`], but the member reads from another disk than its own.
    pub(crate) fn input_with(&mut self, node: usize, input: Input, disk: &dyn Disk) {
        let Node { member, readers, .. } = &mut self.nodes[node];
        let member = member.as_mut().expect("the member is up");
        member.handle(Time(self.now), input.clone(), disk);
        let (outputs, applied_at_reads) = take_outputs(member, Time(self.now), disk, readers);
        self.queue(Record { at: self.now, node, input: Some(input), outputs, applied_at_reads });
    }

    /// Hands in a request, whose answer will be in `replies`.
    pub(crate) fn request(&mut self, node: usize, request: Request) -> RequestToken {
        self.request_as(node, None, request)
    }

    pub(crate) fn request_as(
        &mut self,
        node: usize,
        credential: Option<String>,
        request: Request,
    ) -> RequestToken {
        let token = RequestToken(self.next_token);
        self.next_token += 1;
        self.input(node, Input::Request { token, credential, request });
        token
    }

    /// Hands in a request, and waits for its answer.
    pub(crate) fn call(&mut self, node: usize, request: Request) -> Result<Response, Error> {
        let token = self.request(node, request);
        self.await_reply(node, token).expect("a member answers each request")
    }

    /// Settles, and lets time pass until the answer comes, or is long overdue.
    pub(crate) fn await_reply(
        &mut self,
        node: usize,
        token: RequestToken,
    ) -> Option<Result<Response, Error>> {
        let limit = 2 * (self.nodes[node].config.request_timeout_ns + self.intervals.housekeeping);
        self.advance_until(limit, &|cluster| cluster.replies.contains_key(&token));
        self.replies.remove(&token)
    }

    /// Fires a timer now, whether it is due or not.
    pub(crate) fn fire(&mut self, node: usize, timer: Timer) {
        self.nodes[node].timers.remove(&timer);
        self.input(node, Input::Timer(timer));
    }

    /// Delivers a message, whatever the network says.
    pub(crate) fn deliver(&mut self, message: PeerMessage) {
        self.input(node_of(message.to()), Input::Peer(message));
    }

    /// Carries out the oldest batch that waits, if there is one, and hands in the disk's result.
    pub(crate) fn complete_batch(&mut self, node: usize) {
        if let Some(batch) = self.nodes[node].batches.pop_front() {
            self.carry_out(node, batch);
        }
    }

    /// The same for the batch of one queue.
    pub(crate) fn complete_queue(&mut self, node: usize, queue: DiskQueue) {
        let batches = &mut self.nodes[node].batches;
        let position = batches.iter().position(|batch| batch.queue == queue);
        if let Some(batch) = position.and_then(|position| batches.remove(position)) {
            self.carry_out(node, batch);
        }
    }

    fn carry_out(&mut self, node: usize, batch: Batch) {
        let result = DiskOp::execute_all(&batch.operations, &mut self.nodes[node].disk);
        self.input(node, Input::Disk { batch: batch.id, result });
    }

    /// Completes one batch, or else delivers or drops one message. False if all that waits is held.
    pub(crate) fn step(&mut self) -> bool {
        if let Some(node) = self.nodes.iter().position(|it| it.is_writing() && !it.is_disk_held) {
            self.complete_batch(node);
            return true;
        }
        let mut deliveries = self.messages.iter().map(|it| self.delivery_of(it)).enumerate();
        let Some((position, delivery)) = deliveries.find(|(_, it)| *it != Delivery::Hold) else {
            return false;
        };
        let message = self.messages.remove(position).expect("it was just found");
        if delivery == Delivery::Deliver {
            self.deliver(message);
        }
        true
    }

    /// Steps until all that waits is held. No time passes, and no timer fires.
    pub(crate) fn settle(&mut self) {
        let ends = (0..MAX_STEPS_AT_ONCE).any(|_| !self.step());
        assert!(ends, "the members send or write without end, though no time passes");
    }

    /// Moves the clock to the next timer and fires it. If none is due by `deadline`, it moves the
    /// clock there and returns false.
    pub(crate) fn fire_next_timer(&mut self, deadline: u64) -> bool {
        let timers = self.nodes.iter().enumerate().flat_map(|(index, node)| {
            let free = node.timers.iter().filter(|(timer, _)| !node.held_timers.contains(timer));
            free.map(move |(timer, due)| (*due, index, *timer))
        });
        let next = timers.min().filter(|(due, ..)| *due <= deadline);
        self.now = self.now.max(next.map_or(deadline, |(due, ..)| due));
        if let Some((_, node, timer)) = next {
            self.fire(node, timer);
        }
        next.is_some()
    }

    /// Lets time pass, and settles before and after each timer.
    pub(crate) fn advance(&mut self, duration: u64) {
        self.advance_until(duration, &|_| false);
    }

    /// Advances until the settled cluster meets a condition. False if it has not within `limit`.
    pub(crate) fn advance_until(&mut self, limit: u64, is_met: &dyn Fn(&Cluster) -> bool) -> bool {
        let deadline = self.now + limit;
        loop {
            self.settle();
            if is_met(self) {
                return true;
            }
            if !self.fire_next_timer(deadline) {
                return false;
            }
        }
    }

    /// Moves the clock at once, and runs the members' periodic tasks. No other timer fires.
    pub(crate) fn jump(&mut self, duration: u64) {
        self.now += duration;
        self.running().into_iter().for_each(|node| self.fire(node, Timer::Upkeep));
        self.settle();
    }

    /// Settles, and takes all steps of long work. No time passes.
    pub(crate) fn settle_work(&mut self) {
        let ends = (0..MAX_STEPS_AT_ONCE).any(|_| {
            self.settle();
            let busy = self.running().into_iter().find(|it| self.member(*it).has_pending_work());
            busy.map(|node| self.fire(node, Timer::Compaction)).is_none()
        });
        assert!(ends, "a member works without end, though no time passes");
    }

    /// Makes a note at the cluster's time.
    pub(crate) fn note(&self, drill: &mut Drill, text: impl FnOnce() -> String) {
        drill.set_time(self.now);
        drill.note(text);
    }

    fn delivery_of(&self, message: &PeerMessage) -> Delivery {
        let is_isolated = |id| self.nodes.get(node_of(id)).is_some_and(|node| node.is_isolated);
        if is_isolated(message.from()) || is_isolated(message.to()) {
            return Delivery::Drop;
        }
        (self.network)(message)
    }

    /// Queues the outputs of a step, and records it.
    fn collect(&mut self, node: usize, input: Option<Input>) {
        let Node { member, disk, readers, are_reads_hung, .. } = &mut self.nodes[node];
        let member = member.as_mut().expect("the member is up");
        let (outputs, applied_at_reads) = match are_reads_hung {
            true => (Vec::from_iter(std::iter::from_fn(|| member.poll())), Vec::new()),
            false => take_outputs(member, Time(self.now), disk, readers),
        };
        self.queue(Record { at: self.now, node, input, outputs, applied_at_reads });
    }

    fn queue(&mut self, record: Record) {
        let node = record.node;
        for output in record.outputs.iter().cloned() {
            match output {
                Output::Send(message) => self.messages.push_back(message),
                Output::Reply { token, result } => {
                    let earlier = self.replies.insert(token, result);
                    assert!(earlier.is_none(), "a member answers each request only once");
                }
                Output::Watch { .. } | Output::Renewal { .. } | Output::Reads(_) => {}
                Output::SetTimer(timer) => {
                    let due = self.now + self.duration_of(node, timer);
                    self.nodes[node].timers.insert(timer, due);
                }
                Output::Disk { queue: DiskQueue::Store, .. } if self.nodes[node].is_store_hung => {}
                Output::Disk { queue, batch, operations } => {
                    let batches = &mut self.nodes[node].batches;
                    let is_free = batches.iter().all(|earlier| earlier.queue != queue);
                    assert!(is_free, "a queue has one batch under way at a time");
                    batches.push_back(Batch { queue, id: batch, operations });
                }
                Output::Halt(reason) => self.nodes[node].halted = Some(reason),
            }
        }
        self.records.push(record);
    }

    fn duration_of(&self, node: usize, timer: Timer) -> u64 {
        let election_timeout = self.nodes[node].config.election_timeout_ns;
        match timer {
            Timer::Election => election_timeout,
            // Each member has its own delay, so that votes do not split.
            Timer::Jitter => election_timeout / (self.nodes.len() as u64 + 1) * (node as u64 + 1),
            Timer::Heartbeat => self.intervals.heartbeat,
            Timer::Housekeeping => self.intervals.housekeeping,
            Timer::Upkeep => self.intervals.upkeep,
            Timer::Compaction => self.intervals.compaction,
            Timer::Watches => self.intervals.watches,
        }
    }
}

/// Carries out a member's reads until it asks for no more. Returns its other outputs, and
/// [`Record::applied_at_reads`].
fn take_outputs(
    member: &mut Member,
    now: Time,
    disk: &dyn Disk,
    readers: &mut Vec<Reader>,
) -> (Vec<Output>, Vec<LogIndex>) {
    readers.clear();
    let (mut outputs, mut applied) = (Vec::new(), Vec::new());
    for _ in 0..MAX_STEPS_AT_ONCE {
        match member.poll() {
            Some(Output::Reads(batch)) => {
                readers.push(batch.reader);
                applied.extend(member.is_caught_up().then(|| member.applied()));
                member.handle(now, Input::Reads(batch.execute(disk)), disk);
            }
            Some(output) => outputs.push(output),
            None => return (outputs, applied),
        }
    }
    panic!("a member reads without end, though no time passes");
}

pub(crate) fn id_of(node: usize) -> NodeId {
    NodeId(node as u64 + 1)
}

pub(crate) fn node_of(id: NodeId) -> usize {
    id.0 as usize - 1
}

pub(crate) fn attributes_of(node: usize) -> Attributes {
    Attributes {
        name: format!("n{node}"),
        peer_urls: vec![format!("http://n{node}:2380")],
        client_urls: vec![format!("http://n{node}:2379")],
        version: Some(Version::OURS),
    }
}
