//! Tests how `quorate check` explains an invalid history: the wrong answer, why it is wrong, and a
//! drawing of the few operations that show it.

use serde_json::{Value, json};

use crate::common::{run, run_with_input};

const HISTORIES: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../histories/");

/// The explanation of a history, without its first line, which contains the time that the check
/// took.
fn explained(file: &str) -> String {
    without_head(&run(["check", &format!("{HISTORIES}{file}")]).expect_code(1).stdout)
}

fn without_head(shown: &str) -> String {
    shown.split_once('\n').expect("there is more than one line").1.to_owned()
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

fn check(text: &str) -> String {
    without_head(&run_with_input(["check", "-"], text).expect_code(1).stdout)
}

#[test]
fn a_stale_read_is_explained_by_what_replaced_its_value() {
    let expected = "  Line 44: client 3 read 4, but it can only have been 6.
  Client 1 had read 6 before (line 38), and nobody wrote 4 after that.

    line   client
    13–17  1       write 4  ├───┤
    37–38  1       read 6           ├───┤
  ✗ 42–44  3       read 4                   ├━━━┤

  guarantee:  linearizability
  valid for:  43 events, before line 44
";
    assert_eq!(explained("foreign/samples/register-stale-read.log"), expected);
}

#[test]
fn an_unanswered_write_is_explained_with_the_read_that_rules_it_out() {
    let expected = "  Line 53: client 2 read 4, but it can only have been 2 or 5.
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
";
    assert_eq!(explained("foreign/samples/register-unanswered-write.log"), expected);
}

#[test]
fn explanations_name_places_as_the_file_numbers_them() {
    let shown = explained("foreign/samples/lists-reordered.edn");
    assert!(shown.contains("[[:r 9 [2 1]]]\n        client 0, line 5–6, :index 4–5\n"), "{shown}");
    let shown = explained("foreign/samples/register-lost-write.edn");
    assert!(shown.contains("  :index  "), "{shown}");
    let shown = explained("foreign/samples/etcd-report-stale-read");
    assert!(shown.contains("\n    operation  time    client\n"), "{shown}");
}

#[test]
fn locks_queues_and_counters_are_explained_in_their_own_terms() {
    for (file, told) in [
        (
            "lock-held-twice.edn",
            "client 1's acquire succeeded, but the lock can only have been held.",
        ),
        (
            "queue-lost-beyond-unknown.edn",
            "; each dequeue without an answer took one element at most, and\n  more are missing.",
        ),
        ("set-lost-element.edn", "read {1}, but {0 1} would have been right."),
        ("set-lost-element.edn", "Client 0 had added 0 before (line 2).\n"),
        (
            "queue-lost-element.edn",
            "the queue was drained without \"tea\", but it can only have been",
        ),
        ("counter-lost-update.edn", "\n  ✗ 3          5–6   4–5     5 µs  2       read 1  "),
        ("counter-lost-update.edn", "\n    2          2–4   1–3     2 µs  1       add 1   "),
    ] {
        let shown = explained(&format!("foreign/samples/{file}"));
        assert!(shown.contains(told), "{shown}");
    }
}

#[test]
fn the_release_of_a_lock_that_nobody_acquired_is_explained() {
    let release = "{:process 0, :type :invoke, :f :release, :value nil}
                   {:process 0, :type :ok, :f :release, :value nil}";
    let shown = check(release);
    assert!(shown.contains("\n  Nobody had begun to acquire it by then.\n"), "{shown}");
}

#[test]
fn an_explained_transaction_names_those_that_contradict_it() {
    let shown = explained("foreign/samples/transactions-write-skew.edn");
    for part in [
        "  [[:r :a 0] [:w :b 1]]\n        client 0, line 1–3, :index 0–2\n",
        "  [[:r :b 0] [:w :a 1]]\n        client 1, line 2–4, :index 1–3\n",
        "  level:      strict-serializable, violated by G2-item\n",
        "  valid for:  3 events, before line 4, at 4 µs\n",
    ] {
        assert!(shown.contains(part), "{part} in {shown}");
    }
    let shown = explained("foreign/samples/transactions-on-lists-torn.edn");
    assert!(shown.contains("  [[:r :a [1]] [:r :b []]]\n"), "{shown}");
    assert!(shown.contains("  [[:append :a 1] [:append :b 1]]\n"), "{shown}");
    let unwritten = "{:process 0, :type :invoke, :f :txn, :value [[:r x nil] [:append x 1]]}
                     {:process 0, :type :ok, :f :txn, :value [[:r x [5]] [:append x 1]]}";
    let shown = check(unwritten);
    assert!(shown.starts_with("  garbage-read: ") && shown.contains("[:r x [5]]"), "{shown}");
}

#[test]
fn an_explained_comparison_names_the_write_that_decides_it() {
    let shown = explained("invalid/etcd-cas-both.jsonl").replace("\n  ", " ");
    let told =
        "its comparisons hold, but not mod revision of \"n\" = 2: \"n\" was written at revision 3";
    assert!(shown.contains(told), "{shown}");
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
/// marks that answer in its drawing, and fits 80 columns and `max_lines` further lines.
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
        assert!(lines.count() <= max_lines, "{report}");
        assert!(!report.contains("operation 4"), "{report}");
    }
}

#[test]
fn a_read_of_a_failed_writes_value_names_that_write() {
    let failed = json!({"type": "fail", "error": "no leader"});
    let shown = check(&history(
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
    let told = "  Client 2's write 7 (line 5) failed with \"no leader\", and nobody else had begun\n  \
                to write 7.\n";
    assert!(shown.contains(told), "{shown}");
    assert!(!shown.contains("write 8"), "{shown}");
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
    let shown = check(&history("register", &events.concat()));
    assert!(shown.starts_with("  Line 7: client 3 read null from \"x\", but it can"), "{shown}");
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
    let shown = check(&history("kv", &events));
    assert!(shown.contains("\"a\" is there 16 times, and was written only 15 times."), "{shown}");
    assert!(shown.contains("\n    and 4 earlier operations\n"), "{shown}");
    assert_eq!(shown.matches("append \"a\"").count(), 11, "{shown}");
}
