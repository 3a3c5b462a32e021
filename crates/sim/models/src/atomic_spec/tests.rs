//! Complete searches with their counts, and mistakes that the search has to find.

use std::collections::BTreeSet;

use quorate_testing::size;

use super::*;
use crate::report::{Outcome, Verdict};
use crate::run_options::RunOptions;
use crate::{registry, run};

fn options(sizes: &[(Parameter, u8)]) -> RunOptions {
    RunOptions { sizes: sizes.iter().copied().collect(), ..RunOptions::default() }
}

type Counted = (&'static str, &'static [(Parameter, u8)], u64, u64, u64);

/// Model, sizes, states generated, different states, and the steps of the longest of the shortest
/// paths. Only a change of the specification may change these numbers.
const COUNTS: &[Counted] = &[
    ("raft", &[], 29_373, 9_830, 13),
    ("joint", &[(Parameter::Terms, 2)], 2_810_435, 724_653, 22),
    ("joint", &[(Parameter::Terms, 3), (Parameter::Entries, 2)], 4_375_177, 1_034_161, 19),
    ("growth", &[], 161_905, 46_966, 23),
    ("rivals", &[], 538_735, 119_015, 17),
];

#[test]
fn the_spaces_are_searched_completely_and_are_sound() {
    let mut counts = COUNTS.to_vec();
    counts.retain(|(_, _, states, ..)| *states <= size(3_000_000, u64::MAX));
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

/// The tests of the default searches find each mistake that a model lists.
#[test]
fn each_mistake_of_the_specification_is_listed_by_a_model() {
    let models = registry()
        .iter()
        .filter(|model| ["raft", "joint", "growth", "rivals"].contains(&model.name));
    let listed = models.flat_map(|model| model.mistakes).map(|mistake| mistake.name);
    let planted = Mistake::PLANTED.map(|(name, _)| name);
    assert_eq!(BTreeSet::from_iter(listed), planted.into());
}

#[test]
fn a_counterexample_is_a_shortest_path_in_sentences() {
    let options =
        RunOptions { mistake: Some("commits-older-term".into()), ..RunOptions::default() };
    let report = run("raft", &options).expect("a listed mistake");
    let broken = |property: &&crate::PropertyReport| property.name == "LeaderCompleteness";
    let property = report.properties.iter().find(broken).expect("a property of the model");
    let Verdict::Violated { counterexample } = &property.verdict else {
        panic!("figure 8 is not found: {property:?}");
    };
    assert_eq!(
        counterexample.start,
        "nobody has an entry (logs are shown as their entries' terms); g0 is n0 n1 n2"
    );
    assert_eq!(
        counterexample.steps,
        [
            "n0 is elected in term 1 by n0 n1",
            "n1 is elected in term 2 by n1 n2",
            "n0 appends an entry",
            "n1 appends an entry",
            "n0 is elected in term 3 by n0 n2",
            "n2 takes an entry from n0",
            "n0 commits its first 1",
            "n1 is elected in term 4 by n1 n2",
        ]
    );
    assert_eq!(
        counterexample.end,
        "n0 (term 3, leads) has [1], n1 (term 4, leads) has [2], n2 (term 4) has [1]; committed: [1]"
    );
}

#[test]
fn a_server_outside_the_group_is_elected_by_a_quorum_without_itself() {
    let taken =
        |step: &str| crate::replay("joint", &options(&[]), &[step.to_owned()]).map(|it| it.taken);
    assert_eq!(taken("n3 is elected in term 1 by n0 n1 n3").ok(), Some(1));
    assert_eq!(taken("n3 is elected in term 1 by n0 n3").ok(), Some(0));
}

#[test]
fn a_limit_of_states_ends_the_search_undecided() {
    let options = RunOptions { state_limit: Some(100), ..RunOptions::default() };
    let report = run("joint", &options).expect("within the bounds");
    assert_eq!(report.outcome(), Outcome::Undecided);
    assert!(!report.complete);
}
