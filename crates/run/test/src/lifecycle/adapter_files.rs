//! Gives the machine its adapters, and the two files through which they talk.
//!
//! An adapter opens `/quorate/tests/order` when its first test is about to begin, and reads
//! `{"shuffle": SEED or null, "only": [NAMES] or null}`. The plan's time zero is between the first
//! opening and its read. An order that the user has declared goes before the wanted one.
//!
//! It appends lines to `/quorate/tests/events`, each in one write:
//! `{"event": "start" | "pass" | "fail" | "skip", "test": NAME}`. A test has the same name there as
//! in `failures/test_output`.

use std::collections::{BTreeMap, BTreeSet};

use quorate_engine::NodeId;
use quorate_linux::TEST_ORDER_FILE;
use quorate_linux::kernel::Kernel;
use quorate_run_core::plan::test_control::{ObservedTests, TestControl, TestOrder};
use serde::Deserialize;

use crate::test_output::{self, FailedTest, TestResults};

const EVENTS_FILE: &str = "/quorate/tests/events";
const MACHINE: NodeId = NodeId(0);

#[derive(Deserialize)]
struct Line {
    event: Event,
    test: String,
}

#[derive(Clone, Copy, PartialEq, Deserialize)]
#[serde(rename_all = "lowercase")]
enum Event {
    Start,
    Pass,
    Fail,
    Skip,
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

/// The results in a command's output, completed by the events.
pub(super) fn results(kernel: &Kernel, output: &[String]) -> TestResults {
    let mut results = test_output::read(output);
    let names_failures = !results.failed.is_empty();
    let failed = results.failed.iter().map(|it| &it.name);
    let known =
        BTreeSet::from_iter(failed.chain(&results.passed).chain(&results.unfinished).cloned());
    for Line { event, test } in last_events(kernel) {
        match event {
            _ if known.contains(&test) => {}
            Event::Start => results.unfinished.push(test),
            Event::Pass => results.passed.push(test),
            Event::Fail if !names_failures => {
                let message = test_output::plain_message(output);
                results.failed.push(FailedTest { name: test, message });
            }
            Event::Fail | Event::Skip => {}
        }
    }
    results
}

pub(super) fn observe(tests: &TestControl, kernel: &Kernel) -> ObservedTests {
    let has_asked = kernel.was_provided_file_opened(MACHINE, TEST_ORDER_FILE.as_ref());
    let used = tests.adapters.iter().filter(|(name, it)| {
        has_asked && it.files(name).any(|(path, _)| kernel.was_provided_file_opened(MACHINE, &path))
    });
    let not_skipped = last_events(kernel).into_iter().filter(|it| it.event != Event::Skip);
    ObservedTests {
        names: not_skipped.map(|it| it.test).collect(),
        may_overlap: events(kernel)
            .windows(2)
            .any(|pair| pair.iter().all(|it| it.event == Event::Start)),
        used_adapters: used.map(|(name, _)| name.clone()).collect(),
    }
}

/// The last event of each test, since a framework may retry one, in the order of their first events.
fn last_events(kernel: &Kernel) -> Vec<Line> {
    let mut positions = BTreeMap::new();
    let mut last = BTreeMap::new();
    for line in events(kernel) {
        let position = *positions.entry(line.test.clone()).or_insert(last.len());
        last.insert(position, line);
    }
    last.into_values().collect()
}

fn events(kernel: &Kernel) -> Vec<Line> {
    let bytes = kernel.read_provided_file(MACHINE, EVENTS_FILE.as_ref()).unwrap_or_default();
    bytes.split(|byte| *byte == b'\n').flat_map(serde_json::from_slice).collect()
}
