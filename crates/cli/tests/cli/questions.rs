//! Tests the questions to `quorate sim`: its measurements, its variants, and the choice of checks.

use insta::assert_snapshot;
use serde_json::Value;

use crate::common::Workdir;
use crate::transcript::refusals;

const LATENCY: &str = include_str!("../../../../sim-scenarios/questions/latency.toml");
const FAILOVER: &str = include_str!("../../../../sim-scenarios/questions/failover.toml");
const MILLISECOND: u64 = 1_000_000;

/// A figure of each variant of a scenario, in the order of their names.
fn figures(scenario: &str, options: &str, measure: &str, figure: &str) -> Vec<u64> {
    let args = format!("sim asked.toml --from 1 --runs-per-scenario 2 --format json {options}");
    let mut lines = Workdir::with("asked.toml", scenario).run(&args).expect_code(0).json_lines();
    let summary = lines.pop().expect("there is a summary");
    let variants = summary["measurements"].as_object().expect("it has measurements");
    let of = |measured: &Value| measured[measure][figure].as_u64().expect("it is a number");
    variants.values().map(of).collect()
}

#[test]
fn a_write_takes_a_round_trip_between_regions() {
    let fastest = figures(LATENCY, "--vary regions.delay=10ms,30ms", "put", "min");
    let delays = Vec::from_iter(fastest.iter().map(|time| time / (20 * MILLISECOND)));
    assert_eq!(delays, [1, 3], "{fastest:?}");
}

#[test]
fn costly_messages_make_seven_members_slower_than_three() {
    let options = "--vary costs.message=2ms --vary cluster.members=3,7";
    let medians = figures(LATENCY, options, "put", "median");
    assert!(medians[0] + MILLISECOND < medians[1], "{medians:?}");
}

#[test]
fn only_a_crash_of_the_leader_costs_an_election() {
    assert_eq!(figures(FAILOVER, "--vary targets.crash=follower", "elections", "max"), [0]);
    assert_ne!(figures(FAILOVER, "", "elections", "min"), [0]);
}

#[test]
fn a_kept_history_is_that_of_the_replay() {
    let workdir = Workdir::new();
    let args = "sim smoke --from 7 --runs 2 --histories kept --reached write-acknowledged";
    let campaign = workdir.run(args).expect_code(0);
    assert!(campaign.stdout.contains("with the seeds 7, 8"), "{}", campaign.stdout);
    workdir.run("replay smoke --seed 8 --out again").expect_code(0);
    assert_eq!(workdir.read("kept/smoke-8.jsonl"), workdir.read("again/history.jsonl"));
}

#[test]
fn two_campaigns_are_plotted_beside_each_other() {
    let workdir = Workdir::with("asked.toml", LATENCY);
    workdir.run("sim asked.toml --from 1 --runs 1 --out before").expect_code(0);
    workdir.run("sim asked.toml --from 2 --runs 1 --out after").expect_code(0);
    workdir.run("view before --beside after").expect_code(0);
    let page = workdir.read("page.html");
    for part in ["<svg", "asked in before", "asked in after", "different seeds", "--seed 2"] {
        assert!(page.contains(part), "{part}");
    }
}

#[test]
fn a_check_that_is_left_out_reports_nothing() {
    let workdir = Workdir::new();
    let violation = |options: &str| {
        let args = format!("replay crash-loop --seed 1 --mistake forgotten-vote {options}");
        let lines = workdir.run(&format!("{} --format json", args.trim_end())).json_lines();
        lines[0]["violation"].as_str().map(str::to_owned)
    };
    let first = violation("").expect("the mistake breaks a rule");
    assert_ne!(violation(&format!("--without {first}")), Some(first.clone()));
    assert_ne!(violation("--only answers"), Some(first));
}

#[test]
fn the_choice_of_checks_changes_no_run_and_is_saved_whole() {
    let workdir = Workdir::new();
    workdir.run("replay smoke --seed 2 --out all").expect_code(0);
    let fewer = "smoke+checks.without=QuorumLog --without LogMatching --only answers";
    workdir.run(&format!("replay {fewer} --seed 2 --out fewer")).expect_code(0);
    let events = |run| {
        let history = workdir.read(&format!("{run}/history.jsonl"));
        Vec::from_iter(history.lines().skip(1).take(200).map(str::to_owned))
    };
    assert_eq!(events("all"), events("fewer"));
    let saved = workdir.read("fewer/repro.toml");
    assert!(saved.contains(r#"without = ["QuorumLog", "LogMatching"]"#), "{saved}");
}

#[test]
fn a_model_goes_on_from_a_broken_rule_to_harm() {
    let workdir = Workdir::new();
    let report =
        |options| workdir.run(&format!("model joint --mistake {options}")).expect_code(1).stdout;
    let all = report("joint-only-old");
    assert!(
        all.contains("QuorumLog is violated") && all.contains("Harm follows: ElectionSafety"),
        "{all}"
    );
    let harm = report("joint-only-old --only harm");
    assert!(harm.contains("ElectionSafety is violated") && !harm.contains("QuorumLog"), "{harm}");
}

#[test]
fn a_mistyped_question_is_refused_with_its_remedy() {
    assert_snapshot!(refusals(
        &Workdir::with("asked.toml", LATENCY),
        &[
            "sim asked.toml --vary cluster.member=3,5",
            "sim asked.toml --vary cluster.members=3,many",
            "sim asked.toml --vary cluster.members",
            "sim asked.toml --vary members=3,5",
            "sim asked.toml --vary about.more=1",
            "sim asked.toml --vary regions.between.a.z=5ms",
            "sim asked.toml --vary costs.disk=0B",
            "sim asked.toml --vary targets.crash=boss",
            "sim asked.toml --reached write-acknowleged",
            "sim asked.toml --without QuorumLogs",
            "sim components --only harm",
            "model raft --without QuorumLogs",
            "view asked.toml --beside missing",
            "view asked.toml --serve",
        ]
    ));
}
