//! Searches near a stored plan for its failure, after a replay has taken another course.
//!
//! Shrinking leaves the few faults that a failure needs, at just the right times. With another build
//! of a program those times are wrong, but the faults still are the right ones. So a *variant* has
//! the same kinds of faults, on the same nodes, in the same order and for no longer, and draws all
//! that decides what they meet. It depends only on the plan and its number, so that `--variant`
//! repeats it. The numbers here were chosen by judgement.

use std::sync::Arc;

use quorate_base::Cancellation;
use quorate_engine::campaign::subject::{RunFor, Schedule as _};
use quorate_engine::campaign::{Failure, Outcome, RunName};
use quorate_engine::quantity::Within;
use quorate_engine::{Nanos, NoiseSeed, ScheduledFault, Seed, Stream, WorldTime};
use quorate_linux::machine_settings::Preemption;

use crate::Plan;
use crate::plan::{Branch, Redraw};

/// This many variants share a start, and so a checkpoint. A failure may need what a program draws at
/// its start, but booting can take longer than all else.
const VARIANTS_PER_START: u32 = 8;
/// A variant has the faults up to this many times, since each round is a chance and needs no start.
const MAX_ROUNDS: u32 = 16;
/// Each gap between two faults changes by a factor between these, in percent.
const MIN_GAP_PERCENT: u32 = 50;
const MAX_GAP_PERCENT: u32 = 200;
/// Longer plans, such as those of soak runs, only get new seeds. The limit also keeps the sums of
/// times below from overflowing.
const MAX_TIME_TO_STRETCH: Nanos = Nanos::from_secs(3600);

/// Shrinking ends a plan just after its trigger has struck. In a variant the operation comes at
/// another time, so the trigger gets at least this long to wait for it.
const MIN_TRIGGER_WAIT: Nanos = Nanos::from_secs(1);

/// The result of a search among a plan's variants.
#[derive(Debug, Default)]
pub struct Nearby {
    /// The number of variants that have run to their end.
    pub runs: u32,
    /// The variant that has the wanted failure.
    pub found: Option<(u32, Failure)>,
    /// The variants that failed in other ways.
    pub others: Vec<(u32, Failure)>,
}

/// Runs the first `count` variants of a plan, until one fails as wanted or the thread's
/// [`Cancellation`] is due. `on_run` is called after each.
pub fn search_variants(
    plan: &Plan,
    count: u32,
    is_wanted: &dyn Fn(&Outcome) -> bool,
    on_run: &dyn Fn(&Nearby),
) -> Nearby {
    let mut nearby = Nearby::default();
    let variants = Variants::of(plan);
    for number in (1..=count).take_while(|_| !Cancellation::current().is_due()) {
        let Some(variant) = variants.get(plan, number).map(Arc::new) else { break };
        let Ok(mut outcome) = variant.run(RunFor::QuickVerdict) else { continue };
        if is_wanted(&outcome) && outcome.took_shortcut() {
            let Ok(again) = variant.run(RunFor::Verdict) else { continue };
            outcome = again;
        }
        nearby.runs += 1;
        if is_wanted(&outcome) {
            nearby.found = outcome.failure.map(|failure| (number, failure));
            break;
        }
        nearby.others.extend(outcome.failure.map(|failure| (number, failure)));
        on_run(&nearby);
    }
    Plan::drop_checkpoints();
    nearby
}

enum Variants {
    Listed(Vec<Plan>),
    Drawn(Option<Redraw>),
}

impl Variants {
    fn of(plan: &Plan) -> Variants {
        match plan.front_end.all_variants(plan) {
            Some(all) => Variants::Listed(all),
            None => Variants::Drawn(plan.front_end.variants(plan)),
        }
    }

    fn get(&self, plan: &Plan, number: u32) -> Option<Plan> {
        match self {
            Variants::Listed(all) => {
                let variant = all.get((number as usize).checked_sub(1)?)?;
                Some(variant.as_variant(number))
            }
            Variants::Drawn(redraw) => Some(plan.variant_by(number, redraw.as_ref())),
        }
    }
}

impl Plan {
    /// The variant of this number. Of each four, the first has only new seeds, the second has other
    /// times too, and the others repeat the faults. A front end may draw those three itself, or
    /// list all variants. Beyond such a list each is the plan itself.
    #[doc(hidden)]
    #[must_use]
    pub fn variant(&self, number: u32) -> Plan {
        Variants::of(self).get(self, number).unwrap_or_else(|| self.clone())
    }

    /// `None` unless its front end lists all variants, which may take runs.
    #[doc(hidden)]
    #[must_use]
    pub fn variant_count(&self) -> Option<usize> {
        self.front_end.all_variants(self).map(|all| all.len())
    }

    fn as_variant(&self, number: u32) -> Plan {
        let mut plan = self.clone();
        plan.origin.name = Some(RunName::Variant(number));
        plan
    }

    fn variant_by(&self, number: u32, redraw: Option<&Redraw>) -> Plan {
        let seed = NoiseSeed(self.world.noise_seed.0);
        let chance = &mut Stream::new(seed, "variant", number.into(), 0);
        let mut plan = self.as_variant(number);
        // A failure after an interrupted start depends on little but that start.
        let per_start = if self.start_fault.is_some() { 1 } else { VARIANTS_PER_START };
        if let Some(fault) = plan.start_fault.as_mut().filter(|it| !it.at_exit) {
            fault.trigger.times = nearby_count(fault.trigger.times, number);
        }
        if let start @ 1.. = number / per_start {
            let mut chance = Stream::new(seed, "variant/start", start.into(), 0);
            plan.world.noise_seed = Seed(chance.next_u64());
        }
        if let Some(redraw) = redraw.filter(|_| number % 4 != 1) {
            return redraw(&plan, Seed(chance.next_u64()));
        }
        plan.draw_seeds(redraw.is_none(), chance);
        if self.last_time() <= MAX_TIME_TO_STRETCH {
            match number % 4 {
                1 => {}
                2 => plan.move_faults(1, chance),
                _ => plan.move_faults(Within::new(2, MAX_ROUNDS).draw_magnitude(chance), chance),
            }
            plan.wait_for_triggers();
        }
        plan
    }

    /// Gives each branch a new seed, which decides the operations, the delays and the threads' turns.
    fn draw_seeds(&mut self, may_add_stalls: bool, chance: &mut Stream) {
        if self.branches.first().is_none_or(|first| first.at > WorldTime::ZERO) {
            self.branches.insert(0, Branch::of(self, WorldTime::ZERO));
        }
        // A listed stall is at an offset in one build. It stays, in case that has not changed, and
        // half of the variants draw further ones.
        let longest = self.threads.stalls.iter().map(|stall| stall.lasts).max();
        let drawn = longest.filter(|_| may_add_stalls && chance.below(2) == 0);
        let drawn =
            drawn.map(|longest| Preemption { longest, epoch: longest, ..Preemption::default() });
        for branch in &mut self.branches {
            branch.seed = Seed(chance.next_u64());
            branch.preemption = branch.preemption.take().or_else(|| drawn.clone());
        }
    }

    /// Lets the faults strike in some rounds, at times near their own. The actions come once, since a
    /// command of the user's may not be meant to run again.
    fn move_faults(&mut self, rounds: u32, chance: &mut Stream) {
        let mut stored = std::mem::take(&mut self.world.faults);
        stored.sort_by_key(|fault| fault.at);
        let first = stored.first().map_or(WorldTime::ZERO, |fault| fault.at);
        let last = stored.last().map_or(WorldTime::ZERO, |fault| fault.at);
        let end = WorldTime::ZERO + self.world.fault_time;
        let mut at = WorldTime::ZERO + vary(first.since(WorldTime::ZERO), chance);
        for _ in 0..rounds {
            let mut previous = first;
            for fault in &stored {
                at = at + vary(fault.at.since(previous), chance);
                previous = fault.at;
                self.world.faults.push(moved(fault, at, chance));
            }
            // What followed the last fault may be part of the failure, and the round has to be over.
            let lasting = stored.iter().filter_map(|it| it.fault.duration()).max();
            let pause = end.since(last).max(lasting.unwrap_or_default().min(MAX_TIME_TO_STRETCH));
            at = at + pause + chance.between(Nanos::ZERO, pause);
        }
        self.world.fault_time = self.world.fault_time.max(at.since(WorldTime::ZERO));
    }

    /// Triggers keep their times, since they find their operations by themselves.
    fn wait_for_triggers(&mut self) {
        for trigger in &self.triggers {
            let at = trigger.at.since(WorldTime::ZERO);
            self.world.fault_time =
                self.world.fault_time.max(at.saturating_add(at.max(MIN_TRIGGER_WAIT)));
        }
    }

    fn last_time(&self) -> Nanos {
        let faults = self.world.faults.iter().map(|fault| fault.at.since(WorldTime::ZERO));
        faults.fold(self.world.fault_time, Nanos::max)
    }
}

/// A fault at another time. If it waits for a moment, it also counts to another number.
fn moved(fault: &ScheduledFault, at: WorldTime, chance: &mut Stream) -> ScheduledFault {
    let mut moved = ScheduledFault { at, ..fault.clone() };
    if let Some(trigger) = &mut moved.on {
        let most = u64::from(trigger.times) * u64::from(MAX_GAP_PERCENT) / 100;
        trigger.times = u32::try_from(1 + chance.below(most.max(1))).unwrap_or(u32::MAX);
    }
    moved
}

/// The count itself for the variant 1, and then one more, one less, two more, and so on.
fn nearby_count(count: u32, variant: u32) -> u32 {
    match variant.is_multiple_of(2) {
        true => count.saturating_add(variant / 2),
        false => count.saturating_sub(variant / 2).max(1),
    }
}

fn vary(gap: Nanos, chance: &mut Stream) -> Nanos {
    let percent = Within::new(MIN_GAP_PERCENT, MAX_GAP_PERCENT).draw(chance);
    Nanos::from_nanos(gap.as_nanos() * u64::from(percent) / 100)
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use super::*;
    use crate::Cluster;

    #[test]
    fn variants_are_valid_and_have_only_the_stored_faults_in_their_order() {
        let text = "[nodes]\ncount = 3\ncommand = 'server'";
        let cluster = Cluster::from_text(Path::new("cluster.toml"), text).unwrap();
        let faults =
            |plan: &Plan| Vec::from_iter(plan.world.faults.iter().map(|it| it.fault.clone()));
        for plan in (0..20).map(|seed| cluster.plan(Seed(seed))) {
            for number in 1..=16 {
                let variant = plan.variant(number);
                variant.check().unwrap();
                assert_eq!(variant, plan.variant(number));
                assert_eq!(variant.actions, plan.actions);
                assert_eq!(variant.start() == plan.variant(1).start(), number < VARIANTS_PER_START);
                let stored = faults(&plan);
                assert!(faults(&variant).chunks(stored.len().max(1)).all(|round| round == stored));
                assert!(variant.world.faults.is_sorted_by_key(|fault| fault.at));
            }
        }
    }
}
