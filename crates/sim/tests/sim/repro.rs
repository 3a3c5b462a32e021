//! Tests that repro files keep a run, and that invalid ones are refused.

use std::path::Path;
use std::sync::Arc;

use quorate_sim::cluster::{self, RunOptions};
use quorate_sim::engine::campaign::{Expected, Program, repro};
use quorate_sim::scenario::Scenario;
use quorate_sim::schedule::Schedule;
use quorate_sim::{Seed, generate};

fn recorded_run() -> (Arc<Schedule>, Expected) {
    let smoke = Scenario::find("smoke").expect("it is shipped");
    let schedule = Arc::new(generate(&smoke, Seed(11)));
    let outcome = cluster::run(&schedule, RunOptions::default()).expect("it describes a world");
    (schedule, Expected::new(outcome.failure.as_ref(), outcome.trace_hash, &Program::default()))
}

#[test]
fn a_written_repro_is_read_and_replays() {
    let (schedule, expected) = recorded_run();
    let text = repro::encode(&*schedule, &expected);
    let (read, read_expected) =
        repro::decode::<Schedule>("repro.toml", &text).expect("it is valid");
    assert_eq!((&read, &read_expected), (&*schedule, &expected));
    let replay = cluster::run(&Arc::new(read), RunOptions::default()).expect("it is possible");
    assert_eq!(replay.failure.map(|failure| failure.violation), expected.violation);
    assert_eq!(replay.trace_hash.to_string(), expected.trace_hash);
}

#[test]
fn another_format_a_wrong_field_and_a_missing_file_are_refused_with_a_remedy() {
    let (schedule, expected) = recorded_run();
    let text = repro::encode(&*schedule, &expected);
    let error = |from: &str, to: &str| {
        assert!(text.contains(from), "{from}");
        repro::decode::<Schedule>("r.toml", &text.replacen(from, to, 1)).expect_err(to).to_string()
    };
    assert_eq!(
        error("format = 1", "format = 7"),
        "r.toml:3:10: format 7 is not known to this version, which reads 1; replay it with the \
         version that wrote it"
    );
    let inner = error("[schedule]\nformat = 9", "[schedule]\nformat = 10");
    assert!(
        inner.contains(": format 10 is not known to this version, which reads 1 to 9"),
        "{inner}"
    );
    let misspelt = error("heal_at_ns", "heal_at");
    assert!(misspelt.contains("did you mean 'heal_at_ns'?"), "{misspelt}");
    let missing =
        repro::load::<Schedule>(Path::new("no/such.toml")).expect_err("there is none").to_string();
    assert!(missing.starts_with("no/such.toml: the repro file cannot be read"), "{missing}");
}

#[test]
fn an_impossible_schedule_is_refused_when_it_is_run() {
    let (mut schedule, _) = recorded_run();
    Arc::make_mut(&mut schedule).cluster.members = 0;
    cluster::run(&schedule, RunOptions::default()).expect_err("nobody is there");
}
