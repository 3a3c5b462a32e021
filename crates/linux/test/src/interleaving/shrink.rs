//! Reduces a test's failure to the fewest stalls, each as short as the failure allows. A failure
//! that then still needs a long stall is a timeout, and no race.

use std::collections::BTreeSet;

use quorate_engine::{Nanos, Seed, minimize};
use quorate_linux::machine_settings::Stall;
use quorate_run_core::plan::Plan;
use quorate_run_core::shrinking::attempts::Attempts;

use crate::interleaving::reruns::reseed;

/// Each search for fewer stalls ends after so many runs, which leaves some for their lengths.
const MAX_ATTEMPTS: u32 = 32;
/// So few stalls are worth runs for each of them.
const FEW_STALLS: usize = 4;
/// A change shifts all later draws of the scheduler, so one that matters is tried with other seeds too.
const OTHER_SEEDS: u64 = 3;
/// Below this length, a stall is one that any machine has all the time.
const BRIEF: Nanos = Nanos::from_millis(2);

/// The most telling steps come first, since a slow test uses the limits up early.
pub(crate) fn shrink(attempts: &mut Attempts<'_>) {
    if !list_stalls(attempts) {
        return;
    }
    remove_by(attempts, |stall| (stall.program.clone(), stall.offset));
    remove_by(attempts, |stall| (stall.program.clone(), stall.offset, stall.from, stall.skips));
    attempt_with_seeds(attempts, make_brief);
    if attempts.best().threads.stalls.len() <= 2 * FEW_STALLS {
        for position in (0..attempts.best().threads.stalls.len()).rev() {
            // The last stall stays: it says more than a lucky seed.
            if attempts.best().threads.stalls.len() > 1 {
                attempt_with_seeds(attempts, |plan| drop(plan.threads.stalls.remove(position)));
            }
        }
    }
    attempts
        .attempt_with(|plan| plan.threads.stalls.iter_mut().for_each(|it| it.hands_over = false));
    match attempts.best().threads.stalls.len() {
        count @ ..=FEW_STALLS => {
            (0..count).for_each(|position| shorten(attempts, position..position + 1))
        }
        count => shorten(attempts, 0..count),
    }
}

/// Replaces the rules by the stalls that they have drawn, made brief if the failure allows. Returns
/// whether the plan has only a list.
fn list_stalls(attempts: &mut Attempts<'_>) -> bool {
    let mut listed = attempts.best().clone();
    if listed.draws_stalls() {
        listed.set_stalls(attempts.stalls());
    }
    let mut brief = listed.clone();
    make_brief(&mut brief);
    attempts.attempt(brief) || attempts.attempt(listed) || !attempts.best().draws_stalls()
}

/// Scales all stalls alike, which keeps the order of their ends.
fn make_brief(plan: &mut Plan) {
    scale_down(&mut plan.threads.stalls, BRIEF);
}

fn longest_of(stalls: &[Stall]) -> Nanos {
    stalls.iter().map(|it| it.lasts).max().unwrap_or_default()
}

/// Scales the stalls alike, until none is longer than `limit`.
pub(crate) fn scale_down(stalls: &mut [Stall], limit: Nanos) {
    let longest = longest_of(stalls);
    for stall in stalls.iter_mut().filter(|_| longest > limit) {
        let product = u128::from(stall.lasts.as_nanos()) * u128::from(limit.as_nanos());
        let nanos = (product / u128::from(longest.as_nanos())) as u64;
        stall.lasts = Nanos::from_micros(nanos.div_ceil(1000));
    }
}

/// Removes as many stalls as it can, those with the same key together.
fn remove_by<K: Clone + Ord>(attempts: &mut Attempts<'_>, key: impl Fn(&Stall) -> K) {
    let mut seen = BTreeSet::new();
    let keys = Vec::from_iter(
        attempts.best().threads.stalls.iter().map(&key).filter(|it| seen.insert(it.clone())),
    );
    let mut left = 0..MAX_ATTEMPTS;
    minimize(&keys, |kept| {
        !kept.is_empty()
            && left.next().is_some()
            && attempts
                .attempt_with(|plan| plan.threads.stalls.retain(|it| kept.contains(&key(it))))
    });
}

fn attempt_with_seeds(attempts: &mut Attempts<'_>, change: impl FnOnce(&mut Plan)) {
    let mut candidate = attempts.best().clone();
    change(&mut candidate);
    if candidate == *attempts.best() {
        return;
    }
    for seed in (0..=OTHER_SEEDS).map(Seed) {
        if attempts.attempt(candidate.clone()) {
            return;
        }
        reseed(&mut candidate, seed);
    }
}

/// Bisects the logarithm of a length: to a factor of two if it is brief, and else to a sixteenth.
fn shorten(attempts: &mut Attempts<'_>, positions: std::ops::Range<usize>) {
    let mut too_short = 1_u64;
    loop {
        let longest = longest_of(&attempts.best().threads.stalls[positions.clone()]);
        let enough = longest.as_nanos() / 1000;
        let tolerance = if longest <= BRIEF { too_short + 1 } else { too_short / 16 };
        if enough <= too_short + tolerance || attempts.is_over() {
            return;
        }
        let middle = (u128::from(too_short) * u128::from(enough)).isqrt() as u64;
        let limit = Nanos::from_micros(middle);
        if !attempts
            .attempt_with(|plan| scale_down(&mut plan.threads.stalls[positions.clone()], limit))
        {
            too_short = middle;
        }
    }
}
