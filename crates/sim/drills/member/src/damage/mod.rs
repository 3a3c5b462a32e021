//! Drills of recovery, repair, snapshot transfer and background work.
//!
//! A drill is a few `episodes`, mostly at the same member. Each strikes a cluster that is at rest, so
//! it can bound what has to follow, and ends when the cluster is [at rest](rest) again.

mod counted_reads;
mod disturbances;
mod episodes;
mod files;
mod messages;
mod monitored_cluster;
pub(crate) mod old_age;
mod rest;
mod transfer_cost;

use quorate_drill_kit::{Checked, Component, Drill};

use self::episodes::{background_pace, first_start, restart, rot, transfer};
use self::monitored_cluster::MonitoredCluster;
use crate::harness::MAX_JUMP;

/// What a member does with its own disk alone.
pub(super) const RECOVERY: Component = Component {
    name: "recovery",
    invariant: "RecoversLocally",
    statement: "a member starts from the best that its disk still has, repairs what it can by \
        itself, and does its background work at the pace that is asked for",
    run: run_recovery,
};

/// What a member needs its peers for.
pub(super) const REPAIR: Component = Component {
    name: "repair",
    invariant: "RepairsFromPeers",
    statement: "a member gets what it lacks from its peers in time, and at little more than the \
        necessary cost",
    run: run_repair,
};

type Episode = fn(&mut MonitoredCluster<'_>) -> Checked;

fn run_recovery(drill: &mut Drill) -> Checked {
    let size = drill.pick(&[1, 1, 2]);
    let episodes: [(u64, Episode); 7] = [
        (6, restart::from_damaged_copies),
        (1, first_start::with_failure_and_odd_entries),
        (3, rot::of_replaceable_file),
        (if size == 1 { 3 } else { 0 }, rot::of_records_without_peers),
        (if size == 1 { 1 } else { 0 }, rot::of_whole_segment),
        (3, background_pace::of_compaction),
        (1, background_pace::of_scrubbing),
    ];
    run(drill, size, 3, &episodes)
}

fn run_repair(drill: &mut Drill) -> Checked {
    let episodes: [(u64, Episode); 7] = [
        (4, rot::of_records),
        (1, rot::of_replaceable_file),
        (1, rot::of_whole_segment),
        (1, rot::misread),
        (5, transfer::to_lagging_follower),
        (5, transfer::to_blocked_member),
        (1, transfer::from_blocked_leader),
    ];
    let count = drill.pick(&[1, 1, 2]);
    run(drill, 3, count, &episodes)
}

fn run(drill: &mut Drill, size: usize, count: u32, episodes: &[(u64, Episode)]) -> Checked {
    let mut run = MonitoredCluster::new(drill, size);
    // A member without peers may have to halt for good.
    while run.cluster.leader().is_some() && run.drill.next_step(count) {
        if run.sometimes(4, "the clock jumps ahead") {
            run.cluster.now += run.drill.magnitude(1..=MAX_JUMP);
            rest::reach(&mut run)?;
        }
        background_pace::of_snapshots(&mut run)?;
        if run.sometimes(4, "a client compacts") {
            run.compact()?;
            rest::reach(&mut run)?;
        }
        run.sent.clear();
        let episode = run.drill.weighted(episodes);
        episode(&mut run)?;
        run.drill.observe((run.cluster.now, run.sent.len()));
    }
    Ok(())
}
