//! An in-memory driver for quorate's Raft core.
//!
//! Like `quorate-member`, the driver stores the payloads, attaches them to messages, and writes
//! concurrent proposals together (group commit). It sends a message only after the write that the
//! message depends on, which in memory completes immediately.

use bytes::Bytes;
use quorate_raft::{
    Body, Configuration, Effect, EntryRange, HardState, IoId, LogIndex, Message, NodeId, Options,
    Raft, RaftEvent, Restored, Role, Snapshot, TimerKind,
};

use crate::network::Network;
use crate::segmented_vec::SegmentedVec;
use crate::workload::{Group, StateMachine};

/// A message and the payloads of its entries.
#[derive(Debug)]
struct Envelope {
    message: Message,
    payloads: Vec<Bytes>,
}

#[derive(Debug)]
struct Member {
    raft: Raft,
    /// The payloads from index 1 on. A new leader's no-op entry has an empty one.
    log: SegmentedVec<Bytes>,
    hard_state: HardState,
    /// Proposed payloads that are not in `log` yet.
    proposed: Vec<Bytes>,
    /// The last write, which in memory is durable at once.
    last_write: Option<IoId>,
    applied: StateMachine,
}

/// Three members over [`Raft`].
#[derive(Debug)]
pub(crate) struct Quorate {
    members: [Member; 3],
    network: Network<Envelope>,
}

impl Group for Quorate {
    fn elect() -> Quorate {
        let mut group = Quorate { members: [1, 2, 3].map(Member::new), network: Network::new() };
        let [first, ..] = &mut group.members;
        for timer in [TimerKind::Election, TimerKind::Jitter] {
            first.step(RaftEvent::Timer(timer), Vec::new(), &mut group.network);
        }
        group.pump();
        assert_eq!(group.members[0].raft.role(), Role::Leader, "member 1 is the only candidate");
        group
    }

    fn propose(&mut self, payloads: impl ExactSizeIterator<Item = Bytes>) {
        let [leader, ..] = &mut self.members;
        let before = leader.proposed.len();
        leader.proposed.extend(payloads);
        let sizes = leader.proposed[before..].iter().map(|payload| payload.len() as u32).collect();
        // Effects wait until `pump`, so that consecutive proposals share a write and a message.
        leader.raft.handle(RaftEvent::Propose { sizes });
    }

    fn pump(&mut self) {
        let mut busy = true;
        while busy {
            busy = false;
            for member in &mut self.members {
                busy |= member.process_input(&mut self.network);
            }
        }
    }

    fn messages(&self) -> u64 {
        self.network.sent()
    }

    fn applied(&self) -> [StateMachine; 3] {
        self.members.each_ref().map(|member| member.applied)
    }

    fn drop_logs(&mut self) {
        for member in &mut self.members {
            member.log = SegmentedVec::new();
        }
    }
}

impl Member {
    fn new(id: u64) -> Member {
        let configuration = Configuration::of_voters([1, 2, 3].map(NodeId));
        let raft = Raft::new(Restored {
            snapshot: Snapshot { configuration, ..Snapshot::default() },
            ..Restored::joiner(NodeId(id), Options::default())
        })
        .expect("a new member's state is valid");
        Member {
            raft,
            log: SegmentedVec::new(),
            hard_state: HardState::default(),
            proposed: Vec::new(),
            last_write: None,
            applied: StateMachine::default(),
        }
    }

    /// Processes pending proposals and the inbox. Returns whether there was any work.
    fn process_input(&mut self, network: &mut Network<Envelope>) -> bool {
        let mut busy = !self.proposed.is_empty();
        if busy {
            let mut proposed = std::mem::take(&mut self.proposed);
            let last = self.raft.log().last_index();
            let first = LogIndex(last.0 + 1 - proposed.len() as u64);
            self.execute_effects(first, proposed.drain(..), network);
            self.proposed = proposed;
        }
        while let Some(Envelope { message, payloads }) = network.receive(self.raft.id().0) {
            busy = true;
            self.step(RaftEvent::Message(message), payloads, network);
        }
        busy
    }

    /// Handles one event. `payloads` belong to the entries that the event carries.
    fn step(&mut self, event: RaftEvent, payloads: Vec<Bytes>, network: &mut Network<Envelope>) {
        let first = match &event {
            RaftEvent::Message(Message { body: Body::Append { previous_index, .. }, .. }) => {
                previous_index.next()
            }
            _ => self.raft.log().last_index().next(),
        };
        self.raft.handle(event);
        self.execute_effects(first, payloads.into_iter(), network);
    }

    /// Executes the core's pending effects. `payloads` belong to the entries from `first` on, some
    /// of which may be in the log already.
    fn execute_effects(
        &mut self,
        first: LogIndex,
        mut payloads: impl Iterator<Item = Bytes>,
        network: &mut Network<Envelope>,
    ) {
        while let Some(effect) = self.raft.poll() {
            match effect {
                Effect::Persist { id, hard_state, entries, .. } => {
                    if let Some(hard_state) = hard_state {
                        self.hard_state = hard_state;
                    }
                    if let Some(range) = entries {
                        self.write(range, first, &mut payloads);
                    }
                    self.raft.handle(RaftEvent::Persisted(id));
                    self.last_write = Some(id);
                }
                Effect::Send { message, after } => {
                    assert!(
                        after.is_none() || after <= self.last_write,
                        "a message is sent only after the write that it depends on"
                    );
                    let payloads = self.payloads_for(&message);
                    network.send(message.to.0, Envelope { message, payloads });
                }
                Effect::Commit(range) => self.apply(range),
                Effect::SetTimer(_) => {}
                Effect::ReadReady { .. }
                | Effect::ReadDropped { .. }
                | Effect::ProposalDropped(_)
                | Effect::Restore(_)
                | Effect::RoundBegun(_)
                | Effect::RoundConfirmed(_) => {
                    unreachable!("the workload has no reads, leader changes or compactions")
                }
            }
        }
    }

    /// Puts the entries of `range` into the log.
    fn write(
        &mut self,
        range: EntryRange,
        first: LogIndex,
        payloads: &mut impl Iterator<Item = Bytes>,
    ) {
        self.log.truncate(range.first.previous().0 as usize);
        let already_stored = range.first.distance_from(first) as usize;
        self.log.extend(payloads.skip(already_stored));
        if (self.log.len() as u64) < range.last.0 {
            // No client supplies a payload for a new leader's no-op entry.
            self.log.extend([Bytes::new()]);
        }
        assert_eq!(self.log.len() as u64, range.last.0, "each entry has its payload");
    }

    fn payloads_for(&self, message: &Message) -> Vec<Bytes> {
        let Body::Append { previous_index, entries, .. } = &message.body else {
            return Vec::new();
        };
        let start = previous_index.0 as usize;
        let mut payloads = Vec::with_capacity(entries.len());
        for slice in self.log.slices(start, start + entries.len()) {
            payloads.extend_from_slice(slice);
        }
        payloads
    }

    fn apply(&mut self, range: EntryRange) {
        for slice in self.log.slices(range.first.previous().0 as usize, range.last.0 as usize) {
            for payload in slice {
                self.applied.apply(payload);
            }
        }
    }
}
