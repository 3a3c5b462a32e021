//! A run's history tells the same story as its trace.

use std::collections::BTreeSet;
use std::sync::{Arc, LazyLock};

use quorate_history::{EventKind, History};
use quorate_sim::engine::campaign::Outcome;
use quorate_sim::engine::campaign::subject::{RunFor, Schedule as _};
use quorate_sim::engine::trace::{Kind, TraceEvent};
use quorate_sim::scenario::Scenario;
use quorate_sim::{Seed, generate};
use serde_json::Value;

/// This scenario has triggers, faults at rest, watchers and lockers.
static RUNS: LazyLock<Vec<Outcome>> = LazyLock::new(|| {
    let scenario = Scenario::find("dense").expect("it is shipped");
    let schedules = (1..=8).map(|seed| Arc::new(generate(&scenario, Seed(seed))));
    schedules.map(|it| it.run(RunFor::Trace).expect("it runs")).collect()
});

fn history(run: &Outcome) -> &History {
    run.history.as_ref().expect("each run has one")
}

fn name_of(run: &Outcome, node: u32) -> Option<&String> {
    run.trace.iter().find(|step| step.node == Some(node)).and_then(|boot| match &boot.kind {
        Kind::Boot { name, .. } => name.as_ref(),
        _ => None,
    })
}

/// The world's faults in a history, with their times.
fn faults(run: &Outcome) -> impl Iterator<Item = (u64, &Value)> {
    history(run).events().iter().filter_map(|event| match &event.kind {
        EventKind::Fault(fault) if fault["at_ns"].is_u64() => Some((event.time.0, fault)),
        _ => None,
    })
}

#[test]
fn a_history_has_just_the_faults_that_took_effect_at_their_times_and_nodes() {
    for run in RUNS.iter() {
        let healed = run.trace.iter().find(|it| matches!(it.kind, Kind::Healed { .. })).unwrap();
        for (time, listed) in faults(run) {
            let is_listed = |event: &TraceEvent| match &event.kind {
                Kind::Fault { fault, .. } if event.time == time => {
                    let fields = ["kind", "node", "nodes", "groups", "from", "to"];
                    fields.iter().all(|field| fault[field] == listed[field])
                }
                _ => false,
            };
            assert!(run.trace.iter().any(is_listed), "{listed}");
            if listed["kind"] == "noise" || listed["kind"] == "clock_jump" {
                assert!(listed["ended_ns"].as_u64().unwrap() <= healed.time, "{listed}");
            }
        }
        // Faults at rest have no trigger, and come after healing.
        let scheduled =
            faults(run).filter(|(time, it)| *time <= healed.time || !it["on"].is_null());
        // A clock also changes while its member is down, which does not count as an effect.
        let (of_clocks, others): (Vec<_>, Vec<_>) =
            scheduled.partition(|(_, it)| it["kind"] == "clock_jump");
        let effects = run.took_effect.iter().filter(|it| **it).count();
        assert!((others.len()..=others.len() + of_clocks.len()).contains(&effects));
    }
}

#[test]
fn a_crash_lasts_from_the_members_death_to_its_next_start() {
    let mut triggered = 0;
    for run in RUNS.iter() {
        for (time, crash) in faults(run).filter(|(_, fault)| fault["kind"] == "crash") {
            let of_member =
                run.trace.iter().filter(|it| it.node.is_some_and(|it| crash["node"] == it));
            let mut steps = of_member.skip_while(|it| it.time < time || it.kind != Kind::Crash);
            assert_eq!(steps.next().map(|it| it.time), Some(time), "{crash}");
            let start = steps.find(|it| matches!(it.kind, Kind::Boot { .. })).unwrap().time;
            assert_eq!([&crash["ended_ns"], &crash["down_for_ns"]], [start, start - time]);
            triggered += usize::from(!crash["on"].is_null());
        }
    }
    assert!(triggered > 0);
}

#[test]
fn a_power_loss_has_the_restart_of_each_member() {
    let mut most_members = 0;
    for run in RUNS.iter() {
        for (time, loss) in faults(run).filter(|(_, fault)| fault["kind"] == "power_loss") {
            let nodes = loss["nodes"].as_array().unwrap();
            for (position, node) in nodes.iter().enumerate() {
                let of_member = run.trace.iter().filter(|it| it.node.is_some_and(|it| *node == it));
                let mut steps =
                    of_member.skip_while(|it| it.time < time || it.kind != Kind::PowerLoss);
                let start = steps.find(|it| matches!(it.kind, Kind::Boot { .. })).unwrap().time;
                assert_eq!(loss["restarted_ns"][position], start, "{loss}");
            }
            most_members = most_members.max(nodes.len());
        }
    }
    assert!(most_members > 1);
}

#[test]
fn each_client_has_the_name_of_a_node_that_takes_a_step_at_its_events() {
    let mut names = BTreeSet::new();
    for run in RUNS.iter() {
        for event in history(run).events() {
            let EventKind::Operation { client, .. } = event.kind else { continue };
            let name = history(run).header().client_name(client);
            let first = run.trace.partition_point(|step| step.time < event.time.0);
            let steps = run.trace[first..].iter().take_while(|step| step.time == event.time.0);
            let mut nodes = steps.filter_map(|step| step.node);
            let of_node = (name != "a member's call").then_some(&name);
            let is_there = nodes.any(|node| name_of(run, node) == of_node);
            assert!(is_there || name == "automatic compaction", "{name}: {event:?}");
            names.insert(name);
        }
    }
    assert!(["client 1", "watcher 1", "locker 1"].iter().all(|name| names.contains(*name)));
}
