//! The text, the JSON and the page of one failure, in a sweep and in a replay.

use std::path::Path;
use std::sync::Arc;

use quorate_base::advice::Setting;
use quorate_base::files;
use quorate_base::user_text::shell_path;
use quorate_cli_core::commands::page_of_text;
use quorate_cli_core::commands::shrink::Description;
use quorate_engine::campaign::{Failure, Finding, Investigation, Outcome};
use quorate_run_core::Plan;
use quorate_run_crash::{FailureReport, REPORT_FILE};

/// Also completes the failure's folder.
pub(crate) fn describe(written: &Investigation<Plan>) -> Description {
    let folder = &written.artifacts.directory;
    let mut json = written.to_json();
    let replay = format!("replay   {}", written.replay_command());
    let report = FailureReport::read(folder).filter(|_| !written.failure.is_nondeterminism());
    let Some(report) = report else {
        return Description { text: format!("{}\n\n{replay}", written.failure.message), json };
    };
    let report = report.with_source_lines(&written.schedule).with_file_systems(&written.schedule);
    json["report"] = report.to_json();
    let mut text = format!("{report}{}\n\n{replay}", remarks(&written.failure));
    let ignore = Setting::KNOWN_FAILURE.with_text(report.known_failure());
    text.extend(ignore.map(|setting| format!("\nignore   {setting}")));
    let warning = save(&report, &text, folder);
    let text = format!("{text}\npage     {}{warning}", shell_path(&written.artifacts.page));
    Description { text, json }
}

/// Its JSON is the field `report`. `folder` is where the replay has written its run.
pub(crate) fn describe_replay(
    plan: &Arc<Plan>,
    outcome: &Outcome,
    folder: Option<&Path>,
) -> Option<Description> {
    let report =
        FailureReport::of_outcome(outcome)?.with_source_lines(plan).with_file_systems(plan);
    let text = format!("{report}{}", remarks(outcome.failure.as_ref()?));
    let warning = folder.map(|folder| save(&report, &text, folder)).unwrap_or_default();
    Some(Description { text: format!("{text}\n{warning}"), json: report.to_json() })
}

/// What was added to the message below its headline, such as a call that is not simulated.
fn remarks(failure: &Failure) -> String {
    failure.message.lines().skip(1).map(|line| "\n".to_owned() + line.trim_start()).collect()
}

/// The report that [`describe`] has saved, perhaps before the sweep was resumed.
pub(super) fn saved_report(finding: &Finding) -> Option<FailureReport> {
    FailureReport::read(finding.repro.as_ref()?.parent()?)
}

/// Replaces the usual page, which draws the machines and clients of a cluster. Returns a further
/// line for the text if that fails.
fn save(report: &FailureReport, text: &str, folder: &Path) -> String {
    let json = format!("{:#}\n", report.to_json());
    let saved = files::write(&folder.join(REPORT_FILE), json.as_bytes())
        .and_then(|()| files::write(&folder.join("index.html"), page_of_text(text).as_bytes()));
    match saved {
        Ok(()) => String::new(),
        Err(error) => format!("\nwarning  cannot write below {}: {error}", shell_path(folder)),
    }
}
