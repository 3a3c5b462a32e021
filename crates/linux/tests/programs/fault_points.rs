//! Faults that strike at operations on files.

use std::sync::{Arc, LazyLock};

use libtest_mimic::Trial;
use quorate_engine::Seed;
use quorate_engine::campaign::subject::{Describe as _, RunFor, Schedule as _, Subject as _};
use quorate_engine::campaign::{Outcome, Search, shrink_schedule};
use quorate_run_core::{Cluster, Plan};

use crate::processes_and_processor::compile;
use crate::search::search;
use crate::{assert_replays_from_its_file, cluster, output, run, tests};

static PROGRAM: LazyLock<String> =
    LazyLock::new(|| compile("file_changes", env!("CARGO_TARGET_TMPDIR").as_ref()));

/// Each call of that program, with its operation and its path.
const CHANGES: [(&str, &str, &str); 14] = [
    ("O_CREAT", "create", "g"),
    ("O_TRUNC", "truncate", "f"),
    ("ftruncate", "truncate", "f"),
    ("fallocate", "allocate", "f"),
    ("writev", "write", "f"),
    ("copy_file_range", "write", "f"),
    ("sendfile", "write", "f"),
    ("link", "link", "g"),
    ("symlink", "symlink", "g"),
    ("mkdir", "create-folder", "g"),
    ("rmdir", "remove-folder", "d"),
    ("chmod", "change-mode", "f"),
    ("rename", "rename", "g"),
    ("unlink", "remove", "f"),
];
const UNCHANGED: &str = "d f 3 644";
const IO_ERROR: &str = "Input/output error";

pub(crate) fn tests() -> Vec<Trial> {
    tests![
        a_crash_or_an_error_before_any_change_leaves_it_undone,
        a_call_that_is_refused_anyway_is_no_point,
        each_kind_of_sync_can_be_failed,
        an_interrupt_comes_before_the_call_which_then_happens_once,
        a_signal_does_not_save_a_call_from_its_error,
        a_trigger_that_does_not_strike_changes_nothing,
        a_fault_on_an_operation_comes_after_it_and_only_at_its_path,
        a_campaign_finds_a_window_between_two_calls_and_shrinks_to_it,
        a_campaign_tries_each_named_fault_at_each_point_at_any_number_of_jobs,
        a_fault_that_always_has_several_victims_is_not_aimed_at_one,
    ]
}

/// Its node makes one call at its first start, and then shows its files.
fn caller(call: &str, triggered: &str) -> Cluster {
    cluster(&format!(
        "length = '1s'\nsettle = '1s'\nleave_out = ['stall']\nuser = 'root'\n[nodes]\nready = 'up'\n\
         prepare = 'cd {{data}}; chmod 755 .; printf old >f; mkdir d'\n\
         command = 'cd {{data}}; trap : INT; echo up; [ {{start}} != 0 ] || (sleep 0.5; exec {} {call}); \
         echo * $(stat -c \"%s %a\" f); exec sleep 1000'\n[[triggered]]\n{triggered}",
        *PROGRAM
    ))
}

fn lines(outcome: &Outcome) -> Vec<String> {
    assert_eq!(outcome.failure, None);
    output(outcome).into_iter().filter(|line| *line != "up").map(str::to_owned).collect()
}

fn printed(call: &str, fault: &str, place: &str) -> Vec<String> {
    lines(&run(&caller(call, &format!("fault = '{fault}'\n{place}")), 1).unwrap())
}

fn a_crash_or_an_error_before_any_change_leaves_it_undone() {
    for (call, operation, path) in CHANGES {
        let place = format!("before = '{operation}'\npath = '{path}'");
        assert_eq!(printed(call, "crash", &place), [UNCHANGED], "{call}");
        assert_eq!(printed(call, "write_error", &place), [IO_ERROR, UNCHANGED], "{call}");
    }
    assert_eq!(printed("O_TRUNC", "power_loss", "before = 'truncate'"), [UNCHANGED]);
    assert_eq!(
        printed("fallocate", "disk_full", "before = 'allocate'"),
        ["No space left on device", UNCHANGED]
    );
}

fn a_call_that_is_refused_anyway_is_no_point() {
    for (call, operation, error) in [
        ("chmod", "change-mode", "Operation not permitted"),
        ("O_CREAT", "create", "Permission denied"),
        ("O_TRUNC", "truncate", "Permission denied"),
        ("rename", "rename", "Permission denied"),
        ("unlink", "remove", "Permission denied"),
    ] {
        let lines =
            printed(&format!("--other-user {call}"), "crash", &format!("before = '{operation}'"));
        assert_eq!(lines, [error, UNCHANGED], "{call}");
    }
}

fn each_kind_of_sync_can_be_failed() {
    for (call, operation) in
        [("msync", "sync"), ("O_SYNC", "sync"), ("fsync", "sync-folder"), ("syncfs", "sync-all")]
    {
        assert_eq!(
            printed(call, "sync_error", &format!("before = '{operation}'"))[0],
            IO_ERROR,
            "{call}"
        );
    }
}

/// No cluster file can ask for an interrupt, so it takes the place of a crash.
fn printed_with_interrupt(triggered: &str) -> Vec<String> {
    let plan = caller("O_SYNC", triggered).schedule(Seed(1));
    let text = toml::to_string(&plan).expect("a plan is data");
    let text = text.replace("fault = \"kill\"", "fault = \"interrupt\"");
    let plan = Arc::new(toml::from_str::<Plan>(&text).expect("it is still a plan"));
    lines(&plan.run(RunFor::Trace).expect("the plan runs"))
}

fn an_interrupt_comes_before_the_call_which_then_happens_once() {
    for (operation, length) in [("write", 3), ("sync", 6)] {
        assert_eq!(
            printed_with_interrupt(&format!("before = '{operation}'")),
            ["done", &format!("interrupted at {length} bytes"), "d f 6 644"]
        );
    }
}

fn a_signal_does_not_save_a_call_from_its_error() {
    let both = "before = 'write'\n[[triggered]]\nfault = 'write_error'\nbefore = 'write'";
    assert_eq!(printed_with_interrupt(both)[0], IO_ERROR);
}

fn a_trigger_that_does_not_strike_changes_nothing() {
    let unwatched = run(&caller("O_SYNC", "on = 'send'"), 1).unwrap();
    for place in ["before = 'write'\npath = 'g'", "before = 'sync'\ntimes = 2"] {
        assert_eq!(run(&caller("O_SYNC", place), 1).unwrap().trace_hash, unwatched.trace_hash);
    }
}

fn a_fault_on_an_operation_comes_after_it_and_only_at_its_path() {
    assert_eq!(printed("O_TRUNC", "crash", "on = 'write'\npath = 'data/f'"), ["d f 0 644"]);
    assert_eq!(printed("O_TRUNC", "crash", "on = 'write'\npath = 'g'"), ["done", "d f 0 644"]);
    assert_eq!(printed("O_SYNC", "sync_error", "on = 'sync'\npath = 'f'")[0], IO_ERROR);
}

/// Its node saves a file again and again, which must never be empty.
fn saver(save: &str, faults: &str) -> Cluster {
    cluster(&format!(
        "length = '10s'\nsettle = '0s'\nleave_out = ['stall']\nfails_on = 'lost'\ntime_unit = '10ms'\n\
         [nodes]\nready = 'up'\nprepare = 'echo old >{{data}}/f'\n\
         command = 'cd {{data}}; [ -s f ] || echo lost; echo up; while sleep 4; do {save}; done'\n\
         [faults.crash]\ncount = 1\ndown = '1ms'\n{faults}"
    ))
}

fn a_campaign_finds_a_window_between_two_calls_and_shrinks_to_it() {
    let cluster = saver("echo new >f", "");
    let found = search(&cluster, 100, 1).0.expect("a run fails");
    let shrunk =
        shrink_schedule(&*found.schedule, &found.failure, cluster.limits().shrink).unwrap();
    let text = shrunk.schedule.describe().join("\n");
    assert_eq!(shrunk.schedule.size().faults, 1, "{text}");
    assert!(text.contains("just before it writes to /quorate/data/f"), "{text}");
    assert_replays_from_its_file(&shrunk);
}

fn a_campaign_tries_each_named_fault_at_each_point_at_any_number_of_jobs() {
    let cluster = saver("echo new >f.$$; mv f.$$ f", "[faults.disk_full]\ncount = 0");
    let (found, _, searches) = search(&cluster, 45, 1);
    assert!(found.is_none());
    assert_eq!(searches, search(&cluster, 45, 2).2);
    let counts = searches["test"].fault_points();
    assert_eq!([counts.points, counts.pairs, counts.left], [3, 3, 0]);

    let mut young = search(&cluster, 2, 1).2["test"].clone();
    assert_eq!(young.fault_points().left, 3);
    let stored = serde_json::to_string(&searches["test"]).unwrap();
    young.pool(&serde_json::from_str::<Search>(&stored).unwrap());
    assert_eq!(young.fault_points(), counts);
}

fn a_fault_that_always_has_several_victims_is_not_aimed_at_one() {
    for (count, victims, is_aimed) in [(2, "all", false), (2, "minority", true), (1, "all", true)] {
        let tables = ["crash", "power_loss", "disk_full"]
            .map(|kind| format!("[faults.{kind}]\ncount = 1\nvictims = '{victims}'\n"));
        let cluster = cluster(&format!(
            "length = '10s'\nsettle = '0s'\nleave_out = ['stall']\n[nodes]\ncount = {count}\n\
             ready = 'up'\ncommand = 'echo up; while sleep 1; do echo new >>{{data}}/f; done'\n{}",
            tables.concat()
        ));
        let pairs = search(&cluster, 2, 1).2["test"].fault_points().pairs;
        assert_eq!(pairs > 0, is_aimed, "{victims} of {count}");
    }
}
