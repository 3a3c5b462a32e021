//! Measures a test's profile, and draws its plans from that.

use quorate_engine::{Nanos, NoiseSeed, Seed, Stream, WorldTime};
use quorate_linux::places::LogRequest;

use super::computing_threads;
use super::profile::Profile;
use super::strategies::{draw_preemption, draw_scattered, draw_scheduling};
use crate::plan::{Branch, Plan};
use crate::simulation::drop_checkpoints;

/// Other orders reach other code, so a profile has several runs, unless their logs have this many
/// entries. Those take some tenths of a second.
const MAX_PROFILE_RUNS: u64 = 6;
const ENOUGH_ENTRIES: usize = 6_000;
/// Of a short test's forks, one in this many keeps its parent's beginning. A whole run costs less
/// than the checkpoint there.
const LATE_FORK_ONE_IN: u64 = 4;

/// The runs have fixed seeds. So the profile depends only on the plan, and not on a campaign's seeds
/// or jobs, or on whether it was resumed. If the plan cannot be run, the campaign's runs will say why.
pub(crate) fn measure(plan: &Plan) -> Profile {
    let mut profile = Profile::default();
    profile.test_control.clone_from(&plan.tests);
    let mut start = draw(plan.clone(), &profile);
    let mut entries = 0;
    for seed in (0..MAX_PROFILE_RUNS).map(Seed) {
        let mut plan = fork(&start, Nanos::ZERO, seed, &profile);
        plan.branches[0].preemption = Some(draw_scattered(&profile, &mut stream_of(seed)));
        let run = if seed == Seed(0) {
            let found = computing_threads::find(plan.with_log(LogRequest::default()));
            found.map(|(kinds, run)| {
                start.threads.computing = kinds;
                run
            })
        } else {
            plan.run_with_log(LogRequest::default())
        };
        let Some(run) = run else { break };
        if seed == Seed(0) {
            profile.test_control.fit_to(&run.tests);
            if profile.test_control.awaits_first_test != start.tests.awaits_first_test {
                // Its log has begun at another time than those of later runs will.
                return measure(&Plan { tests: profile.test_control, ..start });
            }
            profile.tests.clone_from(&run.tests.names);
        }
        profile.learn(&run.hits);
        profile.observations.add(&run.observations);
        entries += run.hits.len();
        // A test that never becomes concurrent has an empty log.
        if entries >= ENOUGH_ENTRIES || entries == 0 {
            break;
        }
    }
    drop_checkpoints();
    profile.computing_threads = start.threads.computing;
    profile
}

/// Gives a plan the scheduling and the stalls of its seed.
pub(crate) fn draw(mut plan: Plan, profile: &Profile) -> Plan {
    let chance = &mut stream_of(plan.origin.seed);
    plan.threads.computing.clone_from(&profile.computing_threads);
    plan.tests.clone_from(&profile.test_control);
    plan.threads.scheduling = draw_scheduling(chance);
    plan.threads.preemption =
        Some(draw_preemption(profile, plan.margin(), plan.origin.seed, chance));
    plan
}

/// The parent's plan up to a time, or only its start, and from then on the draws of `seed`.
pub(crate) fn fork(parent: &Plan, at: Nanos, seed: Seed, profile: &Profile) -> Plan {
    let chance = &mut stream_of(seed);
    let scheduling = draw_scheduling(chance);
    let preemption = Some(draw_preemption(profile, parent.margin(), seed, chance));
    let is_late = profile.is_long() || chance.below(LATE_FORK_ONE_IN) == 0;
    let at = if is_late { at } else { Nanos::ZERO };
    let mut plan = parent.clone();
    plan.end_after(at);
    plan.world.fault_time = parent.world.fault_time;
    plan.origin.seed = seed;
    plan.branches.push(Branch {
        scheduling,
        preemption,
        ..Branch::of(&plan, WorldTime::ZERO + at)
    });
    plan
}

fn stream_of(seed: Seed) -> Stream {
    Stream::new(NoiseSeed(seed.0), "test/interleaving", 0, 0)
}
