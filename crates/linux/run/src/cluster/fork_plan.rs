//! The mutations of the search: draws how a run goes on from a branch point.
//!
//! A fork repeats its parent's plan up to the branch point. What follows, its *future*, begins as
//! the ordinary plan of the fork's own seed, and is then changed in one of three ways:
//!
//! - An unguided run keeps it whole.
//! - A soak run has no faults, and keeps the clients busy or idle for long.
//! - Any other guided run has its first fault soon after the branch point, and may be short.
//!
//! The first fork of a point lasts as long as an ordinary run. A large program has more branch
//! points than runs, so most get only one fork, and a short future would save little beside the
//! recovery. Later forks are shorter, so that the same steps pay for more tries. Busy clients make
//! more changes than usual, since only changes add to a system's state.
//!
//! A run that interrupts a start has no other fault, its clients work only briefly, and no run
//! goes on from it: a start is costly, and its damage shows at once. Its trigger counts from the
//! first instruction, since shrinking and new builds change the times of a start, but seldom its
//! order. It begins at the latest checkpoint that lacks its point, so a database that starts first
//! starts only once.
//!
//! The engine's `campaign/search/mod.rs` has the whole design. The numbers here were chosen by
//! judgement, and none was measured by itself. The order of the draws is part of every stored
//! campaign, which saves only seeds and branch points.

use quorate_engine::campaign::{FeatureKind, Fork};
use quorate_engine::{Nanos, NoiseSeed, ScheduledFault, Seed, Stream, WorldTime};

use super::Cluster;
use crate::plan::{Branch, FaultTrigger, Plan};

/// No soak run begins after this many steps of a run, or at this age, since a failure has to be
/// replayed from the start. The search limits the steps that each soak run adds.
const MAX_STEPS_BEFORE_SOAK: u64 = 1_500_000;
const MAX_AGE_BEFORE_SOAK: Nanos = Nanos::from_secs(30 * 24 * 3600);

/// An idle soak run lasts this long, halved up to `MAX_IDLE_HALVINGS` times: at least 11 minutes.
/// A program's timers may be of any size, so each power of two is equally likely.
const MAX_IDLE_TIME: Nanos = Nanos::from_secs(4 * 24 * 3600);
const MAX_IDLE_HALVINGS: u64 = 9;
/// An idle client pauses for up to one in this many parts of that time, so a few operations show
/// whether the system still works.
const IDLE_THINK_DIVISOR: u64 = 8;
/// Busy clients use their steps up long before this time.
const MAX_BUSY_TIME: Nanos = Nanos::from_secs(600);
const BUSY_THINK: Nanos = Nanos::from_micros(100);

/// A rare state is soon over, so the first fault of a guided run comes within this many
/// `time_unit`s. Repeated faults are at most as far apart.
const FAULT_WINDOW_UNITS: u64 = 4;
/// Some states last for only microseconds. So in one of this many guided runs, the delay of the
/// first fault is halved up to `MAX_DELAY_HALVINGS` times.
const EARLY_FAULT_ONE_IN: u64 = 5;
const MAX_DELAY_HALVINGS: u64 = 15;
/// A short future is an ordinary one, halved at least once and at most this often.
const MAX_LENGTH_HALVINGS: u64 = 4;
/// One guided run in this many repeats up to `MAX_REPEATED_FAULTS` of its parent's last faults.
const REPEAT_ONE_IN: u64 = 3;
const MAX_REPEATED_FAULTS: u64 = 3;
/// The fractional part of the golden ratio, times 2^64. Its multiples fill an interval evenly.
pub const GOLDEN_RATIO: u64 = 0x9e37_79b9_7f4a_7c15;

impl Cluster {
    /// The parent's plan up to the branch point, and then a future from the plan of `seed`. `None`
    /// if an unguided run of this seed needs another start than the parent's.
    pub(crate) fn fork_plan(&self, parent: &Plan, fork: &Fork, seed: Seed) -> Option<Plan> {
        let point = fork.moment;
        // Soak runs end far earlier. The limit keeps the sums of times below from overflowing.
        if point.at > MAX_AGE_BEFORE_SOAK * 2 {
            return None;
        }
        let chance = &mut Stream::new(NoiseSeed(seed.0), "cluster/fork", 0, 0);
        let mut past = parent.clone();
        past.end_after(point.at);
        let mut future = self.plan(seed);
        let mut branch = Branch::of(&future, WorldTime::ZERO + point.at);

        // A busy soak run has left the built-in client without pauses, and a shared start has left
        // it with the parent's seed.
        let last_client_start = past.branches.iter().rfind(|branch| branch.command.is_some());
        let follows_busy_soak = last_client_start.is_some_and(|branch| branch.steps.is_some());
        if fork.kind == FeatureKind::Start || follows_busy_soak {
            branch.command = self.own_client(future.clients.think, &future);
        }

        let may_soak = point.step < MAX_STEPS_BEFORE_SOAK && point.at < MAX_AGE_BEFORE_SOAK;
        if fork.kind == FeatureKind::Start {
            if !self.may_share_start(parent, &future, fork) {
                return None;
            }
            // A start can take half of a run, so it serves for any number of drivers.
            branch.parallel = Some(future.clients.parallel).filter(|count| *count > 0);
            // Clients that draw their own operations may keep the pauses of their start.
            future.clients.floor = future.clients.floor.min(parent.clients.floor);
        } else if fork.soak_steps().is_some() && may_soak {
            self.soak(&mut future, &mut branch, fork, chance);
        } else {
            self.aim_at_point(&mut future, &past, fork, chance);
        }
        self.draw_settling_of_fork(&mut future);
        Some(self.splice(past, branch, future))
    }

    /// Appends a future, whose times begin at zero, to a plan that ends where `branch` begins.
    fn splice(&self, mut plan: Plan, branch: Branch, future: Plan) -> Plan {
        let shifted = |time: WorldTime| branch.at + time.since(WorldTime::ZERO);
        for mut action in future.actions {
            // A command of the user's may not be meant to run more often than the file says.
            let count = plan.actions.iter().filter(|it| it.name == action.name).count();
            let spec = self.description.actions.get(&action.name);
            if spec.is_none_or(|spec| count < spec.count.most as usize) {
                action.at = shifted(action.at);
                plan.actions.push(action);
            }
        }
        for fault in future.world.faults {
            plan.world.faults.push(ScheduledFault { at: shifted(fault.at), ..fault });
        }
        for trigger in future.triggers {
            plan.triggers.push(FaultTrigger { at: shifted(trigger.at), ..trigger });
        }
        plan.world.fault_time = branch.at.since(WorldTime::ZERO) + future.world.fault_time;
        plan.origin.seed = branch.seed;
        plan.settling.time = future.settling.time;
        plan.settling.may_be_skipped = future.settling.may_be_skipped;
        plan.clients.floor = future.clients.floor;
        plan.branches.push(branch);
        plan
    }

    /// Whether an unguided run can begin at the start of `parent`.
    ///
    /// The search asks for that when it cannot afford another start, so the run does without its own
    /// variables and processors. Only the first runs insist on them: they are planned before the
    /// steps of any start are known.
    fn may_share_start(&self, parent: &Plan, own: &Plan, fork: &Fork) -> bool {
        let is_cost_known = fork.moment.step > 0;
        let varies_alike = parent.workload.variables == own.workload.variables
            && parent.machines.processors == own.machines.processors;
        let uses_seed = self.text.contains("{seed}");
        (is_cost_known || varies_alike)
            && parent.clients.template == own.clients.template
            && (!uses_seed || parent.workload.seed == own.workload.seed)
    }

    /// Makes a future without faults, in which the clients are busy or idle. It is for bugs that
    /// need much data or much time, such as a log that rotates or a lease that runs out.
    fn soak(&self, future: &mut Plan, branch: &mut Branch, fork: &Fork, chance: &mut Stream) {
        future.end_after(Nanos::ZERO);
        future.clients.floor = 0;
        branch.steps = fork.soak_steps();
        if fork.kind == FeatureKind::Work {
            future.world.fault_time = MAX_BUSY_TIME;
            branch.think = BUSY_THINK;
            branch.command = self.own_client(BUSY_THINK, future);
            // Stalls find races under load, but leave fewer steps for work. Half of the runs drop them.
            branch.preemption.take_if(|_| chance.below(2) == 0);
            // Only changes add to a system's state, so they become three times as likely.
            let is_change = |kind: &&String| !["read", "get"].contains(&kind.as_str());
            let changes = future.clients.operations.iter().filter(is_change);
            branch.operations.extend(changes.clone().chain(changes).cloned());
        } else {
            let seconds = (MAX_IDLE_TIME.as_millis() / 1000) >> chance.below(MAX_IDLE_HALVINGS + 1);
            future.world.fault_time = Nanos::from_secs(seconds);
            branch.think = Nanos::from_secs(seconds / IDLE_THINK_DIVISOR);
            branch.preemption = None;
        }
    }

    /// Moves a future's first fault near its beginning, since a rare state is soon over.
    ///
    /// What comes long after it is no different from an unguided run, so a point that is tried again
    /// and again gets short futures. But a large program has more points than runs, and its recovery
    /// costs more than a short future. So the first fork of a point keeps its length.
    fn aim_at_point(&self, future: &mut Plan, past: &Plan, fork: &Fork, chance: &mut Stream) {
        let window = self.description.time_unit * FAULT_WINDOW_UNITS;
        let first_at = time_of_first_fault(fork, window, chance);
        let whole = future.world.fault_time;
        let halved = Nanos::from_nanos(whole.as_nanos() >> (1 + chance.below(MAX_LENGTH_HALVINGS)));
        // The future has to last until its first fault.
        let length = if fork.is_first { whole } else { halved.max(whole.min(window)) };
        let faults = &mut future.world.faults;
        if chance.below(REPEAT_ONE_IN) == 0 && !past.world.faults.is_empty() {
            let repeated = repeat_last_faults(&past.world.faults, first_at, window, chance);
            let end = repeated.last().map_or(first_at, |last| last.at) + window;
            faults.splice(..faults.partition_point(|fault| fault.at < end), repeated);
        } else if !faults.is_empty() {
            // Any fault of the first half may come first, and those before it move to the end. All
            // keep their distances.
            let skipped = chance.below(faults.len() as u64 / 2 + 1) as usize;
            faults[..skipped].iter_mut().for_each(|fault| fault.at = fault.at + whole);
            faults.sort_by_key(|fault| fault.at);
            let drawn_at = faults[0].at;
            for fault in faults {
                fault.at = first_at + fault.at.since(drawn_at);
            }
        }
        future.end_after(length);
        // One fault may last through all of such a future. The unguided runs show if clients starve.
        future.clients.floor = 0;
    }

    /// The command with which the built-in client starts again, since it draws its own operations.
    fn own_client(&self, think: Nanos, future: &Plan) -> Option<String> {
        let seed = future.workload.seed.0.to_string();
        self.description
            .clients
            .built_in_command(think)
            .map(|command| command.replace("{seed}", &seed))
    }
}

/// A time within `window` of the branch point.
///
/// Random times would leave gaps between the forks of one branch point, and try other times twice.
/// So its forks take consecutive multiples of the golden ratio, each of which falls into one of the
/// widest gaps so far. The point's step and kind say where in that sequence its forks begin.
fn time_of_first_fault(fork: &Fork, window: Nanos, chance: &mut Stream) -> WorldTime {
    let position = fork.attempt.wrapping_add(fork.moment.step << fork.kind as u8);
    let fraction = position.wrapping_mul(GOLDEN_RATIO);
    let delay = ((u128::from(fraction) * u128::from(window.as_nanos())) >> u64::BITS) as u64;
    let is_early = chance.below(EARLY_FAULT_ONE_IN) == 0;
    let halvings = if is_early { chance.below(MAX_DELAY_HALVINGS + 1) } else { 0 };
    WorldTime::from_nanos(delay >> halvings)
}

/// What has led to a rare state may lead on from it, as a second crash does during the recovery from
/// the first. So the last faults of the past come again in a cycle, which goes on for two more.
fn repeat_last_faults(
    past: &[ScheduledFault],
    first_at: WorldTime,
    max_gap: Nanos,
    chance: &mut Stream,
) -> Vec<ScheduledFault> {
    let count = 1 + chance.below(MAX_REPEATED_FAULTS) as usize;
    let last = &past[past.len().saturating_sub(count)..];
    let mut repeated = Vec::new();
    let mut at = first_at;
    for fault in last.iter().cycle().take(count + 2) {
        repeated.push(ScheduledFault { at, ..fault.clone() });
        at = at + chance.between(Nanos::ZERO, max_gap);
    }
    repeated
}
