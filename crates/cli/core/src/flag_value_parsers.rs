//! The value parsers of flags: durations, sizes, shares, counts, seeds and addresses. Each error
//! says how to write the value.

use std::net::{SocketAddr, ToSocketAddrs};
use std::str::FromStr;
use std::time::Duration;

use clap::builder::{PossibleValue, PossibleValuesParser, TypedValueParser};
use quorate_base::spelling::{with_hyphens, with_underscores};
use quorate_base::units::{self, Syntax};
use quorate_engine::{Seed, SeedError};

/// Reads a positive duration whose nanoseconds fit a `u64`.
pub fn parse_duration(text: &str) -> Result<Duration, String> {
    let problem = match units::parse_duration(text, Syntax::Lenient) {
        None => "is not a duration: write numbers with units, as in 500ms, 90s, 5m or 1h30m",
        Some(Duration::ZERO) => "is too short: it has to be longer than zero",
        Some(duration) if duration <= Duration::from_nanos(u64::MAX) => return Ok(duration),
        Some(_) => "is too long: the longest duration is 584 years",
    };
    Err(format!("'{text}' {problem}"))
}

/// Reads a positive size in bytes.
pub fn parse_bytes(text: &str) -> Result<u64, String> {
    let problem = match units::parse_bytes(text, Syntax::Lenient) {
        Some(0) => "is too small",
        Some(bytes) => return Ok(bytes),
        None => "is not a size",
    };
    Err(format!("'{text}' {problem}: write bytes with a unit, as in 800MB, 512MiB or 2GiB"))
}

/// Reads a share, in parts per million.
pub fn parse_ppm(text: &str) -> Result<u32, String> {
    units::parse_ppm(text, Syntax::Lenient)
        .ok_or_else(|| format!("'{text}' is not a share: write 0% to 100%, as in 5% or 0.5%"))
}

pub fn parse_address(text: &str) -> Result<SocketAddr, String> {
    if let Ok(port) = text.parse::<u16>() {
        return Ok(SocketAddr::from(([127, 0, 0, 1], port)));
    }
    let mut addresses = text.to_socket_addrs().map_err(|error| {
        format!("{error}: write HOST:PORT, as in localhost:3000, or a port number")
    })?;
    addresses.next().ok_or_else(|| format!("'{text}' has no address"))
}

pub fn parse_seed(text: &str) -> Result<Seed, String> {
    text.parse().map_err(|error: SeedError| error.to_string())
}

/// Reads a number that may not be 0.
pub fn parse_count<T: FromStr>(text: &str) -> Result<T, String> {
    parse_from(1, text)
}

/// Reads a number that may be 0.
pub fn parse_number<T: FromStr>(text: &str) -> Result<T, String> {
    parse_from(0, text)
}

fn parse_from<T: FromStr>(min: u8, text: &str) -> Result<T, String> {
    text.parse().map_err(|_| {
        let is_number = !text.is_empty() && text.chars().all(|c| c.is_ascii_digit());
        let is_zero = text.chars().all(|c| c == '0');
        match is_number && !is_zero {
            true => "the number is too large".to_owned(),
            false => format!("give a whole number from {min} on"),
        }
    })
}

/// Parses one of some names, each with its value, its aliases and its help. In a name, `-` and
/// `_` stand for each other.
pub fn one_of<T: Copy + Send + Sync + 'static>(
    values: impl IntoIterator<Item = (T, PossibleValue)>,
) -> impl TypedValueParser<Value = T> {
    let values = Vec::from_iter(values.into_iter().map(|(meaning, value)| {
        let names = value.get_name_and_aliases();
        let spellings =
            Vec::from_iter(names.flat_map(|it| [with_hyphens(it), with_underscores(it)]));
        (meaning, value.aliases(spellings))
    }));
    PossibleValuesParser::new(values.iter().map(|(_, value)| value.clone())).map(move |name| {
        let found = values.iter().find(|(_, value)| value.matches(&name, false));
        found.expect("it is a possible value").0
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn durations_and_sizes_have_to_be_positive_and_fit_64_bits() {
        assert_eq!(parse_duration("1h30m"), Ok(Duration::from_secs(5_400)));
        assert_eq!(parse_bytes("1024"), Ok(1024));
        for text in ["", "0", "0s", "0B", "999999999999d", "99999999999GiB"] {
            assert!(parse_duration(text).is_err() && parse_bytes(text).is_err(), "{text}");
        }
    }

    #[test]
    fn a_refused_number_is_answered_with_what_is_expected() {
        assert_eq!(parse_number::<u8>("0"), Ok(0));
        assert_eq!(parse_count::<std::num::NonZeroU64>("17").map(u64::from), Ok(17));
        for (text, error) in [
            ("0", "give a whole number from 1 on"),
            ("", "give a whole number from 1 on"),
            ("2x", "give a whole number from 1 on"),
            ("256", "the number is too large"),
        ] {
            assert_eq!(parse_count::<std::num::NonZeroU8>(text), Err(error.to_owned()), "{text}");
        }
    }
}
