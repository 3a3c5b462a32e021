//! An in-memory driver for raft-rs's `RawNode`, with the same structure as quorate's.
//!
//! Both drivers have the same queues, order of turns, group commit, shared payloads and state
//! machine. Repetitions alternate between them. Allocations are counted in runs of their own, and
//! neither making payloads nor recreating a group is timed.
//!
//! raft-rs is set up as well as we know how, each choice measured: the codec with shared payloads,
//! `batch_append`, the synchronous light-ready path, no needless `has_ready`, no logging, ticks or
//! `PreVote`. Its log is kept both in its `MemStorage` and in a leaner one.

mod store;

use bytes::Bytes;
use raft::eraftpb::{Entry, Message, MessageType};
use raft::{Config, RawNode, StateRole};
use slog::{Discard, Logger, o};

use crate::network::Network;
use crate::workload::{Group, StateMachine};

pub(crate) use store::{LeanStorage, Memory, Store};

struct Member<S: Store> {
    node: RawNode<S>,
    /// Whether the node has had input since the last `has_ready` check.
    stepped: bool,
    applied: StateMachine,
}

/// Three members over [`RawNode`] with logs in `S`.
pub(crate) struct RaftRs<S: Store> {
    members: [Member<S>; 3],
    network: Network<Message>,
}

impl<S: Store> Group for RaftRs<S> {
    fn elect() -> RaftRs<S> {
        let mut group = RaftRs { members: [1, 2, 3].map(Member::new), network: Network::new() };
        group.members[0].stepped = true;
        group.members[0].node.campaign().expect("a follower may stand for election");
        group.pump();
        assert_eq!(
            group.members[0].node.raft.state,
            StateRole::Leader,
            "member 1 is the only candidate"
        );
        group
    }

    fn propose(&mut self, payloads: impl ExactSizeIterator<Item = Bytes>) {
        let entries: Vec<Entry> = payloads.map(|data| Entry { data, ..Entry::default() }).collect();
        let message = Message {
            msg_type: MessageType::MsgPropose,
            from: 1,
            entries: entries.into(),
            ..Message::default()
        };
        self.members[0].stepped = true;
        self.members[0].node.step(message).expect("member 1 leads and takes proposals");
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
            member.node.mut_store().clear();
        }
    }
}

impl<S: Store> Member<S> {
    fn new(id: u64) -> Member<S> {
        let config = Config {
            id,
            election_tick: 10,
            heartbeat_tick: 3,
            max_size_per_msg: raft::NO_LIMIT,
            max_inflight_msgs: 1024,
            // raft-rs then merges consecutive unsent appends into one message.
            batch_append: true,
            ..Config::default()
        };
        let logger = Logger::root(Discard, o!());
        let node = RawNode::new(&config, S::new(), &logger).expect("a new member's state is valid");
        Member { node, stepped: false, applied: StateMachine::default() }
    }

    /// Processes the inbox, then persists the results in one write. Returns whether there was any
    /// work.
    fn process_input(&mut self, network: &mut Network<Message>) -> bool {
        while let Some(message) = network.receive(self.node.raft.id) {
            self.stepped = true;
            self.node.step(message).expect("raft-rs accepts a member's message");
        }
        if !std::mem::take(&mut self.stepped) {
            return false;
        }
        while self.node.has_ready() {
            let mut ready = self.node.ready();
            send(ready.take_messages(), network);
            self.apply(&ready.take_committed_entries());
            let (entries, hard_state) = (ready.take_entries(), ready.hs().cloned());
            self.node.mut_store().write(entries, hard_state);
            send(ready.take_persisted_messages(), network);
            let mut light = self.node.advance_append(ready);
            send(light.take_messages(), network);
            self.apply(&light.take_committed_entries());
            self.node.advance_apply();
        }
        true
    }

    fn apply(&mut self, entries: &[Entry]) {
        for entry in entries {
            self.applied.apply(&entry.data);
        }
    }
}

fn send(messages: Vec<Message>, network: &mut Network<Message>) {
    for message in messages {
        network.send(message.to, message);
    }
}
