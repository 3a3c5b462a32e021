//! Faults that wait for a request between two services.

use std::path::Path;
use std::sync::LazyLock;

use libtest_mimic::Trial;
use quorate_engine::campaign::subject::{Describe as _, Subject as _};
use quorate_engine::campaign::{Outcome, shrink_schedule};
use quorate_engine::trace::Answer;
use quorate_run_core::Cluster;

use crate::processes_and_processor::compile;
use crate::search::search;
use crate::{assert_replays_from_its_file, cluster, output, run, tests};

pub(crate) fn tests() -> Vec<Trial> {
    tests![
        each_request_fault_shows_to_both_sides_as_its_name_says,
        a_request_fault_needs_no_known_protocol,
        a_refused_request_is_traced_and_its_repeats_are_refused_for_a_time,
        request_faults_end_with_all_others,
        no_request_fault_comes_in_a_quiet_period,
        a_trigger_that_finds_no_request_changes_nothing,
        a_campaign_finds_a_repeated_request_and_shrinks_to_the_lost_answer,
        a_sound_retry_passes_each_request_fault_at_any_number_of_jobs,
        request_faults_follow_from_the_faults_of_the_file,
        a_mistake_about_a_request_is_refused,
    ]
}

pub(crate) static PROGRAM: LazyLock<String> =
    LazyLock::new(|| compile("shop_and_bank", env!("CARGO_TARGET_TMPDIR").as_ref()));
const CHARGE: &str = "request = 'POST /charges/*'";

/// The parts of a cluster file in which a shop calls a bank.
#[derive(Clone, Copy)]
struct Shop<'a> {
    top: &'a str,
    bank: &'a str,
    before_calls: &'a str,
    calls: &'a str,
    /// These go on with the bank's table.
    last_lines: &'a str,
}

const SHOP: Shop<'_> =
    Shop { top: "", bank: "faulty", before_calls: ":", calls: "http 1", last_lines: "" };

impl Shop<'_> {
    fn text(self) -> String {
        let Shop { top, bank, before_calls, calls, last_lines } = self;
        let program = &*PROGRAM;
        format!(
            "length = '5s'\nsettle = '2s'\nleave_out = ['stall']\n{top}\n\
             [network]\nloss = '0%'\n[group.shop]\nready = 'up'\n\
             command = 'echo up; {before_calls}; exec {program} shop {calls}'\n\
             [group.bank]\ncommand = 'exec {program} bank {bank}'\n{last_lines}"
        )
    }

    fn cluster(self) -> Cluster {
        cluster(&self.text())
    }

    fn run_with(self, fault: &str, fields: &str) -> Outcome {
        let last_lines = &format!("[[triggered]]\nfault = '{fault}'\n{fields}");
        let outcome = run(&Shop { last_lines, ..self }.cluster(), 1).unwrap();
        assert_eq!(outcome.failure, None);
        outcome
    }
}

fn printed(outcome: &Outcome) -> String {
    output(outcome).join(" ")
}

fn each_request_fault_shows_to_both_sides_as_its_name_says() {
    for (fault, lasts, counter, expected) in [
        ("lost_request", "", "lost_request", "up reset charged 200"),
        ("lost_answer", "", "lost_answer", "up charged reset again 200"),
        ("late_answer", "1s", "late_answer", "up charged 200"),
        ("late_answer", "3s", "late_answer", "up charged timeout again 200"),
        ("unavailable", "1ms", "unavailable", "up 503 charged 200"),
        ("too_many_requests", "1ms", "too_many_requests", "up 429 charged 200"),
        ("caller_crash_before", "1ms", "crash", "up up charged 200"),
        ("caller_crash_after", "1ms", "crash", "up charged up again 200"),
        ("callee_crash_before", "1ms", "crash", "up closed charged 200"),
        ("callee_crash_after", "1ms", "crash", "up charged 200"),
        ("callee_power_loss", "1ms", "power_loss", "up charged timeout charged 200"),
    ] {
        let lasts = if lasts.is_empty() { String::new() } else { format!("lasts = '{lasts}'") };
        let outcome = SHOP.run_with(fault, &format!("{CHARGE}\n{lasts}"));
        let mut lines = printed(&outcome);
        if fault == "callee_crash_before" {
            // It depends on whether the bank has accepted the connection.
            lines = lines.replace("reset", "closed");
        }
        assert_eq!(lines, expected, "{fault}");
        assert_eq!(outcome.faults.get(counter), Some(&1), "{fault}");
    }
}

fn a_request_fault_needs_no_known_protocol() {
    let shop = Shop { calls: "own 2", ..SHOP };
    let outcome = shop.run_with("lost_answer", "request = '*'\ntimes = 2");
    assert_eq!(printed(&outcome), "up charged 200 charged reset again 200");
    let outcome = shop.run_with("unavailable", "request = '*'");
    assert_eq!(printed(&outcome), "up charged 200 charged 200");
}

fn a_refused_request_is_traced_and_its_repeats_are_refused_for_a_time() {
    let outcome = SHOP.run_with("unavailable", &format!("{CHARGE}\nlasts = '1200ms'"));
    assert_eq!(printed(&outcome), "up 503 503 charged 200");
    let mut exchanges = outcome.trace.iter().flat_map(|event| &event.exchanges);
    let first = exchanges.find(|it| it.request.starts_with("POST /charges/0")).unwrap();
    assert!(matches!(&first.answer, Answer::Error(text) if text.contains("503")), "{first:?}");
}

fn request_faults_end_with_all_others() {
    let shop = Shop { before_calls: "sleep 4", ..SHOP };
    let fields = &format!("{CHARGE}\nlasts = '1h'");
    assert_eq!(printed(&shop.run_with("unavailable", fields)), "up 503 charged 200");
    let late = shop.run_with("late_answer", fields);
    assert_eq!(late.faults["late_answer"], 1);
    assert_eq!(printed(&late), "up charged 200");
}

fn no_request_fault_comes_in_a_quiet_period() {
    let shop = Shop { before_calls: "$ANTITHESIS_STOP_FAULTS 1", calls: "http 2", ..SHOP };
    let outcome = shop.run_with("lost_request", CHARGE);
    assert_eq!(printed(&outcome), "up charged 200 reset charged 200");
}

fn a_trigger_that_finds_no_request_changes_nothing() {
    let unwatched = SHOP.run_with("crash", "on = 'rename'").trace_hash;
    for fields in
        ["request = 'GET *'", "request = '*'\ntimes = 2", "request = '*'\ncaller = 'bank'"]
    {
        assert_eq!(SHOP.run_with("lost_answer", fields).trace_hash, unwatched, "{fields}");
    }
}

fn a_campaign_finds_a_repeated_request_and_shrinks_to_the_lost_answer() {
    // The search aims at the request with the first, and the second waits for any.
    for last_lines in ["[faults.reset]\ncount = 1", "[faults.lost_answer]\ncount = 3"] {
        let cluster =
            Shop { top: "fails_on = 'again'", calls: "http 5", last_lines, ..SHOP }.cluster();
        let found = search(&cluster, 60, 1).0.expect("a run fails");
        let shrunk =
            shrink_schedule(&*found.schedule, &found.failure, cluster.limits().shrink).unwrap();
        let text = shrunk.schedule.describe().join("\n");
        assert_eq!(shrunk.schedule.size().faults, 1, "{text}");
        assert!(text.contains("lose the answer of bank to `POST /charges/*` from shop"), "{text}");
        assert_replays_from_its_file(&shrunk);
    }
}

fn a_sound_retry_passes_each_request_fault_at_any_number_of_jobs() {
    let top = "fails_on = 'again'\nerror_answers = true";
    let shop = Shop { top, bank: "sound", last_lines: "[faults.reset]\ncount = 1", ..SHOP };
    let (found, _, searches) = search(&shop.cluster(), 30, 1);
    assert_eq!(found.map(|it| it.failure), None);
    assert_eq!(searches, search(&shop.cluster(), 30, 2).2);
    let counts = searches["test"].fault_points();
    assert_eq!([counts.pairs, counts.left], [4, 0]);
}

fn request_faults_follow_from_the_faults_of_the_file() {
    for (last_lines, pairs) in [
        ("[faults]", 0),
        ("[faults.reset]", 2),
        ("faults = {}\n[faults.reset]", 2),
        ("leave_out = ['lost_answer']\n[faults.reset]", 1),
        ("leave_out = ['reset']\n[faults.reset]", 0),
        ("[faults.crash]\ndown = '1ms'", 4),
        ("faults = {}\n[faults.crash]\ndown = '1ms'", 2),
        ("[faults.pause]\nlasts = '1ms'", 1),
        ("error_answers = true\n[faults]", 2),
        ("faults.unavailable = {}\n[faults]", 1),
    ] {
        let cluster = Shop { last_lines, ..SHOP }.cluster();
        assert_eq!(search(&cluster, 2, 1).2["test"].fault_points().pairs, pairs, "{last_lines}");
    }
}

fn a_mistake_about_a_request_is_refused() {
    for (fields, expected) in [
        ("fault = 'lost_answer'", "add `request`"),
        ("request = '*'", "caller_crash_after"),
        ("fault = 'lost_answer'\nrequest = ''", "empty shape"),
        ("fault = 'lost_answer'\nrequest = '*'\nlasts = '1s'", "has no duration"),
        ("fault = 'lost_answer'\nrequest = '*'\non = 'send'", "cannot have `on`"),
        ("fault = 'lost_answer'\nrequest = '*'\ncallee = 'bnak'", "bank"),
        (
            "fault = 'lost_answer'\nrequest = '*'\ncaller = 'bank'\ncallee = 'bank'",
            "no two machines",
        ),
    ] {
        let text = Shop { last_lines: &format!("[[triggered]]\n{fields}"), ..SHOP }.text();
        let error = Cluster::from_text(Path::new("test.toml"), &text).unwrap_err().to_string();
        assert!(error.contains(expected), "{error}");
    }
}
