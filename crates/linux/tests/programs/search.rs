//! Stalls, checkpoints and guidance find what unguided runs miss, and change no run.

use std::collections::BTreeMap;
use std::num::NonZeroUsize;
use std::process::Command;
use std::sync::atomic::AtomicBool;
use std::sync::{Arc, LazyLock};

use libtest_mimic::Trial;
use quorate_engine::Seed;
use quorate_engine::campaign::subject::{Describe as _, RunFor, Schedule as _, Subject as _};
use quorate_engine::campaign::{
    Batch, CHECKPOINT_DIFFERED, CampaignOptions, Failed, Found, Report, Search, Searches, Shard,
    shrink_schedule,
};
use quorate_run_core::{Cluster, Plan};

use crate::processes_and_processor::compile;
use crate::{assert_replays_from_its_file, cluster, run, tests};

const SOURCE: &str = include_str!("search.c");
const CRASHES: &str = "[faults.crash]\ncount = 2\ndown = '1ms'";

/// A static is never dropped, so the program lies in the build's folder.
static PROGRAM: LazyLock<String> =
    LazyLock::new(|| compile("search", env!("CARGO_TARGET_TMPDIR").as_ref()));

pub(crate) fn tests() -> Vec<Trial> {
    tests![
        a_race_shrinks_to_a_stall_at_its_line_and_replays_from_its_file,
        processes_race_in_a_shared_mapping,
        a_deadlock_is_reported_with_its_stacks,
        the_twins_with_proper_locks_pass,
        stalls_end_with_the_faults,
        breakpoints_leave_the_signals_of_a_program_alone,
        a_run_from_a_checkpoint_is_the_run_from_the_start,
        an_open_file_about_a_process_is_readable_in_each_run,
        shared_breakpoints_change_no_run_and_no_later_one,
        the_states_of_a_file_guide_to_a_deep_bug_at_any_number_of_jobs,
        an_idle_soak_run_lasts_for_hours,
        a_busy_soak_run_has_many_operations,
    ]
}

fn node(arguments: &str, more: &str) -> Cluster {
    cluster(&format!(
        "length = '500ms'\ntime_unit = '50ms'\nsettle = '0s'\nfails_on = 'never'\n\
         [nodes]\ncommand = 'exec {} {arguments}'\nready = 'ready'\n{more}",
        *PROGRAM
    ))
}

pub(crate) fn search(
    cluster: &Cluster,
    seeds: u64,
    jobs: usize,
) -> (Option<Found<Plan>>, Report, BTreeMap<String, Search>) {
    let options = CampaignOptions {
        batches: vec![Batch { scenario: Arc::new(cluster.clone()), seeds }],
        from: Seed(1),
        shard: Shard::WHOLE,
        jobs: jobs.try_into().unwrap(),
        time_limit: None,
        max_failures: NonZeroUsize::MIN,
    };
    let (mut report, searches, mut found) = (Report::empty(&options), Searches::default(), None);
    let mut observer = |_: &mut Report, failed| {
        if let Some(Failed::Anew(anew)) = failed {
            found = Some(anew);
        }
    };
    options.resume(&mut report, &searches, &AtomicBool::new(false), &mut observer).unwrap();
    assert!(!report.total().faults.contains_key(CHECKPOINT_DIFFERED));
    (found, report, searches.read(Clone::clone))
}

fn find(cluster: &Cluster, seeds: u64, words: &str) -> Found<Plan> {
    let found = search(cluster, seeds, 2).0.expect("a run fails");
    assert!(found.failure.message.contains(words), "{}", found.failure);
    found
}

/// The place of the line with a comment.
fn line_of(function: &str, comment: &str) -> String {
    format!(
        "{function} (search.c:{})",
        1 + SOURCE.lines().position(|line| line.contains(comment)).unwrap()
    )
}

fn a_race_shrinks_to_a_stall_at_its_line_and_replays_from_its_file() {
    let cluster = node("sell", "[faults]");
    let found = find(&cluster, 300, "sold twice");
    let shrunk =
        shrink_schedule(&*found.schedule, &found.failure, cluster.limits().shrink).unwrap();
    let stalls =
        Vec::from_iter(shrunk.schedule.describe().into_iter().filter(|it| it.contains("stalls")));
    assert!(
        stalls.len() <= 2 && stalls.iter().any(|it| it.contains(&line_of("sell", "the race */"))),
        "{stalls:?}"
    );
    assert_replays_from_its_file(&shrunk);
}

fn processes_race_in_a_shared_mapping() {
    find(&node("share", "[faults]"), 300, "a shared ticket was sold twice");
}

fn a_deadlock_is_reported_with_its_stacks() {
    let Found { failure, .. } =
        find(&node("transfer", "[faults]"), 300, "2 threads of `search` on n0 wait for each other");
    assert_eq!(failure.violation, "Deadlock");
    assert_eq!(
        failure.message.matches(&line_of("transfer", "the deadlock */")).count(),
        2,
        "{failure}"
    );
}

fn the_twins_with_proper_locks_pass() {
    for (name, unreached) in [("sell", "transfer"), ("transfer", "sell")] {
        let (found, report, searches) = search(&node(&format!("{name} fixed"), "[faults]"), 20, 2);
        assert!(found.is_none() && report.total().faults["stall"] > 0, "{found:?}");
        let [coverage] = searches["test"].coverage() else { panic!("{searches:?}") };
        assert!(
            coverage.unreached.iter().any(|it| it == unreached)
                && !coverage.unreached.iter().any(|it| it == name)
        );
    }
}

fn breakpoints_leave_the_signals_of_a_program_alone() {
    let folder = tempfile::tempdir().unwrap();
    let program = compile("traps", folder.path());
    let on_linux = Command::new(&program).arg("once").current_dir(&folder).output().unwrap();
    assert!(on_linux.status.success(), "{on_linux:?}");
    let cluster = cluster(&format!(
        "length = '500ms'\ntime_unit = '50ms'\nsettle = '0s'\nfails_on = 'changed'\n\
         [nodes]\ncommand = 'exec {program}'\nready = 'ready'\n[faults]"
    ));
    let (found, report, _) = search(&cluster, 20, 2);
    assert!(found.is_none() && report.total().faults["stall"] > 0, "{found:?}");
}

/// Stalls of seconds would outlast the time for the recovery.
fn stalls_end_with_the_faults() {
    let cluster = cluster(&format!(
        "length = '80s'\ntime_unit = '10s'\nsettle = '0s'\nrecovery_timeout = '10ms'\n[faults]\n\
         [clients]\ncount = 1\ncommand = 'exec {0} poll'\n[nodes]\ncommand = 'exec {0} wait'\nready = 'ready'",
        *PROGRAM
    ));
    // The pauses of a busy machine go on after the faults, and can outlast this timeout.
    let is_calm =
        |seed: &u64| format!("{:?}", cluster.schedule(Seed(*seed))).contains("stall_ppm: 0");
    let mut stalls = 0;
    for seed in (1..400).filter(is_calm).take(40) {
        let outcome = run(&cluster, seed).unwrap();
        assert_eq!(outcome.failure, None, "seed {seed}");
        stalls += outcome.faults.get("stall").unwrap_or(&0);
    }
    assert!(stalls > 0);
}

fn a_run_from_a_checkpoint_is_the_run_from_the_start() {
    let cluster = node("keep-state", "[faults]");
    for seed in 1..=2 {
        let (plan, whole) = (Arc::new(cluster.schedule(Seed(seed))), run(&cluster, seed).unwrap());
        assert_eq!(whole.failure, None);
        let runs = [(); 3].map(|()| plan.run(RunFor::QuickVerdict).unwrap());
        let expected =
            [false, true, true].map(|is_from_checkpoint| (is_from_checkpoint, whole.trace_hash));
        assert_eq!(runs.map(|run| (run.is_from_checkpoint, run.trace_hash)), expected);
    }
}

fn an_open_file_about_a_process_is_readable_in_each_run() {
    let cluster = cluster(
        "length = '2s'\nsettle = '0s'\n[faults]\n[nodes]\nready = 'ready'\n\
         command = 'exec </proc/self/cmdline; echo ready; sleep 1; grep -q sleep && sleep 999'",
    );
    let plan = Arc::new(cluster.schedule(Seed(1)));
    for _ in 0..3 {
        assert_eq!(plan.run(RunFor::QuickVerdict).unwrap().failure, None);
    }
}

fn shared_breakpoints_change_no_run_and_no_later_one() {
    let folder = tempfile::tempdir().unwrap();
    let program = compile("large_code", folder.path());
    let cluster = cluster(&format!(
        "length = '500ms'\ntime_unit = '50ms'\nsettle = '0s'\nfails_on = 'quorate-code'\n\
         [nodes]\ncount = 2\ncommand = 'exec {program}'\nready = 'ready'\n{CRASHES}"
    ));
    for seed in 1..=3 {
        // A run that does not explore has its breakpoints in each process.
        let plain = run(&cluster, seed).unwrap();
        let plan = Arc::new(cluster.schedule(Seed(seed)));
        let [first, second] =
            [(); 2].map(|()| plan.run(RunFor::Search { common: &Arc::default() }).unwrap());
        assert_eq!(first.features, second.features);
        for outcome in [first, second, plan.run(RunFor::QuickVerdict).unwrap()] {
            assert_eq!(outcome.trace_hash, plain.trace_hash);
        }
    }
    let [(found, report, searches), other] = [1, 3].map(|jobs| search(&cluster, 12, jobs));
    assert!(found.is_none() && report.total().faults["stall"] > 0, "{found:?}");
    assert_eq!(searches, other.2);
    let [coverage] = searches["test"].coverage() else { panic!("{searches:?}") };
    assert_eq!(coverage.unreached, ["never"]);
}

/// One unguided run in several thousand has enough starts that each lead down.
fn the_states_of_a_file_guide_to_a_deep_bug_at_any_number_of_jobs() {
    let [one, other] = [1, 3].map(|jobs| search(&node("descend", CRASHES), 600, jobs));
    assert_eq!(one.2, other.2);
    let [one, other] = [one, other].map(|(found, ..)| found.expect("a run fails"));
    assert!(one.failure.message.contains("the bottom is reached"), "{}", one.failure);
    assert_eq!(one.schedule, other.schedule);
}

fn an_idle_soak_run_lasts_for_hours() {
    find(&node("expire", "[faults]"), 300, "has expired");
}

fn a_busy_soak_run_has_many_operations() {
    let clients = format!(
        "[faults]\n[clients]\ncount = 1\nkeys = 1\nmodel = 'register'\noperations = ['read', 'write']\ncommand = 'exec {} forget'",
        *PROGRAM
    );
    let (found, ..) = search(&node("wait", &clients), 300, 2);
    assert_eq!(found.expect("a run fails").failure.violation, "linearizability");
}
