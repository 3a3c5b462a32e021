//! Complete searches with their counts, and mistakes that the search has to find.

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
    ("raft", &[(Parameter::Servers, 5), (Parameter::Terms, 3)], 172_538, 32_316, 18),
    ("joint", &[], 975_909, 278_122, 22),
    ("growth", &[], 36_518, 11_963, 21),
    ("rivals", &[], 246_421, 50_414, 16),
];

#[test]
fn the_spaces_are_searched_completely_and_are_sound() {
    let counted: Vec<_> = COUNTS
        .iter()
        .map(|&(name, sizes, ..)| {
            let report = run(name, &options(sizes)).expect("within the bounds");
            assert_eq!(report.outcome(), Outcome::Sound, "{report:#?}");
            (name, sizes, report.states, report.unique_states, report.depth - 1)
        })
        .collect();
    assert_eq!(counted, COUNTS);
}

#[test]
fn every_planted_mistake_is_found() {
    let models = registry()
        .iter()
        .filter(|model| ["raft", "joint", "growth", "rivals"].contains(&model.name));
    let mut planted = 0;
    for (model, mistake) in
        models.flat_map(|model| model.mistakes.iter().map(move |mistake| (model, mistake)))
    {
        let mistake = mistake.name;
        let options = RunOptions { mistake: Some(mistake.to_owned()), ..RunOptions::default() };
        let report = run(model.name, &options).expect("a listed mistake");
        let violated = report.properties.iter().find_map(|property| match &property.verdict {
            Verdict::Violated { counterexample } => Some(counterexample),
            _ => None,
        });
        let steps = violated.unwrap_or_else(|| panic!("{mistake} is not found in {}", model.name));
        assert!(steps.steps.len() > 1, "{mistake}: {steps:?}");
        planted += 1;
    }
    assert_eq!(planted, Mistake::PLANTED.len(), "each mistake has a model that finds it");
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
        "nobody has an entry (logs are shown as their entries' terms); g0 is n1 n2 n3"
    );
    assert_eq!(
        counterexample.steps,
        [
            "n1 is elected in term 1 by n1 n2",
            "n2 is elected in term 2 by n2 n3",
            "n1 appends an entry",
            "n2 appends an entry",
            "n1 is elected in term 3 by n1 n3",
            "n3 takes an entry from n1",
            "n1 commits its first 1",
            "n2 is elected in term 4 by n2 n3",
        ]
    );
    assert_eq!(
        counterexample.end,
        "n1 (term 3, leads) has [1], n2 (term 4, leads) has [2], n3 (term 4) has [1]; committed: [1]"
    );
}

#[test]
fn a_limit_of_states_ends_the_search_undecided() {
    let options = RunOptions { state_limit: Some(100), ..RunOptions::default() };
    let report = run("joint", &options).expect("within the bounds");
    assert_eq!(report.outcome(), Outcome::Undecided);
    assert!(!report.complete);
}
