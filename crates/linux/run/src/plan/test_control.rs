//! How a plan selects and orders the tests of a framework, and what a run tells of them.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;
use std::path::{Path, PathBuf};

use quorate_engine::WorldTime;
use serde::{Deserialize, Serialize};

use super::test_harness::Harness;

/// Each adapter has a folder of its name in this one.
const ADAPTERS_FOLDER: &str = "/quorate/adapters";

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct TestControl {
    /// Whether the plan's time zero is when an adapter opens the order, even if threads start earlier.
    pub awaits_first_test: bool,
    /// Whether it is otherwise at the first reading of a clock, unless threads start earlier.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub awaits_reading: bool,
    /// The same for the first reading from this step on.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub awaits_reading_from: Option<u64>,
    /// The errors that fail no test and that each run has, by their keys. Any other fails a run.
    /// Without this set none does.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub usual_errors: Option<BTreeSet<String>>,
    pub order: TestOrder,
    /// What a reset gives it. In a shrunk plan that is no longer the whole suite.
    pub plain_order: TestOrder,
    pub harness: Option<Harness>,
    /// A plan has its own copies, so that it runs alike after a release has changed them.
    pub adapters: BTreeMap<String, Adapter>,
}

/// By default all tests run, in the framework's own order.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct TestOrder {
    /// A seed, from 1 and below 2³¹.
    pub shuffle: Option<u32>,
    /// The tests to run, in the wanted order. A [`Harness`] ignores that order. An empty list asks
    /// for the names of all tests.
    pub only: Option<Vec<String>>,
    /// Whether `only` lists the whole suite.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub lists_all: bool,
}

/// Code that a test framework loads because variables tell it to.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Adapter {
    appends: BTreeMap<String, Suffix>,
    /// By their paths within its folder.
    files: BTreeMap<String, FileContents>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct Suffix {
    /// It follows the user's value, if there is one.
    separator: String,
    value: String,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(untagged)]
enum FileContents {
    Text(String),
    Binary { hex: String },
}

/// What a run has shown of its tests.
#[derive(Clone, Debug, Default)]
pub struct ObservedTests {
    /// Those that were not skipped, in the order of their first starts if an adapter tells that.
    pub names: Vec<String>,
    /// Whether one may have begun before another had ended.
    pub may_overlap: bool,
    /// When those that have passed were running, as far as that is known.
    pub periods: Vec<(String, RangeInclusive<WorldTime>)>,
    /// The adapters of which a file was opened. It is empty if none has asked for the order.
    pub used_adapters: BTreeSet<String>,
}

impl TestControl {
    pub(crate) fn is_default(&self) -> bool {
        *self == TestControl::default()
    }

    /// Keeps only the adapters that a run has used, and waits for their first test.
    pub fn fit_to(&mut self, observed: &ObservedTests) {
        self.adapters.retain(|name, _| observed.used_adapters.contains(name));
        self.awaits_first_test = !self.adapters.is_empty();
        // A selected test may have skipped itself.
        self.harness.take_if(|_| observed.names.is_empty() && self.order.only.is_none());
    }

    /// Adapters learn the order only at time zero, so plans that differ in it share their start.
    pub(super) fn keep_only_start(&mut self) {
        self.plain_order = TestOrder::default();
        self.usual_errors = None;
        if self.harness.is_none() {
            self.order = TestOrder::default();
        }
    }

    pub fn can_select(&self) -> bool {
        self.harness.map_or(!self.adapters.is_empty(), |it| it.can_select)
    }

    pub fn can_shuffle(&self) -> bool {
        self.harness.map_or(!self.adapters.is_empty(), |it| it.can_shuffle)
    }

    /// The name by which an order selects a test.
    pub fn unit_of<'a>(&self, test: &'a str) -> &'a str {
        self.harness.map_or(test, |it| it.unit_of(test))
    }

    /// A target's line for the shell, with the flags of its harness.
    pub fn command(&self, line: &str) -> String {
        let Some(harness) = self.harness else { return line.to_owned() };
        format!("{}; {line}", harness.preamble(self.order.shuffle, self.order.only.as_deref()))
    }

    pub(crate) fn append_to(&self, environment: &mut BTreeMap<String, String>) {
        for (name, suffix) in self.adapters.values().flat_map(|it| &it.appends) {
            let value = environment.entry(name.clone()).or_default();
            if !value.is_empty() {
                value.push_str(&suffix.separator);
            }
            value.push_str(&suffix.value);
        }
    }

    /// The error says what is wrong with a repro file, which a user may have edited.
    pub fn validate(&self) -> Result<(), String> {
        for (name, adapter) in &self.adapters {
            for (path, contents) in &adapter.files {
                let mut parts = path.split('/').chain([name.as_str()]);
                let is_plain = parts.all(|it| !["", ".", ".."].contains(&it) && !it.contains('/'));
                let is_folder = adapter.files.keys().any(|it| it.starts_with(&format!("{path}/")));
                if !is_plain || is_folder || contents.bytes().is_none() {
                    return Err(format!("the file {path:?} of the adapter {name:?} is not valid"));
                }
            }
        }
        Ok(())
    }
}

impl TestOrder {
    pub fn only(tests: &[String]) -> TestOrder {
        TestOrder { shuffle: None, only: Some(tests.to_vec()), lists_all: false }
    }

    /// Whether a run only lists the tests.
    pub fn is_listing(&self) -> bool {
        self.only.as_ref().is_some_and(Vec::is_empty)
    }

    pub fn alone(test: &str) -> TestOrder {
        TestOrder::only(&[test.to_owned()])
    }
}

impl Adapter {
    pub fn with_file(mut self, path: &str, contents: impl AsRef<[u8]>) -> Adapter {
        self.files.insert(path.to_owned(), FileContents::of(contents.as_ref()));
        self
    }

    pub fn appending(mut self, variable: &str, separator: &str, value: &str) -> Adapter {
        let suffix = Suffix { separator: separator.to_owned(), value: value.to_owned() };
        self.appends.insert(variable.to_owned(), suffix);
        self
    }

    /// The separator and the value that it appends to a variable.
    pub fn suffix_of(&self, variable: &str) -> Option<[String; 2]> {
        self.appends.get(variable).map(|it| [it.separator.clone(), it.value.clone()])
    }

    /// Each with its path on the machine, if the adapter has this name.
    pub fn files(&self, name: &str) -> impl Iterator<Item = (PathBuf, Vec<u8>)> {
        let folder = Path::new(ADAPTERS_FOLDER).join(name);
        self.files.iter().filter_map(move |(path, it)| Some((folder.join(path), it.bytes()?)))
    }
}

impl FileContents {
    fn of(bytes: &[u8]) -> FileContents {
        match str::from_utf8(bytes) {
            Ok(text) => FileContents::Text(text.to_owned()),
            Err(_) => {
                FileContents::Binary { hex: bytes.iter().map(|it| format!("{it:02x}")).collect() }
            }
        }
    }

    fn bytes(&self) -> Option<Vec<u8>> {
        match self {
            FileContents::Text(text) => Some(text.clone().into_bytes()),
            FileContents::Binary { hex } => {
                let starts = (0..hex.len()).step_by(2);
                starts.map(|at| u8::from_str_radix(hex.get(at..at + 2)?, 16).ok()).collect()
            }
        }
    }
}
