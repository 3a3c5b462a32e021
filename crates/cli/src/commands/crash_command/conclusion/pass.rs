//! What a sweep without failures can show for its pass.

use std::os::unix::fs::FileTypeExt as _;
use std::path::Path;

use quorate_base::advice::KnownFailure;
use quorate_base::counts::{count, plural};
use quorate_cli_core::campaign::grid::RunResult;
use quorate_engine::campaign::Assurance;
use quorate_engine::campaign::Condition::{Control, Judged, Work};
use quorate_engine::campaign::Standing::{self, Caveat, Missing, Shown};
use quorate_engine::campaign::doubt::{self, UNJUDGED};
use quorate_run_crash::{Demands, Noticed};

use super::{Conclusion, add_other_faults, listed_files};

pub(super) fn assurance_of(conclusion: &Conclusion<'_>) -> Assurance {
    let mut assurance = Assurance::default();
    add_work(&mut assurance, conclusion);
    add_judged_runs(&mut assurance, conclusion);
    add_unseen(&mut assurance, conclusion);
    add_control(&mut assurance, conclusion);
    assurance
}

fn add_work(assurance: &mut Assurance, conclusion: &Conclusion<'_>) {
    let injected = conclusion.injected().map(|(fault, runs)| format!("{fault} {}", count(runs)));
    let injected = Vec::from_iter(injected).join(", ");
    if !injected.is_empty() {
        assurance.add(Work, Shown, format!("faults that had an effect: {injected}"));
    }
    if let Some(reason) = conclusion.missing_work() {
        assurance.add(Work, Missing, reason);
    } else if injected.is_empty() {
        assurance.add(
            Work,
            Missing,
            format!("no fault had any effect on the command: {}", add_other_faults()),
        );
    }
    let survey = conclusion.sweep.survey();
    if survey.changed_paths == 0 {
        assurance.add(
            Work,
            Caveat,
            "in the end the command leaves all files as they were: has it any work to do?",
        );
    } else if survey.changes_only_incidental_files && survey.control.is_none() {
        let text = "the command changes only files that are named like logs, caches or locks; \
                    if they hold data, give --read or --check";
        let (standing, text) = unjudged(text, None, conclusion);
        assurance.add(Work, standing, text);
    }
}

fn add_judged_runs(assurance: &mut Assurance, conclusion: &Conclusion<'_>) {
    let findings = &conclusion.findings;
    let survey = conclusion.sweep.survey();
    if let passed @ 1.. = conclusion.pairs_with(RunResult::Passed).count() as u64 {
        let runs = plural(passed, "run");
        let text = match (survey.control, survey.demands, findings.working_second_runs) {
            (_, Some(Demands { old_lines, acknowledgements, .. }), _) => format!(
                "the reader kept {} and up to {} in {runs}",
                plural(old_lines as u64, "old line"),
                plural(acknowledgements as u64, "acknowledgement")
            ),
            (Some(_), None, _) => format!("your check passed in {runs}"),
            (None, None, 0) => format!("no old data was lost in {runs}"),
            (None, None, states) => format!(
                "no old data was lost in {runs}, and the command worked again on {}",
                plural(states, "half-done state")
            ),
        };
        assurance.add(Judged, Shown, text);
    }
    if let Some(Demands { old_lines: 0, acknowledgements: 0, has_announcements: false }) =
        survey.demands
    {
        let text = "the reader shows no old data, and the command prints no key of the new ones, so losing all would pass";
        assurance.add(Judged, Caveat, text);
    }
    let runs = plural(conclusion.pairs_with(RunResult::Unjudged).count() as u64, "run");
    if let Some(files) = listed_files(findings.unjudged_files.keys()) {
        let text = match survey.control {
            None => format!(
                "{runs} unjudged: only --read or --check can tell whether a fault harms {files}"
            ),
            Some(_) if survey.demands.is_some_and(|it| it.has_announcements) => format!(
                "{runs} unjudged: the reader cannot tell whether a fault harms {files}; the command \
                 names a file before it touches it, and only --check can tell whether that is a promise"
            ),
            Some(_) => format!(
                "{runs} unjudged: {} cannot tell whether a fault harms {files}",
                judge(conclusion)
            ),
        };
        let is_open = |file: &&String| !is_set_aside(&format!("{UNJUDGED}:{file}"), conclusion);
        let (standing, text) = match findings.unjudged_files.keys().find(is_open) {
            Some(file) => unjudged(
                &text,
                Some(file).filter(|_| findings.unjudged_files.len() == 1),
                conclusion,
            ),
            None => (Caveat, text),
        };
        assurance.add(Judged, standing, text);
    }
    if let states @ 1.. = findings.refusing_second_runs {
        let text = format!(
            "the command refuses to run again on {}, though no file looks broken; give --read or --check",
            plural(states, "half-done state")
        );
        assurance.add(Judged, Caveat, text);
    }
    if let runs @ 1.. = findings.remarking_checks {
        let text = format!(
            "in {} your check has passed but printed something, which it does not without a fault: \
             does it exit with 0 after an error?",
            plural(runs, "run")
        );
        assurance.add(Judged, Caveat, text);
    }
    if let Some(locks) = listed_files(findings.stale_locks.keys()) {
        assurance.add(
            Judged,
            Caveat,
            format!("after a fault, a stale lock has to be removed by hand: {locks}"),
        );
    }
}

/// What the command does, or would do outside of quorate, that no run can judge.
fn add_unseen(assurance: &mut Assurance, conclusion: &Conclusion<'_>) {
    let survey = conclusion.sweep.survey();
    if survey.reads_input && has_piped_input() {
        let text = "the command reads its standard input, and yours was dropped: use sh -c 'COMMAND < FILE'";
        let (standing, text) = unjudged(text, None, conclusion);
        assurance.add(Judged, standing, text);
    }
    if survey.needs_one_disk {
        let text =
            "the command fails where /tmp is on another disk, since it moves a file from there";
        assurance.add(Judged, Caveat, text);
    }
    if let Some(programs) = listed_files(&survey.killed_programs) {
        let text = format!(
            "what outlives the command is killed, and what it would write later is not tested: {programs}"
        );
        assurance.add(Judged, Caveat, text);
    }
    if let Some(files) = listed_files(&survey.mapped_files) {
        let text = format!("no fault is injected between the writes through a mapping to {files}");
        assurance.add(Judged, Caveat, text);
    }
    if survey.holds_back_output {
        let text = "the command prints nothing until its last file operation, so only its end is \
                    acknowledged; if lines wait in a buffer, flush each one";
        assurance.add(Judged, Caveat, text);
    }
}

fn add_control(assurance: &mut Assurance, conclusion: &Conclusion<'_>) {
    let survey = conclusion.sweep.survey();
    let Some(noticed) = survey.control else { return };
    let judge = judge(conclusion);
    let destruction = match noticed {
        Noticed::EmptyFiles => "emptied",
        Noticed::GarbledFiles => "garbled",
        Noticed::WrongNames => "missing or left over",
        Noticed::Nothing => {
            let remedy = match survey.demands {
                Some(_) => "have it print their data",
                None => "have it read them, and exit with a code other than 0 if they are wrong",
            };
            let text = format!(
                "{judge} has noticed nothing when the command's files were emptied, garbled or removed: {remedy}"
            );
            return assurance.add(Control, Missing, text);
        }
    };
    let notices = format!("{judge} notices when the command's files are {destruction}");
    if noticed == Noticed::EmptyFiles || !survey.changes_old_data {
        assurance.add(Control, Shown, notices);
    } else if let Some(file) = listed_files(conclusion.findings.emptied.values().next()) {
        let text = format!(
            "a fault leaves {file} empty, and {judge} notices nothing even when all files are: have it look for the data"
        );
        assurance.add(Control, Missing, text);
    } else {
        assurance.add(Control, Caveat, format!("{notices}, but not when they are empty"));
    }
}

/// What only the user can judge leaves the sweep undecided, until they set it aside.
fn unjudged(text: &str, file: Option<&String>, conclusion: &Conclusion<'_>) -> (Standing, String) {
    let name = file.map_or(UNJUDGED.to_owned(), |file| format!("{UNJUDGED}:{file}"));
    let name = KnownFailure { name, is_whole_kind: file.is_none() };
    doubt::statement(text, &name, is_set_aside(UNJUDGED, conclusion))
}

fn is_set_aside(name: &str, conclusion: &Conclusion<'_>) -> bool {
    conclusion.sweep.cluster().description.known_failures.iter().any(|it| it == name)
}

fn judge(conclusion: &Conclusion<'_>) -> &'static str {
    if conclusion.settings.check.is_some() { "your check" } else { "the reader" }
}

/// A terminal or `/dev/null` has nothing that the command could have missed.
fn has_piped_input() -> bool {
    Path::new("/dev/stdin").metadata().is_ok_and(|input| !input.file_type().is_char_device())
}
