//! Divides a campaign's steps among the [kinds of features](FeatureKind).
//!
//! A large program has thousands of rare blocks of code, and perhaps two rare states of its files.
//! In one common pool the files would never get a run. So each kind has a budget of its own, and
//! the next run goes to the kind that has used the least of it.
//!
//! A kind's use is the sum of `cost × penalty` over its runs, divided by its share. A kind without
//! any branch point has the full penalty, and its runs branch off where the system has started.
//! About seven unguided runs come before the first one that a rare feature guides. The numbers
//! here were chosen by judgement, and none was measured by itself.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::campaign::{FeatureKind, Fork, PointClass};

/// A checkpoint usually saves the steps that a run inherits from its parent. But some runs are
/// repeated from the start, so this many inherited steps cost as much as one new step.
const INHERITED_STEPS_PER_STEP: u64 = 16;
/// The limit of the penalty for a lack of rare features. It leaves every kind some runs, in which
/// it may find new ones.
const MAX_STALE_PENALTY: u64 = 8;
/// The warm-up penalty is 1 + `WARM_UP_PENALTY` before the first run. The addition has halved after
/// `WARM_UP_RUNS` runs, and is rounded down to nothing after three times as many.
const WARM_UP_PENALTY: u64 = 4;
const WARM_UP_RUNS: u64 = 16;

/// The size of a kind's budget, relative to the others.
///
/// Unguided runs have a large one, since guidance hardly helps with a bug that a few random faults
/// find. So have the points of starts and requests, which random faults meet never or seldom. Idle
/// time takes few steps, so age has the smallest.
fn share(kind: FeatureKind) -> u64 {
    match kind {
        FeatureKind::Start | FeatureKind::StartPoints | FeatureKind::RequestPoints => 3,
        FeatureKind::Age => 1,
        _ => 2,
    }
}

/// The cost, in steps, of a run that has inherited some of its `steps` from its parent.
pub(super) fn cost_of_run(steps: u64, inherited_steps: u64) -> u64 {
    let own_steps = steps.saturating_sub(inherited_steps);
    own_steps + inherited_steps / INHERITED_STEPS_PER_STEP + Fork::OVERHEAD_STEPS
}

/// The factor by which a run's cost counts against the budget of its kind. A kind whose runs
/// promise little uses its budget up sooner, and so leaves steps to the others.
///
/// `hits` says how many runs have had the rarest feature at the run's branch point, and
/// `runs_so_far` how many the search has counted.
pub(super) fn penalty(kind: FeatureKind, hits: u64, runs_so_far: u64) -> u64 {
    if kind == FeatureKind::Start {
        return 1;
    }
    // If even the chosen feature has appeared in many runs, the kind has no rare ones left. Work
    // and age are exempt: a longer run always has new features of theirs.
    let stale = if kind.grows_by_soaking() { 1 } else { hits.div_ceil(2).min(MAX_STALE_PENALTY) };
    // One run shows the points, and a campaign of an application may end before any warm-up does.
    if PointClass::of(kind).is_some() {
        return stale;
    }
    // At first every feature looks rare, so the search begins with mostly unguided runs.
    let warm_up = 1 + WARM_UP_PENALTY * WARM_UP_RUNS / WARM_UP_RUNS.saturating_add(runs_so_far);
    stale * warm_up
}

/// The budgets of the kinds that have appeared. That of [`FeatureKind::Start`] is for unguided runs.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub(super) struct Budgets(BTreeMap<FeatureKind, Budget>);

/// What the runs of one kind have used.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
struct Budget {
    runs: u64,
    /// The sum of their [costs](cost_of_run).
    steps: u64,
    /// The same sum, with each cost multiplied by the run's [`penalty`].
    #[serde(rename = "charged")]
    penalized_steps: u64,
}

impl Budget {
    fn mean_steps(&self) -> Option<u64> {
        self.steps.checked_div(self.runs)
    }
}

/// A run that is planned, and whose cost is not known yet.
#[derive(Clone, Copy, Debug)]
pub(super) struct PendingRun {
    pub(super) kind: FeatureKind,
    /// The limit of its steps, if it is a soak run.
    pub(super) soak_steps: Option<u64>,
    pub(super) penalty: u64,
}

impl Budgets {
    /// Gives a budget to each kind that has one in another search.
    pub(super) fn open_kinds_of(&mut self, other: &Budgets) {
        other.0.keys().for_each(|kind| self.open(*kind));
    }

    /// Gives a kind a budget, unless it has one. A kind that no run has had gets no steps.
    pub(super) fn open(&mut self, kind: FeatureKind) {
        self.0.entry(kind).or_default();
    }

    /// Counts a run that has ended against the budget of its kind.
    pub(super) fn spend(&mut self, kind: FeatureKind, cost: u64, penalty: u64) {
        let budget = self.0.entry(kind).or_default();
        budget.runs = budget.runs.saturating_add(1);
        budget.steps = budget.steps.saturating_add(cost);
        budget.penalized_steps =
            budget.penalized_steps.saturating_add(cost.saturating_mul(penalty));
    }

    /// The cost of all runs so far, without penalties.
    pub(super) fn total_steps(&self) -> u64 {
        self.0.values().map(|budget| budget.steps).fold(0, u64::saturating_add)
    }

    /// The mean cost of a kind's runs, if it has had any.
    pub(super) fn mean_steps(&self, kind: FeatureKind) -> Option<u64> {
        self.0.get(&kind)?.mean_steps()
    }

    /// The kind that has used the smallest part of its budget; `None` until a run has ended.
    ///
    /// The `pending` runs count with an estimate, or all runs that are planned together would go to
    /// the same kind. So does the run that is to be planned: a kind has to earn it first, or each
    /// would get one at the very beginning, when guidance is worth the least.
    pub(super) fn least_used(&self, pending: &[PendingRun]) -> Option<FeatureKind> {
        let unguided_mean = self.0.get(&FeatureKind::Start)?.mean_steps()?;
        let runs_so_far = self.0.values().map(|budget| budget.runs).fold(0, u64::saturating_add);
        let used = |kind: FeatureKind, budget: &Budget| {
            let mean = budget.mean_steps().unwrap_or(unguided_mean);
            let estimates = pending
                .iter()
                .filter(|run| run.kind == kind)
                .map(|run| run.soak_steps.unwrap_or(mean).saturating_mul(run.penalty));
            let next = mean.saturating_mul(penalty(kind, 1, runs_so_far));
            estimates.chain([next]).fold(budget.penalized_steps, u64::saturating_add) / share(kind)
        };
        self.0.iter().min_by_key(|(kind, budget)| used(**kind, budget)).map(|(kind, _)| *kind)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_warm_up_penalty_ends_after_48_runs() {
        let penalties = [0, 16, 48, 49].map(|runs| penalty(FeatureKind::Code, 1, runs));
        assert_eq!(penalties, [5, 3, 2, 1]);
    }

    #[test]
    fn only_kinds_that_can_run_out_of_rare_features_are_penalized_for_it() {
        let kinds = [FeatureKind::Start, FeatureKind::Code, FeatureKind::Work, FeatureKind::Age];
        assert_eq!(kinds.map(|kind| penalty(kind, u64::MAX, 100)), [1, 8, 1, 1]);
    }

    #[test]
    fn each_class_of_points_gets_its_share_of_a_short_campaign() {
        use FeatureKind::{Code, FaultPoints, Output, RequestPoints, Start, StartPoints};
        let kinds = [Start, StartPoints, RequestPoints, FaultPoints, Code, Output];
        let mut budgets = Budgets::default();
        kinds.into_iter().for_each(|kind| budgets.open(kind));
        for runs in 0..30 {
            let kind = budgets.least_used(&[]).unwrap_or(Start);
            budgets.spend(kind, 900, penalty(kind, 1, runs));
        }
        for (kind, least) in kinds.into_iter().zip([7, 6, 6, 4, 1, 1]) {
            assert!(budgets.0[&kind].runs >= least, "{budgets:?}");
        }
    }

    #[test]
    fn a_kind_has_to_earn_its_run_and_a_pending_one_counts_against_it() {
        let mut budgets = Budgets::default();
        assert_eq!(budgets.least_used(&[]), None);
        budgets.spend(FeatureKind::Start, 900, 1);
        budgets.open(FeatureKind::Code);
        assert_eq!(budgets.least_used(&[]), Some(FeatureKind::Start));
        (0..4).for_each(|_| budgets.spend(FeatureKind::Start, 900, 1));
        assert_eq!(budgets.least_used(&[]), Some(FeatureKind::Start));
        budgets.spend(FeatureKind::Start, 900, 1);
        assert_eq!(budgets.least_used(&[]), Some(FeatureKind::Code));
        let pending = PendingRun { kind: FeatureKind::Code, soak_steps: None, penalty: 3 };
        assert_eq!(budgets.least_used(&[pending]), Some(FeatureKind::Start));
    }
}
