//! Faults in the first starts of services, and in jobs.

use std::path::Path;

use libtest_mimic::Trial;
use quorate_engine::campaign::shrink_schedule;
use quorate_engine::campaign::subject::{Describe as _, Subject as _};
use quorate_run_core::Cluster;

use super::compose_in;
use crate::request_faults::PROGRAM as SHOP_AND_BANK;
use crate::search::search;
use crate::{assert_replays_from_its_file, cluster, tests};

pub(super) fn tests() -> Vec<Trial> {
    tests![
        a_first_start_with_an_empty_key_is_found_among_many_files,
        a_sound_first_start_passes_alike_at_any_number_of_jobs,
        a_first_start_that_cannot_be_resumed_is_a_failure_however_it_shows,
        a_first_start_is_spared_if_it_is_stock_or_left_out,
        a_first_start_loses_power_only_on_strict_disks,
        a_first_start_of_a_job_gets_the_faults_that_are_named_for_it,
        a_first_start_is_interrupted_at_its_requests,
        a_first_start_does_not_fail_by_a_service_that_has_missed_it,
        a_first_start_in_a_cluster_file_is_interrupted_only_on_request,
    ]
}

const RUNS: u64 = 12;
const CRASHES: &str = "faults: {crash: {count: 1, down: 200ms}}";
const KEY_IN_PLACE: &str = "[ -e key ] || echo secret >key; [ -s key ] || exit 1";
const KEY_BY_RENAME: &str = "[ -e key ] || { echo secret >new; mv new key; }; [ -s key ] || exit 1";

/// A service with further `keys`, which runs a script in its volume.
fn service(name: &str, script: &str, keys: &str) -> String {
    format!(
        "  {name}: {{command: [sh, -c, {script:?}], working_dir: /data, volumes: [/data], {keys}}}\n"
    )
}

fn own_program() -> String {
    std::env::current_exe().expect("the test has a path").display().to_string()
}

fn server(start: &str, keys: &str) -> String {
    service("app", &format!("{start}; exec sleep infinity"), keys)
}

fn project(folder: &Path, services: &str, settings: &str) -> Result<Cluster, String> {
    compose_in(
        folder,
        &format!("services:\n{services}x-quorate: {{length: 300ms, settle: 100ms, {settings}}}"),
    )
}

/// The number of interrupted starts in a campaign that passes, or else its failure.
fn verdict(cluster: &Cluster) -> Result<u64, String> {
    let (found, report, _) = search(cluster, RUNS, 1);
    match found {
        Some(found) => Err(found.failure.message.clone()),
        None => Ok(report.total().faults.get("interrupted_start").copied().unwrap_or(0)),
    }
}

fn campaign(services: &str, settings: &str) -> Result<u64, String> {
    let folder = tempfile::tempdir().expect("there is a temporary folder");
    verdict(&project(folder.path(), services, settings)?)
}

#[track_caller]
fn assert_found(verdict: Result<u64, String>, words: &str) {
    let message = verdict.expect_err("a run fails");
    assert!(message.contains(words) && message.contains("was interrupted"), "{message}");
    assert!(!message.contains("No fault was injected"), "{message}");
}

fn a_first_start_with_an_empty_key_is_found_among_many_files() {
    let folder = tempfile::tempdir().unwrap();
    let pages = "for i in $$(seq 50); do echo page >$$i.html; done";
    let services = server(&format!("{pages}; {KEY_IN_PLACE}; {pages}"), "");
    let cluster = project(folder.path(), &services, "").unwrap();
    let found = search(&cluster, 30, 1).0.expect("a run fails");
    let shrunk =
        shrink_schedule(&*found.schedule, &found.failure, cluster.limits().shrink).unwrap();
    let text = shrunk.schedule.describe().join("\n");
    assert_eq!(shrunk.schedule.size().faults, 1, "{text}");
    assert!(text.contains("in the first start: crash app"), "{text}");
    assert!(text.contains("just before it writes to /data/key"), "{text}");
    assert_replays_from_its_file(&shrunk);
}

fn a_sound_first_start_passes_alike_at_any_number_of_jobs() {
    let folder = tempfile::tempdir().unwrap();
    let cluster = project(folder.path(), &server(KEY_BY_RENAME, ""), CRASHES).unwrap();
    let (found, _, searches) = search(&cluster, 20, 1);
    assert!(found.is_none());
    let counts = searches[cluster.name()].fault_points();
    assert_eq!([counts.points, counts.left], [3, 0]);
    assert_eq!(searches, search(&cluster, 20, 2).2);
}

fn a_first_start_that_cannot_be_resumed_is_a_failure_however_it_shows() {
    for (reaction, keys, words) in [
        ("exit 1", "", "has ended with exit code 1"),
        ("exit 1", "restart: always", "has not stayed up"),
        ("exit 127", "", "has ended with exit code 127"),
        (":", "healthcheck: {test: test -e done}", "has not become healthy"),
    ] {
        let start =
            format!("[ -e done ] || {{ mkdir orders && sleep 1 && : >done || {reaction}; }}");
        assert_found(campaign(&server(&start, keys), CRASHES), words);
    }
}

fn a_first_start_is_spared_if_it_is_stock_or_left_out() {
    let left_out = "leave_out: interrupted_start";
    let stock =
        &format!("{KEY_IN_PLACE}; ln -sf {} postgres; exec ./postgres bank sound", *SHOP_AND_BANK);
    let with =
        |start: &str, own: &str| server(start, &format!("hostname: bank, x-quorate: {{{own}}}"));
    assert_eq!(campaign(&with(stock, ""), CRASHES), Ok(0));
    assert_eq!(campaign(&with(KEY_IN_PLACE, left_out), CRASHES), Ok(0));
    assert_eq!(campaign(&with(KEY_IN_PLACE, ""), &format!("{CRASHES}, {left_out}")), Ok(0));
    assert_eq!(campaign(&with(KEY_IN_PLACE, ""), "faults: {}"), Ok(0));
    assert_found(campaign(&with(stock, "interrupt_start: true"), CRASHES), "/data/key");
}

fn a_first_start_loses_power_only_on_strict_disks() {
    let services = server("echo secret >key", "");
    let losses = "faults: {power_loss: {count: 1, down: 1ms}}";
    assert_eq!(campaign(&services, losses), Ok(0));
    assert!(campaign(&services, &format!("{losses}, nodes: {{strict_disks: true}}")).unwrap() > 0);
}

fn a_first_start_of_a_job_gets_the_faults_that_are_named_for_it() {
    let with = |script: &str, kind: &str| {
        let job =
            service("migrate", script, &format!("x-quorate: {{faults: {{{kind}: {{count: 3}}}}}}"));
        let app = server(":", "depends_on: {migrate: {condition: service_completed_successfully}}");
        campaign(&(job + &app), "faults: {}")
    };
    assert_found(with("mkdir orders && sleep 3", "crash"), "just before it exits");
    for kind in ["crash", "kill", "write_error", "disk_full"] {
        assert!(with("mkdir -p orders && sleep 3", kind).unwrap() > 0, "{kind}");
    }
    assert!(with(":", "pause").unwrap_err().contains("cannot be injected into a job"));
}

fn a_first_start_is_interrupted_at_its_requests() {
    let program = &*SHOP_AND_BANK;
    let with = |manner: &str| {
        let bank = service("bank", &format!("exec {program} bank {manner}"), "");
        let start = format!("[ -e done ] || timeout 5 {program} shop http 3; : >done");
        let app = server(&start, "depends_on: [bank]");
        campaign(&(bank + &app), &format!("{CRASHES}, fails_on: again"))
    };
    assert_found(with("faulty"), "`POST /charges/*` (occurrence 2)");
    assert!(with("sound").unwrap() > 0);
}

fn a_first_start_does_not_fail_by_a_service_that_has_missed_it() {
    let call = format!("sleep 1; exec {} @web-client app", own_program());
    let job = service("seed", &call, "x-quorate: {job: true, faults: {}}");
    let app = service("app", &format!("{KEY_BY_RENAME}; exec {} @web-server", own_program()), "");
    assert!(campaign(&(app + &job), "faults: {crash: {count: 1, down: 3s}}").unwrap() > 0);
}

fn a_first_start_in_a_cluster_file_is_interrupted_only_on_request() {
    let with = |start: &str, is_wanted: bool| {
        verdict(&cluster(&format!(
            "length = '300ms'\nsettle = '0s'\n[faults.crash]\ncount = 1\n[nodes]\nready = 'up'\n\
             interrupt_start = {is_wanted}\nprepare = 'echo a >{{data}}/prepared'\n\
             command = 'cd {{data}}; [ -s prepared ] || exit 1; {start}; echo up; exec sleep 999'"
        )))
    };
    assert_eq!(with(KEY_IN_PLACE, false), Ok(0));
    assert_found(with(KEY_IN_PLACE, true), "/quorate/data/key");
    assert!(with(KEY_BY_RENAME, true).unwrap() > 0);
}
