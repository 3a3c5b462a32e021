//! The texts of `replay` and `shrink` that depend on which command has made the run.

use std::path::Path;

use quorate_cli_core::commands::replay::Heading;
use quorate_cli_core::commands::shrink::{Describe, Description};
use quorate_engine::campaign::Failure;
use quorate_run::Plan;

use crate::commands::crash_command;
use crate::commands::test_command::{failure_text, single_failure};

pub(super) struct Texts {
    /// What the tested thing is called, if its user knows of seeds and simulated time.
    pub(super) subject: Option<&'static str>,
    pub(super) heading: Heading,
    pub(super) shrunk_failure: Describe<Plan>,
    /// Says which build a stored run was replayed with, given the saved one.
    pub(super) note_on_build: Option<fn(Option<&Path>) -> String>,
}

const OF_CLUSTER: Texts = Texts {
    subject: Some("scenario"),
    heading: Failure::heading_of_run,
    shrunk_failure: Description::usual,
    note_on_build: None,
};

const OF_TEST: Texts = Texts {
    subject: Some("test program"),
    heading: |failure, _, _| failure_text::replay_heading(failure),
    shrunk_failure: single_failure::describe,
    note_on_build: Some(failure_text::note_on_build),
};

const OF_CRASH: Texts = Texts {
    subject: None,
    heading: |failure, _, _| failure.message.clone(),
    shrunk_failure: |written, _| crash_command::failure::describe(written),
    note_on_build: None,
};

impl Texts {
    pub(super) fn of(plan: &Plan) -> &'static Texts {
        if plan.is_test() {
            &OF_TEST
        } else if plan.is_crash() {
            &OF_CRASH
        } else {
            &OF_CLUSTER
        }
    }
}
