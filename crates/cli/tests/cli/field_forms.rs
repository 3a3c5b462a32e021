//! Tests the defaults of the tables of faults, and the answers to values of the wrong form.

use insta::assert_snapshot;
use quorate_testing::require;
use serde_json::Value;

use crate::common::{Workdir, run};
use crate::run_programs::folder_with;

const NODES: &str = "[nodes]\ncount = 2\nready = 'up'\ncommand = 'echo up; sleep 999'\n";

/// An empty table for each kind of fault that such a file may have.
fn empty_tables(file: &str) -> String {
    let schema: Value = serde_json::from_str(&run(["schema", file]).stdout).expect("it is JSON");
    let kinds = schema["properties"]["faults"]["properties"].as_object().expect("it has faults");
    let tables = kinds.keys().map(|kind| format!("[faults.{kind}]\n"));
    tables.chain(["[triggers]\n[worlds]\n".to_owned()]).collect()
}

#[test]
fn a_fault_of_a_scenario_needs_no_field() {
    let others = "[holds]\n[membership]\n[transfers]\n[false_alarms]";
    let text = format!("about = ''\n{}{others}", empty_tables("scenario"));
    Workdir::with("all.toml", &text).run("sim all.toml --list").expect_code(0);
}

#[test]
fn a_fault_of_a_cluster_needs_no_field() {
    let text = format!("check = 'true'\n{NODES}{}[[triggered]]", empty_tables("cluster"));
    let folder = require!(folder_with(&text));
    let run = folder.run("run cluster.toml --from 1 --runs 3").expect_code(0);
    assert!(run.stdout.contains("power_loss "), "{run}");
}

#[test]
fn noise_that_is_told_to_do_nothing_gets_a_warning() {
    let text = format!("check = 'true'\n{NODES}[faults.noise]\nloss = '0%'");
    let run = require!(folder_with(&text)).run("run cluster.toml --seed 1").expect_code(3);
    assert!(run.stderr.contains("this noise changes no packet"), "{run}");
}

fn answer(file: &str, text: &str, mistake: &str) -> String {
    let run = Workdir::with(file, text).run(&format!("run {file}")).expect_refusal();
    format!("{mistake}\n{}", run.stderr)
}

#[test]
fn a_wrong_value_is_answered_with_all_the_forms_of_its_field_and_no_other() {
    let of_cluster = [
        "faults.crash.count = '1-3'",
        "faults.crash.count = [1, 3]",
        "faults.crash.down = 5",
        "faults.crash.victims = 2",
        "faults.crash.victims = 'two'",
        "faults.crash.victims = [true]",
        "faults.crash.half_sent = 0.5",
        "swarm.intensity = 0.5",
        "clients.workload = ['kafka']",
        "user = 0",
        "known_failures = 3",
    ];
    let of_compose = [
        "x-quorate: {faults: {pause: {lasts: long}}}",
        "x-quorate: {prepare: {run: x}}",
        "x-quorate: {leave_out: true}",
        "entrypoint: {run: x}",
        "build: [a]",
    ];
    let service = "services:\n  app:\n    command: serve";
    let of_cluster = of_cluster.map(|it| answer("cluster.toml", &format!("{it}\n{NODES}"), it));
    let of_compose =
        of_compose.map(|it| answer("compose.yaml", &format!("{service}\n    {it}"), it));
    assert_snapshot!([&of_cluster[..], &of_compose].concat().join("\n"));
}
