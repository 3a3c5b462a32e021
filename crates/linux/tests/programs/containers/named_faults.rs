//! A fault that a file names is injected or refused.

use libtest_mimic::Trial;
use quorate_engine::Seed;
use quorate_engine::campaign::subject::{Shrink as _, Subject as _};

use super::{compose_in, output_of, run_in};

pub(super) fn tests() -> Vec<Trial> {
    crate::tests![
        each_run_has_its_named_fault_whichever_services_are_spared,
        a_fault_that_no_run_could_have_is_refused,
        an_action_is_not_spent_on_a_job,
        a_named_trigger_is_a_required_coverage_point,
    ]
}

/// `own` are the settings of the service `app`. The other one is spared all but noise.
fn project(own: &str, top: &str) -> String {
    format!(
        "services:
  accounts:
    command: sleep 999
    x-quorate: {{faults: {{}}, leave_out: [partition, one_way, slow_link]}}
  app:
    command: sh -c 'while sleep 1; do echo a >/data/log; done'
    volumes: [/data]
    x-quorate: {{{own}}}
x-quorate: {{length: 3s, settle: 1s, {top}}}"
    )
}

fn each_run_has_its_named_fault_whichever_services_are_spared() {
    let folder = tempfile::tempdir().unwrap();
    for kind in ["crash", "power_loss", "disk_full", "partition", "one_way", "slow_link"] {
        let top = format!("faults: {{{kind}: {{count: 1}}}}, clients: {{command: 'true'}}");
        let cluster = compose_in(folder.path(), &project("", &top)).unwrap();
        for plan in (0..40).map(|seed| cluster.schedule(Seed(seed))) {
            assert_eq!(Vec::from_iter(plan.faults().iter().map(|it| it.fault.kind())), [kind]);
            let machines = Vec::from_iter(plan.faults()[0].fault.nodes().iter().map(|it| it.0));
            assert!(machines.contains(&1) && !machines.contains(&0), "{kind}: {machines:?}");
        }
    }
}

fn a_fault_that_no_run_could_have_is_refused() {
    let folder = tempfile::tempdir().unwrap();
    for (own, top, expected) in [
        ("leave_out: crash", "faults: {crash: {}}", "spared the fault 'crash'"),
        ("faults: {pause: {}}", "faults: {restart: {}}", "spared the fault 'restart'"),
        ("faults: {}", "triggered: [{fault: pause}]", "spared the fault 'pause'"),
        ("faults: {}", "faults: {unavailable: {}}", "spared the fault 'unavailable'"),
        ("", "triggered: [{after: 3s}]", "raise `length`"),
        ("", "faults: {partition: {}}, check: 'true'", "need two nodes"),
        ("", "faults: {partition: {shapes: [ring]}}, clients: {command: a}", "cuts no link"),
        ("job: true", "actions: {stop: {group: app, down: 1s}}", "no jobs"),
    ] {
        let error = compose_in(folder.path(), &project(own, top)).map(drop).expect_err(top);
        assert!(error.contains("compose.yaml:9:") && error.contains(expected), "{error}");
    }
    for (own, top) in [
        ("leave_out: crash", "faults: {crash: {count: 0}}"),
        ("", "faults: {partition: {count: 0}}"),
        ("job: true, faults: {pause: {count: 0}}", "faults: {}"),
    ] {
        compose_in(folder.path(), &project(own, top)).expect(top);
    }
    let text =
        project("faults: {crash: {}}", "faults: {crash: {}}, clients: {service: app, command: a}");
    compose_in(folder.path(), &text).unwrap();
    let only_clients = compose_in(folder.path(), &text.replace("volumes: [/data]", "scale: 0"));
    assert!(only_clients.is_err_and(|it| it.contains("only the clients run as app")));
}

fn an_action_is_not_spent_on_a_job() {
    let text = "services:
  job: {command: 'true', scale: 5, x-quorate: {job: true}}
  app: {command: sleep 999}
x-quorate: {length: 100s, faults: {}, actions: {greet: {count: 3, command: echo hello}}}";
    assert_eq!(output_of(text), ["hello"; 3]);
}

fn a_named_trigger_is_a_required_coverage_point() {
    let top = "triggered: [{before: write, path: log, fault: write_error}, {'on': write}, {'on': rename}]";
    let marks = run_in(tempfile::tempdir().unwrap().path(), &project("", top)).marks;
    assert_eq!(marks["write_error before write:log"], 1);
    assert_eq!(marks["crash on write"], 1);
    assert_eq!(marks["crash on rename"], 0);
}
