//! What has become of a mutant.

use serde::{Deserialize, Serialize};

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Outcome {
    /// A run reported a violation.
    Caught { violation: String, scenario: String, seed: u64 },
    /// It took many times as long as the original, and was stopped.
    Hung,
    /// The program crashed.
    Died(String),
    /// It changed the hashes of this many runs, and none reported it. Scenario and seed are the first one's.
    Unreported { changed_runs: u64, scenario: String, seed: u64 },
    /// Runs execute its place, but all that were tried kept their hashes.
    NoEffect,
    /// No run of the original executed its place.
    NotReached,
}

impl Outcome {
    pub(crate) fn is_caught(&self) -> bool {
        !matches!(self, Outcome::Unreported { .. } | Outcome::NoEffect | Outcome::NotReached)
    }

    pub(crate) fn name(&self) -> &'static str {
        match self {
            Outcome::Caught { .. } => "caught",
            Outcome::Hung => "timed-out",
            Outcome::Died(_) => "died",
            Outcome::Unreported { .. } => "unreported",
            Outcome::NoEffect => "no-effect",
            Outcome::NotReached => "not-reached",
        }
    }
}

/// The simulator's hunt for one mutant.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Hunt {
    pub(crate) number: usize,
    pub(crate) outcome: Outcome,
    /// How many runs it has had, and how many the mutant may change.
    pub(crate) runs: usize,
    pub(crate) possible_runs: usize,
    pub(crate) cpu_us: u64,
}

/// The same with the verdict of the tests.
#[derive(Clone, Debug)]
pub(crate) struct Judged {
    pub(crate) hunt: Hunt,
    pub(crate) failing_test: Option<String>,
}

impl Judged {
    pub(crate) fn has_survived(&self) -> bool {
        !self.hunt.outcome.is_caught() && self.failing_test.is_none()
    }
}
