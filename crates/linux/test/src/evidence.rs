//! What the runs of a program have tested.

use std::collections::BTreeSet;

use quorate_engine::campaign::{Counter, NO_CHECK, Tally};
use quorate_run_core::Cluster;
use quorate_run_core::plan::Choice;

use crate::findings::{Division, Obstacle, TestFindings};
use crate::planner::TestPlanner;

/// What the runs of one program have tested.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Evidence {
    /// The most tests that one run has had, or else the chosen ones that have run. `None` if the
    /// program does not say.
    pub tests: Option<u64>,
    /// The tests that were skipped, and have run in no run.
    pub skipped: u64,
    /// The runs with the most tests. Others have run only some, or have skipped some. If tests were
    /// chosen, it is the fewest runs that one of them has passed.
    pub full_runs: u64,
    /// The tests that have got further runs, because they use clocks, threads or sockets.
    pub active_tests: u64,
    /// The chosen tests that have neither passed nor failed.
    pub unrun: Vec<String>,
    /// Those that have never passed, and are set aside.
    pub broken: Vec<String>,
    /// What the tests depend on that differs only between starts.
    pub inputs_of_start: BTreeSet<&'static str>,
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
        let mut sizes = (*findings.sizes).clone();
        for tests in findings.division.iter().flat_map(|it| &it.first_runs) {
            let runs = sizes.entry(*tests).or_default();
            *runs = runs.saturating_add(1);
        }
        let has_run = |test: &&String| {
            findings.passed_tests.contains_key(*test) || failed_within(findings, test).count() > 0
        };
        let (ran, unrun): (Vec<_>, Vec<_>) = findings.chosen.iter().partition(has_run);
        let passes = ran.iter().filter_map(|test| findings.passed_tests.get(*test).copied());
        let (tests, full_runs) = match sizes.last_key_value() {
            _ if !findings.chosen.is_empty() => (Some(ran.len() as u64), passes.min().unwrap_or(0)),
            Some((tests, runs)) => (Some(*tests), *runs),
            None => ((runs_with_tests == 0).then_some(0), runs_with_tests),
        };
        let failed = ran.iter().flat_map(|test| failed_within(findings, test));
        let broken = failed.filter(|test| !findings.passed_tests.contains_key(*test));
        // An adapter skips all that is not chosen.
        let skipped = findings.skipped_tests.keys().filter(|_| findings.chosen.is_empty());
        let inputs = [
            (findings.asked_for.contains(&Choice::Date), "dates"),
            (findings.asked_for.contains(&Choice::TimeZone), "zones"),
            (findings.adapted_runs > 0, "imports"),
        ];
        // An adapter keeps an order that the user has declared.
        let has_one_order = findings.orders.len() == 1;
        let mut varied = BTreeSet::from_iter(findings.varied.keys().copied());
        varied.retain(|choice| *choice != Choice::TestOrder || !has_one_order);
        Evidence {
            tests,
            skipped: skipped.filter(|test| !has_run(test)).count() as u64,
            full_runs,
            active_tests: findings.division.as_ref().map_or(0, |it| it.active_tests),
            unrun: unrun.into_iter().cloned().collect(),
            broken: broken.cloned().collect(),
            inputs_of_start: inputs.into_iter().filter(|it| it.0).map(|it| it.1).collect(),
            // Some campaigns have only the start of their profile.
            starts: runs.counted(Counter::NewStarts).unwrap_or(1),
            varied,
            has_cached_results: findings.runs_with(Obstacle::CachedResults) > 0,
        }
    }
}

/// The test itself if it has failed, and its subtests that have.
fn failed_within<'a>(findings: &'a TestFindings, test: &str) -> impl Iterator<Item = &'a String> {
    let is_within = move |name: &&String| {
        name.strip_prefix(test).is_some_and(|rest| rest.is_empty() || rest.starts_with('/'))
    };
    findings.failed_tests.keys().filter(is_within)
}

/// Which of a program's tests its campaign is about.
#[must_use]
pub fn findings_of_selection(program: &Cluster) -> TestFindings {
    let Some(planner) = TestPlanner::of(program) else { return TestFindings::default() };
    TestFindings {
        package: planner.package.clone(),
        chosen: planner.chosen.iter().cloned().collect(),
        ..TestFindings::default()
    }
}

/// How the first runs of a program have divided its tests. It has nothing before the campaign.
#[must_use]
pub fn findings_of_profile(program: &Cluster) -> TestFindings {
    let profile = TestPlanner::of(program).and_then(TestPlanner::known_profile);
    let profile = profile.filter(|it| !it.parts.all.is_empty());
    TestFindings {
        division: profile.map(|profile| Division {
            first_runs: profile.sizes_of_passes.clone(),
            active_tests: profile.parts.all.iter().map(|part| part.len() as u64).sum(),
        }),
        ..TestFindings::default()
    }
}
