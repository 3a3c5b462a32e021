//! The random bytes that programs get, from which runtimes also seed their hash tables.

use quorate_linux::conditions::{Conditions, RandomSeeds};
use quorate_run_core::plan::{Choice, Plan};

use super::{Draw, Variation};
use crate::experiments::Experiments;
use crate::test_plan::leaves_out;

/// So many other seeds are tried in search of one that passes.
const MAX_SEEDS: u64 = 16;
/// A failure of every other run survives so many other seeds once in 64 times.
const SEEDS_AFTER_START: u64 = 6;

type SeedOfUse = fn(&mut RandomSeeds) -> &mut u32;

const USES: [(SeedOfUse, &str); 3] = [
    (|it| &mut it.numbers, "random numbers"),
    (|it| &mut it.hash_keys, "the order of a hash table"),
    // Go has one generator for all three, so no experiment tells them apart.
    (|it| &mut it.auxiliary, "the runtime's seed (in Go: map order, select and math/rand)"),
];

pub(super) struct Random;

impl Variation for Random {
    fn choice(&self) -> Choice {
        Choice::Random
    }

    fn draw(&self, plan: &mut Plan, draw: &mut Draw<'_>) {
        let seed = draw.chance.next_u64() as u32;
        plan.latest_conditions_mut().random =
            Some(RandomSeeds { auxiliary: seed, hash_keys: seed, numbers: seed });
    }

    fn reset(&self, plan: &mut Plan) {
        plan.change_conditions(|it| it.random = Some(RandomSeeds::default()));
    }

    fn has_plain_value(&self) -> bool {
        false
    }

    fn explain(&self, experiments: &mut Experiments) -> String {
        if let Some(what) = deciding_use_after_start(experiments) {
            return format!("depends on {what}, drawn while the tests run");
        }
        let Some((seed_of, what)) = deciding_use(experiments) else {
            return "depends on random bytes".to_owned();
        };
        match matters_after_start(experiments, seed_of) {
            Some(true) => format!("depends on {what}, drawn while the tests run"),
            Some(false) => format!("depends on {what}, drawn as the program starts"),
            None => format!("depends on {what}"),
        }
    }
}

/// By how much the seeds from time zero on have to move for the test to pass. It is only looked for
/// where a start is costly, since these runs need none.
pub(crate) fn passing_seed_after_start(experiments: &mut Experiments) -> Option<u64> {
    // A branch that is added changes the order of threads too.
    if !experiments.has_costly_start() || !experiments.fails(Plan::branch_at_zero)? {
        return None;
    }
    (1..=SEEDS_AFTER_START).find(|by| {
        let reseed = |plan: &mut Plan| {
            plan.branch_at_zero();
            reseed_branches(plan, *by);
        };
        experiments.fails(reseed) == Some(false)
    })
}

fn deciding_use_after_start(experiments: &mut Experiments) -> Option<&'static str> {
    let passing = passing_seed_after_start(experiments)?;
    let deciding = USES.into_iter().find(|(seed_of, _)| {
        experiments.fails(|plan| shift_after_start(plan, *seed_of, passing)) == Some(false)
    });
    deciding.map(|(_, what)| what)
}

fn shift_after_start(plan: &mut Plan, seed_of: SeedOfUse, by: u64) {
    plan.branch_at_zero();
    plan.branches.iter_mut().for_each(|it| shift(&mut it.conditions, seed_of, by));
}

/// The use for which another seed alone lets the test pass.
fn deciding_use(experiments: &mut Experiments) -> Option<(SeedOfUse, &'static str)> {
    let passing =
        (1..=MAX_SEEDS).find(|by| experiments.fails(|it| reseed(it, *by)) == Some(false))?;
    USES.into_iter().find(|(seed_of, _)| {
        experiments.fails(|plan| plan.change_conditions(|it| shift(it, *seed_of, passing)))
            == Some(false)
    })
}

/// `None` if the program ends before the plan's time zero, and so has no start to speak of.
fn matters_after_start(experiments: &mut Experiments, seed_of: SeedOfUse) -> Option<bool> {
    for by in 1..=SEEDS_AFTER_START {
        let outcome = experiments.run(|plan| shift_after_start(plan, seed_of, by))?;
        if outcome.inherited.events == 0 {
            return None;
        } else if !experiments.is_same_failure(&outcome) {
            // A branch that was added has also changed the order of threads.
            return experiments.fails(Plan::branch_at_zero)?.then_some(true);
        }
    }
    Some(false)
}

/// Gives the whole run other random bytes.
pub(crate) fn reseed(plan: &mut Plan, by: u64) {
    reseed_start(plan, by);
    reseed_branches(plan, by);
}

/// With 0 the start stays as it is.
pub(crate) fn reseed_start(plan: &mut Plan, by: u64) {
    if !leaves_out(plan, Choice::Random) {
        shift_all(&mut plan.conditions, by);
    }
}

pub(crate) fn reseed_branches(plan: &mut Plan, by: u64) {
    if !leaves_out(plan, Choice::Random) {
        plan.branches.iter_mut().for_each(|it| shift_all(&mut it.conditions, by));
    }
}

fn shift_all(conditions: &mut Conditions, by: u64) {
    USES.into_iter().for_each(|(seed_of, _)| shift(conditions, seed_of, by));
}

/// Seeds are hashed, so the next one is as good as any.
fn shift(conditions: &mut Conditions, seed_of: SeedOfUse, by: u64) {
    if let Some(seed) = conditions.random.as_mut().map(seed_of) {
        *seed = seed.wrapping_add(by as u32);
    }
}
