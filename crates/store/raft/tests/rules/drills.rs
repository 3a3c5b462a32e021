//! Random steps: the drills that `quorate sim components` runs too.

use std::collections::BTreeSet;

use quorate_drill_kit::Drill;
use quorate_raft_drills::COMPONENT;
use quorate_testing::{seed, size};

#[test]
fn every_order_of_events_keeps_the_promises_and_ends_in_progress() {
    COMPONENT.test(seed(), size(150, 5_000));
}

/// Drills that elect no leader and lose no entry would find no bug either.
#[test]
fn drills_reach_the_rare_states() {
    let mut missing = BTreeSet::from([
        "raft-drill:leader-resigns",
        "raft-drill:learner-stands",
        "raft-drill:loss-reported",
        "raft-drill:replaced-within-batch",
        "raft-drill:snapshot-installed",
    ]);
    let has_all = (0..300).any(|number| {
        let mut drill = Drill::new(1, number);
        COMPONENT.judge(&mut drill);
        missing.retain(|mark| !drill.marks().contains_key(mark));
        missing.is_empty()
    });
    assert!(has_all, "{missing:?}");
}
