//! `quorate test` varies the order of listings, the tick of file times and free ports, and names each
//! as a cause.

use std::process::Command;

use quorate_testing::{NotRun, need_programs, require};

use crate::common::{Workdir, finish};
use crate::prerequisites::need_ptrace;
use crate::test_command::{assert_same_run, first_failure, text};

fn cases() -> Result<Workdir, NotRun> {
    need_ptrace()?;
    need_programs(&["cc"])?;
    let folder = Workdir::with("cases.c", include_str!("cases.c"));
    for directory in ["testdata", "other"] {
        std::fs::create_dir(folder.join(directory)).expect("the folder is new");
        ('a'..='e').for_each(|name| folder.write(&format!("{directory}/{name}.txt"), ""));
    }
    finish(Command::new("cc").args(["cases.c", "-o", "cases"]).current_dir(folder.path()), "")
        .expect_code(0);
    Ok(folder)
}

/// What the report says of a choice. The failure has to replay.
#[track_caller]
fn cause(folder: &Workdir, case: &str, choice: &str) -> String {
    let failure = first_failure(folder, &format!("--jobs 1 --out {case} -- ./cases {case}"));
    assert_same_run(folder.run(&format!("replay {}", text(&failure, "repro"))));
    let cause =
        failure["causes"].as_array().expect("a list").iter().find(|it| it["choice"] == choice);
    text(cause.unwrap_or_else(|| panic!("{failure}")), "text").to_owned()
}

#[track_caller]
fn assert_passes(folder: &Workdir, case: &str) {
    folder
        .run(&format!("test --jobs 1 --from 1 --runs 30 --out {case} -- ./cases {case}"))
        .expect_code(0);
}

fn passes_natively(folder: &Workdir, case: &str) -> bool {
    Command::new(folder.join("cases"))
        .arg(case)
        .current_dir(folder.path())
        .status()
        .expect("it was compiled")
        .success()
}

#[test]
fn a_test_that_relies_on_a_listing_is_told_the_two_names() {
    let folder = require!(cases());
    assert_eq!(
        cause(&folder, "ascending", "listing-order"),
        "needs `b.txt` listed before `d.txt` in testdata"
    );
    assert_eq!(
        cause(&folder, "descending", "listing-order"),
        "needs `d.txt` listed before `b.txt` in testdata"
    );
    assert_passes(&folder, "stable");
}

#[test]
fn a_test_that_relies_on_exact_file_times_is_told_the_tick() {
    let folder = require!(cases());
    let newer = cause(&folder, "newer", "file-tick");
    assert!(newer.contains("ticks of 4 ms") || newer.contains("ticks of 10 ms"), "{newer}");
    assert!(cause(&folder, "no-lag", "file-tick").contains("ticks of 1 ms"));
    assert!(!passes_natively(&folder, "no-lag"));
    assert_passes(&folder, "advancing");
    // So many calls may stand for the start of an interpreter, which outlasts a real tick.
    assert_passes(&folder, "work");
}

#[test]
fn a_released_port_comes_again_only_where_it_does_on_linux() {
    let folder = require!(cases());
    assert!(cause(&folder, "released", "free-ports").contains("has just released"));
    assert!(!passes_natively(&folder, "many-released"));
    assert_passes(&folder, "held");
    assert_passes(&folder, "parity");
    assert!(passes_natively(&folder, "parity"));
}
