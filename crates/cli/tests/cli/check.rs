//! Tests `quorate check`: verdicts, exit codes, and messages about files that are no histories.

use std::path::Path;

use crate::common::{run, run_with_input, write};
use serde_json::json;
use tempfile::TempDir;

const HEADER: &str = r#"{"format":"quorate-history","version":1,"model":"register","source":{}}"#;

const HISTORIES: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../histories/");

/// A register that is written with 1 and then read as `read`.
fn write_then_read(read: u64) -> String {
    [
        HEADER,
        r#"{"time":1,"client":1,"id":1,"type":"invoke","op":{"f":"write","key":"x","value":1}}"#,
        r#"{"time":5,"client":1,"id":1,"type":"ok","result":{}}"#,
        r#"{"time":6,"client":2,"id":2,"type":"invoke","op":{"f":"read","key":"x"}}"#,
        &format!(r#"{{"time":8,"client":2,"id":2,"type":"ok","result":{{"value":{read}}}}}"#),
        "",
    ]
    .join("\n")
}

/// Concurrent compare-and-swaps of one key, from every one of `values` values to every other. All
/// succeed, so together they form a cycle and end with the first value; yet a later read sees
/// another value. A search refutes that only after trying every possible order.
fn hard(values: u64) -> String {
    let operation = |id: u64, times: [u64; 2], op: &str, result: &str| {
        [
            (
                times[0],
                id,
                format!(
                    r#"{{"time":{},"client":{id},"id":{id},"type":"invoke","op":{op}}}"#,
                    times[0]
                ),
            ),
            (
                times[1],
                id,
                format!(
                    r#"{{"time":{},"client":{id},"id":{id},"type":"ok","result":{result}}}"#,
                    times[1]
                ),
            ),
        ]
    };
    let mut events = Vec::new();
    events.extend(operation(1, [1, 2], r#"{"f":"write","key":"x","value":0}"#, "{}"));
    let pairs = (0..values).flat_map(|old| (0..values).map(move |new| (old, new)));
    for (id, (old, new)) in (2..).zip(pairs.filter(|(old, new)| old != new)) {
        let cas = format!(r#"{{"f":"cas","key":"x","old":{old},"new":{new}}}"#);
        events.extend(operation(id, [10, 20], &cas, r#"{"succeeded":true}"#));
    }
    events.extend(operation(1000, [30, 40], r#"{"f":"read","key":"x"}"#, r#"{"value":1}"#));
    events.sort_by_key(|(time, id, _)| (*time, *id));
    let mut lines = vec![HEADER.to_owned()];
    lines.extend(events.into_iter().map(|(_, _, line)| line));
    lines.join("\n") + "\n"
}

fn folder() -> TempDir {
    tempfile::tempdir().expect("there is room for a folder")
}

fn text(path: &Path) -> String {
    path.display().to_string()
}

#[test]
fn a_valid_history_exits_with_0() {
    let dir = folder();
    let file = text(&write(dir.path(), "a.jsonl", &write_then_read(1)));
    let run = run(["check", &file]).expect_code(0);
    assert!(run.stdout.starts_with(&format!("valid    {file}  (register, 2 operations, ")));
    assert_eq!(run.stderr, "");
}

#[test]
fn an_invalid_history_exits_with_1_and_names_line_client_and_key() {
    let dir = folder();
    let file = write(dir.path(), "a.jsonl", &write_then_read(2));
    let run = run(["check", &text(&file)]).expect_code(1);
    assert!(run.stdout.starts_with("invalid  "), "{}", run.stdout);
    let told = "\n  Line 5: client 2 read 2 from \"x\", but it can only have been 1.\n  \
                Nobody had begun to write 2 by then.\n";
    assert!(run.stdout.contains(told), "{}", run.stdout);
    assert!(run.stdout.contains("linearizability"), "{}", run.stdout);
}

#[test]
fn an_undecided_history_exits_with_3_and_says_which_limit() {
    let dir = folder();
    let file = write(dir.path(), "a.jsonl", &hard(6));
    let run = run(["check", &text(&file), "--memory", "1kB", "--timeout", "10m"]).expect_code(3);
    assert!(run.stdout.starts_with("unknown  "), "{}", run.stdout);
    assert!(run.stdout.contains("1000 bytes of memory"), "{}", run.stdout);
}

#[test]
fn time_that_is_up_leaves_a_history_undecided() {
    let dir = folder();
    let file = write(dir.path(), "a.jsonl", &hard(7));
    let limits = ["--timeout", "50ms", "--memory", "4GiB"];
    let run = run(["check", &text(&file)].into_iter().chain(limits)).expect_code(3);
    assert!(run.stdout.contains("time was up"), "{}", run.stdout);
}

#[test]
fn json_lines_have_the_fields_of_the_contract() {
    let dir = folder();
    let valid = text(&write(dir.path(), "valid.jsonl", &write_then_read(1)));
    let invalid = text(&write(dir.path(), "invalid.jsonl", &write_then_read(2)));
    let unknown = text(&write(dir.path(), "unknown.jsonl", &hard(6)));
    let args = ["check", "--format", "json", "--memory", "1kB", &valid, &invalid, &unknown];
    let run = run(args).expect_code(1);
    let lines = run.json_lines();
    let verdicts: Vec<_> = lines.iter().map(|line| line["verdict"].clone()).collect();
    assert_eq!(verdicts, [json!("valid"), json!("invalid"), json!("unknown")]);
    for (line, file) in lines.iter().zip([&valid, &invalid, &unknown]) {
        assert_eq!(line["file"], json!(file));
        assert_eq!(line["model"], json!("register"));
        assert!(line["operations"].as_u64().is_some_and(|n| n >= 2), "{line}");
        assert!(line["duration_ns"].as_u64().is_some_and(|n| n > 0), "{line}");
    }
    assert_eq!(lines[0].as_object().map(|line| line.len()), Some(5), "{}", lines[0]);
    assert_eq!(lines[1]["guarantee"], json!("linearizability"));
    assert_eq!(lines[1]["counterexample"][0], json!(2), "the operation at fault comes first");
    assert!(lines[1]["reason"].as_str().is_some_and(|reason| reason.contains("operation 2")));
    assert!(lines[2]["reason"].as_str().is_some_and(|reason| reason.contains("limit")));
}

/// A write of 1, a good read, a write of another key, a write of 2, and a read that answers 1.
fn stale_read() -> String {
    let mut lines = vec![HEADER.to_owned()];
    for (id, op, result) in [
        (1, r#"{"f":"write","key":"x","value":1}"#, "{}"),
        (2, r#"{"f":"read","key":"y"}"#, r#"{"value":null}"#),
        (3, r#"{"f":"write","key":"y","value":5}"#, "{}"),
        (4, r#"{"f":"write","key":"x","value":2}"#, "{}"),
        (5, r#"{"f":"read","key":"x"}"#, r#"{"value":1}"#),
    ] {
        let (start, end) = (10 * id, 10 * id + 5);
        let head = format!(r#""client":{id},"id":{id}"#);
        lines.push(format!(r#"{{"time":{start},{head},"type":"invoke","op":{op}}}"#));
        lines.push(format!(r#"{{"time":{end},{head},"type":"ok","result":{result}}}"#));
    }
    lines.join("\n") + "\n"
}

#[test]
fn minimize_lists_the_operations_that_refute_a_history_and_no_others() {
    let dir = folder();
    let file = text(&write(dir.path(), "a.jsonl", &stale_read()));
    let shown = run(["check", "--minimize", &file]).expect_code(1).stdout;
    assert!(shown.contains("refuted by these 3 of 5 answers, whatever became"), "{shown}");
    for line in ["write 1", "write 2", "read 1"] {
        assert!(shown.contains(&format!("  {line}  ")), "no {line} in {shown}");
    }
    assert!(!shown.contains("read null") && !shown.contains("write 5"), "{shown}");
    // The output also shows the operations that explain the wrong answer.
    let log = format!("{HISTORIES}foreign/samples/register-unanswered-write.log");
    let shown = run(["check", "--minimize", &log]).expect_code(1).stdout;
    assert!(shown.contains("\n  refuted by the answers of 3 of 30, whatever"), "{shown}");
    assert_eq!(shown.matches('✗').count(), 2, "{shown}");
}

#[test]
fn minimize_puts_the_operations_into_the_json_line() {
    let dir = folder();
    let file = text(&write(dir.path(), "a.jsonl", &stale_read()));
    let valid = text(&write(dir.path(), "valid.jsonl", &write_then_read(1)));
    let args = ["check", "--format", "json", "--minimize", &file, &valid];
    let lines = run(args).expect_code(1).json_lines();
    assert_eq!(lines[0]["counterexample"], json!([1, 4, 5]));
    assert_eq!(lines[1].get("counterexample"), None, "a valid history has none");
}

#[test]
fn check_reports_how_far_a_history_is_valid() {
    let dir = folder();
    // The events after the stale read are wrong as well, but say less.
    let later = [
        r#"{"time":60,"client":5,"id":6,"type":"invoke","op":{"f":"read","key":"a"}}"#,
        r#"{"time":65,"client":5,"id":6,"type":"ok","result":{"value":"never written"}}"#,
    ];
    let file = text(&write(dir.path(), "a.jsonl", &(stale_read() + &later.join("\n") + "\n")));
    let shown = run(["check", &file]).expect_code(1).stdout;
    assert!(shown.contains("\n  Line 11: client 5 read 1 from \"x\", but "), "{shown}");
    assert!(shown.contains("valid for:  9 events, before line 11, at 55 ns"), "{shown}");
    let lines = run(["check", "--format", "json", &file]).expect_code(1).json_lines();
    assert_eq!(lines[0]["valid_until"], json!({ "events": 9, "operation": 5, "time": 55 }));
}

#[test]
fn json_gives_a_valid_history_its_witness_and_a_bad_file_its_error() {
    let dir = folder();
    let valid = text(&write(dir.path(), "valid.jsonl", &write_then_read(1)));
    let bad = text(&write(dir.path(), "bad.jsonl", "hello\n"));
    let args = ["check", "--format", "json", "--minimize", &valid, &bad];
    let lines = run(args).expect_code(2).json_lines();
    assert_eq!(lines[0]["witness"], json!([1, 2]));
    assert_eq!(lines[1]["file"], json!(bad));
    assert!(lines[1]["error"].as_str().is_some_and(|error| error.contains(":1: ")), "{lines:?}");
}

#[test]
fn a_bad_file_exits_with_2_names_its_line_and_does_not_keep_the_others_from_being_checked() {
    let dir = folder();
    let garbage = text(&write(dir.path(), "garbage.jsonl", "hello\n"));
    let empty = text(&write(dir.path(), "empty.jsonl", ""));
    let whole = write_then_read(1);
    let cut = text(&write(dir.path(), "cut.jsonl", &whole[..whole.len() - 10]));
    let mut lines: Vec<_> = whole.lines().collect();
    lines[2] = "}{";
    let broken = text(&write(dir.path(), "broken.jsonl", &(lines.join("\n") + "\n")));
    let invalid = text(&write(dir.path(), "invalid.jsonl", &write_then_read(2)));
    let valid = text(&write(dir.path(), "valid.jsonl", &whole));
    let run = run(["check", &garbage, &empty, &cut, &broken, &invalid, &valid]).expect_code(2);
    for place in [
        format!("{garbage}:1:"),
        format!("{empty}:1:"),
        format!("{cut}:5:"),
        format!("{broken}:3:"),
    ] {
        assert!(run.stderr.contains(&place), "{place} in {}", run.stderr);
    }
    assert!(run.stdout.contains(&format!("invalid  {invalid}")), "{}", run.stdout);
    assert!(run.stdout.contains(&format!("valid    {valid}")), "{}", run.stdout);
    let summary = "6 files: 1 valid, 1 invalid, 4 unreadable\n";
    assert!(run.stdout.ends_with(summary), "{}", run.stdout);
}

#[test]
fn events_out_of_order_are_sorted_and_the_remark_comes_once() {
    let text = write_then_read(1);
    let mut lines: Vec<&str> = text.lines().collect();
    lines.swap(1, 4);
    lines.swap(2, 3);
    let text = lines.join("\n").replace(":5,", ":5.5,");
    let run = run_with_input(["check", "-"], &text).expect_code(0);
    assert_eq!(run.stderr.matches("the events were sorted by time").count(), 1, "{run:?}");
    assert_eq!(run.stderr.matches("the time is no whole number").count(), 1, "{run:?}");
}

#[test]
fn answers_that_contradict_each_other_are_all_marked() {
    let put = |id: u64| {
        format!(
            r#"{{"time":1,"client":{id},"id":{id},"type":"invoke","op":{{"f":"put","key":"a","value":"{id}"}}}}"#
        )
    };
    let read = |id: u64, value: u64| {
        let (from, to) = (10 * id, 10 * id + 5);
        let who = format!(r#""client":{id},"id":{id}"#);
        format!(
            r#"{{"time":{from},{who},"type":"invoke","op":{{"f":"range","key":"a"}}}}
{{"time":{to},{who},"type":"ok","result":{{"revision":2,"kvs":[{{"key":"a","value":"{value}","mod":2}}]}}}}"#
        )
    };
    let header = HEADER.replace("register", "etcd");
    let text = [header, put(1), put(2), read(3, 1), read(4, 2)].join("\n");
    let run = run_with_input(["check", "-"], &text).expect_code(1);
    assert!(run.stdout.contains("Answers contradict each other"), "{}", run.stdout);
    assert_eq!(run.stdout.matches('✗').count(), 2, "{}", run.stdout);
}

#[test]
fn a_folder_and_a_missing_file_are_refused_with_a_hint() {
    let dir = folder();
    let run_folder = run(["check", &text(dir.path())]).expect_code(2);
    assert!(run_folder.stderr.contains("is a folder"), "{}", run_folder.stderr);
    assert!(run_folder.stderr.contains("no history in it"), "{}", run_folder.stderr);
    // Jepsen's folder of a test has its history among other files, and its store a link to the last
    // one.
    std::fs::create_dir(dir.path().join("latest")).expect("there is room for a folder");
    write(dir.path(), "latest/history.edn", "");
    let store = run(["check", &text(dir.path())]).expect_code(2).stderr;
    assert!(store.contains("latest/history.edn\n"), "{store}");
    write(dir.path(), "jepsen.log", "");
    write(dir.path(), "history.edn", "");
    let run_folder = run(["check", &text(dir.path())]).expect_code(2);
    let history = text(&dir.path().join("history.edn"));
    assert!(run_folder.stderr.contains(&format!("quorate check {history}\n")), "{run_folder:?}");
    let missing = run(["check", &text(&dir.path().join("nothing.jsonl"))]).expect_code(2);
    assert!(missing.stderr.contains("there is no file"), "{}", missing.stderr);
}

#[test]
fn standard_input_is_read_for_a_dash() {
    let run = run_with_input(["check", "-", "--format", "json"], &write_then_read(2));
    let run = run.expect_code(1);
    assert_eq!(run.json_lines()[0]["file"], json!("-"));
    let garbage = run_with_input(["check", "-"], "nonsense\n").expect_code(2);
    assert!(garbage.stderr.contains("standard input:1:"), "{}", garbage.stderr);
}

#[test]
fn another_model_than_the_one_asked_for_is_refused() {
    let dir = folder();
    let file = text(&write(dir.path(), "a.jsonl", &write_then_read(1)));
    run(["check", "--model", "register", &file]).expect_code(0);
    let refused = run(["check", "--model", "etcd", &file]).expect_code(2);
    assert!(refused.stderr.contains(&format!("{file}:1: ")), "{}", refused.stderr);
    assert!(refused.stderr.contains("use --model register"), "{}", refused.stderr);
}

#[test]
fn certificates_are_written_for_both_verdicts_and_verified_against_the_history_alone() {
    let dir = folder();
    let valid = text(&write(dir.path(), "valid.jsonl", &write_then_read(1)));
    let invalid = text(&write(dir.path(), "invalid.jsonl", &stale_read()));
    let proof = text(&dir.path().join("proof.jsonl"));
    run(["check", &valid, &invalid, "--certificate", &proof]).expect_code(1);
    let shown = run(["verify", &proof]).expect_code(0).stdout;
    assert_eq!(shown, format!("proved    {valid} is valid\nproved    {invalid} is invalid\n"));
    // The same claims about another history prove nothing.
    write(dir.path(), "valid.jsonl", &write_then_read(2));
    let lines = run(["verify", "--format", "json", &proof]).expect_code(1).json_lines();
    assert_eq!((&lines[0]["verified"], &lines[1]["verified"]), (&json!(false), &json!(true)));
    assert!(lines[0]["reason"].as_str().is_some_and(|reason| reason.contains("operation 2")));
    run(["verify", &valid]).expect_code(2);
}

#[test]
fn each_guarantee_has_a_verdict_of_its_own() {
    let file = format!("{HISTORIES}valid/etcd-serializable-not-monotonic.jsonl");
    let shown = run(["check", &file]).expect_code(0).stdout;
    assert!(shown.contains("\n  monotonic reads: invalid: operation 4 "), "{shown}");
    let file = format!("{HISTORIES}invalid/etcd-watch-missing.jsonl");
    let lines = run(["check", "--format", "json", &file]).expect_code(1).json_lines();
    let each = lines[0]["guarantees"].as_array().expect("they are listed");
    let verdict = |name: &str| {
        let one = each.iter().find(|one| one["guarantee"] == json!(name));
        one.map(|one| one["verdict"].clone())
    };
    assert_eq!(verdict("watches"), Some(json!("invalid")));
    assert_eq!(verdict("linearizability"), Some(json!("valid")));
}

#[test]
fn a_certificate_never_takes_the_place_of_its_history() {
    let dir = folder();
    let file = text(&write(dir.path(), "a.jsonl", &stale_read()));
    let refused = run(["check", &file, "--certificate", &file]).expect_code(2).stderr;
    assert!(refused.contains("both an input and the output"), "{refused}");
    run(["check", &file]).expect_code(1);
    let empty = text(&write(dir.path(), "empty", ""));
    let refused = run(["verify", &empty]).expect_code(2).stderr;
    assert!(refused.contains("holds no certificate"), "{refused}");
}

#[test]
fn a_file_without_an_operation_in_the_format_that_was_named_is_refused() {
    let dir = folder();
    let prose = text(&write(dir.path(), "prose.txt", "nothing\nto see\n"));
    let refused = run(["check", &prose, "--from", "jepsen-log"]).expect_code(2).stderr;
    assert!(refused.contains("holds no operation"), "{refused}");
}

#[test]
fn a_history_of_which_nothing_was_observed_is_unknown() {
    let silent = write_then_read(1).replace(r#"{"value":1}}"#, "{}}");
    let run = run_with_input(["check", "-"], &silent).expect_code(3);
    assert!(
        run.stdout.contains("no answer says anything, so there is nothing to judge"),
        "{run:?}"
    );
}

#[test]
fn an_inferred_initial_value_is_reported_and_can_be_overridden() {
    let file = format!("{HISTORIES}foreign/samples/transactions-on-registers.edn");
    let taken = run(["check", &file]).expect_code(0);
    assert!(taken.stderr.contains("registers are taken to start with 0"), "{taken:?}");
    assert!(
        taken.stdout.contains("(kv, 3 operations"),
        "it is no operation of the file: {taken:?}"
    );
    let lines = run(["check", &file, "--format", "json"]).expect_code(0).json_lines();
    assert_eq!(lines[0]["initial"], json!(0));
    let null = run(["check", &file, "--initial", "null"]).expect_code(1);
    assert_eq!(null.stderr, "");
    let lists = format!("{HISTORIES}foreign/samples/transactions-on-lists.edn");
    let refused = run(["check", &lists, "--initial", "0"]).expect_code(2).stderr;
    assert!(refused.contains("--initial is for registers"), "{refused}");

    let phantom = "jepsen.util - 0 :invoke :read nil\njepsen.util - 0 :ok :read 77\n";
    let phantom = run_with_input(["check", "-"], phantom).expect_code(1);
    assert!(phantom.stderr.contains("say so with --initial 77"), "{phantom:?}");
}
