//! The driver's side of the contract: it carries out the effects of each member, and asserts what
//! the core promises.

use super::disk::{Disk, Write, entries_in};
use super::harness::Group;
use super::script_output;
use quorate_raft::{
    AppendOutcome, Body, Effect, EntryRange, Event, IoId, Message, NodeId, Raft, Snapshot,
};

impl Group {
    pub(super) fn drain(&mut self, id: NodeId) {
        self.narrate_changes(id);
        let clock = self.clock(id);
        while let Some(effect) = self.node_mut(id).raft.as_mut().and_then(Raft::poll) {
            let node = self.node_mut(id);
            match effect {
                Effect::Persist { id: io, snapshot, entries, hard_state } => {
                    let mut write = Write::of(self.raft(id), io, entries, hard_state);
                    write.snapshot = snapshot.map(|snapshot| {
                        let (_, state) = &self.snapshots[&snapshot.index];
                        (*snapshot, state.clone())
                    });
                    assert!(!write.is_empty(), "{io:?} writes nothing");
                    self.narrate_write(id, &write);
                    let node = self.node_mut(id);
                    node.writes.push_back(write);
                    if node.prompt {
                        node.write_first();
                    }
                }
                Effect::Send { message, after } => self.send(id, message, after),
                Effect::Commit(range) => self.apply(id, range),
                Effect::Restore(snapshot) => self.install(id, &snapshot),
                Effect::ReadReady { id: read, index } => node.answered.push((read, index)),
                Effect::ReadDropped { id: read } => {
                    self.narrate_outcome(|_| format!("n{id} drops r{}", read.0));
                }
                Effect::ProposalDropped(reason) => {
                    node.dropped_proposals.push(reason);
                    self.narrate_outcome(|_| format!("n{id} drops the proposal: {reason}"));
                }
                Effect::SetTimer(kind) => {
                    node.running.insert(kind, clock);
                }
                Effect::RoundBegun(round) => {
                    let before = node.begun.insert(round, clock);
                    assert_eq!(before, None, "{round:?} began twice");
                }
                Effect::RoundConfirmed(round) => {
                    assert!(node.begun.contains_key(&round), "{round:?} never began");
                    assert!(node.confirmed < Some(round), "{round:?} is no news");
                    node.confirmed = Some(round);
                    self.narrate_lease(id, round);
                }
            }
        }
        self.narrate_answers(id);
        if self.node(id).prompt {
            // The completion of the last write covers those before it.
            let last = self.node_mut(id).completions.pop_back();
            self.node_mut(id).completions.clear();
            last.into_iter().for_each(|last| self.event(id, Event::Persisted(last)));
        }
    }

    fn send(&mut self, from: NodeId, message: Message, after: Option<IoId>) {
        assert_eq!(message.from, from);
        let node = self.node_mut(from);
        if let Some(after) = after
            && after.sequence > node.durable_sequence
        {
            assert!(
                node.writes.iter().any(|write| write.id == after),
                "{message:?} waits for {after:?}, which was never issued"
            );
            node.unsent.push((after, message.clone()));
            self.narrate_waiting(&message, after);
            return;
        }
        self.post(message);
    }

    /// A message goes out.
    pub(super) fn post(&mut self, message: Message) {
        let Message { from, to, .. } = message;
        assert_rests_on_disk(&message, &self.node(from).disk);
        assert_ne!(to, from, "a member does not write to itself");
        if let Body::Snapshot(snapshot) = &message.body {
            let (known, _) = &self.snapshots[&snapshot.index];
            assert_eq!(known, &**snapshot, "{from} sends a snapshot that nobody ever made");
            let newest = self.node(from).disk.snapshot.index;
            assert!(snapshot.index <= newest, "{from} sends a snapshot that it does not have");
        }
        let lost = self.cut.contains(&(from, to));
        self.narrate_post(&message, lost);
        if !lost {
            self.network.push(message);
        }
    }

    fn apply(&mut self, id: NodeId, range: EntryRange) {
        let node = self.node_mut(id);
        assert_eq!(range.first.0, node.applied.len() as u64 + 1, "applied in order, once");
        assert!(range.first <= range.last, "{range:?} is empty");
        let entries = entries_in(node.raft.as_ref().expect("it is up").log(), range);
        let on_disk = (range.first.0..=range.last.0).map(|index| node.disk.entry(index));
        let equal = on_disk.eq(entries.iter().map(Some));
        assert!(equal, "{id} applies {range:?}, which is not durable");
        self.narrate_outcome(|payloads| {
            let applied = payloads.names(range.first, &entries);
            format!("n{id} applies {}: {applied}", script_output::range(range))
        });
        self.node_mut(id).applied.extend(entries);
    }

    fn install(&mut self, id: NodeId, snapshot: &Snapshot) {
        let (_, state) = self.snapshots[&snapshot.index].clone();
        let node = self.node_mut(id);
        assert_eq!(&node.disk.snapshot, snapshot, "{id} restores what is not durable");
        assert!(node.applied.len() < state.len(), "{id} goes back to {}", snapshot.index);
        node.applied = state;
        self.narrate_restored(id);
    }
}

/// The sender's disk holds the term, the vote and the entries on which a message rests (figure 2).
fn assert_rests_on_disk(message: &Message, disk: &Disk) {
    let durable = disk.hard_state;
    assert!(message.term <= durable.term, "{message:?} is of a term that is not durable");
    let voted_for = |id: NodeId| durable.term > message.term || durable.vote == Some(id);
    match message.body {
        Body::RequestVote { .. } => {
            assert!(voted_for(message.from), "{message:?}: its own vote is not durable");
        }
        Body::RequestVoteReply { granted: true } => {
            assert!(voted_for(message.to), "{message:?}: the vote is not durable");
        }
        Body::AppendReply(AppendOutcome::Accepted { matched }) => {
            assert!(matched <= disk.last_index(), "{message:?}: entries are not durable");
        }
        _ => {}
    }
}
