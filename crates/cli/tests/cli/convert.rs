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
        assert_eq!(printed.json_lines()[0]["source"], json!({"file": file, "format": format}));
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
        (vec!["convert", &text], format!("{text}:1: this is no history that is known here")),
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
