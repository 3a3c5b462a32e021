//! What the runs of a program have tested. Each run notes that in its marks, so the sums hold for a
//! resumed campaign and for merged shards too.

use std::collections::BTreeSet;

use quorate_engine::campaign::{Counter, NO_CHECK, Tally};
use quorate_run_core::plan::Choice;

/// A runner has answered from its cache.
pub(super) const CACHED_RESULTS: &str = "test-results-cached";
/// The run has failed before its first test, in the import of a file.
pub(super) const FAILED_IMPORT: &str = "test-import-failed";
const COUNT_PREFIX: &str = "tests-counted:";

/// The mark of a run with this many tests.
pub(super) fn count_mark(tests: u64) -> String {
    format!("{COUNT_PREFIX}{tests}")
}

/// The mark of a run in which a choice does not have its plain value.
pub(super) fn varied_mark(choice: Choice) -> String {
    format!("varied:{}", choice.name())
}

/// What the runs of one program have tested.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Evidence {
    /// The most tests that one run has had. `None` if the program does not say.
    pub tests: Option<u64>,
    /// The runs with that many tests. Others have run a test alone, or have skipped some.
    pub full_runs: u64,
    /// The runs that have started the program anew. The others go on from such a start.
    pub starts: u64,
    /// The choices that some run has varied.
    pub varied: BTreeSet<Choice>,
    /// Whether a runner has answered for some tests from its cache.
    pub has_cached_results: bool,
}

impl Evidence {
    /// Reads the sums of a program's runs.
    #[must_use]
    pub fn of(runs: &Tally) -> Evidence {
        let counts = runs.reached.iter().filter_map(|(mark, runs)| {
            Some((mark.strip_prefix(COUNT_PREFIX)?.parse::<u64>().ok()?, *runs))
        });
        let empty_runs = runs.empty.get(NO_CHECK).copied().unwrap_or(0);
        let runs_with_tests = runs.seeds.saturating_sub(empty_runs);
        let (tests, full_runs) = match counts.max() {
            Some((tests, runs)) => (Some(tests), runs),
            None => ((runs_with_tests == 0).then_some(0), runs_with_tests),
        };
        let choices = Choice::ALL.iter().copied();
        Evidence {
            tests,
            full_runs,
            // Some campaigns have only the start of their profile.
            starts: runs.counted(Counter::NewStarts).unwrap_or(1),
            varied: choices.filter(|it| runs.reached.contains_key(&varied_mark(*it))).collect(),
            has_cached_results: runs.reached.contains_key(CACHED_RESULTS),
        }
    }
}
