//! Lets a command report a campaign in words of its own.

use quorate_engine::Seed;
use quorate_engine::campaign::subject::Subject;
use quorate_engine::campaign::{Finding, Investigation, Report};
use serde_json::Value;

use super::coverage::Covered;
use super::grid::Grid;
use super::junit::Suite;

/// Replaces the usual texts, which speak of clusters and their faults.
pub trait Reporter<S: Subject> {
    fn facts(&self) -> CommandFacts;

    /// Examines the last of the report's failures, and returns its text. ^C cancels its runs.
    /// `say` prints a result on the way.
    fn failure(
        &self,
        subject: &S,
        report: &Report,
        written: &Investigation<S::Schedule>,
        say: &dyn Fn(&str),
    ) -> String;

    /// Adds fields to the line of a failure's first run.
    fn add_to_json(&self, report: &Report, finding: &Finding, line: &mut Value);

    /// The same for a later run, whose line has the message of the first.
    fn add_to_json_of_repeat(&self, _: Seed, _line: &mut Value) {}

    /// An object with further fields for the line of the summary.
    fn summary_fields(&self, report: &Report) -> Value;

    /// What it has found out about a failure, for the campaign's record.
    fn diagnosis(&self, _: &Finding) -> Option<Value> {
        None
    }

    /// Takes over the [diagnosis](Reporter::diagnosis) of a failure that another process has found.
    fn restore(&self, _signature: &str, _diagnosis: &Value) {}

    /// The results of a sweep so far, for its record.
    fn grid(&self, _: &Report) -> Option<Grid> {
        None
    }

    /// The results for `--junit`.
    fn junit_suites(&self, report: &Report) -> Vec<Suite>;

    /// The text at the end. `resume` is the command that continues the campaign.
    fn summary(&self, report: &Report, covered: &Covered, resume: Option<&str>) -> String;
}

/// What stays the same throughout a command's campaign.
pub struct CommandFacts {
    /// The subcommand that resumes the campaign.
    pub command: &'static str,
    /// What the progress says until the first run is counted.
    pub first_activity: &'static str,
    /// Whether a failure takes so long to examine that a notice comes first.
    pub announces_failures: bool,
    /// The number of runs in a whole sweep. One that `--runs` has cut short resumes up to that.
    pub all_runs: Option<u64>,
}
