//! A failure that is a wait says who waits for whom.

use std::sync::Arc;

use libtest_mimic::Trial;
use quorate_engine::Seed;
use quorate_engine::campaign::subject::{RunFor, Schedule as _, Subject as _};
use quorate_engine::campaign::{Outcome, ShrinkLimits, shrink_schedule};
use quorate_run_core::Plan;
use quorate_testing::{need_programs, require};
use tempfile::TempDir;

use super::compose_in;

const POWER_LOSS: &str = "power_loss: {count: 1, down: 100ms}";
const CRASH: &str = "crash: {count: 1, down: 100ms}";
const PYTHON: &str = "/usr/bin/python3";

/// Each service has its name, its function in `app.py`, and its faults.
type Services = &'static [[&'static str; 3]];

const HALF_OPEN: Services = &[["store", "store", POWER_LOSS], ["api", "half_open", ""]];

/// The name of each test, and the parts of its message in their order.
const HANGS: [(&str, Services, &[&str]); 10] = [
    (
        "a_half_open_connection_has_its_request_its_fault_and_its_line",
        HALF_OPEN,
        &[
            "the check (python3 app.py) waits for api to accept",
            "waits on a connection to store that store forgot in its power loss at",
            "unanswered: refresh",
            "| return peer.recv(99)",
            "keepalive",
        ],
    ),
    (
        "services_that_call_each_other_form_a_cycle",
        &[["store", "calls_back", ""], ["api", "calls_store", ""]],
        &["waits for an answer from store", "waits for api to accept", "closes a cycle", "price"],
    ),
    (
        "a_child_with_a_full_pipe_forms_a_cycle",
        &[["api", "full_pipe", ""]],
        &["waits for its child `seq 20000`", "a full pipe", "closes a cycle"],
    ),
    (
        "a_named_pipe_is_said_to_lack_its_reader",
        &[["api", "named_pipe", ""]],
        &["waits to open a named pipe that has no reader"],
    ),
    (
        "a_file_lock_leads_to_its_stopped_holder",
        &[["api", "stopped_holder", ""]],
        &["waits for a lock on /tmp/orders.lock", "is stopped by a signal", "SIGCONT"],
    ),
    (
        "threads_show_the_locks_that_they_want",
        &[["api", "lock_order", ""]],
        &["waits for a lock", "| with stock:", "waits for a lock", "| with orders:"],
    ),
    (
        "a_lock_file_is_traced_to_a_crash",
        &[["api", "lock_file", CRASH]],
        &["on /quorate/data/api.pid", "the file exists", "before its crash at", "`flock`"],
    ),
    (
        "a_repeated_request_shows_who_got_another_answer",
        &[["store", "lock_server", ""], ["api", "remote_lock", CRASH]],
        &["has asked store", "lock orders → taken", "before its crash", "lock orders → granted"],
    ),
    (
        "a_statement_leads_to_an_idle_transaction",
        &[["store", "database", ""], ["api", "open_transaction", ""]],
        &["unanswered: UPDATE orders", "an idle session of api", "LOCK orders", "roll back"],
    ),
    (
        "only_a_slow_service_is_advised_to_take_more_time",
        &[["api", "slow", ""]],
        &["waits for an answer from api", "sleeps until", "raise `recovery_timeout`"],
    ),
];

pub(super) fn tests() -> Vec<Trial> {
    let mut all: Vec<Trial> = crate::tests![
        the_chain_changes_no_run_and_reaches_the_report,
        a_check_that_gives_up_leads_to_the_stuck_service,
        a_check_that_polls_is_shown_with_the_stuck_worker,
        idle_threads_are_no_news,
    ];
    all.extend(
        HANGS.map(|(name, services, parts)| crate::test(name, move || explains(services, parts))),
    );
    all
}

fn explains(services: Services, parts: &[&str]) {
    require!(need_programs(&[PYTHON]));
    let message = message_of(services, "check");
    assert_has(&message, parts);
    assert_eq!(message.contains("raise `"), parts.concat().contains("raise `"), "{message}");
    assert_eq!(run(services, "check", "yes").failure, None);
}

fn the_chain_changes_no_run_and_reaches_the_report() {
    require!(need_programs(&[PYTHON]));
    let (_folder, plan) = plan(HALF_OPEN, "check", "no");
    let plain = plan.run(RunFor::Verdict).unwrap();
    let limits = ShrinkLimits { reruns: 1, steps: 0, time: None };
    let reported = shrink_schedule(&*plan, plain.failure.as_ref().unwrap(), limits).unwrap();
    assert_has(&reported.failure.message, &["store forgot"]);
    assert_eq!(reported.outcome.trace_hash, plain.trace_hash);
    assert_eq!(reported.outcome.signature(), plain.signature());
    assert!(reported.outcome.failure.unwrap().has_known_cause);
}

fn a_check_that_gives_up_leads_to_the_stuck_service() {
    require!(need_programs(&[PYTHON]));
    let message = message_of(HALF_OPEN, "impatient_check");
    assert_has(&message, &["has waited in vain for api", "store forgot"]);
}

fn a_check_that_polls_is_shown_with_the_stuck_worker() {
    require!(need_programs(&[PYTHON]));
    let services =
        &[["store", "store", POWER_LOSS], ["worker", "half_open", ""], ["api", "idle", ""]];
    let message = message_of(services, "polling_check");
    assert_has(&message, &["status → pending", "Meanwhile:\n    worker", "store forgot"]);
    assert!(!message.contains("api (python3"), "{message}");
}

fn idle_threads_are_no_news() {
    require!(need_programs(&[PYTHON]));
    let message = message_of(&[["api", "idle", ""]], "check && sleep 3 && false");
    assert!(!message.contains("wait"), "{message}");
}

fn assert_has(message: &str, parts: &[&str]) {
    let rest = parts.iter().try_fold(message, |rest, part| Some(rest.split_once(part)?.1));
    assert!(rest.is_some(), "{parts:?} in {message}");
}

fn message_of(services: Services, check: &str) -> String {
    run(services, check, "no").failure.expect("the run fails").message
}

fn run(services: Services, check: &str, fixed: &str) -> Outcome {
    let (_folder, plan) = plan(services, check, fixed);
    plan.run(RunFor::Trace).expect("the plan runs")
}

/// Each service starts after the one before it.
fn plan(services: Services, check: &str, fixed: &str) -> (TempDir, Arc<Plan>) {
    let folder = tempfile::tempdir().expect("there is a temporary folder");
    std::fs::write(folder.path().join("app.py"), include_str!("app.py")).expect("it is writable");
    let mut text = "services:".to_owned();
    let mut previous = "";
    for [name, function, faults] in services {
        text += &format!(
            "
  {name}:
    command: {PYTHON} -S app.py {function}
    environment: [FIXED={fixed}]
    depends_on: [{previous}]
    x-quorate: {{faults: {{{faults}}}}}"
        );
        previous = name;
    }
    text += &format!(
        "
x-quorate:
  {{length: 2s, settle: 1s, recovery_timeout: 10s, faults: {{}}, leave_out: [stall],
   check: '{PYTHON} -S app.py {check}'}}"
    );
    let cluster = compose_in(folder.path(), &text).expect("the file is valid");
    (folder, Arc::new(cluster.schedule(Seed(1))))
}
