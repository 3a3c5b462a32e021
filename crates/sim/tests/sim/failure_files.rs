//! Tests the files of a failure, and the order of its report.

use std::fs;
use std::sync::Arc;

use quorate_sim::campaign::Found;
use quorate_sim::cluster::{self, RunOptions};
use quorate_sim::engine::campaign::subject::Describe as _;
use quorate_sim::engine::campaign::{Program, ShrinkLimits, investigate_failure, repro};
use quorate_sim::scenario::Scenario;
use quorate_sim::schedule::ClientPlan;
use quorate_sim::{Seed, generate};
use serde_json::Value;

fn found() -> Found {
    let smoke = Scenario::find("smoke").expect("it is shipped");
    let mut schedule = generate(&smoke, Seed(5));
    schedule.phases.event_budget = 1_000;
    let schedule = Arc::new(schedule);
    let outcome = cluster::run(&schedule, RunOptions::default()).expect("it describes a world");
    Found::new(schedule, outcome.failure.expect("the budget is too small"))
}

#[test]
fn a_failure_leaves_files_that_replay_and_can_be_read() {
    let out = tempfile::tempdir().expect("a temporary directory");
    let limits = ShrinkLimits { reruns: 30, ..ShrinkLimits::default() };
    let report = investigate_failure(&found(), out.path(), limits, &Program::default())
        .expect("the files can be written");
    assert_eq!(report.artifacts.directory, out.path().join("smoke-5"));
    for path in [&report.artifacts.repro, &report.artifacts.repro_full] {
        let (schedule, expected) = repro::load(path).expect("it was just written");
        let replay = cluster::run(&Arc::new(schedule), RunOptions::default()).expect("it is valid");
        assert_eq!(replay.failure.map(|failure| failure.violation), expected.violation);
        assert_eq!(replay.trace_hash.to_string(), expected.trace_hash, "{}", path.display());
    }
    let history = fs::read_to_string(&report.artifacts.history).expect("it was just written");
    quorate_history::History::read(history.as_bytes()).expect("it is a history");
    let trace = fs::read_to_string(&report.artifacts.trace).expect("it was just written");
    let steps = trace.lines().map(|line| serde_json::from_str::<Value>(line).expect("it is JSON"));
    assert!(steps.count() >= 1_000);
    let json = report.to_json();
    for field in ["scenario", "seed", "violation", "guarantee", "out", "repro"] {
        assert!(json[field].is_string(), "{field}");
    }
}

#[test]
fn the_report_names_the_violation_the_schedule_the_files_the_command_and_the_commit() {
    let out = tempfile::tempdir().expect("a temporary directory");
    let limits = ShrinkLimits { reruns: 1, ..ShrinkLimits::default() };
    let program = Program { version: "9.9".to_owned(), commit: "abcdef".to_owned() };
    let report = investigate_failure(&found(), out.path(), limits, &program)
        .expect("the files can be written");
    insta::assert_snapshot!(report.to_string().replace(&out.path().display().to_string(), "[OUT]"));
}

#[test]
fn an_operation_reads_as_its_client_sent_it() {
    let calm = Scenario::read("calm.toml", "about = 'no faults'").expect("it is right");
    let mut schedule = generate(&calm, Seed(1));
    let planned = ["900000us n0 put k1 v1", "1us n0 compare-and-swap k1 v7"];
    let operations = planned.map(|text| text.parse().expect("it is one")).to_vec();
    schedule.clients = vec![ClientPlan { user: None, operations }];
    let mut lines = schedule.describe();
    lines.retain(|line| line.contains("client 0"));
    assert_eq!(lines.len(), 2, "{lines:?}");
    // The revision is the one that the client has learnt from its first answer.
    let sent = "client 0 asks n0: put k1 = v7 (prev_kv) if mod(k1) = 2, else get k1";
    assert!(lines[1].ends_with(sent), "{lines:?}");
}
