//! Tests `quorate sim`, `replay` and `shrink`: campaigns, failures, and their files.

use std::process::{Child, Command, Stdio};
use std::thread;
use std::time::Duration;

use insta::assert_snapshot;
use serde_json::{Value, json};

use crate::common::{Run, Workdir};
use crate::transcript::{outline, refusals};

/// A scenario whose runs use up their event budget, as a message storm does. Even an idle cluster
/// needs more, so shrinking removes everything in a dozen runs.
const STORM: &str = "\
about = \"A budget of events that no run can keep.\"

[cluster]
members = 3
clients = 2

[phases]
fault_time = \"2s\"
event_budget = 300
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

pub(crate) fn storm() -> Workdir {
    Workdir::with("storm.toml", STORM)
}

/// A [`storm`] whose budget an idle cluster keeps, so that shrinking has to leave some operations.
fn busy_storm() -> Workdir {
    Workdir::with("storm.toml", &STORM.replace("300", "1500"))
}

pub(crate) fn hasty() -> Workdir {
    Workdir::with("hasty.toml", HASTY)
}

fn number(line: &Value, field: &str) -> u64 {
    line[field].as_u64().unwrap_or_else(|| panic!("{field} is a number in {line}"))
}

#[test]
fn a_clean_campaign_exits_with_0_and_sums_up_what_was_tested() {
    let run = Workdir::new()
        .run("sim smoke --runs-per-scenario 20 --from 1 --jobs 2 --verbose")
        .expect_code(0);
    // Every change of the core changes the rows of the tables.
    let (tables, summary) = run.stdout.rsplit_once("\n\n").expect("an empty line is between them");
    for part in [
        "scenario   runs   operations",
        "\nsmoke        20   ",
        "\nFaults that took effect",
        "\n  crash ",
        "\nCoverage points reached\n",
        "  linearizable-read ",
        " real time; processor time: ",
    ] {
        assert!(tables.contains(part), "{part:?} in\n{tables}");
    }
    assert_snapshot!(outline([Run { stdout: summary.to_owned(), ..run }]), @"
    $ quorate sim smoke --runs-per-scenario 20 --from 1 --jobs 2 --verbose
    ran          20 runs of smoke: [N] operations, [N] steps, [N] determinism checks
                 [TIME] simulated in [TIME] ([TIME] of processor time)
    measured     [FIGURES]
    covered      [COVERAGE]
    reached      all required coverage points
    next         run longer, for example with --for 1h
    no violation in 20 runs, starting at seed 1
    --- exit code 0
    ");
}

#[test]
fn the_json_summary_has_the_fields_of_the_contract() {
    let run = Workdir::new().run("sim smoke --runs-per-scenario 10 --from 0x1 --format json");
    let lines = run.expect_code(0).json_lines();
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
    let workdir = Workdir::new();
    let summary = |more: &str| {
        let args = format!("sim smoke --runs-per-scenario 9 --from 7 --format json {more}");
        workdir.run(&args).expect_code(0).json_lines().remove(0)
    };
    let whole = summary("--jobs 1");
    let parallel = summary("--jobs 2");
    for field in ["operations", "events", "virtual_ns", "faults", "reached"] {
        assert_eq!(whole[field], parallel[field], "{field}");
    }
    let parts = ["--shard 1/2", "--shard 2/2"].map(summary);
    assert_eq!(parts.iter().map(|part| number(part, "seeds")).collect::<Vec<_>>(), [5, 4]);
    let events: u64 = parts.iter().map(|part| number(part, "events")).sum();
    assert_eq!(events, number(&whole, "events"));
}

#[test]
fn a_fresh_first_seed_is_printed_and_can_be_given_again() {
    // Every seed of this scenario fails, so the test holds whatever a fresh one finds.
    let workdir = storm();
    let campaign = |seeds: &str| {
        let args = format!("sim storm.toml {seeds} --no-shrink --format json");
        workdir.run(&args).expect_code(1)
    };
    let first_seed = |run: &Run| {
        let seed = run.stderr.lines().find_map(|line| line.strip_prefix("the first seed is "));
        seed.expect("it is printed").to_owned()
    };
    let first = campaign("--runs-per-scenario 1");
    let again = campaign(&format!("--seed {}", first_seed(&first)));
    let [first_lines, lines] = [&first, &again].map(Run::json_lines);
    assert_eq!(first_lines[0], lines[0], "the failure is the same");
    for field in ["events", "virtual_ns"] {
        assert_eq!(number(&first_lines[1], field), number(&lines[1], field), "{field}");
    }
    assert_ne!(first_seed(&campaign("--runs-per-scenario 1")), first_seed(&first));
}

#[test]
fn a_failing_seed_is_reported_in_order_and_leaves_files_that_replay() {
    let workdir = busy_storm();
    assert_snapshot!(outline([workdir.run("sim storm.toml --seed 5").expect_code(1)]));

    let replay = workdir.run("replay out/storm-5/repro.toml --format json");
    let line = replay.expect_code(1).json_lines().remove(0);
    assert_eq!(line["violation"], json!("EventBudget"), "{line}");
    assert_eq!((&line["same_violation"], &line["same_trace"]), (&json!(true), &json!(true)));
    let unshrunk = workdir.run("replay out/storm-5/repro-full.toml").expect_code(1);
    assert_snapshot!(outline([unshrunk]), @"
    $ quorate replay out/storm-5/repro-full.toml
    1500 steps were not enough: a flood of messages or an endless loop
      expected: a run ends within its event budget (EventBudget)
      in scenario storm, seed 5, at [TIME], step [N]
    scenario storm, seed 5: [N] steps in [TIME] of simulated time
    outcome  the same
    trace    the same: [HASH]
    --- exit code 1
    ");

    let check = workdir.run("check out/storm-5/history.jsonl").expect_code(0);
    assert!(check.stdout.starts_with("valid "), "{}", check.stdout);
}

#[test]
fn failing_seeds_are_json_lines_before_the_summary() {
    let workdir = storm();
    let run = workdir.run("sim storm.toml --from 1 --runs-per-scenario 9 --format json");
    let lines = run.expect_code(1).json_lines();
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
        assert!(workdir.join(line["repro"].as_str().expect("a path")).is_file(), "{line}");
        assert_eq!(line["like"].is_null(), seed == 1, "{line}");
    }
}

#[test]
fn runs_that_fail_in_the_same_way_are_one_failure() {
    let run = storm().run("sim storm.toml --from 1 --runs-per-scenario 13 --max-failures 2");
    assert_snapshot!(outline([run.expect_code(1)]));
}

#[test]
fn no_shrink_writes_the_schedule_as_it_was_generated() {
    let workdir = storm();
    let run = workdir.run("sim storm.toml --seed 5 --no-shrink").expect_code(1);
    assert_snapshot!(outline([run]));
    assert_eq!(workdir.read("out/storm-5/repro.toml"), workdir.read("out/storm-5/repro-full.toml"));
    workdir.run("replay out/storm-5/repro.toml").expect_code(1);
}

#[test]
fn a_cluster_that_only_recovers_too_late_exits_with_4() {
    let workdir = hasty();
    // Unlike an outline, this snapshot has the steps of the run, and so may change with the core.
    assert_snapshot!(workdir.run("sim hasty.toml --seed 1").expect_code(4));
    workdir.run("replay out/hasty-1/repro.toml").expect_code(4);
}

#[test]
fn artifacts_that_cannot_be_written_do_not_hide_the_failure() {
    let workdir = storm();
    workdir.write("storm-5", "a file where a folder is wanted");
    let run = workdir.run("sim storm.toml --seed 5 --out .").expect_code(2);
    assert_snapshot!(outline([run]), @"
    $ quorate sim storm.toml --seed 5 --out .
    failure 1: 300 steps were not enough: a flood of messages or an endless loop
      expected: a run ends within its event budget (EventBudget)
      in scenario storm, seed 5, at [TIME], step [N]

    ran          1 run of storm: [N] operations, [N] steps, [N] determinism checks
                 [TIME] simulated in [TIME] ([TIME] of processor time)
    reached      all required coverage points
    failure 1    300 steps were not enough: a flood of messages or an endless loop
        in 1 run, first in storm, seed 5: no repro file
    1 failure in 1 run, starting at seed 5
    --- stderr
    found failure 1: 300 steps were not enough: a flood of messages or an endless loop
      in scenario storm, seed 5; shrinking its schedule
    error: cannot write below .: File exists (os error 17)
    help:  name another folder with --out
    --- exit code 2
    ");
}

#[test]
fn an_unwritable_out_directory_and_a_repro_as_a_scenario_are_refused_at_once() {
    let workdir = storm();
    workdir.write("taken", "a file where a folder is wanted");
    workdir.run("sim storm.toml --seed 5 --no-shrink").expect_code(1);
    let commands = ["sim storm.toml --seed 5 --out taken", "sim out/storm-5/repro.toml"];
    assert_snapshot!(refusals(&workdir, &commands), @"
    $ quorate sim storm.toml --seed 5 --out taken
    --- stderr
    error: taken: cannot write to this directory: File exists (os error 17)
    help:  name another directory with --out
    --- exit code 2

    $ quorate sim out/storm-5/repro.toml
    --- stderr
    error: out/storm-5/repro.toml: this is a repro file, not a scenario
    help:  run it again with: quorate replay out/storm-5/repro.toml
    --- exit code 2
    ");
}

#[test]
fn a_scenario_with_a_mistake_is_refused_with_file_line_and_remedy() {
    let workdir = Workdir::with("typo.toml", &STORM.replace("fault_time", "fault_tim"));
    assert_snapshot!(refusals(&workdir, &["sim typo.toml", "sim smok"]), @r#"
    $ quorate sim typo.toml
    --- stderr
    error: typo.toml:8:1: unknown field 'fault_tim'
      8 | fault_tim = "2s"
        | ^
    help:  did you mean 'fault_time'? (known here: fault_time, live_within, event_budget, drills, component, absent, half_connected, unlimited_damage, removed_members_stop, quiet, altered, at_rest, holes)
    --- exit code 2

    $ quorate sim smok
    --- stderr
    error: there is no scenario 'smok'
    help:  did you mean 'smoke'? Give one of components, smoke, partition-leader, crash-loop, clock-skew, power-loss, alone, quota, disk-faults, fetched, holes, membership-churn, lease-reads, auth, watches, dense, dense-copies, dense-groups, dense-repairs, endings, last-copies, large, swarm, long, or the path of a .toml file
    --- exit code 2
    "#);
}

#[test]
fn runs_are_divided_by_weight_also_after_a_resume() {
    let workdir = Workdir::new();
    workdir.run("sim auth smoke --runs 12 --from 1 --for 1ns --jobs 1");
    let resumed = workdir.run("sim --resume --for 1h").expect_code(0);
    assert!(
        resumed.stderr.contains("auth: 10 runs") && resumed.stderr.contains("smoke: 2 runs"),
        "{resumed}"
    );
}

#[test]
fn the_list_says_what_each_scenario_tests() {
    let listed = Workdir::new().run("sim --list --format json").expect_code(0).json_lines();
    assert!(listed.iter().any(|line| line["scenario"] == "partition-leader"), "{listed:?}");
    assert!(listed.iter().all(|line| line["about"].is_string()), "{listed:?}");
}

#[test]
fn a_repro_of_another_format_version_is_refused_with_its_line() {
    let workdir =
        Workdir::with("repro.toml", "# from the future\nformat = 7\n\n[schedule]\nformat = 1\n");
    assert_snapshot!(workdir.run("replay repro.toml").expect_refusal(), @"
    $ quorate replay repro.toml
    --- stderr
    error: repro.toml:2:10: format 7 is not known to this version, which reads 1
      2 | format = 7
        |          ^
    help:  replay it with the version that wrote it
    --- exit code 2
    ");
}

#[test]
fn a_scenario_is_replayed_with_a_seed_only() {
    let workdir = Workdir::new();
    assert_snapshot!(outline([workdir.run("replay smoke --seed 3").expect_code(0)]), @"
    $ quorate replay smoke --seed 3
    scenario smoke, seed 3: [N] steps in [TIME] of simulated time
    no violation
    outcome  the same
    trace    the same: [HASH]
    --- stderr
    the seed ran twice; 'outcome' and 'trace' compare these two runs
    --- exit code 0
    ");
    assert_snapshot!(refusals(&workdir, &["replay smoke", "replay nowhere.toml"]), @"
    $ quorate replay smoke
    --- stderr
    error: smoke is a scenario, and stands for many schedules
    help:  choose one with --seed, as in: quorate replay smoke --seed 42
    --- exit code 2

    $ quorate replay nowhere.toml
    --- stderr
    error: nowhere.toml: the repro file cannot be read: No such file or directory (os error 2)
    help:  check the path and its permissions
    --- exit code 2
    ");
}

#[test]
fn replay_writes_its_history_and_its_trace_to_out() {
    let workdir = storm();
    workdir.run("replay smoke --seed 3 --out run").expect_code(0);
    workdir.run("check run/history.jsonl").expect_code(0);
    workdir.run("replay run/repro.toml").expect_code(0);
    assert!(workdir.read("run/trace.jsonl").lines().count() > 1_000);
    assert_snapshot!(workdir.run("replay smoke --seed 3 --out storm.toml").expect_refusal(), @"
    $ quorate replay smoke --seed 3 --out storm.toml
    --- stderr
    error: cannot write below storm.toml: File exists (os error 17)
    help:  name another folder with --out
    --- exit code 2
    ");
}

#[test]
fn replay_reports_a_different_trace() {
    let workdir = storm();
    workdir.run("sim storm.toml --seed 5 --no-shrink --out .").expect_code(1);
    let text = workdir.read("storm-5/repro.toml");
    let hash = text.lines().find(|line| line.starts_with("trace_hash")).expect("it is there");
    workdir.write("other.toml", &text.replace(hash, "trace_hash = \"00ff\""));
    assert_snapshot!(outline([workdir.run("replay other.toml").expect_code(1)]), @"
    $ quorate replay other.toml
    300 steps were not enough: a flood of messages or an endless loop
      expected: a run ends within its event budget (EventBudget)
      in scenario storm, seed 5, at [TIME], step [N]
    scenario storm, seed 5: [N] steps in [TIME] of simulated time
    outcome  the same
    trace    different: [HASH], it was 00ff
    --- exit code 1
    ");
}

#[test]
fn shrinking_keeps_the_violation_and_the_original() {
    let workdir = busy_storm();
    workdir.run("sim storm.toml --seed 5 --no-shrink").expect_code(1);
    let full = "out/storm-5/repro-full.toml";
    let before = workdir.read(full);
    let shrunk = workdir.run(&format!("shrink {full} --runs 40 --format json"));
    let line = shrunk.expect_code(1).json_lines().remove(0);
    assert_eq!(line["violation"], json!("EventBudget"), "{line}");
    assert_eq!(line["repro"], json!("out/shrunk/storm-5/repro.toml"), "{line}");
    let after = workdir.read("out/shrunk/storm-5/repro.toml");
    assert!(after.len() < before.len() / 2, "{} of {} bytes", after.len(), before.len());
    assert_eq!(workdir.read(full), before, "what was given stays as it was");
}

/// Sends a signal: `-INT` as ^C does, or `-TERM` as a job scheduler does. It sends it twice, as
/// `timeout` does.
pub(crate) fn end(child: &Child, signal: &str) {
    let pid = child.id().to_string();
    let sent = Command::new("kill").args([signal, &pid, &pid]).status().expect("there is a kill");
    assert!(sent.success());
}

#[test]
#[expect(clippy::disallowed_methods, reason = "a test that waits for a process")]
fn an_interrupt_ends_a_campaign_with_its_summary() {
    let workdir = Workdir::new();
    let mut command = workdir.command("sim smoke --from 1 --for 1h --shard 1/1");
    command.stdout(Stdio::piped()).stderr(Stdio::piped());
    let mut child = command.spawn().expect("the binary starts");
    // A shard saves its file before the first run, when it already listens for signals.
    while !workdir.join("out/campaign.json").exists() {
        assert_eq!(child.try_wait().expect("it can be asked"), None, "it ended early");
        thread::sleep(Duration::from_millis(1));
    }
    end(&child, "-INT");
    let run = Run::new(&command, child.wait_with_output().expect("it ends")).expect_code(3);
    assert!(run.stdout.ends_with(", until it was stopped\n"), "{run}");
}

#[test]
fn a_long_run_keeps_its_whole_trace_and_its_page_shows_a_window_of_it() {
    let scenario = "about = 'Long.'\n[cluster]\nmembers = 3\nclients = 5\n[phases]\n\
                    fault_time = '10s'\n[workload]\nkeys = 4\nthink = '1ms..30ms'\n";
    let workdir = Workdir::with("long.toml", scenario);
    workdir.run("replay long.toml --seed 1 --out run").expect_code(0);
    let step =
        |line: &str| serde_json::from_str::<Value>(line).expect("it is JSON")["step"].as_u64();
    let steps = Vec::from_iter(workdir.read("run/trace.jsonl").lines().filter_map(step));
    assert!(steps.len() > 25_000 && steps.iter().copied().eq(0..steps.len() as u64));

    workdir.run("view run --out first.html").expect_code(0);
    workdir.run("view run --at 8s --out later.html").expect_code(0);
    let [saved, first, later] =
        ["run/index.html", "first.html", "later.html"].map(|page| workdir.read(page).len());
    // Only a page from files has the lines of the history.
    assert!(saved.abs_diff(first) < first / 20 && first != later, "{saved} {first} {later}");
}
