//! The fault `kill` takes one child process, as the OOM killer does.

use libtest_mimic::Trial;
use quorate_engine::Seed;
use quorate_engine::campaign::subject::{Describe as _, Subject as _};
use quorate_engine::trace::Kind;

use super::{assert_fails, compose_in, output_of, run_in};
use crate::{cluster, output, run};

pub(super) fn tests() -> Vec<Trial> {
    crate::tests![
        a_parent_has_to_replace_its_killed_worker,
        a_service_that_passes_the_kill_on_starts_again,
        a_node_that_ends_with_its_child_starts_again,
        a_kill_waits_for_a_child,
        children_are_killed_only_on_request_and_beside_the_other_faults,
        a_kill_of_children_that_cannot_happen_is_refused,
    ]
}

/// Its only faults are kills of children.
fn service(script: &str, keys: &str) -> String {
    format!(
        "services:
  app: {{command: [bash, -c, 'exec 2>&-; {script}'], x-quorate: {{kill_children: true}}, {keys}}}
x-quorate: {{length: 9s, settle: 1s, recovery_timeout: 20s, faults: {{}}, leave_out: stall}}"
    )
}

fn a_parent_has_to_replace_its_killed_worker() {
    let worker = "sleep 999 & echo $$! >/pid; wait";
    let check = "healthcheck: {test: 'kill -0 $$(cat /pid)', interval: 3s}";
    output_of(&service(&format!("while true; do {worker}; done"), check));

    let faulty = service(&format!("{worker}; exec sleep 999"), check);
    let outcome = run_in(tempfile::tempdir().unwrap().path(), &faulty);
    assert!(outcome.failure.unwrap().message.contains("app has not become healthy"));
    let faults = Vec::from_iter(outcome.trace.iter().filter_map(|event| match &event.kind {
        Kind::Fault { text, .. } => Some(text),
        _ => None,
    }));
    assert_eq!(faults, ["kill a child of app: its process 2 (`sleep 999`) is killed"]);
}

fn a_service_that_passes_the_kill_on_starts_again() {
    assert!(output_of(&service("echo start; sleep 999; exit $$?", "")).len() > 1);
    let gives_up = "echo start; sleep 999; exit 1";
    assert!(output_of(&service(gives_up, "restart: always")).len() > 1);
    assert_fails(&service(gives_up, ""), &["no `restart` policy"]);
}

fn a_node_that_ends_with_its_child_starts_again() {
    let text = "leave_out = ['stall']\ncheck = 'true'\n[faults]\n[nodes]\nkill_children = true
        command = 'echo up; sleep 999 & wait; exit 1'\nready = 'up'";
    let outcome = run(&cluster(text), 1).unwrap();
    assert_eq!(outcome.failure, None);
    assert!(output(&outcome).iter().filter(|line| **line == "up").count() > 1);
}

fn a_kill_waits_for_a_child() {
    let script = "while true; do read -t 2; sleep 0.02 || echo killed; done";
    assert_eq!(output_of(&service(script, "stdin_open: true"))[0], "killed");
}

fn children_are_killed_only_on_request_and_beside_the_other_faults() {
    let folder = tempfile::tempdir().unwrap();
    let child_kills_and_others = |own: &str, top: &str| -> (Vec<String>, Vec<String>) {
        let other = "other: {command: b, x-quorate: {kill_children: false}}";
        let text = format!(
            "services: {{app: {{command: a, x-quorate: {{{own}}}}}, {other}}}\nx-quorate: {{{top}}}"
        );
        let cluster = compose_in(folder.path(), &text).unwrap();
        let entries = (0..9).flat_map(|seed| cluster.schedule(Seed(seed)).describe());
        entries.partition(|entry| entry.contains("kill a child"))
    };
    for (own, top, has_kills) in [
        ("", "", false),
        ("kill_children: true", "", true),
        ("", "faults: {kill: {}}", true),
        ("faults: {kill: {}}", "", true),
        ("kill_children: false", "faults: {kill: {}}", false),
        ("faults: {}", "faults: {kill: {}}", false),
    ] {
        assert_eq!(!child_kills_and_others(own, top).0.is_empty(), has_kills, "{own}; {top}");
    }
    assert_eq!(
        child_kills_and_others("kill_children: true", "").1,
        child_kills_and_others("", "").1
    );
}

fn a_kill_of_children_that_cannot_happen_is_refused() {
    for (setting, expected) in [("job: true", "a job has ended"), ("leave_out: kill", "spares")] {
        let text = format!(
            "services: {{app: {{command: a, x-quorate: {{kill_children: true, {setting}}}}}}}"
        );
        let error = compose_in(tempfile::tempdir().unwrap().path(), &text).map(drop).unwrap_err();
        assert!(error.contains(expected), "{error}");
    }
}
