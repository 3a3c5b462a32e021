//! Parses and formats durations, sizes and shares, for flags, scenarios, cluster files and reports.
//!
//! The module is in this crate because the checker may depend on no other. It uses no floating
//! point, so a value is the same on every machine.

use std::fmt;
use std::time::Duration;

const SECOND: u64 = 1_000_000_000;

/// Whether a parser accepts the shorthands that are usual in flags.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Syntax {
    /// For files, where a shorthand is more likely a typo, as in the range `100ms...2s`.
    Strict,
    /// For flags. Also accepts `.5s` and `5.s` as Go does, a size without its `B`, and a share
    /// without its `%`. Rounds a fraction of the smallest unit down instead of refusing it.
    Lenient,
}

/// Parses one or more numbers with units, which add up: `150ms`, `1.5s`, `1h30m`.
///
/// `None` if the text is invalid or the value too large, as for all parsers here.
#[must_use]
pub fn parse_duration(text: &str, syntax: Syntax) -> Option<Duration> {
    let (mut rest, mut total) = (text, 0_u128);
    loop {
        let (number, after) = split_number(rest);
        let (unit, after) = after.split_at(after.find(is_in_number).unwrap_or(after.len()));
        let unit = match unit.trim_end() {
            "ns" => 1,
            "us" | "µs" | "μs" => 1_000,
            "ms" => 1_000_000,
            "s" => SECOND,
            "m" | "min" => 60 * SECOND,
            "h" => 3_600 * SECOND,
            "d" => 86_400 * SECOND,
            "w" => 7 * 86_400 * SECOND,
            _ => return None,
        };
        total = total.checked_add(multiply(number, unit, syntax)?)?;
        if after.is_empty() {
            let second = u128::from(SECOND);
            return Some(Duration::new((total / second).try_into().ok()?, (total % second) as u32));
        }
        rest = after;
    }
}

/// Parses a size into bytes: `800MB`, `64MiB`. The unit's case does not matter.
#[must_use]
pub fn parse_bytes(text: &str, syntax: Syntax) -> Option<u64> {
    let (number, unit) = split_number(text);
    let unit = match (unit.to_ascii_lowercase().as_str(), syntax) {
        ("b", _) | ("", Syntax::Lenient) => 1,
        ("kb", _) | ("k", Syntax::Lenient) => 1_000,
        ("mb", _) | ("m", Syntax::Lenient) => 1_000_000,
        ("gb", _) | ("g", Syntax::Lenient) => 1_000_000_000,
        ("kib", _) => 1 << 10,
        ("mib", _) => 1 << 20,
        ("gib", _) => 1 << 30,
        _ => return None,
    };
    multiply(number, unit, syntax)?.try_into().ok()
}

/// Parses a share of at most 100 % into parts per million: `1.5%`, `200ppm`.
#[must_use]
pub fn parse_ppm(text: &str, syntax: Syntax) -> Option<u32> {
    let (number, unit) = split_number(text);
    let unit = match (unit, syntax) {
        ("%", _) | ("", Syntax::Lenient) => 10_000,
        ("ppm", _) => 1,
        _ => return None,
    };
    multiply(number, unit, syntax)?.try_into().ok().filter(|ppm| *ppm <= 1_000_000)
}

/// Parses a whole number without a unit.
#[must_use]
pub fn parse_count(text: &str) -> Option<u64> {
    let (number, "") = split_number(text) else { return None };
    multiply(number, 1, Syntax::Strict)?.try_into().ok()
}

const fn is_in_number(character: char) -> bool {
    matches!(character, '0'..='9' | '.')
}

/// Splits the leading digits and points from the rest, and trims both.
fn split_number(text: &str) -> (&str, &str) {
    let text = text.trim();
    let (number, rest) = text.split_at(text.find(|c| !is_in_number(c)).unwrap_or(text.len()));
    (number, rest.trim_start())
}

/// Multiplies a decimal number from [`split_number`] by `unit`.
fn multiply(number: &str, unit: u64, syntax: Syntax) -> Option<u128> {
    if matches!(number, "" | ".") {
        return None;
    }
    let (whole, fraction) = number.split_once('.').unwrap_or((number, "0"));
    let mut is_strict = !whole.is_empty() && !fraction.is_empty();
    // Long multiplication from the last digit on, so that no number of decimals overflows.
    let mut carry = 0;
    for digit in fraction.chars().rev() {
        let product = u64::from(digit.to_digit(10)?) * unit + carry;
        is_strict &= product.is_multiple_of(10);
        carry = product / 10;
    }
    let whole: u128 = if whole.is_empty() { 0 } else { whole.parse().ok()? };
    let value = whole.checked_mul(unit.into())?.checked_add(carry.into())?;
    (is_strict || syntax == Syntax::Lenient).then_some(value)
}

/// A decimal unit of time, from nanoseconds to seconds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TimeUnit {
    nanos: u64,
    symbol: &'static str,
}

impl TimeUnit {
    /// Seconds.
    pub const SECONDS: Self = Self { nanos: SECOND, symbol: "s" };

    /// The largest unit in which `nanos` is at least 1; nanoseconds for 0.
    #[must_use]
    pub const fn fitting(nanos: u64) -> Self {
        match nanos {
            SECOND.. => Self::SECONDS,
            1_000_000.. => Self { nanos: 1_000_000, symbol: "ms" },
            1_000.. => Self { nanos: 1_000, symbol: "µs" },
            _ => Self { nanos: 1, symbol: "ns" },
        }
    }

    /// The number of decimals that show every nanosecond.
    #[must_use]
    pub const fn max_decimals(self) -> u32 {
        self.nanos.ilog10()
    }

    /// The fewest decimals that show `nanos` exactly.
    #[must_use]
    pub fn exact_decimals(self, nanos: u64) -> u32 {
        let is_needed = |decimals: &u32| !nanos.is_multiple_of(self.nanos / 10_u64.pow(*decimals));
        (0..self.max_decimals()).take_while(is_needed).count() as u32
    }

    /// Formats `nanos` in this unit, rounded down to `decimals`, or to [`Self::max_decimals`].
    #[must_use]
    pub fn format(self, nanos: u64, decimals: u32) -> String {
        let decimals = decimals.min(self.max_decimals());
        let (whole, symbol) = (nanos / self.nanos, self.symbol);
        let fraction = nanos % self.nanos / (self.nanos / 10_u64.pow(decimals));
        match decimals as usize {
            0 => format!("{whole} {symbol}"),
            width => format!("{whole}.{fraction:0width$} {symbol}"),
        }
    }
}

/// Displays nanoseconds with all their significant digits: `210 µs`, `12.30405 s`.
#[derive(Clone, Copy, Debug)]
pub struct ExactNanos(pub u64);

impl fmt::Display for ExactNanos {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let unit = TimeUnit::fitting(self.0);
        f.pad(&unit.format(self.0, unit.exact_decimals(self.0)))
    }
}

/// Displays nanoseconds with about three digits: `12.3 ms`, `4 min 12 s`. It rounds down, so that
/// 999.9 ms never becomes `1000 ms`.
#[derive(Clone, Copy, Debug)]
pub struct RoundedNanos(pub u64);

/// Saturates at 584 years.
impl From<Duration> for RoundedNanos {
    fn from(duration: Duration) -> Self {
        Self(duration.as_nanos().try_into().unwrap_or(u64::MAX))
    }
}

impl fmt::Display for RoundedNanos {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (unit, seconds) = (TimeUnit::fitting(self.0), self.0 / SECOND);
        f.pad(&match seconds {
            0..60 => unit.format(self.0, 2 - (self.0 / unit.nanos).max(1).ilog10()),
            60..3_600 => format!("{} min {:02} s", seconds / 60, seconds % 60),
            3_600..86_400 => format!("{} h {:02} min", seconds / 3_600, seconds / 60 % 60),
            _ => format!("{} d {:02} h", seconds / 86_400, seconds / 3_600 % 24),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::Syntax::{Lenient, Strict};
    use super::*;

    fn check<T: PartialEq + fmt::Debug + Copy>(
        parse: impl Fn(&str, Syntax) -> Option<T>,
        valid: &[(&str, T)],
        shorthands: &[(&str, T)],
        invalid: &[&str],
    ) {
        let both = |text| (parse(text, Strict), parse(text, Lenient));
        for &(text, value) in valid {
            assert_eq!(both(text), (Some(value), Some(value)), "{text}");
        }
        for &(text, value) in shorthands {
            assert_eq!(both(text), (None, Some(value)), "{text}");
        }
        for text in invalid {
            assert_eq!(both(text), (None, None), "{text}");
        }
    }

    #[test]
    fn durations_are_parsed_in_every_unit_and_in_sums() {
        let nines = "9".repeat(38);
        check(
            |text, syntax| parse_duration(text, syntax).map(|time| time.as_nanos()),
            &[
                ("0ns", 0),
                ("3us4µs15ns", 7_015),
                ("500ms", 500_000_000),
                ("1.5s", 1_500_000_000),
                ("10m", 600_000_000_000),
                ("1h30m", 5_400_000_000_000),
                (" 1 h 30 min ", 5_400_000_000_000),
                ("2d", 172_800_000_000_000),
                ("9000000h", 32_400_000_000_000_000_000),
            ],
            &[(".5us", 500), ("1.ns", 1), ("1.5ns", 1), (&format!("0.{nines}{nines}us"), 999)],
            &["", "90", "s", ".s", "-1s", "+1s", "1.2.3s", "1e3s", "1m30", "1 2s", "1 week", "5µ"],
        );
        for huge in [format!("{nines}d"), format!("{nines}ns"), format!("{nines}ns").repeat(4)] {
            assert_eq!(parse_duration(&huge, Lenient), None, "{huge}");
        }
    }

    #[test]
    fn sizes_are_parsed_in_decimal_and_binary_units() {
        check(
            parse_bytes,
            &[("0B", 0), ("800MB", 800_000_000), ("64MiB", 64 << 20), ("1.5 gib", 3 << 29)],
            &[("1024", 1024), ("10k", 10_000), ("10m", 10_000_000), ("0.1KiB", 102)],
            &["", "MB", "-1", "1MB1B", "1 fortnight", "99999999999GiB"],
        );
    }

    #[test]
    fn shares_and_counts_are_parsed_within_their_bounds() {
        check(
            parse_ppm,
            &[("5%", 50_000), ("100 %", 1_000_000), ("200ppm", 200)],
            &[("0.5", 5_000), ("0", 0), ("0.00001%", 0)],
            &["", "%", "-1%", "100.1%", "5‰", "half"],
        );
        check(|text, _| parse_count(text), &[(" 5", 5), ("5.0", 5)], &[], &["", "5.5", "5.", "5s"]);
    }

    #[test]
    fn times_are_displayed_in_the_unit_that_fits_and_parse_again() {
        for (nanos, exact, rounded) in [
            (0, "0 ns", "0 ns"),
            (70, "70 ns", "70 ns"),
            (1_239, "1.239 µs", "1.23 µs"),
            (210_000, "210 µs", "210 µs"),
            (12_390_000, "12.39 ms", "12.3 ms"),
            (999_999_999, "999.999999 ms", "999 ms"),
            (4_000_000_010, "4.00000001 s", "4.00 s"),
            (59_990_000_000, "59.99 s", "59.9 s"),
            (252_000_000_000, "252 s", "4 min 12 s"),
            (10_980_000_000_000, "10980 s", "3 h 03 min"),
            (190_800_000_000_000, "190800 s", "2 d 05 h"),
        ] {
            assert_eq!(ExactNanos(nanos).to_string(), exact);
            assert_eq!(RoundedNanos(nanos).to_string(), rounded);
            assert_eq!(parse_duration(exact, Strict), Some(Duration::from_nanos(nanos)));
        }
        assert_eq!(TimeUnit::SECONDS.format(2_000_999, 6), "0.002000 s");
    }
}
