//! `quorate test` names the cause of a failure, and `--verify` tells a fix from a longer sleep.

use std::process::Command;

use quorate_testing::{NotRun, need_programs, require};
use serde_json::Value;

use crate::common::{Workdir, finish};
use crate::prerequisites::need_ptrace;
use crate::test_command::{assert_same_run, first_failure, text};

const SOURCE: &str = include_str!("test_causes.c");

fn built() -> Result<Workdir, NotRun> {
    need_ptrace()?;
    need_programs(&["cc"])?;
    let folder = Workdir::new();
    compile(&folder, SOURCE);
    Ok(folder)
}

fn compile(folder: &Workdir, source: &str) {
    folder.write("t.c", source);
    let mut command = Command::new("cc");
    command.args(["-g", "-pthread", "t.c", "-o", "t"]).current_dir(folder.path());
    finish(&mut command, "").expect_code(0);
}

#[track_caller]
pub(crate) fn assert_only_cause(failure: &Value, choice: &str, words: &str) {
    let [cause] = &failure["causes"].as_array().expect("a list")[..] else { panic!("{failure}") };
    assert!(cause["choice"] == choice && text(cause, "text").contains(words), "{failure}");
}

#[track_caller]
pub(crate) fn assert_answer(folder: &Workdir, failure: &Value, answer: &str, code: i32) {
    let args =
        format!("test --format json --no-shrink --runs 60 --verify {}", text(failure, "out"));
    let run = folder.run(&args).expect_code(code);
    assert_eq!(run.json_lines()[0]["answer"], answer, "{run}");
}

/// The test that has the name of a choice fails by that choice, and its twin does not.
#[track_caller]
fn check(folder: &Workdir, choice: &str, flags: &str, words: &str) {
    let failure = first_failure(folder, &format!("--junit all.xml {flags} -- ./t {choice}"));
    assert_only_cause(&failure, choice, words);
    let out = text(&failure, "out");
    let spelt = choice.replace('-', "_").replace("stalls", "stall");
    assert!(folder.read("all.xml").contains(&format!("cause    {spelt}: ")));
    assert!(folder.read(&format!("{out}/diagnosis.json")).contains(words));
    assert_same_run(folder.run(&format!("replay {out}")));
    folder.run(&format!("test --from 1 --runs 20 -- ./t {choice} sound")).expect_code(0);
}

#[test]
fn random_numbers_are_named() {
    check(&require!(built()), "random", "", "random numbers, drawn while the tests run");
}

#[test]
fn late_timers_are_named_and_can_be_left_out() {
    let folder = require!(built());
    check(&folder, "late-timers", "--leave-out stalls,speed", "2.00 ms late");
    folder
        .run("test --from 1 --runs 20 --leave-out stalls,speed,late-timers -- ./t late-timers")
        .expect_code(0);
}

#[test]
fn short_reads_are_named_and_can_be_left_out() {
    let folder = require!(built());
    check(&folder, "short-reads", "", "only a part");
    folder.run("test --from 1 --runs 20 --leave-out short-reads -- ./t short-reads").expect_code(0);
}

#[test]
fn a_race_is_named_with_its_line_and_no_other_choice() {
    let line = SOURCE.lines().position(|it| it.contains("seats--")).unwrap() + 1;
    check(
        &require!(built()),
        "stalls",
        "",
        &format!("a race: one thread is about to run t.c:{line}"),
    );
}

#[test]
fn a_race_that_is_mostly_lost_is_named_by_a_run_that_wins_it() {
    let failure = first_failure(&require!(built()), "-- ./t early");
    assert_only_cause(&failure, "stalls", "a race: passes if one thread waits at t.c:");
}

#[test]
fn the_order_of_threads_is_told_from_random_bytes() {
    check(&require!(built()), "thread-order", "--leave-out stalls", "a race");
}

#[test]
fn a_longer_sleep_is_no_fix_but_waiting_with_a_timeout_is() {
    let folder = require!(built());
    let failure = first_failure(&folder, "--leave-out speed -- ./t sleep");
    assert_only_cause(&failure, "stalls", "breaks if");
    let wait = "for (int i = 0; i < 100 && !is_done; i++) usleep(100000);";
    for (fix, answer, code) in [
        ("\nsleep(5);", "still-there", 1),
        ("sleep(5); if (!is_done) _exit(7);", "undecided", 3),
        (wait, "gone", 0),
        // The rest of a test may take longer than the timeout.
        (
            &format!("sleep(30); is_done = 0; pthread_create(&thread, 0, work, 0); {wait}"),
            "gone",
            0,
        ),
        ("assert(seats == 2);", "another-one", 1),
    ] {
        compile(&folder, &SOURCE.replace("usleep(50000);", fix));
        assert_answer(&folder, &failure, answer, code);
    }
    compile(&folder, SOURCE);
    let verify = format!("test --verify {}", text(&failure, "out"));
    folder.run(&format!("{verify} --runs 1 -- ./t none")).expect_code(3);
    folder.write(&format!("{}/diagnosis.json", text(&failure, "out")), "{");
    folder.run(&verify).expect_refusal();
}

fn verified(folder: &Workdir, failure: &Value, command: &str, code: i32) -> Value {
    let args =
        format!("test --format json --no-shrink --runs 25 --verify {}", text(failure, "out"));
    folder.run(&format!("{args} {command}")).expect_code(code).json_lines().remove(0)
}

#[test]
fn a_wider_margin_is_better_and_the_same_one_is_not() {
    let folder = require!(built());
    let failure = first_failure(&folder, "--leave-out speed -- ./t sleep");
    assert_eq!(verified(&folder, &failure, "", 1)["better"], false);

    compile(&folder, &SOURCE.replace("usleep(50000);", "usleep(300000);"));
    let wider = verified(&folder, &failure, "", 1);
    let millis = |field: &str| wider[field].as_u64().expect("a number") / 1_000_000;
    assert!(wider["answer"] == "still-there" && wider["better"] == true, "{wider}");
    assert!((49..60).contains(&millis("margin_before_ns")), "{wider}");
    assert!((299..340).contains(&millis("margin_after_ns")), "{wider}");
}

#[test]
fn a_renamed_test_is_followed_but_no_other_one_passes_in_its_place() {
    require!(need_ptrace());
    let coin = |name: &str| {
        format!("[ $(od -An -N1 -tu1 /dev/urandom) -lt 128 ] && echo 'not ok 2 - {name}' && exit 1")
    };
    let script = |rest: &str| format!("echo 'ok 1 - steady'\n{rest}");
    let folder = Workdir::with("test.sh", &script(&(coin("old") + "\necho 'ok 2 - old'")));
    let failure = first_failure(&folder, "--no-shrink -- sh test.sh");
    for (rest, answer, name, code) in [
        (&*(coin("new") + "\necho 'ok 2 - new'"), "still-there", Some("new"), 1),
        ("echo 'ok 2 - new'", "gone", Some("new"), 0),
        ("", "not-run", None, 3),
        ("echo 'ok 2 - old # SKIP'; echo 'ok 3 - new'", "not-run", None, 3),
        ("echo 'ok 2 - new'; echo 'ok 3 - newer'", "not-run", None, 3),
    ] {
        folder.write("test.sh", &script(rest));
        let line = verified(&folder, &failure, "", code);
        assert!(line["answer"] == answer && line["renamed_to"].as_str() == name, "{rest}: {line}");
    }
}

#[test]
fn a_scripts_progress_is_not_its_headline() {
    require!(need_ptrace());
    let folder = Workdir::with("test.sh", "echo 'cleaning up'; exit 3");
    let failure = first_failure(&folder, "--no-shrink -- sh test.sh");
    assert_eq!(text(&failure, "message"), "sh ends with exit code 3\n  | cleaning up");
}
