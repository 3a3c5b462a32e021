//! Checks the tables of the workloads.

use super::{MAX_CLIENTS, Spec, check_range};
use crate::engine::Nanos;
use crate::engine::document::{Misfit, misfit, mismatch};
use crate::engine::quantity::Within;
use crate::schedule::MAX_DELAY;

const MAX_KEYS: u32 = 1_000;
/// Each client has ten thousand numbers for its values, one per operation.
const MAX_OPERATIONS: u32 = 9_999;

pub(super) fn check_workload(spec: &Spec) -> Result<(), Misfit> {
    let workload = &spec.workload;
    let what = format!("{} operations per client are not possible", workload.operations);
    let operations = Within::exactly(workload.operations);
    check_range("workload.operations", operations, 1..=MAX_OPERATIONS, what)?;
    let what = match workload.keys.most > MAX_KEYS {
        true => "on so many keys, clients would never meet",
        false => "operations on two keys and on ranges need at least two of them",
    };
    check_range("workload.keys", workload.keys, 2..=MAX_KEYS, what)?;
    if workload.weights.all().iter().all(|(_, weight, _)| *weight == 0) {
        let what = "all weights are 0, so there is nothing to do";
        return misfit("workload.weights", what, "give at least one action a weight");
    }
    for (kind, weight, _) in workload.weights.all() {
        let what = format!("the weight {weight} of {kind:?} is too large");
        check_range("workload.weights", Within::exactly(weight), 0..=1_000_000, what)?;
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

/// The longest TTL of a lease, in seconds.
const MAX_TTL: u32 = 600;

pub(super) fn check_holders(spec: &Spec) -> Result<(), Misfit> {
    let Some(holders) = &spec.holders else { return Ok(()) };
    let what = "with too many clients the history is never judged";
    check_range("holders.clients", holders.clients, 0..=MAX_CLIENTS, what)?;
    check_ttl("holders.ttl", holders.ttl)
}

fn check_ttl(path: &str, ttl: Within<u32>) -> Result<(), Misfit> {
    if ttl.least == 0 || ttl.most > MAX_TTL {
        let what = "the TTL is 0, or too long to expire within a run";
        return misfit(path, what, format!("give 1 to {MAX_TTL} seconds"));
    }
    Ok(())
}

/// No swarm needs more nodes than these.
const MAX_MEMBER_NODES: u32 = 15;
/// A run has no time for more changes than these.
const MAX_CHANGES: u32 = 100;

pub(super) fn check_operator(spec: &Spec) -> Result<(), Misfit> {
    let members = spec.cluster.members.all().iter().max().copied().unwrap_or(0);
    let spares = spec.cluster.spares.all().iter().max().copied().unwrap_or(0);
    if members + spares > MAX_MEMBER_NODES {
        return mismatch(
            "cluster.spares",
            &["cluster.members"],
            format!("{members} members and {spares} spares are too many nodes"),
            format!("give at most {MAX_MEMBER_NODES} together"),
        );
    }
    let counts = [
        ("membership.count", spec.membership.as_ref().map(|membership| membership.count)),
        ("transfers.count", spec.transfers.as_ref().map(|transfers| transfers.count)),
        ("false_alarms.count", spec.false_alarms.as_ref().map(|alarms| alarms.count)),
        ("transfers.burst", spec.transfers.as_ref().map(|transfers| transfers.burst)),
    ];
    for (path, count) in counts {
        let Some(count) = count else { continue };
        check_range(path, count, 0..=MAX_CHANGES, "no run has time for that many changes")?;
    }
    let longest_gap = Nanos::from_secs(60);
    if spec.membership.as_ref().is_some_and(|membership| membership.gap.most > longest_gap) {
        return misfit("membership.gap", "no run lasts that long", "give at most 60s");
    }
    Ok(())
}

/// A run has no time for more changes than these.
const MAX_AUTH_CHANGES: u32 = 1_000;

pub(super) fn check_auth(spec: &Spec) -> Result<(), Misfit> {
    let Some(auth) = &spec.auth else { return Ok(()) };
    check_range(
        "auth.changes",
        auth.changes,
        0..=MAX_AUTH_CHANGES,
        "no run has time for that many changes",
    )
}

/// The history of a run with more watchers or watches than these cannot be judged.
const MAX_WATCHERS: u32 = 20;
const MAX_WATCHES: u32 = 20;
/// With less flow-control credit, a watcher would receive nothing.
const MIN_CREDIT_BYTES: u64 = 64;

pub(super) fn check_watchers(spec: &Spec) -> Result<(), Misfit> {
    let Some(watchers) = &spec.watchers else { return Ok(()) };
    for (name, number, max) in
        [("count", watchers.count, MAX_WATCHERS), ("watches", watchers.watches, MAX_WATCHES)]
    {
        let what = format!("{name} is {}..{}", number.least, number.most);
        check_range(&format!("watchers.{name}"), number, 1..=max, what)?;
    }
    if watchers.room.least.0 < MIN_CREDIT_BYTES {
        let what = "a watcher with so little flow-control credit receives nothing";
        return misfit("watchers.room", what, format!("give at least {MIN_CREDIT_BYTES}B"));
    }
    if watchers.stays.least < spec.cluster.client_timeout {
        let what = "watchers that leave so soon receive nothing";
        return mismatch(
            "watchers.stays",
            &["cluster.client_timeout"],
            what,
            "make it longer than cluster.client_timeout",
        );
    }
    Ok(())
}

/// More lockers than these would only wait for each other.
const MAX_LOCKERS: u32 = 20;

pub(super) fn check_lockers(spec: &Spec) -> Result<(), Misfit> {
    let Some(lockers) = &spec.lockers else { return Ok(()) };
    let what = format!("count is {}..{}", lockers.count.least, lockers.count.most);
    check_range("lockers.count", lockers.count, 1..=MAX_LOCKERS, what)?;
    check_ttl("lockers.ttl", lockers.ttl)?;
    check_delay("lockers.unnoticed", lockers.unnoticed)
}

/// More callers than these would leave the other clients no room.
const MAX_CALLERS: u32 = 20;

pub(super) fn check_callers(spec: &Spec) -> Result<(), Misfit> {
    let Some(callers) = &spec.callers else { return Ok(()) };
    let what = format!("count is {}..{}", callers.count.least, callers.count.most);
    check_range("callers.count", callers.count, 1..=MAX_CALLERS, what)?;
    check_delay("callers.think", callers.think)
}

fn check_delay(path: &str, given: Within<Nanos>) -> Result<(), Misfit> {
    if given.most <= MAX_DELAY {
        return Ok(());
    }
    misfit(path, format!("{} is too long", given.most), format!("give at most {MAX_DELAY}"))
}
