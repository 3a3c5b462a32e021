//! Makes the report of a finding, within the run that has failed.

mod diagnosis;
mod evidence;
mod suspects;
mod window;

use quorate_engine::Seed;
use quorate_engine::campaign::{Case, Outcome};
use quorate_engine::trace::{Entity, excerpt};
use quorate_linux::changed_files::FileBytes;
use quorate_linux::fault_points::PointFault;
use quorate_run_core::failures::early_exit::{EarlyExit, Symptom};
use quorate_run_core::plan::result_files::REPORT_FILE;

use self::diagnosis::Diagnosis;
pub(crate) use self::diagnosis::has_met_fault;
pub(crate) use self::evidence::Evidence;
use self::suspects::Suspect;
use super::contents::Contents;
use super::facts::{FailureReport, FileStates, LaterCommand};
use super::mistake::Mistake;
use super::text::{in_one_line, short_path};
use crate::check::{Ending, Finding, FindingKind, HarmedFile, Undone};
use crate::findings::{FailedRun, SweepFindings};
use crate::grid::Variant;
use crate::wrong_line::WrongLine;

/// With these a report fits one screen.
const MAX_FILES: usize = 2;
const MAX_LISTED_SUSPECTS: usize = 6;
const MAX_OUTPUT_LINES: usize = 3;
const MAX_OUTPUT_CHARS: usize = 120;
/// What a user's own check prints is all that they have of its reasons.
const MAX_CHECK_LINES: usize = 8;
const MAX_CHECK_CHARS: usize = 400;
const NAME_PREFIX: &str = "quorate-failure:";
const UNEXPLAINED: &str = "unexplained";
const HANG: &str = "hang";
/// An excerpt comes from this first part of a file. Stores reserve files that no memory could hold.
const MAX_READ_BYTES: usize = 64 << 20;

impl FailureReport {
    pub(crate) fn new(finding: &Finding, evidence: &Evidence<'_>) -> FailureReport {
        let suspects = suspects_of(finding, evidence);
        // Which of several files it was does not matter if one mistake has harmed them all.
        let names = Vec::from_iter(suspects.iter().map(|it| name_of(Some(it))));
        let culprit = suspects.first().filter(|_| names.iter().all(|it| *it == names[0]));
        let undecided = suspects.iter().filter(|_| culprit.is_none()).take(MAX_LISTED_SUSPECTS);
        let undecided = Vec::from_iter(undecided.map(|it| it.files[0].clone()));
        let files = culprit.map_or(&[][..], |it| &it.files[..it.files.len().min(MAX_FILES)]);
        let diagnosis = culprit.and_then(|it| it.diagnosis);
        let steps = diagnosis.iter().flat_map(|it| it.mistake.safe_sequence());
        let in_window = if culprit.is_some() { files } else { &undecided };
        let is_of_check =
            matches!(finding.kind, FindingKind::CheckFailed | FindingKind::CheckHangs);
        let later = finding.ending.as_ref().map(|it| later_command(it, is_of_check));
        let is_of_reader =
            matches!(finding.kind, FindingKind::ReaderFails | FindingKind::ReaderLacksData);
        let wrong_lines =
            finding.lines.iter().filter(|_| finding.kind == FindingKind::ReaderLacksData);
        FailureReport {
            known_failure: name_of_failure(finding, culprit, evidence),
            headline: headline(finding, files, evidence),
            fault: evidence.fault,
            variant: evidence.variant,
            has_temporary_disk: evidence.has_temporary_disk,
            mistake: diagnosis.map(|it| it.mistake),
            program: diagnosis.and_then(Diagnosis::program).map(in_one_line),
            safe_sequence: steps.map(|step| (*step).to_owned()).collect(),
            window: window::of(in_window, diagnosis.map(|it| it.operation), evidence),
            exit_code: evidence.found.ending.status.and_then(|status| status.code()),
            stacks: evidence.found.ending.hang.stacks.clone(),
            files: files.iter().map(|file| states_of(file, evidence)).collect(),
            suspects: undecided.iter().map(|file| evidence.shown(&file.path)).collect(),
            check: later.clone().filter(|_| is_of_check),
            rejects_old_state: is_of_check
                && !evidence.found.ending.is_success()
                && evidence.found.files.paths().next().is_none(),
            power_loss: None,
            reader: later.clone().filter(|_| finding.kind == FindingKind::ReaderFails),
            wrong_lines: wrong_lines.take(MAX_OUTPUT_LINES).map(shortened).collect(),
            second_run: later.filter(|_| !is_of_check && !is_of_reader),
        }
    }

    /// The violation is a part of the signature, so one mistake always gets the same. The message
    /// quotes no file, since records that users pass on have it.
    pub(crate) fn to_exit(&self) -> EarlyExit {
        let symptom = Symptom {
            message: self.headline.clone(),
            case: Case::Assertion(self.known_failure.clone()),
            about: Vec::from_iter(self.files.first().map(|it| Entity::File(it.path.clone()))),
            timeout: None,
        };
        match self.mistake {
            _ if self.check.is_some() => EarlyExit::CheckOfCommandFailed(symptom),
            Some(Mistake::IgnoredError) => EarlyExit::WorkNotDone(symptom),
            _ => EarlyExit::DataLost(symptom),
        }
    }

    pub(crate) fn add_to(&self, outcome: &mut Outcome, seed: Seed) {
        if let Some(signature) = outcome.signature() {
            let run = FailedRun {
                seed,
                signature: signature.to_string(),
                headline: self.headline.clone(),
                harmed_file: self.files.first().map(|file| file.path.clone()),
            };
            outcome.add_findings(SweepFindings { failed: [run].into(), ..Default::default() });
            outcome.files.push((REPORT_FILE.to_owned(), self.to_json().to_string().into_bytes()));
        }
    }
}

fn suspects_of<'a>(finding: &Finding, evidence: &Evidence<'a>) -> Vec<Suspect<'a>> {
    let mut diagnosis = Diagnosis::of(&finding.files, evidence);
    match finding.kind {
        FindingKind::CheckFailed
        | FindingKind::CheckHangs
        | FindingKind::NoLongerWorks
        | FindingKind::ReaderFails
        | FindingKind::ReaderLacksData => {
            return suspects::find(evidence, finding.ending.as_ref().map_or(&[], |it| &it.output));
        }
        // The call that has failed may be on another file than the one that lacks the work.
        FindingKind::WorkNotDone(_)
            if diagnosis.is_none_or(|it| it.mistake != Mistake::IgnoredError) =>
        {
            let error = evidence.operations.iter().find(|it| has_met_fault(it));
            diagnosis =
                error.map(|operation| Diagnosis { mistake: Mistake::IgnoredError, operation });
        }
        FindingKind::LostMetadata(_) => diagnosis = None,
        FindingKind::WorkNotDone(_) | FindingKind::DataLost | FindingKind::LostInSecondRun => {}
    }
    vec![Suspect { files: finding.files.clone(), diagnosis }]
}

/// A check may name its failure. That name stands in for the diagnosis if the operations show none.
/// A hang is named by its place.
fn name_of_failure(
    finding: &Finding,
    culprit: Option<&Suspect<'_>>,
    evidence: &Evidence<'_>,
) -> String {
    if let FindingKind::LostMetadata(lost) = &finding.kind {
        return lost.name_of_failure().to_owned();
    }
    let later_hang = finding.ending.as_ref().and_then(|it| it.hang.place());
    match (name_given_by(finding), name_of(culprit)) {
        (Some(HANG), _) => match evidence.found.ending.hang.place() {
            Some(place) => format!("{HANG}:{place}"),
            None => HANG.to_owned(),
        },
        (Some(given), own) if own == UNEXPLAINED || !given.starts_with(UNEXPLAINED) => {
            in_one_line(given)
        }
        (_, own) => match later_hang.filter(|_| own == UNEXPLAINED) {
            Some(place) => format!("{UNEXPLAINED}:{HANG}:{place}"),
            None => own,
        },
    }
}

fn name_given_by(finding: &Finding) -> Option<&str> {
    let ending = finding.ending.as_ref().filter(|_| finding.kind == FindingKind::CheckFailed)?;
    ending.output.iter().rev().find_map(|line| given_name(line))
}

fn given_name(line: &str) -> Option<&str> {
    let name = line.strip_prefix(NAME_PREFIX)?.trim();
    (!name.is_empty() && !name.contains(char::is_whitespace)).then_some(name)
}

/// It has no path, line or fault, so that it outlasts changes of the program and of its input.
fn name_of(suspect: Option<&Suspect<'_>>) -> String {
    let Some(diagnosis) = suspect.and_then(|it| it.diagnosis) else {
        let is_left_over = suspect.and_then(|it| it.files.first()).is_some_and(is_left_over);
        return if is_left_over { "left-over-file" } else { UNEXPLAINED }.to_owned();
    };
    match diagnosis.program() {
        Some(program) => format!("{}:{}", diagnosis.mistake.name(), in_one_line(program)),
        None => diagnosis.mistake.name().to_owned(),
    }
}

fn is_left_over(file: &HarmedFile) -> bool {
    file.before.is_none() && file.expected.is_none()
}

fn headline(finding: &Finding, files: &[HarmedFile], evidence: &Evidence<'_>) -> String {
    let kind = &finding.kind;
    let given = name_given_by(finding).filter(|name| !name.starts_with(UNEXPLAINED));
    let reported = given.map(|name| format!("the check reports '{}'", in_one_line(name)));
    let fault = match evidence.fault {
        PointFault::Kill => "a kill",
        PointFault::Interrupt => "Ctrl-C",
        PointFault::PowerLoss => "a power loss",
        PointFault::DiskFull => "a full disk",
        PointFault::IoError if evidence.variant == Some(Variant::ThenPowerLoss) => {
            "a power loss after a failed sync"
        }
        PointFault::IoError => "an I/O error",
        PointFault::AtRequest(fault) => fault.name(),
    };
    let when = if evidence.of_recovery().is_empty() { "" } else { " in the recovery" };
    let consequence = match kind {
        FindingKind::DataLost | FindingKind::LostInSecondRun | FindingKind::LostMetadata(_) => None,
        FindingKind::NoLongerWorks => Some("the command no longer works"),
        FindingKind::ReaderFails => Some("the reader fails"),
        FindingKind::ReaderLacksData => Some("the reader misses data"),
        FindingKind::WorkNotDone(_) => Some("the command exits with 0"),
        FindingKind::CheckFailed => Some(reported.as_deref().unwrap_or("the check fails")),
        FindingKind::CheckHangs => Some("the check hangs"),
    };
    let paths = Vec::from_iter(files.iter().map(|it| short_path(&evidence.shown(&it.path))));
    let harm = match files {
        [] => return format!("{} after {fault}{when}", consequence.unwrap_or("data is lost")),
        [file] => format!("{} {}", paths[0], condition_of(kind, file)),
        // The first is meant to be gone or empty, so its condition is not the harm.
        _ => format!("the data in neither {}", paths.join(" nor ")),
    };
    if *kind == FindingKind::LostInSecondRun {
        return format!("after {fault}{when}, a second run leaves {harm}");
    }
    let consequence = consequence.map(|it| format!(", and {it}")).unwrap_or_default();
    format!("{fault}{when} leaves {harm}{consequence}")
}

fn condition_of(kind: &FindingKind, file: &HarmedFile) -> String {
    let words = match kind {
        FindingKind::LostMetadata(lost) => &lost.condition(),
        FindingKind::WorkNotDone(Undone::Sync) => "unsynced",
        FindingKind::WorkNotDone(Undone::Removal) => "behind",
        FindingKind::WorkNotDone(Undone::Link) => "unchanged",
        FindingKind::WorkNotDone(Undone::Mode) => "with its old mode",
        _ => condition_of_contents(file),
    };
    in_one_line(words)
}

fn condition_of_contents(file: &HarmedFile) -> &'static str {
    match (&file.found, &file.expected) {
        (None, _) => "missing",
        _ if is_left_over(file) => "behind",
        _ if file.found == file.before => "unchanged",
        (Some(found), _) if found.is_empty() => "empty",
        (Some(found), Some(expected)) if expected.starts_with(found) => "incomplete",
        _ => "damaged",
    }
}

fn states_of(file: &HarmedFile, evidence: &Evidence<'_>) -> FileStates {
    let versions = [&file.before, &file.expected, &file.found].map(Option::as_ref);
    let heads = versions.map(|it| Some(it?.read(0, MAX_READ_BYTES).unwrap_or_default()));
    let [before, expected, found] = Contents::of_versions(heads.each_ref().map(Option::as_deref));
    FileStates {
        path: evidence.shown(&file.path),
        before: with_size_of(file.before.as_ref(), before),
        expected: with_size_of(file.expected.as_ref(), expected),
        found: with_size_of(file.found.as_ref(), found),
    }
}

fn with_size_of(whole: Option<&FileBytes>, head: Option<Contents>) -> Option<Contents> {
    Some(head?.with_size(whole?.len() as usize))
}

fn shortened(wrong: &WrongLine) -> WrongLine {
    WrongLine {
        line: excerpt(&wrong.line, MAX_OUTPUT_CHARS),
        is_back: wrong.is_back,
        acknowledged_by: wrong.acknowledged_by.as_ref().map(|it| excerpt(it, MAX_OUTPUT_CHARS)),
    }
}

fn later_command(ending: &Ending, is_check: bool) -> LaterCommand {
    let (count, chars) = match is_check {
        true => (MAX_CHECK_LINES, MAX_CHECK_CHARS),
        false => (MAX_OUTPUT_LINES, MAX_OUTPUT_CHARS),
    };
    let is_shown = |line: &&String| !line.trim().is_empty() && given_name(line).is_none();
    let lines = Vec::from_iter(ending.output.iter().filter(is_shown));
    let last = &lines[lines.len().saturating_sub(count)..];
    LaterCommand {
        exit_code: ending.status.and_then(|status| status.code()),
        hangs: ending.status.is_none(),
        stacks: ending.hang.stacks.clone(),
        output: last.iter().map(|line| excerpt(line, chars)).collect(),
    }
}
