//! Tests `quorate trace validate`: it accepts the trace of a run, and finds a change in it.

use insta::assert_snapshot;
use serde_json::{Value, json};

use crate::common::Workdir;

#[test]
fn the_specification_allows_a_trace_and_refuses_a_changed_one() {
    let workdir = Workdir::new();
    workdir.run("replay smoke --seed 3 --out .").expect_code(0);
    let valid = workdir.run("trace validate trace.jsonl --format json").expect_code(0);
    let line = &valid.json_lines()[0];
    assert_eq!(line["verdict"], json!("valid"));
    assert!(line["events"].as_u64() > Some(1000), "{line}");

    // The changed line puts a follower into another term without a reason.
    let text = workdir.read("trace.jsonl");
    let mut lines: Vec<String> = text.lines().map(str::to_owned).collect();
    let parse = |line: &String| serde_json::from_str::<Value>(line).expect("it is JSON");
    let follows = |line: Value| line["timer"].is_u64() && line["state"]["role"] == "follower";
    let at = lines.iter().rposition(|line| follows(parse(line))).expect("followers have timers");
    let mut step = parse(&lines[at]);
    let term = step["state"]["term"].as_u64().expect("it has a term");
    step["state"]["term"] = json!(term + 5);
    lines[at] = step.to_string();
    workdir.write("changed.jsonl", &lines.join("\n"));
    let told = workdir.run("trace validate changed.jsonl").expect_code(1).stdout;
    assert!(told.starts_with(&format!("invalid  changed.jsonl:{}", at + 1)), "{told}");
    assert!(
        told.contains(&format!("from term {term} to {}; allowed is: Stand", term + 5)),
        "{told}"
    );

    workdir.write("other.jsonl", "no trace\n");
    assert_snapshot!(workdir.run("trace validate other.jsonl").expect_refusal(), @"
    $ quorate trace validate other.jsonl
    --- stderr
    error: other.jsonl:1: expected ident at line 1 column 2
    help:  give a trace.jsonl that quorate has written
    --- exit code 2
    ");
}
