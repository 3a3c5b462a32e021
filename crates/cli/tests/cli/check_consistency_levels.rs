//! Tests `--consistency`: verdicts, reports, evidence and refusals.

use insta::assert_snapshot;
use serde_json::json;

use crate::common::{Run, Workdir, run, run_with_input};
use crate::transcript::transcript;

/// Transactions that all run at the same time.
fn concurrent(transactions: &[&str]) -> String {
    let events = ["invoke", "ok"].into_iter().flat_map(|kind| {
        (0..).zip(transactions).map(move |(process, value)| {
            format!(":process {process} :type :{kind} :f :txn :value [{value}]")
        })
    });
    events.enumerate().map(|(index, event)| format!("{{:index {index} {event}}}\n")).collect()
}

const SKEW: [&str; 3] = ["[:r 1 []] [:append 2 7]", "[:r 2 []] [:append 1 8]", "[:append 3 9]"];

fn check(history: &str, level: &str, more: &[&str]) -> Run {
    run_with_input([&["check", "-", "--consistency", level], more].concat(), history)
}

#[test]
fn write_skew_keeps_snapshot_isolation_and_is_named_at_serializable() {
    assert_snapshot!(check(&concurrent(&SKEW), "snapshot-isolation", &[]).expect_code(0), @"
    $ quorate check - --consistency snapshot-isolation
    valid    standard input  (kv, 3 operations, [TIME])
      level:      snapshot-isolation, proved valid
      strongest:  strong-snapshot-isolation
      allowed:    G2-item (not at serializable)
      outcomes:   txn 3 ok
    --- exit code 0
    ");
    assert_snapshot!(check(&concurrent(&SKEW), "serializable", &[]).expect_code(1), @"
    $ quorate check - --consistency serializable
    invalid  standard input  (kv, 3 operations, [TIME])
      G2-item: Each of T1 and T2 has to come before the other.

        T1  [[:r 1 []] [:append 2 7]]
            client 0, line 1–4, :index 0–3
        T2  [[:r 2 []] [:append 1 8]]
            client 1, line 2–5, :index 1–4

        T1 ─rw→ T2  T1 read key 1 without the 8 that T2 appended.
        T2 ─rw→ T1  T2 read key 2 without the 7 that T1 appended.

      level:      serializable, violated by G2-item
      strongest:  strong-snapshot-isolation
      outcomes:   txn 3 ok
    --- exit code 1
    ");
}

#[test]
fn json_has_each_anomaly_and_whether_the_level_allows_it() {
    let circular = ["[:append 4 1] [:r 5 [1]]", "[:append 5 1] [:r 4 [1]]"];
    let history = concurrent(&[&SKEW[..], &circular].concat());
    let run = check(&history, "read-committed", &["--format", "json", "--minimize"]);
    let line = &run.expect_code(1).json_lines()[0];
    let anomalies = line["anomalies"].as_array().expect("they are listed");
    let found: Vec<_> = anomalies
        .iter()
        .map(|it| json!([it["name"], it["allowed"], it["cycle"][0]["kind"]]))
        .collect();
    assert_eq!(found, [json!(["G1c", false, "wr"]), json!(["G2-item", true, "rw"])]);
    assert_eq!(line["consistency"], "read-committed");
    assert_eq!((&line["counterexample"], line.get("minimal")), (&json!([4, 5]), None));
}

#[test]
fn a_stale_read_of_another_client_is_sequential() {
    let stale =
        "{:process 0 :type :invoke :f :write :value 4} {:process 0 :type :ok :f :write :value 4}
                 {:process 1 :type :invoke :f :read} {:process 1 :type :ok :f :read :value nil}";
    check(stale, "sequential", &[]).expect_code(0);
    check(stale, "linearizable", &[]).expect_code(1);
    let own = stale.replace(":process 1", ":process 0");
    assert_snapshot!(check(&own, "sequential", &[]).expect_code(1), @"
    $ quorate check - --consistency sequential
    invalid  standard input  (register, 2 operations, [TIME])
      G-single-process: Each of T2 and T1 has to come before the other.

        T2  [[:r register nil]]
            client 0, line 2
        T1  [[:w register 4]]
            client 0, line 1

        T2 ─rw→ T1       T2 read null from key register, which T1 overwrote with 4.
        T1 ─process→ T2  Client 0 ran T1 before T2.

      level:      sequential, violated by G-single-process
      strongest:  none is proved
      outcomes:   read 1 ok; write 1 ok
    --- exit code 1
    ");
}

#[test]
fn a_certificate_proves_its_own_level_and_no_other() {
    let workdir = Workdir::with("skew.edn", &concurrent(&SKEW));
    let mut runs = Vec::new();
    for (level, code, other) in
        [("snapshot-isolation", 0, "serializable"), ("serializable", 1, "snapshot-isolation")]
    {
        let args = format!("check skew.edn --consistency {level} --certificate proof.jsonl");
        workdir.run(&args).expect_code(code);
        runs.push(workdir.run("verify proof.jsonl").expect_code(0));
        workdir.write("changed.jsonl", &workdir.read("proof.jsonl").replace(level, other));
        runs.push(workdir.run("verify changed.jsonl").expect_code(1));
    }
    assert_snapshot!(transcript(runs), @"
    $ quorate verify proof.jsonl
    proved    skew.edn is valid at snapshot-isolation
    --- exit code 0

    $ quorate verify changed.jsonl
    unproved  skew.edn is valid at serializable, says changed.jsonl:1: in this order serializable does not allow operation 2
    --- exit code 1

    $ quorate verify proof.jsonl
    proved    skew.edn is invalid at serializable
    --- exit code 0

    $ quorate verify changed.jsonl
    unproved  skew.edn is invalid at snapshot-isolation, says changed.jsonl:1: no contradiction to snapshot-isolation is seen in these answers
    --- exit code 1
    ");
    // Without a level, a certificate is about strict serializability.
    let plain = json!({
        "format": "quorate-certificate", "version": 1, "history": "skew.edn",
        "verdict": "invalid", "operations": [1, 2],
    });
    workdir.write("proof.jsonl", &plain.to_string());
    workdir.run("verify proof.jsonl").expect_code(0);
}

#[test]
fn the_level_in_a_header_is_the_default() {
    let own = run_with_input(["convert", "-"], &concurrent(&SKEW)).expect_code(0).stdout;
    run_with_input(["check", "-"], &own).expect_code(1);
    let own = own.replace(r#""source":{"#, r#""source":{"consistency":"causal","#);
    run_with_input(["check", "-"], &own).expect_code(0);
    check(&own, "serializable", &[]).expect_code(1);
}

#[test]
fn a_level_that_does_not_exist_or_does_not_apply_is_refused() {
    assert_snapshot!(check("", "serialisable", &[]).expect_refusal(), @r#"
    $ quorate check - --consistency serialisable
    --- stderr
    error: invalid value 'serialisable' for '--consistency <LEVEL>': "serialisable" is not a consistency level: did you mean serializable?

    For more information, try '--help'.
    --- exit code 2
    "#);
    let etcd = run(["generate", "etcd", "--operations", "20"]).expect_code(0).stdout;
    check(&etcd, "linearizable", &[]).expect_code(0);
    let causal = |command| run_with_input([command, "-", "--consistency", "causal"], &etcd);
    let runs = ["check", "view"].map(|command| causal(command).expect_refusal());
    assert_snapshot!(transcript(runs), @"
    $ quorate check - --consistency causal
    --- stderr
    error: standard input: causal is a level of registers, lists and their transactions, and this is a history of etcd
    help:  leave --consistency out, and it is judged by its own rules
    --- exit code 2

    $ quorate view - --consistency causal
    --- stderr
    error: standard input: causal is a level of registers, lists and their transactions, and this is a history of etcd
    help:  leave --consistency out, and it is judged by its own rules
    --- exit code 2
    ");
}

#[test]
fn transactions_of_one_operation_keep_the_json_of_linearizability() {
    let history = concurrent(&["[:w 1 5]", "[:r 1 6]"]);
    let line = check(&history, "strict-serializable", &["--format", "json"]).expect_code(1).stdout;
    let line: serde_json::Value = serde_json::from_str(&line).unwrap();
    assert_eq!(line["guarantee"], "linearizability");
    assert!(line["explanation"]["possible"].as_array().unwrap().contains(&json!(5)), "{line}");
}

#[test]
fn a_transaction_of_thousands_of_operations_is_minimized_without_a_panic() {
    let writes: String = (0..4_000).map(|key| format!("[:w {key} 1000000000]")).collect();
    let history = concurrent(&[&writes, "[:r 0 nil] [:r 1 1000000000]"]);
    check(&history, "serializable", &["--minimize"]).expect_code(1);
}
