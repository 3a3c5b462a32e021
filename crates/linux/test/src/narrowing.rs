//! Shrinks a failing run of a suite to the tests that its failure needs.
//!
//! Leaving a test out shifts the times, the hits and the random bytes of all later ones. So other
//! tests may seem to be needed, and be innocent. They are put forward as a cause, by a plain order
//! that differs from the plan's, only if the failure needs no other choice.

use quorate_engine::{Nanos, Seed, minimize};
use quorate_run_core::plan::test_control::TestOrder;
use quorate_run_core::plan::test_harness::HarnessKind;
use quorate_run_core::plan::{Choice, Plan};
use quorate_run_core::shrinking::attempts::Attempts;

use super::interleaving;
use super::variations::test_order::{failed_test, has_passed, subset, without};
use super::variations::{random, resettable_in};
use crate::interleaving::reruns::run_quickly;
use crate::reseeding;
use crate::test_plan::leaves_out;

/// The runs that look for the failure in its test alone. Each costs a small part of the suite's run.
const RUNS_WITH_STALLS: u64 = 48;
const RUNS_WITHOUT_STALLS: u64 = 8;
/// A test that fails alone under so many other seeds is worth a run of the whole suite.
const RUNS_OF_BRITTLE_TEST: u64 = 3;
/// Enough to find one test among ten thousand, and few enough to leave some runs for the stalls.
const MAX_SUBSETS: u32 = 40;
/// libtest shuffles each subset differently, and keeps a pair's order with every other seed.
const LIBTEST_SEEDS: u32 = 6;

/// Runs only the failed test, if that can fail alike. Returns whether it has left any test out.
pub(super) fn isolate(attempts: &mut Attempts<'_>) -> bool {
    let Some(test) = selectable_test(attempts) else { return false };
    let is_suite =
        attempts.tests().len() > 1 || attempts.best().tests.order != TestOrder::default();
    is_suite && attempts.attempt(with_only(attempts.best(), &test))
}

/// Looks for other stalls or seeds with which the failed test fails alone.
pub(super) fn search_alone(attempts: &mut Attempts<'_>) {
    let Some(test) = selectable_test(attempts).filter(|_| attempts.tests().len() > 1) else {
        return;
    };
    let alone = with_only(attempts.best(), &test);
    if !alone.has_stalls() {
        return take_first(attempts, (1..=RUNS_WITHOUT_STALLS).map(|by| reseeded(&alone, by)));
    }
    let stalls = attempts.stalls();
    let mut profile = interleaving::measure_once(&alone, interleaving::are_at_readings(&stalls));
    profile.focus_like(&stalls);
    profile.focus_on(&Vec::from_iter(stalls.into_iter().filter_map(|it| it.function)));
    let forks = (1..=RUNS_WITH_STALLS).map(|seed| {
        let mut fork = interleaving::fork(&alone, Nanos::ZERO, Seed(seed), &profile);
        fork.origin.clone_from(&alone.origin);
        fork.latest_conditions_mut().clone_from(alone.latest_conditions());
        fork
    });
    take_first(attempts, forks);
}

/// Finds the other tests that matter, once the other choices have been reset.
pub(super) fn reduce_others(attempts: &mut Attempts<'_>) {
    let Some(test) = selectable_test(attempts) else { return };
    let may_blame =
        resettable_in(attempts.best()).iter().all(|it| it.choice() == Choice::TestOrder);
    if attempts.best().tests.order != TestOrder::alone(&test) {
        remove_others(attempts, &test, may_blame);
    } else if may_blame && is_brittle(attempts, &test) {
        attempts.attempt_with(|plan| plan.tests.plain_order = TestOrder::default());
    }
}

fn selectable_test(attempts: &Attempts<'_>) -> Option<String> {
    let plan = attempts.best();
    let may_select =
        plan.tests.can_select() && !leaves_out(plan, Choice::TestOrder) && !attempts.is_over();
    failed_test(plan, attempts.outcome())
        .filter(|test| may_select && attempts.tests().contains(test))
}

fn with_only(plan: &Plan, test: &str) -> Plan {
    let mut plan = plan.clone();
    plan.tests.order = TestOrder::alone(test);
    plan.tests.plain_order = TestOrder::alone(test);
    plan
}

fn remove_others(attempts: &mut Attempts<'_>, test: &str, may_blame: bool) {
    let all = attempts.tests().to_vec();
    let mut left = 0..MAX_SUBSETS;
    let needed = minimize(&without(&all, test), |kept| {
        !kept.is_empty() && left.next().is_some() && select(attempts, &subset(&all, kept, test))
    });
    if needed.is_empty() {
        return;
    }
    if needed.len() + 1 == all.len() {
        select(attempts, &all);
    }
    attempts.attempt_with(|plan| {
        plan.tests.plain_order =
            if may_blame { TestOrder::alone(test) } else { plan.tests.order.clone() };
    });
}

/// Returns whether the best plan now runs only these tests.
fn select(attempts: &mut Attempts<'_>, tests: &[String]) -> bool {
    let mut plan = attempts.best().clone();
    let kind = plan.tests.harness.map(|it| it.kind);
    let shuffle = plan.tests.order.shuffle.filter(|_| kind.is_some());
    plan.tests.order = TestOrder { shuffle, ..TestOrder::only(tests) };
    if shuffle.is_none() || kind != Some(HarnessKind::Libtest) {
        return attempts.attempt(plan);
    }
    let shuffled = (1..=LIBTEST_SEEDS).map(|seed| {
        plan.tests.order.shuffle = Some(seed);
        plan.clone()
    });
    take_first(attempts, shuffled);
    attempts.best().tests.order.only.as_deref() == Some(tests)
}

fn is_brittle(attempts: &Attempts<'_>, test: &str) -> bool {
    let mut whole = attempts.best().clone();
    whole.tests.order = TestOrder::default();
    (1..=RUNS_OF_BRITTLE_TEST).all(|by| fails_alike(attempts, &reseeded(attempts.best(), by)))
        && run_quickly(whole).is_some_and(|run| has_passed(test, &run.outcome))
}

/// The plans that pass do not count against the shrinker's budget, which the stalls will need.
fn take_first(attempts: &mut Attempts<'_>, plans: impl Iterator<Item = Plan>) {
    for plan in plans {
        if attempts.is_over() || fails_alike(attempts, &plan) && attempts.attempt(plan) {
            return;
        }
    }
}

fn fails_alike(attempts: &Attempts<'_>, plan: &Plan) -> bool {
    run_quickly(plan.clone())
        .is_some_and(|run| run.outcome.signature() == attempts.outcome().signature())
}

fn reseeded(plan: &Plan, by: u64) -> Plan {
    let mut plan = plan.clone();
    reseeding::from_time_zero(&mut plan, by);
    random::reseed_branches(&mut plan, by);
    plan
}
