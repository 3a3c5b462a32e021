//! Experiments with the largest request, the slowest reader, and many or long leases.

use quorate_drill_kit::verdict::{failed, require, same};
use quorate_drill_kit::{Checked, Drill};
use quorate_member::{Error, Request, Timer};
use quorate_mvcc::Error as StoreError;

use super::requests;
use crate::harness::{Cluster, SECOND, compact, grant, put};

/// How long reads may delay a compaction (`docs/operating/limits.md`).
const MAX_COMPACTION_DELAY: u64 = 300 * SECOND;

/// The largest put that a member takes fills the configured limit.
pub(super) fn request_size(drill: &mut Drill) -> Checked {
    let limit = drill.magnitude(256..=4 << 20) as usize;
    let node = drill.pick(&[0, 1]);
    let mut cluster = Cluster::with_leader(2, &|config| config.max_request_bytes = limit);
    cluster
        .note(drill, || format!("n{node} gets ever smaller puts, from its limit of {limit} bytes"));
    let index = cluster.member(0).applied().next();
    let value = bytes::Bytes::from(vec![b'.'; limit]);
    let mut answers =
        (0..limit).rev().map(|size| cluster.call(node, put("k", value.slice(..size))));
    answers.find(|it| *it != Err(Error::TooLarge)).transpose().map_err(failed)?;
    let largest = cluster.member(0).entry(index).map_or(0, |entry| entry.payload.len());
    // One more byte may also lengthen the two lengths that are encoded before it.
    require((limit - 2..=limit).contains(&largest), "request-size", || {
        format!("the largest request has {largest} bytes, with a limit of {limit}")
    })
}

/// A slow reader delays a compaction for five minutes, however many follow that one.
pub(super) fn slow_readers(drill: &mut Drill) -> Checked {
    let mut cluster = Cluster::with_leader(1, &|_| {});
    cluster.with_member(0, |member, _| member.set_step_limit(1));
    // Periodic tasks need not run between the end of one delay and the start of the next.
    cluster.nodes[0].held_timers = vec![Timer::Upkeep];
    while drill.next_step(4) {
        cluster.call(0, put("ka", "old")).map_err(failed)?;
        let token = cluster.request(0, Request::Range(requests::list()));
        let taken = cluster.with_member(0, |member, _| member.take_scan(token));
        let (_, mut scan) = taken.expect("a driver can take a read that exceeds a step");
        let excess = drill.magnitude(SECOND..=1 << 56);
        let delay = drill.pick(&[
            MAX_COMPACTION_DELAY - SECOND,
            MAX_COMPACTION_DELAY + SECOND,
            MAX_COMPACTION_DELAY + excess,
        ]);
        let compactions = drill.within(1..=3);
        cluster.note(drill, || {
            format!("a reader waits {} s, through {compactions} compactions", delay / SECOND)
        });
        for _ in 0..compactions {
            let revision = cluster.call(0, put("ka", "new")).map_err(failed)?.body.revision();
            cluster.call(0, compact(revision)).map_err(failed)?;
            cluster.jump(0);
            cluster.jump(delay / compactions);
        }
        finish_compaction(&mut cluster);
        cluster.note(drill, || "the reader goes on".to_owned());
        let read = cluster
            .with_member(0, |member, disk| member.continue_scan(&mut scan, &mut Vec::new(), disk));
        let expected =
            if delay < MAX_COMPACTION_DELAY { Ok(true) } else { Err(StoreError::Compacted.into()) };
        same("slow-reader", read, expected)?;
        drop(scan);
        finish_compaction(&mut cluster);
    }
    Ok(())
}

fn finish_compaction(cluster: &mut Cluster) {
    cluster.with_member(0, |member, _| member.hasten_compactions());
    cluster.advance(SECOND / 2);
}

/// Hundreds of leases of up to an hour end on time, also if their member restarts meanwhile.
pub(super) fn many_leases(drill: &mut Drill) -> Checked {
    let count = drill.magnitude(1..=1_100);
    let ttl = drill.magnitude(2..=4_400);
    let interval = (ttl / drill.pick(&[3, 12])).max(1);
    let batch = drill.magnitude(count.div_ceil(4)..=1 << 20) as usize;
    let mut cluster = Cluster::with_leader(1, &|config| {
        config.clock_drift_ppm = 0;
        config.lease_checkpoint_ns = interval * SECOND;
        config.leases_a_step = batch;
        config.max_ending_leases = 300;
    });
    cluster.note(drill, || format!("clients get {count} leases of {ttl} s"));
    for _ in 0..count {
        cluster.request(0, grant(None, ttl));
    }
    let restart_at = drill.below(2 * ttl);
    // A new leader adds up to two intervals of checkpoints, and takes some seconds to see all leases.
    let max_delay = if restart_at < ttl { 2 * interval + 12 } else { 3 };
    let live = |cluster: &Cluster| cluster.member(0).store().leases().len() as u64;
    for second in 0..ttl + max_delay {
        cluster.settle_work();
        drill.set_time(cluster.now);
        require(second >= ttl || live(&cluster) == count, "early-expiry", || {
            format!("a lease of {ttl} s is gone after {second} s")
        })?;
        if second == restart_at && second < ttl {
            cluster.note(drill, || "the member restarts".to_owned());
            cluster.restart(0);
        }
        cluster.with_member(0, |member, _| member.set_scrub_interval(None));
        (0..2).for_each(|_| cluster.jump(SECOND / 2));
        cluster.records.clear();
    }
    require(live(&cluster) == 0, "late-expiry", || {
        format!("a lease outlives its TTL by {max_delay} s")
    })
}
