//! Notices a step that computes for so long that Linux would tick the clock of its files meanwhile.
#![expect(
    clippy::disallowed_methods,
    clippy::disallowed_types,
    reason = "real time changes only a run that confirms another one"
)]

use std::time::{Duration, Instant};

use crate::conditions::{Conditions, LongSteps};
use crate::tracee::Tracee;

/// That of a kernel with `CONFIG_HZ` at 100.
const LONGEST_TICK: Duration = Duration::from_millis(10);

/// The real time at the beginning of a step.
pub(super) enum StepTimer {
    /// It costs next to nothing, and errs only towards a long step.
    Elapsed(Instant),
    /// A busy host does not change it.
    Processor(Duration),
}

impl StepTimer {
    /// `None` unless the run is a probe.
    pub(super) fn start(conditions: &Conditions, tracee: &Tracee) -> Option<StepTimer> {
        match conditions.long_steps? {
            LongSteps::Tick => tracee.time_used().map(StepTimer::Processor),
            LongSteps::AreObserved => Some(StepTimer::Elapsed(Instant::now())),
        }
    }

    pub(super) fn is_long(&self, tracee: &Tracee) -> bool {
        let taken = match self {
            StepTimer::Elapsed(start) => start.elapsed(),
            StepTimer::Processor(start) => {
                tracee.time_used().unwrap_or_default().saturating_sub(*start)
            }
        };
        taken >= LONGEST_TICK
    }
}
