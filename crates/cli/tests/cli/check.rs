//! Tests `quorate check`: verdicts, exit codes, and messages about files that are no histories.

use insta::assert_snapshot;
use serde_json::json;

use crate::common::{Workdir, run_in_corpus, run_with_input};
use crate::transcript::{refusals, transcript};

const HEADER: &str = r#"{"format":"quorate-history","version":1,"model":"register","source":{}}"#;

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

#[test]
fn a_valid_history_exits_with_0() {
    let workdir = Workdir::with("a.jsonl", &write_then_read(1));
    assert_snapshot!(workdir.run("check a.jsonl").expect_code(0), @"
    $ quorate check a.jsonl
    valid    a.jsonl  (register, 2 operations, [TIME])
      outcomes:   read 1 ok; write 1 ok
    --- exit code 0
    ");
}

#[test]
fn an_invalid_history_exits_with_1_and_names_line_client_and_key() {
    let workdir = Workdir::with("a.jsonl", &write_then_read(2));
    assert_snapshot!(workdir.run("check a.jsonl").expect_code(1), @r#"
    $ quorate check a.jsonl
    invalid  a.jsonl  (register, 2 operations, [TIME])
      Line 5: client 2 read 2 from "x", but it can only have been 1.
      Nobody had begun to write 2 by then.

        line  time  client
      ✗ 4–5   6 ns  2       read 2

      guarantee:  linearizability
      valid for:  3 events, before line 5, at 8 ns
      outcomes:   read 1 ok; write 1 ok
    --- exit code 1
    "#);
}

#[test]
fn an_undecided_history_exits_with_3_and_says_which_limit() {
    let workdir = Workdir::with("a.jsonl", &hard(6));
    assert_snapshot!(workdir.run("check a.jsonl --memory 1kB --for 10m").expect_code(3), @r#"
    $ quorate check a.jsonl --memory 1kB --for 10m
    unknown  a.jsonl  (register, 32 operations, [TIME])
      the limit of 1000 bytes of memory was reached; key "x" is explained up to operation 27's completion
      outcomes:   cas 30 ok; read 1 ok; write 1 ok
    --- exit code 3
    "#);
}

#[test]
fn time_that_is_up_leaves_a_history_undecided() {
    let workdir = Workdir::with("a.jsonl", &hard(7));
    let run = workdir.run("check a.jsonl --for 50ms --memory 4GiB").expect_code(3);
    // The report goes on with how far the search came, which depends on the machine.
    assert!(run.stdout.contains("\n  the time was up"), "{run}");
}

#[test]
fn json_lines_have_the_fields_of_the_contract() {
    let workdir = Workdir::with("valid", &write_then_read(1));
    workdir.write("invalid", &write_then_read(2));
    workdir.write("unknown", &hard(6));
    let run = workdir.run("check --format json --memory 1kB valid invalid unknown");
    let lines = run.expect_code(1).json_lines();
    let verdicts: Vec<_> = lines.iter().map(|line| line["verdict"].clone()).collect();
    assert_eq!(verdicts, [json!("valid"), json!("invalid"), json!("unknown")]);
    for (line, file) in lines.iter().zip(["valid", "invalid", "unknown"]) {
        assert_eq!(line["file"], json!(file));
        assert_eq!(line["model"], json!("register"));
        assert!(line["operations"].as_u64().is_some_and(|n| n >= 2), "{line}");
        assert!(line["duration_ns"].as_u64().is_some_and(|n| n > 0), "{line}");
    }
    assert_eq!(lines[0].as_object().map(|line| line.len()), Some(6), "{}", lines[0]);
    assert_eq!(lines[0]["outcomes"]["write"], json!({ "ok": 1, "failed": 0, "unknown": 0 }));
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
    let workdir = Workdir::with("a.jsonl", &stale_read());
    assert_snapshot!(workdir.run("check --minimize a.jsonl").expect_code(1), @r#"
    $ quorate check --minimize a.jsonl
    invalid  a.jsonl  (register, 5 operations, [TIME])
      Line 11: client 5 read 1 from "x", but it can only have been 2.
      Client 4 had written 2 before (line 9), and nobody wrote 1 after that.

        line   time   client
        2–3    10 ns  1       write 1  ├───┤
        8–9    40 ns  4       write 2          ├───┤
      ✗ 10–11  50 ns  5       read 1                   ├━━━┤

      guarantee:  linearizability
      valid for:  9 events, before line 11, at 55 ns
      refuted by these 3 of 5 answers, whatever became of the others
      outcomes:   read 2 ok; write 3 ok
    --- exit code 1
    "#);
    // The output also shows the operations that explain the wrong answer.
    let run = run_in_corpus("check --minimize foreign/samples/register-unanswered-write.log");
    assert_snapshot!(run.expect_code(1), @"
    $ quorate check --minimize foreign/samples/register-unanswered-write.log
    invalid  foreign/samples/register-unanswered-write.log  (register, 30 operations, [TIME])
      Line 53: client 2 read 4, but it can only have been 2 or 5.
      Client 0 had written 2 before (line 36), and nobody else wrote 4 after that.
      Client 3's write 4 (line 11, no answer) had taken effect before: client 2 had
      read 4 (line 13).

        line   client
        6–13   2       read 4              ├───────────┤
        9–20   0       read null               ├───────────┤
        11–    3       write 4, no answer          ├───────────────────────→
        25–36  0       write 2                                 ├───┤
      ✗ 47–53  2       read 4                                          ├━━━┤

      guarantee:  linearizability
      valid for:  52 events, before line 53
      refuted by the answers of 3 of 30, whatever became of the others:
        line   client
        11–    3       write 4, no answer  ├───────────────→
        21–24  0       cas 4 → 2               ├───┤
      ✗ 47–53  2       read 4                          ├━━━┤
      outcomes:   cas 3 ok, 4 failed, 1 unknown
                  read 16 ok, 1 failed
                  write 4 ok, 1 unknown
    --- exit code 1
    ");
}

#[test]
fn minimize_puts_the_operations_into_the_json_line() {
    let workdir = Workdir::with("invalid", &stale_read());
    workdir.write("valid", &write_then_read(1));
    let run = workdir.run("check --format json --minimize invalid valid");
    let lines = run.expect_code(1).json_lines();
    assert_eq!(lines[0]["counterexample"], json!([1, 4, 5]));
    assert_eq!(lines[1].get("counterexample"), None, "a valid history has none");
}

#[test]
fn check_reports_how_far_a_history_is_valid() {
    // The events after the stale read are wrong as well, but say less.
    let later = [
        r#"{"time":60,"client":5,"id":6,"type":"invoke","op":{"f":"read","key":"a"}}"#,
        r#"{"time":65,"client":5,"id":6,"type":"ok","result":{"value":"never written"}}"#,
    ];
    let workdir = Workdir::with("a.jsonl", &(stale_read() + &later.join("\n") + "\n"));
    assert_snapshot!(workdir.run("check a.jsonl").expect_code(1), @r#"
    $ quorate check a.jsonl
    invalid  a.jsonl  (register, 6 operations, [TIME])
      Line 11: client 5 read 1 from "x", but it can only have been 2.
      Client 4 had written 2 before (line 9), and nobody wrote 1 after that.

        line   time   client
        2–3    10 ns  1       write 1  ├───┤
        8–9    40 ns  4       write 2          ├───┤
      ✗ 10–11  50 ns  5       read 1                   ├━━━┤

      guarantee:  linearizability
      valid for:  9 events, before line 11, at 55 ns
      outcomes:   read 3 ok; write 3 ok
    --- exit code 1
    "#);
    let lines = workdir.run("check --format json a.jsonl").expect_code(1).json_lines();
    assert_eq!(lines[0]["valid_until"], json!({ "events": 9, "operation": 5, "time": 55 }));
}

#[test]
fn json_gives_a_valid_history_its_witness_and_a_bad_file_its_error() {
    let workdir = Workdir::with("valid", &write_then_read(1));
    workdir.write("bad", "hello\n");
    let lines = workdir.run("check --format json --minimize valid bad").expect_code(2).json_lines();
    assert_eq!(lines[0]["witness"], json!([1, 2]));
    assert_snapshot!(lines[1], @r#"{"error":"bad:1: the history's format is unknown: it has neither a header like {\"format\":\"quorate-history\",\"version\":1,\"model\":\"etcd\",\"source\":{}}, nor lines like 'jepsen.util - 0 :invoke :read nil' (Jepsen's log), nor maps like {:process 0, :type :invoke, :f :read, :value nil} (Jepsen's history.edn, Porcupine's kv)","file":"bad"}"#);
}

#[test]
fn a_bad_file_exits_with_2_names_its_line_and_does_not_keep_the_others_from_being_checked() {
    let whole = write_then_read(1);
    let workdir = Workdir::with("valid.jsonl", &whole);
    workdir.write("invalid.jsonl", &write_then_read(2));
    workdir.write("garbage.jsonl", "hello\n");
    workdir.write("empty.jsonl", "");
    workdir.write("cut.jsonl", &whole[..whole.len() - 10]);
    let mut lines: Vec<_> = whole.lines().collect();
    lines[2] = "}{";
    workdir.write("broken.jsonl", &(lines.join("\n") + "\n"));
    let args = "check garbage.jsonl empty.jsonl cut.jsonl broken.jsonl invalid.jsonl valid.jsonl";
    assert_snapshot!(workdir.run(args).expect_code(2), @r#"
    $ quorate check garbage.jsonl empty.jsonl cut.jsonl broken.jsonl invalid.jsonl valid.jsonl
    invalid  invalid.jsonl  (register, 2 operations, [TIME])
      Line 5: client 2 read 2 from "x", but it can only have been 1.
      Nobody had begun to write 2 by then.

        line  time  client
      ✗ 4–5   6 ns  2       read 2

      guarantee:  linearizability
      valid for:  3 events, before line 5, at 8 ns
      outcomes:   read 1 ok; write 1 ok
    valid    valid.jsonl  (register, 2 operations, [TIME])
      outcomes:   read 1 ok; write 1 ok
    6 files: 1 valid, 1 invalid, 4 unreadable
    --- stderr
    error: garbage.jsonl:1: the history's format is unknown: it has neither a header like {"format":"quorate-history","version":1,"model":"etcd","source":{}}, nor lines like 'jepsen.util - 0 :invoke :read nil' (Jepsen's log), nor maps like {:process 0, :type :invoke, :f :read, :value nil} (Jepsen's history.edn, Porcupine's kv)
    help:  if it is one of them, say which with --input-format
    error: empty.jsonl:1: the input is empty: a history starts with a header line, {"format":"quorate-history","version":1,"model":"etcd","source":{}}
    error: cut.jsonl:5:52: the file ends in the middle of this line: copy it again, or remove the line
    error: broken.jsonl:3:1: expected value
    --- exit code 2
    "#);
}

#[test]
fn events_out_of_order_are_sorted_and_the_remark_comes_once() {
    let text = write_then_read(1);
    let mut lines: Vec<&str> = text.lines().collect();
    lines.swap(1, 4);
    lines.swap(2, 3);
    let text = lines.join("\n").replace(":5,", ":5.5,");
    assert_snapshot!(run_with_input(["check", "-"], &text).expect_code(0), @"
    $ quorate check -
    valid    standard input  (register, 2 operations, [TIME])
      order:      3 events, from line 3: the times contradict the file's order; sorted by time
      outcomes:   read 1 ok; write 1 ok
    --- stderr
    standard input:3: this event happened before that of an earlier line, so the events were sorted by time
    standard input:4: the time is no whole number; times are taken as nanoseconds
    --- exit code 0
    ");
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
    assert_snapshot!(run_with_input(["check", "-"], &text).expect_code(1), @r#"
    $ quorate check -
    invalid  standard input  (etcd, 4 operations, [TIME])
      Answers contradict each other about what revision 2 wrote: operation 3 (range
      "a") shows key "a" with value "1"; operation 4 (range "a") shows key "a" with
      value "2".

        operation  line  time   client
      ✗ 3          4–5   30 ns  3       range "a", revision 2  ├━━━┤
      ✗ 4          6–7   40 ns  4       range "a", revision 2          ├━━━┤

      guarantee:  revisions
      valid for:  5 events, before line 7, at 45 ns
      kept:       read your writes, monotonic reads, monotonic writes, writes follow reads
      outcomes:   put 0 ok, 2 unknown; range 2 ok
    --- exit code 1
    "#);
}

#[test]
fn a_folder_and_a_missing_file_are_refused_with_a_hint() {
    // Jepsen's folder of a test has its history among other files, and its store a link to the last
    // one.
    let workdir = Workdir::new();
    for folder in ["empty", "store", "store/latest"] {
        std::fs::create_dir(workdir.join(folder)).expect("there is room for a folder");
    }
    workdir.write("store/latest/history.edn", "");
    workdir.write("store/latest/jepsen.log", "");
    let commands = ["check empty", "check store", "check store/latest", "check nothing.jsonl"];
    assert_snapshot!(refusals(&workdir, &commands));
}

#[test]
fn standard_input_is_read_for_a_dash() {
    let run = run_with_input(["check", "-", "--format", "json"], &write_then_read(2));
    let run = run.expect_code(1);
    assert_eq!(run.json_lines()[0]["file"], json!("-"));
    assert_snapshot!(run_with_input(["check", "-"], "nonsense\n").expect_refusal(), @r#"
    $ quorate check -
    --- stderr
    error: standard input:1: the history's format is unknown: it has neither a header like {"format":"quorate-history","version":1,"model":"etcd","source":{}}, nor lines like 'jepsen.util - 0 :invoke :read nil' (Jepsen's log), nor maps like {:process 0, :type :invoke, :f :read, :value nil} (Jepsen's history.edn, Porcupine's kv)
    help:  if it is one of them, say which with --input-format
    --- exit code 2
    "#);
}

#[test]
fn another_model_than_the_one_asked_for_is_refused() {
    let workdir = Workdir::with("a.jsonl", &write_then_read(1));
    workdir.run("check --model register a.jsonl").expect_code(0);
    assert_snapshot!(workdir.run("check --model etcd a.jsonl").expect_refusal(), @"
    $ quorate check --model etcd a.jsonl
    --- stderr
    error: a.jsonl:1: the history is of model register, not etcd
    help:  use --model register, or leave it out
    --- exit code 2
    ");
}

#[test]
fn certificates_are_written_for_both_verdicts_and_verified_against_the_history_alone() {
    let workdir = Workdir::with("valid.jsonl", &write_then_read(1));
    workdir.write("invalid.jsonl", &stale_read());
    workdir.run("check valid.jsonl invalid.jsonl --certificate proof.jsonl").expect_code(1);
    assert_snapshot!(workdir.run("verify proof.jsonl").expect_code(0), @"
    $ quorate verify proof.jsonl
    proved    valid.jsonl is valid
    proved    invalid.jsonl is invalid
    --- exit code 0
    ");
    // The same claims about another history prove nothing.
    workdir.write("valid.jsonl", &write_then_read(2));
    assert_snapshot!(workdir.run("verify --format json proof.jsonl").expect_code(1), @r#"
    $ quorate verify --format json proof.jsonl
    {"certificate":"proof.jsonl:1","history":"valid.jsonl","verdict":"valid","verified":false,"reason":"operation 2 would have had a different answer","outcomes":{"read":{"ok":1,"failed":0,"unknown":0},"write":{"ok":1,"failed":0,"unknown":0}}}
    {"certificate":"proof.jsonl:2","history":"invalid.jsonl","verdict":"invalid","verified":true,"outcomes":{"read":{"ok":2,"failed":0,"unknown":0},"write":{"ok":3,"failed":0,"unknown":0}}}
    --- exit code 1
    "#);
    assert_snapshot!(workdir.run("verify valid.jsonl").expect_code(2), @"
    $ quorate verify valid.jsonl
    --- stderr
    error: valid.jsonl:1: no certificate: missing field `history` at line 1 column 71
    help:  certificates are written by: quorate check HISTORY --certificate FILE
    --- exit code 2
    ");
}

#[test]
fn each_guarantee_has_a_verdict_of_its_own() {
    let run = run_in_corpus("check valid/etcd-serializable-not-monotonic.jsonl");
    assert_snapshot!(run.expect_code(0), @r#"
    $ quorate check valid/etcd-serializable-not-monotonic.jsonl
    valid    valid/etcd-serializable-not-monotonic.jsonl  (etcd, 4 operations, [TIME])
      monotonic reads: invalid: operation 4 (serializable range "a") was answered at revision 2, after operation 3 (serializable range "a") of the same client had been answered at revision 3
      kept:       linearizability, serializable reads, read your writes, monotonic writes, writes follow reads
      outcomes:   put 2 ok; range 2 ok
    --- exit code 0
    "#);
    let run = run_in_corpus("check --format json invalid/etcd-watch-missing.jsonl");
    let lines = run.expect_code(1).json_lines();
    let each = lines[0]["guarantees"].as_array().expect("they are listed");
    let verdict = |name: &str| {
        let one = each.iter().find(|one| one["guarantee"] == json!(name));
        one.map(|one| one["verdict"].clone())
    };
    assert_eq!(verdict("watches"), Some(json!("invalid")));
    assert_eq!(verdict("linearizability"), Some(json!("valid")));
}

#[test]
fn only_a_history_that_is_judged_replaces_the_certificates() {
    let workdir = Workdir::with("a.jsonl", &stale_read());
    for _ in 0..2 {
        workdir.run("check a.jsonl --certificate proof").expect_code(1);
    }
    workdir.run("check typo.jsonl --certificate proof").expect_code(2);
    let verified = workdir.run("verify proof --format json").expect_code(0);
    assert_eq!(verified.stdout.lines().count(), 1, "{verified}");
}

#[test]
fn a_certificate_never_takes_the_place_of_its_history() {
    let workdir = Workdir::with("a.jsonl", &stale_read());
    workdir.write("empty", "");
    let commands = ["check a.jsonl --certificate a.jsonl", "verify empty"];
    assert_snapshot!(refusals(&workdir, &commands), @"
    $ quorate check a.jsonl --certificate a.jsonl
    --- stderr
    error: a.jsonl is both an input and the output
    help:  pass another file to --certificate
    --- exit code 2

    $ quorate verify empty
    --- stderr
    error: empty holds no certificate
    help:  certificates are written by: quorate check HISTORY --certificate FILE
    --- exit code 2
    ");
    workdir.run("check a.jsonl").expect_code(1);
}

#[test]
fn a_file_without_an_operation_in_the_format_that_was_named_is_refused() {
    let workdir = Workdir::with("prose.txt", "nothing\nto see\n");
    assert_snapshot!(workdir.run("check prose.txt --input-format jepsen-log").expect_refusal(), @"
    $ quorate check prose.txt --input-format jepsen-log
    --- stderr
    error: prose.txt holds no operation, read as jepsen-log
    help:  leave --input-format out, and the content shows the format
    --- exit code 2
    ");
}

#[test]
fn a_history_of_which_nothing_was_observed_is_unknown() {
    let silent = write_then_read(1).replace(r#"{"value":1}}"#, "{}}");
    assert_snapshot!(run_with_input(["check", "-"], &silent).expect_code(3), @"
    $ quorate check -
    unknown  standard input  (register, 2 operations, [TIME])
      no answer says anything, so there is nothing to judge
      skipped:    1 event, in line 5: the answer has no value
      outcomes:   read 1 ok; write 1 ok
    --- stderr
    standard input: 1 of 1 answers say nothing that could be judged
    --- exit code 3
    ");
}

#[test]
fn an_inferred_initial_value_is_reported_and_can_be_overridden() {
    let registers = "check foreign/samples/transactions-on-registers.edn";
    let json = run_in_corpus(&format!("{registers} --format json")).expect_code(0);
    assert_eq!(json.json_lines()[0]["initial"], json!(0));
    let phantom = "jepsen.util - 0 :invoke :read nil\njepsen.util - 0 :ok :read 77\n";
    let runs = [
        run_in_corpus(registers).expect_code(0),
        run_in_corpus(&format!("{registers} --initial null")).expect_code(1),
        run_in_corpus("check foreign/samples/transactions-on-lists.edn --initial 0").expect_code(2),
        run_with_input(["check", "-"], phantom).expect_code(1),
    ];
    assert_snapshot!(transcript(runs));
}

#[test]
fn the_page_has_the_first_invalid_history_or_else_the_last() {
    let folder = Workdir::new();
    for (name, read) in [("good", 1), ("bad", 2), ("fine", 1)] {
        folder.write(&format!("{name}.jsonl"), &write_then_read(read));
    }
    for (second, code, drawn) in [("bad", 1, "bad.jsonl"), ("good", 0, "fine.jsonl")] {
        let command =
            format!("check good.jsonl {second}.jsonl fine.jsonl --page p.html --format json");
        let mut lines = folder.run(&command).expect_code(code).json_lines();
        lines.retain(|line| line.get("page").is_some());
        assert_eq!(lines, [json!({ "file": drawn, "page": "p.html" })]);
    }
}
