//! The default searches find each mistake, and nothing without one.

use std::io::{self, Write as _};

use quorate_testing::size;

use super::*;
use crate::{ModelInfo, Outcome, Parameter, Report, Verdict, registry, replay, run, run_each};

fn models() -> impl Iterator<Item = &'static ModelInfo> {
    registry().iter().filter(|model| cfg!(feature = "stateright") || model.name != "election")
}

#[test]
fn each_mistake_is_found_at_a_default_size_and_its_counterexample_replays() {
    for model in models() {
        for mistake in model.mistakes {
            let context = format!("{} --mistake {}", model.name, mistake.name);
            let unsized_options =
                RunOptions { mistake: Some(mistake.name.to_owned()), ..RunOptions::default() };
            // The quick test skips the default searches before the one that finds it.
            let sizes = size(mistake.sizes, &[]).iter().copied().collect();
            let options = RunOptions { sizes, ..unsized_options.clone() };
            let report = run(model.name, &options).expect("a listed mistake");
            let is_default = |search: &DefaultSearch| search.sizes == report.sizes;
            assert!(model.default_searches().iter().any(is_default), "{context}");

            let found = report.properties.iter().find_map(|property| match &property.verdict {
                Verdict::Violated { counterexample } => Some((property.name, counterexample)),
                _ => None,
            });
            let (violated, trail) = found.unwrap_or_else(|| panic!("{context} is not found"));
            let again = replay(model.name, &unsized_options, &trail.steps).expect("the same model");
            assert_eq!((again.taken, again.possible), (trail.steps.len(), None), "{context}");
            assert!(again.violated.contains(&violated), "{context}");
            assert_eq!(again.end, trail.end, "{context}");
        }
    }
}

#[test]
fn a_mistake_does_not_enlarge_a_model() {
    let options = RunOptions {
        sizes: [(Parameter::Entries, 2)].into(),
        mistake: Some("keeps-group-on-truncation".to_owned()),
        state_limit: Some(1),
        ..RunOptions::default()
    };
    let report = run("joint", &options).expect("within the bounds");
    assert_eq!(report.sizes[&Parameter::Terms], 2);
}

/// With one election, no term could have two leaders.
#[test]
fn the_first_default_search_has_several_elections() {
    for model in models() {
        let sizes = &model.default_searches()[0].sizes;
        let elections = sizes.get(&Parameter::Elections).or(sizes.get(&Parameter::Terms));
        assert!(elections > Some(&1), "{}", model.name);
    }
}

#[test]
fn each_model_with_a_log_commits_a_clients_entry_by_default() {
    for model in models() {
        let searches = model.default_searches();
        let mut entries = searches.iter().map(|search| search.sizes.get(&Parameter::Entries));
        assert!(entries.any(|count| count != Some(&0)), "{}", model.name);
    }
}

#[test]
fn a_walk_has_a_size_that_includes_all_default_ones() {
    let options = RunOptions { walk: Some(1), state_limit: Some(1), ..RunOptions::default() };
    let report = run("joint", &options).expect("within the bounds");
    assert_eq!(report.sizes, [(Parameter::Terms, 3), (Parameter::Entries, 3)].into());
}

/// `cargo test` begins each model's first search. The full size completes all, which takes minutes.
#[test]
fn without_a_mistake_just_the_whole_searches_are_sound() {
    let state_limit = size(Some(100), None);
    if state_limit.is_some() {
        let notice = "models: these tests search less than 'quorate model'; QUORATE_FULL_SIZE=1 \
                      completes its default searches";
        // The harness would hide a line of `eprintln!`.
        let _ = writeln!(io::stderr(), "{notice}");
    }
    for model in models() {
        let options = RunOptions { state_limit, ..RunOptions::default() };
        let reports = run_each(model.name, &options).expect("the defaults are in bounds");
        let outcomes: Vec<Outcome> = reports.iter().map(Report::outcome).collect();
        let outcome = |search: &DefaultSearch| match search.extent {
            Extent::Whole => Outcome::Sound,
            Extent::Walks(_) => Outcome::Undecided,
        };
        let completed = model.default_searches().iter().map(outcome).collect();
        assert_eq!(outcomes, size(vec![Outcome::Undecided], completed), "{}", model.name);
    }
}
