//! Shards with a `--shared` directory: what they learn from each other, and their merge.

use std::collections::BTreeSet;
use std::process::Stdio;

use quorate_testing::{NotRun, require};
use serde_json::{Value, json};

use crate::common::{Run, Workdir};
use crate::prerequisites::need_ptrace;

/// Each start draws a name, and its runs satisfy the assertion of that name. So a shard can reach a
/// name of another only by going on from one of that shard's runs.
pub(crate) const NAMED_STARTS: &str = r#"
length = "400ms"
time_unit = "10ms"
settle = "0s"
fails_on = "never"
[faults]
[nodes]
ready = "up"
command = '''
echo up
sleep 0.2
exec >>$ANTITHESIS_SDK_LOCAL_OUTPUT
echo '{"antithesis_assert":{"assert_type":"sometimes","message":"start {seed}","condition":true}}'
exec sleep 9999999'''
"#;

fn folder() -> Result<Workdir, NotRun> {
    need_ptrace()?;
    Ok(Workdir::with("cluster.toml", NAMED_STARTS))
}

/// Runs the command of one of two shards.
fn shard(folder: &Workdir, number: u32, args: &str) -> Run {
    folder.run(&shard_command(number, args)).expect_code(0)
}

fn shard_command(number: u32, args: &str) -> String {
    format!("run cluster.toml --from 1 --format json --shard {number}/2 {args}")
}

fn summary(run: &Run) -> Value {
    run.json_lines().pop().expect("a summary")
}

fn names_of_starts(run: &Run) -> BTreeSet<String> {
    let summary = summary(run);
    let marks = summary["reached"].as_object().expect("marks").keys();
    marks.filter(|mark| mark.starts_with("start ")).cloned().collect()
}

#[test]
fn a_shard_goes_on_from_what_another_has_found() {
    let folder = require!(folder());
    let if_listed = "echo 'start {seed}' | grep -qxf names || exec sleep 9999999\nexec >>";
    folder.write("cluster.toml", &NAMED_STARTS.replace("exec >>", if_listed));
    folder.write("names", ".*");
    let first = shard(&folder, 1, "--runs 90 --shared all --wait 1ms");
    assert_eq!(first.stderr.matches("continuing without late shards (2)").count(), 1, "{first}");
    let found = names_of_starts(&first);
    // With assertions of its own, the second shard would choose among both shards' by chance.
    folder.write("names", &Vec::from_iter(found.clone()).join("\n"));
    assert!(names_of_starts(&shard(&folder, 2, "--runs 90 --out alone")).is_empty());
    assert!(!found.is_disjoint(&names_of_starts(&shard(&folder, 2, "--runs 90 --shared all"))));
    let merged = folder.run("run --merge all --wait 1h --format json").expect_code(0);
    assert_eq!(summary(&merged)["seeds"], 90);
}

#[test]
fn shards_in_step_learn_the_same_at_any_number_of_jobs_and_after_a_restart() {
    let folder = require!(folder());
    let together = |args: &str| {
        let args = format!("{args} --wait 5m");
        let mut other = folder.command(&shard_command(2, &args));
        let mut other = other.stdout(Stdio::null()).spawn().expect("it starts");
        shard(&folder, 1, &args);
        assert!(other.wait().expect("it ends").success());
    };
    let corpus = |shared: &str| {
        let record = folder.read(&format!("{shared}/1/campaign.json"));
        serde_json::from_str::<Value>(&record).expect("JSON")["searches"]["cluster"]["corpus"]
            .take()
    };
    together("--runs 54 --shared all/a --jobs 1");
    together("--runs 54 --shared all/b --jobs 3");
    assert!(corpus("all/a").is_object());
    assert_eq!(corpus("all/a"), corpus("all/b"));

    // A shard that is killed goes back to its last save, and pools the later rounds again.
    together("--runs 10 --shared all/c");
    folder.write("all/b/1/campaign.json", &folder.read("all/c/1/campaign.json"));
    assert!(
        shard(&folder, 1, "--runs 54 --shared all/b --continue").stderr.contains("after 5 runs")
    );
    assert_eq!(corpus("all/a"), corpus("all/b"));
}

#[test]
fn the_rounds_of_a_damaged_or_foreign_shard_are_left_out() {
    let folder = require!(folder());
    shard(&folder, 2, "--runs 16 --shared damaged");
    folder.write("damaged/2/rounds/0-8.json", "{");
    let run = shard(&folder, 1, "--runs 50 --shared damaged --wait 1h");
    assert_eq!(run.stderr.matches("is not pooled: it is damaged").count(), 1, "{run}");

    shard(&folder, 2, "--runs 16 --shared foreign");
    folder.write("cluster.toml", &NAMED_STARTS.replace("400ms", "500ms"));
    let run = shard(&folder, 1, "--runs 34 --shared foreign");
    assert!(run.stderr.contains("is not pooled: its shard has other files"), "{run}");
    let run =
        folder.run(&shard_command(2, "--runs 16 --shared foreign --continue")).expect_refusal();
    assert!(run.stderr.contains("this shard began with other files or arguments"), "{run}");
}

#[test]
fn a_restart_gives_a_shard_no_more_time() {
    let folder = require!(folder());
    let start = || folder.run(&shard_command(1, "--for 200ms --launch a --shared all --wait 1h"));
    let first = start();
    let second = start();
    assert!(second.stderr.contains("has used up its time"), "{second}");
    assert_eq!(summary(&first)["seeds"], summary(&second)["seeds"]);
}

#[test]
fn a_merge_of_tests_is_undecided_until_all_shards_have_passed() {
    let folder = require!(folder());
    let test = |number| format!("test --from 1 --runs 4 --shard {number}/2 --shared all -- true");
    let merge = || folder.run("test --merge all --wait 1ms --junit all.xml");
    folder.run(&test(1)).expect_code(0);
    assert!(merge().expect_code(3).stdout.ends_with("undecided: no failure in 2 runs so far\n"));
    assert!(folder.read("all.xml").contains("some shards have not ended"));
    folder.run(&test(2)).expect_code(0);
    assert!(merge().expect_code(0).stdout.ends_with("passed: no failure in 4 runs\n"));
    assert!(!folder.read("all.xml").contains("<error"));
}

#[test]
fn a_merge_counts_the_findings_of_each_run_once_whichever_release_has_stored_them() {
    let folder = require!(folder());
    folder.write("t.sh", "echo 'running 1 test'; echo 'test adds ... ok'");
    for number in [1, 2] {
        folder
            .run(&format!(
                "test --from 1 --runs 4 --shard {number}/2 --out out/{number} -- sh t.sh"
            ))
            .expect_code(0);
    }
    let merge = |folders| folder.run(&format!("test --junit all.xml --merge {folders}")).stdout;
    let whole = merge("out/1 out/2");
    assert!(folder.read("all.xml").contains(r#"name="adds""#));
    let verdict = |text: &str| {
        text.lines().filter(|line| !line.contains("processor time")).collect::<String>()
    };
    assert_eq!(verdict(&merge("out/1 out/2 out/2")), verdict(&whole));

    let mut record: Value = serde_json::from_str(&folder.read("out/1/campaign.json")).unwrap();
    let name = record["report"]["scenarios"][0]["name"].as_str().unwrap().to_owned();
    assert_eq!(record["findings"][&name]["passed_tests"]["adds"], 2);
    // 0.6.0 has stored none, and a later release may store others.
    for findings in [json!({}), json!({ name: { "unknown": 1 } })] {
        record["findings"] = findings;
        folder.write("out/1/campaign.json", &record.to_string());
        assert_eq!(verdict(&merge("out/1 out/2")), verdict(&whole));
        merge("out/1");
        assert!(folder.read("all.xml").contains(r#"name="adds""#));
    }
}

#[test]
fn earlier_results_pass_only_in_their_launch_or_with_continue() {
    let folder = require!(folder());
    let test =
        |args: &str| folder.run(&format!("test --from 1 --shard 1/1 --shared all {args} -- true"));
    test("--runs 2 --launch a").expect_code(0);
    test("--runs 2 --launch a").expect_code(0);
    // A refusal must not turn the next attempt into a retry.
    for args in ["--runs 2", "--runs 2 --launch b", "--runs 2 --launch b"] {
        let run = test(args).expect_refusal();
        assert!(run.stderr.contains("this shard has earlier results"), "{run}");
    }
    let merged = folder.run("test --merge all").expect_code(2);
    assert!(!merged.stdout.contains("passed:"), "{merged}");
    test("--runs 2 --continue").expect_code(0);
    folder.run("test --merge all").expect_code(0);
}

#[test]
fn a_merge_waits_for_the_shards_of_its_own_launch() {
    let folder = require!(folder());
    let test =
        |args: &str| folder.run(&format!("test --runs 2 --shard 1/1 --shared all {args} -- true"));
    let merge = || folder.run("test --merge all --launch b --wait 1ms");
    test("--from 1 --launch a").expect_code(0);
    let early = merge().expect_code(3);
    assert!(early.stderr.contains("no shard has made progress"), "{early}");
    assert!(early.stderr.contains("all/1 has not ended in launch b"), "{early}");
    test("--from 2 --launch b --continue").expect_refusal();
    assert!(merge().expect_code(2).stderr.contains("began with other files or arguments"));
    test("--from 1 --launch b --continue").expect_code(0);
    merge().expect_code(0);
}

#[test]
fn a_merge_has_the_verdict_of_a_failing_test() {
    let folder = require!(folder());
    let found = folder.run("test --from 1 --no-shrink --shard 1/1 --shared all -- false");
    let merged = folder.run("test --merge all").expect_code(1);
    assert_eq!(merged.stdout.lines().last(), found.stdout.lines().last());
    assert!(merged.stdout.contains("quorate replay all/1/false-1/repro.toml"), "{merged}");
}

#[test]
fn a_merge_has_the_error_of_a_shard_that_could_not_run() {
    let folder = require!(folder());
    folder.write("cluster.toml", "[nodes]\ncommand = './missing'\nready = 'up'\n");
    folder.run("run cluster.toml --from 1 --shard 1/1 --shared all").expect_code(2);
    let merged = folder.run("run --merge all --wait 1h").expect_code(2);
    assert!(merged.stderr.contains("error: shard 1/1: "), "{merged}");
}

#[test]
fn a_merge_shows_no_old_results_of_a_shard_that_has_failed_before_its_campaign() {
    let folder = require!(folder());
    for number in [1, 2] {
        shard(&folder, number, "--runs 2 --shared all --wait 1ms");
    }
    folder.run("run --merge all").expect_code(0);
    folder.write("cluster.toml", "no cluster");
    folder.run(&shard_command(2, "--runs 4 --shared all --continue")).expect_code(2);
    let merged = folder.run("run --merge all").expect_code(2);
    assert!(merged.stderr.contains("shard 2/2"), "{merged}");
}
