//! Tests how campaigns read: a failure's first lines, the end of shrinking, and the summary.

use std::io::{BufRead as _, BufReader, Read as _};
use std::process::{Command, Stdio};

use insta::assert_snapshot;
use quorate_testing::{NotRun, need, require};
use serde_json::{Value, json};

use crate::common::{Run, finish, quorate};
use crate::run_programs::{FORGETFUL, folder_with};
use crate::sim_replay_and_shrink::{end, storm};
use crate::transcript::outline;

#[test]
fn every_command_begins_a_failure_with_the_same_two_lines() {
    let workdir = storm();
    let found = workdir.run("sim storm.toml --seed 5 --no-shrink").expect_code(1);
    let replayed = workdir.run("replay out/storm-5").expect_code(1);
    let shrunk = workdir.run("shrink out/storm-5 --runs 2").expect_code(1);
    assert_snapshot!(outline([found, replayed, shrunk]));

    workdir.run("view out/storm-5 --as mermaid --out run.mmd").expect_code(0);
    let drawn = workdir.read("run.mmd");
    assert!(
        drawn.contains(": 300 steps were not enough") && !drawn.contains("EventBudget"),
        "{drawn}"
    );
    workdir.run("view out").expect_code(0);
    let campaign = workdir.read("page.html");
    assert!(campaign.contains("<h2>300 steps") && campaign.contains("<p>expected: "), "{campaign}");
}

#[test]
fn shrinking_ends_when_its_time_is_over() {
    let workdir = storm();
    let short = workdir.run("sim storm.toml --seed 5 --shrink-for 1ns").expect_code(1);
    let replayed = workdir.run("replay out/storm-5/repro-full.toml").expect_code(1);
    let long = workdir.run("sim storm.toml --seed 5 --shrink-for 1h").expect_code(1);
    assert_snapshot!(outline([short, replayed, long]));
}

/// Sends a signal once standard error has a line with `words`, and waits for the end.
fn signal_after(command: &mut Command, words: &str, signal: &str) -> Run {
    let mut child =
        command.stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().expect("it starts");
    let mut messages = BufReader::new(child.stderr.take().expect("it was piped"));
    let mut stderr = String::new();
    while !stderr.contains(words) {
        assert_ne!(messages.read_line(&mut stderr).expect("it is UTF-8"), 0, "{stderr}");
    }
    end(&child, signal);
    let output = child.wait_with_output().expect("it ends");
    messages.read_to_string(&mut stderr).expect("it is UTF-8");
    Run { stderr, ..Run::new(command, output) }
}

fn failing_seed(cluster: &str) -> Result<String, NotRun> {
    let folder = folder_with(cluster)?;
    let fails =
        |seed: &u64| folder.run(&format!("run cluster.toml --seed {seed} --no-shrink")).code == 1;
    Ok((1..100).find(fails).expect("a seed fails").to_string())
}

/// A run that passes gets to a check which only a cancellation ends.
fn cluster_with_endless_candidates() -> String {
    format!("spin_limit = '2m'\ncheck = 'while :; do i=$((i+1)); done'{FORGETFUL}")
}

#[test]
fn a_signal_ends_shrinking_within_a_run_and_leaves_a_schedule_that_replays() {
    let folder = require!(folder_with(&cluster_with_endless_candidates()));
    let seed = require!(failing_seed(FORGETFUL));
    let campaign = format!("run cluster.toml --seed {seed}");
    let commands = [(campaign.clone(), "-INT"), (format!("shrink out/cluster-{seed}"), "-TERM")];
    for (args, signal) in commands {
        let mut command = folder.command(&format!("{args} --format json"));
        let run = signal_after(&mut command, "shrinking its schedule", signal).expect_code(1);
        assert!(run.stderr.contains("shrinking was cut short"), "{run:?}");
        let lines = run.json_lines();
        assert_eq!(lines.iter().filter(|line| line["violation"] == "NodeEnded").count(), 1);
        let repro = lines[0]["repro"].as_str().expect("it was written");
        let replayed = folder.run(&format!("replay {repro}")).expect_code(1).stdout;
        assert!(replayed.contains("outcome  the same"), "{replayed}");
    }
    let timed = folder.run(&format!("{campaign} --shrink-for 1s")).expect_code(1);
    assert!(timed.stderr.contains("shrinking was cut short"), "{timed:?}");
}

#[test]
fn the_processor_time_is_that_of_the_process_and_its_programs() {
    // A child of the node's shell does the work.
    let work = "(i=0; while [ $i -lt 20000 ]; do i=$((i+1)); done); echo up;";
    let folder = require!(folder_with(&FORGETFUL.replace("echo up;", work)));
    let mut shell = Command::new("sh");
    let script =
        r#""$0" run cluster.toml --seed 4 --no-shrink --format json; cat /proc/$$/stat >&2"#;
    shell.current_dir(folder.path()).args(["-c", script]).arg(quorate().get_program());
    let run = finish(&mut shell, "");
    let children = run.stderr.rsplit(')').next().expect("it is there").split_whitespace();
    let ticks = children.skip(13).take(2).map(|ticks| ticks.parse::<u64>().expect("a number"));
    let measured_ms = ticks.sum::<u64>() * 10;
    let lines = run.json_lines();
    let reported_ms = lines[lines.len() - 1]["cpu_ns"].as_u64().expect("a number") / 1_000_000;
    // Linux rounds to ticks, and the process has yet to end when it reports.
    assert!(reported_ms.abs_diff(measured_ms) <= 60 + measured_ms / 10, "{reported_ms}: {run:?}");
}

#[test]
fn the_processor_time_leaves_out_what_the_process_did_before_it_became_quorate() {
    require!(need("Linux's /proc", cfg!(target_os = "linux")));
    let folder = storm();
    let script = r#"(i=0; while [ $i -lt 500000 ]; do i=$((i+1)); done); cat /proc/$$/stat >&2
        exec "$0" sim smoke --seed 1 --jobs 1 --format json"#;
    let mut shell = Command::new("sh");
    shell.current_dir(folder.path()).args(["-c", script]).arg(quorate().get_program());
    let run = finish(&mut shell, "");
    let (_, fields) = run.stderr.split_once(')').expect("the name is in brackets");
    let ticks = fields.split_whitespace().nth(13).and_then(|ticks| ticks.parse::<u64>().ok());
    let before_ns = ticks.expect("it is a number") * 10_000_000;
    let summary = &run.json_lines()[0];
    let [cpu_ns, wall_ns] = ["cpu_ns", "wall_ns"].map(|it| summary[it].as_u64().expect(it));
    assert!(cpu_ns < wall_ns + before_ns / 2, "{run:?}");
}

#[test]
fn the_summary_fits_a_screen_whatever_happened_and_verbose_leaves_nothing_out() {
    let workdir = storm();
    workdir
        .run("sim --runs-per-scenario 2 --from 0x9d7161cda269 --no-shrink --max-failures 1 smoke storm.toml");
    let mut record: Value =
        serde_json::from_str(&workdir.read("out/campaign.json")).expect("it is JSON");
    let names = Vec::from_iter((0..19).map(|number| format!("a-long-scenario-{number}")));
    let scenario = |name: &String| {
        let mut scenario = record["report"]["scenarios"][0].clone();
        scenario["name"] = json!(name);
        scenario["runs"]["seeds"] = json!(2_000);
        scenario["unreached"] = json!(["torn-tail-repaired", "snapshot-installed"]);
        scenario
    };
    let failure = |name: &String| {
        let mut failure = record["report"]["failures"][0].clone();
        failure["signature"] = json!(name);
        failure["scenario"] = json!(name);
        failure["message"] = json!(format!("{} in {name}", "something long went wrong ".repeat(9)));
        failure
    };
    let scenarios = Value::from_iter(names.iter().map(scenario));
    let failures = Value::from_iter(names[..10].iter().map(failure));
    record["report"]["scenarios"] = scenarios;
    record["report"]["failures"] = failures;
    record["plan"]["scenarios"] = json!(names);
    workdir.write("out/campaign.json", &record.to_string());

    let short = workdir.run("sim --merge out").expect_code(1);
    assert!(short.stdout.lines().count() <= 24, "{short}");
    assert!(short.stdout.lines().all(|line| line.chars().count() <= 100), "{short}");
    assert_snapshot!(outline([short]));
    let long = workdir.run("sim --merge out --verbose").expect_code(1).stdout;
    for part in ["\nCoverage points reached\n", "\nfailure 10 ", "a-long-scenario-18:"] {
        assert!(long.contains(part), "{part:?} in\n{long}");
    }
}

/// Each client reads only what it has appended itself.
const LONERS: &str = r#"
use JSON::PP; $| = 1;
while (<STDIN>) {
  my @responses = map {
    $_->{f} eq "append" ? do { $lists{$_->{key}} .= $_->{value}; +{} } : +{ value => $lists{$_->{key}} // "" }
  } @{decode_json($_)->{ops}};
  print encode_json({ type => "ok", result => { responses => \@responses } }), "\n";
}"#;

#[test]
fn a_report_without_room_keeps_the_reason_of_its_verdict() {
    let module = Command::new("perl").args(["-MJSON::PP", "-e1"]).output();
    require!(need("Perl with JSON::PP", module.is_ok_and(|it| it.status.success())));
    // Its faults and its errors take the lines of the report.
    let folder = require!(folder_with(
        "length = '1s'\nsettle = '0s'\n[faults.clock_jump]\ncount = 7\n\
         [nodes]\nready = 'up'\ncommand = 'cat errors; echo up; exec sleep 999'\n\
         [clients]\ncount = 2\nworkload = 'list-append'\nconsistency = 'serializable'\n\
         command = 'perl loners.pl'"
    ));
    folder.write("errors", "Error: no cache\nError: no proxy\nError: no logo\nError: no motto\n");
    folder.write("loners.pl", LONERS);
    let report = folder.run("run cluster.toml --seed 1 --no-shrink").expect_code(1).stdout;
    let (report, _) = report.split_once("\nran  ").expect("there is a summary");
    let (_, reason) = report.split_once("history.jsonl is invalid:\n").expect(report);
    assert!(reason.contains("[:append "), "{report}");
    // It ends with the details of its anomaly, and not with the heading of another.
    let (reason, _) = reason.split_once("\n\n").expect(report);
    assert!(reason.lines().last().is_some_and(|line| line.starts_with("    ")), "{report}");
}
