//! The texts of `replay` and `shrink` that depend on which command has made the run.

use std::path::Path;

use quorate_base::counts::plural;
use quorate_cli_core::commands::replay::Heading;
use quorate_cli_core::commands::shrink::{Describe, Description, USUAL_ACTIVITY};
use quorate_engine::campaign::Failure;
use quorate_run_core::Plan;
use quorate_run_crash::is_crash;
use quorate_run_test::is_test;

use crate::commands::crash_command;
use crate::commands::test_command::{failure_text, single_failure};

pub(super) struct Texts {
    /// What the tested thing is called, if its user knows of seeds and simulated time.
    pub(super) subject: Option<&'static str>,
    pub(super) heading: Heading,
    pub(super) shrunk_failure: Describe<Plan>,
    /// Says which build a stored run was replayed with, given the saved one.
    pub(super) note_on_build: Option<fn(Option<&Path>) -> String>,
    /// What `shrink` does to a failure.
    pub(super) shrinking: &'static str,
    /// Where a replay searches for a failure that it has lost.
    pub(super) search_area: &'static str,
    /// Counts the runs of that search.
    pub(super) searched: fn(u64) -> String,
    /// What to do if it has found nothing, and has not tried everything.
    pub(super) further_search: &'static str,
}

const OF_CLUSTER: Texts = Texts {
    subject: Some("scenario"),
    heading: Failure::heading_of_run,
    shrunk_failure: Description::usual,
    note_on_build: None,
    shrinking: USUAL_ACTIVITY,
    search_area: "in variants of the stored schedule",
    searched: |runs| format!("{} of the schedule", plural(runs, "variant")),
    further_search: "try --search-for 1h, and run a new campaign",
};

const OF_TEST: Texts = Texts {
    subject: Some("test program"),
    heading: |failure, _, _| failure_text::replay_heading(failure),
    shrunk_failure: single_failure::describe,
    note_on_build: Some(failure_text::note_on_build),
    ..OF_CLUSTER
};

const OF_CRASH: Texts = Texts {
    subject: None,
    heading: |failure, _, _| failure.message.clone(),
    shrunk_failure: |written, _| crash_command::failure::describe(written),
    note_on_build: None,
    shrinking: "checking which of its faults it needs",
    search_area: "at each point of the command",
    searched: |runs| format!("{} with the stored fault", plural(runs, "run")),
    further_search: "run a new sweep",
};

impl Texts {
    pub(super) fn of(plan: &Plan) -> &'static Texts {
        if is_test(plan) {
            &OF_TEST
        } else if is_crash(plan) {
            &OF_CRASH
        } else {
            &OF_CLUSTER
        }
    }
}
