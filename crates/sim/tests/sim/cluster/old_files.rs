//! Members that start from old copies of their disks, from empty ones, or from an earlier release's.

use quorate_sim::schedule::{Release, Rollback, Upgrade};

use super::*;

fn rolled_back(empty: bool) -> Outcome {
    let mut schedule = quiet();
    schedule.aftermath.rollback = Some(Rollback {
        copied_at: Nanos::from_millis(800),
        empty,
        first: NodeId(0),
        victims: 1,
        laggards: 1,
        down_for: Nanos::from_secs(1),
    });
    lived(schedule)
}

#[test]
fn an_old_copy_and_a_laggard_wait_for_the_peer_that_knows_more() {
    let outcome = rolled_back(false);
    assert_eq!(outcome.failure, None);
    assert_eq!(outcome.marks["started-from-old-copy"], 1);
    assert!(!outcome.counters.faults().contains_key("halt"));
}

#[test]
fn a_member_with_an_empty_disk_stops_and_the_others_serve() {
    let outcome = rolled_back(true);
    assert_eq!(outcome.failure, None);
    assert_eq!(outcome.marks["started-from-empty-disk"], 1);
    assert!(outcome.counters.faults()["halt"] > 0);
}

#[test]
fn a_member_restarts_once_from_the_files_of_each_earlier_release() {
    for from in [Release::V0_6, Release::V0_7] {
        let mut schedule = quiet();
        schedule.cluster.snapshots = SnapshotPlan { every: 5, keep: 0 };
        let crash = Fault::Crash { node: NodeId(1), down_for: Nanos::from_millis(50) };
        schedule.faults = vec![at(1_000, crash.clone()), at(1_500, crash)];
        schedule.upgrades = vec![Upgrade { node: NodeId(1), after: Nanos::from_millis(1), from }];
        let outcome = lived(schedule);
        assert_eq!(outcome.failure, None);
        assert_eq!(outcome.marks["started-from-earlier-release"], 1);
        assert_eq!(outcome.marks["snapshot-recovered"], 2);
    }
}
