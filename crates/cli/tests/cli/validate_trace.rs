//! Tests `quorate trace validate`: it accepts the trace of a run, and finds a change in it.

use serde_json::{Value, json};

use crate::common::{run, write};

#[test]
#[expect(clippy::disallowed_methods, reason = "a test reads what was written")]
fn the_specification_allows_a_trace_and_refuses_a_changed_one() {
    let dir = tempfile::tempdir().expect("there is room for a folder");
    let out = dir.path().display().to_string();
    run(["replay", "partition-leader", "--seed", "3", "--out", &out]).expect_code(0);
    let file = dir.path().join("trace.jsonl");
    let name = file.display().to_string();
    let line =
        &run(["trace", "validate", &name, "--format", "json"]).expect_code(0).json_lines()[0];
    assert_eq!(line["verdict"], json!("valid"));
    assert!(line["events"].as_u64() > Some(1000), "{line}");

    // The changed line puts a follower into another term without a reason.
    let text = std::fs::read_to_string(&file).expect("it was written");
    let mut lines: Vec<Value> =
        text.lines().map(|line| serde_json::from_str(line).expect("it is JSON")).collect();
    let follows = |line: &Value| line["timer"].is_u64() && line["state"]["role"] == "follower";
    let at = lines.iter().rposition(follows).expect("followers have timers");
    let term = lines[at]["state"]["term"].as_u64().expect("it has a term");
    lines[at]["state"]["term"] = json!(term + 5);
    let text: Vec<String> = lines.iter().map(Value::to_string).collect();
    let changed = write(dir.path(), "changed.jsonl", &text.join("\n")).display().to_string();
    let told = run(["trace", "validate", &changed]).expect_code(1).stdout;
    assert!(told.starts_with(&format!("invalid  {changed}:{}", at + 1)), "{told}");
    assert!(
        told.contains(&format!("from term {term} to {}; allowed is: Stand", term + 5)),
        "{told}"
    );

    let other = write(dir.path(), "other.jsonl", "no trace\n").display().to_string();
    let refused = run(["trace", "validate", &other]).expect_code(2).stderr;
    assert!(refused.contains("other.jsonl:1: "), "{refused}");
}
