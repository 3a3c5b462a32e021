//! Tests `quorate test` with the real runners and runtimes. Cargo gets the tutorial's test.

mod causes;
mod clock;
mod junit;
mod node;
mod pytest;
mod selection;
mod side_by_side;
mod test_order;
mod users_files;
mod wrappers;

use std::process::Command;

use quorate_testing::markdown::blocks;
use quorate_testing::{NotRun, need_programs, require};

use crate::common::{Workdir, finish};
use crate::prerequisites::need_ptrace;
use crate::test_command::{assert_same_run, first_failure, text};
use crate::test_verdicts::assert_warns;

const TUTORIAL: &str = include_str!("../../../../../docs/tutorials/flaky-test.md");
const MANIFEST: &str =
    "[package]\nname = 'seats'\nedition = '2021'\n[lib]\npath = 'lib.rs'\n[workspace]";

const GO_TESTS: &str = r#"package waits
import ("testing"; "time")
func answerWithin(t *testing.T, limit time.Duration) {
	answer := make(chan int, 1)
	go func() { answer <- 1 }()
	select {
	case <-answer:
	case <-time.After(limit):
		t.Fatal("no answer")
	}
}
func TestImpatient(t *testing.T) { answerWithin(t, 20*time.Millisecond) }
func TestPatient(t *testing.T) { answerWithin(t, 10*time.Second) }
func TestForgotten(t *testing.T) { <-make(chan int) }
"#;

fn project(tools: &[&str], files: &[(&str, &str)]) -> Result<Workdir, NotRun> {
    need_ptrace()?;
    need_programs(tools)?;
    let folder = Workdir::new();
    files.iter().for_each(|(name, text)| folder.write(name, text));
    Ok(folder)
}

/// A script that stands in for a compiler or a runner.
fn write_program(folder: &Workdir, name: &str, text: &str) {
    folder.write(name, &format!("#!/bin/sh\n{text}\n"));
    finish(Command::new("chmod").arg("+x").arg(folder.join(name)), "").expect_code(0);
}

/// `manual` follows the rest of the tutorial, with its fix.
#[test]
fn the_tutorials_flaky_test_fails_at_its_two_lines_and_replays() {
    let flaky = &blocks(TUTORIAL, "rust")[0];
    let folder = require!(project(&["cargo"], &[("Cargo.toml", MANIFEST), ("lib.rs", flaky)]));
    // The settings with which these tests were built must not reach the example.
    let cargo = "--env CARGO_PROFILE_DEV_DEBUG=true -- cargo test --target-dir target";
    let failure = first_failure(&folder, cargo);
    assert_eq!([text(&failure, "test"), text(&failure, "verdict")], ["last_seat", "flaky"]);
    assert!(text(&failure, "message").contains("the last seat was sold twice"), "{failure}");
    assert!(failure["long_stall_ns"].is_null(), "{failure}");
    // Some runs also need a stall while the second thread starts.
    let switches = failure["switches"].as_array().unwrap();
    let has_race = switches.iter().any(|switch| {
        ["waiting", "overtaking"].iter().all(|side| switch[side]["function"] == "seats::book")
    });
    assert!(has_race && switches.len() <= 2, "{failure}");
    assert_same_run(folder.run(&format!("replay {}", text(&failure, "out"))));

    let none = folder.run(&format!("test {cargo} misspelt")).expect_refusal();
    assert!(none.stderr.contains("runs no tests"), "{none}");
    folder.write("lib.rs", "fn (");
    let broken = folder.run(&format!("test {cargo}")).expect_refusal();
    assert!(broken.stderr.contains("cannot run here: the build"), "{broken}");
}

#[test]
fn an_example_that_should_panic_has_to() {
    let folder = require!(project(&["cargo"], &[("Cargo.toml", MANIFEST)]));
    for (code, exit_code) in [("panic!()", 0), ("let _ = 1;", 1)] {
        folder.write("lib.rs", &format!("//! ```should_panic\n//! {code}\n//! ```"));
        folder
            .run("test --seed 1 --no-shrink -- cargo test --doc --target-dir target")
            .expect_code(exit_code);
    }
}

#[test]
fn a_broken_test_is_not_excused_by_another_that_asks_for_a_host() {
    let tests = r#"
        use std::net::ToSocketAddrs;
        #[test] fn asks() { let _ = "database.invalid:80".to_socket_addrs(); }
        #[test] fn broken() { assert_eq!(1, 2) }
    "#;
    let folder = require!(project(&["cargo"], &[("Cargo.toml", MANIFEST), ("lib.rs", tests)]));
    let failure = first_failure(&folder, "--no-shrink -- cargo test --lib --target-dir target");
    assert_eq!([text(&failure, "test"), text(&failure, "verdict")], ["broken", "fails-always"]);
}

#[test]
fn a_panic_of_a_thread_gets_a_warning_unless_its_test_should_panic() {
    let tests = r#"
        #[test] fn forgets() { let _ = std::thread::spawn(|| panic!("no seat")).join(); }
        #[test] #[should_panic] fn expects() { std::thread::spawn(|| panic!("meant")).join().unwrap() }
    "#;
    let folder = require!(project(&["cargo"], &[("Cargo.toml", MANIFEST), ("lib.rs", tests)]));
    let cargo = "cargo test --lib --target-dir target";
    for command in [cargo, &format!("{cargo} -- --nocapture --test-threads=1")] {
        assert_warns(&folder, command, "judged", ": no seat");
    }
}

#[test]
fn in_go_a_tight_timeout_is_called_one_and_a_hang_shows_its_goroutine() {
    let files = [("go.mod", "module waits\ngo 1.19"), ("waits_test.go", GO_TESTS)];
    let folder = require!(project(&["go"], &files));
    folder.run("test --from 1 --runs 30 -- go test -run TestPatient").expect_code(0);

    let late = first_failure(&folder, "-- go test -run TestImpatient");
    assert_eq!(text(&late, "message"), "TestImpatient fails: waits_test.go:9: no answer");
    assert!(late["long_stall_ns"].as_u64() >= Some(19_000_000), "{late}");
    let replay = folder.run(&format!("replay {}", text(&late, "out")));
    assert!(replay.stderr.contains("/waits.test, not your current source"), "{replay}");
    assert_same_run(replay);

    let hang = first_failure(&folder, "--no-shrink -- go test -run TestForgotten");
    assert_eq!(text(&hang, "test"), "TestForgotten");
    let stack = "[chan receive]\n      waits.TestForgotten (waits_test.go:14)";
    assert!(text(&hang, "message").contains(stack), "{hang}");
}

#[test]
fn a_hang_of_python_shows_its_own_lines() {
    let script = "import queue\ndef take():\n    queue.Queue().get()\ntake()";
    let folder = require!(project(&["python3"], &[("stuck.py", script)]));
    // A version manager's script would take most of each run.
    let python =
        finish(Command::new("python3").args(["-c", "import sys; print(sys.executable)"]), "");
    let hang = first_failure(&folder, &format!("--no-shrink -- {} -S stuck.py", python.stdout));
    assert!(text(&hang, "message").contains("[get]\n      take (stuck.py:3)"), "{hang}");
}

#[test]
fn npm_builds_once_and_natively_and_only_its_test_is_simulated() {
    let package = r#"{"name": "shop", "scripts": {
        "pretest": "npm run compile", "compile": "./tsc", "posttest": "rm -f report",
        "test": "grep built log && echo tested >> log && test $npm_package_name ="
    }}"#;
    let folder = require!(project(&["npm"], &[("package.json", package)]));
    write_program(&folder, "tsc", "echo built >> log");
    folder.run("test --runs 3 -- npm test --offline -- shop").expect_code(0);
    assert_eq!(folder.read("log"), "built\n");
    folder.run("test --runs 3 --no-shrink -- npm test --offline -- other").expect_code(1);
}

/// The campaign finds the race for the last seat, names the test as its runner does, and replays.
#[track_caller]
fn assert_finds_the_race(folder: &Workdir, command: &str, test: &str) {
    let failure = first_failure(folder, &format!("--no-shrink -- {command}"));
    assert_eq!([text(&failure, "test"), text(&failure, "verdict")], [test, "flaky"], "{failure}");
    assert!(text(&failure, "message").contains("the last seat was sold twice"), "{failure}");
    assert_same_run(folder.run(&format!("replay {}", text(&failure, "out"))));
}

#[test]
#[ignore = "its runner is a download; `.ci/run test-runners` runs it"]
fn a_race_is_found_under_nextest() {
    let files = [("Cargo.toml", MANIFEST), ("lib.rs", &blocks(TUTORIAL, "rust")[0])];
    let folder = require!(project(&["cargo", "cargo-nextest"], &files));
    assert_finds_the_race(&folder, "cargo nextest run --target-dir target", "last_seat");
}

#[test]
#[ignore = "its runner is a download; `.ci/run test-runners` runs it"]
fn a_race_is_found_under_pytest() {
    let folder =
        require!(project(&["pytest"], &[("test_seats.py", include_str!("test_seats.py"))]));
    assert_finds_the_race(&folder, "pytest", "test_seats.py::test_last_seat");
}

#[test]
#[ignore = "Maven downloads its plugins, and is slow; `.ci/run test-runners` runs it"]
fn a_race_is_found_under_maven() {
    let files =
        [("pom.xml", include_str!("pom.xml")), ("SeatTest.java", include_str!("SeatTest.java"))];
    let folder = require!(project(&["mvn"], &files));
    assert_finds_the_race(&folder, "mvn test", "SeatTest.lastSeat");
}
