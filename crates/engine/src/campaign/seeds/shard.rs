//! Parts of a campaign, for several machines.

use std::fmt;
use std::str::FromStr;

use serde::{Deserialize, Deserializer, Serialize, Serializer};
use thiserror::Error;

use crate::Seed;

/// Part `K/N` of a campaign: every N-th seed, starting with the K-th.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Shard {
    of: u64,
    number: u64,
}

/// Why a text is not a shard.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
#[error("'{0}' is not a part of a campaign: write K/N with K from 1 to N, like 2/8")]
pub struct ShardError(String);

impl FromStr for Shard {
    type Err = ShardError;

    fn from_str(text: &str) -> Result<Shard, ShardError> {
        let numbers = text.split_once('/').and_then(|(number, of)| {
            let (number, of) = (number.parse::<u64>().ok()?, of.parse::<u64>().ok()?);
            (1..=of).contains(&number).then_some(Shard { of, number })
        });
        numbers.ok_or_else(|| ShardError(text.to_owned()))
    }
}

impl fmt::Display for Shard {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}", self.number, self.of)
    }
}

impl Serialize for Shard {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(self)
    }
}

impl<'de> Deserialize<'de> for Shard {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Shard, D::Error> {
        String::deserialize(deserializer)?.parse().map_err(serde::de::Error::custom)
    }
}

impl Shard {
    /// All of a campaign.
    pub const WHOLE: Shard = Shard { of: 1, number: 1 };

    /// Which part it is, counted from 1.
    #[doc(hidden)]
    pub fn number(self) -> u64 {
        self.number
    }

    /// The number of shards in the whole campaign.
    #[doc(hidden)]
    pub fn count(self) -> u64 {
        self.of
    }

    /// All shards of the whole campaign.
    pub(crate) fn all(self) -> impl Iterator<Item = Shard> {
        (1..=self.of).map(move |number| Shard { number, ..self })
    }

    /// Whether both shards belong to a division into the same number of shards, and differ.
    pub(crate) fn is_sibling(self, other: Shard) -> bool {
        self.of == other.of && self.number != other.number
    }

    /// How many of a campaign's first `seeds` this shard contains; `u64::MAX` means no limit.
    pub(crate) fn share(self, seeds: u64) -> u64 {
        match seeds {
            u64::MAX => seeds,
            _ => seeds / self.of + u64::from(seeds % self.of >= self.number),
        }
    }

    /// The seed at an index in this shard, in a campaign whose first seed is `from`.
    #[doc(hidden)]
    #[must_use]
    pub fn seed(self, from: Seed, index: u64) -> Seed {
        Seed(from.0.wrapping_add(index.wrapping_mul(self.of)).wrapping_add(self.number - 1))
    }

    /// The index of a seed in this shard, if the shard contains it.
    pub(crate) fn index(self, from: Seed, seed: Seed) -> Option<u64> {
        let offset = seed.0.wrapping_sub(from.0);
        (offset % self.of == self.number - 1).then_some(offset / self.of)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_invalid_shard_is_refused() {
        assert_eq!("2/8".parse::<Shard>().map(|shard| shard.to_string()), Ok("2/8".to_owned()));
        for text in ["", "1", "0/3", "4/3", "1/0", "a/b", "-1/3"] {
            assert!(text.parse::<Shard>().is_err(), "{text}");
        }
    }

    #[test]
    fn the_place_of_a_seed_in_a_shard_is_the_inverse_of_the_seed_at_a_place() {
        let (from, shard) = (Seed(u64::MAX - 4), Shard { of: 3, number: 2 });
        let seeds: Vec<Seed> = (0..3).map(|index| shard.seed(from, index)).collect();
        assert_eq!(seeds, [Seed(u64::MAX - 3), Seed(u64::MAX), Seed(2)]);
        for (index, seed) in (0..).zip(seeds) {
            assert_eq!(shard.index(from, seed), Some(index));
            assert_eq!(shard.index(from, Seed(seed.0.wrapping_add(1))), None);
        }
    }
}
