//! A slow machine, on which system calls and instructions take simulated time.
//!
//! A process's instructions are counted from its first reading of a clock. Those of Java, Node and
//! Python never are, since that would take too long.

use quorate_linux::conditions::MAX_SLOW_WORK;
use quorate_run_core::plan::{Choice, Plan};

use super::{Draw, Variation, stall_budget};
use crate::experiments::Experiments;
use crate::test_plan::{delay_of_late_readings, margin_of};

/// That leaves a billion instructions a second, as on a shared processor of a busy CI machine.
const SLOWDOWN: u8 = 4;
/// One run in this many is slow. Such a run costs several others, and is worse at finding races.
const INTERVAL: u64 = 11;
const CONTENDED_INTERVAL: u64 = 97;

pub(super) struct Speed;

impl Variation for Speed {
    fn choice(&self) -> Choice {
        Choice::Speed
    }

    fn draw(&self, plan: &mut Plan, draw: &mut Draw<'_>) {
        let interval = if draw.profile.has_contention() { CONTENDED_INTERVAL } else { INTERVAL };
        // A framework's own start would use up the work that can be slow.
        let is_possible = draw.is_fork || !plan.tests.awaits_first_test;
        let wait = plan.latest_conditions().wait.unwrap_or_default();
        let other_delays = stall_budget(plan) + wait + delay_of_late_readings(plan);
        let is_slow = is_possible
            && other_delays + MAX_SLOW_WORK * u64::from(SLOWDOWN) < margin_of(plan)
            && draw.seed.0 % interval == interval - 1;
        plan.latest_conditions_mut().slowdown = is_slow.then_some(SLOWDOWN);
    }

    fn reset(&self, plan: &mut Plan) {
        plan.change_conditions(|it| it.slowdown = None);
    }

    fn explain(&self, experiments: &mut Experiments) -> String {
        let least = (0..SLOWDOWN).find(|slowdown| {
            let fails = experiments.fails(|plan| {
                plan.change_conditions(|it| it.slowdown = it.slowdown.and(Some(*slowdown)));
            });
            fails == Some(true)
        });
        match least.unwrap_or(SLOWDOWN) {
            0 => "fails when threads take turns amid their work, at any speed".to_owned(),
            1 => "fails when its work takes as long as on an ordinary machine".to_owned(),
            slowdown => {
                format!("fails on a machine that is {slowdown} times as slow as an ordinary one")
            }
        }
    }

    fn explain_plain(&self, _: &mut Experiments, _: &Plan) -> String {
        "fails when its work takes next to no time, and passes on a slow machine".to_owned()
    }
}
