//! Tests of raft-rs in the simulator.

use quorate_sim::engine::campaign::subject::Shrink as _;

use super::*;

#[test]
fn raft_rs_keeps_its_promises_and_a_seed_always_gives_the_same_run() {
    let (report, found) = campaign::find_failure(RaftRs(None), Seed(1), 60, None);
    assert_eq!(found.map(|found| found.heading()), None);
    assert!(!report.proves_nothing() && report.total().compared > 0, "{}", report.summary());
}

#[test]
fn each_mistake_is_found_and_made_smaller() {
    for mistake in Mistake::value_variants() {
        let found = campaign::find_failure(RaftRs(Some(*mistake)), Seed(1), 200, None).1;
        let Found { schedule, failure } =
            found.unwrap_or_else(|| panic!("{mistake:?} is not found"));
        let shrunk = campaign::shrink_schedule(&*schedule, &failure, RaftRs(None).limits().shrink);
        let mut least = shrunk.expect("it can be run").schedule;
        assert!(least.operations.len() < 10, "{mistake:?}: {:?}", least.operations);
        assert!(
            least.faults().len() < schedule.faults().len(),
            "{mistake:?}: {:?}",
            least.faults()
        );
        Arc::make_mut(&mut least).mistake = None;
        let without = least.run(RunFor::Verdict).expect("it can be run").failure;
        assert_eq!(without, None, "{mistake:?} alone leads to it");
    }
}
