//! Tests the command line of `quorate replay --strace`. The tests of `quorate-run` compare its lines
//! with those of the real strace.

use quorate_testing::{NotRun, require};

use crate::common::{Workdir, read};
use crate::run_programs::folder_with;

const CLUSTER: &str = "length = '9s'\n[faults]\n[nodes]\nready = 'up'\ncommand = 'echo up; sleep 2; echo late; exit 3'";

fn failure() -> Result<Workdir, NotRun> {
    let folder = folder_with(CLUSTER)?;
    folder.run("replay cluster.toml --seed 1 --out failure").expect_code(1);
    Ok(folder)
}

#[test]
fn calls_have_the_times_of_the_log_and_stop_at_until() {
    let folder = require!(failure());
    let log = read(&folder.join("failure/output.log"));
    let late = log.lines().find(|line| line.ends_with(" late")).expect("it was printed");
    let time = late.split_whitespace().next().expect("it has a time");
    let said = folder.run("replay --strace failure").expect_code(1).stdout;
    assert!(
        said.contains(&format!(r#"{time} n0/sh [pid 101] write(1, "late\n", 5) = 5"#)),
        "{said}"
    );
    assert!(said.contains("trace    the same"), "{said}");

    let said =
        folder.run("replay failure --strace n0 --until 1s --string-limit 2").expect_code(0).stdout;
    assert!(said.contains(r#"write(1, "up"..., 3)"#), "{said}");
    assert!(said.ends_with("<unfinished ...>\n"), "{said}");
}

#[test]
fn the_calls_of_an_archive_are_lines_of_json_before_that_of_the_replay() {
    let folder = require!(failure());
    folder.run("pack failure").expect_code(0);
    let replay = "replay failure.tar.gz --strace n0/sleep --format json";
    let lines = folder.run(replay).expect_code(1).json_lines();
    let [.., end, replay] = &lines[..] else { panic!("{lines:?}") };
    assert_eq!(end["process"], "n0/sleep");
    assert_eq!(end["text"], "+++ exited with 0 +++");
    assert_eq!(replay["same_trace"], true);
}

#[test]
fn a_wrong_name_gets_the_right_ones() {
    let folder = require!(failure());
    for (name, offered) in [("n7", "one of n0"), ("n0/slep", "n0/sleep"), ("9999", "n0/sh")] {
        let said = folder.run(&format!("replay failure --strace {name}")).expect_code(2).stderr;
        assert!(said.contains(offered), "{said}");
    }
}
