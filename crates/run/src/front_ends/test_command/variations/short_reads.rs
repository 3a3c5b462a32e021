//! TCP keeps no boundaries between writes, so a few of them arrive in two parts.

use quorate_linux::conditions::ShortReads::{Never, Seed};

use super::{Draw, Variation};
use crate::front_ends::test_command::experiments::Experiments;
use crate::plan::{Choice, Plan};

pub(super) struct ShortReads;

impl Variation for ShortReads {
    fn choice(&self) -> Choice {
        Choice::ShortReads
    }

    fn draw(&self, plan: &mut Plan, draw: &mut Draw<'_>) {
        plan.latest_conditions_mut().short_reads = Some(Seed(draw.chance.next_u64() as u32));
    }

    fn reset(&self, plan: &mut Plan) {
        plan.change_conditions(|it| it.short_reads = Some(Never));
    }

    fn explain(&self, _: &mut Experiments) -> String {
        "fails if a read from a TCP connection returns only a part of what was sent".to_owned()
    }
}
