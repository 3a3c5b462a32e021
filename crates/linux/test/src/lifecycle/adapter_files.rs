//! Gives the machine its adapters, and the two files through which they talk.
//!
//! An adapter opens `/quorate/tests/order` when its first test is about to begin, and reads
//! `{"shuffle": SEED or null, "only": [NAMES] or null}`. The plan's time zero is between the first
//! opening and its read. An order that the user has declared goes before the wanted one.
//!
//! It appends lines to `/quorate/tests/events`, each in one write:
//! `{"event": "start" | "pass" | "fail" | "skip", "test": NAME}`. A test has the same name there as
//! in `test_output`. Each attempt that fails has its event, whose `"error"` is the text and the stack
//! as the runtime would print them. `{"event": "uncaught", "error": TEXT}` is one that has failed no
//! test. JUnit's adapter, and those in the plans of 0.6.0, report no errors.
//!
//! An event's `"at"` has the nanoseconds of the monotonic clock. If `only` is an empty list, no test
//! runs, and each has the event `"list"` with its `"file"`. JUnit's adapter does neither.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;

use quorate_engine::{LocalTime, NodeId, WorldTime};
use quorate_linux::TEST_ORDER_FILE;
use quorate_linux::kernel::Kernel;
use quorate_run_core::failures::assertion::Assertion;
use quorate_run_core::plan::test_control::{ObservedTests, TestControl, TestOrder};
use serde::Deserialize;

use crate::findings::ListedTest;
use crate::test_output::{self, FailedTest, TestOutput, TestResults};

const EVENTS_FILE: &str = "/quorate/tests/events";
const MACHINE: NodeId = NodeId(0);

#[derive(Deserialize)]
struct Line {
    event: TestEvent,
    #[serde(default)]
    test: String,
    #[serde(default)]
    error: String,
    file: Option<PathBuf>,
    at: Option<u64>,
}

#[derive(Clone, Copy, PartialEq, Deserialize)]
#[serde(rename_all = "lowercase")]
enum TestEvent {
    Start,
    Pass,
    Fail,
    Skip,
    Uncaught,
    List,
}

/// What the adapters of a run have reported.
#[derive(Default)]
pub(super) struct Reported {
    /// In the order of their first events.
    tests: Vec<ReportedTest>,
    may_overlap: bool,
    pub(super) uncaught: Vec<String>,
    pub(super) listed: Vec<ListedTest>,
}

struct ReportedTest {
    name: String,
    last: TestEvent,
    /// That of its first attempt that has failed. It is empty if the adapter does not know it.
    error: Option<String>,
    /// The times of its first and its last event, if the machine's clock is a plain one.
    times: [Option<WorldTime>; 2],
}

pub(super) fn install(tests: &TestControl, kernel: &mut Kernel) {
    for (path, bytes) in tests.adapters.iter().flat_map(|(name, it)| it.files(name)) {
        kernel.provide_file(MACHINE, &path, &bytes);
    }
    if !tests.adapters.is_empty() {
        kernel.provide_file(MACHINE, TEST_ORDER_FILE.as_ref(), b"");
        kernel.provide_file(MACHINE, EVENTS_FILE.as_ref(), b"");
    }
}

pub(super) fn write_order(tests: &TestControl, kernel: &mut Kernel) {
    if !tests.adapters.is_empty() {
        // Adapters know only the other two fields.
        let order = TestOrder { lists_all: false, ..tests.order.clone() };
        let json = serde_json::to_vec(&order).expect("it has only numbers and text");
        kernel.provide_file(MACHINE, TEST_ORDER_FILE.as_ref(), &json);
    }
}

pub(super) fn observe(tests: &TestControl, kernel: &Kernel) -> ObservedTests {
    let has_asked = kernel.was_provided_file_opened(MACHINE, TEST_ORDER_FILE.as_ref());
    let used = tests.adapters.iter().filter(|(name, it)| {
        has_asked && it.files(name).any(|(path, _)| kernel.was_provided_file_opened(MACHINE, &path))
    });
    let reported = Reported::read(kernel);
    let passed = reported.tests.iter().filter(|test| test.last == TestEvent::Pass);
    ObservedTests {
        periods: passed
            .filter_map(|it| Some((it.name.clone(), it.times[0]?..=it.times[1]?)))
            .collect(),
        names: reported.names().map(str::to_owned).collect(),
        may_overlap: reported.may_overlap,
        used_adapters: used.map(|(name, _)| name.clone()).collect(),
    }
}

impl Reported {
    pub(super) fn read(kernel: &Kernel) -> Reported {
        let bytes = kernel.read_provided_file(MACHINE, EVENTS_FILE.as_ref()).unwrap_or_default();
        let lines = bytes.split(|byte| *byte == b'\n').flat_map(serde_json::from_slice::<Line>);
        let mut reported = Reported::default();
        let mut positions = BTreeMap::new();
        let mut previous = None;
        for Line { event, test, error, file, at } in lines {
            if event == TestEvent::Uncaught {
                reported.uncaught.extend(test_output::message_of_error(&error).into_iter().next());
                continue;
            } else if event == TestEvent::List {
                reported.listed.push(ListedTest { name: test, file });
                continue;
            }
            let time = at.and_then(|it| it.checked_sub(LocalTime::EPOCH.as_nanos()));
            let time = time.map(WorldTime::from_nanos);
            let follows_start = previous.replace(event) == Some(TestEvent::Start);
            reported.may_overlap |= follows_start && event == TestEvent::Start;
            let position = *positions.entry(test.clone()).or_insert(reported.tests.len());
            if position == reported.tests.len() {
                let times = [time; 2];
                reported.tests.push(ReportedTest { name: test, last: event, error: None, times });
            }
            let known = &mut reported.tests[position];
            known.last = event;
            known.times[1] = time;
            if event == TestEvent::Fail {
                known.error.get_or_insert(error);
            }
        }
        reported
    }

    /// Whether an adapter has attached, and has seen a test.
    pub(super) fn has_tests(&self) -> bool {
        !self.tests.is_empty()
    }

    pub(super) fn has_failed(&self, name: &str) -> bool {
        self.tests.iter().any(|test| test.name == name && test.error.is_some())
    }

    /// The tests that were not skipped.
    pub(super) fn names(&self) -> impl Iterator<Item = &str> {
        let run = self.tests.iter().filter(|it| it.last != TestEvent::Skip || it.error.is_some());
        run.map(|test| test.name.as_str())
    }

    /// Adds what the `output` has not said to the results that were read from it.
    pub(super) fn complete(&self, mut results: TestResults, output: &TestOutput) -> TestResults {
        let failed = BTreeSet::from_iter(results.failed.iter().map(|it| it.name.clone()));
        let others = results.passed.iter().chain(&results.unfinished);
        let known = BTreeSet::from_iter(failed.iter().chain(others).cloned());
        for ReportedTest { name, last, error, .. } in &self.tests {
            match (last, error) {
                // The output has this failure under another name, such as that of a hook.
                (TestEvent::Fail, _) if !failed.is_empty() && !failed.contains(name) => {}
                (TestEvent::Fail, Some(error)) if error.is_empty() && failed.is_empty() => {
                    add_failure(&mut results, name, output.plain_message());
                }
                (_, Some(error)) => {
                    add_failure(&mut results, name, test_output::message_of_error(error));
                }
                _ if known.contains(name) => {}
                (TestEvent::Start, _) => results.unfinished.push(name.clone()),
                (TestEvent::Pass, _) => results.passed.push(name.clone()),
                _ => results.skipped.push(name.clone()),
            }
        }
        results
    }
}

/// The framework's own message stays if it has a place, since users know that from their CI.
fn add_failure(results: &mut TestResults, name: &str, message: Vec<String>) {
    let has_place = |lines: &[String]| {
        lines.first().is_some_and(|first| Assertion::of_message(name, first).place.is_some())
    };
    results.passed.retain(|passed| passed != name);
    match results.failed.iter_mut().find(|test| test.name == name) {
        Some(test)
            if test.message.is_empty() || !has_place(&test.message) && has_place(&message) =>
        {
            test.message = message;
        }
        Some(_) => {}
        None => results.failed.push(FailedTest { name: name.to_owned(), message }),
    }
}
