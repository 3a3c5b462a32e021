//! Runs the user's command once without the simulation, as a control.

use std::collections::BTreeMap;
use std::path::Path;

use quorate_base::Error;
use quorate_run_core::failures::assertion::Assertion;
use tempfile::NamedTempFile;

use super::build::{Build, no_temporary_files};
use super::go;
use crate::test_output::TestOutput;

/// How a command has ended on the real machine.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct NativeRun {
    /// Whether its exit code was 0.
    pub has_succeeded: bool,
    /// Whether it has answered from a cache, or says that it has run no test.
    pub is_vacuous: bool,
    /// The tests that its output names as failed.
    pub failed_tests: Vec<String>,
    /// The message of the first of them, or else its last lines.
    pub message: Vec<String>,
    passed_tests: Vec<String>,
    /// The failed tests with their places.
    assertions: Vec<String>,
}

impl NativeRun {
    /// Runs a command, with `environment` added to the caller's.
    ///
    /// # Errors
    /// If it does not start.
    pub fn of(
        words: &[String],
        environment: &BTreeMap<String, String>,
    ) -> Result<NativeRun, Error> {
        let build = Build::new(words, environment, Path::new("."), &|_| {})?;
        let log = NamedTempFile::new().map_err(no_temporary_files)?;
        // Go would answer from its cache, below any wrapper.
        let uncached = go::default_flags(&build, "go").map(|it| format!("-count=1 {it}"));
        let variables = Vec::from_iter(uncached.map(|flags| ("GOFLAGS", flags)));
        let finished = build.run(words, &variables, log.path())?;
        let output = TestOutput::of(finished.output.lines());
        let results = output.results();
        let has_no_tests =
            results.passed.is_empty() && (output.has_no_tests() || output.has_skipped_all());
        let message = results.failed.first().map(|it| it.message.clone());
        let assertions = Vec::from_iter(results.failed.iter().map(|test| {
            let first_line = test.message.first().map_or("", String::as_str);
            Assertion::of_message(&test.name, first_line).to_string()
        }));
        Ok(NativeRun {
            assertions,
            has_succeeded: finished.status.success(),
            is_vacuous: has_no_tests || output.has_cached_results(),
            message: message.unwrap_or_else(|| output.plain_message()),
            failed_tests: results.failed.into_iter().map(|it| it.name).collect(),
            passed_tests: results.passed,
        })
    }

    /// Whether tests have failed, and each is among these known failures.
    #[must_use]
    pub fn fails_only_in(&self, known: &[&str]) -> bool {
        let is_known = |failed: &String| {
            known.iter().any(|name| Assertion::of_name(name).includes(Assertion::of_name(failed)))
        };
        !self.assertions.is_empty() && self.assertions.iter().all(is_known)
    }

    /// Whether a test has passed, or without a name the whole command.
    #[must_use]
    pub fn has_passed(&self, test: Option<&str>) -> bool {
        let is_named = self.passed_tests.iter().any(|it| Some(it.as_str()) == test);
        !self.is_vacuous && (self.has_succeeded || is_named)
    }
}
