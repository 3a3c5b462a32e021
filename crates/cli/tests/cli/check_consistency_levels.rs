//! Tests `--consistency`: verdicts, reports, evidence and refusals.

use serde_json::json;

use crate::common::{Run, run, run_with_input, write};
use crate::sim_replay_and_shrink::read;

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
    let shown = check(&concurrent(&SKEW), "snapshot-isolation", &[]).expect_code(0).stdout;
    assert!(shown.contains("  level:      snapshot-isolation, proved valid\n"), "{shown}");
    assert!(shown.contains("  allowed:    G2-item (not at serializable)\n"), "{shown}");
    let shown = check(&concurrent(&SKEW), "serializable", &[]).expect_code(1).stdout;
    for part in [
        "\n  G2-item: ",
        "    T1  [[:r 1 []] [:append 2 7]]\n        client 0, line 1–4, :index 0–3\n",
        "    T1 ─rw→ T2  T1 read key 1 without the 8 that T2 appended.\n",
        "    T2 ─rw→ T1  ",
        "  level:      serializable, violated by G2-item\n",
        "  strongest:  strong-snapshot-isolation\n",
    ] {
        assert!(shown.contains(part), "{part} in {shown}");
    }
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
    let shown =
        check(&stale.replace(":process 1", ":process 0"), "sequential", &[]).expect_code(1).stdout;
    assert!(shown.contains("T1 ─process→ T2"), "{shown}");
}

#[test]
fn a_certificate_proves_its_own_level_and_no_other() {
    let dir = tempfile::tempdir().expect("there is room for a folder");
    let file = write(dir.path(), "skew.edn", &concurrent(&SKEW)).display().to_string();
    let path = dir.path().join("proof.jsonl");
    let proof = path.display().to_string();
    for (level, code, other) in
        [("snapshot-isolation", 0, "serializable"), ("serializable", 1, "snapshot-isolation")]
    {
        run(["check", &file, "--consistency", level, "--certificate", &proof]).expect_code(code);
        let shown = run(["verify", &proof]).expect_code(0).stdout;
        assert!(shown.ends_with(&format!("valid at {level}\n")), "{shown}");
        write(dir.path(), "proof.jsonl", &read(&path).replace(level, other));
        run(["verify", &proof]).expect_code(1);
    }
    // Without a level, a certificate is about strict serializability.
    let plain = json!({
        "format": "quorate-certificate", "version": 1, "history": file,
        "verdict": "invalid", "operations": [1, 2],
    });
    write(dir.path(), "proof.jsonl", &plain.to_string());
    run(["verify", &proof]).expect_code(0);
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
    let said = check("", "serialisable", &[]).expect_code(2).stderr;
    assert!(said.contains("did you mean serializable?"), "{said}");
    let etcd = run(["generate", "etcd", "--operations", "20"]).expect_code(0).stdout;
    check(&etcd, "linearizable", &[]).expect_code(0);
    for command in ["check", "view"] {
        let said =
            run_with_input([command, "-", "--consistency", "causal"], &etcd).expect_code(2).stderr;
        assert!(
            said.contains("history of etcd") && said.contains("leave --consistency out"),
            "{said}"
        );
    }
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
