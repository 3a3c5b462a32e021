//! Draws stalls at the places that a plan names, within a budget of time.

use std::collections::BTreeMap;

use quorate_coverage::FeatureKind;
use quorate_world::{Nanos, NodeId, NoiseSeed, Stream, WorldTime};

use super::conflicts::Conflicts;
use super::verdict::Verdict;
use crate::kernel::features::name_of;
use crate::kernel::world::World;
use crate::machine_settings::{Preemption, Stall, StallRule};
use crate::places::{Hit, PlaceId};

#[derive(Clone, Debug)]
pub(super) struct Rules {
    /// Those that may still strike, each with the number of its hits so far.
    open: BTreeMap<PlaceId, (StallRule, u32)>,
    began: WorldTime,
    chance: Stream,
    budget: Budget,
    conflicts: Conflicts,
}

/// A leaky bucket for the time in which any thread is stalled. It keeps ordinary timeouts from firing.
#[derive(Clone, Copy, Debug)]
struct Budget {
    size: Nanos,
    /// The time in which all of it comes back.
    period: Nanos,
    used: Nanos,
    counted_until: WorldTime,
    is_in_use: bool,
}

impl Rules {
    /// A branch goes on with the budget that the `earlier` rules have left.
    pub(super) fn new(
        settings: &Preemption,
        seed: NoiseSeed,
        now: WorldTime,
        earlier: Option<&Rules>,
    ) -> Option<Rules> {
        let entry = |rule: &StallRule| {
            (PlaceId::of(&rule.program, rule.offset, rule.call.as_deref()), (rule.clone(), 0))
        };
        let unused = Budget {
            size: settings.longest,
            period: settings.epoch,
            used: Nanos::ZERO,
            counted_until: now,
            is_in_use: false,
        };
        let budget = earlier.map_or(unused, |it| it.budget);
        Some(Rules {
            open: settings.rules.as_ref()?.iter().map(entry).collect(),
            began: now,
            chance: Stream::new(seed, "stalls", 0, 0),
            budget: Budget { size: unused.size, period: unused.period, ..budget },
            conflicts: Conflicts::default(),
        })
    }

    pub(super) fn open(&self) -> impl Iterator<Item = &StallRule> {
        self.open.values().map(|(rule, _)| rule)
    }

    pub(super) fn advance(&mut self, now: WorldTime, has_stalled_thread: bool) {
        let budget = &mut self.budget;
        let passed = now.since(budget.counted_until);
        if budget.is_in_use {
            budget.used = budget.used.saturating_add(passed);
        } else {
            let ratio = budget.period.as_nanos() / budget.size.as_nanos().max(1);
            budget.used =
                budget.used.saturating_sub(Nanos::from_nanos(passed.as_nanos() / ratio.max(1)));
        }
        budget.counted_until = now;
        budget.is_in_use = has_stalled_thread;
    }

    pub(super) fn judge(&mut self, world: &mut World, node: NodeId, hit: &Hit) -> Verdict {
        let id = hit.place.id();
        let Some((rule, count)) = self.open.get_mut(&id) else { return Verdict::Unwanted };
        let skips = *count;
        *count += 1;
        if skips >= rule.skips.saturating_add(rule.hits) {
            self.open.remove(&id);
            return Verdict::Unwanted;
        }
        // As in RFF (Wolff and others, 2024), a new order of two accesses is worth further runs.
        if let Some(earlier) = self.conflicts.note(hit) {
            world.note_feature(FeatureKind::Code, name_of((earlier.id(), id)), 0);
        }
        let longest = rule.longest.min(self.budget.size.saturating_sub(self.budget.used));
        let micros = longest.as_nanos() / 1000;
        if skips < rule.skips || micros == 0 || self.chance.below(rule.one_in.get().into()) != 0 {
            return Verdict::Pass;
        }
        self.budget.is_in_use = true;
        Verdict::Stall(Stall {
            from: self.began,
            node,
            program: rule.program.clone(),
            offset: rule.offset,
            call: rule.call.clone(),
            before: true,
            skips,
            lasts: Nanos::from_micros(micros - self.chance.below(micros.div_ceil(2))),
            yields: rule.yields,
            hands_over: rule.hands_over,
            place: String::new(),
            function: None,
        })
    }
}
