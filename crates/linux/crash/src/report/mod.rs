//! The report of a failure: the operations around the fault, the harmed file, and the mistake.
//!
//! Each failing run makes its own in `analysis`, since the mistake is its signature. Source lines
//! take a further run, so only a report that is shown gets them.

#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
mod analysis;
mod contents;
mod facts;
mod mistake;
mod power_loss;
mod text;

use std::path::Path;
use std::sync::Arc;

use quorate_base::files;
use quorate_engine::WorldTime;
use quorate_engine::campaign::Outcome;
use quorate_linux::places::SourceLine;
use quorate_run_core::plan::Plan;
use quorate_run_core::plan::result_files::REPORT_FILE;
use quorate_run_core::simulation::source_lines_of_calls;
use serde_json::{Value, json};

#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
pub(super) use self::analysis::{Evidence, has_met_fault};
pub use self::facts::FailureReport;
use self::facts::Source;
pub(super) use self::power_loss::{FileSystemResult, PowerLossFacts};
#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
pub(super) use self::text::stack_lines;
use super::paths::shown_path;

impl FailureReport {
    /// `None` unless the run has failed its check.
    #[must_use]
    pub fn of_outcome(outcome: &Outcome) -> Option<FailureReport> {
        let (_, bytes) = outcome.files.iter().find(|(name, _)| name == REPORT_FILE)?;
        serde_json::from_slice(bytes).ok()
    }

    /// The same for a run that was written into a folder.
    #[must_use]
    pub fn read(folder: &Path) -> Option<FailureReport> {
        serde_json::from_str(&files::read(&folder.join(REPORT_FILE)).ok()?).ok()
    }

    /// Runs the failure's plan again, to see which lines have made the operations.
    #[must_use]
    pub fn with_source_lines(mut self, plan: &Arc<Plan>) -> FailureReport {
        let calls = self.window.iter().map(|it| (WorldTime::from_nanos(it.time_ns), it.thread));
        let lines = source_lines_of_calls(plan, calls.collect());
        for (entry, line) in self.window.iter_mut().zip(lines) {
            entry.source = line.and_then(|line| source_within(plan.directory(), line));
        }
        self
    }

    pub(super) fn with_power_loss(self, facts: PowerLossFacts) -> FailureReport {
        FailureReport { power_loss: Some(facts), ..self }
    }

    /// The name that sets the failure aside.
    #[must_use]
    pub fn known_failure(&self) -> &str {
        &self.known_failure
    }

    /// An object with all of its facts.
    #[must_use]
    pub fn to_json(&self) -> Value {
        json!(self)
    }
}

fn source_within(folder: &Path, source: SourceLine) -> Option<Source> {
    let file = shown_path(Path::new(&source.path), folder);
    Some(Source { file, line: source.line?, function: source.function })
}
