//! How many processors the machine says that it has.

use quorate_run_core::plan::{Choice, Plan};

use super::{Draw, Variation};
use crate::experiments::Experiments;
use crate::test_plan::plain_processors;

/// Runners start a worker for each processor, so a large number costs much. `None` is the plain one.
const COUNTS: [Option<u32>; 5] = [Some(1), None, Some(2), Some(1), Some(3)];
/// With few processors Go and Java run few tasks at once, which hides races.
#[rustfmt::skip]
const CONTENDED_COUNTS: [Option<u32>; 13] =
    [Some(8), None, None, None, None, Some(1), None, None, Some(8), None, None, Some(2), None];

pub(super) struct Processors;

impl Variation for Processors {
    fn choice(&self) -> Choice {
        Choice::Processors
    }

    fn draw(&self, plan: &mut Plan, draw: &mut Draw<'_>) {
        let count = match draw.profile.has_contention() {
            true => draw.in_turn(&CONTENDED_COUNTS),
            false => draw.in_turn(&COUNTS),
        };
        if let Some(count) = count.filter(|_| !draw.is_fork) {
            plan.machines.processors = count;
        }
    }

    fn reset(&self, plan: &mut Plan) {
        plan.machines.processors = plain_processors(plan);
    }

    fn explain(&self, experiments: &mut Experiments) -> String {
        let failing = experiments.plan().machines.processors;
        let passing = plain_processors(experiments.plan());
        let mut counts = Vec::from_iter(failing.min(passing)..=failing.max(passing));
        counts.sort_by_key(|it| it.abs_diff(failing));
        let still_failing = counts.into_iter().take_while(|count| {
            experiments.fails(|plan| plan.machines.processors = *count) == Some(true)
        });
        let last = still_failing.last().unwrap_or(failing);
        let extent = match last == failing {
            true => processors(failing),
            false => format!("{} to {}", failing.min(last), processors(failing.max(last))),
        };
        format!("fails with {extent}, and passes with {passing}")
    }

    fn explain_plain(&self, _: &mut Experiments, passing: &Plan) -> String {
        let failing = processors(plain_processors(passing));
        format!("fails with {failing}, and passes with {}", passing.machines.processors)
    }
}

fn processors(count: u32) -> String {
    if count == 1 { "one processor".to_owned() } else { format!("{count} processors") }
}
