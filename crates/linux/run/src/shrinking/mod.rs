//! The smaller plans that the shrinker tries.
//!
//! A *candidate* is the best plan so far with one change. Its run is identical up to that change,
//! so it can begin at a checkpoint. Ending the faults earlier costs only a recovery, removing the
//! first fault nearly a whole run, and removing a client also a new start. That decides the order:
//!
//! 1. Pin each trigger to the request that it has found, and try the first few alone.
//! 2. Cut the end: stop the faults at the first wrong answer, and bisect for the last needed entry.
//! 3. Try the last few entries alone, soon after the start, so that all later runs are short.
//! 4. Remove stalls, faults and actions by delta debugging.
//! 5. Shorten the time before the first fault.
//! 6. Simplify the setup to one client, one key, and perfect clocks and networks.
//! 7. Shorten each fault.
//!
//! Real time decides which checkpoints exist, but never which candidates are tried, so the result
//! is the same on every machine. A candidate stops once it has passed the phase in which the
//! original failed, but one that fails runs to its real end. The reruns on the model of ext4 differ
//! only from the first power loss on, so they share a checkpoint before it.

pub mod attempts;
mod requests;
mod stalls;
mod times;

use quorate_engine::campaign::Shrinker;
use quorate_engine::campaign::subject::Shrink as _;
use quorate_engine::{Nanos, NodeConfig, WorldTime, minimize};
use quorate_linux::conditions::Conditions;
use quorate_linux::listing_order::ListingOrder;

use self::attempts::Attempts;
use crate::Plan;
use crate::failures::START_FAILED;
use crate::workloads::test_template::leave_out;

/// Makes the attempts that a front end has chosen, if the original plan fails again.
pub fn shrink(shrinker: &mut Shrinker<Plan>, reduce: fn(&mut Attempts<'_>)) {
    if let Some(attempts) = &mut Attempts::begin(shrinker) {
        reduce(attempts);
    }
}

/// Any change alters all that happens after it, and costs a run from there on. So the plan first
/// gets short, then loses its entries, and only then changes in what needs a new start.
pub(crate) fn reduce_all(attempts: &mut Attempts<'_>) {
    if attempts.outcome().faults.contains_key(START_FAILED)
        && attempts.attempt_with(keep_only_start)
    {
        return;
    }
    requests::reduce(attempts);
    times::cut_end(attempts);
    let after_first_cut = attempts.best().clone();
    times::keep_last_entries(attempts);
    stalls::reduce(attempts);
    remove_entries(attempts);
    stalls::remove_singly(attempts);
    // A single branch at the beginning is only the run's seed.
    if attempts.best().branches.iter().any(|it| it.at > WorldTime::ZERO) {
        attempts.remove_from(|plan| &mut plan.branches);
    }
    times::cut_lead(attempts);
    if *attempts.best() != after_first_cut {
        times::cut_end_again(attempts);
    }
    simplify_start(attempts);
    // The run has changed, and may no longer need an entry that only shifted the others.
    let best = attempts.best();
    if best.world.faults.len() + best.triggers.len() + best.actions.len() > 1 {
        remove_entries(attempts);
    }
    stalls::remove_singly(attempts);
    times::shorten_faults(attempts);
}

/// Services that cannot start usually need nothing of their plan, which one run shows.
fn keep_only_start(plan: &mut Plan) {
    plan.end_after(Nanos::ZERO);
    plan.change_conditions(|it| *it = Conditions::default());
    remove_noise(plan);
}

fn remove_entries(attempts: &mut Attempts<'_>) {
    attempts.attempt_with(|plan| plan.start_fault = None);
    remove_faults(attempts);
    attempts.remove_from(|plan| &mut plan.actions);
    attempts.remove_from(|plan| &mut plan.triggers);
    keep_only_triggers(attempts);
}

/// Other entries may seem to be needed only because they delay an operation until its trigger is armed.
fn keep_only_triggers(attempts: &mut Attempts<'_>) {
    let best = attempts.best();
    if !best.triggers.is_empty() && best.world.faults.len() + best.actions.len() > 0 {
        attempts.attempt_with(|plan| {
            plan.world.faults.clear();
            plan.actions.clear();
            plan.triggers.iter_mut().for_each(|it| it.at = WorldTime::ZERO);
        });
    }
}

pub(crate) fn remove_faults(attempts: &mut Attempts<'_>) {
    // Each candidate lacks the faults without an effect, so they seldom need a run of their own.
    minimize(&attempts.with_effective_faults().world.faults, |kept| {
        attempts.attempt_with(|plan| plan.world.faults = kept.to_vec())
    });
    let effective = attempts.with_effective_faults();
    if effective != *attempts.best() && !attempts.attempt(effective) {
        attempts.remove_from(Plan::faults_mut);
    }
}

/// Each of these attempts boots the cluster, so they make several changes at once.
fn simplify_start(attempts: &mut Attempts<'_>) {
    for path in attempts.best().clients.template.clone() {
        attempts.attempt_with(|plan| leave_out(&mut plan.clients.template, &path));
    }
    // Commands of the user's own may count on each other.
    if attempts.best().clients.has_history() {
        attempts.attempt_with(|plan| {
            plan.clients.running.truncate(1);
            simplify_workload(plan);
            remove_noise(plan);
        });
        let _ = (1..attempts.best().clients.running.len())
            .any(|count| attempts.attempt_with(|plan| plan.clients.running.truncate(count)));
    }
    attempts.attempt_with(simplify_workload);
    attempts.attempt_with(remove_noise);
    reset_conditions(attempts);
}

fn reset_conditions(attempts: &mut Attempts<'_>) {
    if attempts.best().has_condition(|it| !it.is_default())
        && !attempts.attempt_with(|plan| plan.change_conditions(|it| *it = Conditions::default()))
    {
        attempts.attempt_with(|plan| {
            plan.change_conditions(|it| it.listing_order = ListingOrder::Sorted)
        });
        attempts.attempt_with(|plan| plan.change_conditions(|it| it.file_tick = None));
        attempts.attempt_with(|plan| plan.change_conditions(|it| it.free_ports = None));
    }
}

fn simplify_workload(plan: &mut Plan) {
    let later = plan.branches.iter_mut().flat_map(|it| &mut it.parallel);
    later.chain([&mut plan.clients.parallel]).for_each(|count| *count = 1.min(*count));
    plan.clients.keys = 1;
}

/// Makes the clocks, the scheduler and the network perfect.
fn remove_noise(plan: &mut Plan) {
    for node in &mut plan.world.nodes {
        *node = NodeConfig { has_disk: node.has_disk, ..NodeConfig::default() };
    }
    let later = plan.branches.iter_mut().map(|it| (&mut it.scheduling, &mut it.network));
    for (scheduling, network) in
        later.chain([(&mut plan.threads.scheduling, &mut plan.world.network)])
    {
        scheduling.stall_ppm = 0;
        network.loss_ppm = 0;
        network.tail_ppm = 0;
        network.reorder_ppm = 0;
    }
}
