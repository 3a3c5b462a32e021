//! Tells random bytes from the order of threads. Neither has a plain value under which a test should
//! pass, so each is drawn again while the other stays.

use quorate_run_core::plan::Choice;

use crate::experiments::Experiments;
use crate::reseeding;
use crate::variations::random;

/// A failure of three runs in four gets through these without a pass once in a hundred times.
pub(super) const MAX_ROUNDS: u64 = 16;
/// One of the two is the cause if it has made so many more runs pass than the other.
const CLEAR_LEAD: u32 = 3;
/// A race that is lost every other time survives so many other orders once in 32 times.
const ORDERS_THAT_FAIL: u64 = 5;

/// How many runs have passed with other seeds for each.
#[derive(Default)]
struct Passes {
    threads: u32,
    random: u32,
}

/// It gives up if no run has passed within `rounds_to_first_pass`.
pub(super) fn needed_choices(
    experiments: &mut Experiments,
    rounds_to_first_pass: u64,
) -> Vec<Choice> {
    let plan = experiments.plan();
    let threads = if plan.has_stalls() { Choice::Stalls } else { Choice::ThreadOrder };
    // In older plans one seed decides both.
    if plan.latest_conditions().random.is_none() {
        return Vec::from_iter(experiments.switches().has_rival().then_some(threads));
    }
    if needs_later_random_bytes(experiments) {
        return vec![Choice::Random];
    }
    match count_passes(experiments, rounds_to_first_pass) {
        Passes { threads: 0, random: 0 } => {
            let is_last_try = rounds_to_first_pass == MAX_ROUNDS;
            Vec::from_iter((is_last_try && passes_after_new_start(experiments)).then_some(threads))
        }
        Passes { random: 0, .. } => vec![threads],
        Passes { threads: 0, .. } => vec![Choice::Random],
        // Each thread of Go's runtime has its own random numbers, which also steer goroutines. So
        // both seeds matter there, and the question is whether the project's threads meet at all.
        _ if !experiments.switches().has_rival() => vec![Choice::Random],
        passes if passes.threads >= passes.random + CLEAR_LEAD => vec![threads],
        passes if passes.random >= passes.threads + CLEAR_LEAD => vec![Choice::Random],
        _ => vec![Choice::Random, threads],
    }
}

/// The likeliest cause in a test without threads, and one that takes no further start to confirm:
/// other bytes from time zero on let it pass, while no other order of threads does.
fn needs_later_random_bytes(experiments: &mut Experiments) -> bool {
    experiments.renew_budget();
    random::passing_seed_after_start(experiments).is_some()
        && (1..=ORDERS_THAT_FAIL).all(|seed| {
            experiments.fails(|plan| reseeding::from_time_zero(plan, seed)) == Some(true)
        })
}

fn passes_after_new_start(experiments: &mut Experiments) -> bool {
    experiments.renew_budget();
    reseeding::NEW_STARTS
        .map(|seed| experiments.fails(|plan| reseeding::from_start(plan, seed)))
        .any(|fails| fails == Some(false))
}

fn count_passes(experiments: &mut Experiments, rounds_to_first_pass: u64) -> Passes {
    experiments.renew_budget();
    let mut passes = Passes::default();
    for seed in 1..=MAX_ROUNDS {
        let with_other_order = experiments.fails(|plan| reseeding::from_time_zero(plan, seed));
        let with_other_bytes = experiments.fails(|plan| random::reseed(plan, seed));
        let Some((order_fails, bytes_fail)) = with_other_order.zip(with_other_bytes) else { break };
        passes.threads += u32::from(!order_fails);
        passes.random += u32::from(!bytes_fail);
        let is_in_vain = seed == rounds_to_first_pass && passes.threads + passes.random == 0;
        if is_in_vain || passes.threads.abs_diff(passes.random) >= CLEAR_LEAD {
            break;
        }
    }
    passes
}
