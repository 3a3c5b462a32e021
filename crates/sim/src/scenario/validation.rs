//! Checks that a scenario's values fit together, so that every schedule drawn from it can be run.

use super::spec::Spec;
use super::{auth, locks, membership, watches};
use crate::engine::Nanos;
use crate::engine::document::{Misfit, misfit, mismatch};
use crate::schedule::{MIN_TIMEOUT, WAL_SEGMENT_BYTES};

const MAX_MEMBERS: u32 = 9;
const MAX_CLIENTS: u32 = 64;
const MAX_KEYS: u32 = 1_000;
/// Each client has ten thousand numbers for its values, one per operation.
const MAX_OPERATIONS: u32 = 9_999;
const MAX_DURATION: Nanos = Nanos::from_secs(3_600);
/// The longest TTL of a lease, in seconds.
pub(super) const MAX_TTL: u32 = 600;

pub(crate) fn check(spec: &Spec) -> Result<(), Misfit> {
    check_cluster(spec)?;
    check_times(spec)?;
    check_workload(spec)?;
    check_floors(spec)?;
    membership::check(spec)?;
    auth::check(spec)?;
    watches::check(spec)?;
    locks::check(spec)?;
    spec.nemesis().check()?;
    check_links(spec)
}

fn check_cluster(spec: &Spec) -> Result<(), Misfit> {
    let cluster = &spec.cluster;
    for &members in cluster.members.all() {
        if members == 0 || members > MAX_MEMBERS {
            return misfit(
                "cluster.members",
                format!("a cluster of {members} members is not possible"),
                format!("give 1 to {MAX_MEMBERS}"),
            );
        }
    }
    let clients = cluster.clients;
    if clients.least == 0 || clients.most > MAX_CLIENTS {
        return misfit(
            "cluster.clients",
            "without clients nothing is tested, and with too many the history is never judged",
            format!("give 1 to {MAX_CLIENTS}"),
        );
    }
    if let Some(holders) = &spec.holders {
        if holders.clients.most > MAX_CLIENTS {
            return misfit(
                "holders.clients",
                "with too many clients the history is never judged",
                format!("give at most {MAX_CLIENTS}"),
            );
        }
        if holders.ttl.least == 0 || holders.ttl.most > MAX_TTL {
            return misfit(
                "holders.ttl",
                "no run sees the end of such a lease",
                format!("give 1 to {MAX_TTL} seconds"),
            );
        }
    }
    if cluster.heartbeat < MIN_TIMEOUT {
        return misfit("cluster.heartbeat", "heartbeats without a pause", "give at least 1ms");
    }
    let timeout = cluster.election_timeout.least;
    if timeout < cluster.heartbeat * 2 {
        return mismatch(
            "cluster.election_timeout",
            &["cluster.heartbeat"],
            format!(
                "the election timeout {timeout} is less than two heartbeats of {}: followers would \
                 depose every leader",
                cluster.heartbeat
            ),
            "make it at least twice the heartbeat",
        );
    }
    for (name, time) in [
        ("request_timeout", cluster.request_timeout),
        ("read_retry", cluster.read_retry),
        ("client_timeout", cluster.client_timeout),
    ] {
        if time < MIN_TIMEOUT {
            let path = format!("cluster.{name}");
            return misfit(&path, format!("{name} is no time at all"), "give at least 1ms");
        }
    }
    let sizes = [cluster.wal_segment.least, cluster.wal_segment.most];
    if sizes.iter().any(|size| !WAL_SEGMENT_BYTES.contains(&size.0)) {
        return misfit(
            "cluster.wal_segment",
            "a log file holds at least a few records, and at most 1 GiB",
            "give at least 4KiB, and at most 1024MiB",
        );
    }
    Ok(())
}

fn check_times(spec: &Spec) -> Result<(), Misfit> {
    let phases = &spec.phases;
    for (path, time) in
        [("phases.fault_time", phases.fault_time), ("phases.live_within", phases.live_within)]
    {
        if time == Nanos::ZERO || time > MAX_DURATION {
            return misfit(path, format!("{time} is no possible length"), "give up to 1h, not 0");
        }
    }
    if phases.event_budget == 0 {
        return misfit("phases.event_budget", "no step may be taken", "give some 1000000");
    }
    let cluster = &spec.cluster;
    for (path, time) in [
        ("cluster.election_timeout", cluster.election_timeout.most),
        ("cluster.request_timeout", cluster.request_timeout),
        ("cluster.read_retry", cluster.read_retry),
        ("cluster.client_timeout", cluster.client_timeout),
        ("workload.think", spec.workload.think.most),
        ("workload.tail", spec.workload.tail),
    ] {
        if time > MAX_DURATION {
            return misfit(path, format!("{time} is too long"), "give at most 1h");
        }
    }
    Ok(())
}

fn check_workload(spec: &Spec) -> Result<(), Misfit> {
    let workload = &spec.workload;
    if workload.operations == 0 || workload.operations > MAX_OPERATIONS {
        return misfit(
            "workload.operations",
            format!("{} operations a client are not possible", workload.operations),
            format!("give 1 to {MAX_OPERATIONS}"),
        );
    }
    if workload.keys.least < 2 || workload.keys.most > MAX_KEYS {
        return misfit(
            "workload.keys",
            "operations on two keys and on ranges need at least two of them",
            format!("give 2 to {MAX_KEYS}"),
        );
    }
    if workload.weights.all().iter().all(|(_, weight, _)| *weight == 0) {
        return misfit(
            "workload.weights",
            "all weights are 0, so there is nothing to do",
            "give at least one action a weight",
        );
    }
    if let Some((kind, weight, _)) =
        workload.weights.all().into_iter().find(|(_, weight, _)| *weight > 1_000_000)
    {
        return misfit(
            "workload.weights",
            format!("the weight {weight} of {kind:?} is too large"),
            "give at most 1000000",
        );
    }
    let busy = workload.think.most * u64::from(workload.operations);
    if busy < spec.phases.fault_time {
        return mismatch(
            "workload.operations",
            &["workload.think", "phases.fault_time"],
            format!(
                "clients of {} operations are done after {busy} at the latest, long before the \
                 faults end at {}",
                workload.operations, spec.phases.fault_time
            ),
            "give more operations, or more time to think between them",
        );
    }
    Ok(())
}

fn check_floors(spec: &Spec) -> Result<(), Misfit> {
    let most = u64::from(spec.workload.operations) * u64::from(spec.cluster.clients.least);
    let floors = &spec.floors;
    for (name, floor) in
        [("operations", floors.operations), ("operations_after_heal", floors.operations_after_heal)]
    {
        if floor > most {
            return mismatch(
                &format!("floors.{name}"),
                &["workload.operations", "cluster.clients"],
                format!("no run reaches {floor}: its clients do at most {most} operations"),
                "lower the floor, or give the clients more to do",
            );
        }
    }
    Ok(())
}

fn check_links(spec: &Spec) -> Result<(), Misfit> {
    let is_alone = spec.cluster.members.all().contains(&1);
    match spec.faults.kinds().into_iter().find(|kind| is_alone && kind.needs_two_servers()) {
        Some(kind) => mismatch(
            &format!("faults.{}", kind.name()),
            &["cluster.members"],
            format!("a cluster of one member has no links, so no {} is possible", kind.name()),
            "remove this table, or give cluster.members at least 2",
        ),
        None => Ok(()),
    }
}
