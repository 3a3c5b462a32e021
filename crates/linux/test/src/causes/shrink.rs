//! Gives each choice of a failing plan its plain value, unless the run then passes.

use quorate_engine::minimize;
use quorate_run_core::plan::Choice;
use quorate_run_core::shrinking::attempts::Attempts;

use crate::variations::{Variation, is_among, keeps_start, resettable_in, with_reset};
use crate::{interleaving, late_readings, narrowing};

/// Fewer tests make all further runs cheaper.
/// The choices come before the stalls, whose lengths are then those of a plain machine.
pub(crate) fn shrink(attempts: &mut Attempts<'_>) {
    let is_alone = narrowing::isolate(attempts);
    attempts.attempt_with(|plan| plan.set_stalls(Vec::new()));
    if !is_alone {
        narrowing::search_alone(attempts);
    }
    reset_choices(attempts);
    late_readings::shorten(&attempts.best().clone(), |plan| attempts.attempt(plan));
    narrowing::reduce_others(attempts);
    if attempts.best().has_stalls() {
        interleaving::shrink(attempts);
        late_readings::replace_stall(attempts);
        // A run with few stalls is less easily disturbed.
        reset_choices(attempts);
    }
}

/// A new start can cost seconds. So the resets that need none are tried first, and then the others,
/// beginning with all at once.
fn reset_choices(attempts: &mut Attempts<'_>) {
    let plan = attempts.best();
    let varied = resettable_in(plan).into_iter().filter(|it| it.choice() != Choice::Stalls);
    let (of_fork, of_start): (Vec<_>, Vec<_>) = varied.partition(|it| keeps_start(plan, *it));
    reset_most(attempts, &of_fork);
    reset_most(attempts, &of_start);
    // The date can become today only after the time of day is plain. A day that stayed would keep
    // other tests from being blamed.
    let mut dates = resettable_in(attempts.best());
    dates.retain(|it| it.choice() == Choice::Date);
    reset_most(attempts, &dates);
}

fn reset_most(attempts: &mut Attempts<'_>, variations: &[&dyn Variation]) {
    minimize(variations, |kept| {
        let mut others = variations.to_vec();
        others.retain(|other| !is_among(*other, kept));
        attempts.attempt(with_reset(attempts.best(), &others))
    });
}
