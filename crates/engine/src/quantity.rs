//! The quantities of scenarios and cluster files: `150ms`, `1.5%`, `64KiB`, and ranges like
//! `100ms..2s`.
//!
//! [`quorate_base::units`] parses the values, with its strict syntax.

use std::fmt;
use std::marker::PhantomData;

use quorate_base::Error;
use quorate_base::units::{self, Syntax};
use serde::de::{self, Deserialize, Deserializer, SeqAccess, Visitor};

use crate::document::{ONE_OR_LIST, refusal};
use crate::{Nanos, Stream};

/// A share in parts per million, from 0 to 1,000,000.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Ppm(pub u32);

impl Ppm {
    /// 100 %.
    pub const ALL: Ppm = Ppm(1_000_000);

    /// This share of a number, rounded down.
    pub fn of(self, number: u64) -> u64 {
        (u128::from(number) * u128::from(self.0) / 1_000_000) as u64
    }
}

/// A size in bytes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Bytes(pub u64);

/// A quantity that can be parsed, and drawn from a range.
pub trait Quantity: Copy + Ord {
    /// The kind of quantity and its syntax, for error messages.
    const HOW: &'static str;

    /// A range of this quantity, for error messages.
    #[doc(hidden)]
    const RANGE: &'static str = "MIN..MAX";

    /// Parses a quantity; `None` if the text is invalid.
    fn read(text: &str) -> Option<Self>;

    /// A drawn value is rounded down to a multiple of this, but not below the range's minimum.
    const GRAIN: u64 = 1;

    /// Converts a TOML number; `None` if the quantity needs a unit.
    fn from_number(_number: u64) -> Option<Self> {
        None
    }

    /// The value in the smallest unit.
    fn as_u64(self) -> u64;

    /// The inverse of [`Quantity::as_u64`], for numbers between those of two existing values.
    fn from_u64(number: u64) -> Self;
}

impl Quantity for Nanos {
    const HOW: &'static str = "a duration in ns, us, ms, s, min or h, like \"150ms\"";
    const RANGE: &'static str = "100ms..2s";

    /// A microsecond, so that people can read the drawn values.
    const GRAIN: u64 = 1_000;

    fn read(text: &str) -> Option<Nanos> {
        let duration = units::parse_duration(text, Syntax::Strict)?;
        duration.as_nanos().try_into().ok().map(Nanos::from_nanos)
    }

    fn as_u64(self) -> u64 {
        self.as_nanos()
    }

    fn from_u64(number: u64) -> Nanos {
        Nanos::from_nanos(number)
    }
}

impl Quantity for Ppm {
    const HOW: &'static str = "a share in % or ppm, at most 100%, like \"1.5%\" or \"200ppm\"";
    const RANGE: &'static str = "1%..5%";

    fn read(text: &str) -> Option<Ppm> {
        units::parse_ppm(text, Syntax::Strict).map(Ppm)
    }

    fn as_u64(self) -> u64 {
        u64::from(self.0)
    }

    fn from_u64(number: u64) -> Ppm {
        Ppm(number as u32)
    }
}

impl Quantity for Bytes {
    const HOW: &'static str = "a size in B, KiB, MiB or GiB, like \"64KiB\"";
    const RANGE: &'static str = "4KiB..1MiB";

    fn read(text: &str) -> Option<Bytes> {
        units::parse_bytes(text, Syntax::Strict).map(Bytes)
    }

    fn as_u64(self) -> u64 {
        self.0
    }

    fn from_u64(number: u64) -> Bytes {
        Bytes(number)
    }
}

impl Quantity for u32 {
    const HOW: &'static str = "a whole number, like 5";
    const RANGE: &'static str = "1..3";

    fn read(text: &str) -> Option<u32> {
        units::parse_count(text).and_then(Self::from_number)
    }

    fn from_number(number: u64) -> Option<u32> {
        u32::try_from(number).ok()
    }

    fn as_u64(self) -> u64 {
        u64::from(self)
    }

    fn from_u64(number: u64) -> u32 {
        number as u32
    }
}

/// An inclusive range, from which each use draws a new value.
///
/// Written as one value, or as `MIN..MAX`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Within<T> {
    /// The smallest value.
    pub least: T,
    /// The largest value.
    pub most: T,
}

impl<T: Quantity> Within<T> {
    /// The range with only this value.
    pub const fn exactly(value: T) -> Within<T> {
        Within { least: value, most: value }
    }

    /// From `least` to `most`, which must not be smaller.
    pub const fn new(least: T, most: T) -> Within<T> {
        Within { least, most }
    }

    /// Draws a value uniformly. Takes one draw from the stream, whatever the bounds.
    pub fn draw(self, stream: &mut Stream) -> T {
        let (least, most) = (self.least.as_u64(), self.most.as_u64());
        let drawn = least + stream.below((most - least).saturating_add(1));
        T::from_u64((drawn - drawn % T::GRAIN).max(least))
    }

    /// Draws a value of any order of magnitude, each as likely as the others. Takes two draws.
    pub fn draw_magnitude(self, stream: &mut Stream) -> T {
        let (least, most) = (self.least.as_u64().max(1), self.most.as_u64().max(1));
        let doublings = (most / least).max(1).ilog2();
        let from = least << stream.below(u64::from(doublings) + 1);
        let until = from.saturating_mul(2).min(most).max(from);
        T::from_u64(from + stream.below(until - from + 1))
    }
}

impl Within<Nanos> {
    /// Scales both bounds by `part`, rounded down to microseconds.
    #[must_use]
    pub fn scaled(self, part: Ppm) -> Within<Nanos> {
        let scaled = |time: Nanos| Nanos::from_micros(part.of(time.as_nanos()) / 1_000);
        Within::new(scaled(self.least), scaled(self.most))
    }
}

/// Reads a quantity, and answers a wrong value with all the forms that its field takes.
struct Forms<T> {
    takes_range: bool,
    quantity: PhantomData<T>,
}

impl<T: Quantity> Forms<T> {
    const SINGLE: Self = Forms { takes_range: false, quantity: PhantomData };
    const SINGLE_OR_RANGE: Self = Forms { takes_range: true, quantity: PhantomData };

    fn read(&self, text: &str) -> Result<Within<T>, Error> {
        let (least, most) = text.split_once("..").unwrap_or((text, text));
        let within = Within::new(self.read_bound(least)?, self.read_bound(most)?);
        if within.least != within.most && !self.takes_range {
            return Err(Error::with_remedy(
                "a range is not possible here",
                format!("write {self}"),
            ));
        }
        if within.least > within.most {
            let what = format!("the range '{text}' is empty");
            return Err(Error::with_remedy(what, "write the smaller value first"));
        }
        Ok(within)
    }

    fn read_bound(&self, text: &str) -> Result<T, Error> {
        T::read(text).ok_or_else(|| self.refuse(format_args!("'{}'", text.trim())))
    }

    fn refuse(&self, found: impl fmt::Display) -> Error {
        Error::with_remedy(format!("{found} is not what belongs here"), format!("write {self}"))
    }
}

impl<T: Quantity> fmt::Display for Forms<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.takes_range {
            true => write!(f, "{}, or a range, like \"{}\"", T::HOW, T::RANGE),
            false => f.write_str(T::HOW),
        }
    }
}

impl<T: Quantity> Visitor<'_> for Forms<T> {
    type Value = Within<T>;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{self}")
    }

    fn visit_str<E: de::Error>(self, text: &str) -> Result<Within<T>, E> {
        self.read(text).map_err(refusal)
    }

    fn visit_i64<E: de::Error>(self, number: i64) -> Result<Within<T>, E> {
        let value = u64::try_from(number).ok().and_then(T::from_number);
        value.map(Within::exactly).ok_or_else(|| refusal(self.refuse(number)))
    }
}

impl<'de, T: Quantity> Deserialize<'de> for Within<T> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Within<T>, D::Error> {
        deserializer.deserialize_any(Forms::SINGLE_OR_RANGE)
    }
}

/// Reads one quantity, not a range: for `#[serde(deserialize_with = "single")]`.
///
/// # Errors
/// If the value is a range, or no such quantity.
pub fn single<'de, T: Quantity, D: Deserializer<'de>>(deserializer: D) -> Result<T, D::Error> {
    Ok(deserializer.deserialize_any(Forms::<T>::SINGLE)?.least)
}

/// One value, or a list of which each run draws one; never empty.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Choices<T>(Vec<T>);

impl<T> Choices<T> {
    /// A choice among these values.
    ///
    /// # Panics
    /// If the list is empty.
    pub fn new(choices: Vec<T>) -> Choices<T> {
        assert!(!choices.is_empty(), "a choice needs something to choose from");
        Choices(choices)
    }

    /// The values, as they were listed.
    pub fn all(&self) -> &[T] {
        &self.0
    }

    /// Takes one draw. A choice that is listed twice is twice as likely.
    pub fn draw<'a>(&'a self, stream: &mut Stream) -> &'a T {
        stream.pick(&self.0)
    }
}

struct OneOrMany<T>(PhantomData<T>);

impl<'de, T: Deserialize<'de>> Visitor<'de> for OneOrMany<T> {
    type Value = Choices<T>;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("one value, or a list to choose from")
    }

    fn visit_newtype_struct<D: Deserializer<'de>>(self, inner: D) -> Result<Choices<T>, D::Error> {
        inner.deserialize_any(self)
    }

    fn visit_i64<E: de::Error>(self, number: i64) -> Result<Choices<T>, E> {
        use serde::de::IntoDeserializer;
        T::deserialize(number.into_deserializer()).map(|one| Choices(vec![one]))
    }

    fn visit_str<E: de::Error>(self, text: &str) -> Result<Choices<T>, E> {
        use serde::de::IntoDeserializer;
        T::deserialize(text.into_deserializer()).map(|one| Choices(vec![one]))
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut list: A) -> Result<Choices<T>, A::Error> {
        let mut choices = Vec::new();
        while let Some(choice) = list.next_element()? {
            choices.push(choice);
        }
        if choices.is_empty() {
            return Err(refusal(Error::with_remedy(
                "the list is empty",
                "give at least one value",
            )));
        }
        Ok(Choices(choices))
    }
}

impl<'de, T: Deserialize<'de>> Deserialize<'de> for Choices<T> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Choices<T>, D::Error> {
        deserializer.deserialize_newtype_struct(ONE_OR_LIST, OneOrMany(PhantomData))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::NoiseSeed;

    #[test]
    fn quantities_are_read_as_people_write_them() {
        for (text, nanos) in [
            ("8s", 8_000_000_000),
            ("150ms", 150_000_000),
            ("1.5 ms", 1_500_000),
            ("0.25s", 250_000_000),
            ("2min", 120_000_000_000),
            ("10m", 600_000_000_000),
            ("1h30m", 5_400_000_000_000),
            ("7us", 7_000),
            ("7µs", 7_000),
            ("0ns", 0),
        ] {
            assert_eq!(Nanos::read(text), Some(Nanos::from_nanos(nanos)), "{text}");
        }
        for text in
            ["", "s", "8", "8x", "-1s", "1.s", ".5s", "0.5ns", "1e3s", "1m30", "99999999999h"]
        {
            assert_eq!(Nanos::read(text), None, "{text}");
        }
        assert_eq!(Ppm::read("1.5%"), Some(Ppm(15_000)));
        assert_eq!(Ppm::read("100%"), Some(Ppm(1_000_000)));
        assert_eq!(Ppm::read("200ppm"), Some(Ppm(200)));
        assert_eq!(Ppm::read("100.1%"), None);
        assert_eq!(Ppm::read("0.00001%"), None);
        assert_eq!(Bytes::read("64KiB"), Some(Bytes(65_536)));
        assert_eq!(Bytes::read("2GiB"), Some(Bytes(2 << 30)));
        assert_eq!(Bytes::read("1.5MB"), Some(Bytes(1_500_000)));
        assert_eq!(Bytes::read("12B"), Some(Bytes(12)));
    }

    #[test]
    fn a_range_includes_both_ends_and_an_empty_one_is_refused() {
        let within = Forms::<u32>::SINGLE_OR_RANGE.read("3..5").unwrap();
        let mut stream = Stream::new(NoiseSeed(1), "test", 0, 0);
        let drawn: Vec<u32> = (0..50).map(|_| within.draw(&mut stream)).collect();
        for value in 3..=5 {
            assert!(drawn.contains(&value));
        }
        assert!(drawn.iter().all(|value| (3..=5).contains(value)));
        let times = Forms::<Nanos>::SINGLE_OR_RANGE.read("1500ns..1ms").unwrap();
        for _ in 0..50 {
            let time = times.draw(&mut stream).as_nanos();
            assert!(
                time == 1_500 || time.is_multiple_of(1_000) && (1_500..=1_000_000).contains(&time)
            );
        }
        assert!(Forms::<Nanos>::SINGLE_OR_RANGE.read("100ms...2s").is_err());
        assert!(Forms::<u32>::SINGLE_OR_RANGE.read("5..3").unwrap_err().what.ends_with("is empty"));
        assert!(
            Forms::<Nanos>::SINGLE_OR_RANGE
                .read("1s..2")
                .unwrap_err()
                .what
                .contains("'2' is not what")
        );
    }

    #[test]
    fn a_semicolon_in_a_value_does_not_begin_the_remedy() {
        #[derive(Debug, serde::Deserialize)]
        struct Values {
            #[serde(rename = "count")]
            _count: Option<Within<u32>>,
            #[serde(rename = "seed")]
            _seed: Option<crate::Seed>,
        }
        let count = crate::document::read::<Values>("f", "count = '1; 2'").unwrap_err();
        assert_eq!(count.what, "'1; 2' is not what belongs here");
        assert_eq!(count.remedy, "write a whole number, like 5, or a range, like \"1..3\"");
        let seed = crate::document::read::<Values>("f", "seed = '1; 2'").unwrap_err();
        assert!(seed.what.starts_with("'1; 2' is not a seed"), "{seed:?}");
        assert_eq!(seed.remedy, "correct the value at this place");
    }
}
