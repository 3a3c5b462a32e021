//! World time, local time and durations, as types that cannot be mixed up.
//!
//! All are integer nanoseconds, since a run must give the same result on every machine.
//! [`WorldTime`] is the simulator's own time, which no simulated process sees. [`LocalTime`] is the
//! reading of one node's clock. Only a clock converts between them.

use std::fmt;
use std::ops::{Add, AddAssign, Mul};

use quorate_base::units::{ExactNanos, TimeUnit};
use serde::{Deserialize, Serialize};

/// A length of time in nanoseconds.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize,
)]
#[serde(transparent)]
pub struct Nanos(u64);

impl Nanos {
    /// The zero duration.
    pub const ZERO: Nanos = Nanos(0);

    /// A duration of `n` nanoseconds.
    pub const fn from_nanos(n: u64) -> Nanos {
        Nanos(n)
    }

    /// A duration of `n` microseconds.
    pub const fn from_micros(n: u64) -> Nanos {
        Nanos(n * 1_000)
    }

    /// A duration of `n` milliseconds.
    pub const fn from_millis(n: u64) -> Nanos {
        Nanos(n * 1_000_000)
    }

    /// A duration of `n` seconds.
    pub const fn from_secs(n: u64) -> Nanos {
        Nanos(n * 1_000_000_000)
    }

    /// The number of nanoseconds.
    pub const fn as_nanos(self) -> u64 {
        self.0
    }

    /// The number of whole milliseconds.
    pub const fn as_millis(self) -> u64 {
        self.0 / 1_000_000
    }

    /// The sum, saturating at the longest duration.
    pub const fn saturating_add(self, other: Nanos) -> Nanos {
        Nanos(self.0.saturating_add(other.0))
    }

    /// The difference, or zero where `other` is longer.
    pub const fn saturating_sub(self, other: Nanos) -> Nanos {
        Nanos(self.0.saturating_sub(other.0))
    }
}

impl Add for Nanos {
    type Output = Nanos;

    fn add(self, other: Nanos) -> Nanos {
        Nanos(self.0 + other.0)
    }
}

impl AddAssign for Nanos {
    fn add_assign(&mut self, other: Nanos) {
        self.0 += other.0;
    }
}

impl Mul<u64> for Nanos {
    type Output = Nanos;

    fn mul(self, factor: u64) -> Nanos {
        Nanos(self.0 * factor)
    }
}

impl fmt::Display for Nanos {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", ExactNanos(self.0))
    }
}

/// A difference of clock readings in nanoseconds, of either sign.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize,
)]
#[serde(transparent)]
pub struct SignedNanos(i64);

impl SignedNanos {
    /// No difference.
    pub const ZERO: SignedNanos = SignedNanos(0);

    /// A difference of `n` nanoseconds.
    pub const fn from_nanos(n: i64) -> SignedNanos {
        SignedNanos(n)
    }

    /// A difference of `n` milliseconds.
    pub const fn from_millis(n: i64) -> SignedNanos {
        SignedNanos(n * 1_000_000)
    }

    /// The number of nanoseconds.
    pub const fn as_nanos(self) -> i64 {
        self.0
    }
}

impl fmt::Display for SignedNanos {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(if self.0 < 0 { "-" } else { "+" })?;
        write!(f, "{}", ExactNanos(self.0.unsigned_abs()))
    }
}

/// An instant of the world: nanoseconds since the world began.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize,
)]
#[serde(transparent)]
pub struct WorldTime(u64);

impl WorldTime {
    /// The beginning of the world.
    pub const ZERO: WorldTime = WorldTime(0);

    /// The instant `n` nanoseconds after the beginning.
    pub const fn from_nanos(n: u64) -> WorldTime {
        WorldTime(n)
    }

    /// The instant `n` milliseconds after the beginning.
    pub const fn from_millis(n: u64) -> WorldTime {
        WorldTime(n * 1_000_000)
    }

    /// The instant `n` seconds after the beginning.
    pub const fn from_secs(n: u64) -> WorldTime {
        WorldTime(n * 1_000_000_000)
    }

    /// Nanoseconds since the beginning.
    pub const fn as_nanos(self) -> u64 {
        self.0
    }

    /// The time from `earlier` until this instant; zero when `earlier` is not earlier.
    pub const fn since(self, earlier: WorldTime) -> Nanos {
        Nanos(self.0.saturating_sub(earlier.0))
    }

    /// The instant `after` later, or the last instant there is.
    pub const fn saturating_add(self, after: Nanos) -> WorldTime {
        WorldTime(self.0.saturating_add(after.0))
    }
}

impl Add<Nanos> for WorldTime {
    type Output = WorldTime;

    fn add(self, after: Nanos) -> WorldTime {
        WorldTime(self.0 + after.0)
    }
}

impl fmt::Display for WorldTime {
    /// Exact seconds, with three, six or nine decimals: `2.350 s`.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let decimals = TimeUnit::SECONDS.exact_decimals(self.0).max(1).next_multiple_of(3);
        f.write_str(&TimeUnit::SECONDS.format(self.0, decimals))
    }
}

/// A reading of one node's clock, in nanoseconds.
///
/// The zero point lies [`LocalTime::EPOCH`] before the world's beginning, so that a clock that is
/// behind still shows a positive time. Readings of different nodes are not comparable, and one
/// node's readings may go back when its clock jumps.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize,
)]
#[serde(transparent)]
pub struct LocalTime(u64);

impl LocalTime {
    /// What a perfect clock shows when the world begins: 2^40 ns, about 18 minutes.
    pub const EPOCH: LocalTime = LocalTime(1 << 40);

    /// The reading of `n` nanoseconds.
    pub const fn from_nanos(n: u64) -> LocalTime {
        LocalTime(n)
    }

    /// The reading in nanoseconds.
    pub const fn as_nanos(self) -> u64 {
        self.0
    }

    /// The time from the reading `earlier` until this one; zero when `earlier` is not earlier.
    pub const fn since(self, earlier: LocalTime) -> Nanos {
        Nanos(self.0.saturating_sub(earlier.0))
    }

    /// The reading `after` later, or the last reading there is.
    pub const fn saturating_add(self, after: Nanos) -> LocalTime {
        LocalTime(self.0.saturating_add(after.0))
    }

    /// The reading moved by `by`; it stops at zero and at the last reading there is.
    pub const fn offset(self, by: SignedNanos) -> LocalTime {
        LocalTime(self.0.saturating_add_signed(by.0))
    }
}

impl Add<Nanos> for LocalTime {
    type Output = LocalTime;

    fn add(self, after: Nanos) -> LocalTime {
        LocalTime(self.0 + after.0)
    }
}

/// A duration as cluster files and scenarios write it.
#[cfg(feature = "file-schemas")]
impl schemars::JsonSchema for Nanos {
    fn schema_name() -> std::borrow::Cow<'static, str> {
        "duration".into()
    }

    fn json_schema(_: &mut schemars::SchemaGenerator) -> schemars::Schema {
        schemars::json_schema!({
            "title": Self::schema_name(),
            "type": "string",
            "pattern": r"^(\d+(\.\d+)? *(ns|us|µs|ms|s|min|m|h|d) *)+$",
            "examples": ["1s"],
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn durations_and_instants_read_like_a_person_would_write_them() {
        for (nanos, text) in [
            (0, "0 ns"),
            (7, "7 ns"),
            (1_500, "1.5 µs"),
            (400_000_000, "400 ms"),
            (2_350_000_000, "2.35 s"),
            (12_345_678, "12.345678 ms"),
        ] {
            assert_eq!(Nanos::from_nanos(nanos).to_string(), text);
        }
        assert_eq!(WorldTime::from_millis(2_350).to_string(), "2.350 s");
        assert_eq!(WorldTime::from_nanos(1_000_001_000).to_string(), "1.000001 s");
        assert_eq!(SignedNanos::from_millis(-20).to_string(), "-20 ms");
        assert_eq!(SignedNanos::from_millis(20).to_string(), "+20 ms");
    }

    #[test]
    fn a_clock_set_far_back_stops_at_zero_instead_of_wrapping() {
        let far_back = LocalTime::EPOCH.offset(SignedNanos::from_nanos(i64::MIN));
        assert_eq!(far_back.as_nanos(), 0);
        assert_eq!(far_back.since(LocalTime::EPOCH), Nanos::ZERO);
    }
}
