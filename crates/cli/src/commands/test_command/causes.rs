//! Has a shrunk failure explained, and words the result.

use std::time::Duration;

use quorate_base::Cancellation;
use quorate_base::stopwatch::Stopwatch;
use quorate_base::user_text::printable;
use quorate_engine::Nanos;
use quorate_engine::campaign::Investigation;
use quorate_run_core::Plan;
use quorate_run_test::{Cause, Explanation, explain_failure};

/// A busy Linux lets a thread wait for a time slice of a few milliseconds at any moment. A failure
/// that needs more depends on some timer, and not only on the order of two accesses.
pub(super) const LONG_STALL: Nanos = Nanos::from_millis(5);

/// `None` if the failure was not shrunk, or if time has run out. The experiments get as much `time`
/// as the shrinker had, and `say` gets a line for each.
pub(super) fn explain(
    written: &Investigation<Plan>,
    others: &mut dyn Iterator<Item = Plan>,
    time: Option<Duration>,
    say: &dyn Fn(&str),
) -> Option<Explanation> {
    if written.reruns == 0 || written.not_shrunk.is_some() {
        return None;
    }
    let stop = Cancellation::current();
    let watch = Stopwatch::start();
    let end = Cancellation::when(move || stop.is_due() || watch.is_over(time));
    let explanation =
        end.scope(|| explain_failure(&written.schedule, others, &|text| say(&format!("  {text}"))));
    // An experiment that was cut short looks like one that has found nothing.
    (!end.is_due()).then_some(explanation)
}

/// For how long threads have to stall in all, if that is long.
pub(super) fn long_stall(explanation: &Explanation) -> Option<Nanos> {
    explanation.switches.total_stall().filter(|it| *it >= LONG_STALL)
}

pub(super) fn describe(cause: &Cause) -> String {
    format!("{}: {}", cause.choice, printable(&cause.text))
}

/// The `cause` lines of a report.
pub(super) fn format(explanation: &Explanation) -> String {
    let Explanation { causes, undecided, .. } = explanation;
    let mut lines = Vec::from_iter(causes.iter().map(|it| format!("cause    {}", describe(it))));
    if causes.is_empty() {
        lines.push("cause    unknown: the experiments could not tell".to_owned());
    }
    if long_stall(explanation).is_some() {
        lines.push("         a busy machine can cause a stall of that length".to_owned());
    }
    if !undecided.is_empty() {
        let names = Vec::from_iter(undecided.iter().map(|it| it.to_string())).join(", ");
        lines.push(format!("         neither confirmed nor ruled out: {names}"));
    }
    lines.join("\n")
}
