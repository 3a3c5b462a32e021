//! Draws another future for a moment of a run.

use quorate_engine::campaign::{FeatureKind, Fork};
use quorate_engine::{Nanos, NoiseSeed, ScheduledFault, Seed, Stream, WorldTime};

use super::Cluster;
use crate::maelstrom::Workload;
use crate::plan::{Branch, Plan};

/// A failure has to be replayed from the start.
const MAX_LIFE_STEPS: u64 = 1_500_000;
const MAX_LIFE: Nanos = Nanos::from_secs(30 * 24 * 3600);
const LONGEST_IDLE: Nanos = Nanos::from_secs(4 * 24 * 3600);
/// Busy clients use their steps up long before this time.
const LONGEST_BUSY: Nanos = Nanos::from_secs(600);
const BUSY_THINK: Nanos = Nanos::from_micros(100);
const MAX_REPEATED_FAULTS: u64 = 3;
/// As a part of 2^64. Its multiples fill an interval evenly.
const GOLDEN_RATIO: u64 = 0x9e37_79b9_7f4a_7c15;

impl Cluster {
    /// The parent's plan until the fork, and then a future from the plan of `seed`.
    pub(crate) fn fork_plan(&self, parent: &Plan, fork: &Fork, seed: Seed) -> Option<Plan> {
        if fork.moment.at > MAX_LIFE * 2 {
            return None;
        }
        let (mut future, at) = (self.plan(seed), WorldTime::ZERO + fork.moment.at);
        let chance = &mut Stream::new(NoiseSeed(seed.0), "cluster/fork", 0, 0);
        let mut plan = parent.clone();
        plan.end_after(fork.moment.at);
        let mut branch = Branch::of(&future, at);
        let last_start = plan.branches.iter().rfind(|it| it.command.is_some());
        if fork.kind == FeatureKind::Start || last_start.is_some_and(|it| it.steps.is_some()) {
            branch.command = self.own_client(future.clients.think, &future);
        }
        let may_go_on = fork.moment.step < MAX_LIFE_STEPS && fork.moment.at < MAX_LIFE;
        match fork.kind {
            FeatureKind::Start if !self.starts_alike(parent, &future) => return None,
            // Clients that draw their own operations may keep the pauses of their start.
            FeatureKind::Start => {
                future.clients.floor = future.clients.floor.min(parent.clients.floor)
            }
            _ if fork.life.is_some() && may_go_on => {
                self.lengthen(&mut future, &mut branch, fork, chance)
            }
            _ => self.shorten(&mut future, &plan, fork, chance),
        }
        // Heartbeats make settling cost as much as the rest of a run, so only some forks do it.
        // But a command or a final read may fail only because the cluster has not settled.
        let is_eventual = future.maelstrom_workload().is_some_and(Workload::has_final_reads);
        if future.clients.has_history()
            && future.check.is_none()
            && !is_eventual
            && chance.below(if fork.kind == FeatureKind::Start { 2 } else { 4 }) != 0
        {
            future.settle = Nanos::ZERO;
        }
        // A command of the user's may not be meant to run more often than the file says.
        for mut action in future.actions {
            let count = plan.actions.iter().filter(|it| it.name == action.name).count();
            if self
                .file
                .actions
                .get(&action.name)
                .is_none_or(|spec| count < spec.count.most as usize)
            {
                action.at = at + action.at.since(WorldTime::ZERO);
                plan.actions.push(action);
            }
        }
        let later = |fault: ScheduledFault| ScheduledFault {
            at: at + fault.at.since(WorldTime::ZERO),
            ..fault
        };
        plan.world.faults.extend(future.world.faults.into_iter().map(later));
        plan.world.fault_time = fork.moment.at + future.world.fault_time;
        plan.branches.push(branch);
        (plan.seed, plan.settle, plan.clients.floor) = (seed, future.settle, future.clients.floor);
        Some(plan)
    }

    /// Whether two plans differ in nothing at their start that the file asks to vary.
    fn starts_alike(&self, one: &Plan, other: &Plan) -> bool {
        let [one, other] = [one, other].map(|it| {
            let seed = self.text.contains("{seed}").then_some(it.workload_seed);
            (&it.variables, &it.clients.template, it.clients.parallel, it.machines.processors, seed)
        });
        one == other
    }

    /// Makes a future without faults, in which the clients are busy or idle.
    fn lengthen(&self, future: &mut Plan, branch: &mut Branch, fork: &Fork, chance: &mut Stream) {
        future.end_after(Nanos::ZERO);
        (future.clients.floor, branch.steps) = (0, fork.life);
        if fork.kind == FeatureKind::Work {
            (future.world.fault_time, branch.think) = (LONGEST_BUSY, BUSY_THINK);
            branch.command = self.own_client(BUSY_THINK, future);
            branch.preemption.take_if(|_| chance.below(2) == 0);
            // Only changes add to a system's state.
            let is_change = |kind: &&String| !["read", "get"].contains(&kind.as_str());
            let changes = future.clients.operations.iter().filter(is_change);
            branch.operations.extend(changes.clone().chain(changes).cloned());
        } else {
            let seconds = (LONGEST_IDLE.as_millis() / 1000) >> chance.below(10);
            future.world.fault_time = Nanos::from_secs(seconds);
            (branch.think, branch.preemption) = (Nanos::from_secs(seconds / 8), None);
        }
    }

    /// Makes a future short, with its first fault near its beginning: a rare state is soon over.
    fn shorten(&self, future: &mut Plan, past: &Plan, fork: &Fork, chance: &mut Stream) {
        let (unit, whole) = (self.file.time_unit, future.world.fault_time);
        // Random times would leave gaps between the forks of a moment, and try others twice.
        let part = fork
            .attempt
            .wrapping_add(fork.moment.step << fork.kind as u8)
            .wrapping_mul(GOLDEN_RATIO);
        let spread = (u128::from(part) * u128::from((unit * 4).as_nanos())) >> 64;
        let shift = if chance.below(5) == 0 { chance.below(16) } else { 0 };
        let begin = WorldTime::from_nanos(spread as u64 >> shift);
        let length =
            Nanos::from_nanos(whole.as_nanos() >> (1 + chance.below(4))).max(whole.min(unit * 4));
        let faults = &mut future.world.faults;
        if chance.below(3) == 0 && !past.world.faults.is_empty() {
            // What has led to this state may lead on from it.
            let count = 1 + chance.below(MAX_REPEATED_FAULTS) as usize;
            let last = &past.world.faults[past.world.faults.len().saturating_sub(count)..];
            let mut at = begin;
            faults.clear();
            for fault in last.iter().cycle().take(count + 2) {
                faults.push(ScheduledFault { at, ..fault.clone() });
                at = at + chance.between(Nanos::ZERO, unit * 4);
            }
        } else if !faults.is_empty() {
            faults.drain(..chance.below(faults.len() as u64 / 2 + 1) as usize);
            let first = faults[0].at;
            faults.iter_mut().for_each(|fault| fault.at = begin + fault.at.since(first));
        }
        future.end_after(length);
        // One fault may last through all of such a future. The blind runs show if clients starve.
        future.clients.floor = 0;
    }

    /// The command with which the built-in client starts again, since it draws its own operations.
    fn own_client(&self, think: Nanos, future: &Plan) -> Option<String> {
        let seed = future.workload_seed.0.to_string();
        self.file.clients.built_in_command(think).map(|command| command.replace("{seed}", &seed))
    }
}
