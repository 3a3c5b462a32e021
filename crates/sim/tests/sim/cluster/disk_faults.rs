//! Tests members whose disks fail.

use super::*;
use quorate_sim::engine::{Count, FileKind};

#[test]
fn members_whose_disks_fail_are_started_again_and_lose_nothing() {
    let node = |node| NodeId(node);
    let mut faults = Vec::new();
    for round in 0..4 {
        for member in 0..3 {
            let begin = 300 + 400 * round + 100 * u64::from(member);
            faults.push(at(begin, Fault::WriteError { node: node(member) }));
            faults.push(at(begin + 150, Fault::SyncError { node: node(member) }));
        }
    }
    let outcome = lived(Schedule { faults, ..quiet() });
    assert_eq!(outcome.failure, None);
    assert_eq!(outcome.refusals, BTreeMap::new());
    let count = |count| outcome.counters.get(count);
    assert!(count(Count::WriteError) >= 3, "{:?}", outcome.counters.faults());
    assert!(count(Count::SyncError) >= 6, "{:?}", outcome.counters.faults());
    // An error that strikes a start is met once more.
    let stopped = count(Count::Halt) + count(Count::StartFailed);
    assert_eq!(stopped, count(Count::WriteError) + count(Count::SyncError));
    assert_eq!(count(Count::Restart), stopped);
}

#[test]
fn a_cluster_whose_disks_are_all_full_resumes_when_there_is_space_again() {
    let full =
        |node| at(800, Fault::DiskFull { node: NodeId(node), lasts: Nanos::from_millis(700) });
    let outcome = lived(Schedule { faults: (0..3).map(full).collect(), ..quiet() });
    assert_eq!(outcome.failure, None);
    assert_eq!(outcome.counters.get(Count::DiskFull), 3);
    assert!(outcome.counters.get(Count::Halt) >= 3, "{:?}", outcome.counters.faults());
}

/// Runs three members. One member's files of this kind rot, and it is then restarted twice.
fn rotten(files: FileKind) -> Outcome {
    let rot = |millis| at(millis, Fault::BitRot { node: NodeId(1), files, bits: 2 });
    let crash = |node, millis| {
        at(millis, Fault::Crash { node: NodeId(node), down_for: Nanos::from_millis(100) })
    };
    let mut schedule = quiet();
    schedule.cluster.wal_segment_bytes = 4 << 10;
    schedule.cluster.snapshots = SnapshotPlan { every: 30, keep: 10 };
    schedule.faults = vec![rot(700), crash(1, 800), rot(1_200), crash(1, 1_210), crash(0, 1_700)];
    lived(schedule)
}

#[test]
fn rotten_snapshots_are_passed_over() {
    let outcome = rotten(FileKind::Snapshot);
    assert_eq!(outcome.failure, None);
    assert!(outcome.counters.get(Count::BitRot) >= 1, "{:?}", outcome.counters.faults());
}

#[test]
fn a_member_with_a_rotten_log_recovers() {
    let outcome = rotten(FileKind::Log);
    assert_eq!(outcome.failure, None);
    assert!(outcome.counters.get(Count::BitRot) >= 1, "{:?}", outcome.counters.faults());
    assert_eq!(outcome.refusals, BTreeMap::new());
}

#[test]
fn a_member_whose_last_batch_rots_while_it_is_down_recovers() {
    let mut schedule = quiet();
    let down =
        |millis| at(millis, Fault::Crash { node: NodeId(1), down_for: Nanos::from_millis(100) });
    let rot =
        |millis| at(millis, Fault::BitRot { node: NodeId(1), files: FileKind::LogEnd, bits: 3 });
    schedule.faults = vec![down(700), rot(750), down(1_400), rot(1_450)];
    let outcome = lived(schedule);
    assert_eq!(outcome.failure, None);
    assert_eq!(outcome.counters.get(Count::BitRot), 2, "{:?}", outcome.counters.faults());
    assert_eq!(outcome.refusals, BTreeMap::new());
    assert!(outcome.marks.contains_key("log-damage-met"), "{:?}", outcome.marks);
}

#[test]
fn a_bit_of_the_last_seal_that_flips_costs_a_member_nothing() {
    let mut schedule = quiet();
    let down =
        |millis| at(millis, Fault::Crash { node: NodeId(1), down_for: Nanos::from_millis(100) });
    let rot =
        |millis| at(millis, Fault::BitRot { node: NodeId(1), files: FileKind::LogSeal, bits: 1 });
    schedule.faults = vec![down(700), rot(750), down(1_400), rot(1_450)];
    let outcome = lived(schedule);
    assert_eq!(outcome.failure, None);
    assert_eq!(outcome.counters.get(Count::BitRot), 2, "{:?}", outcome.counters.faults());
    assert_eq!(outcome.refusals, BTreeMap::new());
    assert_eq!(outcome.marks.get("flipped-bit-set-right"), Some(&2), "{:?}", outcome.marks);
    assert!(!outcome.marks.contains_key("log-damage-met"), "{:?}", outcome.marks);
}

#[test]
fn a_member_whose_last_seal_is_lost_recovers() {
    let mut schedule = quiet();
    let down = Fault::Crash { node: NodeId(1), down_for: Nanos::from_millis(100) };
    let rot = |files| at(750, Fault::BitRot { node: NodeId(1), files, bits: 1 });
    schedule.faults = vec![at(700, down), rot(FileKind::LogEnd), rot(FileKind::LogSeal)];
    let outcome = lived(schedule);
    assert_eq!((outcome.failure, outcome.refusals), (None, BTreeMap::new()));
    assert!(outcome.marks.contains_key("lost-end-repaired"), "{:?}", outcome.marks);
}

#[test]
fn two_members_in_doubt_elect_the_third() {
    let mut schedule = quiet();
    let nodes = Vec::from_iter((0..3).map(NodeId));
    let rot = |node| Fault::BitRot { node: NodeId(node), files: FileKind::Log, bits: 8 };
    let power_loss = Fault::PowerLoss { nodes, down_for: Nanos::from_millis(100) };
    schedule.phases.quiet = true;
    schedule.phases.at_rest = vec![power_loss, rot(1), rot(2)];
    let outcome = lived(schedule);
    assert_eq!(outcome.failure, None);
    assert!(outcome.marks.contains_key("voted-in-doubt"), "{:?}", outcome.marks);
}

#[test]
fn misdirected_writes_between_log_store_and_snapshots_are_repaired() {
    for (files, into) in [
        (FileKind::Store, FileKind::Log),
        (FileKind::Store, FileKind::Snapshot),
        (FileKind::Snapshot, FileKind::Log),
        (FileKind::Snapshot, FileKind::Store),
    ] {
        let fault = Fault::MisdirectedWrite { node: NodeId(1), files, into: Some(into) };
        let crash = Fault::Crash { node: NodeId(1), down_for: Nanos::from_millis(100) };
        let mut schedule = quiet();
        schedule.cluster.wal_segment_bytes = 4 << 10;
        schedule.cluster.snapshots = SnapshotPlan { every: 30, keep: 10 };
        schedule.faults = vec![at(700, fault), at(1_300, crash)];
        let outcome = lived(schedule);
        assert_eq!(outcome.failure, None, "{files} into {into}");
        let struck = outcome.counters.get(Count::MisdirectedWrite);
        assert_eq!(struck, 1, "{files} into {into}: {:?}", outcome.counters.faults());
        assert_eq!(outcome.refusals, BTreeMap::new(), "{files} into {into}");
    }
}

#[test]
fn a_deadline_that_waits_for_a_slowed_batch_is_counted_as_an_exception() {
    for (factor, uses) in [(2, None), (20_000, Some(&1))] {
        let mut schedule = quiet();
        let slow = |node| Fault::SlowDisk { node, factor, lasts: Nanos::from_millis(200) };
        schedule.faults = (0..3).map(|node| at(1_700, slow(NodeId(node)))).collect();
        let outcome = lived(schedule);
        assert_eq!(outcome.failure, None);
        assert_eq!(outcome.marks.get("exception:SlowedDiskBatch"), uses, "{factor}");
    }
}

/// The runs of a few seeds, of which half set no limit to damage.
fn lived_by_seeds(schedule: &Schedule) -> Vec<Outcome> {
    let of_seed = |seed: u64| {
        let mut schedule = Schedule { noise_seed: Seed(seed / 2), ..schedule.clone() };
        schedule.aftermath.unlimited_damage = seed.is_multiple_of(2);
        lived(schedule)
    };
    let outcomes = Vec::from_iter((0..8).map(of_seed));
    outcomes.iter().for_each(|outcome| assert_eq!(outcome.failure, None));
    outcomes
}

#[test]
fn a_member_notices_a_write_of_its_log_that_went_elsewhere() {
    let node = NodeId(1);
    let faults = vec![
        at(700, Fault::Crash { node, down_for: Nanos::from_millis(100) }),
        at(750, Fault::MisdirectedWrite { node, files: FileKind::Log, into: None }),
    ];
    let outcomes = lived_by_seeds(&Schedule { faults, ..quiet() });
    let is_misdirected = |it: &&Outcome| it.counters.get(Count::MisdirectedWrite) == 1;
    let misdirected = Vec::from_iter(outcomes.iter().filter(is_misdirected));
    assert!(!misdirected.is_empty());
    assert!(misdirected.iter().all(|outcome| outcome.marks.contains_key("log-damage-met")));
}

#[test]
fn a_cluster_with_holes_in_all_logs_pieces_one_together_or_elects_nobody() {
    let nodes = Vec::from_iter((0..3).map(NodeId));
    let rot = |node: &NodeId| at(950, Fault::BitRot { node: *node, files: FileKind::Log, bits: 8 });
    // Rot may hit the witness instead, so each log gets several tries.
    let mut faults = Vec::from_iter(nodes.repeat(4).iter().map(rot));
    faults.insert(0, at(900, Fault::PowerLoss { nodes, down_for: Nanos::from_millis(100) }));
    let outcomes = lived_by_seeds(&Schedule { faults, ..quiet() });
    let (spared, lost): (Vec<_>, Vec<_>) =
        outcomes.iter().partition(|outcome| outcome.marks.get("log-damage-met") < Some(&3));
    assert!(!spared.is_empty() && !lost.is_empty());
    let is_beyond_repair = |it: &&Outcome| it.marks.contains_key("exception:BeyondRepair");
    assert!(!spared.iter().any(is_beyond_repair));
    for outcome in &lost {
        let is_repaired = outcome.marks.contains_key("log-pieced-together");
        assert_eq!(is_beyond_repair(outcome), !is_repaired);
        assert_eq!(outcome.operations.ok_after_heal > 0, is_repaired);
    }
}
