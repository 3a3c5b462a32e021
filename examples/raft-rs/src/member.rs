//! A raft-rs node as a process of the simulated world.
//!
//! It does what every driver of a `RawNode` has to do: tell it of messages, of time and of finished
//! writes, and carry out what it is ready for, in the right order. That order is where drivers go
//! wrong, and what the simulator is asked about here.

use std::collections::{BTreeMap, VecDeque};
use std::hash::Hasher as _;

use quorate_sim::consensus::{Ballot, Entry, LogChange, LogIndex, Role, Seen, State, Term};
use quorate_sim::disk::DiskOp;
use quorate_sim::engine::{DigestHasher, Input, Io, Nanos, NoStart, NodeId, TimerId};
use raft::eraftpb::{self, ConfState, HardState, MessageType, Snapshot};
use raft::{Config, RawNode, ReadOnlyOption, ReadState, Ready, SnapshotStatus, StateRole};
use serde::{Deserialize, Serialize};
use slog::{Discard, Logger, o};

use crate::Mistake;
use crate::cluster::{Answer, Message, Request};
use crate::log::Log;
use crate::store::{Store, Write};

const TICK: TimerId = TimerId(0);
const TICK_TIME: Nanos = Nanos::from_millis(10);
/// The election timeout, in ticks.
const ELECTION: usize = 10;
const HEARTBEAT: usize = 3;

/// A snapshot replaces the log after this many entries: few, so that a member that was away often
/// needs one.
const SNAPSHOT_EVERY: u64 = 50;

/// raft-rs wants ids from 1 on.
fn to_id(node: NodeId) -> u64 {
    u64::from(node.0) + 1
}

fn to_node(id: u64) -> NodeId {
    NodeId(id as u32 - 1)
}

/// The timers of raft-rs, and what else it is set up with.
fn config(node: NodeId, applied: u64, mistake: Option<Mistake>) -> Config {
    Config {
        id: to_id(node),
        election_tick: ELECTION,
        heartbeat_tick: HEARTBEAT,
        applied,
        max_size_per_msg: 1 << 12,
        check_quorum: true,
        pre_vote: true,
        read_only_option: match mistake {
            Some(Mistake::LeaseReads) => ReadOnlyOption::LeaseBased,
            _ => ReadOnlyOption::Safe,
        },
        ..Config::default()
    }
}

/// A member that runs.
pub(crate) struct Member {
    raft: RawNode<Log>,
    store: Store,
    applied: u64,
    /// Writes that the disk has not finished, in their order.
    writes: VecDeque<PendingWrite>,
    /// Which request of which client waits here for its entry.
    awaited: BTreeMap<u32, u32>,
    /// Reads that may be answered once so much is applied.
    reads: Vec<ReadState>,
    /// Whom it has sent a snapshot, and for how many ticks it waits before it takes that for lost:
    /// nobody else tells raft-rs, which sends nothing more until it knows.
    snapshots: BTreeMap<u64, usize>,
    election_timeout: ElectionTimeout,
    mistake: Option<Mistake>,
    /// For the invariants: what the last step did, and what the disk would say after a crash.
    changes: Vec<LogChange>,
    granted: Vec<(Term, NodeId)>,
    durable: Ballot,
}

/// A write in progress, by the number of raft-rs's `Ready`, and the messages that wait for it.
struct PendingWrite {
    ready: u64,
    ballot: Ballot,
    messages: Vec<eraftpb::Message>,
}

/// A read, as raft-rs carries it around.
#[derive(Serialize, Deserialize)]
struct Read {
    client: u32,
    request: u32,
    key: String,
}

/// For how many ticks a member waits for a leader. raft-rs draws that by itself, and differently each
/// time; here it is drawn anew from the run's seed whenever raft-rs may have done so.
#[derive(Default)]
struct ElectionTimeout {
    ticks: usize,
    drawn_in: Option<(u64, StateRole, u64)>,
}

impl ElectionTimeout {
    fn impose(&mut self, raft: &mut RawNode<Log>, io: &mut Io<'_, Message>) {
        let now = Some((raft.raft.term, raft.raft.state, raft.raft.leader_id));
        if self.drawn_in != now {
            self.drawn_in = now;
            self.ticks = ELECTION + io.stream("patience").below(ELECTION as u64) as usize;
        }
        raft.raft.set_randomized_election_timeout(self.ticks);
    }
}

impl Member {
    /// Starts from what the disk holds: one of the nodes from 0 on, which are `members`.
    pub(crate) fn boot(
        members: u32,
        mistake: Option<Mistake>,
        io: &mut Io<'_, Message>,
    ) -> Result<Member, NoStart> {
        let voters: Vec<u64> = (0..members).map(|node| to_id(NodeId(node))).collect();
        let log = Log::open(io.disk(), ConfState::from((voters, Vec::new())));
        let log = log.map_err(|_| NoStart::DiskFailed)?;
        let (store, applied) = restored(log.last_snapshot());
        let changes = vec![
            LogChange::Restored {
                last: LogIndex(applied),
                term: Term(log.last_snapshot().get_metadata().term),
            },
            written(applied + 1, log.all_entries()),
        ];
        let durable = to_ballot(log.hard_state());
        let config = config(io.node(), applied, mistake);
        let raft = RawNode::new(&config, log, &Logger::root(Discard, o!()));
        let mut member = Member {
            raft: raft.expect("what was written is a valid state"),
            store,
            applied,
            writes: VecDeque::new(),
            awaited: BTreeMap::new(),
            reads: Vec::new(),
            snapshots: BTreeMap::new(),
            election_timeout: ElectionTimeout::default(),
            mistake,
            changes,
            granted: Vec::new(),
            durable,
        };
        member.election_timeout.impose(&mut member.raft, io);
        io.set_timer(TICK, TICK_TIME);
        Ok(member)
    }

    pub(crate) fn handle(&mut self, input: Input<Message>, io: &mut Io<'_, Message>) {
        self.changes.clear();
        self.granted.clear();
        match input {
            Input::Message { message: Message::Raft(message), .. } => {
                // raft-rs refuses forwarded proposals when this member no longer leads.
                let _ = self.raft.step(*message);
            }
            Input::Message { from, message: Message::Ask { request, what } } => {
                self.ask(from, request, what, io);
            }
            Input::Message { message: Message::Answer { .. }, .. } => {
                unreachable!("members ask nobody")
            }
            Input::Timer(_) => {
                if !self.waits_for_snapshot() {
                    self.raft.tick();
                }
                self.give_up_snapshots();
                io.set_timer(TICK, TICK_TIME);
            }
            Input::Disk { token, result: Ok(()) } => {
                let write = self.writes.pop_front().expect("what completes was submitted");
                assert_eq!(write.ready, token, "a disk writes in order");
                self.durable = write.ballot;
                self.raft.on_persist_ready(token);
                self.report_applied();
                self.send(write.messages, io);
            }
            // Nobody knows what is on the disk now, but whoever starts anew.
            Input::Disk { result: Err(_), .. } => return io.halt(),
        }
        self.election_timeout.impose(&mut self.raft, io);
        self.carry_out(io);
    }

    /// Whether it follows, and raft-rs has not heard yet that the last snapshot is applied. It must not
    /// stand for election then: raft-rs would read the entries that the snapshot has replaced, and panic.
    fn waits_for_snapshot(&self) -> bool {
        let snapshot = self.raft.store().last_snapshot().get_metadata().index;
        self.raft.raft.state != StateRole::Leader && self.raft.raft.raft_log.applied < snapshot
    }

    fn ask(&mut self, client: NodeId, request: u32, what: Request, io: &mut Io<'_, Message>) {
        let client = client.0;
        match what {
            Request::Write { key, value } => {
                let write = encode(&Write { client, request, key, value });
                if self.raft.propose(Vec::new(), write).is_ok() {
                    self.awaited.insert(client, request);
                } else {
                    io.send(NodeId(client), Message::Answer { request, answer: Answer::NoLeader });
                }
            }
            Request::Read { key } => self.raft.read_index(encode(&Read { client, request, key })),
        }
    }

    fn give_up_snapshots(&mut self) {
        let raft = &mut self.raft;
        self.snapshots.retain(|to, ticks| {
            *ticks -= 1;
            if *ticks == 0 {
                // If it has arrived, raft-rs knows better and does not listen.
                raft.report_snapshot(*to, SnapshotStatus::Failure);
            }
            *ticks > 0
        });
    }

    /// Does what raft-rs is ready for.
    fn carry_out(&mut self, io: &mut Io<'_, Message>) {
        while self.raft.has_ready() {
            let mut ready = self.raft.ready();
            let number = ready.number();
            // Only a leader has any of these: others write while it does (dissertation 10.2.1).
            self.send(ready.take_messages(), io);
            let mut messages = ready.take_persisted_messages();
            if self.mistake == Some(Mistake::SendBeforeSync) {
                self.send(std::mem::take(&mut messages), io);
            }
            let mut operations = self.write(&mut ready);
            self.apply(&ready.take_committed_entries(), io);
            self.reads.extend(ready.take_read_states());
            self.answer_reads(io);
            self.raft.advance_append_async(ready);
            self.report_applied();
            if self.applied
                >= self.raft.store().last_snapshot().get_metadata().index + SNAPSHOT_EVERY
            {
                let data = encode(&self.store);
                operations.extend(self.raft.mut_store().compact(self.applied, data));
            }
            if !operations.is_empty() {
                io.submit(number, operations);
                let ballot = to_ballot(self.raft.store().hard_state());
                self.writes.push_back(PendingWrite { ready: number, ballot, messages });
            } else if let Some(write) = self.writes.back_mut() {
                // They may rest on something that was handed out earlier.
                write.messages.extend(messages);
            } else {
                self.send(messages, io);
            }
        }
    }

    /// Takes over what is to be kept, and says what to do to the disk.
    fn write(&mut self, ready: &mut Ready) -> Vec<DiskOp> {
        let snapshot = Some(ready.snapshot().clone()).filter(|snapshot| !snapshot.is_empty());
        if let Some(snapshot) = &snapshot {
            (self.store, self.applied) = restored(snapshot);
            let term = Term(snapshot.get_metadata().term);
            self.changes.push(LogChange::Restored { last: LogIndex(self.applied), term });
        }
        let entries = ready.take_entries();
        if let Some(first) = entries.first() {
            self.changes.push(written(first.index, &entries));
        }
        let (hard_state, sync) = (ready.hs().cloned(), ready.must_sync());
        self.raft.mut_store().write(snapshot, entries, hard_state, sync)
    }

    /// Tells raft-rs how far the state machine is. That it has taken a snapshot over it may hear only
    /// once that is on the disk.
    fn report_applied(&mut self) {
        if self.applied <= self.raft.raft.raft_log.persisted {
            self.raft.advance_apply_to(self.applied);
        }
    }

    fn apply(&mut self, entries: &[eraftpb::Entry], io: &mut Io<'_, Message>) {
        for entry in entries {
            self.applied = entry.index;
            // A leader begins its term with an empty one.
            if entry.data.is_empty() {
                continue;
            }
            let write: Write = decode(&entry.data);
            let (client, request) = (write.client, write.request);
            self.store.apply(write);
            if self.awaited.get(&client) == Some(&request) {
                self.awaited.remove(&client);
                io.send(NodeId(client), Message::Answer { request, answer: Answer::Written });
            }
        }
    }

    fn answer_reads(&mut self, io: &mut Io<'_, Message>) {
        self.reads.retain(|read| {
            let waits = read.index > self.applied;
            if !waits {
                let Read { client, request, key } = decode(&read.request_ctx);
                let answer = Answer::Value(self.store.read(&key));
                io.send(NodeId(client), Message::Answer { request, answer });
            }
            waits
        });
    }

    fn send(&mut self, messages: Vec<eraftpb::Message>, io: &mut Io<'_, Message>) {
        for message in messages {
            let term = Term(message.term);
            match message.get_msg_type() {
                MessageType::MsgRequestVote => self.granted.push((term, io.node())),
                MessageType::MsgRequestVoteResponse if !message.reject => {
                    self.granted.push((term, to_node(message.to)));
                }
                MessageType::MsgSnapshot => {
                    self.snapshots.insert(message.to, ELECTION);
                }
                _ => {}
            }
            io.send(to_node(message.to), Message::Raft(Box::new(message)));
        }
    }

    pub(crate) fn store(&self) -> &Store {
        &self.store
    }

    /// What the invariants look at.
    pub(crate) fn seen(&self) -> Seen<'_> {
        let raft = &self.raft.raft;
        let role = match raft.state {
            StateRole::Follower => Role::Follower,
            StateRole::PreCandidate => Role::PreCandidate,
            StateRole::Candidate => Role::Candidate,
            StateRole::Leader => Role::Leader,
        };
        let state = State {
            ballot: to_ballot(&raft.hard_state()),
            role,
            commit: LogIndex(raft.raft_log.committed),
            applied: LogIndex(self.applied),
        };
        let durable = Some(self.durable);
        Seen { state, log: &self.changes, granted: &self.granted, durable }
    }
}

/// The state machine of a snapshot, and up to which entry it goes.
fn restored(snapshot: &Snapshot) -> (Store, u64) {
    let store = if snapshot.data.is_empty() { Store::default() } else { decode(&snapshot.data) };
    (store, snapshot.get_metadata().index)
}

fn to_ballot(hard_state: &HardState) -> Ballot {
    let vote = (hard_state.vote != raft::INVALID_ID).then(|| to_node(hard_state.vote));
    Ballot { term: Term(hard_state.term), vote }
}

/// Entries that were written from an index on, for the invariants.
fn written(first: u64, entries: &[eraftpb::Entry]) -> LogChange {
    let entry = |entry: &eraftpb::Entry| {
        let mut digest = DigestHasher::new();
        digest.write(&entry.data);
        Entry { term: Term(entry.term), digest: digest.finish() }
    };
    LogChange::Written { first: LogIndex(first), entries: entries.iter().map(entry).collect() }
}

fn encode(value: &impl Serialize) -> Vec<u8> {
    serde_json::to_vec(value).expect("plain data becomes text")
}

fn decode<T: for<'a> Deserialize<'a>>(bytes: &[u8]) -> T {
    serde_json::from_slice(bytes).expect("what was encoded here")
}
