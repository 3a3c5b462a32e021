//! Tests how `quorate check` explains an invalid history: the wrong answer, why it is wrong, and a
//! drawing of the few operations that show it.

use insta::assert_snapshot;
use serde_json::{Value, json};

use crate::common::{Run, run, run_in_corpus, run_with_input};
use crate::transcript::transcript;

const HISTORIES: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../histories/");

/// Checks an invalid history among the samples of foreign formats.
fn check_sample(name: &str) -> Run {
    run_in_corpus(&format!("check foreign/samples/{name}")).expect_code(1)
}

/// A history of the model, in which each operation is written in two events: time, client and the
/// rest.
fn history(model: &str, events: &[(u64, u64, Value)]) -> String {
    let header = json!({"format": "quorate-history", "version": 1, "model": model, "source": {}});
    let mut lines = vec![header.to_string()];
    let mut operations = 0;
    let mut open = std::collections::BTreeMap::new();
    for (time, client, event) in events {
        let mut event = event.clone();
        if event["type"] == "invoke" {
            operations += 1;
            open.insert(client, operations);
        }
        event["time"] = json!(time);
        event["client"] = json!(client);
        event["id"] = json!(open[client]);
        lines.push(event.to_string());
    }
    lines.join("\n") + "\n"
}

fn ask(op: Value) -> Value {
    json!({"type": "invoke", "op": op})
}

fn answer(result: Value) -> Value {
    json!({"type": "ok", "result": result})
}

fn check(text: &str) -> Run {
    run_with_input(["check", "-"], text).expect_code(1)
}

#[test]
fn a_stale_read_is_explained_by_what_replaced_its_value() {
    assert_snapshot!(check_sample("register-stale-read.log"), @"
    $ quorate check foreign/samples/register-stale-read.log
    invalid  foreign/samples/register-stale-read.log  (register, 30 operations, [TIME])
      Line 44: client 3 read 4, but it can only have been 6.
      Client 1 had read 6 before (line 38), and nobody wrote 4 after that.

        line   client
        13–17  1       write 4  ├───┤
        37–38  1       read 6           ├───┤
      ✗ 42–44  3       read 4                   ├━━━┤

      guarantee:  linearizability
      valid for:  43 events, before line 44
      outcomes:   cas 1 ok, 3 failed; read 15 ok; write 11 ok
    --- exit code 1
    ");
}

#[test]
fn an_unanswered_write_is_explained_with_the_read_that_rules_it_out() {
    assert_snapshot!(check_sample("register-unanswered-write.log"), @"
    $ quorate check foreign/samples/register-unanswered-write.log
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
      outcomes:   cas 3 ok, 4 failed, 1 unknown
                  read 16 ok, 1 failed
                  write 4 ok, 1 unknown
    --- exit code 1
    ");
}

#[test]
fn explanations_name_places_as_the_file_numbers_them() {
    let samples = ["lists-reordered.edn", "register-lost-write.edn", "etcd-report-stale-read"];
    assert_snapshot!(transcript(samples.map(check_sample)));
}

#[test]
fn locks_queues_and_counters_are_explained_in_their_own_terms() {
    let samples = [
        "lock-held-twice.edn",
        "queue-lost-beyond-unknown.edn",
        "queue-lost-element.edn",
        "set-lost-element.edn",
        "counter-lost-update.edn",
    ];
    assert_snapshot!(transcript(samples.map(check_sample)));
}

#[test]
fn the_release_of_a_lock_that_nobody_acquired_is_explained() {
    let release = "{:process 0, :type :invoke, :f :release, :value nil}
                   {:process 0, :type :ok, :f :release, :value nil}";
    assert_snapshot!(check(release), @"
    $ quorate check -
    invalid  standard input  (register, 1 operation, [TIME])
      Line 2: client 0's release succeeded, but the lock can only have been free.
      Nobody had begun to acquire it by then.

        line  client
      ✗ 1–2   0       release

      guarantee:  linearizability
      valid for:  1 event, before line 2
      outcomes:   release 1 ok
    --- exit code 1
    ");
}

#[test]
fn an_explained_transaction_names_those_that_contradict_it() {
    let samples = ["transactions-write-skew.edn", "transactions-on-lists-torn.edn"];
    assert_snapshot!(transcript(samples.map(check_sample)));
    let unwritten = "{:process 0, :type :invoke, :f :txn, :value [[:r x nil] [:append x 1]]}
                     {:process 0, :type :ok, :f :txn, :value [[:r x [5]] [:append x 1]]}";
    assert_snapshot!(check(unwritten), @"
    $ quorate check -
    invalid  standard input  (kv, 1 operation, [TIME])
      garbage-read: T1 read [5] from key x, but nobody appended 5.

        T1  [[:r x [5]] [:append x 1]]
            client 0, line 1–2

      level:      strict-serializable, violated by garbage-read
      strongest:  none is proved
      valid for:  1 event, before line 2
      outcomes:   txn 1 ok
    --- exit code 1
    ");
}

#[test]
fn an_explained_comparison_names_the_write_that_decides_it() {
    assert_snapshot!(run_in_corpus("check invalid/etcd-cas-both.jsonl").expect_code(1), @r#"
    $ quorate check invalid/etcd-cas-both.jsonl
    invalid  invalid/etcd-cas-both.jsonl  (etcd, 3 operations, [TIME])
      Operation 3 (txn: if "n", put "n") at revision 4 answered that its comparisons
      hold, but not mod revision of "n" = 2: "n" was written at revision 3 by
      operation 2 (txn: if "n", put "n").

        operation  line  time   client
        2          5–7   30 ns  1       txn, revision 3  ├───┤
      ✗ 3          6–8   30 ns  2       txn, revision 4  ├━━━┤

      guarantee:  linearizability
      valid for:  6 events, before line 8, at 60 ns
      kept:       read your writes, monotonic reads, monotonic writes, writes follow reads
      skipped:    1 event, in line 2: faults and notes are no operations
      outcomes:   put 1 ok; txn 2 ok
    --- exit code 1
    "#);
}

#[test]
fn every_invalid_log_has_its_wrong_answer_in_a_drawing_of_80_columns() {
    let verdicts = include_str!("../../../../histories/foreign/samples/expected.tsv");
    let invalid = verdicts.lines().filter_map(|line| line.strip_suffix("\tinvalid"));
    let logs = invalid.filter(|file| file.ends_with(".log") || file.ends_with(".txt"));
    let files: Vec<String> =
        logs.map(|file| format!("{HISTORIES}foreign/samples/{file}")).collect();
    assert!(files.len() >= 4);
    expect_small_drawings(&files, 16);
}

/// Requires that the report of each of these invalid histories names the line of the wrong answer,
/// marks that answer in its drawing, and fits 80 columns and `max_lines` further lines before the
/// outcomes.
pub(crate) fn expect_small_drawings(files: &[String], max_lines: usize) {
    let args = std::iter::once("check").chain(files.iter().map(String::as_str));
    let shown = run(args).expect_code(1).stdout;
    let reports: Vec<&str> = shown.split("invalid  ").skip(1).collect();
    assert_eq!(reports.len(), files.len());
    for report in reports {
        let mut lines = report.lines().skip(1);
        let told = lines.next().and_then(|line| line.strip_prefix("  Line "));
        let (line, _) = told.and_then(|told| told.split_once(':')).expect(report);
        let drawn: Vec<&str> = lines.clone().filter(|line| line.starts_with("  ✗ ")).collect();
        assert_eq!(drawn.len(), 1, "{report}");
        assert!(drawn[0].contains(&format!("–{line} ")), "{report}");
        assert!(lines.clone().all(|line| line.chars().count() <= 80), "{report}");
        assert!(
            lines.take_while(|line| !line.contains("outcomes:")).count() <= max_lines,
            "{report}"
        );
        assert!(!report.contains("operation 4"), "{report}");
    }
}

#[test]
fn a_read_of_a_failed_writes_value_names_that_write() {
    let failed = json!({"type": "fail", "error": "no leader"});
    let run = check(&history(
        "register",
        &[
            (10, 1, ask(json!({"f": "write", "key": "x", "value": 1}))),
            (20, 1, answer(json!({}))),
            (30, 2, ask(json!({"f": "write", "key": "x", "value": 7}))),
            (40, 2, failed.clone()),
            (50, 2, ask(json!({"f": "write", "key": "x", "value": 8}))),
            (60, 2, failed),
            (70, 3, ask(json!({"f": "read", "key": "x"}))),
            (80, 3, answer(json!({"value": 7}))),
        ],
    ));
    assert_snapshot!(run, @r#"
    $ quorate check -
    invalid  standard input  (register, 4 operations, [TIME])
      Line 9: client 3 read 7 from "x", but it can only have been 1.
      Client 2's write 7 (line 5) failed with "no leader", and nobody else had begun
      to write 7.

        line  time   client
        4–5   30 ns  2       write 7 failed  ├───┤
      ✗ 8–9   70 ns  3       read 7                  ├━━━┤

      guarantee:  linearizability
      valid for:  7 events, before line 9, at 80 ns
      outcomes:   read 1 ok; write 1 ok, 2 failed
    --- exit code 1
    "#);
}

#[test]
fn a_write_invoked_at_the_time_of_the_read_counts_as_begun() {
    let read = |time, value| {
        [(time, 3, ask(json!({"f": "read", "key": "x"}))), (time + 5, 3, answer(value))]
    };
    let events = [
        &read(10, json!({"value": 1}))[..],
        &[(15, 1, ask(json!({"f": "write", "key": "x", "value": 1}))), (20, 1, answer(json!({})))],
        &read(30, json!({"value": null})),
    ];
    assert_snapshot!(check(&history("register", &events.concat())), @r#"
    $ quorate check -
    invalid  standard input  (register, 3 operations, [TIME])
      Line 7: client 3 read null from "x", but it can only have been 1.
      Client 1 had written 1 before (line 5), and nobody wrote null after that.

        line  time   client
        4–5   15 ns  1       write 1    ├───┤
      ✗ 6–7   30 ns  3       read null          ├━━━┤

      guarantee:  linearizability
      valid for:  5 events, before line 7, at 35 ns
      outcomes:   read 2 ok; write 1 ok
    --- exit code 1
    "#);
}

#[test]
fn the_nearest_operations_are_drawn_and_the_others_counted() {
    let append = |at: u64| {
        let op = json!({"f": "append", "key": "x", "value": "a"});
        [(10 * at, 1, ask(op)), (10 * at + 5, 1, answer(json!({})))]
    };
    let mut events: Vec<_> = (1..=15).flat_map(append).collect();
    events.push((200, 2, ask(json!({"f": "get", "key": "x"}))));
    events.push((210, 2, answer(json!({"value": "a".repeat(16)}))));
    assert_snapshot!(check(&history("kv", &events)));
}
