//! Tests `quorate sim` for hours and on many machines: failures while it runs, `--resume` and
//! `--merge`.

use std::io::{BufRead, BufReader, Read};
use std::process::Stdio;

use serde_json::{Value, json};

use crate::common::{Run, write};
use crate::sim_replay_and_shrink::{Workdir, end, read, storm};

/// One scenario whose runs pass, and one whose runs fail.
const TWO_SCENARIOS: [&str; 7] = ["sim", "smoke", "storm.toml", "--from", "1", "--seeds", "7"];

/// The JSON lines without times and paths.
fn said(run: &Run) -> Vec<Value> {
    let mut lines = run.json_lines();
    for line in lines.iter_mut().filter_map(Value::as_object_mut) {
        line.retain(|name, _| {
            !["wall_ns", "cpu_ns", "out", "repro", "page"].contains(&name.as_str())
        });
    }
    lines
}

fn run_both(workdir: &Workdir, more: &[&str]) -> Run {
    workdir.run(&[&TWO_SCENARIOS[..], &["--format", "json"], more].concat()).expect_code(1)
}

#[test]
fn failures_are_reported_while_a_campaign_runs_and_it_resumes_after_an_interrupt() {
    let workdir = storm();
    let mut child = workdir
        .command(&["sim", "smoke", "storm.toml", "--from", "1", "--for", "1h", "--shard", "1/1"])
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .expect("the binary starts");
    let mut stdout = BufReader::new(child.stdout.take().expect("it was piped"));
    let mut line = String::new();
    while !line.starts_with("replay   quorate replay out/storm-1/repro.toml") {
        line.clear();
        assert_ne!(stdout.read_line(&mut line).expect("it is UTF-8"), 0, "it still runs");
    }
    end(&child, "-TERM");
    let mut rest = String::new();
    stdout.read_to_string(&mut rest).expect("it is UTF-8");
    assert!(rest.contains(", until it was stopped\n"), "{rest}");
    let output = child.wait_with_output().expect("the binary ends");
    assert_eq!(output.status.code(), Some(1));
    let messages = String::from_utf8(output.stderr).expect("it is UTF-8");
    assert!(messages.contains("to go on: quorate sim --resume out/campaign.json\n"), "{messages}");

    let runs = |text: &str| {
        let record: Value = serde_json::from_str(text).expect("it is JSON");
        record["report"]["scenarios"][0]["runs"]["seeds"].as_u64().expect("it is a number")
    };
    let before = runs(&read(&workdir.path("out/campaign.json")));
    let resumed = workdir.run(&["sim", "--resume", "--for", "1s"]).expect_code(1);
    assert!(resumed.stderr.starts_with("going on with out/campaign.json after "), "{resumed:?}");
    assert!(resumed.stdout.contains("from seed 1 on, until the time was over\n"), "{resumed:?}");
    assert!(runs(&read(&workdir.path("out/campaign.json"))) > before);
    let again = workdir.run(&["sim", "--resume"]).expect_code(1);
    assert!(again.stderr.starts_with("out/campaign.json has used up its time"), "{again:?}");
}

#[test]
fn a_campaign_can_be_viewed_however_short_it_was() {
    let workdir = storm();
    let refused = |args: &[&str], expected: &str| {
        let said = workdir.run(args).expect_code(2).stderr;
        assert!(said.contains(expected), "{said}");
    };
    refused(&["view", "out"], "run a campaign first: quorate sim --out out");
    workdir.run(&["sim", "smoke", "--seed", "1"]).expect_code(0);
    assert!(!workdir.path("out").exists(), "one seed that passes leaves nothing");
    for (scenario, title) in [("smoke", "0 failures in 2"), ("storm.toml", "1 failure in 2")] {
        workdir.run(&["sim", scenario, "--seeds", "2", "--from", "1"]);
        workdir.run(&["view", "out"]).expect_code(0);
        let page = read(&workdir.path("page.html"));
        assert!(page.contains(title), "{page}");
    }
    refused(&["view", "out", "--out", "no/such/page.html"], "there is no folder no/such");
    workdir.run(&["sim", "storm.toml", "--seed", "1", "--out", "one"]).expect_code(1);
    workdir.run(&["view", "one"]).expect_code(0);
}

#[test]
fn a_shard_that_is_killed_can_be_merged_and_resumed_however_young_it_is() {
    let workdir = storm();
    // Nothing but the signal ends this campaign, however late it comes.
    let mut child = workdir
        .command(&["sim", "smoke", "storm.toml", "--from", "1", "--for", "1h", "--shard", "1/1"])
        .stdout(Stdio::piped())
        .stderr(Stdio::null())
        .spawn()
        .expect("the binary starts");
    let mut first = [0];
    child.stdout.take().expect("it was piped").read_exact(&mut first).expect("a failure is told");
    child.kill().expect("it runs");
    child.wait().expect("it has ended");
    let merged = workdir.run(&["sim", "--merge", "out"]);
    // The saved campaign may or may not include the reported failure.
    assert!(matches!(merged.code, 1 | 3), "{merged:?}");
    assert!(merged.stdout.contains("until it was stopped\n"), "{merged:?}");
    let resumed = workdir.run(&["sim", "--resume", "--for", "1s"]).expect_code(1);
    assert!(resumed.stdout.contains("first storm 1: "), "{resumed:?}");
}

#[test]
fn a_resumed_campaign_reports_the_same_as_an_uninterrupted_one() {
    let workdir = storm();
    let whole = said(&run_both(&workdir, &["--out", "whole"]));
    let first = said(&run_both(&workdir, &["--shard", "1/1", "--max-failures", "1"]));
    // The scenarios take turns: a run of smoke, which passes, and one of the other scenario.
    assert_eq!(first.last().map(|summary| &summary["seeds"]), Some(&json!(2)));
    let args = ["sim", "--resume", "--max-failures", "10", "--format", "json"];
    assert_eq!(said(&workdir.run(&args).expect_code(1)), whole);
    assert_eq!(said(&workdir.run(&args).expect_code(1)), whole, "nothing is left to run");
}

#[test]
fn merged_shards_report_the_same_as_the_whole_campaign() {
    let workdir = storm();
    let whole = said(&run_both(&workdir, &["--out", "whole"]));
    for (shard, out) in [("1/3", "one"), ("2/3", "two"), ("3/3", "three")] {
        run_both(&workdir, &["--shard", shard, "--out", out]);
    }
    let merge = |directories: &[&str], more: &[&str]| {
        workdir.run(&[&["sim", "--merge"], directories, more].concat())
    };
    let all = ["two", "three", "one"];
    let merged = merge(&all, &["--format", "json"]).expect_code(1);
    assert_eq!((said(&merged), &merged.stderr[..]), (whole, ""));
    let text = merge(&all, &[]).expect_code(1).stdout;
    let row = "\n    7 runs, first storm 1: quorate replay one/storm-1/repro.toml\n";
    assert!(text.contains(row), "{text}");

    let some = merge(&["one", "two", "one/campaign.json"], &[]).expect_code(1);
    assert!(some.stdout.contains(", in a part of the shards\n"), "{some:?}");
    assert!(some.stderr.contains("shards are missing, like 3/3\n"), "{some:?}");
    let twice =
        "one/campaign.json: its runs of smoke, storm are not counted, since one/campaign.json";
    assert!(some.stderr.contains(twice), "{some:?}");
}

#[test]
fn a_shard_without_seeds_succeeds_and_can_be_merged() {
    let workdir = storm();
    let run = |shard, out| {
        let args = ["sim", "smoke", "--from", "1", "--seeds", "1", "--shard", shard, "--out", out];
        workdir.run(&args).expect_code(0).stdout
    };
    run("1/2", "all/one");
    let empty = run("2/2", "all/two");
    assert!(empty.contains("shard 2/2 has none of the seeds"), "{empty}");
    workdir.run(&["sim", "--merge", "all/one", "all/two"]).expect_code(0);
    workdir.run(&["sim", "--merge", "all/two"]).expect_code(3);
    let parent = workdir.run(&["sim", "--merge", "all"]).expect_code(2);
    assert!(parent.stderr.contains("DIR/*"), "{parent:?}");
}

#[test]
fn a_merge_says_why_shards_do_not_add_up() {
    let workdir = storm();
    let run = |scenario, seeds, shard, out| {
        let args =
            ["sim", scenario, "--from", "1", "--seeds", seeds, "--shard", shard, "--out", out];
        workdir.run(&args).expect_code(0);
    };
    let says = |directories: &[&str], code, said| {
        let merged = workdir.run(&[&["sim", "--merge"], directories].concat()).expect_code(code);
        assert!(merged.stderr.contains(said), "{merged:?}");
    };
    run("smoke", "2", "1/2", "one");
    run("smoke", "4", "2/2", "longer");
    says(&["one", "longer"], 3, "are shards with different --seeds");
    run("alone", "2", "2/2", "other");
    says(&["one", "other"], 3, "the campaigns ran different scenarios, 'alone', 'smoke'");
    run("smoke", "2", "1/1", "whole");
    says(&["whole", "one"], 0, "its runs of smoke are not counted");
    run("smoke", "2", "2/2", "one");
    says(&["one"], 3, "one has several campaigns, and only one/campaign-2.json was read");
    says(&["one/campaign.json", "one/campaign-2.json"], 0, "");
    run("smoke", "2", "1/2", "first");
    run("smoke", "2", "2/2", "second");
    run("smoke", "3", "1/3", "stray");
    says(
        &["stray", "first", "second"],
        0,
        "stray/campaign.json: its runs of smoke are not counted",
    );

    let copy = read(&workdir.path("first/campaign.json")).replace("\"complete\"", "\"stopped\"");
    write(&workdir.path(""), "early.json", &copy);
    says(&["early.json", "second"], 3, "early.json has not ended; to go on: quorate sim --resume");
    says(&["first", "early.json", "second"], 0, "early.json: its runs of smoke are not counted");
}

#[test]
fn an_impossible_resume_is_refused_with_a_reason_and_a_remedy() {
    let workdir = storm();
    let refused = |said: &str| {
        let run = workdir.run(&["sim", "--resume"]).expect_code(2);
        assert!(run.stderr.contains(said) && run.stderr.contains("help:"), "{}", run.stderr);
        assert_eq!(run.stdout, "");
    };
    refused("out: there is no campaign here");
    run_both(&workdir, &["--shard", "1/2"]);
    let write = |name, text: &str| drop(write(&workdir.path(""), name, text));
    let (text, storm) =
        (read(&workdir.path("out/campaign.json")), read(&workdir.path("storm.toml")));
    write("storm.toml", &storm.replace("1500", "1600"));
    refused("storm.toml: the scenario has changed since out/campaign.json was written");
    write("storm.toml", &storm);
    write("out/campaign.json", &text[..text.len() - 9]);
    refused("out/campaign.json: the campaign's file is damaged: EOF");
    let commit = text.split_once("\"commit\":\"").expect("it is there").1;
    let commit = commit.split_once('"').expect("it ends").0;
    write("out/campaign.json", &text.replace(commit, "0123456"));
    refused("out/campaign.json: the campaign was started by quorate at commit 0123456");
}
