//! Complete searches of the shipped core, and random walks through larger spaces.

use quorate_testing::size;
use rand::{Rng, SeedableRng};
use rand_chacha::ChaCha8Rng;

use super::per_round_model::Rounds;
use crate::report::{Expectation, Outcome, Verdict};
use crate::run;
use crate::run_options::{Request, RunOptions};
use crate::size_parameter::Parameter;

fn options(sizes: &[(Parameter, u8)]) -> RunOptions {
    RunOptions { sizes: sizes.iter().copied().collect(), ..RunOptions::default() }
}

type Counted = (&'static str, &'static [(Parameter, u8)], u64, u64, u64);

/// Model, sizes, states generated, different states, and the steps of the longest of the shortest
/// paths. If a change of the core changes these numbers, check that it should.
const COUNTS: &[Counted] = &[
    ("core-raft", &[], 128_675, 45_379, 18),
    ("core-raft", &[(Parameter::Elections, 2), (Parameter::Snapshots, 1)], 33_438, 12_894, 12),
    ("core-joint", &[], 15_391, 5_957, 15),
    ("core-joint", &[(Parameter::Elections, 2)], 2_288_151, 436_605, 20),
    ("core-growth", &[], 51_721, 17_647, 19),
    ("core-rivals", &[], 47_182, 16_978, 13),
    ("core-learners", &[], 219_415, 66_379, 23),
    ("core-messages", &[], 1_103_790, 125_909, 21),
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
