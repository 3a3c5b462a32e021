//! Decides which forks of a test start it anew instead.
//!
//! The date, the time zone and the processors can differ only between starts. The search makes many
//! cheap starts by itself, but too few costly ones.

use quorate_engine::Seed;
use quorate_engine::campaign::Fork;

use super::interleaving::Profile;

/// Starts may cost about twice as much as the forks between them. A test whose threads share memory
/// gains more from forks, and gets this many times as many.
const CONTENTION_FACTOR: u64 = 8;
/// Steps understate what a fork of a large process costs. By them alone, Jest got two dates a minute.
const MAX_FORKS: u64 = 8;
/// Even a short campaign has to meet several dates. So at first every second run starts anew, until
/// about this many have, or have taken these steps, which last for some seconds.
const MAX_EARLY_STARTS: u64 = 8;
const EARLY_STEPS: u64 = 80_000;

pub(super) fn replaces_fork(profile: &Profile, fork: &Fork, seed: Seed) -> bool {
    let Some(first) = &profile.first_run else { return false };
    // Without a time zero, a fork would only repeat its parent.
    let Some(start_steps) = first.start_steps else { return true };
    // Only a campaign's first few forks have no step, and their results should come soon.
    if !first.has_costly_start() || fork.moment.step == 0 {
        return false;
    }
    let factor = if profile.has_contention() { CONTENTION_FACTOR } else { 1 };
    let early_starts = (EARLY_STEPS / start_steps).min(MAX_EARLY_STARTS);
    if fork.number.is_some_and(|it| it <= 2 * (early_starts + 1)) {
        return seed.0.is_multiple_of(2 * factor);
    }
    let forks = factor * start_steps / (2 * (first.later_steps + Fork::OVERHEAD_STEPS));
    let forks = forks.min(factor * MAX_FORKS);
    // `Draw::in_turn` needs a power of two.
    seed.0.is_multiple_of(forks.max(2).next_power_of_two())
}
