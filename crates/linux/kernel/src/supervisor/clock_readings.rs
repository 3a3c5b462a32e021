//! Lets time pass for a thread that reads clocks again and again.
//!
//! Such a thread pauses for up to 1 ms at each stop, which counts as its processor time. So a busy
//! wait of a second takes at most a few thousand stops, even on `rdtsc` or `getrusage`.
//!
//! A calibration that doubles its work until that takes a microsecond ends at once. One that wants
//! to see more time pass reaches `spin_limit`, and is then counted from its first reading on.

use nix::libc;
use quorate_world::NodeId;
use syscalls::Sysno;

use super::{date_readings, processor};
use crate::kernel::clocks::{ClockKind, Deadline};
use crate::kernel::world::World;
use crate::kernel::{Concurrency, Kernel};
use crate::tracee::{MAX_CLOCK_READS, SharedPages, Stop, Tracee};

/// A reading stands for the work since the one before. Programs that scale their work by such a
/// difference do far too much if it is tiny, and .NET goes on until it exceeds a microsecond.
const READING_NANOS: u64 = 1101;

/// How a thread has stopped to read a clock.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Reading {
    /// The call's handler slows a thread down that repeats it.
    Clock,
    /// The time stamp counter, or the resources that a process has used.
    Counter,
}

pub(super) fn reading_at(tracee: &Tracee, stop: Stop) -> Option<Reading> {
    match stop {
        Stop::Call => match Sysno::new(tracee.call().0 as usize)? {
            Sysno::clock_gettime | Sysno::gettimeofday | Sysno::time => Some(Reading::Clock),
            Sysno::getrusage | Sysno::times => Some(Reading::Counter),
            _ => None,
        },
        Stop::Signal(libc::SIGSEGV) => {
            processor::counter_instruction(tracee).map(|_| Reading::Counter)
        }
        _ => None,
    }
}

/// Sets the vDSO's clocks for a turn on a machine.
pub(super) fn set_clocks(
    kernel: &mut Kernel,
    pages: &SharedPages,
    node: NodeId,
    stops_at_reading: bool,
) {
    kernel.await_readings_if_due();
    let world = &mut kernel.world;
    let chance = &mut kernel.scheduler.chance;
    let is_preempted = chance.chance(world.config.scheduling.preempt_ppm);
    let readings = if is_preempted { chance.below(4) } else { MAX_CLOCK_READS };
    let [monotonic, real_time] =
        [ClockKind::Monotonic, ClockKind::RealTime].map(|kind| world.read_clock(node, kind));
    let stops_at_reading =
        stops_at_reading || world.awaited_concurrency == Some(Concurrency::Reading);
    let readings = if stops_at_reading { 0 } else { readings };
    pages.set_clocks(monotonic, real_time, readings, READING_NANOS);
    date_readings::begin_turn(world, pages);
}

/// Advances the world to the last reading of a turn, so that no clock goes back.
pub(super) fn catch_up(world: &mut World, pages: &SharedPages, node: NodeId) {
    let last = Deadline::Local(ClockKind::Monotonic, pages.last_reading());
    world.now = world.now.max(world.clocks(node).world_time(last));
    date_readings::end_turn(world, pages);
}
