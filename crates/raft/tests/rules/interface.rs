//! The parts of the interface that no correct driver exercises.

use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};
use std::panic::catch_unwind;

use quorate_raft::{
    Event, List, LogIndex, MembershipChange, NodeId, Options, Progress, ProgressState, Raft,
    Restored, TimerKind, Window,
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
#[expect(deprecated, reason = "released names keep working")]
fn the_old_names_of_a_followers_progress_still_work() {
    let mut progress = Progress::new(NodeId(2), LogIndex(9));
    progress.accepted(LogIndex(7), LogIndex::ZERO);
    progress.lost(LogIndex(3), LogIndex(8));
    assert_eq!((progress.matched, progress.next), (LogIndex(3), LogIndex(4)));
    progress.sent(1, 1);
    progress.heard(Window { messages: 1, bytes: 1 });
    assert_eq!(progress.state, ProgressState::Probe { waiting: false });
}

#[test]
fn a_compaction_panics_until_the_last_effect_of_any_kind_is_polled() {
    let founding = MembershipChange::found([NodeId(1), NodeId(2)]);
    let mut raft =
        Raft::new(Restored::founder(NodeId(1), founding, 0, Options::default())).unwrap();
    let compacts = |mut raft: Raft| {
        let event = Event::Compact { snapshot: LogIndex::ZERO, through: LogIndex::ZERO };
        catch_unwind(move || raft.handle(event)).is_ok()
    };
    let refused = Event::Propose { sizes: 1.into() };
    // The last effects are entries to apply, a notice, a timer and a message.
    let timers = [TimerKind::Election, TimerKind::Jitter].map(Event::Timer);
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
