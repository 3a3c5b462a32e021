//! Faults that end when a member is in certain states, and what lasts from then on.

use quorate_sim::engine::campaign::{ShrinkLimits, shrink_schedule};
use quorate_sim::schedule::{Aim, DiskPart, HungDisk, LastCopy, Outsider};
use serde_json::Value as Json;

use super::*;

const RETURN_MS: u64 = 900;

/// A run in which n2 needs a snapshot, and the faults end while it fetches that.
fn aimed_at_a_transfer() -> Schedule {
    let mut schedule = quiet();
    schedule.floors = Floors::default();
    schedule.cluster.snapshots = SnapshotPlan { every: 5, keep: 0 };
    let crash = |node, ms| Fault::Crash { node: NodeId(node), down_for: Nanos::from_millis(ms) };
    schedule.faults = vec![at(400, crash(2, RETURN_MS - 400)), at(1_900, crash(0, 10))];
    let states = vec!["snapshot-fetching".to_owned()];
    schedule.aftermath.aim = Some(Aim { states, ..Aim::default() });
    for operation in schedule.clients.iter_mut().flat_map(|client| &mut client.operations) {
        operation.member.0 %= 2;
    }
    schedule
}

fn hung(part: DiskPart) -> Option<HungDisk> {
    Some(HungDisk { prefers_leader: true, node: NodeId(0), part })
}

fn passed(schedule: Schedule) -> Outcome {
    let outcome = lived(schedule);
    assert_eq!(outcome.failure, None);
    outcome
}

/// The history's first fault of a kind, and its time in milliseconds.
fn first(outcome: &Outcome, kind: &str) -> (u64, Json) {
    let found = outcome.history.events().iter().find_map(|event| match &event.kind {
        EventKind::Fault(fault) if fault["kind"] == kind => Some((event.time.0, fault.clone())),
        _ => None,
    });
    let (time, fault) = found.unwrap_or_else(|| panic!("there is no {kind}"));
    (time / 1_000_000, fault)
}

#[test]
fn a_disk_hangs_from_the_aimed_step_on_for_longer_than_a_leader_may_stand_still() {
    let mut schedule = aimed_at_a_transfer();
    schedule.aftermath.hung_disk = hung(DiskPart::BothQueues);
    let earliest_end = schedule.phases.heal_at + schedule.cluster.election_timeout * 8;
    let outcome = passed(schedule);
    let (met_at, _) = first(&outcome, "aim");
    let (hangs_at, hang) = first(&outcome, "disk_hangs");
    assert!((RETURN_MS..1_900).contains(&met_at), "{met_at}");
    assert_eq!((hangs_at, hang["node"].as_u64()), (met_at, Some(2)));
    assert_eq!(outcome.took_effect, [true, false], "the later fault does not strike");
    assert!(Nanos::from_millis(first(&outcome, "disk_resumes").0) >= earliest_end);
}

#[test]
fn without_a_hung_disk_the_aimed_member_is_the_absent_one() {
    let mut schedule = aimed_at_a_transfer();
    schedule.phases.absent = vec![NodeId(0)];
    let outcome = passed(schedule.clone());
    let (healed_at, heal) = first(&outcome, "heal");
    assert_eq!((healed_at, heal["without"][0].as_u64()), (first(&outcome, "aim").0, Some(2)));
    assert_eq!(outcome.marks["live-without-some"], 1);

    let cut = vec![(NodeId(0), NodeId(2)), (NodeId(1), NodeId(2))];
    schedule.aftermath.outsiders = vec![Outsider { node: NodeId(2), cut }];
    let outcome = passed(schedule);
    assert_eq!(first(&outcome, "links_cut").0, first(&outcome, "aim").0);
    assert_eq!(outcome.marks["live-beside-outsiders"], 1);
}

#[test]
fn a_follower_whose_log_still_works_is_made_the_leader() {
    let elections = |part| {
        let mut schedule = quiet();
        schedule.aftermath.hung_disk = hung(part);
        let states = vec!["log-writing".to_owned()];
        schedule.aftermath.aim = Some(Aim { states, after: Nanos::from_secs(1), ..Aim::default() });
        schedule.floors = Floors::default();
        passed(schedule).elections
    };
    assert_eq!([DiskPart::BothQueues, DiskPart::Reads].map(elections), [1, 2]);
}

#[test]
fn the_batch_that_is_under_way_hangs_too() {
    let mut schedule = quiet();
    schedule.floors = Floors::default();
    schedule.cluster.snapshots = SnapshotPlan { every: 5, keep: 0 };
    schedule.aftermath.hung_disk = hung(DiskPart::StoreQueue);
    let states = vec!["snapshot-writing".to_owned(), "store-writing".to_owned()];
    schedule.aftermath.aim = Some(Aim { at_leader: true, states, ..Aim::default() });
    let schedule = Arc::new(schedule);
    let outcome = run(&schedule, RunOptions { trace: true }).expect("it runs");
    assert_eq!(outcome.failure, None);
    let (node, resumes_at) = (&first(&outcome, "aim").1["node"], first(&outcome, "disk_resumes").0);
    let is_hung = |line: &&Json| line["time"].as_u64() < Some(resumes_at * 1_000_000);
    let steps = outcome.trace.iter().filter(is_hung).filter(|line| line["node"] == *node);
    let newest = steps.filter_map(|line| line["state"]["snapshot"].as_u64()).max();
    assert!(newest.is_some_and(|index| index < 5), "its first snapshot is durable: {newest:?}");
}

#[test]
fn an_aim_is_not_met_by_a_member_that_the_others_need() {
    let mut schedule = aimed_at_a_transfer();
    schedule.aftermath.hung_disk = hung(DiskPart::BothQueues);
    operate(&mut schedule, &["1800000us remove n1"]);
    assert!(!passed(schedule).marks.contains_key("aim-met"));
}

#[test]
fn a_run_that_never_meets_its_aim_ends_as_usual() {
    let mut schedule = quiet();
    schedule.aftermath.hung_disk = hung(DiskPart::BothQueues);
    schedule.aftermath.aim = Some(Aim { states: vec!["joint".to_owned()], ..Aim::default() });
    assert_eq!(first(&passed(schedule), "disk_hangs").0, 2_000);
}

#[test]
fn a_record_is_repaired_from_its_last_copy() {
    let mut schedule = quiet();
    schedule.phases.quiet = true;
    schedule.cluster.snapshots = SnapshotPlan { every: 5, keep: 0 };
    schedule.aftermath.unlimited_damage = true;
    schedule.aftermath.aim = Some(Aim {
        states: vec!["log-writing".to_owned()],
        after: Nanos::from_secs(1),
        last_copy: Some(LastCopy { keeper: NodeId(1), age: 15 }),
        ..Aim::default()
    });
    let outcome = passed(schedule.clone());
    assert_eq!((outcome.marks["last-copy-left"], outcome.marks["store-repaired"]), (1, 2));

    schedule.aftermath.unlimited_damage = false;
    assert_eq!(passed(schedule).marks["store-repaired"], 1, "a quorum is spared");
}

#[test]
fn shrinking_names_the_states_in_which_the_aim_was_met() {
    let mut schedule = quiet();
    schedule.aftermath.hung_disk = hung(DiskPart::BothQueues);
    schedule.aftermath.aim = Some(Aim { skips: 3, ..Aim::default() });
    schedule.phases.event_budget = 500;
    let failure = lived(schedule.clone()).failure.expect("the budget is too small");
    let limits = ShrinkLimits { reruns: 3, ..ShrinkLimits::default() };
    let shrunk = shrink_schedule(&schedule, &failure, limits).expect("it fails again").schedule;
    let aim = shrunk.aftermath.aim.as_ref().expect("no run was left to remove it");
    assert!(aim.skips == 0 && !aim.states.is_empty(), "{aim:?}");
}

#[test]
fn a_report_lists_no_fault_that_comes_after_the_aim() {
    use quorate_sim::engine::campaign::subject::Describe as _;
    let lines = aimed_at_a_transfer().describe().join("\n");
    assert!(lines.contains("crash n2") && !lines.contains("crash n0"), "{lines}");
}
