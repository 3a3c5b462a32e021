//! What both kinds of tests can be told, by their builders and by the environment.

use std::collections::BTreeMap;
use std::env;
use std::num::NonZeroU32;

use crate::random;

#[derive(Debug)]
pub(crate) struct Options {
    pub(crate) seed: Option<u64>,
    /// The runs of a cluster, or the cases of a storage test.
    pub(crate) count: u32,
    pub(crate) variables: BTreeMap<String, String>,
    pub(crate) must_reach: Vec<String>,
    pub(crate) known_failures: Vec<String>,
}

impl Options {
    pub(crate) fn new(count: u32) -> Options {
        Options {
            seed: None,
            count,
            variables: BTreeMap::new(),
            must_reach: Vec::new(),
            known_failures: Vec::new(),
        }
    }

    pub(crate) fn first_seed(&self) -> Result<u64, String> {
        let Some(text) = variable("QUORATE_SEED") else {
            return Ok(self.seed.unwrap_or_else(short_seed));
        };
        let parsed = match text.strip_prefix("0x") {
            Some(digits) => u64::from_str_radix(digits, 16),
            None if text == "random" => Ok(short_seed()),
            None => text.parse(),
        };
        parsed.map_err(|_| format!("QUORATE_SEED is {text:?}; give a number, or `random`"))
    }

    pub(crate) fn count(&self) -> Result<u64, String> {
        let count = match variable("QUORATE_RUNS") {
            Some(text) => text
                .parse::<NonZeroU32>()
                .map_err(|_| format!("QUORATE_RUNS is {text:?}; give a number above 0"))?,
            None => NonZeroU32::new(self.count).ok_or("a test needs at least one run or case")?,
        };
        Ok(count.get().into())
    }

    /// The flags that `quorate run` and `quorate crash` share.
    pub(crate) fn flags(&self) -> Vec<String> {
        let mut flags = vec!["--max-failures=1".to_owned()];
        flags.extend(variable("QUORATE_JOBS").map(|jobs| format!("--jobs={jobs}")));
        flags.extend(self.known_failures.iter().map(|name| format!("--known-failure={name}")));
        flags
    }
}

/// An empty variable counts as unset, as scripts expect.
pub(crate) fn variable(name: &str) -> Option<String> {
    env::var(name).ok().filter(|value| !value.is_empty())
}

/// People type it, and it is part of the names of folders.
fn short_seed() -> u64 {
    random::fresh() % 1_000_000_000
}
