//! Asks a program for the names of its tests, in a simulated run that executes none of them.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;

use quorate_engine::Seed;
use quorate_engine::campaign::subject::Schedule as _;
use quorate_run_core::plan::test_control::TestOrder;
use quorate_run_core::{Cluster, Plan};

use crate::findings::{ListedTest, TestFindings};
use crate::frameworks;
use crate::interleaving::reruns::run_quickly;
use crate::planner::TestPlanner;
use crate::target::Target;

#[derive(Debug, Default)]
pub(super) struct Listing {
    pub(super) tests: Vec<ListedTest>,
    /// Whether it has only some classes.
    pub(super) is_partial: bool,
    /// For each test, the words of its name.
    pub(super) words: Vec<Vec<String>>,
    /// The positions of the tests, by their last words. A report has thousands of cases to look up.
    pub(super) by_last_word: BTreeMap<String, Vec<usize>>,
}

impl Listing {
    /// `None` if the program cannot select tests, or fails before them. JUnit's adapter cannot list
    /// any, so the `java_classes` run once instead.
    pub(super) fn of(
        target: &Target,
        java_classes: &[String],
        cluster_of: &dyn Fn(&Target) -> Cluster,
    ) -> Option<Listing> {
        if let Some(name) = &target.only_test {
            return Some(Listing::new(vec![ListedTest::named(name)], false));
        }
        let listing = ask(target, &cluster_of(target), java_classes);
        Plan::drop_checkpoints();
        listing
    }

    pub(super) fn new(mut tests: Vec<ListedTest>, is_partial: bool) -> Listing {
        // Each worker of a framework lists all tests.
        let mut seen = BTreeSet::new();
        tests.retain(|test| seen.insert(test.clone()));
        for file in tests.iter_mut().filter_map(|test| test.file.as_mut()) {
            *file = file.canonicalize().unwrap_or_else(|_| PathBuf::from(&file));
        }
        let words = Vec::from_iter(tests.iter().map(|test| words_of(&test.name)));
        let mut by_last_word = BTreeMap::<_, Vec<_>>::new();
        for (at, last) in words.iter().enumerate().filter_map(|(at, it)| Some((at, it.last()?))) {
            by_last_word.entry(last.clone()).or_default().push(at);
        }
        Listing { tests, is_partial, words, by_last_word }
    }
}

/// The names of the tests that Go's or Rust's harness has in a program.
pub(crate) fn tests_of_harness(target: &Target, cluster: &Cluster) -> Vec<String> {
    let listing = target.harness.and_then(|_| ask(target, cluster, &[]));
    Plan::drop_checkpoints();
    listing.into_iter().flat_map(|it| it.tests).map(|test| test.name).collect()
}

fn ask(target: &Target, cluster: &Cluster, java_classes: &[String]) -> Option<Listing> {
    let mut plan = TestPlanner::of(cluster)?.plain_plan(cluster, Seed(0));
    plan.threads.preemption = None;
    let control = frameworks::first_guess(&target.command, target.harness, target.has_launcher);
    if !control.can_select() {
        return None;
    } else if target.harness.is_some() {
        plan.nodes[0].command = Some(format!("set -- {}; {}", target.listing_flag, target.command));
    } else {
        plan.tests = control;
        plan.tests.awaits_first_test = true;
    }
    plan.tests.order = TestOrder::only(&[]);
    let run = run_quickly(plan.clone())?;
    if run.tests.used_adapters.contains(frameworks::JUNIT) {
        plan.tests.order = TestOrder::only(java_classes);
        let names = run_quickly(plan)?.tests.names;
        return Some(Listing::new(names.iter().map(|it| ListedTest::named(it)).collect(), true));
    }
    let listed = run.outcome.findings::<TestFindings>().listed_tests;
    let has_answered = target.harness.is_some() || !listed.is_empty();
    (has_answered && run.outcome.failure.is_none()).then(|| Listing::new(listed, false))
}

/// A name without the separators, in which frameworks and their reports differ.
pub(super) fn words_of(name: &str) -> Vec<String> {
    let name = name.replace(".py::", "::").replace("()", "");
    let words = name.split(|it: char| it.is_whitespace() || "./\\:>›$".contains(it));
    words.filter(|word| !word.is_empty()).map(str::to_owned).collect()
}
