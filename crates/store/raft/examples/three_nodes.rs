//! A group of three members in one process: elects a leader, replicates two commands, reads them.
//!
//! `Member::handle` carries out the effects of the core, with a disk in memory and a queue as
//! network. `main` fires the timers. `cargo run --example three_nodes`
#![expect(clippy::print_stdout, reason = "the example prints what happens")]

use std::collections::{BTreeMap, VecDeque};

use quorate_raft::{
    Body, Effect, LogIndex, MembershipChange, Message, NodeId, Options, Raft, RaftEvent, ReadId,
    Restored, Role, TimerKind,
};

/// The payloads of entries, from an index on: the core knows only their number and size.
type Payloads = (u64, Vec<String>);
type Network = VecDeque<(Message, Payloads)>;

struct Member {
    raft: Raft,
    log: BTreeMap<u64, String>,
}

impl Member {
    fn new(id: u64) -> Member {
        let founding = MembershipChange::found([1, 2, 3].map(NodeId));
        let restored = Restored::founder(NodeId(id), founding, 0, Options::default());
        let raft = Raft::new(restored).expect("a founder's state is valid");
        Member { raft, log: BTreeMap::from([(1, "n1, n2 and n3 found the group".to_owned())]) }
    }

    /// Handles one event, and carries out all its effects in order.
    fn handle(&mut self, event: RaftEvent, (first, payloads): Payloads, network: &mut Network) {
        let id = self.raft.id();
        let received: BTreeMap<u64, String> = (first..).zip(payloads).collect();
        self.raft.handle(event);
        while let Some(effect) = self.raft.poll() {
            match effect {
                // The write is durable at once. A real driver syncs the log and the hard state to
                // disk.
                Effect::Persist { id: write, entries, .. } => {
                    for index in entries.map_or(0..0, |range| range.first.0..range.last.0 + 1) {
                        self.log.split_off(&index);
                        self.log.insert(index, received.get(&index).cloned().unwrap_or_default());
                    }
                    self.raft.handle(RaftEvent::Persisted(write));
                }
                // A real driver waits for the write `after`, which is durable already here.
                Effect::Send { message, after: _ } => {
                    let Body::Append { previous_index, ref entries, .. } = message.body else {
                        network.push_back((message, (0, Vec::new())));
                        continue;
                    };
                    let first = previous_index.0 + 1;
                    let sent = (first..).zip(entries).map(|(index, _)| self.log[&index].clone());
                    let sent = (first, sent.collect());
                    network.push_back((message, sent));
                }
                Effect::Commit(range) => {
                    let entries = self.log.range(range.first.0..=range.last.0);
                    entries.for_each(|(index, text)| println!("  n{id} applies {index}: {text:?}"));
                }
                Effect::ReadReady { index, .. } => {
                    println!("  n{id} may answer from what it has applied up to entry {index}");
                }
                // `main` fires the timers. The other effects are for leases, snapshots and
                // refusals.
                _ => {}
            }
        }
    }
}

/// One member handles an event, and messages are delivered until none is under way.
fn run(members: &mut [Member], to: u64, event: RaftEvent, payloads: Payloads) {
    let mut network = Network::new();
    members[to as usize - 1].handle(event, payloads, &mut network);
    while let Some((message, payloads)) = network.pop_front() {
        let to = message.to.0 as usize - 1;
        members[to].handle(RaftEvent::Message(message), payloads, &mut network);
    }
}

fn main() {
    let mut members: Vec<Member> = (1..=3).map(Member::new).collect();
    println!("There is no leader. The election timer of n1 fires first.");
    for timer in [TimerKind::Election, TimerKind::Jitter] {
        run(&mut members, 1, RaftEvent::Timer(timer), (0, Vec::new()));
    }
    assert_eq!(members[0].raft.role(), Role::Leader);
    println!("n1 leads in term {}. Two commands are proposed to it.", members[0].raft.term());
    let commands = vec!["sky = blue".to_owned(), "sea = green".to_owned()];
    let sizes = commands.iter().map(|command| command.len() as u32).collect();
    let next = members[0].raft.log().last_index().next().0;
    run(&mut members, 1, RaftEvent::Propose { sizes }, (next, commands));
    assert!(members.iter().all(|member| member.raft.commit() == LogIndex(4)));
    println!("All three have applied them. A client reads from n3, which does not lead.");
    run(&mut members, 3, RaftEvent::Read(ReadId(1)), (0, Vec::new()));
}
