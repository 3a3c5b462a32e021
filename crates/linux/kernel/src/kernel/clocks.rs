//! A machine's clocks, and deadlines by them.

use quorate_world::{Clock, DriftPpm, LocalTime, NodeConfig, SignedNanos, WorldTime};

pub(crate) const SECOND: u64 = 1_000_000_000;
/// What the monotonic clock shows when the first program starts after a loss of power.
const BOOT_TIME: u64 = 10 * SECOND;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ClockKind {
    Monotonic,
    RealTime,
}

/// When something is due.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Deadline {
    /// When one of the machine's clocks shows this reading.
    Local(ClockKind, u64),
    World(WorldTime),
}

/// Readings are nanoseconds.
#[derive(Clone, Debug)]
pub(crate) struct Clocks {
    /// It drifts, never jumps, and goes on without power.
    oscillator: Clock,
    /// How far the monotonic clock is behind the oscillator, since it begins anew at each boot.
    before_boot: u64,
    /// The offset of the real-time clock from the monotonic one.
    real_time_ahead: u64,
}

impl Clocks {
    /// `start_date` is what a perfect clock shows at the start, in seconds since 1970.
    pub(super) fn new(config: &NodeConfig, start_date: u64) -> Clocks {
        Clocks {
            oscillator: Clock::new(config.clock_offset, config.clock_drift),
            before_boot: 0,
            real_time_ahead: start_date * SECOND - LocalTime::EPOCH.as_nanos(),
        }
    }

    pub(crate) fn read(&self, kind: ClockKind, now: WorldTime) -> u64 {
        let monotonic = self.oscillator.local(now).as_nanos() - self.before_boot;
        match kind {
            ClockKind::Monotonic => monotonic,
            ClockKind::RealTime => monotonic + self.real_time_ahead,
        }
    }

    /// The real time at which the monotonic clock showed zero.
    pub(crate) fn boot_time(&self) -> u64 {
        self.real_time_ahead
    }

    /// Sets the monotonic clock back.
    pub(super) fn boot(&mut self, now: WorldTime) {
        let back = self.read(ClockKind::Monotonic, now).saturating_sub(BOOT_TIME);
        (self.before_boot, self.real_time_ahead) =
            (self.before_boot + back, self.real_time_ahead + back);
    }

    pub(super) fn jump(&mut self, by: SignedNanos) {
        self.real_time_ahead = self.real_time_ahead.saturating_add_signed(by.as_nanos());
    }

    pub(super) fn set_drift(&mut self, now: WorldTime, drift: DriftPpm) {
        self.oscillator.set_drift(now, drift);
    }

    /// The end of a timeout that begins now.
    pub(crate) fn after(&self, now: WorldTime, timeout: u64) -> Deadline {
        let kind = ClockKind::Monotonic;
        Deadline::Local(kind, self.read(kind, now).saturating_add(timeout))
    }

    /// When a deadline is due, unless the clocks change before.
    pub(crate) fn world_time(&self, deadline: Deadline) -> WorldTime {
        let monotonic = match deadline {
            Deadline::World(time) => return time,
            Deadline::Local(ClockKind::Monotonic, reading) => reading,
            Deadline::Local(ClockKind::RealTime, reading) => {
                reading.saturating_sub(self.real_time_ahead)
            }
        };
        self.oscillator.world_at(LocalTime::from_nanos(monotonic.saturating_add(self.before_boot)))
    }

    pub(crate) fn left_until(&self, deadline: Deadline, now: WorldTime) -> u64 {
        match deadline {
            Deadline::World(time) => time.since(now).as_nanos(),
            Deadline::Local(kind, reading) => reading.saturating_sub(self.read(kind, now)),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_jump_moves_only_the_deadlines_of_real_time() {
        let (mut clocks, now) = (Clocks::new(&NodeConfig::default(), 1 << 31), WorldTime::ZERO);
        let date = clocks.read(ClockKind::RealTime, now) + 5 * SECOND;
        let deadlines = [clocks.after(now, 5 * SECOND), Deadline::Local(ClockKind::RealTime, date)];
        clocks.jump(SignedNanos::from_nanos(2 * SECOND as i64));
        assert_eq!(deadlines.map(|it| clocks.left_until(it, now) / SECOND), [5, 3]);
        assert_eq!(deadlines.map(|it| clocks.world_time(it).as_nanos() / SECOND), [5, 3]);
    }

    #[test]
    fn a_boot_sets_only_the_monotonic_clock_back() {
        let (mut clocks, now) =
            (Clocks::new(&NodeConfig::default(), 1 << 31), WorldTime::from_millis(5000));
        let date = clocks.read(ClockKind::RealTime, now);
        clocks.boot(now);
        assert_eq!(clocks.read(ClockKind::Monotonic, now), BOOT_TIME);
        assert_eq!(clocks.read(ClockKind::RealTime, now), date);
        assert_eq!(clocks.world_time(clocks.after(now, SECOND)), WorldTime::from_millis(6000));
    }
}
