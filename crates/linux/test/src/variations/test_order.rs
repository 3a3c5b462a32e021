//! Which tests run, and in which order.
//!
//! Shi and others (iFixFlakies, 2019) name the two ways to depend on that. A *victim* fails after a
//! *polluter*. A *brittle* test fails unless a *state-setter* has run before it.

use std::collections::BTreeSet;

use quorate_base::counts::first_of;
use quorate_engine::campaign::Outcome;
use quorate_engine::{Stream, minimize};
use quorate_run_core::failures::assertion::Assertion;
use quorate_run_core::failures::early_exit::quote;
use quorate_run_core::plan::test_control::TestOrder;
use quorate_run_core::plan::{Choice, Plan};

use super::{Draw, Variation};
use crate::experiments::Experiments;
use crate::findings::TestFindings;
use crate::interleaving::reruns::run_quickly;
use crate::test_plan::chosen_in;

/// The reversed order flips every pair, so even a campaign of a few runs has to have it.
const REVERSED_ONE_IN: u64 = 4;
/// Jest takes no larger seed.
pub(crate) const MAX_SEED: u64 = (1 << 31) - 1;
const MAX_NAMED_TESTS: usize = 3;

pub(super) struct Order;

impl Variation for Order {
    fn choice(&self) -> Choice {
        Choice::TestOrder
    }

    fn draw(&self, plan: &mut Plan, draw: &mut Draw<'_>) {
        self.reset(plan);
        // A test that runs alone may not reach the place of such a stall.
        let has_single_stall = plan.latest_preemption().is_some_and(|it| it.purpose.is_some());
        let has_chosen = plan.tests.plain_order == TestOrder::only(chosen_in(plan));
        let control = &mut plan.tests;
        let tests = &draw.profile.tests;
        if draw.profile.is_of_part {
            let may_shuffle = control.harness.is_some() && control.can_shuffle() && tests.len() > 1;
            let shuffles = may_shuffle && draw.chance.below(2) == 0;
            let shuffle = shuffles.then(|| draw_shuffle(&mut draw.chance));
            control.order = TestOrder { shuffle, ..TestOrder::only(tests) };
            return;
        }
        // A suite that never passes has none here. Its broken test would seem flaky if some runs
        // did not get to it.
        if tests.len() < 2 || control.plain_order != TestOrder::default() && !has_chosen {
            return;
        }
        let is_reversed = draw.seed.0 % REVERSED_ONE_IN == REVERSED_ONE_IN / 2;
        match draw.chance.below(3) {
            _ if is_reversed && control.harness.is_none() => {
                control.order.only = Some(tests.iter().rev().cloned().collect());
                control.order.lists_all = !has_chosen;
            }
            // An adapter does not shuffle the tests that it is given.
            0 if has_chosen && control.harness.is_none() => {
                control.order.only = Some(shuffled(tests.clone(), &mut draw.chance));
            }
            kind if (is_reversed || kind == 0) && control.can_shuffle() => {
                control.order.shuffle = Some(draw_shuffle(&mut draw.chance));
            }
            // A campaign begins with a new start, and may end with it.
            1 if draw.is_fork && !has_single_stall && control.can_select() => {
                control.order = TestOrder::alone(draw.chance.pick::<String>(tests))
            }
            _ => {}
        }
    }

    fn reset(&self, plan: &mut Plan) {
        plan.tests.order = plan.tests.plain_order.clone();
    }

    fn explain(&self, experiments: &mut Experiments) -> String {
        name_other_tests(experiments).unwrap_or_else(|| {
            match experiments.plan().tests.order.shuffle {
                Some(seed) => format!("fails when the tests are shuffled with the seed {seed}"),
                None => "fails when the tests run in another order".to_owned(),
            }
        })
    }
}

pub(crate) fn draw_shuffle(chance: &mut Stream) -> u32 {
    1 + chance.below(MAX_SEED) as u32
}

pub(crate) fn shuffled(mut tests: Vec<String>, chance: &mut Stream) -> Vec<String> {
    tests.sort_by_cached_key(|_| chance.next_u64());
    tests
}

/// The test whose failure a run reports, as an order names it.
pub(crate) fn failed_test(plan: &Plan, outcome: &Outcome) -> Option<String> {
    let signature = outcome.signature()?;
    Assertion::of_signature(&signature).map(|it| plan.tests.unit_of(it.test).to_owned())
}

pub(crate) fn has_passed(test: &str, outcome: &Outcome) -> bool {
    outcome.findings::<TestFindings>().passed_tests.contains_key(test)
}

/// `None` unless the shrinker has narrowed the plan.
fn name_other_tests(experiments: &mut Experiments) -> Option<String> {
    let plan = experiments.plan().clone();
    let mut others = plan.tests.order.only.clone()?;
    let run = run_quickly(plan.clone())?;
    let test = failed_test(&plan, &run.outcome)?;
    others.retain(|other| *other != test);
    if others.is_empty() {
        return Some(match &state_setters(experiments, &test).unwrap_or_default()[..] {
            [] => "fails when it runs alone".to_owned(),
            [setter] => format!("fails unless {} has run before", quote(setter)),
            setters => format!("fails unless {} have run before", listed(setters)),
        });
    }
    let when = if run.tests.may_overlap { "after or beside" } else { "after" };
    let is_narrowed = plan.tests.plain_order == TestOrder::alone(&test);
    is_narrowed.then(|| format!("fails {when} {}", listed(&others)))
}

/// The fewest tests after which a brittle one passes. `None` if the budget does not suffice.
fn state_setters(experiments: &mut Experiments, test: &str) -> Option<Vec<String>> {
    let mut whole = experiments.plan().clone();
    whole.tests.order = TestOrder::default();
    let all = run_quickly(whole)?.tests.names;
    let mut is_complete = true;
    let setters = minimize(&without(&all, test), |kept| {
        let order = TestOrder::only(&subset(&all, kept, test));
        let outcome = experiments.run(|plan| plan.tests.order = order);
        is_complete &= outcome.is_some();
        outcome.is_some_and(|it| has_passed(test, &it))
    });
    is_complete.then_some(setters)
}

pub(crate) fn without(all: &[String], test: &str) -> Vec<String> {
    all.iter().filter(|it| *it != test).cloned().collect()
}

/// A test and some others, in the order that they have among all.
pub(crate) fn subset(all: &[String], others: &[String], test: &str) -> Vec<String> {
    let others = BTreeSet::from_iter(others);
    all.iter().filter(|it| *it == test || others.contains(it)).cloned().collect()
}

fn listed(tests: &[String]) -> String {
    let quoted = Vec::from_iter(tests.iter().map(|it| quote(it)));
    if quoted.len() <= MAX_NAMED_TESTS {
        quoted.join(" and ")
    } else {
        first_of(MAX_NAMED_TESTS, quoted)
    }
}
