//! The limits of judging, and the caller's clock.

use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::time::Duration;

use quorate_checker::{Options, Verdict};

use crate::memory_budget;

/// The limits that the caller has set.
#[derive(Clone, Copy, Default)]
pub(crate) struct Limits<'a> {
    pub(crate) steps: Option<u64>,
    pub(crate) memory_bytes: Option<u64>,
    pub(crate) timeout: Option<(Duration, &'a dyn Fn() -> Duration)>,
    pub(crate) interrupt: Option<&'a AtomicBool>,
}

impl Limits<'_> {
    /// Does one phase of the work. The time starts anew for each, so that a slow check leaves as
    /// much time to minimize as a quick one.
    pub(crate) fn phase<T>(&self, work: impl FnOnce(&Options<'_>) -> T) -> T {
        let deadline = self.timeout.map(|(limit, clock)| (clock().saturating_add(limit), clock));
        let out_of_time =
            || self.is_interrupted() || deadline.is_some_and(|(end, clock)| clock() >= end);
        let defaults = Options::default();
        work(&Options {
            // The clock replaces the default limit in steps, so that it alone decides.
            steps: self.steps.unwrap_or(if deadline.is_some() { u64::MAX } else { defaults.steps }),
            memory_bytes: self
                .memory_bytes
                .unwrap_or(defaults.memory_bytes)
                .min(memory_budget::for_search()),
            out_of_time: Some(&out_of_time),
            ..defaults
        })
    }

    /// Adds to an unknown verdict what the checker cannot know: why its time was up, or how to get
    /// more steps.
    pub(crate) fn advise(&self, verdict: &mut Verdict, is_out_of_steps: bool) {
        let Verdict::Unknown { reason } = verdict else { return };
        if self.is_interrupted() {
            "interrupted".clone_into(reason);
        } else if is_out_of_steps && self.steps.is_none() {
            reason.push_str("; with 'quorate check --for 5m' the clock limits the search instead");
        }
    }

    fn is_interrupted(&self) -> bool {
        self.interrupt.is_some_and(|flag| flag.load(Relaxed))
    }
}
