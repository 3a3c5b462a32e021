//! A small cluster in memory: every output waits until a test carries it out. Only reads are done
//! at once, unless the test [holds them](Group::hold_reads).

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use bytes::Bytes;
use quorate_mvcc::{PutRequest, RangeRequest, StreamId, WatchResponse};
use quorate_raft::{Body, NodeId, Role};
use quorate_vfs::{DiskOp, DiskPath, MemDisk, ReadDisk};

use quorate_member::{
    Attributes, BatchId, Config, DiskQueue, Error, HaltReason, Input, Member, Output, PeerMessage,
    ReadBatch, Reader, Recovery, RenewalResponse, Request, RequestToken, Response, ResponseBody,
    Time, Timer,
};

pub(super) const SECOND: u64 = 1_000_000_000;

/// Members `0..n`, whose ids count from 1.
pub(super) struct Group {
    pub(super) members: Vec<Member>,
    pub(super) disks: Vec<MemDisk>,
    /// Batches that were handed out and not carried out.
    pub(super) batches: Vec<VecDeque<(BatchId, Vec<DiskOp>)>>,
    /// The queue that each member has named for each of its batches.
    queues: BTreeMap<(usize, BatchId), DiskQueue>,
    /// The reads that wait, for the members whose reads are held.
    reads: BTreeMap<usize, VecDeque<ReadBatch>>,
    /// Messages under way.
    pub(super) messages: VecDeque<PeerMessage>,
    pub(super) replies: BTreeMap<RequestToken, Result<Response, Error>>,
    /// The responses on each stream of each member.
    pub(super) told: BTreeMap<(usize, StreamId), Vec<WatchResponse>>,
    /// Streams that members ended, and why.
    pub(super) ended: Vec<(usize, StreamId, Error)>,
    /// The answers on each member's streams of renewals.
    renewals: BTreeMap<usize, Vec<Result<RenewalResponse, Error>>>,
    pub(super) timers: BTreeSet<(usize, Timer)>,
    pub(super) halted: Vec<(usize, HaltReason)>,
    pub(super) now: Time,
    lives: Vec<u64>,
    adjust: fn(&mut Config),
    next_token: u64,
}

pub(super) fn config(index: usize, size: usize, life: u64) -> Config {
    let founders = (1..=size as u64).map(NodeId).collect();
    let first_request_id = (index as u64) << 48 | life << 32;
    let config = Config::new(NodeId(index as u64 + 1), 7, Some(founders), first_request_id);
    // The members publish no attributes, which would add entries.
    Config { attributes: Attributes::default(), ..config }
}

impl Group {
    pub(super) fn new(size: usize) -> Group {
        Group::with(size, |_| {})
    }

    /// `size` founders, whose configuration is changed by `adjust`.
    pub(super) fn with(size: usize, adjust: fn(&mut Config)) -> Group {
        Group::begin(size, adjust, |_, _| {})
    }

    /// `size` founders, each on a disk that was prepared for it.
    pub(super) fn on_disks(size: usize, prepare: impl Fn(Config, &mut MemDisk)) -> Group {
        Group::begin(size, |_| {}, prepare)
    }

    fn begin(
        size: usize,
        adjust: fn(&mut Config),
        prepare: impl Fn(Config, &mut MemDisk),
    ) -> Group {
        let mut group = Group {
            members: Vec::new(),
            disks: vec![MemDisk::new(); size],
            batches: vec![VecDeque::new(); size],
            queues: BTreeMap::new(),
            reads: BTreeMap::new(),
            messages: VecDeque::new(),
            replies: BTreeMap::new(),
            told: BTreeMap::new(),
            ended: Vec::new(),
            renewals: BTreeMap::new(),
            timers: BTreeSet::new(),
            halted: Vec::new(),
            now: Time(SECOND),
            lives: vec![1; size],
            adjust,
            next_token: 0,
        };
        for index in 0..size {
            let mut config = config(index, size, 1);
            adjust(&mut config);
            prepare(config.clone(), &mut group.disks[index]);
            let (member, _) =
                Member::start(config, &mut group.disks[index], group.now).expect("a fresh disk");
            group.members.push(member);
            group.collect(index);
        }
        group
    }

    /// One more member, with an empty disk, that joins the group.
    pub(super) fn join(&mut self) -> usize {
        let index = self.members.len();
        let mut config = config(index, index, 1);
        config.founders = None;
        (self.adjust)(&mut config);
        self.disks.push(MemDisk::new());
        self.batches.push(VecDeque::new());
        self.lives.push(1);
        let (member, _) =
            Member::start(config, &mut self.disks[index], self.now).expect("a fresh disk");
        self.members.push(member);
        self.collect(index);
        index
    }

    /// A group whose first member leads, with everything settled.
    pub(super) fn led(size: usize) -> Group {
        let mut group = Group::new(size);
        group.campaign(0);
        group.settle();
        assert_eq!(group.members[0].view().role, Role::Leader);
        group
    }

    pub(super) fn input(&mut self, index: usize, input: Input) {
        self.members[index].handle(self.now, input, &self.disks[index]);
        self.collect(index);
    }

    /// Fires the election timeout of all followers, and lets one of them stand for election.
    pub(super) fn campaign(&mut self, index: usize) {
        for other in 0..self.members.len() {
            if other != index && self.members[other].view().role != Role::Leader {
                self.fire(other, Timer::Election);
            }
        }
        self.fire(index, Timer::Election);
        self.fire(index, Timer::Jitter);
        // Pre-votes change nothing and need no disk.
        let is_pre_vote = |message: &PeerMessage| match message {
            PeerMessage::Raft { message, .. } => {
                matches!(message.body, Body::PreVote { .. } | Body::PreVoteReply { .. })
            }
            _ => false,
        };
        while let Some(position) = self.messages.iter().position(is_pre_vote) {
            let message = self.messages.remove(position).expect("it is there");
            self.deliver(message);
        }
    }

    pub(super) fn fire(&mut self, index: usize, timer: Timer) {
        self.timers.remove(&(index, timer));
        self.input(index, Input::Timer(timer));
    }

    pub(super) fn ask(&mut self, index: usize, request: Request) -> RequestToken {
        self.ask_as(index, None, request)
    }

    /// Sends a request with an auth token.
    pub(super) fn ask_as(
        &mut self,
        index: usize,
        credential: Option<&str>,
        request: Request,
    ) -> RequestToken {
        let token = RequestToken(self.next_token);
        self.next_token += 1;
        let credential = credential.map(str::to_owned);
        self.input(index, Input::Request { token, credential, request });
        token
    }

    /// Has the first member, which leads, carry these out, one after the other.
    pub(super) fn write(&mut self, requests: impl IntoIterator<Item = Request>) {
        for request in requests {
            let token = self.ask(0, request);
            self.settle();
            self.answer(token).expect("committed");
        }
    }

    /// Carries the first batch out that waits at a member.
    pub(super) fn sync(&mut self, index: usize) {
        let (batch, operations) = self.batches[index].pop_front().expect("a batch waits");
        DiskOp::execute_all(&operations, &mut self.disks[index]).expect("the disk works");
        self.input(index, Input::Disk { batch, result: Ok(()) });
    }

    /// Carries out the batch in one of a member's two queues. Returns whether there was one.
    pub(super) fn sync_queue(&mut self, index: usize, queue: DiskQueue) -> bool {
        let Some(position) = self.position_in(index, queue) else { return false };
        self.batches[index].swap(0, position);
        self.sync(index);
        true
    }

    fn position_in(&self, index: usize, queue: DiskQueue) -> Option<usize> {
        self.batches[index].iter().position(|(batch, _)| self.queues[&(index, *batch)] == queue)
    }

    /// From now on, a member's reads wait until the test [takes them](Group::take_read).
    pub(super) fn hold_reads(&mut self, index: usize) {
        self.reads.entry(index).or_default();
    }

    /// The oldest batch of a member's reads that is held.
    pub(super) fn take_read(&mut self, index: usize) -> Option<ReadBatch> {
        self.collect(index);
        self.reads.get_mut(&index)?.pop_front()
    }

    /// Holds no further reads, and carries out the last one that was taken.
    pub(super) fn release_reads(&mut self, index: usize, last: ReadBatch) {
        assert!(self.reads.remove(&index).is_some_and(|held| held.is_empty()));
        self.read(index, last);
    }

    /// Carries a batch of reads out, and hands in its results.
    pub(super) fn read(&mut self, index: usize, batch: ReadBatch) {
        self.input(index, Input::Reads(batch.execute(&self.disks[index])));
    }

    /// A snapshot is loaded in steps of long work. One that has lacked a read is repeated at once too.
    fn read_at_once(&mut self, index: usize, batch: ReadBatch) {
        let is_of_snapshot = matches!(batch.reader, Reader::Load | Reader::Replace);
        self.read(index, batch);
        if is_of_snapshot {
            self.fire(index, Timer::Compaction);
        }
    }

    /// The answers that a member has given on streams of renewals since the last call.
    pub(super) fn take_renewals(&mut self, index: usize) -> Vec<Result<RenewalResponse, Error>> {
        self.renewals.remove(&index).unwrap_or_default()
    }

    pub(super) fn deliver(&mut self, message: PeerMessage) {
        let to = message.to();
        // The receiver may not exist yet.
        if to.0 as usize <= self.members.len() {
            self.input(to.0 as usize - 1, Input::Peer(message));
        }
    }

    /// Delivers messages and completes batches until none is left.
    pub(super) fn settle(&mut self) {
        while self.sync_or_deliver() {}
    }

    /// The same, but drops the messages to these members.
    pub(super) fn settle_without(&mut self, deaf: &[NodeId]) {
        loop {
            self.messages.retain(|message| !deaf.contains(&message.to()));
            if !self.sync_or_deliver() {
                return;
            }
        }
    }

    /// Delivers one message or completes one batch, if any waits.
    pub(super) fn sync_or_deliver(&mut self) -> bool {
        if let Some(index) = self.batches.iter().position(|batches| !batches.is_empty()) {
            self.sync(index);
        } else if let Some(message) = self.messages.pop_front() {
            self.deliver(message);
        } else {
            return false;
        }
        true
    }

    /// Loses what is not synced, and starts the member again.
    pub(super) fn power_loss(&mut self, index: usize) -> Recovery {
        self.batches[index].clear();
        self.reads.remove(&index);
        self.disks[index].power_loss(|_| false);
        let config = self.next_life(index);
        let disk = &mut self.disks[index];
        let (member, recovery) =
            Member::start(config, disk, self.now).expect("what a power loss leaves can be read");
        self.members[index] = member;
        self.collect(index);
        recovery
    }

    /// Damages all store files of these kinds at a member.
    pub(super) fn rot(&mut self, index: usize, kinds: &[&str]) {
        let store = DiskPath::new("member/store").expect("a valid name");
        let disk = &mut self.disks[index];
        let mut flipped = 0;
        for file in disk.list(&store).expect("it is there") {
            let bits = disk.durable_end(&file) * 8;
            let is_concerned = kinds.iter().any(|kind| file.name().ends_with(kind));
            for bit in (0..bits).step_by(64).filter(|_| is_concerned) {
                flipped += u32::from(disk.flip_bit(&file, bit));
            }
        }
        assert!(flipped > 0, "it has taken a snapshot");
    }

    /// The member's configuration for its next start.
    pub(super) fn next_life(&mut self, index: usize) -> Config {
        self.lives[index] += 1;
        let mut config = config(index, self.members.len(), self.lives[index]);
        (self.adjust)(&mut config);
        config
    }

    /// The leader's heartbeats, and all that follows from them, a few times.
    pub(super) fn beat(&mut self, leader: usize) {
        for _ in 0..4 {
            self.fire(leader, Timer::Heartbeat);
            self.settle();
        }
    }

    /// The answer to a request.
    pub(super) fn answer(&mut self, token: RequestToken) -> Result<Response, Error> {
        self.replies.remove(&token).expect("the request is answered")
    }

    pub(super) fn collect(&mut self, index: usize) {
        while let Some(output) = self.members[index].poll() {
            match output {
                Output::Send(message) => self.messages.push_back(message),
                Output::Reply { token, result } => {
                    let earlier = self.replies.insert(token, result);
                    assert!(earlier.is_none(), "{token:?} is answered once");
                }
                Output::Watch { stream, result: Ok(told) } => {
                    self.told.entry((index, stream)).or_default().push(told.response);
                }
                Output::Watch { stream, result: Err(error) } => {
                    self.ended.push((index, stream, error));
                }
                Output::SetTimer(timer) => {
                    self.timers.insert((index, timer));
                }
                Output::Renewal { result, .. } => {
                    self.renewals.entry(index).or_default().push(result);
                }
                Output::Disk { queue, batch, operations } => {
                    assert_eq!(self.position_in(index, queue), None, "one batch at a time");
                    self.queues.insert((index, batch), queue);
                    self.batches[index].push_back((batch, operations));
                }
                Output::Reads(batch) => match self.reads.get_mut(&index) {
                    Some(held) => held.push_back(batch),
                    None => self.read_at_once(index, batch),
                },
                Output::Halt(reason) => self.halted.push((index, reason)),
            }
        }
    }
}

pub(super) fn put(key: &'static str, value: &'static str) -> Request {
    Request::Put(PutRequest {
        key: Bytes::from_static(key.as_bytes()),
        value: Bytes::from_static(value.as_bytes()),
        ..PutRequest::default()
    })
}

pub(super) fn get(key: &'static str) -> Request {
    Request::Range(RangeRequest {
        key: Bytes::from_static(key.as_bytes()),
        ..RangeRequest::default()
    })
}

pub(super) fn get_serializable(key: &'static str) -> Request {
    match get(key) {
        Request::Range(range) => Request::Range(RangeRequest { serializable: true, ..range }),
        other => other,
    }
}

/// The value that a get found.
pub(super) fn value(response: Result<Response, Error>) -> Option<Bytes> {
    match response.expect("the read is answered").body {
        ResponseBody::Range(range) => range.kvs.first().map(|kv| kv.value.clone()),
        other => panic!("{other:?} answers no range"),
    }
}
