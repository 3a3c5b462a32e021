//! Counts the readings of the real-time clock, and makes those late that the conditions name.
//!
//! The vDSO answers most readings, and counts them down. For a late one it makes the system call.

use quorate_world::trace::Kind;
use quorate_world::{Nanos, NodeId};

use crate::conditions::LateReadings;
use crate::kernel::clocks::ClockKind;
use crate::kernel::world::World;
use crate::tracee::{MAX_CLOCK_READS, SharedPages};

const MILLISECOND: u64 = 1_000_000;
/// A real clock hardly ever shows a round number, and many formats leave out trailing zeros.
const OVERSHOOT: Nanos = Nanos::from_nanos(1_237);

pub(super) fn begin_turn(world: &World, pages: &SharedPages) {
    if world.config.conditions.counts_date_readings {
        pages.allow_date_readings(punctual_readings(world));
    }
}

pub(super) fn end_turn(world: &mut World, pages: &SharedPages) {
    if world.config.conditions.counts_date_readings {
        let count = punctual_readings(world).saturating_sub(pages.date_readings_left());
        world.observations.note_date_readings(count, world.now);
    }
}

/// A system call is about to read the clock.
pub(super) fn handle_call(world: &mut World, node: NodeId) {
    if let Some(late) = world.config.conditions.late_readings
        && punctual_readings(world) == 0
    {
        let delay = delay_of(late, world, node) + OVERSHOOT;
        let note = || Kind::Note { text: format!("a reading of the clock comes {delay} late") };
        world.trace.event(world.now, note);
        world.now = world.now + delay;
    }
    if world.config.conditions.counts_date_readings {
        world.observations.note_date_readings(1, world.now);
    }
}

/// How many readings of this turn can come before the next late one.
fn punctual_readings(world: &World) -> u64 {
    let next = world.observations.date_readings();
    let late = world.config.conditions.late_readings;
    let coming = late.filter(|it| next < it.first.saturating_add(it.count));
    coming.map_or(u64::MAX, |it| it.first.saturating_sub(next)).min(MAX_CLOCK_READS)
}

fn delay_of(late: LateReadings, world: &World, node: NodeId) -> Nanos {
    let wanted = late.until.since(world.now);
    if wanted > Nanos::ZERO && wanted <= LateReadings::MAX_DELAY {
        return wanted;
    }
    Nanos::from_nanos(MILLISECOND - world.read_clock(node, ClockKind::RealTime) % MILLISECOND)
}
