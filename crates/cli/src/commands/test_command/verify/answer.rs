//! What the runs of `--verify` add up to, as text, as JSON and as an exit code.

use quorate_cli_core::exit_codes::Exit;
use quorate_cli_core::flag_value_parsers::plural;
use quorate_cli_core::output::Paint;
use quorate_engine::campaign::Found;
use quorate_history::user_text::printable;
use quorate_run_core::Plan;
use serde::Serialize;
use serde_json::{Value, json};

use crate::commands::test_command::causes;
use crate::commands::test_command::diagnosis_file::Diagnosis;

/// With fewer, even a failure of one run in seven would be missed more than once in twenty times.
const MIN_PASSES: u64 = 20;

#[derive(Default)]
pub(super) struct Results {
    pub(super) runs: u64,
    /// Those in which the test was seen to pass.
    pub(super) passed: u64,
    /// The first failure at the stored assertion, and the first at another.
    pub(super) same: Option<Found<Plan>>,
    pub(super) other: Option<Found<Plan>>,
    /// Whether ^C or a limit has come before all runs that aim at the cause.
    pub(super) is_cut_short: bool,
    /// Whether the line of the stored assertion is no longer in its file.
    pub(super) is_edited: bool,
    /// Whether a stall beyond the margin has caused a failure that may be a sound timeout, or the
    /// stored assertion in other words.
    pub(super) has_unclear_failure: bool,
}

#[derive(Clone, Copy, Serialize)]
#[serde(rename_all = "kebab-case")]
enum Answer {
    Gone,
    StillThere,
    AnotherOne,
    NotRun,
    Undecided,
}

impl Results {
    pub(super) fn exit(&self) -> Exit {
        match self.answer() {
            Answer::Gone => Exit::Success,
            Answer::StillThere | Answer::AnotherOne => Exit::Violation,
            Answer::NotRun | Answer::Undecided => Exit::Undecided,
        }
    }

    pub(super) fn to_json(&self, stored: &Diagnosis, failure: Option<Value>) -> Value {
        json!({
            "answer": self.answer(),
            "test": stored.test,
            "causes": stored.causes,
            "runs": self.runs,
            "passed_runs": self.passed,
            "assertion_edited": self.is_edited,
            "failure": failure,
        })
    }

    pub(super) fn to_text(&self, stored: &Diagnosis, paint: Paint) -> String {
        let mut lines = vec![format!("before   {}", printable(&stored.headline))];
        lines.extend(stored.causes.iter().map(|it| format!("         {}", causes::describe(it))));
        if self.is_edited {
            lines.push("warning  the line of that assertion was changed or removed".to_owned());
        }
        lines.push(self.last_line(paint));
        lines.join("\n")
    }

    fn last_line(&self, paint: Paint) -> String {
        let runs = plural(self.runs, "run");
        match self.answer() {
            Answer::Gone => format!(
                "{}: the test passed in {}",
                paint.bold_green("gone"),
                plural(self.passed, "run")
            ),
            Answer::StillThere => {
                format!("{}: the same assertion fails", paint.bold_red("still there"))
            }
            Answer::AnotherOne => format!(
                "{}: that failure was not seen in {runs}, but the one above was",
                paint.bold_red("another one")
            ),
            Answer::NotRun => format!(
                "{}: the test is deleted, renamed or skipped, or the command does not list it as passed",
                paint.yellow("not run")
            ),
            Answer::Undecided if self.has_unclear_failure => format!(
                "{}: after a long stall the test fails in other words; verify with the old assertion",
                paint.yellow("undecided")
            ),
            Answer::Undecided => format!(
                "{}: no failure in {runs} so far; allow more with --seeds or --for",
                paint.yellow("undecided")
            ),
        }
    }

    fn answer(&self) -> Answer {
        match self {
            Results { same: Some(_), .. } => Answer::StillThere,
            Results { other: Some(_), .. } => Answer::AnotherOne,
            Results { is_cut_short: true, .. } | Results { has_unclear_failure: true, .. } => {
                Answer::Undecided
            }
            Results { passed: 0, .. } => Answer::NotRun,
            Results { passed: ..MIN_PASSES, .. } => Answer::Undecided,
            _ => Answer::Gone,
        }
    }
}
