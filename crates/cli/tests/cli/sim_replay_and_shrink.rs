//! Tests `quorate sim`, `replay` and `shrink`: campaigns, failures, and their files.

use std::io::{BufRead, BufReader, Read};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};

use serde_json::{Value, json};
use tempfile::TempDir;

use crate::common::{Run, quorate, run, write};

/// A scenario whose runs use up their event budget, as a message storm does.
const STORM: &str = "\
about = \"A budget of events that no run can keep.\"

[cluster]
members = 3
clients = 2

[phases]
fault_time = \"2s\"
event_budget = 1500
";

/// A scenario whose messages take longer than the cluster has time to recover.
const HASTY: &str = "\
about = \"No time to recover.\"

[cluster]
members = 3
clients = 2

[phases]
fault_time = \"2s\"
live_within = \"600ms\"

[network]
base = \"900ms\"
";

/// A folder with a scenario file, in which the command runs.
pub(crate) struct Workdir {
    dir: TempDir,
}

impl Workdir {
    fn new(name: &str, text: &str) -> Self {
        let dir = tempfile::tempdir().expect("there is room for a folder");
        write(dir.path(), name, text);
        Self { dir }
    }

    pub(crate) fn command(&self, args: &[&str]) -> Command {
        let mut command = quorate();
        command.current_dir(self.dir.path()).args(args);
        command
    }

    pub(crate) fn run(&self, args: &[&str]) -> Run {
        crate::common::finish(&mut self.command(args), "")
    }

    pub(crate) fn path(&self, name: &str) -> PathBuf {
        self.dir.path().join(name)
    }
}

pub(crate) fn storm() -> Workdir {
    Workdir::new("storm.toml", STORM)
}

pub(crate) fn hasty() -> Workdir {
    Workdir::new("hasty.toml", HASTY)
}

#[expect(clippy::disallowed_methods, reason = "tests look at what was written")]
pub(crate) fn read(path: &Path) -> String {
    std::fs::read_to_string(path).unwrap_or_else(|error| panic!("{}: {error}", path.display()))
}

fn number(line: &Value, field: &str) -> u64 {
    line[field].as_u64().unwrap_or_else(|| panic!("{field} is a number in {line}"))
}

#[test]
fn a_clean_campaign_exits_with_0_and_sums_up_what_was_tested() {
    let args = ["sim", "smoke", "--seeds", "20", "--from", "1", "--jobs", "2", "--verbose"];
    let run = storm().run(&args).expect_code(0);
    for part in [
        "scenario   schedules   operations",
        "\nsmoke             20   ",
        "\nFaults that took effect",
        "\n  crash ",
        "\nMarks reached\n",
        "  linearizable-read ",
        " simulated in ",
        " a second of processor time",
        "\nno violation in 20 schedules from seed 1 on\n",
    ] {
        assert!(run.stdout.contains(part), "{part:?} in\n{}", run.stdout);
    }
    assert_eq!(run.stderr, "", "a chosen seed is not printed, and nothing is drawn");
}

#[test]
fn the_json_summary_has_the_fields_of_the_contract() {
    let args = ["sim", "smoke", "--seeds", "10", "--from", "0x1", "--format", "json"];
    let lines = storm().run(&args).expect_code(0).json_lines();
    let [line] = lines.as_slice() else { panic!("{lines:?} is one line") };
    assert_eq!(line["summary"], json!(true));
    assert_eq!((number(line, "seeds"), number(line, "failures")), (10, 0));
    for field in ["operations", "events", "virtual_ns", "wall_ns", "cpu_ns"] {
        assert!(number(line, field) > 0, "{field} in {line}");
    }
    assert!(number(line, "virtual_ns") > 10_000_000_000, "ten runs of several seconds: {line}");
    assert!(number(&line["faults"], "crash") > 0, "{line}");
    assert!(number(&line["reached"], "linearizable-read") > 0, "{line}");
    assert!(line["unreached"].is_array(), "{line}");
}

#[test]
fn the_number_of_jobs_and_shards_do_not_change_what_is_run() {
    // Campaigns leave files.
    let workdir = storm();
    let summary = |more: &[&str]| {
        let args = ["sim", "smoke", "--seeds", "9", "--from", "7", "--format", "json"];
        workdir.run(&[&args[..], more].concat()).expect_code(0).json_lines().remove(0)
    };
    let whole = summary(&["--jobs", "1"]);
    let parallel = summary(&["--jobs", "2"]);
    for field in ["operations", "events", "virtual_ns", "faults", "reached"] {
        assert_eq!(whole[field], parallel[field], "{field}");
    }
    let parts: Vec<Value> = ["1/2", "2/2"].map(|part| summary(&["--shard", part])).into();
    assert_eq!(parts.iter().map(|part| number(part, "seeds")).collect::<Vec<_>>(), [5, 4]);
    let events: u64 = parts.iter().map(|part| number(part, "events")).sum();
    assert_eq!(events, number(&whole, "events"));
}

#[test]
fn a_fresh_first_seed_is_printed_and_can_be_given_again() {
    let first = run(["sim", "smoke", "--seeds", "1", "--format", "json"]).expect_code(0);
    let seed = first.stderr.trim().strip_prefix("the first seed is ").expect("it is printed");
    let again = run(["sim", "smoke", "--seed", seed, "--format", "json"]).expect_code(0);
    assert_eq!(first.json_lines()[0]["events"], again.json_lines()[0]["events"]);
    let other = run(["sim", "smoke", "--seeds", "1", "--format", "json"]).expect_code(0);
    assert_ne!(first.stderr, other.stderr, "a fresh seed is another one each time");
}

#[test]
fn a_failing_seed_is_reported_in_order_and_leaves_files_that_replay() {
    let workdir = storm();
    let run = workdir.run(&["sim", "storm.toml", "--seed", "5"]).expect_code(1);
    let parts = [
        "failure 1: 1500 steps were not enough",
        "\n  expected: a run ends within its event budget (EventBudget)\n",
        "in scenario storm, seed 5",
        "Shrunk in",
        "out/storm-5/history.jsonl",
        "quorate replay out/storm-5/repro.toml",
        "\ncommit   ",
        "1 failure in 1 schedule",
    ];
    let places: Vec<_> = parts.iter().map(|part| run.stdout.find(part)).collect();
    assert!(places.iter().all(Option::is_some) && places.is_sorted(), "{places:?}\n{}", run.stdout);

    let replay = workdir.run(&["replay", "out/storm-5/repro.toml", "--format", "json"]);
    let line = replay.expect_code(1).json_lines().remove(0);
    assert_eq!(line["violation"], json!("EventBudget"), "{line}");
    assert_eq!((&line["same_violation"], &line["same_trace"]), (&json!(true), &json!(true)));
    let text = workdir.run(&["replay", "out/storm-5/repro-full.toml"]).expect_code(1).stdout;
    assert!(text.contains("outcome  the same\ntrace    the same: "), "{text}");

    let check = workdir.run(&["check", "out/storm-5/history.jsonl"]).expect_code(0);
    assert!(check.stdout.starts_with("valid "), "{}", check.stdout);
}

#[test]
fn failing_seeds_are_json_lines_before_the_summary() {
    let workdir = storm();
    let args = ["sim", "storm.toml", "--from", "1", "--seeds", "9", "--format", "json"];
    let lines = workdir.run(&args).expect_code(1).json_lines();
    let (summary, failures) = lines.split_last().expect("there is a summary");
    assert_eq!((number(summary, "failures"), number(summary, "different")), (9, 1));
    assert_eq!(failures.len(), 9);
    for (line, seed) in failures.iter().zip(1..) {
        assert_eq!(line["scenario"], json!("storm"));
        assert_eq!(line["seed"], json!(seed.to_string()));
        assert_eq!(line["violation"], json!("EventBudget"));
        assert!(line["guarantee"].is_string(), "{line}");
        // Both fail in the same way, which is investigated once.
        assert_eq!(line["out"], json!("out/storm-1"));
        assert!(workdir.path(line["repro"].as_str().expect("a path")).is_file(), "{line}");
        assert_eq!(line["like"].is_null(), seed == 1, "{line}");
    }
}

#[test]
fn runs_that_fail_in_the_same_way_are_one_failure() {
    let workdir = storm();
    let args = ["sim", "storm.toml", "--from", "1", "--seeds", "13", "--max-failures", "2"];
    let text = workdir.run(&args).expect_code(1).stdout;
    assert_eq!(text.matches("(EventBudget)").count(), 1, "{text}");
    let row = "\n    13 runs, first storm 1: quorate replay out/storm-1/repro.toml\n";
    assert!(text.contains(row), "{text}");
    assert!(text.contains("13 runs failed, in 1 way in 13 schedules from seed 1 on"), "{text}");
}

#[test]
fn no_shrink_writes_the_schedule_as_it_was_generated() {
    let workdir = storm();
    let run = workdir.run(&["sim", "storm.toml", "--seed", "5", "--no-shrink"]).expect_code(1);
    assert!(run.stdout.contains("\nNot shrunk: ") && !run.stdout.contains("Shrunk in"), "{run:?}");
    let read = |name: &str| read(&workdir.path("out/storm-5").join(name));
    assert_eq!(read("repro.toml"), read("repro-full.toml"));
    workdir.run(&["replay", "out/storm-5/repro.toml"]).expect_code(1);
}

#[test]
fn a_cluster_that_only_recovers_too_late_exits_with_4() {
    let workdir = hasty();
    let run = workdir.run(&["sim", "hasty.toml", "--seed", "1"]).expect_code(4);
    assert!(run.stdout.contains("within a bound (Liveness)\n"), "{}", run.stdout);
    workdir.run(&["replay", "out/hasty-1/repro.toml"]).expect_code(4);
}

#[test]
fn artifacts_that_cannot_be_written_do_not_hide_the_failure() {
    let workdir = storm();
    write(workdir.dir.path(), "storm-5", "a file where a folder is wanted");
    let run = workdir.run(&["sim", "storm.toml", "--seed", "5", "--out", "."]).expect_code(2);
    assert!(run.stdout.contains("in scenario storm, seed 5"), "{}", run.stdout);
    assert!(run.stderr.contains("--out"), "{}", run.stderr);
}

#[test]
fn an_unwritable_out_directory_is_refused_at_once() {
    let workdir = storm();
    write(workdir.dir.path(), "taken", "a file where a folder is wanted");
    let run = workdir.run(&["sim", "storm.toml", "--seed", "5", "--out", "taken"]).expect_code(2);
    assert!(run.stdout.is_empty(), "{}", run.stdout);
    assert!(run.stderr.contains("name another directory with --out"), "{}", run.stderr);
    let repro = workdir.run(&["sim", "storm.toml", "--seed", "5"]).expect_code(1);
    assert!(repro.stdout.contains("out/storm-5/repro.toml"), "{}", repro.stdout);
    let repro = workdir.run(&["sim", "out/storm-5/repro.toml"]).expect_code(2);
    assert!(repro.stderr.contains("quorate replay out/storm-5/repro.toml"), "{}", repro.stderr);
}

#[test]
fn a_scenario_with_a_mistake_is_refused_with_file_line_and_remedy() {
    let workdir = Workdir::new("typo.toml", &STORM.replace("fault_time", "fault_tim"));
    let run = workdir.run(&["sim", "typo.toml"]).expect_code(2);
    assert!(run.stderr.contains("error: typo.toml:8:1: unknown field 'fault_tim'"), "{run:?}");
    assert!(run.stderr.contains("  8 | fault_tim = \"2s\"\n    | ^\n"), "{}", run.stderr);
    assert!(run.stderr.contains("did you mean 'fault_time'?"), "{}", run.stderr);
    let unknown = workdir.run(&["sim", "smok"]).expect_code(2);
    assert!(unknown.stderr.contains("did you mean 'smoke'?"), "{}", unknown.stderr);
}

#[test]
fn a_repro_of_another_format_version_is_refused_with_its_line() {
    let workdir =
        Workdir::new("repro.toml", "# from the future\nformat = 7\n\n[schedule]\nformat = 1\n");
    let run = workdir.run(&["replay", "repro.toml"]).expect_code(2);
    assert!(run.stderr.contains("repro.toml:2:"), "{}", run.stderr);
    assert!(run.stderr.contains("format 7 is not known"), "{}", run.stderr);
}

#[test]
fn a_scenario_is_replayed_with_a_seed_only() {
    let run = run(["replay", "smoke", "--seed", "3"]).expect_code(0);
    assert!(run.stdout.contains("no violation\n"), "{}", run.stdout);
    assert!(run.stdout.contains("trace    the same: "), "{}", run.stdout);
    let refused = crate::common::run(["replay", "smoke"]).expect_code(2);
    assert!(refused.stderr.contains("--seed 42"), "{}", refused.stderr);
    let missing = crate::common::run(["replay", "nowhere.toml"]).expect_code(2);
    assert!(missing.stderr.contains("nowhere.toml"), "{}", missing.stderr);
}

#[test]
fn replay_writes_its_history_and_its_trace_to_out() {
    let workdir = storm();
    workdir.run(&["replay", "smoke", "--seed", "3", "--out", "run"]).expect_code(0);
    workdir.run(&["check", "run/history.jsonl"]).expect_code(0);
    workdir.run(&["replay", "run/repro.toml"]).expect_code(0);
    assert!(read(&workdir.path("run/trace.jsonl")).lines().count() > 1_000);
    let run =
        workdir.run(&["replay", "smoke", "--seed", "3", "--out", "storm.toml"]).expect_code(2);
    assert!(run.stderr.contains("name another folder"), "{}", run.stderr);
}

#[test]
fn replay_reports_a_different_trace() {
    let workdir = storm();
    workdir.run(&["sim", "storm.toml", "--seed", "5", "--out", "."]).expect_code(1);
    let repro = workdir.path("storm-5/repro.toml");
    let text = read(&repro);
    let hash = text.lines().find(|line| line.starts_with("trace_hash")).expect("it is there");
    write(workdir.dir.path(), "other.toml", &text.replace(hash, "trace_hash = \"00ff\""));
    let run = workdir.run(&["replay", "other.toml"]).expect_code(1);
    assert!(run.stdout.contains("outcome  the same\n"), "{}", run.stdout);
    assert!(run.stdout.contains("trace    another one: "), "{}", run.stdout);
    assert!(run.stdout.contains("it was 00ff"), "{}", run.stdout);
}

#[test]
fn shrinking_keeps_the_violation_and_the_original() {
    let workdir = storm();
    workdir.run(&["sim", "storm.toml", "--seed", "5"]).expect_code(1);
    let full = workdir.path("out/storm-5/repro-full.toml");
    let before = read(&full);
    let args = ["shrink", "out/storm-5/repro-full.toml", "--reruns", "40", "--format", "json"];
    let line = workdir.run(&args).expect_code(1).json_lines().remove(0);
    assert_eq!(line["violation"], json!("EventBudget"), "{line}");
    assert_eq!(line["repro"], json!("out/shrunk/storm-5/repro.toml"), "{line}");
    let after = read(&workdir.path("out/shrunk/storm-5/repro.toml"));
    assert!(after.len() < before.len() / 2, "{} of {} bytes", after.len(), before.len());
    assert_eq!(read(&full), before, "what was given stays as it was");
}

/// Sends a signal: `-INT` as ^C does, or `-TERM` as a job scheduler does. It sends it twice, as
/// `timeout` does.
pub(crate) fn end(child: &Child, signal: &str) {
    let pid = child.id().to_string();
    let sent = Command::new("kill").args([signal, &pid, &pid]).status().expect("there is a kill");
    assert!(sent.success());
}

#[test]
fn an_interrupt_ends_a_campaign_with_its_summary() {
    let workdir = storm();
    let mut child = workdir
        .command(&["sim", "smoke", "--for", "1h"])
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .expect("the binary starts");
    let mut stderr = BufReader::new(child.stderr.take().expect("it was piped"));
    let mut line = String::new();
    stderr.read_line(&mut line).expect("it is UTF-8");
    assert!(line.starts_with("the first seed is "), "{line}");
    end(&child, "-INT");
    let mut stdout = String::new();
    child.stdout.take().expect("it was piped").read_to_string(&mut stdout).expect("it is UTF-8");
    let status = child.wait().expect("the binary ends");
    assert_eq!(status.code(), Some(3), "{stdout}");
    assert!(stdout.contains(", until it was stopped\n"), "{stdout}");
}
