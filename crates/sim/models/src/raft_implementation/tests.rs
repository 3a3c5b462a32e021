//! Complete searches of the shipped core, and random walks through larger spaces.

use std::collections::BTreeSet;

use quorate_testing::size;
use rand::{Rng, SeedableRng};
use rand_chacha::ChaCha8Rng;

use super::per_round_model::Rounds;
use crate::interner::Interner;
use crate::report::{Expectation, Outcome, Verdict};
use crate::run;
use crate::run_options::{Request, RunOptions};
use crate::search::Model;
use crate::size_parameter::Parameter;

fn options(sizes: &[(Parameter, u8)]) -> RunOptions {
    RunOptions { sizes: sizes.iter().copied().collect(), ..RunOptions::default() }
}

type Counted = (&'static str, &'static [(Parameter, u8)], u64, u64, u64);

/// Too small for a default, but quick.
const ONE_ELECTION: &[(Parameter, u8)] = &[(Parameter::Elections, 1)];

/// Model, sizes, states generated, different states, and the steps of the longest of the shortest
/// paths. If a change of the core changes these numbers, check that it should.
const COUNTS: &[Counted] = &[
    ("core-raft", &[], 108_874, 37_969, 18),
    ("core-raft", &[(Parameter::Elections, 2), (Parameter::Snapshots, 1)], 30_192, 11_662, 12),
    ("core-joint", &[], 1_341_419, 254_575, 20),
    ("core-joint", ONE_ELECTION, 7_696, 2_979, 15),
    ("core-growth", &[], 5_030_302, 881_582, 24),
    ("core-growth", ONE_ELECTION, 8_621, 2_942, 19),
    ("core-rivals", &[(Parameter::Elections, 2)], 4_385_792, 840_545, 18),
    ("core-rivals", ONE_ELECTION, 11_805, 4_241, 13),
    ("core-learners", ONE_ELECTION, 36_570, 11_064, 23),
    ("core-messages", ONE_ELECTION, 1_103_790, 125_909, 21),
    ("core-liveness", &[(Parameter::Elections, 2)], 14_751, 14_102, 8),
    ("core-liveness-joint", ONE_ELECTION, 85_590, 84_942, 13),
];

#[test]
fn the_spaces_are_searched_completely_and_are_sound() {
    let mut counts = COUNTS.to_vec();
    counts.retain(|(_, _, states, ..)| *states <= size(2_000_000, u64::MAX));
    let counted: Vec<_> = counts
        .iter()
        .map(|&(name, sizes, ..)| {
            let report = run(name, &options(sizes)).expect("within the bounds");
            assert_eq!(report.outcome(), Outcome::Sound, "{report:#?}");
            (name, sizes, report.states, report.unique_states, report.depth - 1)
        })
        .collect();
    assert_eq!(counted, counts);
}

#[test]
fn walks_reach_all_marks_of_a_space_too_large_to_search() {
    let sizes = [
        (Parameter::Elections, 4),
        (Parameter::Entries, 3),
        (Parameter::Crashes, 2),
        (Parameter::Snapshots, 2),
    ];
    let options = RunOptions { walk: Some(1), state_limit: Some(200_000), ..options(&sizes) };
    let report = run("core-messages", &options).expect("within the bounds");
    // A walk without a violation ends undecided.
    assert_eq!(report.outcome(), Outcome::Undecided, "{report:#?}");
    for property in &report.properties {
        let is_reached = matches!(property.verdict, Verdict::Reached { .. });
        assert_eq!(is_reached, property.expectation == Expectation::Sometimes, "{property:?}");
    }
    assert_eq!(run("core-messages", &options).expect("as before"), report, "the seed decides");
}

/// In rounds, members count as equal if they differ only in their numbers of writes and heartbeats.
/// That is right if they have the same future, so this test compares them with members that keep
/// these numbers.
#[test]
fn members_that_count_as_equal_have_the_same_future() {
    let sizes = [
        (Parameter::Servers, 3),
        (Parameter::Elections, 5),
        (Parameter::Entries, 3),
        (Parameter::Crashes, 3),
        (Parameter::Snapshots, 3),
    ];
    for model in ["core-raft", "core-joint", "core-growth", "core-rivals", "core-learners"] {
        let model = Rounds::of(&Request { model, sizes: sizes.into(), mistake: None });
        let mut generator = ChaCha8Rng::seed_from_u64(1);
        for _ in 0..size(30, 200) {
            model.compare_with_real_members(30, |choices| {
                (generator.next_u64() % choices as u64) as usize
            });
        }
    }
}

#[test]
fn redundant_first_elections_lead_only_to_renamed_states() {
    let request = Request {
        model: "core-joint",
        sizes: ONE_ELECTION.iter().copied().collect(),
        mistake: None,
    };
    let model = Rounds::of(&request);
    let search = |takes_redundant: bool| {
        let mut met = Interner::new();
        met.add(model.initial());
        let mut nameless = BTreeSet::new();
        let mut expanded = 0;
        while expanded < met.len() {
            let state = *met.get(expanded as u32);
            let text = model.describe_state(&state);
            let mut members: Vec<String> =
                text.split("; ").map(|member| member["n0".len()..].to_owned()).collect();
            members[..2].sort();
            members[3..].sort();
            nameless.insert(members);
            let mut next = Vec::new();
            model.steps(&state, &mut next);
            next.retain(|(step, _)| takes_redundant || !model.is_redundant(&state, *step));
            for (_, after) in next {
                met.add(after);
            }
            expanded += 1;
        }
        (met.len(), nameless)
    };
    let (all, of_all) = search(true);
    let (fewer, of_fewer) = search(false);
    assert!(fewer < all, "{fewer} of {all}");
    assert_eq!(of_fewer, of_all);
}
