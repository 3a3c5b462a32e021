//! A sleep or a timeout never ends early, but may end late.

use quorate_base::units::RoundedNanos;
use quorate_run_core::front_ends::caller::SLACK_OF_LINUX;
use quorate_run_core::plan::{Choice, Plan};

use super::{Draw, Variation};
use crate::experiments::Experiments;

pub(super) struct LateTimers;

impl Variation for LateTimers {
    fn choice(&self) -> Choice {
        Choice::LateTimers
    }

    /// `interleaving` has drawn it.
    fn draw(&self, _: &mut Plan, _: &mut Draw<'_>) {}

    fn reset(&self, plan: &mut Plan) {
        plan.change_scheduling(|it| {
            it.lateness = None;
            it.slack = SLACK_OF_LINUX;
        });
    }

    fn explain(&self, experiments: &mut Experiments) -> String {
        let plan = experiments.plan();
        let all = plan.branches.iter().map(|it| it.scheduling).chain([plan.threads.scheduling]);
        let most = all.map(|it| it.slack.max(it.lateness.unwrap_or_default())).max();
        let most = RoundedNanos(most.unwrap_or_default().as_nanos());
        format!("fails if sleeps and timers end up to {most} late")
    }

    fn explain_plain(&self, _: &mut Experiments, _: &Plan) -> String {
        "fails if sleeps and timers end on time, and passes if they are late".to_owned()
    }
}
