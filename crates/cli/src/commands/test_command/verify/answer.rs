//! What the runs of `--verify` add up to, as text, as JSON and as an exit code.

use quorate_base::counts::plural;
use quorate_base::units::RoundedNanos;
use quorate_base::user_text::printable;
use quorate_cli_core::campaign::{assurance_rows, qualified_pass};
use quorate_cli_core::exit_codes::Exit;
use quorate_cli_core::output::Paint;
use quorate_engine::Nanos;
use quorate_engine::campaign::{Assurance, Found};
use quorate_run_core::Plan;
use serde::Serialize;
use serde_json::{Value, json};

use crate::commands::test_command::causes::{self, LONG_STALL};
use crate::commands::test_command::conclusion::ROW_WIDTH;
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
    pub(super) margins: Option<Margins>,
    /// What the passes do not cover.
    pub(super) assurance: Assurance,
}

/// The least delays that were seen to break the stored assertion.
#[derive(Clone, Copy)]
pub(super) struct Margins {
    pub(super) before: Nanos,
    pub(super) after: Nanos,
}

impl Margins {
    /// Two measurements of one build differ too, and those of a race by any factor.
    fn is_better(self) -> bool {
        self.after >= self.before.saturating_add(self.before.max(LONG_STALL))
    }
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

    pub(super) fn has_run(&self) -> bool {
        self.passed > 0 || self.same.is_some() || self.other.is_some()
    }

    fn is_better(&self) -> bool {
        self.margins.is_some_and(Margins::is_better)
    }

    pub(super) fn to_json(&self, stored: &Diagnosis, failure: Option<Value>) -> Value {
        json!({
            "answer": self.answer(),
            "test": stored.test,
            "causes": stored.causes,
            "runs": self.runs,
            "passed_runs": self.passed,
            "assertion_edited": self.is_edited,
            "renamed_to": stored.new_name,
            "better": self.is_better(),
            "margin_before_ns": self.margins.map(|it| it.before.as_nanos()),
            "margin_after_ns": self.margins.map(|it| it.after.as_nanos()),
            "assurance": self.assurance,
            "failure": failure,
        })
    }

    pub(super) fn to_text(&self, stored: &Diagnosis, paint: Paint) -> String {
        let mut lines = vec![format!("before   {}", printable(&stored.headline))];
        lines.extend(stored.causes.iter().map(|it| format!("         {}", causes::describe(it))));
        if let Some(name) = &stored.new_name {
            let name = printable(name);
            lines.push(format!("renamed  that test no longer runs, so the new {name} was judged"));
        }
        if let Some(Margins { before, after }) = self.margins {
            let before = RoundedNanos(before.as_nanos());
            let after = RoundedNanos(after.as_nanos());
            lines.push(format!(
                "margin   it broke after a delay of {before}, and now after {after}"
            ));
        }
        let caveats = assurance_rows(&self.assurance, ROW_WIDTH, paint).into_iter();
        lines.extend(caveats.map(|(label, text)| paint.bold(format!("{label:<9}")) + &text));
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
                qualified_pass("gone", &self.assurance, paint),
                plural(self.passed, "run")
            ),
            Answer::StillThere if self.is_better() => format!(
                "{}: the same assertion fails, after a longer delay",
                paint.bold_red("better, but still there")
            ),
            Answer::StillThere => {
                format!("{}: the same assertion fails", paint.bold_red("still there"))
            }
            Answer::AnotherOne => format!(
                "{}: that failure was not seen in {runs}, but the one above was",
                paint.bold_red("another one")
            ),
            Answer::NotRun => format!(
                "{}: the test is deleted or skipped, or the command does not list it as passed; if it is \
                 renamed, give a command that selects only the new name",
                paint.yellow("not run")
            ),
            Answer::Undecided if self.has_unclear_failure => format!(
                "{}: after a long stall the test fails in other words; verify with the old assertion",
                paint.yellow("undecided")
            ),
            Answer::Undecided => format!(
                "{}: no failure in {runs} so far; allow more with --runs or --for",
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
