//! Histories of the simulated cluster are valid, and turn invalid when any of some forty
//! corruptions is injected at any position. If one stays valid, the verifier, which shares no code
//! with the checker, must accept its linearization.

mod editable_history;
mod wrong_answers;
mod wrong_watch_events;

use std::collections::BTreeMap;
use std::sync::Arc;

use quorate_checker::{Options, Random, Verdict, certify, check};
use quorate_history::{Certificate, History};
use quorate_sim::cluster::{self, RunOptions};
use quorate_sim::engine::campaign::repro;
use quorate_sim::scenario::Scenario;
use quorate_sim::{Seed, generate};
use quorate_testing::size;
use quorate_verifier::Verifier;

use editable_history::EditableHistory;

/// Puts a mistake into a history at the operation with this index, if it can be made there.
type Corruption = fn(&mut EditableHistory, usize) -> Option<()>;

/// Histories of the shipped scenarios, all of them found valid.
fn valid_histories(first: Seed) -> Vec<(String, History)> {
    let mut histories = Vec::new();
    for scenario in Scenario::shipped() {
        for number in 0..size(2, 8) {
            let seed = Seed(first.0.wrapping_add(number));
            let schedule = Arc::new(generate(&scenario, seed));
            let outcome = cluster::run(&schedule, RunOptions::default());
            let outcome = outcome.expect("a generated schedule is possible");
            // A clock that jumps forward ends leases early, so this history is rightly invalid.
            if outcome.marks.contains_key("exception:LeaseShortenedByClock") {
                continue;
            }
            let history = outcome.history;
            let name = format!("{} with seed {seed}", scenario.name());
            match check(&history, &Options::default()).verdict {
                Verdict::Valid => {
                    assert!(is_proved_valid(&history), "{name}: its validity was not proved");
                    let operations =
                        EditableHistory::of(&history).calls.iter().map(|call| call.id).collect();
                    let refuted =
                        Verifier::of(&history).verify(&Certificate::Invalid { operations });
                    assert!(refuted.is_err(), "{name}: the verifier sees a contradiction");
                    histories.push((name, history));
                }
                // An undecided history proves nothing here.
                Verdict::Unknown { .. } => {}
                Verdict::Invalid(violation) => panic!("{name}: {violation}"),
            }
        }
    }
    histories
}

/// Whether the verifier accepts the linearization of a history that the checker found valid.
fn is_proved_valid(history: &History) -> bool {
    let certificate = certify(history, &Verdict::Valid, &Options::default(), |_| true);
    certificate.is_some_and(|certificate| Verifier::of(history).verify(&certificate).is_ok())
}

/// How often a mistake was put into histories, and how often that was seen.
#[derive(Clone, Copy, Debug, Default)]
struct Count {
    made: u32,
    seen: u32,
}

#[test]
fn whatever_is_corrupted_in_a_valid_history_is_seen() {
    let first = Seed(quorate_testing::seed());
    let histories = valid_histories(first);
    let mut counts: BTreeMap<&str, Count> = BTreeMap::new();
    let mut still_valid = Vec::new();
    let mut random = Random::new(first.0);
    for (run, history) in &histories {
        let subject = EditableHistory::of(history);
        for &(name, corruption) in wrong_answers::ALL.iter().chain(wrong_watch_events::ALL) {
            let Some((index, corrupted)) = subject.corrupted(corruption, &mut random) else {
                continue;
            };
            let count = counts.entry(name).or_default();
            count.made += 1;
            let verdict = check(&corrupted, &Options::default()).verdict;
            if matches!(verdict, Verdict::Invalid(_)) {
                count.seen += 1;
                continue;
            }
            let case = format!("{name}, at operation {index} of {run}");
            assert!(verdict == Verdict::Valid, "{case}: {verdict:?}");
            assert!(is_proved_valid(&corrupted), "{case}: it was not seen, nor proved to be valid");
            still_valid.push(case);
        }
    }
    for (name, Count { made, seen }) in &counts {
        println!("{seen:>4} of {made:>4}  {name}");
    }
    let made: u32 = counts.values().map(|count| count.made).sum();
    println!("{} ways, {made} histories; valid still: {still_valid:#?}", counts.len());
    assert!(counts.len() >= 30, "only {} ways found a place", counts.len());
    assert!(still_valid.len() * 100 <= made as usize, "too many mistakes change nothing");
}

#[test]
fn a_holder_that_nobody_put_is_refuted_among_many_unknown_outcomes() {
    assert_refuted(
        include_str!("holder-among-unknown-outcomes.toml"),
        named("a lock held by a key that nobody put"),
    );
}

#[test]
fn a_range_that_contradicts_its_count_is_refuted_among_many_unknown_outcomes() {
    assert_refuted(
        include_str!("count-among-unknown-outcomes.toml"),
        named("a key left out, and counted"),
    );
}

#[test]
fn a_transaction_that_lacks_an_answer_is_refuted_among_many_unknown_outcomes() {
    assert_refuted(include_str!("transaction-among-unknown-outcomes.toml"), |history, at| {
        // The search reaches its limit long before these operations.
        (history.calls[at].id.0 >= 770).then_some(())?;
        named("a transaction with an answer too few")(history, at)
    });
}

fn named(name: &str) -> Corruption {
    wrong_answers::ALL.iter().find(|it| it.0 == name).expect("it is listed").1
}

/// The history of such a run has so many writes of unknown outcome that a search through them
/// reaches its limit.
fn assert_refuted(repro: &str, corruption: Corruption) {
    let schedule = Arc::new(repro::decode("repro.toml", repro).expect("it is a repro file").0);
    let outcome = cluster::run(&schedule, RunOptions::default()).expect("it is possible");
    let subject = EditableHistory::of(&outcome.history);
    let mut random = Random::new(schedule.seed.0);
    for _ in 0..40 {
        let (index, corrupted) = subject.corrupted(corruption, &mut random).expect("it fits");
        let verdict = check(&corrupted, &Options::default()).verdict;
        assert!(matches!(verdict, Verdict::Invalid(_)), "operation {index}: {verdict:?}");
    }
}
