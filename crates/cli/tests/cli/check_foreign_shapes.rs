//! Tests how `quorate check` and `quorate verify` read Jepsen's histories: named processes, joined
//! logs, independent keys, and what the reports say about them.

use insta::assert_snapshot;
use quorate_judge::Judge;
use serde_json::{Value, json};

use crate::common::{Run, Workdir, run_with_input};
use crate::transcript::transcript;

/// Operations that run one after another, each as `process function argument > answer`. Without an
/// answer the completion repeats the argument.
fn edn(operations: &str) -> String {
    let events = operations.split(';').map(|operation| {
        let (process, rest) = operation.trim().split_once(' ').expect("a process");
        let (f, values) = rest.split_once(' ').expect("a function");
        let (asked, answer) = values.split_once(" > ").unwrap_or((values, values));
        let event =
            |kind, value| format!("{{:process {process} :type :{kind} :f :{f} :value {value}}}\n");
        event("invoke", asked) + &event("ok", answer)
    });
    events.collect()
}

/// The same events in JSON, if they have no sets and only keywords as the keys of maps.
fn as_json(edn: &str) -> String {
    let spaced = edn.replace(['[', '{'], "\0 ").replace([']', '}'], " \0");
    let mut brackets = edn.matches(['[', '{', ']', '}']);
    let mut json = String::new();
    // For each open bracket: whether it is a map's, and the number of its items so far.
    let mut open: Vec<(bool, usize)> = Vec::new();
    for word in spaced.split_whitespace() {
        let word = if word == "\0" { brackets.next().expect("a bracket") } else { word };
        if matches!(word, "]" | "}") {
            open.pop();
        } else if let Some((is_map, items)) = open.last_mut() {
            json += if *items == 0 {
                ""
            } else if *is_map && *items % 2 == 1 {
                ":"
            } else {
                ","
            };
            *items += 1;
        }
        open.extend(matches!(word, "[" | "{").then_some((word == "{", 0)));
        json +=
            &word.strip_prefix(':').map_or(word.replace("nil", "null"), |it| format!("\"{it}\""));
        json += if open.is_empty() { "\n" } else { "" };
    }
    json
}

fn check(text: &str, options: &[&str]) -> Run {
    run_with_input([&["check", "-"], options].concat(), text)
}

fn report(text: &str, options: &[&str]) -> Value {
    check(text, &[options, &["--format", "json"]].concat()).json_lines().remove(0)
}

/// Adds a field to the lines, with the values in their order.
fn with_field(text: &str, field: &str, values: &str) -> String {
    let line = |(line, value): (&str, &str)| format!("{{:{field} {value} {}\n", &line[1..]);
    text.lines().zip(values.split(' ')).map(line).collect()
}

#[test]
fn each_workload_is_judged_key_by_key_in_edn_and_in_json() {
    // Each history is valid with 2 for K, where it has two keys, and invalid with 1.
    let transfer = "{:from 0 :to 1 :amount 3}";
    let bank = format!(
        "0 read [1 nil] > [1 [5 5]]; 0 transfer [1 {transfer}]; 0 read [K nil] > [K [4 4]]"
    );
    for (model, operations) in [
        ("cas-register", "0 write [K 7]; 0 read [1 nil]"),
        ("cas-register", "0 write [1 5]; 0 cas [K nil 6]; 0 read [K nil] > [K 6]"),
        ("cas-register", "0 write [1 5]; 0 cas [K [nil 6]]; 0 read nil > [K 6]"),
        ("counter", "0 add [K 2]; 0 add [1 3]; 0 read [1 nil] > [1 3]"),
        ("counter", "0 add [K 2]; 0 add [1 3]; 0 read nil > [1 3]"),
        ("", "0 add [K 8]; 0 add [1 9]; 0 read [1 nil] > [1 [9]]"),
        (
            "set-full",
            "0 add [K 8]; 0 add [1 9]; 0 read [1 nil] > [1 [9]]; 0 read [K nil] > [K [8]]",
        ),
        (
            "",
            "0 broadcast [K 8]; 0 broadcast [1 9]; 0 read [1 nil] > [1 [9]]; 0 read [K nil] > [K [8]]",
        ),
        ("mutex", "0 acquire [1 nil]; 1 acquire [K nil]"),
        ("mutex", "0 acquire 1; 1 acquire 3; 1 release 3; 1 acquire K"),
        ("mutex", "0 lock {:name 1 :owner 0}; 1 lock {:name K :owner 1}"),
        ("queue", "0 enqueue [K 8]; 0 enqueue [1 9]; 0 drain [1 nil] > [1 [9]]"),
        ("queue", "0 enqueue [K 8]; 0 dequeue [1 nil]"),
        (
            "fifo-queue",
            "0 enqueue [K 8]; 0 enqueue [1 9]; 0 dequeue [1 nil] > [1 9]; 0 dequeue [K nil] > [K 8]",
        ),
        ("unique-ids", "0 generate [1 nil] > [1 8]; 0 generate [K nil] > [K 8]"),
        ("bank", &bank),
        (
            "list-append",
            "0 txn [K [[:append :x 8]]]; 1 txn [1 [[:r :x] [:r :y]]] > [1 [[:r :x []] [:r :y nil]]]",
        ),
        ("rw-register", "0 txn [K [[:w :x 8]]]; 1 txn [1 [[:r :x]]] > [1 [[:r :x nil]]]"),
        (
            "long-fork",
            "0 write [1 [[:w 3 1]]]; 0 write [1 [[:w 4 1]]];
             0 read [1 [[:r 3] [:r 4]]] > [1 [[:r 3 1] [:r 4 nil]]];
             0 read [K [[:r 3] [:r 4]]] > [K [[:r 3 nil] [:r 4 1]]]",
        ),
    ] {
        let is_chosen = matches!(model, "set-full" | "fifo-queue");
        let options = if is_chosen { vec!["--model", model] } else { Vec::new() };
        for (key, verdict) in [("2", "valid"), ("1", "invalid")] {
            let text = edn(&operations.replace('K', key));
            for text in [as_json(&text), text] {
                let found = report(&text, &options);
                assert_eq!(found["verdict"], verdict, "{text}{found}");
                let workload = found["workload"].as_str().unwrap_or("cas-register");
                assert!(model.is_empty() || workload == model, "{text}{found}");
            }
        }
    }
}

#[test]
fn a_key_beside_the_value_is_an_independent_key() {
    for operations in ["0 write 7; 0 read nil", "0 put \"a\"; 0 get nil > \"\""] {
        for (keys, verdict) in [("1 1 2 2", "valid"), ("1 1 1 1", "invalid")] {
            let text = with_field(&edn(operations), "key", keys);
            for text in [as_json(&text), text] {
                assert_eq!(report(&text, &[])["verdict"], verdict, "{text}");
            }
        }
        for keys in ["1 1 2 1", "1 1 nil nil"] {
            check(&with_field(&edn(operations), "key", keys), &[]).expect_code(2);
        }
    }
}

#[test]
fn no_session_connects_independent_transactions() {
    let text = edn(
        "0 txn [1 [[:w :x 1]]]; 0 txn [K [[:r :y nil]]]; 1 txn [K [[:w :y 1]]]; 1 txn [1 [[:r :x nil]]]",
    );
    let level = ["--consistency", "strong-session-serializable"];
    check(&text.replace('K', "1"), &level).expect_code(1);
    check(&text.replace('K', "2"), &level).expect_code(0);
}

#[test]
fn an_ambiguous_shape_is_never_guessed_in_silence() {
    for (operations, verdict, assumed) in [
        ("0 write [1 2]; 0 write [3 4]; 0 read nil > [1 2]", "invalid", "a pair is one value"),
        ("0 write [1 2]; 0 write [3 4]; 0 read [1 2]", "valid", "a pair is [key value]"),
        ("0 add [1 2]; 0 add [3 4]; 0 read nil > [1 [2]]", "valid", "a pair is [key value]"),
        ("0 add [1 2]; 0 read [1 nil] > [2]", "invalid", "a pair is one value"),
        ("0 enqueue [1 2]; 0 dequeue nil > [1 2]", "valid", "a pair is one value"),
        ("0 acquire :a; 1 acquire :b", "valid", "a value names a lock"),
        ("0 acquire 0; 1 acquire 1", "invalid", "the values name no locks"),
        ("0 acquire :a; 0 release :b; 1 acquire :c", "valid", "the values name no locks"),
        ("0 transfer [0 1 2]; 0 read nil > [[0 3] [1 7]]", "valid", "a transfer is [from"),
    ] {
        let found = report(&edn(operations), &[]);
        assert_eq!(found["verdict"], verdict, "{found}");
        assert!(found["assumed"][0].as_str().is_some_and(|it| it.starts_with(assumed)), "{found}");
    }
    let certain = report(&edn("0 write [1 2]; 0 read [1 nil] > [1 2]"), &[]);
    assert_eq!(certain.get("assumed"), None);
}

#[test]
fn a_client_with_a_name_is_judged_and_other_processes_are_counted() {
    let others =
        "{:process :nemesis :type :info :f :kill}\n{:process :monitor :type :info :f :read}\n";
    // The first 300 events would let transactions be read as a stream.
    let long = edn("4 txn [[:w 1 1] [:w 2 1]]").repeat(150);
    for name in ["\"n1\"", ":n1"] {
        for (before, read) in [(edn("4 write 1"), "read nil > 9"), (long.clone(), "txn [[:r 1 9]]")]
        {
            let text = format!("{others}{before}{}", edn(&format!("{name} {read}")));
            for text in [as_json(&text), text] {
                let found = report(&text, &[]);
                assert_eq!(found["verdict"], "invalid", "{found}");
                assert_eq!(found["named_clients"], json!({ "n1": 5 }));
                let skipped = json!([
                    { "reason": "nemesis", "events": 1, "line": 1 },
                    { "reason": "no-client", "events": 1, "line": 2 },
                ]);
                assert_eq!(found["skipped"], skipped);
            }
        }
        let log = format!(
            "0 :invoke :write 1\n0 :ok :write 1\n{name} :invoke :read nil\n{name} :ok :read 9\n"
        );
        insta::allow_duplicates! {
            assert_snapshot!(check(&log, &[]).expect_code(1), @r#"
            $ quorate check -
            invalid  standard input  (register, 2 operations, [TIME])
              Line 4: client 1 read 9, but it can only have been 1.
              Nobody had begun to write 9 by then.

                line  client
              ✗ 3–4   1       read 9

              guarantee:  linearizability
              valid for:  3 events, before line 4
              clients:    1 is "n1"
              outcomes:   read 1 ok; write 1 ok
            --- exit code 1
            "#);
        }
    }
}

#[test]
fn joined_logs_are_judged_by_their_times_or_the_report_says_why_not() {
    let registers = edn("0 write 1; 0 write 2; 1 read nil > 1");
    let lists =
        edn("0 txn [[:append 1 1] [:append 2 1]]; 0 txn [[:append 1 2]]; 1 txn [[:r 1 [1]]]");
    for (times, indexes, verdict, reasons) in [
        ("1 2 7 8 4 5", None, "valid", &["sorted-by-time"][..]),
        ("0.1 0.2 0.7 0.8 0.4 0.5", None, "valid", &["sorted-by-time"]),
        ("3 4 7 8 1 2", None, "invalid", &["sorted-by-time"]),
        ("4 4 7 8 3 4", None, "valid", &["sorted-by-time"]),
        ("1 2 7 8 4 5", Some("0 1 2 3 0 1"), "valid", &["index-ignored", "sorted-by-time"]),
        ("1 2 7 8 4 5", Some("0 1 4 5 2 3"), "valid", &["sorted-by-index"]),
        ("1 2 7 8 4 5", Some("0 1 2 3 4 5"), "invalid", &["time-ignored"]),
        ("1 2 7 nil 4 5", None, "invalid", &["time-ignored"]),
        ("7 8 1 2 4 5", None, "invalid", &["time-ignored"]),
        ("1 2 3 4 5 6", None, "invalid", &[]),
    ] {
        for text in [&registers, &lists] {
            let text = with_field(text, "time", times);
            let text = indexes.map_or(text.clone(), |all| with_field(&text, "index", all));
            let found = report(&text, &[]);
            let counts = found["out_of_order"].as_array().into_iter().flatten();
            let said: Vec<_> = counts.filter_map(|count| count["reason"].as_str()).collect();
            assert_eq!(said, reasons, "{text}");
            assert_eq!(found["verdict"], verdict, "{text}");
        }
    }
}

#[test]
fn each_answer_that_is_not_judged_is_counted() {
    for (operations, options, reason, line) in [
        ("0 add 1; 0 read nil > 1; 0 read nil", &[][..], "unobserved", 6),
        (
            "0 txn [[:w 1 1]]; 0 txn [[:r 1] [:r 2]] > [[:r 1] [:r 2 nil]]",
            &[],
            "read-without-value",
            4,
        ),
        ("0 write 1 > 2; 0 read nil > 1", &[], "other-value", 2),
        ("0 add 1; 0 read nil > []; 0 read nil > [1]", &["--model", "set"], "earlier-read", 4),
        (
            "0 txn [[:r 1 9] [:w 2 1]]; 0 txn [[:r 2 1]]",
            &["--model", "long-fork"],
            "read-beside-write",
            2,
        ),
    ] {
        let found = report(&edn(operations), options);
        assert_eq!(found["verdict"], "valid", "{found}");
        assert_eq!(found["skipped"], json!([{ "reason": reason, "events": 1, "line": line }]));
    }
    let twice = "{:process 0 :type :invoke :f :write :value 1 :value 2}";
    assert_snapshot!(check(twice, &[]).expect_refusal(), @"
    $ quorate check -
    --- stderr
    error: standard input:1:46: this operation has :value twice: remove one
    --- exit code 2
    ");
}

#[test]
fn joined_logs_are_judged_by_the_dates_of_their_lines() {
    let line = |(date, event)| format!("INFO [2031-{date}] worker - jepsen.util {event}\n");
    let read = [("02-01 00:00:00,2", "4 :invoke :read nil"), ("02-01 00:00:01", "4 :ok :read nil")];
    let write = [("01-31 23:59:59", "5 :invoke :write 7"), ("02-01 00:00:00,15", "5 :ok :write 7")];
    let log: String = [read, write].concat().into_iter().map(line).collect();
    assert_snapshot!(check(&log, &[]).expect_code(1), @"
    $ quorate check -
    invalid  standard input  (register, 2 operations, [TIME])
      Line 2: client 4 read null, but it can only have been 7.
      Client 5 had written 7 before (line 4), and nobody wrote null after that.

        line  time  client
        3–4   0 s   5       write 7    ├───┤
      ✗ 1–2   1 s   4       read null          ├━━━┤

      guarantee:  linearizability
      valid for:  3 events, before line 2, at 2 s
      order:      2 events, from line 3: the times contradict the file's order; sorted by time
      outcomes:   read 1 ok; write 1 ok
    --- exit code 1
    ");
}

#[test]
fn a_file_of_a_run_that_has_no_history_is_refused_with_the_name_of_one_that_has() {
    let folder = Workdir::with("history.txt", "0\t:invoke\t:read\tnil\n");
    std::fs::create_dir(folder.join("node-logs")).expect("the folder is ours");
    let files = [
        ("test.jepsen", "JEPSEN\0\0\0\x01"),
        ("results.edn", "{:valid? false, :op {:process 1}}"),
        ("timeline.html", "<html>"),
        ("node-logs/n1.log", "starting"),
        ("history.edn", ""),
        ("jepsen.log", "INFO [main] jepsen.core: Running test"),
    ];
    let runs = files.map(|(name, text)| {
        folder.write(name, text);
        folder.run(&format!("check {name}")).expect_refusal()
    });
    assert_snapshot!(transcript(runs));
}

#[test]
fn a_second_header_is_named() {
    let header = r#"{"format":"quorate-history","version":1,"model":"register"}"#;
    assert_snapshot!(check(&format!("{header}\n{header}\n"), &[]).expect_refusal(), @"
    $ quorate check -
    --- stderr
    error: standard input:2: this is a second header; to join two histories, remove it
    --- exit code 2
    ");
}

#[test]
fn verify_and_convert_read_a_history_as_check_does() {
    let text = with_field(&edn("0 write 1; 0 write 2; :b read nil > 1"), "time", "1 2 7 8 4 5");
    // The first line would pass for a header, so only `--input-format` tells the format.
    let text = format!("{{:process :nemesis :type :info :value \"format\"}}\n{text}");
    let workdir = Workdir::with("history.edn", &text);
    let commands = [
        "check history.edn --input-format jepsen-edn --certificate proof.jsonl",
        "verify proof.jsonl",
        "convert history.edn --input-format jepsen-edn",
    ];
    assert_snapshot!(transcript(commands.map(|args| workdir.run(args).expect_code(0))));
}

#[test]
fn the_edge_that_a_name_rests_on_is_shown_outside_the_cycle_too() {
    let runs = [(0, "process"), (1, "realtime")].map(|(second, kind)| {
        let text = edn(&format!(
            "0 txn [[:w :x 1]]; {second} txn [[:w :x 2] [:w :y 2]]; 2 txn [[:r :x 1] [:r :y 2]]"
        ));
        let judged = Judge::new().text("history", text.as_bytes()).expect("it is a history");
        let drawn = &json!(judged.drawings())[0]["premises"][0];
        assert_eq!(json!([drawn["from"], drawn["kind"], drawn["to"]]), json!([1, kind, 2]));
        check(&text, &[]).expect_code(1)
    });
    assert_snapshot!(transcript(runs));
}

#[test]
fn a_long_cycle_shows_the_edge_of_real_time_wherever_it_lies() {
    // Each transaction reads the previous one's write. Only the last two are ordered by time.
    let txn = |n: u32| match n {
        0 => "[[:r 40 1] [:w 0 1]]".to_owned(),
        n => format!("[[:r {} 1] [:w {n} 1]]", n - 1),
    };
    let event = |kind, n| format!("{{:process {n} :type :{kind} :f :txn :value {}}}\n", txn(n));
    let mut text: String = (0..30).map(|n| event("invoke", n)).collect();
    text += &event("ok", 29);
    text += &edn("40 txn [[:w 40 1] [:w 41 1]]");
    text.extend((0..29).map(|n| event("ok", n)));
    assert_snapshot!(check(&text, &[]).expect_code(1));
}

#[test]
fn reports_show_maelstroms_operations_without_their_encoding() {
    let log = r#"0 send [[:send "k" 3]] > [[:send "k" [7 3]]]; 0 send [[:send "k" 4]] > [[:send "k" [9 4]]];
        1 poll [[:poll]] > [[:poll {"k" [[9 4]]}]]"#;
    let broadcast = "0 broadcast 3; 0 broadcast 4; 1 read nil :final? true > [4]";
    for (operations, shown) in [
        (log, &["send k 3 → offset 7", "poll → k: 4 at 9"][..]),
        (broadcast, &["broadcast 3", "final-read 4"]),
        ("0 echo 3 > {:echo 4}", &["echo 3 → 4"]),
    ] {
        let found = report(&edn(operations), &["--minimize"]);
        let rows = found["explanation"]["operations"].as_array().unwrap();
        assert_eq!(rows.iter().map(|row| &row["text"]).collect::<Vec<_>>(), shown);
    }
    assert_eq!(report(&as_json(&edn(log)), &[])["verdict"], "invalid");
}

#[test]
fn the_manuals_log_in_our_own_format_is_judged_by_the_rules_of_logs() {
    let manual = include_str!("../../../../docs/reference/maelstrom-models.md");
    let history = &quorate_testing::markdown::blocks(manual, "json")[0];
    assert_eq!(report(history, &[])["verdict"], "valid");
    assert_eq!(report(&history.replace("k 7", "k 8"), &[])["guarantee"], "consistency of offsets");
}
