//! Writes the folder of a failure: schedules, history, trace and page.

use std::borrow::Cow;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::{Arc, LazyLock};

use quorate_base::user_text::shell_path;
use quorate_base::{Cancellation, files};
use quorate_history::{History, Model, Recorder};
use quorate_judge::text::Paint;
use quorate_judge::{Judge, Judgement, Verdict};
use quorate_page::long_trace::{Focus, Window};
use quorate_page::{ExplainedStep, TracedRun, Twin};
use serde_json::json;

use super::report_steps::ReportSteps;
use super::shrink::end_of_search;
use super::{stale_files, twin};
use crate::campaign::outcome::blame::violation_of;
use crate::campaign::repro;
use crate::campaign::subject::{Schedule, Store};
use crate::campaign::{
    Expected, Failure, FailureKind, Found, Happening, Investigation, Outcome, Program,
    ShrinkLimits, Shrunk, shrink_schedule,
};
use crate::trace::TraceEvent;
use crate::{TraceHash, WorldTime};

/// The files of a failure.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Artifacts {
    /// The directory of the files.
    pub directory: PathBuf,
    /// The history of the clients in the shrunk run.
    pub history: PathBuf,
    /// The shrunk schedule.
    pub repro: PathBuf,
    /// The schedule as it was generated.
    pub repro_full: PathBuf,
    /// Every step of the shrunk run.
    pub trace: PathBuf,
    /// The shrunk run as a page to look at.
    pub page: PathBuf,
}

impl Artifacts {
    pub(crate) fn at<S: Store>(directory: PathBuf) -> Artifacts {
        Artifacts {
            history: directory.join("history.jsonl"),
            repro: directory.join(format!("{}.toml", S::FILE)),
            repro_full: directory.join(format!("{}-full.toml", S::FILE)),
            trace: directory.join("trace.jsonl"),
            page: directory.join("index.html"),
            directory,
        }
    }
}

/// Shrinks a failure and writes it into a directory below `out` that has
/// [its name](crate::campaign::RunName::file_name). Once the thread's [`Cancellation`] is due, it
/// writes the best schedule so far. Of a run that [hangs](Failure::is_hang) it only saves the schedule.
///
/// # Errors
/// The operating system's error when a file cannot be written, and the reason why a schedule cannot
/// be run. That one holds an [`Error`](quorate_base::Error), which [`io::Error::downcast`] returns.
pub fn investigate_failure<S: Schedule>(
    found: &Found<S>,
    out: &Path,
    limits: ShrinkLimits,
    program: &Program,
) -> io::Result<Investigation<S>> {
    let (subject, _) = found.schedule.origin();
    let name = found.schedule.run_name();
    let artifacts = Artifacts::at::<S>(out.join(name.file_name(subject)));
    if found.failure.is_hang() {
        write_hang(&artifacts.directory, &*found.schedule, &found.failure, program)?;
        return Ok(Investigation {
            not_shrunk: Some("each attempt could hang too".to_owned()),
            failure: found.failure.clone(),
            original: found.failure.clone(),
            schedule: Arc::clone(&found.schedule),
            before: found.schedule.size(),
            reruns: 0,
            happened: Vec::new(),
            without: None,
            artifacts,
            program: program.clone(),
        });
    }
    let write_original = |hash, recorded: &toml::Table| {
        let schedule = found.schedule.saved_in(&artifacts.directory);
        let text = repro_text(&*schedule, Some(&found.failure), hash, program);
        repro::write(&artifacts.repro_full, &text, recorded)
    };
    stale_files::remove::<S>(&artifacts.directory, Some(&found.failure))?;
    // The schedule is saved even if the process is killed while it shrinks.
    write_original(None, &toml::Table::new())?;
    // An undecided history shows no bug in the schedule, so it is not worth shrinking.
    let undecided = found.failure.kind == FailureKind::Undecided;
    let limits = if undecided { ShrinkLimits { reruns: 1, ..limits } } else { limits };
    let shrunk =
        shrink_schedule(&*found.schedule, &found.failure, limits).map_err(io::Error::other)?;
    write_original(shrunk.original_hash, &shrunk.outcome.recorded)?;
    let shrunk = on_clock_of_trace(shrunk);
    let steps = write_shrunk(&artifacts, &shrunk, program)?;
    let Shrunk { schedule, outcome, mut failure, reruns, passing, .. } = shrunk;
    // The variants get as much time as the shrinker had. One that passes can run for much longer than
    // the failure did.
    let end = end_of_search(Cancellation::current(), limits.time);
    let variants = || schedule.try_variants(&outcome, limits, &artifacts.directory, program);
    if !failure.is_nondeterminism()
        && let Some(text) = end.scope(variants)?
    {
        failure.message += &format!("\n  {text}");
    }
    if !failure.is_nondeterminism()
        && let Some(advice) = outcome.failure.as_ref().and_then(|it| it.known_as.as_ref()?.advice())
    {
        failure.message += &format!("\n  {advice}");
    }
    let mut report = Investigation {
        not_shrunk: failure.is_nondeterminism().then(|| "its runs differ".to_owned()),
        failure,
        original: found.failure.clone(),
        schedule,
        before: found.schedule.size(),
        reruns,
        happened: Vec::new(),
        without: passing.map(|(entry, _)| (entry, Vec::new())),
        artifacts,
        program: program.clone(),
    };
    let limit = report.schedule.max_reported_steps(&outcome.trace);
    steps.fill(&mut report, limit);
    Ok(report)
}

/// Makes a report give a fault the same time in the schedule and among the steps.
fn on_clock_of_trace<S: Schedule>(mut shrunk: Shrunk<S>) -> Shrunk<S> {
    let Some(schedule) = shrunk.schedule.on_clock_of(&shrunk.outcome) else { return shrunk };
    if let Some((entry, passing)) = &mut shrunk.passing
        && let Some(at) = twin::candidates(&*shrunk.schedule).iter().position(|it| it.1 == *passing)
    {
        *entry = twin::candidates(&schedule).swap_remove(at).0;
    }
    Shrunk { schedule: Arc::new(schedule), ..shrunk }
}

/// Writes the shrunk run, and its twin if it has one.
fn write_shrunk<S: Schedule>(
    artifacts: &Artifacts,
    shrunk: &Shrunk<S>,
    program: &Program,
) -> io::Result<ReportSteps> {
    let Shrunk { schedule, outcome, failure, lacks_trace, .. } = shrunk;
    let directory = &artifacts.directory;
    let hash = (!lacks_trace || shrunk.original_hash.is_some()).then_some(outcome.trace_hash);
    write_records(directory, &**schedule, outcome, hash, program)?;
    let passing = shrunk.passing.as_ref().zip(shrunk.passing_outcome.as_ref());
    if let Some(((_, schedule), outcome)) = passing {
        let hash = Some(outcome.trace_hash);
        write_records(&directory.join(twin::FOLDER), &**schedule, outcome, hash, program)?;
    }
    let twin = passing.map(|((without, _), outcome)| (without.as_str(), outcome));
    let mut steps = write_explanation(directory, &**schedule, outcome, Some(failure), twin)?;
    if *lacks_trace {
        let replay = schedule.replay_command(&artifacts.repro);
        let folder = shell_path(directory);
        let text = format!("no time was left for a trace; to write one: {replay} --out {folder}");
        steps.remark = Some(Happening { at: failure.at, text });
    }
    Ok(steps)
}

/// Writes only the schedule of a failure, into a file in `directory` that has
/// [its name](crate::campaign::RunName::file_name).
///
/// # Errors
/// The operating system's error when the file cannot be written.
pub fn write_schedule<S: Schedule>(
    found: &Found<S>,
    directory: &Path,
    program: &Program,
) -> io::Result<()> {
    let name = found.schedule.run_name().file_name(found.schedule.origin().0);
    let text =
        repro_text(&*found.schedule.saved_in(directory), Some(&found.failure), None, program);
    repro::write(&directory.join(format!("{name}.toml")), &text, &toml::Table::new())
}

/// Writes a run into a directory: its schedule, its history, its trace, its page, and the subject's
/// own files. Returns the steps that explain its failure, on which the page opens, followed by the
/// explanation that `quorate check` gives for an invalid history.
///
/// # Errors
/// The operating system's error when a file cannot be written.
pub fn write_run<S: Schedule>(
    directory: &Path,
    schedule: &S,
    outcome: &Outcome,
    program: &Program,
) -> io::Result<Vec<Happening>> {
    if let Some(hang) = outcome.failure.as_ref().filter(|it| it.is_hang()) {
        return write_hang(directory, schedule, hang, program).map(|()| Vec::new());
    }
    stale_files::remove::<S>(directory, outcome.failure.as_ref())?;
    write_records(directory, schedule, outcome, Some(outcome.trace_hash), program)?;
    let steps = write_explanation(directory, schedule, outcome, outcome.failure.as_ref(), None)?;
    Ok(steps.happened(usize::MAX))
}

/// Writes the repro file of a run that hangs, which has left no records.
fn write_hang<S: Schedule>(
    directory: &Path,
    schedule: &S,
    failure: &Failure,
    program: &Program,
) -> io::Result<()> {
    stale_files::remove::<S>(directory, Some(failure))?;
    let text = repro_text(&*schedule.saved_in(directory), Some(failure), None, program);
    repro::write(&Artifacts::at::<S>(directory.to_owned()).repro, &text, &toml::Table::new())
}

/// The text of a repro file. A schedule has no `hash` before one of its runs has ended.
fn repro_text(
    schedule: &impl Schedule,
    failure: Option<&Failure>,
    hash: Option<TraceHash>,
    program: &Program,
) -> String {
    let trace_hash = hash.map(|hash| hash.to_string()).unwrap_or_default();
    let expected = Expected::new(failure, TraceHash::default(), program);
    schedule.to_text(&Expected { trace_hash, ..expected })
}

/// Writes what a run has recorded: its schedule, its history, its trace, and the subject's own files.
fn write_records<S: Schedule>(
    directory: &Path,
    schedule: &S,
    outcome: &Outcome,
    hash: Option<TraceHash>,
    program: &Program,
) -> io::Result<()> {
    let artifacts = Artifacts::at::<S>(directory.to_owned());
    let text = repro_text(&*schedule.saved_in(directory), outcome.failure.as_ref(), hash, program);
    repro::write(&artifacts.repro, &text, &outcome.recorded)?;
    let mut operations = Vec::new();
    history_of(outcome).write(&mut operations)?;
    files::write(&artifacts.history, &operations)?;
    files::write_lines(&artifacts.trace, outcome.earlier_events.lines_with(&outcome.trace))?;
    outcome
        .files
        .iter()
        .try_for_each(|(name, contents)| files::write(&directory.join(name), contents))
}

/// A run without clients has an empty history.
fn history_of(outcome: &Outcome) -> &History {
    static EMPTY: LazyLock<History> =
        LazyLock::new(|| Recorder::new(Model::Register, serde_json::Map::new()).into_history());
    outcome.history.as_ref().unwrap_or(&EMPTY)
}

/// Writes the failure, its steps and its page beside the run's records. `failure` is the one that the
/// report names. It is not the outcome's if two runs have differed. `twin` is the entry that the
/// passing run lacks, and that run.
fn write_explanation<S: Schedule>(
    directory: &Path,
    schedule: &S,
    outcome: &Outcome,
    failure: Option<&Failure>,
    twin: Option<(&str, &Outcome)>,
) -> io::Result<ReportSteps> {
    let artifacts = Artifacts::at::<S>(directory.to_owned());
    if let Some(Failure { kind, violation, statement, message, .. }) = failure {
        let mut fields = json!({ "kind": kind, "violation": violation, "guarantee": statement, "message": message });
        if let Some((without, _)) = twin {
            fields["passes_without"] = without.into();
        }
        files::write(&directory.join("failure.json"), format!("{fields}\n").as_bytes())?;
    }
    let history = history_of(outcome);
    let mut finding = failure.map(|failure| failure.finding(history));
    if let Some(finding) = finding.as_mut().filter(|it| it.operations.is_empty()) {
        finding.operations.clone_from(&outcome.refuting);
    }
    let finding = finding.unwrap_or_else(quorate_page::Finding::of_passing_run);
    let title = format!("{}, {}", schedule.origin().0, schedule.run_name());
    let times = outcome.earlier_events.times_with(&outcome.trace);
    let window = times.window(Focus::of(Some(&finding), history));
    let events = shown_events(outcome, window.as_ref());
    let twin_events = twin.map(|(_, twin)| {
        let own_times = twin.earlier_events.times_with(&twin.trace);
        shown_events(twin, own_times.window_beside(&times, window.as_ref()).as_ref())
    });
    let mut run = TracedRun::new(title, history, &events, Some(finding));
    let judgement = judge_again(failure, &artifacts.history);
    run.anomalies = judgement.as_ref().map(Judgement::drawings).unwrap_or_default();
    run.twin = twin.zip(twin_events.as_deref()).map(|((without, twin), events)| Twin {
        without,
        history: history_of(twin),
        events,
    });
    let mut page = Vec::new();
    let explanation = run.write_page_and_explain(&mut page)?;
    files::write(&artifacts.page, &page)?;
    if !explanation.steps.is_empty() {
        let line =
            |it: &ExplainedStep| json!({ "step": it.step, "time": it.time, "text": it.text });
        let lines: String =
            explanation.steps.iter().map(|step| format!("{}\n", line(step))).collect();
        files::write(&directory.join("cause.jsonl"), lines.as_bytes())?;
    }
    let verdict = judgement.zip(failure).map(|(judgement, failure)| {
        let text = match violation_of(&judgement)
            .filter(|_| !failure.is_explained_by(&judgement, history))
        {
            None => format!("history.jsonl is invalid:\n{}", judgement.reasons(Paint::new(false))),
            Some(other) => format!(
                "history.jsonl has another violation too ({}), which 'quorate check' explains",
                other.guarantee
            ),
        };
        Happening { at: failure.at, text }
    });
    let parting = explanation.comparison.as_ref().and_then(|it| events.get(it.shared));
    let parted_at = parting.map(|event| WorldTime::from_nanos(event.time));
    Ok(ReportSteps {
        explanation,
        parted_at,
        chronicle_of_twin: chronicle_of_twin::<S>(&run, failure),
        remark: None,
        verdict,
        is_verdict_needed: !run.anomalies.is_empty(),
    })
}

/// All events of a run, or what a window keeps of them.
fn shown_events<'a>(outcome: &'a Outcome, window: Option<&Window>) -> Cow<'a, [TraceEvent]> {
    let all = outcome.earlier_events.events_with(&outcome.trace);
    match window {
        Some(window) => window.cut(all).into(),
        None if outcome.earlier_events.is_empty() => Cow::Borrowed(&outcome.trace),
        None => all.collect(),
    }
}

/// The twin's main events from where they differ from the run's, up to the failure.
fn chronicle_of_twin<S: Schedule>(
    run: &TracedRun<'_>,
    failure: Option<&Failure>,
) -> Vec<Happening> {
    let Some((twin, failure)) = run.twin.zip(failure) else { return Vec::new() };
    let mut ours = S::chronicle(run.events).into_iter();
    let theirs = S::chronicle(twin.events).into_iter();
    let own = theirs.skip_while(|it| ours.next().as_ref() == Some(it));
    own.filter(|it| it.at <= failure.at).collect()
}

/// Explains an invalid history. It reads the history's file, so that the explanation has line
/// numbers. `None` if only a user's judge rejects the history.
fn judge_again(failure: Option<&Failure>, file: &Path) -> Option<Judgement> {
    failure.filter(|failure| failure.kind == FailureKind::History)?;
    let judgement = Judge::new().file(file).ok()?;
    matches!(judgement.verdict(), Verdict::Invalid(_)).then_some(judgement)
}
