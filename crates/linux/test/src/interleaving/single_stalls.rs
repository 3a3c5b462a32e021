//! Gives some forks of a campaign a single stall in the place of random ones, and notes what their
//! runs have shown.

use quorate_engine::campaign::Fork;
use quorate_engine::{Nanos, NoiseSeed, Seed, Stream};
use quorate_linux::machine_settings::{Preemption, StallPurpose};
use quorate_run_core::plan::Plan;
use quorate_run_core::simulation::Run;

use super::profile::Profile;
use super::{margins, simple_schedules, strategies};
use crate::findings::TestFindings;

/// Each takes up to five further runs.
const MARGIN_ONE_IN: u64 = 24;

/// The stalls of a fork, unless they are to be random.
pub(crate) fn single_stall(
    profile: &Profile,
    margin: Nanos,
    fork: &Fork,
    seed: Seed,
) -> Option<Preemption> {
    let fork_number = fork.number?;
    let chance = &mut Stream::new(NoiseSeed(seed.0), "test/single-stall", 0, 0);
    let places = &profile.simple_places;
    let (purpose, preemption) = match simple_schedules::number_of_fork(fork_number, places.len()) {
        Some(number) => (
            StallPurpose::SimpleSchedule { number: number as u32, total: places.len() as u32 },
            strategies::simple_schedule(profile, margin, places[number], chance),
        ),
        None if fork_number % MARGIN_ONE_IN == MARGIN_ONE_IN / 2 => {
            (StallPurpose::Margin, strategies::draw_longest_stall(profile, margin, chance)?)
        }
        None => return None,
    };
    Some(Preemption { purpose: Some(purpose), ..preemption })
}

/// The tests that the fork with this number needs, if it has a simple schedule. There are none if
/// they are not known.
pub(crate) fn tests_of_simple_schedule(profile: &Profile, fork_number: u64) -> Option<&[String]> {
    let number = simple_schedules::number_of_fork(fork_number, profile.simple_places.len())?;
    Some(profile.parts.tests_at.get(&profile.simple_places[number]).map_or(&[], Vec::as_slice))
}

/// Adds what a run has shown by its single stall to its findings. That may take further runs.
pub(crate) fn note_single_stall(plan: &Plan, run: &mut Run) {
    let mut findings = TestFindings::default();
    match plan.latest_preemption().and_then(|preemption| preemption.purpose) {
        Some(StallPurpose::SimpleSchedule { number, total }) => {
            findings.simple_schedules.insert((number, total));
        }
        Some(StallPurpose::Margin) => findings.margins.extend(margins::measure(plan, run)),
        None => return,
    }
    run.outcome.add_findings(findings);
}
