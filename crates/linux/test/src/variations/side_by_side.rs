//! Starts another program of the same runner beside the test, so that both use a file or a port at
//! the same time.
//!
//! Programs that the runner keeps apart never meet, as with `go test -p 1`. Neither do nextest's
//! tests if they are in a test group, if the configuration has `threads-required` or comes from
//! `--config-file`, or if nextest is too old to set `NEXTEST_TEST_THREADS`.

use quorate_engine::{Nanos, NoiseSeed, Stream};
use quorate_run_core::plan::{Choice, Plan};

use super::{Draw, Variation};
use crate::TestPlan;
use crate::experiments::Experiments;
use crate::interleaving::draw_before_creations;
use crate::neighbour::{Neighbour, Period, Resource};

const MAX_RESOURCES_NAMED: usize = 3;

pub(super) struct SideBySide;

impl Variation for SideBySide {
    fn choice(&self) -> Choice {
        Choice::SideBySide
    }

    /// Every other start stays alone, and so shows that the test can pass.
    fn draw(&self, plan: &mut Plan, draw: &mut Draw<'_>) {
        let Draw { chance, neighbours, is_fork, profile, .. } = draw;
        // All programs of a campaign get the same seeds, and each may get only one start.
        let program = crc32c::crc32c(plan.origin.scenario.as_bytes()).into();
        let chance = &mut Stream::new(NoiseSeed(chance.next_u64()), "neighbour", program, 0);
        if *is_fork || neighbours.is_empty() || chance.below(2) == 0 {
            return;
        }
        let candidate = chance.pick(neighbours);
        let (own, other) = *chance.pick(&candidate.periods);
        // One arrives while the other is at work, or both find a name free at the same moment.
        let (own_time, other_time) = match chance.below(4) {
            0 => (within(own, chance), other.first),
            1 => (own.first, within(other, chance)),
            _ => {
                plan.threads.preemption = Some(draw_before_creations(profile, chance));
                (own.first, other.first)
            }
        };
        let neighbour = Neighbour {
            start: own_time.saturating_sub(other_time),
            test_start: other_time.saturating_sub(own_time),
            ..candidate.neighbour.clone()
        };
        set(plan, Some(neighbour));
    }

    fn reset(&self, plan: &mut Plan) {
        set(plan, None);
    }

    fn explain(&self, experiments: &mut Experiments) -> String {
        let test = experiments.plan().front_end.downcast::<TestPlan>();
        let Some(Neighbour { name, shared, .. }) = test.and_then(|it| it.neighbour.as_ref()) else {
            return "fails while another test program runs".to_owned();
        };
        let named = shared.iter().take(MAX_RESOURCES_NAMED).map(|resource| match resource {
            Resource::Port(port) => format!("port {port}"),
            Resource::Path(path) => path.display().to_string(),
        });
        let more = if shared.len() > MAX_RESOURCES_NAMED { ", and more" } else { "" };
        format!("fails while `{name}` runs; both use {}{more}", Vec::from_iter(named).join(", "))
    }
}

fn set(plan: &mut Plan, neighbour: Option<Neighbour>) {
    if let Some(test) = plan.front_end.downcast::<TestPlan>().filter(|it| it.neighbour != neighbour)
    {
        plan.front_end = Box::new(TestPlan { neighbour, ..test.clone() });
    }
}

/// Mostly near the beginning, since a port may have been free long before the end of its period.
fn within(period: Period, chance: &mut Stream) -> Nanos {
    let length = period.last.saturating_sub(period.first).as_nanos() >> chance.below(8);
    period.first.saturating_add(Nanos::from_nanos(chance.below(length + 1)))
}
