//! `$ANTITHESIS_STOP_FAULTS` gives a time without faults.

use std::ops::Range;

use libtest_mimic::Trial;
use quorate_engine::campaign::Outcome;
use quorate_engine::trace::Kind;

use crate::{cluster, output, run, tests};

const SECOND: u64 = 1_000_000_000;

pub(crate) fn tests() -> Vec<Trial> {
    tests![
        no_fault_or_action_begins_in_a_quiet_period_and_they_resume_after_it,
        a_quiet_period_starts_the_nodes_that_are_down,
        a_quiet_period_needs_a_number_of_seconds,
    ]
}

fn run_client(client: &str, disruptions: &str) -> Outcome {
    let text = format!(
        "length = '9s'\nsettle = '0s'\n[nodes]\nready = 'up'\n\
         command = 'echo up; while sleep 0.5; do echo beat; done'\n\
         [clients]\ncount = 1\ncommand = '''set -eu; {client}'''\n{disruptions}"
    );
    let outcome = run(&cluster(&text), 1).unwrap();
    assert_eq!(outcome.failure, None);
    outcome
}

fn times_of(outcome: &Outcome, line: &str) -> Vec<u64> {
    let events = outcome.trace.iter();
    events.filter(|it| it.output.iter().any(|it| it.text() == line)).map(|it| it.time).collect()
}

fn no_fault_or_action_begins_in_a_quiet_period_and_they_resume_after_it() {
    // The second request lies within the first, and the third extends it.
    let client = "sleep 2; $ANTITHESIS_STOP_FAULTS 2; echo quiet; $ANTITHESIS_STOP_FAULTS 0.1; \
        sleep 1; $ANTITHESIS_STOP_FAULTS 3";
    for disruptions in [
        "[faults.pause]\ncount = 30\nlasts = '10ms'",
        "[faults]\n[actions.kill]\ncount = 30\nkills = 'main'\ndown = '10ms'",
    ] {
        let outcome = run_client(client, disruptions);
        let begin = times_of(&outcome, "quiet")[0];
        let has_fault = |times: Range<u64>| {
            let mut faults =
                outcome.trace.iter().filter(|it| matches!(it.kind, Kind::Fault { .. }));
            faults.any(|fault| times.contains(&fault.time))
        };
        let end = begin + 39 * SECOND / 10;
        assert_eq!([0..begin, begin..end, end..u64::MAX].map(has_fault), [true, false, true]);
    }
    let triggered = "[faults]\n[[triggered]]\nfault = 'crash'\non = 'output:beat'\ntimes = 2";
    let outcome = run_client("$ANTITHESIS_STOP_FAULTS 5", triggered);
    assert!(times_of(&outcome, "up")[1] > 5 * SECOND);
}

fn a_quiet_period_starts_the_nodes_that_are_down() {
    for disruptions in [
        "[faults.crash]\ncount = 8\ndown = '40s'",
        "[faults]\n[actions.kill]\ncount = 8\nkills = 'main'\ndown = '40s'",
    ] {
        let outcome = run_client("sleep 7; $ANTITHESIS_STOP_FAULTS 30; echo quiet", disruptions);
        let delay = times_of(&outcome, "up")[1].abs_diff(times_of(&outcome, "quiet")[0]);
        assert!(delay < SECOND / 2, "{disruptions}: {delay}");
    }
}

fn a_quiet_period_needs_a_number_of_seconds() {
    let client =
        "for time in '' 5s -1 1.2.3 '1 2'; do $ANTITHESIS_STOP_FAULTS $time || echo $?; done";
    let outcome = run_client(client, "[faults]");
    let lines = output(&outcome).into_iter().filter(|line| !["up", "beat"].contains(line));
    assert_eq!(Vec::from_iter(lines), ["usage: $ANTITHESIS_STOP_FAULTS SECONDS", "2"].repeat(5));
}
