//! `quorate generate`: histories that `quorate check` finds valid.

use std::io::{BufRead, BufReader};
use std::process::Stdio;

use insta::assert_snapshot;

use crate::common::{Workdir, quorate, run, run_with_input};
use crate::transcript::refusals;

#[test]
fn generated_histories_are_valid_and_reproducible() {
    let dir = tempfile::tempdir().expect("there is room for a folder");
    let out = dir.path().join("out.jsonl").display().to_string();
    for (model, values) in [("etcd", None), ("register", Some("5")), ("kv", Some("2"))] {
        let mut args = vec!["generate", model, "--operations", "500", "--unknown", "10%"];
        args.extend(values.into_iter().flat_map(|values| ["--values", values]));
        let printed = run(&args).expect_code(0).stdout;
        let line = run_with_input(["check", "--format", "json", "-"], &printed).expect_code(0);
        assert_eq!(line.json_lines()[0]["operations"], 500, "{model}");
        assert_ne!(run(args.iter().chain(&["--seed", "2"])).expect_code(0).stdout, printed);
        args.extend(["--out", &out]);
        let to_file = run(&args).expect_code(0);
        assert!(to_file.stderr.contains(&format!("500 operations of model {model}")));
        // Writing a history that was read changes no byte.
        assert_eq!(run(["convert", &out]).expect_code(0).stdout, printed, "{model}");
    }
}

#[test]
fn options_of_etcd_stores_are_refused_for_other_models() {
    let commands = ["generate register --leases", "generate register --watches 2"];
    assert_snapshot!(refusals(&Workdir::new(), &commands), @"
    $ quorate generate register --leases
    --- stderr
    error: --leases is for etcd stores only
    help:  leave it out, or use: generate etcd --leases
    --- exit code 2

    $ quorate generate register --watches 2
    --- stderr
    error: --watches is for etcd stores only
    help:  leave it out, or use: generate etcd --watches
    --- exit code 2
    ");
}

#[test]
fn generate_ends_when_its_reader_goes_away() {
    let mut child = quorate()
        .args(["generate", "etcd", "--operations", "1000000000000"])
        .stdout(Stdio::piped())
        .spawn()
        .expect("the binary starts");
    let mut reader = BufReader::new(child.stdout.take().expect("it was piped"));
    let mut header = String::new();
    reader.read_line(&mut header).expect("it is UTF-8");
    assert!(header.starts_with(r#"{"format":"quorate-history""#), "{header}");
    drop(reader);
    assert!(child.wait().expect("it ends").success());
}
