//! Tests that shrinking keeps the failure and removes the rest.

use std::sync::Arc;

use quorate_sim::cluster::{self, Outcome, RunOptions};
use quorate_sim::engine::campaign::{ShrinkLimits, shrink_schedule};
use quorate_sim::engine::{Fault, Nanos, NodeId, Noise, ScheduledFault, WorldTime};
use quorate_sim::scenario::Scenario;
use quorate_sim::schedule::Schedule;
use quorate_sim::{Seed, generate};

fn run(schedule: &Schedule) -> Outcome {
    cluster::run(&Arc::new(schedule.clone()), RunOptions::default()).expect("it describes a world")
}

/// A schedule of several faults that needs too many steps because of one of them.
fn storm() -> (Schedule, ScheduledFault) {
    let smoke = Scenario::find("smoke").expect("it is shipped");
    let mut schedule = generate(&smoke, Seed(4));
    let node = NodeId(0);
    let lasts = Nanos::from_millis(100);
    let harmless = |at| ScheduledFault {
        at: WorldTime::from_millis(at),
        on: None,
        fault: Fault::Pause { node, lasts },
    };
    schedule.faults = vec![harmless(500), harmless(1_500), harmless(2_500), harmless(3_500)];
    let quiet = run(&schedule).events;
    let noise = Noise { duplicate_ppm: 1_000_000, ..Noise::default() };
    let fault = ScheduledFault {
        at: WorldTime::from_millis(100),
        on: None,
        fault: Fault::Noise { noise, lasts: Nanos::from_secs(3) },
    };
    schedule.faults.insert(0, fault.clone());
    let loud = run(&schedule).events;
    assert!(loud > quiet + quiet / 10, "{loud} steps against {quiet}");
    schedule.phases.event_budget = (loud + quiet) / 2;
    (schedule, fault)
}

#[test]
fn the_fault_that_matters_stays_and_the_others_go() {
    let (schedule, fault) = storm();
    let failure = run(&schedule).failure.expect("the budget is too small");
    assert_eq!(failure.violation, "EventBudget");
    let limits = ShrinkLimits { reruns: 100, ..ShrinkLimits::default() };
    let shrunk = shrink_schedule(&schedule, &failure, limits).expect("it fails again");
    assert!(shrunk.reruns <= 100);
    let kinds: Vec<&str> = shrunk.schedule.faults.iter().map(|fault| fault.fault.kind()).collect();
    assert_eq!(kinds, ["noise"]);
    assert_eq!(shrunk.schedule.faults[0].at, fault.at);
    assert_eq!(shrunk.failure.violation, "EventBudget");
    assert_eq!(shrunk.outcome.failure.as_ref(), Some(&shrunk.failure));
    assert!(!shrunk.outcome.trace.is_empty());
}

#[test]
fn a_schedule_that_passes_is_not_shrunk() {
    let (mut schedule, _) = storm();
    let failure = run(&schedule).failure.expect("the budget is too small");
    schedule.phases.event_budget *= 2;
    let shrunk = shrink_schedule(&schedule, &failure, ShrinkLimits::default()).expect("it runs");
    assert!(shrunk.failure.is_nondeterminism(), "{}", shrunk.failure);
}

#[test]
fn the_shrinker_begins_no_rerun_beyond_its_limit() {
    let (schedule, _) = storm();
    let failure = run(&schedule).failure.expect("the budget is too small");
    let limits = ShrinkLimits { reruns: 3, ..ShrinkLimits::default() };
    assert_eq!(shrink_schedule(&schedule, &failure, limits).expect("it fails again").reruns, 3);
}
