//! The search for short runs finds the races of tests, and names the lines that decide them.

use std::collections::BTreeMap;
use std::path::Path;
use std::process::Command;
use std::sync::{Arc, LazyLock};

use libtest_mimic::Trial;
use quorate_engine::campaign::subject::{RunFor, Schedule as _, Subject as _};
use quorate_engine::campaign::{Shrunk, shrink_schedule};
use quorate_engine::{Nanos, Seed};
use quorate_run_core::{Access, CLOCK_READING, Cluster, Plan, WAKE_UP, search_variants};
use quorate_run_test::{Settings, Switch, deciding_switches, prepare};
use quorate_testing::{need_programs, require};

use crate::processes_and_processor::compile;
use crate::search::search;
use crate::{assert_replays_from_its_file, tests};

const SOURCE: &str = include_str!("interleavings.c");
const FOLDER: &str = env!("CARGO_TARGET_TMPDIR");
/// With an argument it takes the last item in one atomic step.
const GO_SOURCE: &str = r#"package main
import ("os"; "sync/atomic")
var stock int32 = 1
func take(done chan bool) {
    if len(os.Args) > 1 {
        atomic.CompareAndSwapInt32(&stock, 1, 0)
    } else if atomic.LoadInt32(&stock) > 0 {
        atomic.AddInt32(&stock, -1)
    }
    done <- true
}
func main() {
    done := make(chan bool)
    go take(done)
    go take(done)
    <-done
    <-done
    os.Exit(int(-stock))
}"#;

static PROGRAM: LazyLock<String> = LazyLock::new(|| compile("interleavings", FOLDER.as_ref()));

pub(crate) fn tests() -> Vec<Trial> {
    tests![
        interleaving_of_many_writers_is_found_and_told_as_two_lines,
        interleaving_that_needs_no_stall_is_told_as_two_lines,
        interleaving_with_a_timeout_keeps_a_stall_of_just_that_length,
        interleaving_with_a_late_wake_up_stalls_after_the_sleep,
        interleaving_of_processes_is_found_at_a_system_call,
        interleaving_of_goroutines_names_them,
        interleavings_of_the_correct_twins_pass,
        interleavings_are_the_same_at_any_number_of_jobs,
    ]
}

pub(crate) fn test_of(words: &[&str]) -> Cluster {
    let settings = Settings {
        timeout: Nanos::from_secs(60),
        spin_limit: Nanos::from_secs(10),
        processors: 4,
        memory_bytes: 1 << 30,
        has_hooks: true,
        environment: BTreeMap::new(),
    };
    let words = Vec::from_iter(words.iter().map(|word| (*word).to_owned()));
    let targets = prepare(&words, &settings.environment, Path::new(FOLDER), &|_| {}).unwrap();
    quorate_run_test::cluster_of(&targets[0], &settings, &Default::default())
}

fn find_and_shrink(words: &[&str]) -> Shrunk<Plan> {
    let test = test_of(words);
    let found = search(&test, 400, 1).0.expect("a run fails");
    shrink_schedule(&*found.schedule, &found.failure, test.limits().shrink).unwrap()
}

/// Whether a store at the line with one comment has waited for a load at the line with another.
fn is_between(switch: &Switch, store: &str, load: &str) -> bool {
    let line_of =
        |comment| SOURCE.lines().position(|it| it.contains(comment)).map(|it| it as u32 + 1);
    let sides = [&switch.waiting].into_iter().chain(&switch.overtaking);
    let expected = [(Access::Write, line_of(store)), (Access::Read, line_of(load))];
    switch.is_same_memory && sides.map(|side| (side.access, side.source.line)).eq(expected)
}

fn interleaving_of_many_writers_is_found_and_told_as_two_lines() {
    let shrunk = find_and_shrink(&[&PROGRAM, "many-writers"]);
    let switches = deciding_switches(&shrunk.schedule);
    assert!(switches.iter().any(|it| is_between(it, "late store", "early load")), "{switches:?}");
    assert!(switches.iter().all(|it| it.stall < Some(Nanos::from_millis(3))), "{switches:?}");
    assert_replays_from_its_file(&shrunk);
    let nearby = search_variants(&shrunk.schedule, 200, &|run| run.failure.is_some(), &|_| {});
    assert!(nearby.found.is_some());
}

fn interleaving_that_needs_no_stall_is_told_as_two_lines() {
    let test = test_of(&[&PROGRAM, "start-order"]);
    let fails_without_stall = |plan: &Arc<Plan>| {
        let run = plan.run(RunFor::QuickVerdict).unwrap();
        run.failure.is_some() && !run.faults.contains_key("stall")
    };
    let plan = (1..1_000).map(|seed| Arc::new(test.schedule(Seed(seed)))).find(fails_without_stall);
    let switches = deciding_switches(&plan.expect("a run fails"));
    let [switch] = &switches[..] else { panic!("{switches:?}") };
    assert!(switch.stall.is_none() && is_between(switch, "the setup", "the use"), "{switch:?}");
}

fn interleaving_with_a_timeout_keeps_a_stall_of_just_that_length() {
    let switches = deciding_switches(&find_and_shrink(&[&PROGRAM, "timeout"]).schedule);
    let stalled: u64 = switches.iter().filter_map(|it| it.stall).map(Nanos::as_millis).sum();
    assert!((48..58).contains(&stalled), "{switches:?}");
}

fn interleaving_with_a_late_wake_up_stalls_after_the_sleep() {
    let shrunk = find_and_shrink(&[&PROGRAM, "oversleep"]);
    let switches = deciding_switches(&shrunk.schedule);
    // The program reads the clock as it wakes, so a stall at either place does the same.
    let place = switches[0].waiting.system_call.as_deref();
    assert!(matches!(place, Some(WAKE_UP | CLOCK_READING)), "{switches:?}");
    assert_replays_from_its_file(&shrunk);
}

fn interleaving_of_processes_is_found_at_a_system_call() {
    let shrunk = find_and_shrink(&["sh", "-c", ": > /tmp/made & sleep 0.003; test -e /tmp/made"]);
    let switches = deciding_switches(&shrunk.schedule);
    assert!(switches.first().is_some_and(|it| it.waiting.system_call.is_some()), "{switches:?}");
}

fn interleaving_of_goroutines_names_them() {
    std::fs::write(format!("{FOLDER}/stock.go"), GO_SOURCE).unwrap();
    require!(need_programs(&["go"]));
    let built = Command::new("go")
        .args(["build", "-ldflags=-s", "stock.go"])
        .current_dir(FOLDER)
        .status()
        .unwrap();
    assert!(built.success());
    let program = format!("{FOLDER}/stock");
    let switches = deciding_switches(&find_and_shrink(&[&program]).schedule);
    let at_add = switches.iter().find(|it| it.waiting.source.line == Some(8));
    let Some(Switch { waiting, overtaking: Some(other), is_same_memory: true, .. }) = at_add else {
        panic!("{switches:?}")
    };
    assert!(
        other.thread.starts_with("goroutine") && other.thread != waiting.thread,
        "{switches:?}"
    );
    assert!(search(&test_of(&[&program, "fixed"]), 30, 1).0.is_none());
}

fn interleavings_of_the_correct_twins_pass() {
    let twins = ["many-writers", "start-order", "timeout", "oversleep"]
        .map(|name| [PROGRAM.as_str(), name, "fixed"]);
    for words in twins.into_iter().chain([["sh", "-c", ": > /tmp/made & wait; test -e /tmp/made"]])
    {
        let (found, report, _) = search(&test_of(&words), 50, 1);
        assert!(found.is_none() && report.total().faults["stall"] > 0, "{found:?}");
    }
}

fn interleavings_are_the_same_at_any_number_of_jobs() {
    let searches =
        [1, 3].map(|jobs| search(&test_of(&[&PROGRAM, "many-writers", "fixed"]), 30, jobs).2);
    assert_eq!(searches[0], searches[1]);
}
