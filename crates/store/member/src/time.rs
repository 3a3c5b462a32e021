//! Readings of a member's clock, and the time that has elapsed between them.

/// A reading of the member's clock, in nanoseconds from an arbitrary origin. Only deadlines and
/// leases depend on it. The clock may go back, which ends the read lease. It has to keep counting
/// while the machine is suspended.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Time(pub u64);

impl Time {
    /// The time after a duration in nanoseconds. A configured one may be too long to ever pass.
    pub(crate) fn after(self, duration_ns: u64) -> Time {
        Time(self.0.saturating_add(duration_ns))
    }
}

/// Monotonic time, derived from a clock that may be set back.
///
/// It ignores backward jumps, which would otherwise delay timeouts and retries.
#[derive(Clone, Debug)]
pub(crate) struct Elapsed {
    /// The clock's last reading.
    reading: Time,
    total: Time,
}

impl Elapsed {
    pub(crate) fn begin(reading: Time) -> Elapsed {
        Elapsed { reading, total: Time(0) }
    }

    /// The elapsed time at `reading`. `Err` means that the clock was set back, so more time may
    /// have passed.
    pub(crate) fn at(&mut self, reading: Time) -> Result<Time, Time> {
        let passed = reading.0.checked_sub(self.reading.0);
        self.reading = reading;
        self.total.0 += passed.unwrap_or(0);
        if passed.is_some() { Ok(self.total) } else { Err(self.total) }
    }
}
