//! The name of a run, which says how to repeat it.

use std::fmt;

use serde::{Deserialize, Serialize};

use crate::Seed;
use crate::campaign::Shard;

/// The name of a run in reports and folders. No two runs of one subject have the same.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
#[non_exhaustive]
pub enum RunName {
    /// This seed alone draws the run, so `--seed` repeats it.
    Seed(Seed),
    /// The run continues earlier ones of a [search](crate::campaign::Search). Its own seed draws only its
    /// end, so it takes the whole campaign to repeat it.
    InCampaign {
        /// The campaign's first seed.
        from: Seed,
        /// The part of the campaign.
        shard: Shard,
        /// The run's place among the subject's runs in that part, counted from 1.
        number: u64,
    },
    /// `quorate replay --variant` draws the run from a stored one, with this number.
    Variant(u32),
}

impl RunName {
    /// The name of a subject's run as that of a folder, such as `store-3` or `store-from-1-run-3`.
    #[must_use]
    pub fn file_name(self, subject: &str) -> String {
        let subject = subject.replace("::", "-");
        match self {
            RunName::Seed(seed) => format!("{subject}-{seed}"),
            RunName::InCampaign { from, shard: Shard::WHOLE, number } => {
                format!("{subject}-from-{from}-run-{number}")
            }
            RunName::InCampaign { from, shard, number } => {
                let shard = format!("{}-of-{}", shard.number(), shard.count());
                format!("{subject}-from-{from}-shard-{shard}-run-{number}")
            }
            RunName::Variant(number) => format!("{subject}-variant-{number}"),
        }
    }
}

impl fmt::Display for RunName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            RunName::Seed(seed) => write!(f, "seed {seed}"),
            RunName::InCampaign { from, shard: Shard::WHOLE, number } => {
                write!(f, "run {number} of the campaign from seed {from}")
            }
            RunName::InCampaign { from, shard, number } => {
                write!(f, "run {number} of shard {shard} of the campaign from seed {from}")
            }
            RunName::Variant(number) => write!(f, "variant {number} of a stored run"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_third_runs_of_different_campaigns_have_different_folders() {
        let third = |shard| RunName::InCampaign { from: Seed(1), shard, number: 3 };
        let names = [RunName::Seed(Seed(3)), third(Shard::WHOLE), third("2/8".parse().unwrap())];
        assert_eq!(
            names.map(|name| name.file_name("store")),
            ["store-3", "store-from-1-run-3", "store-from-1-shard-2-of-8-run-3"]
        );
    }
}
