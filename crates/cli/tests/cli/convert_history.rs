//! Tests histories in foreign formats: `quorate check` judges them, and `quorate convert` writes
//! them in our format.

use std::os::unix::fs::symlink;
use std::path::Path;

use insta::assert_snapshot;
use serde_json::json;

use crate::common::{Workdir, run, run_in_corpus, run_with_input};
use crate::transcript::{refusals, transcript};

/// A file among the foreign histories of the corpus.
fn foreign(name: &str) -> String {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../histories/foreign");
    folder.join(name).display().to_string()
}

/// A folder with a link `samples` to the samples of foreign formats.
fn with_samples() -> Workdir {
    let workdir = Workdir::new();
    symlink(foreign("samples"), workdir.join("samples")).expect("there is room for a link");
    workdir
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
        run(["check", "--input-format", "quorate", &out]).expect_code(code);
        let printed = run(["convert", &file, "--input-format", format]).expect_code(0);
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
    let workdir = with_samples();
    let log = "INFO  jepsen.util - 0\t:invoke\t:read\tnil\nINFO  jepsen.util - 1\t:ok\t:read\t3\n";
    workdir.write("a.log", log);
    workdir.write("notes.txt", "nothing\n");
    let commands = [
        "check a.log",
        "convert notes.txt",
        "check --input-format jepsen-edn notes.txt",
        "check samples/etcd-report/client-2",
        "check --input-format quorate samples/etcd-report/client-2",
    ];
    assert_snapshot!(refusals(&workdir, &commands));
}

#[test]
fn a_bad_file_of_a_report_is_named_with_line_and_column() {
    let workdir = Workdir::new();
    #[expect(clippy::disallowed_methods, reason = "a test makes its input")]
    std::fs::create_dir_all(workdir.join("report/client-1")).expect("there is room for a folder");
    workdir.write("report/client-1/watch.json", "{\"Request\":{},\n\"Responses\":5}\n");
    assert_snapshot!(workdir.run("check report").expect_refusal(), @"
    $ quorate check report
    --- stderr
    error: report/client-1/watch.json:2:13: invalid type: integer `5`, expected a sequence
    --- exit code 2
    ");
}

#[test]
fn a_chosen_workload_survives_conversion_and_the_verdict_names_what_it_leaves_out() {
    let queue = "foreign/samples/queue-overtaken.edn";
    let fifo = run_in_corpus(&format!("convert {queue} --model fifo-queue")).expect_code(0).stdout;
    let runs = [
        run_in_corpus(&format!("check {queue}")).expect_code(0),
        run_with_input(["check", "-", "--minimize"], &fifo).expect_code(1),
        run_with_input(["check", "-", "--model", "bank"], &fifo).expect_refusal(),
    ];
    assert_snapshot!(transcript(runs));

    let set = run(["convert", &foreign("samples/set-stale-read.edn")]).expect_code(0).stdout;
    let lines = run_with_input(["check", "-", "--model", "set", "--format", "json"], &set)
        .expect_code(0)
        .json_lines();
    assert_eq!(lines[0]["workload"], "set-final");
    assert_eq!(lines[0]["not_judged"], json!(["reads before the last"]));
}

#[test]
fn no_certificate_is_written_that_verify_would_read_by_other_rules() {
    let workdir = with_samples();
    let runs = ["long-fork", "rw-register"].into_iter().flat_map(|model| {
        let args = format!("check samples/long-fork.edn --model {model} --certificate proof.jsonl");
        [workdir.run(&args), workdir.run("verify proof.jsonl").expect_refusal()]
    });
    assert_snapshot!(transcript(runs));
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
