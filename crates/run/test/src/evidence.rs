//! What the runs of a program have tested.

use std::collections::BTreeSet;

use quorate_engine::campaign::{Counter, NO_CHECK, Tally};
use quorate_run_core::plan::Choice;

use crate::findings::{Obstacle, TestFindings};

/// What the runs of one program have tested.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Evidence {
    /// The most tests that one run has had. `None` if the program does not say.
    pub tests: Option<u64>,
    /// The tests that were skipped, and have run in no run.
    pub skipped: u64,
    /// The runs with the most tests. Others have run a test alone, or have skipped some.
    pub full_runs: u64,
    /// The runs that have started the program anew. The others go on from such a start.
    pub starts: u64,
    /// The choices that some run has varied, and that could make a difference to it.
    pub varied: BTreeSet<Choice>,
    /// Whether a runner has answered for some tests from its cache.
    pub has_cached_results: bool,
}

impl Evidence {
    /// Reads the sums of a program's runs.
    #[must_use]
    pub fn of(runs: &Tally, findings: &TestFindings) -> Evidence {
        let empty_runs = runs.empty.get(NO_CHECK).copied().unwrap_or(0);
        let runs_with_tests = runs.seeds.saturating_sub(empty_runs);
        let (tests, full_runs) = match findings.sizes.last_key_value() {
            Some((tests, runs)) => (Some(*tests), *runs),
            None => ((runs_with_tests == 0).then_some(0), runs_with_tests),
        };
        let has_run = |test: &&String| {
            findings.passed_tests.contains_key(*test) || findings.failed_tests.contains_key(*test)
        };
        // An adapter keeps an order that the user has declared.
        let has_one_order = findings.orders.len() == 1;
        let mut varied = BTreeSet::from_iter(findings.varied.keys().copied());
        varied.retain(|choice| *choice != Choice::TestOrder || !has_one_order);
        Evidence {
            tests,
            skipped: findings.skipped_tests.keys().filter(|test| !has_run(test)).count() as u64,
            full_runs,
            // Some campaigns have only the start of their profile.
            starts: runs.counted(Counter::NewStarts).unwrap_or(1),
            varied,
            has_cached_results: findings.runs_with(Obstacle::CachedResults) > 0,
        }
    }
}
