//! A busy machine can hold any thread back at any place.

use quorate_base::units::RoundedNanos;
use quorate_engine::{Nanos, minimize};
use quorate_run_core::plan::{Choice, Plan};

use super::{Draw, Variation, varied_in};
use crate::experiments::Experiments;
use crate::interleaving::Switches;
use crate::interleaving::reruns::run_quickly;

/// Few tests sleep for less, so a shorter stall only lets other threads go first.
const SHORTEST_SLEEP: Nanos = Nanos::from_micros(900);

pub(super) struct Stalls;

impl Variation for Stalls {
    fn choice(&self) -> Choice {
        Choice::Stalls
    }

    /// `interleaving` has drawn it.
    fn draw(&self, _: &mut Plan, _: &mut Draw<'_>) {}

    fn reset(&self, plan: &mut Plan) {
        plan.set_stalls(Vec::new());
    }

    fn explain(&self, experiments: &mut Experiments) -> String {
        let switches = experiments.switches().clone();
        let Some(total) = switches.total_stall() else {
            return switches.race().unwrap_or_else(|| "fails if a thread is held back".to_owned());
        };
        let is_timing = total >= SHORTEST_SLEEP && experiments.fails(only_yield) == Some(false);
        // Another program shares no memory, so its line is merely the last that it has run.
        let is_alone = !varied_in(experiments.plan()).any(|it| it == Choice::SideBySide);
        if !is_timing
            && is_alone
            && let Some(race) = switches.race()
        {
            return race;
        }
        // Shrinking may have ended before it had found the least length.
        let over = if experiments.fails(shorten) == Some(false) { "over " } else { "" };
        let length = RoundedNanos(total.as_nanos());
        let in_all = if experiments.plan().threads.stalls.len() > 1 { " in all" } else { "" };
        match switches.stalled_line() {
            Some(line) => format!("breaks if the step at {line} takes {over}{length}{in_all}"),
            None => format!("breaks if the test is held back for {over}{length}{in_all}"),
        }
    }

    fn explain_plain(&self, experiments: &mut Experiments, passing: &Plan) -> String {
        let fewest = with_fewest_stalls(experiments, passing);
        let switches = fewest.as_ref().map(Switches::of_passing).unwrap_or_default();
        match (switches.racing_lines(), switches.stalled_line()) {
            (Some([first, second]), _) => {
                format!("a race: passes if one thread waits at {second} while another runs {first}")
            }
            (None, Some(line)) => format!("passes if the step at {line} is held back"),
            (None, None) => "passes only if a thread is held back".to_owned(),
        }
    }
}

/// A passing plan with only those of its stalls that it needs to pass.
fn with_fewest_stalls(experiments: &mut Experiments, passing: &Plan) -> Option<Plan> {
    let mut plan = passing.clone();
    let needed = minimize(&run_quickly(passing.clone())?.stalls(), |kept| {
        plan.set_stalls(kept.to_vec());
        experiments.plan_fails(&plan) == Some(false)
    });
    plan.set_stalls(needed);
    Some(plan)
}

/// Such stalls end once all other threads wait. That is enough for a race, but outlasts no timer.
fn only_yield(plan: &mut Plan) {
    plan.threads.stalls.iter_mut().for_each(|it| it.yields = true);
}

/// By an eighth, which is twice the precision of shrinking.
fn shorten(plan: &mut Plan) {
    for stall in &mut plan.threads.stalls {
        stall.lasts = Nanos::from_nanos(stall.lasts.as_nanos() / 8 * 7);
    }
}
