//! Drills of what members do unasked, and of the hashes that clients share with that work.
//!
//! In a cluster's run, a duty that comes late or too often looks like the effect of a fault. Here
//! only the drill delays anything, so each duty has an earliest and a latest moment.

mod auto_compaction;
mod comparisons;
mod damaged_history;
mod disk_stalls;
mod eager_merges;
mod hashes;
mod quota;
mod standstills;

use quorate_drill_kit::{Checked, Component, Drill};

pub(super) const COMPONENT: Component = Component {
    name: "maintenance",
    invariant: "MaintenanceOnTime",
    statement: "a member raises alarms, compacts, hashes, compares stores and hands over from a \
        stalled disk when that is due, and at no other time",
    run,
};

fn run(drill: &mut Drill) -> Checked {
    // Duties with more cases get more drills.
    match drill.within(0..=19) {
        0 => eager_merges::run(drill),
        1 => damaged_history::run(drill),
        2 | 3 => auto_compaction::run(drill),
        4..=6 => comparisons::run(drill),
        7..=9 => disk_stalls::run(drill),
        10..=12 => hashes::run(drill),
        13..=15 => quota::run(drill),
        _ => standstills::run(drill),
    }
}
