//! A write that needs several TCP segments may be read before the last has arrived.
//!
//! TCP could split a smaller write too. But a test has only localhost, where nobody could show that
//! natively.

use quorate_linux::observations::Observation;
use quorate_run_core::plan::{Choice, Plan};

use super::{Draw, Variation};
use crate::experiments::Experiments;

pub(super) struct ShortReads;

impl Variation for ShortReads {
    fn choice(&self) -> Choice {
        Choice::ShortReads
    }

    fn draw(&self, plan: &mut Plan, draw: &mut Draw<'_>) {
        plan.latest_conditions_mut().short_reads =
            draw.profile.observations.has(Observation::LongWrite) && draw.chance.below(3) == 0;
    }

    fn reset(&self, plan: &mut Plan) {
        plan.change_conditions(|it| it.short_reads = false);
    }

    fn explain(&self, _: &mut Experiments) -> String {
        "fails if a read from a TCP connection returns only a part of what was sent".to_owned()
    }
}
