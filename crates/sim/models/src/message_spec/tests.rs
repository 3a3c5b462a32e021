//! Complete searches with their counts, and mistakes that the search has to find.

use quorate_testing::size;

use super::*;
use crate::interner::Interner;
use crate::report::{Outcome, Verdict};
use crate::run_options::RunOptions;
use crate::{registry, run, search};

fn options(sizes: &[(Parameter, u8)]) -> RunOptions {
    RunOptions { sizes: sizes.iter().copied().collect(), ..RunOptions::default() }
}

type Counted = (&'static str, &'static [(Parameter, u8)], u64, u64, u64);

/// Model, sizes, states generated, different states, and the steps of the longest of the shortest
/// paths. Only a change of the specification may change these numbers.
const COUNTS: &[Counted] = &[
    ("messages", &[], 10_856_838, 1_518_273, 31),
    ("messages", &[(Parameter::Terms, 2), (Parameter::Entries, 1)], 13_666, 2_945, 18),
    ("messages", &[(Parameter::Terms, 3), (Parameter::Crashes, 0)], 250_568, 49_210, 24),
    ("handover", &[], 8_044_402, 1_359_953, 29),
    ("handover", &[(Parameter::Entries, 2)], 552_804, 103_536, 23),
];

#[test]
fn the_spaces_are_searched_completely_and_are_sound() {
    let mut counts = COUNTS.to_vec();
    counts.retain(|(_, _, states, ..)| *states <= size(1_000_000, u64::MAX));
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
fn a_server_outside_the_group_stands_and_its_own_vote_does_not_count() {
    let taken = |steps: &[&str]| {
        let steps: Vec<String> = steps.iter().map(|step| (*step).to_owned()).collect();
        crate::replay("handover", &options(&[]), &steps).expect("a listed model").taken
    };
    let stands = "n1 asks for votes in term 1";
    let leads = "n1 leads in term 1";
    assert_eq!(taken(&[stands, "n0 votes for n1 in term 1", leads]), 3);
    assert_eq!(taken(&[stands, "n2 votes for n1 in term 1", leads]), 2);
}

/// Each mistake, and the property that it violates first.
const BROKEN: [(&str, &str); 10] = [
    ("skips-log-check", "LeaderCompleteness"),
    ("compares-length-only", "LeaderCompleteness"),
    ("votes-twice", "ElectionSafety"),
    ("forgets-vote", "ElectionSafety"),
    ("commits-older-term", "LeaderCompleteness"),
    ("counts-unsynced", "CommittedIsDurable"),
    ("truncates-always", "CommittedIsDurable"),
    ("commits-unmatched", "StateMachineSafety"),
    ("reads-before-own-commit", "ReadSafety"),
    ("joint-only-new", "CommittedIsDurable"),
];

#[test]
fn every_planted_mistake_is_found() {
    let models = registry().iter().filter(|model| ["messages", "handover"].contains(&model.name));
    let planted =
        models.flat_map(|model| model.mistakes.iter().map(move |planted| (model, planted.name)));
    for ((model, mistake), (name, broken)) in planted.zip(BROKEN) {
        assert_eq!(mistake, name, "in the order of the registry");
        // This one takes seconds, which the tests of the default searches already spend on it.
        if size(mistake == "commits-older-term", false) {
            continue;
        }
        let options = RunOptions { mistake: Some(mistake.to_owned()), ..RunOptions::default() };
        let report = run(model.name, &options).expect("a listed mistake");
        let violated = report.properties.iter().find_map(|property| match &property.verdict {
            Verdict::Violated { counterexample } => {
                Some((property.name, counterexample.steps.len()))
            }
            _ => None,
        });
        let (property, steps) = violated.unwrap_or_else(|| panic!("{mistake} is not found"));
        assert_eq!(property, broken, "{mistake}");
        assert!(steps > 1, "{mistake}");
    }
}

/// The search merges states that differ only by a permutation of interchangeable servers, or by
/// spent messages. A search without merging finds more states, and the same number of classes.
#[test]
fn symmetry_leaves_no_state_out() {
    let sizes = [
        (Parameter::Servers, 3),
        (Parameter::Terms, 2),
        (Parameter::Entries, 1),
        (Parameter::Crashes, 1),
    ];
    let request = Request { model: "messages", sizes: sizes.into(), mistake: None };
    let model = model(&request);
    let pack = |state: &State| state.pack();
    let mut met = Interner::new();
    met.add(pack(&Messages::initial(&model)));
    let mut kinds = Interner::new();
    let mut expanded = 0;
    while expanded < met.len() {
        let state = met.get(expanded as u32).unpack();
        kinds.add(model.pack(&state));
        Messages::steps(&model, &state, |_, after| {
            met.add(pack(&after));
        });
        expanded += 1;
    }
    let searched = search::run(&request, model, &RunOptions::default());
    assert!(met.len() > 4 * kinds.len(), "{} states, {} kinds", met.len(), kinds.len());
    assert_eq!(searched.unique_states, kinds.len() as u64);
}
