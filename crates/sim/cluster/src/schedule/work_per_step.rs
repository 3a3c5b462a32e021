//! The limit on a member's work per step. From format 3 on it follows from the seed, so a change
//! here needs a new format. It is not a field, since released programs build schedules by literals.

use quorate_engine::{Nanos, Stream};

use super::FORMAT_WITHOUT_HOLDS;

/// The last format whose steps have no limit, and take no time.
pub(crate) const FORMAT_WITHOUT_STEPS: u32 = 2;

/// The share of runs in which steps are limited and take time. Only such work can be held open.
const STEPS_SHARE: u32 = 800_000;
const FORMER_STEPS_SHARE: u32 = 500_000;
const STEP_LIMITS: [u32; 4] = [1, 1_000, 2_500, 8_000];
const UNIT_TIMES_NS: [u16; 3] = [1, 4, 16];
const MIN_STEP_PAUSE: Nanos = Nanos::from_nanos(10_000);
const MAX_STEP_PAUSE: Nanos = Nanos::from_nanos(600_000);

/// Limits so low that small stores need many steps, as only large ones do in a real cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct StepsPlan {
    /// See [`quorate_member::Member::set_step_limit`]. Changing a key costs about 1,000 units.
    pub(crate) limit: u32,
    /// How long a unit of work takes, in nanoseconds.
    pub(crate) unit_ns: u16,
    /// How long a member waits for other inputs between two steps of long work.
    pub(crate) pause: Nanos,
}

impl super::Schedule {
    /// `None` if a step may do any work, in no time.
    pub(crate) fn steps(&self) -> Option<StepsPlan> {
        let mut stream = Stream::new(self.settings_seed(), "generate/steps", 0, 0);
        let share =
            if self.format > FORMAT_WITHOUT_HOLDS { STEPS_SHARE } else { FORMER_STEPS_SHARE };
        (self.format > FORMAT_WITHOUT_STEPS && stream.chance(share)).then(|| StepsPlan {
            limit: *stream.pick(&STEP_LIMITS),
            unit_ns: *stream.pick(&UNIT_TIMES_NS),
            pause: stream.between(MIN_STEP_PAUSE, MAX_STEP_PAUSE),
        })
    }
}
