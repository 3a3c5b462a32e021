//! The smaller plans that the shrinker tries.

use std::collections::BTreeSet;
use std::sync::Arc;

use quorate_engine::campaign::{FailureKind, Schedule as _, Shrinker};
use quorate_engine::{Nanos, NodeConfig, WorldTime, minimize};
use quorate_linux::machine_settings::Stall;

use crate::Plan;
use crate::maelstrom::{UNAVAILABLE, Workload};
use crate::run_mode::RunMode;
use crate::simulation::simulate;
use crate::test_template::leave_out;

const MAX_FUNCTION_ATTEMPTS: u32 = 24;
/// The stalls that matter are mostly the last ones.
const LAST_STALLS: [usize; 6] = [1, 2, 4, 8, 16, 48];

/// Any change alters all that happens after it. So the end goes first, which also makes each
/// attempt cheaper.
pub(crate) fn shrink(shrinker: &mut Shrinker<Plan>) {
    if shrinker.best.test.is_some() {
        return crate::interleaving::shrink(shrinker);
    }
    // A correct system would be unavailable too, in a run that is short enough.
    if shrinker.failure.violation == UNAVAILABLE {
        return shrinker.remove_faults();
    }
    // A command or a final read may fail only because the cluster has not settled.
    let is_eventual = shrinker.best.maelstrom_workload().is_some_and(Workload::has_final_reads);
    if shrinker.failure.kind == FailureKind::History && !is_eventual {
        shrinker.attempt_with(|plan| plan.settle = Nanos::ZERO);
    }
    list_stalls(shrinker);
    cut_end(shrinker);
    keep_last_stalls(shrinker);
    shrinker.remove_faults();
    shrinker.remove_from(|plan| &mut plan.actions);
    shrinker.remove_from(|plan| &mut plan.stalls);
    shrinker.attempt_with(|plan| plan.stalls.iter_mut().for_each(|it| it.hands_over = false));
    shrinker.remove_from(|plan| &mut plan.branches);
    for _ in 0..2 {
        while shrinker.attempt_with(Plan::halve_lead) {}
        cut_end(shrinker);
        shrinker.remove_from(Plan::faults_mut);
    }
    // Commands of the user's own may count on each other.
    if shrinker.best.clients.has_history() {
        // Each attempt boots the cluster, and changes the whole run, whichever clients it leaves.
        let _ = (1..shrinker.best.clients.running.len())
            .any(|count| shrinker.attempt_with(|plan| plan.clients.running.truncate(count)));
    }
    for path in shrinker.best.clients.template.clone() {
        shrinker.attempt_with(|plan| leave_out(&mut plan.clients.template, &path));
    }
    shrinker.simplify(&[
        |plan| {
            let later = plan.branches.iter_mut().flat_map(|it| &mut it.parallel);
            later.chain([&mut plan.clients.parallel]).for_each(|count| *count = 1.min(*count));
        },
        |plan| {
            let perfect =
                |it: &NodeConfig| NodeConfig { has_disk: it.has_disk, ..NodeConfig::default() };
            plan.world.nodes.iter_mut().for_each(|it| *it = perfect(it));
        },
        |plan| {
            let later = plan.branches.iter_mut().map(|it| &mut it.scheduling);
            later.chain([&mut plan.scheduling]).for_each(|it| it.stall_ppm = 0);
        },
        |plan| {
            for network in
                plan.branches.iter_mut().map(|it| &mut it.network).chain([&mut plan.world.network])
            {
                (network.loss_ppm, network.tail_ppm, network.reorder_ppm) = (0, 0, 0);
            }
        },
        |plan| plan.clients.keys = 1,
    ]);
    shrinker.remove_from(|plan| &mut plan.stalls);
    shrinker.shorten_faults();
}

/// Replaces what a run decides by what it has decided: its stalls, and the end of its faults.
fn list_stalls(shrinker: &mut Shrinker<Plan>) {
    let plan = &shrinker.best;
    let is_drawn = plan.preemption.is_some()
        || plan.branches.iter().any(|it| it.preemption.is_some() || it.steps.is_some());
    let mode = RunMode::FromCheckpoint { common: None };
    let Some(Ok(run)) = is_drawn.then(|| simulate(&Arc::new(plan.clone()), mode)) else {
        return;
    };
    shrinker.attempt_with(|plan| {
        plan.preemption = None;
        plan.branches.iter_mut().for_each(|it| (it.preemption, it.steps) = (None, None));
        plan.stalls = run.stalls();
        plan.end_after(run.fault_time.min(plan.world.fault_time));
    });
}

fn keep_last_stalls(shrinker: &mut Shrinker<Plan>) {
    if shrinker.attempt_with(|plan| plan.stalls.clear()) {
        return;
    }
    // The stalls in one function mostly matter together, or not at all.
    let function = |stall: &Stall| stall.function.as_ref().unwrap_or(&stall.place).clone();
    let functions = Vec::from_iter(BTreeSet::from_iter(shrinker.best.stalls.iter().map(function)));
    let mut attempts = 0..MAX_FUNCTION_ATTEMPTS;
    minimize(&functions, |kept| {
        attempts.next().is_some()
            && shrinker.attempt_with(|plan| plan.stalls.retain(|it| kept.contains(&function(it))))
    });
    let longest = shrinker.best.stalls.iter().map(|stall| stall.lasts).max().unwrap_or_default();
    for count in LAST_STALLS {
        let Some(first @ 1..) = shrinker.best.stalls.len().checked_sub(count) else { return };
        // Without the earlier stalls the threads meet at other times, for which longer ones wait.
        for min in [Nanos::ZERO, longest] {
            let is_enough = shrinker.attempt_with(|plan| {
                plan.stalls.drain(..first);
                plan.stalls.iter_mut().for_each(|stall| stall.lasts = stall.lasts.max(min));
                plan.world.fault_time = plan.world.fault_time.saturating_add(min * count as u64);
            });
            if is_enough {
                return;
            }
        }
    }
}

/// Ends the faults as early as the failure allows.
fn cut_end(shrinker: &mut Shrinker<Plan>) {
    let (mut too_short, mut enough) = (0_u64, shrinker.best.world.fault_time.as_millis());
    for _ in 0..4 {
        let middle = too_short.midpoint(enough).max(1);
        match shrinker.attempt_with(|plan| plan.end_after(Nanos::from_millis(middle))) {
            true => enough = middle,
            false => too_short = middle,
        }
    }
}

impl Plan {
    /// Leaves out half of the time before the first fault, if that is worth a run.
    fn halve_lead(&mut self) {
        let times = (self.world.faults.iter_mut().map(|fault| &mut fault.at))
            .chain(self.actions.iter_mut().map(|it| &mut it.at))
            .chain(self.stalls.iter_mut().map(|it| &mut it.from));
        let times: Vec<&mut WorldTime> = times.collect();
        let cut = times.iter().map(|at| at.as_nanos() / 2).min().unwrap_or(0);
        if cut > self.world.fault_time.as_nanos() / 10 {
            let times = times.into_iter().chain(self.branches.iter_mut().map(|it| &mut it.at));
            times.for_each(|at| *at = WorldTime::from_nanos(at.as_nanos().saturating_sub(cut)));
            self.world.fault_time = self.world.fault_time.saturating_sub(Nanos::from_nanos(cut));
        }
    }
}
