//! What the runs of a test program tell the diagnosis and the summary.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;

use quorate_engine::Nanos;
use quorate_engine::campaign::{Findings, RunCounts};
use quorate_run_core::Anomalies;
use quorate_run_core::failures::assertion::Assertion;
use quorate_run_core::plan::Choice;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::json;

/// So many words tell one error from another, and seldom reach its values.
const TELLING_WORDS: usize = 4;

/// What some runs of one program have found.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct TestFindings {
    /// By the names of the tests.
    pub passed_tests: RunCounts,
    /// A run has one failure, but each test that fails or hangs in it counts here.
    pub failed_tests: RunCounts,
    /// The same by the names of those assertions whose place is known.
    pub(crate) failed_assertions: RunCounts,
    /// By the number of tests in the run.
    pub(crate) sizes: RunCounts<u64>,
    /// The choices that did not have their plain values.
    pub(crate) varied: RunCounts<Choice>,
    pub(crate) obstacles: RunCounts<Obstacle>,
    /// The number of each schedule with a single stall that was tried, and how many there are.
    pub(crate) simple_schedules: BTreeSet<(u32, u32)>,
    pub(crate) margins: BTreeSet<Margin>,
    /// An adapter also skips the tests that an order leaves out.
    #[serde(default)]
    pub(crate) skipped_tests: RunCounts,
    /// Those of them that no order has left out.
    #[serde(default)]
    pub self_skipped_tests: RunCounts,
    /// The tests that the output calls failed in a command that has succeeded.
    #[serde(default)]
    pub ignored_failures: RunCounts,
    /// By their places, or else by their words.
    #[serde(default)]
    pub uncaught: BTreeMap<String, Sighting>,
    /// The keys of the usual errors that a run with all tests has lacked.
    #[serde(default)]
    pub unsteady_errors: BTreeSet<String>,
    /// The lines that look like errors, by their first words.
    #[serde(default)]
    pub printed_errors: BTreeMap<String, Sighting>,
    /// What the kernel has seen beside the output.
    #[serde(default)]
    pub anomalies: Anomalies,
    /// The runs in which an adapter has reported tests.
    #[serde(default)]
    pub adapted_runs: u64,
    /// The frameworks that have run without their adapters.
    #[serde(default)]
    pub unadapted_frameworks: BTreeSet<String>,
    /// Checksums of the orders that adapters have reported. Two are enough to show that they differ.
    #[serde(default)]
    pub(crate) orders: BTreeSet<u32>,
    /// The framework whose totals the output has, if it is one with an adapter.
    #[serde(default)]
    pub(crate) framework: Option<String>,
    /// Which of the choices that differ only between starts the tests have asked for.
    #[serde(default)]
    pub(crate) asked_for: BTreeSet<Choice>,
    /// The tests that have failed without being chosen.
    #[serde(default)]
    pub unchosen_failures: RunCounts,
    /// Those of a run that only lists them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) listed_tests: Vec<ListedTest>,
    /// No counted run finds this or the following. They are equal in all shards, and so are not summed.
    #[serde(default)]
    pub(crate) package: Option<String>,
    /// The tests that `--changed` or `--failed` has chosen.
    #[serde(default)]
    pub chosen: BTreeSet<String>,
    /// The tests that they have asked for, and that the command does not run.
    #[serde(default)]
    pub missing_tests: BTreeSet<String>,
    #[serde(default)]
    pub(crate) division: Option<Division>,
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) struct ListedTest {
    pub(crate) name: String,
    /// Only an adapter tells it.
    pub(crate) file: Option<PathBuf>,
}

/// What the profile has shown of a suite that most runs have only a part of.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) struct Division {
    /// The number of tests in each of its runs, all of which have passed.
    pub(crate) first_runs: Vec<u64>,
    /// The tests in all parts.
    pub(crate) active_tests: u64,
}

impl ListedTest {
    pub(crate) fn named(name: &str) -> ListedTest {
        ListedTest { name: name.to_owned(), file: None }
    }
}

/// An error that has failed no test.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Sighting {
    /// How many have had it.
    pub runs: u64,
    /// The first in the alphabet, so that it does not depend on the order of the runs.
    pub message: String,
}

/// Why a run may say nothing about its tests.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Obstacle {
    /// It has asked for a host outside the simulation.
    OutsideNetwork,
    UnsimulatedCall,
    /// It has failed before its first test, in the import of a file.
    FailedImport,
    /// A runner has answered from its cache.
    CachedResults,
}

/// A stall beyond the threshold, after which a test has failed.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Margin {
    /// The shortest that was seen to fail.
    #[serde(rename = "stall_ns")]
    pub stall: Nanos,
    /// The name of the test, or else that of its program.
    pub test: String,
    /// Where the thread has stalled, in words.
    pub place: String,
}

impl TestFindings {
    pub(crate) fn runs_with(&self, obstacle: Obstacle) -> u64 {
        self.obstacles.get(&obstacle).copied().unwrap_or(0)
    }

    pub(crate) fn note_failure(&mut self, assertion: Assertion<'_>) {
        self.failed_tests.note(assertion.test.to_owned());
        if assertion.place.is_some() {
            self.failed_assertions.note(assertion.to_string());
        }
    }

    pub(crate) fn note_uncaught(&mut self, message: String) {
        let key = match Assertion::of_message("", &message).place {
            Some((file, line)) => {
                // One line may raise several types, and only one of them on purpose.
                let is_name =
                    |it: &&str| it.chars().all(|it| it.is_alphabetic() || "._".contains(it));
                let kind = message.split(": ").nth(1).filter(is_name).unwrap_or_default();
                format!("{file}:{line} {kind}")
            }
            None => message.replace(char::is_numeric, ""),
        };
        self.uncaught.entry(key).or_insert(Sighting { runs: 1, message });
    }

    /// The texts of what has gone wrong without failing a test, by keys that other runs have too.
    pub fn stray_errors(&self) -> BTreeMap<String, String> {
        let uncaught = self.uncaught.iter().map(|(key, it)| (key.clone(), it.message.clone()));
        let crashes =
            self.anomalies.crashes.keys().map(|it| (it.clone(), format!("crash of {it}")));
        let printed = self.ignored_failures.keys();
        let printed = printed.map(|it| (it.clone(), format!("the output calls {it} failed")));
        uncaught.chain(crashes).chain(printed).collect()
    }

    pub(crate) fn forget_stray_error(&mut self, key: &str) {
        self.uncaught.remove(key);
        self.anomalies.crashes.forget(key);
        self.ignored_failures.forget(key);
    }

    /// Whether this is the key of an exception whose place is not known.
    pub(crate) fn lacks_place(&self, key: &str) -> bool {
        let has_none = |it: &Sighting| Assertion::of_message("", &it.message).place.is_none();
        self.uncaught.get(key).is_some_and(has_none)
    }

    /// Numbers and paths vary between runs, and so may all that follows the first words.
    pub(crate) fn note_printed_error(&mut self, line: String) {
        let is_steady = |word: &&str| !word.contains(|it: char| it.is_numeric() || it == '/');
        let words = Vec::from_iter(line.split_whitespace().filter(is_steady).take(TELLING_WORDS));
        self.printed_errors.entry(words.join(" ")).or_insert(Sighting { runs: 1, message: line });
    }

    /// An assertion without a place stands for all of its test.
    pub(crate) fn runs_failing(&self, assertion: Assertion<'_>) -> u64 {
        let counts =
            if assertion.place.is_some() { &self.failed_assertions } else { &self.failed_tests };
        counts.get(&assertion.to_string()).copied().unwrap_or(0)
    }

    /// The smallest margin of each test, with the smallest of all first.
    pub fn smallest_margins(&self) -> Vec<&Margin> {
        let mut tests = BTreeSet::new();
        self.margins.iter().filter(|margin| tests.insert(&margin.test)).collect()
    }
}

const PASSED: &str = "test-passed:";
const FAILED: &str = "test-failed:";
const ASSERTION: &str = "assertion-failed:";
const SIZE: &str = "tests-counted:";
const VARIED: &str = "varied:";
const SIMPLE_SCHEDULE: &str = "test-simple-schedule:";
const MARGIN: &str = "test-margin:";
const OBSTACLES: [(Obstacle, &str); 4] = [
    (Obstacle::OutsideNetwork, "outside-network-wanted"),
    (Obstacle::UnsimulatedCall, "unsimulated-call-wanted"),
    (Obstacle::FailedImport, "test-import-failed"),
    (Obstacle::CachedResults, "test-results-cached"),
];

impl Findings for TestFindings {
    fn merge(&mut self, other: Self) {
        self.passed_tests.merge(other.passed_tests);
        self.failed_tests.merge(other.failed_tests);
        self.failed_assertions.merge(other.failed_assertions);
        self.sizes.merge(other.sizes);
        self.varied.merge(other.varied);
        self.obstacles.merge(other.obstacles);
        self.simple_schedules.extend(other.simple_schedules);
        self.margins.extend(other.margins);
        self.skipped_tests.merge(other.skipped_tests);
        self.self_skipped_tests.merge(other.self_skipped_tests);
        self.ignored_failures.merge(other.ignored_failures);
        merge_sightings(&mut self.uncaught, other.uncaught);
        self.unsteady_errors.extend(other.unsteady_errors);
        merge_sightings(&mut self.printed_errors, other.printed_errors);
        self.anomalies.merge(other.anomalies);
        self.adapted_runs = self.adapted_runs.saturating_add(other.adapted_runs);
        self.unadapted_frameworks.extend(other.unadapted_frameworks);
        self.orders = self.orders.union(&other.orders).take(2).copied().collect();
        self.framework = self.framework.take().max(other.framework);
        self.asked_for.extend(other.asked_for);
        self.unchosen_failures.merge(other.unchosen_failures);
        self.listed_tests.extend(other.listed_tests);
        self.package = self.package.take().max(other.package);
        self.chosen.extend(other.chosen);
        self.missing_tests.extend(other.missing_tests);
        self.division = self.division.take().max(other.division);
    }

    fn to_marks(&self) -> BTreeMap<String, u64> {
        let mut marks = BTreeMap::new();
        marks.extend(self.passed_tests.to_marks(|test| format!("{PASSED}{test}")));
        marks.extend(self.failed_tests.to_marks(|test| format!("{FAILED}{test}")));
        marks.extend(self.failed_assertions.to_marks(|name| format!("{ASSERTION}{name}")));
        marks.extend(self.sizes.to_marks(|tests| format!("{SIZE}{tests}")));
        marks.extend(self.varied.to_marks(|choice| format!("{VARIED}{}", choice.name())));
        for (obstacle, mark) in OBSTACLES {
            marks.extend(self.obstacles.get(&obstacle).map(|runs| (mark.to_owned(), *runs)));
        }
        for schedule in &self.simple_schedules {
            marks.insert(format!("{SIMPLE_SCHEDULE}{}", json!(schedule)), 1);
        }
        marks.extend(self.margins.iter().map(|margin| (format!("{MARGIN}{}", json!(margin)), 1)));
        marks
    }

    fn from_marks(marks: &BTreeMap<String, u64>) -> Option<Self> {
        let names = |prefix| {
            RunCounts::from_marks(marks, |mark| mark.strip_prefix(prefix).map(String::from))
        };
        Some(TestFindings {
            passed_tests: names(PASSED),
            failed_tests: names(FAILED),
            failed_assertions: names(ASSERTION),
            sizes: RunCounts::from_marks(marks, |mark| json_after(SIZE, mark)),
            varied: RunCounts::from_marks(marks, |mark| {
                let name = mark.strip_prefix(VARIED)?;
                Choice::ALL.iter().copied().find(|choice| choice.name() == name)
            }),
            obstacles: RunCounts::from_marks(marks, |mark| {
                OBSTACLES.iter().find(|(_, own)| *own == mark).map(|(obstacle, _)| *obstacle)
            }),
            simple_schedules: marks
                .keys()
                .filter_map(|mark| json_after(SIMPLE_SCHEDULE, mark))
                .collect(),
            margins: marks.keys().filter_map(|mark| json_after(MARGIN, mark)).collect(),
            ..TestFindings::default()
        })
    }
}

fn merge_sightings(sums: &mut BTreeMap<String, Sighting>, others: BTreeMap<String, Sighting>) {
    for (key, Sighting { runs, message }) in others {
        let sum = sums.entry(key).or_insert(Sighting { runs: 0, message: message.clone() });
        sum.runs = sum.runs.saturating_add(runs);
        sum.message = message.min(std::mem::take(&mut sum.message));
    }
}

fn json_after<T: DeserializeOwned>(prefix: &str, mark: &str) -> Option<T> {
    serde_json::from_str(mark.strip_prefix(prefix)?).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_released_key_is_recovered_stored_and_written_again() {
        let keys = [
            "test-passed:a",
            "test-failed:b",
            "assertion-failed:b @ b.py:7",
            "tests-counted:2",
            "varied:test-order",
            "outside-network-wanted",
            "unsimulated-call-wanted",
            "test-import-failed",
            "test-results-cached",
            "test-simple-schedule:[3,9]",
            r#"test-margin:{"place":"b.py:5","stall_ns":2000000000,"test":"a"}"#,
        ];
        let marks = BTreeMap::from(keys.map(|key| (key.to_owned(), 1)));
        let found = TestFindings::from_marks(&marks).unwrap();
        let mut stored = TestFindings::deserialize(&json!(found)).unwrap();
        assert_eq!(stored.to_marks(), marks);

        stored.merge(found);
        assert_eq!(stored.runs_failing(Assertion::of_name("b @ b.py:7")), 2);
        assert_eq!(stored.runs_failing(Assertion::of_name("b @ b.py:8")), 0);
        assert_eq!(stored.simple_schedules.len(), 1);
    }
}
