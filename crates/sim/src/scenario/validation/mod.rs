//! Checks that a scenario's values fit together, so that every schedule drawn from it can be run.

mod workloads;

use std::ops::RangeInclusive;

use quorate_sim_cluster::component_names;

use super::questions::{CostsSpec, RegionsSpec};
use super::toml_tables::Spec;
use crate::engine::Nanos;
use crate::engine::document::{Misfit, misfit, mismatch};
use crate::engine::nemesis::MAX_DRIFT;
use crate::engine::quantity::Within;
use crate::schedule::{Aim, MAX_DELAY, MIN_TIMEOUT, WAL_SEGMENT_BYTES};

const MAX_MEMBERS: u32 = 9;
const MAX_CLIENTS: u32 = 64;
const MAX_DURATION: Nanos = Nanos::from_secs(3_600);

pub(crate) fn check(spec: &Spec) -> Result<(), Misfit> {
    if spec.weight == 0 {
        return misfit("weight", "the scenario would get no runs", "give 1 or more; 10 is usual");
    }
    check_cluster(spec)?;
    check_times(spec)?;
    workloads::check_workload(spec)?;
    workloads::check_holders(spec)?;
    check_floors(spec)?;
    workloads::check_operator(spec)?;
    check_limits(spec)?;
    check_steps(spec)?;
    check_component(spec)?;
    check_aim(spec)?;
    spec.regions.as_ref().map_or(Ok(()), RegionsSpec::check)?;
    spec.costs.as_ref().map_or(Ok(()), CostsSpec::check)?;
    workloads::check_auth(spec)?;
    workloads::check_watchers(spec)?;
    workloads::check_lockers(spec)?;
    workloads::check_callers(spec)?;
    spec.nemesis().check()?;
    check_links(spec)
}

/// Refuses the numbers at `path` unless all of them are `allowed`. `what` describes the mistake.
fn check_range(
    path: &str,
    given: Within<u32>,
    allowed: RangeInclusive<u32>,
    what: impl Into<String>,
) -> Result<(), Misfit> {
    match allowed.into_inner() {
        (min, max) if min <= given.least && given.most <= max => Ok(()),
        (0, max) => misfit(path, what, format!("give at most {max}")),
        (min, u32::MAX) => misfit(path, what, format!("give at least {min}")),
        (min, max) => misfit(path, what, format!("give {min} to {max}")),
    }
}

fn check_cluster(spec: &Spec) -> Result<(), Misfit> {
    let cluster = &spec.cluster;
    for &members in cluster.members.all() {
        let what = format!("a cluster of {members} members is not possible");
        check_range("cluster.members", Within::exactly(members), 1..=MAX_MEMBERS, what)?;
    }
    let what = "without clients nothing is tested, and with too many the history is never judged";
    check_range("cluster.clients", cluster.clients, 1..=MAX_CLIENTS, what)?;
    if cluster.heartbeat < MIN_TIMEOUT {
        return misfit(
            "cluster.heartbeat",
            "the heartbeat interval is too short",
            "give at least 1ms",
        );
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
            return misfit(&path, format!("{name} is too short"), "give at least 1ms");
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
    let lengths =
        [("phases.fault_time", phases.fault_time), ("phases.live_within", phases.live_within)];
    let short = spec.short.as_ref().map(|short| ("short.fault_time", short.fault_time));
    for (path, time) in lengths.into_iter().chain(short) {
        if time == Nanos::ZERO || time > MAX_DURATION {
            return misfit(path, format!("{time} is not a valid length"), "give up to 1h, not 0");
        }
    }
    if phases.event_budget == 0 {
        return misfit("phases.event_budget", "the budget allows no steps", "give about 1000000");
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

fn check_limits(spec: &Spec) -> Result<(), Misfit> {
    if let Some(snapshots) = &spec.snapshots {
        let what = "snapshots cannot be 0 entries apart";
        check_range("snapshots.every", snapshots.every, 1..=u32::MAX, what)?;
    }
    if let Some(quota) = &spec.quota {
        check_range("quota.files", quota.files, 2..=u32::MAX, "the quota is too small")?;
    }
    if let Some(limits) = &spec.limits {
        for (path, choices) in [
            ("limits.entries_per_message", &limits.entries_per_message),
            ("limits.inflight_messages", &limits.inflight_messages),
        ] {
            for limit in choices.all() {
                check_range(path, *limit, 1..=u32::MAX, "a limit of 0 lets nothing through")?;
            }
        }
    }
    if spec.leases.as_ref().and_then(|leases| leases.bound) > Some(MAX_DRIFT) {
        return misfit("leases.bound", "the drift bound is too large", "give at most 50%");
    }
    Ok(())
}

fn check_steps(spec: &Spec) -> Result<(), Misfit> {
    let steps = &spec.steps;
    for &limit in steps.limit.all() {
        let what = "a limit of 0 allows no work";
        check_range("steps.limit", Within::exactly(limit), 1..=u32::MAX, what)?;
    }
    for &unit in steps.unit_ns.all() {
        let what = "a unit of work takes too long";
        check_range("steps.unit_ns", Within::exactly(unit), 0..=u16::MAX.into(), what)?;
    }
    if steps.pause.least < MIN_TIMEOUT || steps.pause.most > MAX_DELAY {
        return misfit("steps.pause", "the pause is too short or too long", "give 1us to 1h");
    }
    Ok(())
}

fn check_aim(spec: &Spec) -> Result<(), Misfit> {
    let known = Vec::from_iter(Aim::known_states());
    let mut states = spec.aim.iter().flat_map(|aim| &aim.states);
    let Some(state) = states.find(|state| !known.contains(&state.as_str())) else { return Ok(()) };
    let what = format!("there is no state '{state}'");
    misfit("aim.states", what, format!("name some of {}", known.join(", ")))
}

fn check_component(spec: &Spec) -> Result<(), Misfit> {
    let Some(name) = &spec.phases.component else { return Ok(()) };
    if !component_names().any(|known| known == name) {
        let known = Vec::from_iter(component_names()).join(", ");
        let what = format!("there is no component '{name}'");
        return misfit("phases.component", what, format!("name one of {known}"));
    }
    if spec.phases.drills == 0 {
        let what = "no run has a drill of this component";
        return mismatch(
            "phases.component",
            &["phases.drills"],
            what,
            "give phases.drills 1 or more",
        );
    }
    Ok(())
}
