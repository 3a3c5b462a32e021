//! With the feature `engine`, a test needs no installed quorate. `.ci/run built-in-engine` runs this.
#![cfg(all(target_os = "linux", target_arch = "x86_64"))]

use std::env;
use std::net::TcpListener;
use std::process::{Command, Output};

use quorate_harness::faults::Crash;
use quorate_harness::{Cluster, always};

#[test]
#[ignore = "the other test runs it"]
fn sample() {
    Cluster::new()
        .nodes(1, |node| {
            always!(node.restarts() == 0, "the node starts only once");
            Ok(TcpListener::bind((node.address(), 7000))?.accept().map(drop)?)
        })
        .fault(Crash::new().count(1))
        .seed(1)
        .run();
}

#[test]
fn a_failure_is_found_and_replayed_without_any_program() {
    let package = tempfile::tempdir().unwrap();
    let run = |command: &mut Command| -> Output {
        command.env_clear().env("PATH", "/bin").current_dir(&package).output().unwrap()
    };
    let test = run(Command::new(env::current_exe().unwrap()).args(["--ignored", "sample"]));
    let report = String::from_utf8_lossy(&test.stdout);
    assert!(report.contains(r#"the assertion "the node starts only once" is false"#), "{report}");

    let line = report.lines().find_map(|line| line.split_once("in 1 run: ")).expect(&report).1;
    let replay = run(Command::new("/bin/sh").args(["-c", line]));
    assert_eq!(replay.status.code(), Some(1), "{replay:?}");
    assert!(String::from_utf8_lossy(&replay.stdout).contains("trace    the same"), "{replay:?}");
}
