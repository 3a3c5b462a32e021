//! The texts of `replay` and `shrink` that depend on which command has made the run.

use std::path::Path;

use quorate_cli_core::commands::replay::Heading;
use quorate_engine::campaign::{Failure, Investigation};
use quorate_run::Plan;

use crate::commands::test_command::{causes, failure_text};

pub(super) struct Texts {
    /// What the tested thing is called.
    pub(super) subject: &'static str,
    pub(super) heading: Heading,
    pub(super) shrunk_failure: fn(&Investigation<Plan>) -> String,
    /// Says which build a stored run was replayed with, given the saved one.
    pub(super) note_on_build: Option<fn(Option<&Path>) -> String>,
}

const OF_CLUSTER: Texts = Texts {
    subject: "scenario",
    heading: Failure::heading_of_run,
    shrunk_failure: Investigation::to_string,
    note_on_build: None,
};

const OF_TEST: Texts = Texts {
    subject: "test program",
    heading: |failure, _, _| failure_text::replay_heading(failure),
    shrunk_failure: |report| {
        let explanation = causes::explain(report, &mut std::iter::empty(), None);
        failure_text::format(report, None, explanation.as_ref())
    },
    note_on_build: Some(failure_text::note_on_build),
};

impl Texts {
    pub(super) fn of(plan: &Plan) -> &'static Texts {
        if plan.is_test() { &OF_TEST } else { &OF_CLUSTER }
    }
}
