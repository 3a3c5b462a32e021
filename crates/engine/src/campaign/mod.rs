//! Campaigns: run many seeds of any [subject], and report the results.
//!
//! A subject turns seeds into schedules. [`CampaignOptions::run`] runs them on several threads, and
//! counts the [`Outcome`]s in the order of the seeds, so a report does not depend on the number of
//! threads. [`find_failure`] is the shortcut for tests, and [`investigate_failure`] shrinks a
//! failure and writes its folder.
//!
//! | module | owns |
//! | --- | --- |
//! | [`subject`] | the traits that a tested system implements |
//! | `options`, `seeds` | which runs there are, and their order |
//! | `main_loop` | counting runs, and the rule for stopping |
//! | `jobs` | the threads, and the repetitions that check a run |
//! | `outcome` | what a run returns: its [`Failure`] with a signature, its counts, features and findings |
//! | `search` | the [`Search`] that chooses the runs of a [guided](subject::Guide) subject |
//! | `report` | the campaign's whole state: a [`Report`], which is saved as a [`Record`], resumed and [merged](merge()) |
//! | `investigation`, [`repro`] | shrinking a failure, and its files |

mod aborted_run;
#[doc(hidden)]
pub mod doubt;
mod first_failure;
mod investigation;
mod jobs;
mod main_loop;
mod options;
mod outcome;
mod report;
pub mod repro;
mod search;
mod seeds;
pub mod subject;
#[cfg(test)]
mod tests;
#[doc(hidden)]
pub mod watchdog;

#[doc(hidden)]
pub use aborted_run::{save_aborted_run, write_aborted_run};
pub use first_failure::find_failure;
pub use investigation::failure_files::{Artifacts, investigate_failure, write_run, write_schedule};
pub use investigation::failure_report::{
    Failed, Found, Happening, Investigation, MAX_REPORT_LINES, Size,
};
pub use investigation::shrink::{ShrinkLimits, Shrinker, Shrunk, shrink_schedule};
#[doc(hidden)]
pub use jobs::task::{Counted, RunRequest, Runner};
pub use main_loop::Observer;
pub use options::{Batch, CampaignOptions};
pub use outcome::calls::{Call, CallTable};
pub use outcome::failure::{Failure, FailureKind};
pub use outcome::fault_points::{Aim, PointCounts, PointsOfRun};
#[doc(hidden)]
pub use outcome::findings::{Findings, NoFindings, RunCounts};
#[doc(hidden)]
pub use outcome::foreign_text::Source;
pub use outcome::fork::Fork;
#[doc(hidden)]
pub use outcome::inherited::Inherited;
#[doc(hidden)]
pub use outcome::mark::{Mark, MarkKind};
#[doc(hidden)]
pub use outcome::measurements::{Distribution, Measure, Measurements, Sample};
#[doc(hidden)]
pub use outcome::signature::Case;
pub use outcome::signature::Signature;
pub use outcome::{
    ANSWERED, CHECKPOINT_DIFFERED, NO_ANSWER, NO_CHECK, NO_SERVER, Outcome, RunOptions,
    STAYED_DOWN, UNDECIDED, owned_names,
};
#[doc(hidden)]
pub use outcome::{CutShort, Visited};
pub use quorate_coverage::{BranchPoint, Coverage, Feature, FeatureKind, MAX_VALUES};
#[doc(hidden)]
pub use quorate_coverage::{
    FileCoverage, LineHits, PointClass, PointName, SourceCoverage, SourceFile,
};
pub use report::assurance::{Assurance, Claim, Condition, Standing};
pub use report::merge::{MergeError, Merged, Overlap, merge, uneven_shards};
#[doc(hidden)]
pub use report::resume_file::from_saved_json;
pub use report::resume_file::{Plan, Record, RecordError};
#[doc(hidden)]
pub use report::run_tally::Counter;
pub use report::run_tally::Tally;
pub use report::{Ended, Finding, MAX_RUNS_FOR_MARKS, Report, ScenarioReport, Shortcoming};
pub use repro::{Expected, Program};
pub use search::Search;
pub use search::shared_searches::Searches;
pub use seeds::run_name::RunName;
pub use seeds::shard::{Shard, ShardError};
pub use seeds::weight::Weight;
pub use subject::Limits;
