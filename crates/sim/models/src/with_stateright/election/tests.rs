//! Complete searches of the election model with their counts, and mistakes that the search has to
//! find.

use std::collections::BTreeSet;
use std::num::NonZeroUsize;
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};

use stateright::HasDiscoveries;

use super::*;
use crate::report::{Expectation, Outcome, Report, Verdict};
use crate::with_stateright::search::search_until;
use crate::{RunOptions, run, run_each};

/// Size of the first default space: three servers, two terms, one crash. Only a change of the
/// protocol may change these numbers.
const DEFAULT_STATES: u64 = 821_057;
const DEFAULT_UNIQUE_STATES: u64 = 210_927;
const DEFAULT_DEPTH: u64 = 22;

fn verdict<'a>(report: &'a Report, name: &str) -> &'a Verdict {
    &report
        .properties
        .iter()
        .find(|property| property.name == name)
        .unwrap_or_else(|| panic!("{name} is a property of the model"))
        .verdict
}

fn three_servers() -> RunOptions {
    RunOptions { sizes: [(Parameter::Servers, 3)].into(), ..RunOptions::default() }
}

fn always_names() -> BTreeSet<&'static str> {
    properties::properties()
        .iter()
        .filter(|property| property.expectation == stateright::Expectation::Always)
        .map(|property| property.name)
        .collect()
}

#[test]
fn the_default_spaces_are_searched_completely_and_are_sound() {
    let reports = run_each("election", &RunOptions::default()).expect("the defaults are in bounds");
    let [report, of_five] = &reports[..] else { panic!("two searches: {reports:#?}") };
    assert_eq!((of_five.outcome(), of_five.unique_states), (Outcome::Sound, 99_681));
    assert_eq!(report.outcome(), Outcome::Sound, "{report:#?}");
    assert!(report.complete);
    assert_eq!(
        (report.states, report.unique_states, report.depth),
        (DEFAULT_STATES, DEFAULT_UNIQUE_STATES, DEFAULT_DEPTH)
    );
    for property in &report.properties {
        let expected = match property.expectation {
            Expectation::Always => matches!(property.verdict, Verdict::Holds),
            Expectation::Sometimes => matches!(property.verdict, Verdict::Reached { .. }),
        };
        assert!(expected, "{property:#?}");
    }
}

#[test]
fn the_number_of_threads_does_not_change_the_result() {
    let options = RunOptions { threads: NonZeroUsize::new(2), ..three_servers() };
    let report = run("election", &options).expect("the defaults are in bounds");
    assert_eq!(report.outcome(), Outcome::Sound, "{report:#?}");
    assert_eq!((report.states, report.unique_states), (DEFAULT_STATES, DEFAULT_UNIQUE_STATES));
}

#[test]
fn two_crashes_violate_no_property() {
    let options = RunOptions { sizes: [(Parameter::Crashes, 2)].into(), ..RunOptions::default() };
    let report = run("election", &options).expect("two crashes are in bounds");
    assert_eq!(report.outcome(), Outcome::Sound, "{report:#?}");
    assert_eq!((report.states, report.unique_states), (2_115_543, 494_102));
}

#[test]
fn a_stopped_search_is_undecided_and_reports_its_examples() {
    let asked = Arc::new(AtomicU32::new(0));
    let count = Arc::clone(&asked);
    let options = RunOptions {
        stop: Some(Arc::new(move || count.fetch_add(1, Ordering::Relaxed) == 8)),
        ..RunOptions::default()
    };
    let report = run("election", &options).expect("the defaults are in bounds");
    assert_eq!(asked.load(Ordering::Relaxed), 9, "nothing is asked after the stop");
    assert_eq!(report.outcome(), Outcome::Undecided);
    assert!(!report.complete && report.unique_states < DEFAULT_UNIQUE_STATES);
    assert_eq!(verdict(&report, "ElectionSafety"), &Verdict::Undecided);
    let found = verdict(&report, "two candidates in one term");
    assert!(matches!(found, Verdict::Reached { .. }), "{found:?}");
}

#[test]
fn an_example_is_the_shortest_path_in_sentences() {
    let report = run("election", &three_servers()).expect("the defaults are in bounds");
    let Verdict::Reached { example } = verdict(&report, "a leader is elected") else {
        panic!("a leader is elected somewhere: {report:#?}");
    };
    let logs = &example.start;
    assert!(logs.starts_with("the logs: n0 "), "{logs}");
    assert_eq!(
        example.steps,
        [
            "n0 times out: begins to write term 3 with a vote for n0, is a candidate",
            "n0's oldest write completes: has term 3 with a vote for n0 on disk, \
             sends a vote request of term 3",
            "n1 receives n0's vote request of term 3: begins to write term 3 with a vote for n0",
            "n1's oldest write completes: has term 3 with a vote for n0 on disk, \
             sends n0 a vote of term 3",
            "n0 receives n1's vote of term 3: is elected, sends a heartbeat of term 3",
        ]
    );
}

/// Mistake, servers, and the properties that have to report it.
const CAUGHT: &[(Mistake, u8, &[&str])] = &[
    (Mistake::ForgetsVote, 3, &["MonotonicTermAndVote", "OneVoteATerm", "ElectionSafety"]),
    (Mistake::ForgetsTerm, 3, &["MonotonicTermAndVote", "MessageTerm", "ElectionSafety"]),
    (Mistake::VotesTwice, 3, &["MonotonicTermAndVote", "OneVoteATerm", "ElectionSafety"]),
    (
        Mistake::AnswersBeforePersisting,
        3,
        &["VoteBeforeAnswer", "MessageTerm", "OneVoteATerm", "ElectionSafety"],
    ),
    (Mistake::AsksBeforePersisting, 3, &["MessageTerm", "OneVoteATerm"]),
    (Mistake::SkipsLogCheck, 3, &["MoreUpToDate", "LeaderIsUpToDate"]),
    (Mistake::ComparesLengthOnly, 5, &["MoreUpToDate", "LeaderIsUpToDate"]),
    (Mistake::AcceptsOlderTerm, 3, &["MonotonicTermAndVote"]),
    (Mistake::CountsOlderVotes, 3, &["LeaderHasQuorum", "ElectionSafety"]),
    (Mistake::CountsRepeatedVotes, 5, &["LeaderHasQuorum"]),
    (Mistake::SmallQuorum, 3, &["LeaderHasQuorum", "ElectionSafety"]),
];

#[test]
fn every_planted_mistake_is_found() {
    for &(mistake, servers, expected) in CAUGHT {
        let sizes =
            [(Parameter::Servers, servers), (Parameter::Terms, 2), (Parameter::Crashes, 1)].into();
        let planted = Mistake::PLANTED.iter().find(|(_, planted)| *planted == mistake);
        let request = Request { model: "election", sizes, mistake: planted.map(|(name, _)| *name) };
        let wanted = HasDiscoveries::AllOf(expected.iter().copied().collect());
        let model = Election::of(&request);
        let report = search_until(&request, model, &RunOptions::default(), wanted);
        assert_eq!(report.outcome(), Outcome::Violated, "{mistake:?}");
        for name in expected {
            let Verdict::Violated { counterexample } = verdict(&report, name) else {
                panic!("{mistake:?} does not break {name}: {report:#?}");
            };
            assert!(!counterexample.steps.is_empty(), "{mistake:?} breaks {name} by a step");
        }
    }
}

#[test]
fn some_mistake_violates_each_property() {
    let broken: BTreeSet<_> =
        CAUGHT.iter().flat_map(|(_, _, names)| names.iter().copied()).collect();
    assert_eq!(broken, always_names());
}

#[test]
fn a_limit_of_states_ends_the_search_undecided() {
    let options = RunOptions { state_limit: Some(1000), ..three_servers() };
    let report = run("election", &options).expect("the defaults are in bounds");
    assert_eq!(report.outcome(), Outcome::Undecided);
    assert!((1000..20_000).contains(&report.unique_states), "{}", report.unique_states);

    let options = RunOptions { state_limit: Some(DEFAULT_UNIQUE_STATES), ..options };
    let report = run("election", &options).expect("the defaults are in bounds");
    assert_eq!(report.outcome(), Outcome::Sound, "a sufficient limit does not stop the search");
}
