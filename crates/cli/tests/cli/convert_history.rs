//! Tests histories in foreign formats: `quorate check` judges them, and `quorate convert` writes
//! them in our format.

use std::path::Path;

use crate::common::{run, run_with_input, write};
use serde_json::json;

/// A file among the foreign histories of the corpus.
fn foreign(name: &str) -> String {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../histories/foreign");
    folder.join(name).display().to_string()
}

#[test]
fn check_takes_every_format_by_its_content() {
    let files = [
        ("samples/register.log", "valid", "register"),
        ("samples/texts-lost-append.txt", "invalid", "kv"),
        ("samples/set.edn", "valid", "kv"),
        ("samples/etcd-report", "valid", "etcd"),
    ];
    let paths: Vec<String> = files.iter().map(|(name, ..)| foreign(name)).collect();
    let args = ["check", "--format", "json"].map(str::to_owned).into_iter().chain(paths);
    let lines = run(args).expect_code(1).json_lines();
    for (line, (name, verdict, model)) in lines.iter().zip(files) {
        assert_eq!((&line["verdict"], &line["model"]), (&json!(verdict), &json!(model)), "{name}");
    }
    assert_eq!(lines.len(), files.len());
}

#[test]
fn a_converted_history_names_its_source_and_keeps_its_verdict() {
    let dir = tempfile::tempdir().expect("there is room for a folder");
    for (name, format, code) in [
        ("samples/register-stale-read.log", "jepsen-log", 1),
        ("samples/lists.edn", "jepsen-edn", 0),
        ("samples/etcd-report-stale-read", "etcd-report", 1),
    ] {
        let (file, out) = (foreign(name), dir.path().join("out.jsonl").display().to_string());
        let to_file = run(["convert", &file, "--out", &out]).expect_code(0);
        assert_eq!(to_file.stdout, "", "{name}");
        run(["check", "--from", "quorate", &out]).expect_code(code);
        let printed = run(["convert", &file, "--from", format]).expect_code(0);
        let mut source = json!({"file": file, "format": format});
        if name.ends_with("lists.edn") {
            source["workload"] = json!("list-append");
        }
        assert_eq!(printed.json_lines()[0]["source"], source);
        // The result is in our format, so converting it again changes nothing.
        let again = run_with_input(["convert", "-"], &printed.stdout).expect_code(0);
        assert_eq!(again.stdout, printed.stdout, "{name}");
        assert_eq!(run(["convert", &out]).expect_code(0).stdout, printed.stdout, "{name}");
    }
}

#[test]
fn foreign_input_that_is_bad_exits_with_2_and_names_line_and_column() {
    let dir = tempfile::tempdir().expect("there is room for a folder");
    let log = "INFO  jepsen.util - 0\t:invoke\t:read\tnil\nINFO  jepsen.util - 1\t:ok\t:read\t3\n";
    let log = write(dir.path(), "a.log", log).display().to_string();
    let text = write(dir.path(), "notes.txt", "nothing\n").display().to_string();
    let client = foreign("samples/etcd-report/client-2");
    for (args, expected) in [
        (vec!["check", &log], format!("{log}:2:21: process 1 completes a :read")),
        (vec!["convert", &text], format!("{text}:1: the history's format is unknown")),
        (vec!["convert", &text], "say which with --from".to_owned()),
        (vec!["check", "--from", "jepsen-edn", &text], format!("{text}:1:1: an operation has")),
        (vec!["check", &client], format!("{client} is a folder, and no report")),
        (vec!["check", "--from", "quorate", &client], "quorate is the format of a file".to_owned()),
    ] {
        let run = run(&args).expect_code(2);
        assert!(run.stderr.contains(&expected), "{args:?}: no {expected} in {}", run.stderr);
        assert_eq!(run.stdout, "", "{args:?}");
    }
}

#[test]
fn a_bad_file_of_a_report_is_named_with_line_and_column() {
    let dir = tempfile::tempdir().expect("there is room for a folder");
    let client = dir.path().join("client-1");
    #[expect(clippy::disallowed_methods, reason = "a test makes its input")]
    std::fs::create_dir_all(&client).expect("the test's folder can be written");
    let file = write(&client, "watch.json", "{\"Request\":{},\n\"Responses\":5}\n");
    let run = run(["check", &dir.path().display().to_string()]).expect_code(2);
    let place = format!("{}:2:13: invalid type: integer `5`", file.display());
    assert!(run.stderr.contains(&place), "no {place} in {}", run.stderr);
}

#[test]
fn a_chosen_workload_survives_conversion_and_the_verdict_names_what_it_leaves_out() {
    let queue = foreign("samples/queue-overtaken.edn");
    let unordered = run(["check", &queue]).expect_code(0).stdout;
    assert!(unordered.contains("\n  not judged: the order of elements"), "{unordered}");
    let converted = run(["convert", &queue, "--model", "fifo-queue"]).expect_code(0).stdout;
    let fifo = run_with_input(["check", "-", "--minimize"], &converted).expect_code(1).stdout;
    for part in
        ["(fifo-queue, 5 operations", "dequeued :c while :b", "drain :c :b", "no further reduction"]
    {
        assert!(fifo.contains(part), "{fifo}");
    }
    let refused =
        run_with_input(["check", "-", "--model", "bank"], &converted).expect_code(2).stderr;
    assert!(refused.contains("this is a history of fifo-queue"), "{refused}");

    let set = run(["convert", &foreign("samples/set-stale-read.edn")]).expect_code(0).stdout;
    let lines = run_with_input(["check", "-", "--model", "set", "--format", "json"], &set)
        .expect_code(0)
        .json_lines();
    assert_eq!(lines[0]["workload"], "set-final");
    assert_eq!(lines[0]["not_judged"], json!(["reads before the last"]));
}

#[test]
fn no_certificate_is_written_that_verify_would_read_by_other_rules() {
    let dir = tempfile::tempdir().expect("a folder");
    let proof = dir.path().join("proof.jsonl").display().to_string();
    for (model, reason) in
        [("long-fork", "no certificates for the workload"), ("rw-register", "convert --model")]
    {
        let said = run([
            "check",
            &foreign("samples/long-fork.edn"),
            "--model",
            model,
            "--certificate",
            &proof,
        ]);
        assert!(said.stderr.contains(reason), "{said:?}");
        assert!(run(["verify", &proof]).expect_code(2).stderr.contains("holds no certificate"));
    }
}

#[test]
fn a_history_in_which_nothing_was_observed_is_unknown_also_after_conversion() {
    for (operation, outcome) in [
        (":txn :value [[:r 7 nil] [:w 8 1]]", "info"),
        (":read", "fail"),
        (":write :value 7", "ok"),
        (":add :value 7", "ok"),
        (":enqueue :value 7", "ok"),
        (":dequeue", "fail"),
        (":generate", "info"),
    ] {
        let edn = format!("{{:type :invoke :f {operation}}}\n{{:type :{outcome} :f {operation}}}");
        for text in [run_with_input(["convert", "-"], &edn).expect_code(0).stdout, edn] {
            let shown = run_with_input(["check", "-"], &text).expect_code(3).stdout;
            assert!(shown.contains("nothing was observed"), "{shown}");
        }
    }
}
