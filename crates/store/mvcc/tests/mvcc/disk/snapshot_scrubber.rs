//! The scrubber of the files that only snapshots need.

use quorate_mvcc::SnapshotScrubber;

use super::support::{aged, empty};

#[test]
fn snapshots_that_change_in_the_middle_of_a_file_are_no_damage() {
    let mut machine = aged(1, 60);
    let mut manifest = machine.checkpoint();
    // This store uses none of the segments.
    manifest.segments.remove(0);
    let store = empty().store;
    let mut later = manifest.clone();
    later.segments.remove(0);
    let mut scrubber = SnapshotScrubber::default();
    for snapshot in [&manifest, &later].repeat(20).into_iter().chain([&later; 200]) {
        assert!(!scrubber.step(&store, &[snapshot], &machine.disk, 100), "{scrubber:?}");
    }
    assert!(scrubber.rounds() > 0);
}
