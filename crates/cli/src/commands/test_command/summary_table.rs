//! The table of flaky tests at the end of a campaign.

use quorate_base::counts::count;
use quorate_base::program_name::quorate;
use quorate_base::user_text::{aligned, printable, shell_path};
use quorate_cli_core::output::Paint;
use quorate_engine::campaign::Finding;
use quorate_run_test::{Assertion, Cause, Rate};

const HEADINGS: [&str; 4] = ["flaky test", "cause", "rate", "replay"];

pub(super) type Row = [String; 4];

pub(super) fn row(finding: &Finding, causes: &[Cause], rate: Rate) -> Row {
    let causes = match causes {
        [] => "unknown".to_owned(),
        _ => Vec::from_iter(causes.iter().map(|it| it.choice.to_string())).join(", "),
    };
    let rate = format!("{} of {}", count(rate.failed), count(rate.runs));
    let folder = finding.repro.as_ref().and_then(|it| it.parent());
    let replay = folder.map(|it| format!("{} replay {}", quorate(), shell_path(it)));
    [name_of(finding), causes, rate, replay.unwrap_or_default()]
}

/// The assertion, as `--known-failure` takes it, or else the program.
pub(super) fn name_of(finding: &Finding) -> String {
    let assertion = Assertion::of_finding(finding).map(|it| it.to_string());
    printable(assertion.as_ref().unwrap_or(&finding.scenario)).into_owned()
}

/// An empty line and the table, if that has any rows.
pub(super) fn format(rows: &[Row], paint: Paint) -> Vec<String> {
    if rows.is_empty() {
        return Vec::new();
    }
    let mut lines = aligned(&[&[HEADINGS.map(str::to_owned)], rows].concat());
    lines[0] = paint.bold(&lines[0]);
    lines.insert(0, String::new());
    lines
}
