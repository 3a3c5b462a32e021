//! Batches: a driver handles several events before it asks for effects.

use super::group::{Group, N1, N2, N3, append, from, is_append};
use quorate_raft::{
    AppendOutcome, Body, Effect, EntryRange, LogIndex, Message, Options, RaftEvent, Role, Term,
};

fn accepted(message: &Message) -> Option<(Term, u64)> {
    match message.body {
        Body::AppendReply(AppendOutcome::Accepted { matched }) => Some((message.term, matched.0)),
        _ => None,
    }
}

/// The first message brings entries that the second one replaces.
#[test]
fn entries_replaced_within_a_batch_are_neither_written_nor_acknowledged() {
    let mut group = Group::with_leader(3, Options::default());
    group.gather(N2, 2);
    group.deliver(append(N1, N2, 1, (1, 1), &[1, 1, 1]));
    group.deliver(append(N3, N2, 2, (1, 1), &[2]));
    assert_eq!(group.log_terms(N2), [1, 2]);
    assert_eq!(group.pending_writes(N2), 1);
    group.persist(N2);
    let answers: Vec<_> = group.take_where(from(N2)).iter().filter_map(accepted).collect();
    assert_eq!(answers, [(Term(2), 2)], "nobody hears of the three entries of term 1");
    assert_eq!(group.node(N2).disk.log.last(), 2);
}

#[test]
fn a_leader_deposed_within_a_batch_does_not_send_its_replaced_entries() {
    let mut group = Group::with_leader(3, Options::default());
    group.gather(N1, 2);
    group.propose(N1, &[5, 6]);
    group.deliver(append(N3, N1, 2, (1, 1), &[2]));
    assert_eq!(group.view(N1).role, Role::Follower);
    assert!(!group.network.iter().any(is_append), "its entries are gone: {:?}", group.network);
    group.persist(N1);
    assert_eq!(group.log_terms(N1), [1, 2]);
}

#[test]
fn votes_in_two_terms_within_a_batch_are_one_write() {
    let mut group = Group::new(3);
    group.silence();
    let request = |from, term| {
        let (last_index, last_term) = (LogIndex::ZERO, Term(0));
        let body = Body::RequestVote { last_index, last_term, transfer: false };
        Message { from, to: N2, term: Term(term), body }
    };
    group.gather(N2, 2);
    group.deliver(request(N1, 1));
    group.deliver(request(N3, 2));
    assert_eq!(group.pending_writes(N2), 1);
    assert_eq!(group.network, []);
    group.persist(N2);
    let answers: Vec<_> = group.network.iter().map(|message| (message.to, message.term)).collect();
    assert_eq!(answers, [(N1, Term(1)), (N3, Term(2))], "it voted in both, and remembers term 2");
    assert_eq!(group.node(N2).disk.hard_state.vote, Some(N3));
}

#[test]
fn a_snapshot_and_the_entries_that_it_replaces_are_one_write() {
    let mut group = Group::with_laggard(0, 12, 12);
    let snapshot = group.view(N1).snapshot.clone();
    group.gather(N3, 3);
    let entries = &group.log(N1)[2..5];
    let body = Body::Append {
        previous_index: LogIndex(2),
        previous_term: Term(2),
        entries: entries.to_vec().into(),
        changes: Vec::new(),
        commit: LogIndex(4),
    };
    group.deliver(Message { from: N1, to: N3, term: Term(2), body });
    let body = Body::Snapshot(Box::new(snapshot));
    group.deliver(Message { from: N1, to: N3, term: Term(2), body });
    group.deliver(append(N1, N3, 2, (12, 2), &[2, 2]));
    assert_eq!(group.pending_writes(N3), 1);
    assert_eq!(group.node(N3).applied, 2, "3 and 4 are in the snapshot");
    group.persist(N3);
    assert_eq!(group.node(N3).applied, 12);
    let answers: Vec<_> = group.take_where(from(N3)).iter().filter_map(accepted).collect();
    assert_eq!(answers, [(Term(2), 12), (Term(2), 14)]);
}

/// A driver may also handle an event in the middle of the effects of another one.
#[test]
fn a_write_that_waits_is_dropped_when_its_entries_are_replaced() {
    let mut raft = Group::with_leader(3, Options::default()).raft(N2).clone();
    raft.handle(RaftEvent::Message(append(N1, N2, 1, (1, 1), &[1, 1])));
    let first = raft.poll();
    assert!(matches!(first, Some(Effect::Persist { .. })), "{first:?}");
    raft.handle(RaftEvent::Message(append(N1, N2, 1, (3, 1), &[1])));
    raft.handle(RaftEvent::Message(append(N3, N2, 2, (1, 1), &[2])));
    let effects: Vec<_> = std::iter::from_fn(|| raft.poll()).collect();
    let written = effects.iter().filter_map(|effect| match effect {
        Effect::Persist { entries, .. } => *entries,
        _ => None,
    });
    let range = EntryRange { first: LogIndex(2), last: LogIndex(2) };
    assert_eq!(written.collect::<Vec<_>>(), [range]);
    let sent: Vec<_> = effects
        .iter()
        .filter_map(|effect| match effect {
            Effect::Send { message, .. } => accepted(message),
            _ => None,
        })
        .collect();
    assert_eq!(sent, [(Term(2), 2)]);
}

#[test]
fn entries_that_a_snapshot_replaces_are_not_applied() {
    let group = Group::with_laggard(0, 12, 12);
    let snapshot = group.view(N1).snapshot.clone();
    let entries = group.log(N1)[2..5].to_vec();
    let from_leader = |body| RaftEvent::Message(Message { from: N1, to: N3, term: Term(2), body });
    let mut raft = group.raft(N3).clone();
    raft.handle(from_leader(Body::Append {
        previous_index: LogIndex(2),
        previous_term: Term(2),
        entries: entries.into(),
        changes: Vec::new(),
        commit: LogIndex(2),
    }));
    let write = |effect| match effect {
        Effect::Persist { id, .. } => Some(id),
        _ => None,
    };
    let id = std::iter::from_fn(|| raft.poll()).find_map(write).expect("entries are written");
    while raft.poll().is_some() {}
    raft.handle(RaftEvent::Persisted(id));
    raft.handle(from_leader(Body::Heartbeat { commit: LogIndex(4), round: 1 }));
    while !matches!(raft.poll(), Some(Effect::Send { .. })) {}
    assert_eq!(raft.view().applying, LogIndex(4), "entries 3 and 4 wait to be applied");
    raft.handle(from_leader(Body::Snapshot(Box::new(snapshot.clone()))));
    assert_eq!(raft.view().applying, LogIndex(2), "the snapshot replaces them");
    let effects: Vec<_> = std::iter::from_fn(|| raft.poll()).collect();
    assert!(!effects.iter().any(|effect| matches!(effect, Effect::Commit(_))), "{effects:?}");
    let id = effects.into_iter().find_map(write).expect("the snapshot is written");
    raft.handle(RaftEvent::Persisted(id));
    let restored = std::iter::from_fn(|| raft.poll()).next();
    assert_eq!(restored, Some(Effect::Restore(Box::new(snapshot))));
}
