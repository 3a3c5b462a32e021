//! A program that calls the released traits on our own types, with glob imports.
#![expect(deprecated, reason = "these are their tests")]

use std::sync::Arc;

use quorate_sim::Seed;
use quorate_sim::engine::campaign::*;
use quorate_sim::scenario::Scenario;

fn first_schedule<S: Schedule>(subject: &dyn Subject<Schedule = S>) -> S {
    subject.schedule(Seed(5))
}

#[test]
fn the_released_functions_shrink_a_scenario_as_their_successors_do() {
    let mut schedule = first_schedule(&Scenario::find("smoke").unwrap());
    schedule.phases.event_budget = 1_000;
    let schedule = Arc::new(schedule);
    let failure = schedule.run(RunOptions::default()).unwrap().failure.unwrap();
    assert_eq!(schedule.rerun().unwrap().failure.as_ref(), Some(&failure));

    let limits = ShrinkLimits { reruns: 30, ..ShrinkLimits::default() };
    let old = try_shrink(&*schedule, &failure, limits).unwrap();
    let new = shrink_schedule(&*schedule, &failure, limits).unwrap();
    assert_ne!(old.schedule.size(), schedule.size());
    assert_eq!(old.schedule, new.schedule);
    assert_eq!(old.reruns, new.reruns);
}
