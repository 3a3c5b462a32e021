//! Threads that compute are preempted at the same instruction in each run, and time passes.

use std::collections::BTreeMap;
use std::sync::{Arc, LazyLock};

use libtest_mimic::Trial;
use quorate_engine::campaign::subject::{RunFor, Schedule as _, Store as _, Subject as _};
use quorate_engine::campaign::{repro, shrink_schedule};
use quorate_engine::{Nanos, Seed};
use quorate_run_core::Cluster;
use quorate_run_test::{Settings, prepare};

use crate::processes_and_processor::compile;
use crate::search::search;
use crate::{assert_replays_from_its_file, cluster, output, run, test, tests};

/// The `spin_limit` for a loop that must not need it, and for one that has no proof.
const PROVEN: &str = "1h";
const UNPROVEN: &str = "300ms";

/// A static is never dropped, so the program lies in the build's folder.
static PROGRAM: LazyLock<String> =
    LazyLock::new(|| compile("preemption", env!("CARGO_TARGET_TMPDIR").as_ref()));

pub(crate) fn tests() -> Vec<Trial> {
    let loops = [
        ("sleeps register 5000", PROVEN),
        ("sleeps vector 3", PROVEN),
        ("awaits memory 1000000", PROVEN),
        ("several locked 3", PROVEN),
        ("alarm memory 1", PROVEN),
        ("sleeps goes-on 1", PROVEN),
        ("sleeps sorts 10", UNPROVEN),
        ("sleeps patches 3", UNPROVEN),
        ("calibrates clock 1000", PROVEN),
        ("calibrates clock 100000000", UNPROVEN),
        ("calibrates counter 1000000", UNPROVEN),
        ("polls clock 1000000000", PROVEN),
        ("polls counter 1000000000", PROVEN),
        ("polls processor 1000000000", PROVEN),
        ("polls usage 1000000000", PROVEN),
    ];
    let loops = loops.map(|(arguments, limit)| {
        test(&format!("computing ends and repeats: {arguments}"), || repeats(arguments, limit))
    });
    let others = tests![
        computing_that_ends_by_itself_takes_no_time,
        computing_makes_strace_report_nothing_twice,
        computing_without_end_is_reported_with_its_place,
        computing_is_the_same_from_a_checkpoint_and_at_any_number_of_jobs,
        computing_without_a_lock_is_caught_halfway,
        computing_threads_of_a_test_are_named_in_its_plans,
    ];
    loops.into_iter().chain(others).collect()
}

fn checked_by(arguments: &str, limit: &str) -> Cluster {
    cluster(&format!(
        "length = '1ms'\nsettle = '0s'\nspin_limit = '{limit}'\ncheck = '{} {arguments}'\n\
         [nodes]\ncommand = 'echo up; exec sleep 1000'\nready = 'up'\n[faults]",
        *PROGRAM
    ))
}

/// The program runs twice, amid stalls and checkpoints.
fn node(arguments: &str) -> Cluster {
    cluster(&format!(
        "length = '20ms'\ntime_unit = '2ms'\nsettle = '0s'\nfails_on = 'torn'\n[nodes]\n\
         command = 'echo up; {0} {arguments}; {0} {arguments}; exec sleep 1000000'\n\
         ready = 'up'\n[faults]",
        *PROGRAM
    ))
}

fn repeats(arguments: &str, limit: &str) {
    let cluster = checked_by(arguments, limit);
    let [first, second] = [(); 2].map(|()| run(&cluster, 1).unwrap());
    assert_eq!(first.failure, None);
    assert!(output(&first)[1].parse::<u64>().unwrap() > 0);
    assert_eq!((output(&first), first.trace_hash), (output(&second), second.trace_hash));
    assert!(first.events < 20_000, "{} steps", first.events);
}

fn computing_that_ends_by_itself_takes_no_time() {
    let [short, long] = ["finite clock 000000001", "finite clock 100000000"]
        .map(|arguments| run(&checked_by(arguments, PROVEN), 1).unwrap());
    assert_eq!((output(&short), short.lived), (output(&long), long.lived));
}

fn computing_makes_strace_report_nothing_twice() {
    for (arguments, limit) in [("alarm memory 1", PROVEN), ("calibrates clock 100000000", UNPROVEN)]
    {
        let lines = crate::strace::lines_of(&checked_by(arguments, limit), Some("n0/preemption"));
        assert!(lines.is_sorted_by_key(|line| line.time));
        for start in ["execve(", "write(1, ", "exit_group(0)"] {
            assert_eq!(lines.iter().filter(|it| it.text.starts_with(start)).count(), 1, "{start}");
        }
    }
}

fn computing_without_end_is_reported_with_its_place() {
    for arguments in ["alarm register 0", "alarm waits 0"] {
        let failure = run(&checked_by(arguments, PROVEN), 1).unwrap().failure.unwrap();
        let place = "computes without a system call, in:\n    work (preemption.c:";
        assert!(failure.message.contains(place), "{failure}");
    }
}

fn computing_is_the_same_from_a_checkpoint_and_at_any_number_of_jobs() {
    let cluster = node("compares locked 10");
    let [one, other] = [1, 3].map(|jobs| search(&cluster, 16, jobs));
    assert!(one.0.is_none());
    assert_eq!(one.2, other.2);
    let cluster = node("several memory 15");
    let plan = Arc::new(cluster.schedule(Seed(1)));
    let whole = run(&cluster, 1).unwrap().trace_hash;
    assert_eq!([(); 3].map(|()| plan.run(RunFor::QuickVerdict).unwrap().trace_hash), [whole; 3]);
}

fn computing_without_a_lock_is_caught_halfway() {
    let cluster = node("compares unlocked 10");
    let found = search(&cluster, 16, 1).0.expect("a run fails");
    assert!(found.failure.message.contains("torn"), "{}", found.failure);
    let shrunk =
        shrink_schedule(&*found.schedule, &found.failure, cluster.limits().shrink).unwrap();
    assert_replays_from_its_file(&shrunk);
}

fn computing_threads_of_a_test_are_named_in_its_plans() {
    let out = tempfile::tempdir().unwrap();
    let settings = Settings {
        timeout: Nanos::from_secs(60),
        spin_limit: Nanos::from_secs(2),
        processors: 2,
        memory_bytes: 1 << 30,
        has_hooks: true,
        environment: BTreeMap::new(),
    };
    for (scenario, is_named) in [("sleeps", true), ("finite", false)] {
        let words = [PROGRAM.as_str(), scenario, "sorts", "3"].map(str::to_owned);
        let targets = prepare(&words, &settings.environment, out.path(), &|_| {}).unwrap();
        let cluster = quorate_run_test::cluster_of(&targets[0], &settings, &Default::default());
        let outcome = run(&cluster, 1).unwrap();
        assert_eq!(outcome.failure, None);
        let expected = repro::Expected::new(None, outcome.trace_hash, &repro::Program::default());
        let text = cluster.schedule(Seed(1)).to_text(&expected);
        assert_eq!(text.contains("computing_threads"), is_named, "{text}");
    }
}
