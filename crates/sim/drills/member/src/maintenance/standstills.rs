//! A follower catches up by a snapshot, and a part of its disk hangs at any step of that. It then wins
//! an election if it can. Whatever it was doing, the others soon have a leader that serves them.

use quorate_drill_kit::verdict::require;
use quorate_drill_kit::{Checked, Drill};
use quorate_member::Timer;

use crate::harness::{Cluster, SECOND, compact, put};

/// The member whose disk hangs.
const LAGGARD: usize = 1;
/// The election timeouts after which a leader without progress hands over, and as many again for its
/// successors to try.
const MAX_TIMEOUTS: u64 = 2 * 8;
const MAX_STEPS: u32 = 1_000;

#[derive(Clone, Copy, Debug)]
enum Part {
    StoreQueue,
    Reads,
}

pub(super) fn run(drill: &mut Drill) -> Checked {
    let mut cluster = fall_behind(drill);
    // Each stage of the catching up is as likely as the others, however few steps it has.
    let stage = drill.within(0..=3);
    for _ in 0..MAX_STEPS {
        if stage_of(&cluster) >= stage && drill.one_in(2) {
            break;
        }
        take_step(&mut cluster);
    }
    let part = drill.pick(&[Part::StoreQueue, Part::Reads]);
    cluster.note(drill, || format!("at stage {stage}, {part:?} of n{LAGGARD} hangs"));
    match part {
        Part::StoreQueue => cluster.hang_store(LAGGARD),
        Part::Reads => cluster.hang_reads(LAGGARD),
    }
    // The store goes on with whatever it has begun.
    cluster.nodes[LAGGARD].held_timers.clear();
    cluster.fire(LAGGARD, Timer::Upkeep);
    cluster.advance(SECOND);
    cluster.nodes[0].is_isolated = true;
    cluster.campaign(LAGGARD);
    cluster.nodes[0].is_isolated = false;
    if cluster.leader() == Some(LAGGARD) {
        drill.mark("maintenance-drill:laggard-leads");
        cluster.note(drill, || format!("n{LAGGARD} is elected"));
    }
    for _ in 0..MAX_TIMEOUTS {
        cluster.request(2, put("probe", "value"));
        cluster.advance(cluster.nodes[0].config.election_timeout_ns);
        cluster.records.clear();
    }
    drill.set_time(cluster.now);
    let is_written = (0..2).any(|_| cluster.call(2, put("probe", "last")).is_ok());
    require(is_written, "no-service", || "two sound members of three take no write".to_owned())?;
    let is_served = cluster.advance_until(4 * SECOND, &|cluster| {
        let is_current = |node| cluster.member(node).applied() >= cluster.member(2).applied();
        cluster.leader().is_some_and(is_current)
    });
    require(is_served, "leader-stands-still", || {
        "a leader that applies nothing stays, though the others are sound".to_owned()
    })
}

/// The laggard has a compaction to finish, and needs a snapshot of several segments.
fn fall_behind(drill: &mut Drill) -> Cluster {
    let flush_bytes = drill.pick(&[64, 1 << 20]);
    let mut cluster = Cluster::with_leader(3, &|config| {
        config.snapshot_every = 6;
        config.snapshot_keep = 0;
        config.store.segment_bytes = 512;
        config.store.flush_bytes = flush_bytes;
        config.upkeep_bytes = 128;
    });
    cluster.intervals.upkeep = SECOND / 2;
    cluster.with_member(LAGGARD, |member, _| member.set_step_limit(1));
    let write = |cluster: &mut Cluster, count| {
        for number in 0..count {
            cluster.request(0, put(format!("key{}", number % 4), vec![b'v'; 100]));
            cluster.settle();
        }
    };
    write(&mut cluster, drill.within(1..=12));
    cluster.settle_work();
    if !drill.one_in(3) {
        cluster.request(0, compact(cluster.member(0).store().revision()));
        cluster.settle();
    }
    cluster.nodes[LAGGARD].is_isolated = true;
    write(&mut cluster, drill.within(13..=20));
    cluster.nodes[LAGGARD].is_isolated = false;
    cluster.nodes[LAGGARD].held_timers.push(Timer::Compaction);
    cluster
}

/// How far the laggard has come: it fetches the snapshot, loads it, and has it.
fn stage_of(cluster: &Cluster) -> u64 {
    let member = cluster.member(LAGGARD);
    match member.is_receiving_snapshot() {
        true if member.view().snapshot.index > member.applied() => 2,
        true => 1,
        false if member.applied() == cluster.member(0).applied() => 3,
        false => 0,
    }
}

/// The laggard's long work goes on only when it has nothing else to do.
fn take_step(cluster: &mut Cluster) {
    if cluster.step() {
        return;
    }
    match stage_of(cluster) > 0 && cluster.member(LAGGARD).has_pending_work() {
        true => cluster.fire(LAGGARD, Timer::Compaction),
        false => _ = cluster.fire_next_timer(cluster.now + SECOND),
    }
}
