//! Tests `quorate sim` for hours and on many machines: failures while it runs, `--resume` and
//! `--merge`.

use std::io::{BufRead, BufReader, Read};
use std::process::Stdio;

use insta::assert_snapshot;
use serde_json::{Value, json};

use crate::common::{Run, Workdir};
use crate::sim_replay_and_shrink::{end, storm};
use crate::transcript::{outline, transcript};

/// One scenario whose runs pass, and one whose runs fail.
const TWO_SCENARIOS: &str = "sim smoke storm.toml --from 1 --runs-per-scenario 7";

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

fn run_both(workdir: &Workdir, more: &str) -> Run {
    workdir.run(&format!("{TWO_SCENARIOS} --format json {more}")).expect_code(1)
}

#[test]
fn failures_are_reported_while_a_campaign_runs_and_it_resumes_after_an_interrupt() {
    let workdir = storm();
    let mut child = workdir
        .command("sim smoke storm.toml --from 1 --for 1h --shard 1/1")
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
    assert!(
        messages.contains("to continue: quorate sim --resume out/campaign.json\n"),
        "{messages}"
    );

    let runs = |text: &str| {
        let record: Value = serde_json::from_str(text).expect("it is JSON");
        record["report"]["scenarios"][0]["runs"]["seeds"].as_u64().expect("it is a number")
    };
    let before = runs(&workdir.read("out/campaign.json"));
    let resumed = workdir.run("sim --resume --for 1s").expect_code(1);
    assert!(resumed.stderr.starts_with("continuing with out/campaign.json after "), "{resumed:?}");
    assert!(resumed.stdout.contains("starting at seed 1, until time ran out\n"), "{resumed:?}");
    assert!(runs(&workdir.read("out/campaign.json")) > before);
    let again = workdir.run("sim --resume").expect_code(1);
    assert!(again.stderr.starts_with("out/campaign.json has used up its time"), "{again:?}");
}

#[test]
fn a_campaign_can_be_viewed_however_short_it_was() {
    let workdir = storm();
    assert_snapshot!(workdir.run("view out").expect_refusal(), @"
    $ quorate view out
    --- stderr
    error: there is no file or folder out
    help:  check the path for a typo, or run a campaign first; a single run that passes saves nothing
    --- exit code 2
    ");
    workdir.run("sim smoke --seed 1").expect_code(0);
    assert!(!workdir.join("out").exists(), "one seed that passes leaves nothing");
    for (scenario, title) in [("smoke", "0 failures in 2"), ("storm.toml", "1 failure in 2")] {
        workdir.run(&format!("sim {scenario} --runs-per-scenario 2 --from 1"));
        workdir.run("view out").expect_code(0);
        let page = workdir.read("page.html");
        assert!(page.contains(title), "{page}");
    }
    assert_snapshot!(workdir.run("view out --out no/such/page.html").expect_refusal(), @"
    $ quorate view out --out no/such/page.html
    --- stderr
    error: cannot write no/such/page.html: there is no folder no/such
    help:  name another one, or make it: mkdir -p no/such
    --- exit code 2
    ");
    workdir.run("sim storm.toml --seed 1 --out one").expect_code(1);
    workdir.run("view one").expect_code(0);
}

#[test]
fn a_shard_that_is_killed_can_be_merged_and_resumed_however_young_it_is() {
    let workdir = storm();
    // Nothing but the signal ends this campaign, however late it comes.
    let mut child = workdir
        .command("sim smoke storm.toml --from 1 --for 1h --shard 1/1")
        .stdout(Stdio::piped())
        .stderr(Stdio::null())
        .spawn()
        .expect("the binary starts");
    let mut first = [0];
    child.stdout.take().expect("it was piped").read_exact(&mut first).expect("a failure is told");
    child.kill().expect("it runs");
    child.wait().expect("it has ended");
    let merged = workdir.run("sim --merge out");
    // The saved campaign may or may not include the reported failure.
    assert!(matches!(merged.code, 1 | 3), "{merged:?}");
    assert!(merged.stdout.contains("until it was stopped\n"), "{merged:?}");
    let resumed = workdir.run("sim --resume --for 1s").expect_code(1);
    assert!(resumed.stdout.contains("quorate replay out/storm-1/repro.toml"), "{resumed:?}");
}

#[test]
fn a_resumed_campaign_reports_the_same_as_an_uninterrupted_one() {
    let workdir = storm();
    let whole = said(&run_both(&workdir, "--out whole"));
    let first = said(&run_both(&workdir, "--shard 1/1 --max-failures 1"));
    // The scenarios take turns: a run of smoke, which passes, and one of the other scenario.
    assert_eq!(first.last().map(|summary| &summary["seeds"]), Some(&json!(2)));
    let args = "sim --resume --max-failures 10 --format json";
    assert_eq!(said(&workdir.run(args).expect_code(1)), whole);
    assert_eq!(said(&workdir.run(args).expect_code(1)), whole, "nothing is left to run");
}

#[test]
fn merged_shards_report_the_same_as_the_whole_campaign() {
    let workdir = storm();
    let whole = said(&run_both(&workdir, "--out whole"));
    for (shard, out) in [("1/3", "one"), ("2/3", "two"), ("3/3", "three")] {
        run_both(&workdir, &format!("--shard {shard} --out {out}"));
    }
    let merged = workdir.run("sim --merge two three one --format json").expect_code(1);
    assert_eq!(said(&merged), whole);
    assert_eq!(merged.stderr, "");
    let all = workdir.run("sim --merge two three one").expect_code(1);
    let some = workdir.run("sim --merge one two one/campaign.json").expect_code(1);
    assert_snapshot!(outline([all, some]));
}

#[test]
fn a_shard_without_seeds_succeeds_and_can_be_merged() {
    let workdir = Workdir::new();
    workdir
        .run("sim smoke --from 1 --runs-per-scenario 1 --shard 1/2 --out all/one")
        .expect_code(0);
    let runs = [
        workdir
            .run("sim smoke --from 1 --runs-per-scenario 1 --shard 2/2 --out all/two")
            .expect_code(0),
        workdir.run("sim --merge all/two").expect_code(3),
        workdir.run("sim --merge all").expect_refusal(),
    ];
    assert_snapshot!(outline(runs), @"
    $ quorate sim smoke --from 1 --runs-per-scenario 1 --shard 2/2 --out all/two
    ran          0 runs of smoke: [N] steps, [N] determinism checks
                 [TIME] simulated in [TIME] ([TIME] of processor time)
    next         run longer, for example with --for 1h; --verbose prints statistics
    nothing to run: shard 2/2 has none of the seeds
    --- exit code 0

    $ quorate sim --merge all/two
    ran          0 runs of smoke: [N] steps, [N] determinism checks
                 [TIME] simulated in [TIME] ([TIME] of processor time)
    warning      tested too little: there were no runs
    next         run the missing shards with --shard K/N; --verbose prints statistics
    nothing was run, in only some of the shards
    --- stderr
    shards are missing, like 1/2
    --- exit code 3

    $ quorate sim --merge all
    --- stderr
    error: all: there is no campaign here
    help:  name the --out directory of a campaign, or DIR/* to merge several; a single seed that passes leaves nothing
    --- exit code 2
    ");
    workdir.run("sim --merge all/one all/two").expect_code(0);
}

#[test]
fn a_merge_says_why_shards_do_not_add_up() {
    let workdir = Workdir::new();
    let sim = |args: &str| workdir.run(&format!("sim --from 1 {args}")).expect_code(0);
    let mut merges = Vec::new();
    let mut merge = |folders: &str, code| {
        let merged = workdir.run(&format!("sim --merge {folders}")).expect_code(code);
        // The reasons are on standard error. Other tests have the summary.
        merges.push(Run { stdout: String::new(), ..merged });
    };
    sim("smoke --runs-per-scenario 2 --shard 1/2 --out one");
    sim("smoke --runs-per-scenario 4 --shard 2/2 --out longer");
    merge("one longer", 3);
    sim("alone --runs-per-scenario 2 --shard 2/2 --out other");
    merge("one other", 3);
    sim("smoke --runs-per-scenario 2 --shard 1/1 --out whole");
    merge("whole one", 0);
    sim("smoke --runs-per-scenario 2 --shard 2/2 --out one");
    merge("one", 3);
    merge("one/campaign.json one/campaign-2.json", 0);
    sim("smoke --runs-per-scenario 2 --shard 1/2 --out first");
    sim("smoke --runs-per-scenario 2 --shard 2/2 --out second");
    sim("smoke --runs-per-scenario 3 --shard 1/3 --out stray");
    merge("stray first second", 0);

    let stopped = workdir.read("first/campaign.json").replace("\"complete\"", "\"stopped\"");
    workdir.write("early.json", &stopped);
    merge("early.json second", 3);
    merge("first early.json second", 0);
    assert_snapshot!(transcript(merges));
}

#[test]
fn an_impossible_resume_is_refused_with_a_reason_and_a_remedy() {
    let workdir = storm();
    let resume = || workdir.run("sim --resume").expect_refusal();
    assert_snapshot!(resume(), @"
    $ quorate sim --resume
    --- stderr
    error: out: there is no campaign here
    help:  name the --out directory of a campaign, or DIR/* to merge several; a single seed that passes leaves nothing
    --- exit code 2
    ");

    run_both(&workdir, "--shard 1/2");
    let scenario = workdir.read("storm.toml");
    workdir.write("storm.toml", &scenario.replace("300", "400"));
    assert_snapshot!(resume(), @"
    $ quorate sim --resume
    --- stderr
    error: storm.toml: the scenario has changed since out/campaign.json was written
    help:  restore the file, give the campaign's options again, or begin a new campaign
    --- exit code 2
    ");
    workdir.write("storm.toml", &scenario);

    let record = workdir.read("out/campaign.json");
    workdir.write("out/campaign.json", &record[..100]);
    assert_snapshot!(resume(), @"
    $ quorate sim --resume
    --- stderr
    error: out/campaign.json: the campaign's file is damaged: EOF while parsing a string at line 1 column 100
    help:  start a new campaign
    --- exit code 2
    ");

    let mut record: Value = serde_json::from_str(&record).expect("it is JSON");
    record["program"]["commit"] = json!("0123456");
    workdir.write("out/campaign.json", &record.to_string());
    let of_another_program = resume();
    assert!(of_another_program.stderr.contains("at commit 0123456"), "{of_another_program:?}");
    assert_snapshot!(of_another_program, @"
    $ quorate sim --resume
    --- stderr
    error: out/campaign.json: the campaign was started by quorate at commit [COMMIT] (quorate [VERSION]), this is [COMMIT] (quorate [VERSION])
    help:  resume it with that build, or start a new campaign: results of different builds cannot be combined
    --- exit code 2
    ");
}
