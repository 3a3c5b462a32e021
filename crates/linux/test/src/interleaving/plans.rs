//! Measures a test's profile, and draws its plans from that.

use std::sync::Arc;

use quorate_engine::{Nanos, NoiseSeed, Seed, Stream, WorldTime};
use quorate_linux::conditions::RandomSeeds;
use quorate_linux::observations::Observation;
use quorate_linux::places::{CLOCK_READING, LogRequest};
use quorate_run_core::plan::test_control::{TestControl, TestOrder};
use quorate_run_core::plan::{Branch, Plan};
use quorate_run_core::simulation::{Run, drop_checkpoints};

use super::first_run::{FirstRun, is_sequential};
use super::profile::{Parts, Profile};
use super::strategies::{draw_preemption, draw_scattered, draw_scheduling};
use super::{computing_threads, long_steps, parts, simple_schedules};
use crate::findings::TestFindings;
use crate::interleaving::reruns::{passes, reseed, run_quickly, run_with_log, with_log};
use crate::test_plan::{delay_of_late_readings, margin_of};

/// Other orders reach other code, so a profile has several runs, unless their logs have this many
/// entries. Those take some tenths of a second.
const MAX_PROFILE_RUNS: u64 = 6;
const ENOUGH_ENTRIES: usize = 6_000;
/// Of a short test's forks, one in this many keeps its parent's beginning. A whole run costs less
/// than the checkpoint there.
const LATE_FORK_ONE_IN: u64 = 4;
/// These hold the beginning of a loop that polls, and little of an interpreter's imports.
const STEPS_BEFORE_FIRST_WAIT: u64 = 32;
/// Another start may be shorter, as it is without the adapters that the first one offers.
const STEPS_PER_SLACK: u64 = 8;
/// What is left for stalls if late readings have taken all of a narrow margin.
const MIN_MARGIN: Nanos = Nanos::from_millis(1);

/// The runs have fixed seeds. So the profile depends only on the plan, and not on a campaign's seeds
/// or jobs, or on whether it was resumed. If the plan cannot be run, the campaign's runs will say why.
pub(crate) fn measure(plan: &Plan) -> Profile {
    let test_control = TestControl { usual_errors: None, ..plan.tests.clone() };
    let mut profile = Profile { test_control, ..Profile::default() };
    let mut start = draw(plan.clone(), &profile);
    let (mut entries, mut has_reconsidered) = (0, false);
    for seed in (0..MAX_PROFILE_RUNS).map(Seed) {
        let mut plan = fork(&start, Nanos::ZERO, seed, &profile);
        plan.branches[0].preemption = Some(draw_scattered(&profile, &mut stream_of(seed)));
        let has_readings = profile.first_run.as_ref().is_none_or(|it| it.has_failed());
        let request = || LogRequest { has_readings, ..LogRequest::default() };
        let mut found = match seed {
            Seed(0) => computing_threads::find(with_log(&plan, request())),
            _ => run_with_log(&plan, request()).map(|run| (profile.computing.clone(), run)),
        };
        if let Some((computing, run)) = &found
            && computing.counts_threads()
            && !passes(run)
            && !std::mem::replace(&mut has_reconsidered, true)
        {
            computing.apply_to(&mut plan);
            found = computing_threads::reconsider(with_log(&plan, request())).or(found);
        }
        let run = found.map(|(computing, run)| {
            computing.apply_to(&mut start);
            profile.computing = computing;
            run
        });
        if seed == Seed(0) {
            profile.test_control = control_after(&plan, run.as_ref());
            if !begins_alike(&profile.test_control, &start.tests) {
                // Its log is unlike those that later runs will have.
                return measure(&Plan { tests: profile.test_control, ..start });
            }
        }
        let Some(run) = run else { break };
        if profile.tests.is_empty() && passes(&run) {
            profile.tests.clone_from(&run.tests.names);
        }
        let has_one_order = is_sequential(&plan, &run) && passes(&run);
        profile.computing.apply_to(&mut plan);
        note_verdict(&mut profile, &plan, &run);
        if profile.first_run.as_ref().is_none_or(|it| it.has_failed() && passes(&run)) {
            profile.first_run = Some(Arc::new(FirstRun::new(plan, &run)));
        }
        profile.learn(&run.hits);
        profile.observations.add(&run.observations);
        if seed == Seed(0) && profile.test_control.order == TestOrder::default() {
            profile.parts = parts::find(&profile, &run);
        }
        entries += run.hits.iter().filter(|it| it.hit.place.call != Some(CLOCK_READING)).count();
        // A test that never depends on timing has an empty log.
        if entries >= ENOUGH_ENTRIES || entries == 0 || has_one_order {
            break;
        }
        // Runs of an interpreter are costly, and without shared memory the next would show the same.
        if start.tests.awaits_first_test
            && !profile.has_shared_places()
            && !profile.tests.is_empty()
        {
            break;
        }
    }
    profile.needs_exact_file_times = long_steps::hide_ticks(&profile);
    if profile.costly_start().is_none() {
        drop_checkpoints();
    }
    if profile.failed_plan.is_some() {
        // The failure may be in any test, and may need all the others.
        profile.parts = Parts::default();
    }
    profile.simple_places = simple_schedules::places(&profile);
    profile
}

fn note_verdict(profile: &mut Profile, plan: &Plan, run: &Run) {
    if passes(run) {
        profile.sizes_of_passes.extend(run.outcome.findings::<TestFindings>().sizes.keys());
    } else if profile.failed_plan.is_none() {
        profile.failed_plan = Some(plan.clone());
    }
}

/// The profile of some of a program's tests, from one run that has the start of the `whole` one.
pub(crate) fn measure_part(whole: &Profile, tests: &[String]) -> Profile {
    let mut profile = Profile {
        computing: whole.computing.clone(),
        test_control: whole.test_control.clone(),
        tests: tests.to_vec(),
        needs_exact_file_times: whole.needs_exact_file_times,
        is_of_part: true,
        ..Profile::default()
    };
    let Some(first) = &whole.first_run else { return profile };
    let mut plan = first.plan.clone();
    plan.tests.order = TestOrder::only(tests);
    let request = LogRequest { has_readings: true, ..LogRequest::default() };
    if let Some(run) = run_with_log(&plan, request) {
        let mut own = FirstRun::new(plan, &run);
        own.whole = Some(Arc::clone(first));
        profile.first_run = Some(Arc::new(own));
        profile.learn(&run.hits);
        profile.observations.add(&run.observations);
    }
    profile
}

/// What the first run leaves of its plan's adapters and flags. They must break no command.
fn control_after(plan: &Plan, run: Option<&Run>) -> TestControl {
    let Some(run) = run.filter(|run| passes(run) || !is_broken_by_flags(plan)) else {
        return TestControl { awaits_reading: plan.tests.awaits_reading, ..TestControl::default() };
    };
    let mut control = plan.tests.clone();
    control.fit_to(&run.tests);
    let has_no_time_zero = run.outcome.inherited.events == 0 && !plan.tests.awaits_first_test;
    control.awaits_reading =
        (control.awaits_reading || has_no_time_zero) && !control.awaits_first_test;
    // Whoever waits with a timeout has mostly just read the clock, and may be held back after that.
    if run.observations.has(Observation::TimeoutAtZero) && !control.awaits_first_test {
        let steps = run.outcome.inherited.events;
        let step = steps.saturating_sub(STEPS_BEFORE_FIRST_WAIT + steps / STEPS_PER_SLACK);
        control.awaits_reading_from.get_or_insert(step);
    }
    control
}

fn begins_alike(one: &TestControl, other: &TestControl) -> bool {
    one.awaits_first_test == other.awaits_first_test
        && one.awaits_reading == other.awaits_reading
        && one.awaits_reading_from == other.awaits_reading_from
        && one.harness == other.harness
}

/// A test may parse the arguments of its own program. The flags of a stored order are to fail.
fn is_broken_by_flags(plan: &Plan) -> bool {
    let without = Plan { tests: TestControl::default(), ..plan.clone() };
    plan.tests.harness.is_some()
        && plan.tests.order == TestOrder::default()
        && (0..MAX_PROFILE_RUNS)
            .map(Seed)
            .all(|seed| passes_with(&without, seed) && !passes_with(plan, seed))
}

fn passes_with(plan: &Plan, seed: Seed) -> bool {
    let mut plan = plan.clone();
    reseed(&mut plan, seed);
    // The flags shift the use of random bytes. With the same ones, a flaky test would fail each time.
    let seed = seed.0 as u32;
    let random = RandomSeeds { auxiliary: seed, hash_keys: seed, numbers: seed };
    plan.change_conditions(|it| it.random = Some(random));
    run_quickly(plan).as_ref().is_some_and(passes)
}

/// The profile of one run without stalls. Unlike [`measure`], it needs no new start.
pub(crate) fn measure_once(plan: &Plan, has_readings: bool) -> Profile {
    let mut plan = plan.clone();
    plan.set_stalls(Vec::new());
    let mut profile = Profile::default();
    if let Some(run) = run_with_log(&plan, LogRequest { has_readings, ..LogRequest::default() }) {
        profile.learn(&run.hits);
    }
    profile
}

/// Gives a plan the scheduling and the stalls of its seed.
pub(crate) fn draw(mut plan: Plan, profile: &Profile) -> Plan {
    let chance = &mut stream_of(plan.origin.seed);
    profile.computing.apply_to(&mut plan);
    plan.tests.clone_from(&profile.test_control);
    plan.threads.scheduling = draw_scheduling(chance);
    plan.threads.preemption =
        Some(draw_preemption(profile, margin_of(&plan), plan.origin.seed, chance));
    plan
}

/// The parent's plan up to a time, or only its start, and from then on the draws of `seed`.
pub(crate) fn fork(parent: &Plan, at: Nanos, seed: Seed, profile: &Profile) -> Plan {
    let chance = &mut stream_of(seed);
    let scheduling = draw_scheduling(chance);
    let margin = margin_of(parent).saturating_sub(delay_of_late_readings(parent));
    let preemption = Some(draw_preemption(profile, margin.max(MIN_MARGIN), seed, chance));
    let is_late = profile.is_long() || chance.below(LATE_FORK_ONE_IN) == 0;
    // The budget of the new stalls does not count the time that a slow machine has lost.
    let is_slow = parent.latest_conditions().slowdown.is_some();
    let at = if is_late && !is_slow { at } else { Nanos::ZERO };
    let mut plan = parent.clone();
    plan.end_after(at);
    plan.world.fault_time = parent.world.fault_time;
    plan.origin.seed = seed;
    plan.branches.push(Branch {
        scheduling,
        preemption,
        ..Branch::of(&plan, WorldTime::ZERO + at)
    });
    // With the new stalls, a slow machine might exceed the margin.
    plan.latest_conditions_mut().slowdown = None;
    plan
}

fn stream_of(seed: Seed) -> Stream {
    Stream::new(NoiseSeed(seed.0), "test/interleaving", 0, 0)
}
