//! The parts of the interface that no correct driver exercises.

use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};
use std::panic::catch_unwind;

use quorate_raft::{
    List, LogIndex, MembershipChange, NodeId, Options, Raft, RaftEvent, Restored, TimerKind,
};

#[test]
fn lists_compare_and_hash_by_their_elements_however_they_were_made() {
    let hasher = BuildHasherDefault::<DefaultHasher>::default();
    let mut lists = vec![(vec![1_u32], List::from(1)), (vec![], List::default())];
    for elements in [vec![], vec![1], vec![2], vec![1, 2], vec![2, 1]] {
        lists.push((elements.clone(), elements.iter().copied().collect()));
        lists.push((elements.clone(), List::from(elements)));
    }
    for (elements, list) in &lists {
        assert_eq!(Vec::from_iter(list), Vec::from_iter(elements));
        for (other_elements, other) in &lists {
            assert_eq!(list == other, elements == other_elements);
            assert_eq!(hasher.hash_one(list) == hasher.hash_one(other), list == other);
        }
    }
}

#[test]
fn a_compaction_panics_until_the_last_effect_of_any_kind_is_polled() {
    let founding = MembershipChange::found([NodeId(1), NodeId(2)]);
    let mut raft =
        Raft::new(Restored::founder(NodeId(1), founding, 0, Options::default())).unwrap();
    let compacts = |mut raft: Raft| {
        let event = RaftEvent::Compact { snapshot: LogIndex::ZERO, through: LogIndex::ZERO };
        catch_unwind(move || raft.handle(event)).is_ok()
    };
    let refused = RaftEvent::Propose { sizes: 1.into() };
    // The last effects are entries to apply, a notice, a timer and a message.
    let timers = [TimerKind::Election, TimerKind::Jitter].map(RaftEvent::Timer);
    for event in [refused.clone(), refused.clone()].into_iter().chain(timers) {
        raft.handle(refused.clone());
        raft.handle(event);
        while raft.clone().poll().is_some() {
            assert!(!compacts(raft.clone()));
            raft.poll();
        }
        assert!(compacts(raft.clone()));
    }
}
