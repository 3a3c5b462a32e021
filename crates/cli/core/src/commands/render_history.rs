//! Renders a history, with the trace in its directory, as a page, a Perfetto trace or a diagram.
//! This module reads and writes the files; the crate `page` draws.
#![expect(clippy::disallowed_methods, reason = "it reads the files of a run, and writes a page")]

use std::fs;
use std::path::Path;

use crate::output::Output;
use clap::ValueEnum;
use quorate_base::{Error, files};
use quorate_engine::WorldTime;
use quorate_engine::campaign::repro::Head;
use quorate_engine::campaign::{Failure, FailureKind};
use quorate_history::History;
use quorate_judge::input::{name_of, read};
use quorate_judge::{Judge, Judgement};
use quorate_page::long_trace::Focus;
use quorate_page::{Finding, TracedRun, Twin};
use serde_json::{Value, json};

use crate::commands::history_args::{self, FormatName};
use crate::commands::trace_file::TraceFile;

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum OutputKind {
    /// An HTML page
    Page,
    /// A trace for ui.perfetto.dev
    Perfetto,
    /// The end of a simulated run as a sequence diagram, for an issue
    Mermaid,
    /// The lines and functions that a campaign has reached, for genhtml
    Lcov,
}

/// Writes the page of a history, with the checker's finding and the trace in the same directory.
pub(crate) fn draw(
    file: &Path,
    format: Option<FormatName>,
    judgement: &Judgement,
    out: &Path,
    output: &Output,
) -> Result<(), Error> {
    draw_as(OutputKind::Page, file, RunFiles::beside(file)?, format, Some(judgement), out, output)
}

/// Writes a history as a page or in another form.
pub(crate) fn draw_as(
    kind: OutputKind,
    file: &Path,
    run: RunFiles,
    format: Option<FormatName>,
    judgement: Option<&Judgement>,
    out: &Path,
    output: &Output,
) -> Result<(), Error> {
    if history_args::is_same_file(file, out) {
        let what = format!("{} is both an input and the output", name_of(file));
        return Err(Error::with_remedy(what, "name another file for the page"));
    }
    let history = match judgement.and_then(Judgement::history) {
        Some(history) => history,
        None if run.trace.is_empty() => &read(file, format.map(Into::into))?,
        None => &read_history(file)?,
    };
    let of_run = judgement.is_none().then(|| Judge::new().history(history).ok()).flatten();
    let finding = judgement.map(Judgement::finding).or_else(|| run.finding(history));
    let title = run.title.unwrap_or_else(|| name_of(file));
    let mut focus = Focus::of(finding.as_ref(), history);
    focus.at = run.shown_time.unwrap_or(focus.at);
    let window = run.trace.times.window(focus).filter(|_| kind == OutputKind::Page);
    // A judgement may find something else than the failure that the twin is free of.
    let twin = match run.twin.filter(|_| judgement.is_none()) {
        Some(TwinFiles { without, history, trace }) => {
            let own = trace.times.window_beside(&run.trace.times, window.as_ref());
            Some((without, history, trace.into_events(own.as_ref())?))
        }
        None => None,
    };
    let events = run.trace.into_events(window.as_ref())?;
    let mut page = TracedRun::new(title, history, &events, finding);
    page.twin = twin.as_ref().map(|(without, history, events)| Twin { without, history, events });
    page.anomalies = judgement.or(of_run.as_ref()).map(Judgement::drawings).unwrap_or_default();
    let mut content = Vec::new();
    match kind {
        OutputKind::Page => page.write_page(&mut content).expect("writing to a Vec cannot fail"),
        OutputKind::Perfetto => content = page.to_perfetto().to_string().into_bytes(),
        OutputKind::Lcov => {
            let what = format!("{}: only a campaign has coverage", name_of(file));
            return Err(Error::with_remedy(
                what,
                "name the --out folder of 'quorate run' or 'quorate test'",
            ));
        }
        OutputKind::Mermaid if events.is_empty() => {
            let what = format!("{}: a sequence diagram needs a simulated run", name_of(file));
            let remedy = "name a run's folder that has a trace.jsonl";
            return Err(Error::with_remedy(what, remedy));
        }
        OutputKind::Mermaid => content = page.to_mermaid().into_bytes(),
    }
    write(file, out, &content, output)
}

pub(crate) fn write(file: &Path, out: &Path, content: &[u8], output: &Output) -> Result<(), Error> {
    fs::write(out, quorate_base::secrets::known().mask_bytes(content))
        .map_err(|error| Error::unwritable(out, &error))?;
    if output.is_json() {
        output.json(&json!({ "file": name_of(file), "page": out.display().to_string() }));
    } else {
        output.data(format_args!("written  {}", out.display()));
    }
    Ok(())
}

/// The files of a simulated run beside its history.
#[derive(Default)]
pub(crate) struct RunFiles {
    /// The run's scenario and seed, if it has a repro file.
    pub(crate) title: Option<String>,
    failure: Option<Failure>,
    pub(crate) trace: TraceFile,
    /// The time that the page of a long run has to show, instead of its failure.
    pub(crate) shown_time: Option<u64>,
    twin: Option<TwinFiles>,
}

impl RunFiles {
    pub(crate) fn beside(history: &Path) -> Result<RunFiles, Error> {
        let Some(folder) = history.parent().filter(|_| history.ends_with("history.jsonl")) else {
            return Ok(RunFiles::default());
        };
        let trace = TraceFile::in_folder(folder)?;
        let mut run = RunFiles { trace, twin: TwinFiles::read(folder)?, ..RunFiles::default() };
        if let Some(Head { schedule, expected, .. }) = Head::read(&folder.join("repro.toml")) {
            run.title = Some(format!("{}, {}", schedule.scenario, schedule.run_name()));
            let text = |field| Some(expected.get(field)?.as_str()?.to_owned());
            let violated = text("violation").zip(text("message"));
            run.failure = violated.map(|(violation, message)| failure(folder, &violation, message));
        }
        Ok(run)
    }

    /// The run's failure, with the operations that show it if the clients have seen it.
    fn finding(&self, history: &History) -> Option<Finding> {
        let end = WorldTime::from_nanos(self.trace.end.unwrap_or(u64::MAX));
        let Some(failure) = self.failure.clone() else {
            return self.title.is_some().then(Finding::of_passing_run);
        };
        let finding = failure.at(end, 0).finding(history);
        Some(Finding { at: finding.at.filter(|at| *at != u64::MAX), ..finding })
    }
}

/// The nearest run that passes, which a failure's folder has in `passing/`.
struct TwinFiles {
    without: String,
    history: History,
    trace: TraceFile,
}

impl TwinFiles {
    fn read(folder: &Path) -> Result<Option<TwinFiles>, Error> {
        let fields = failure_fields(folder).unwrap_or_default();
        let Some(without) = fields["passes_without"].as_str() else { return Ok(None) };
        let passing = folder.join("passing");
        let trace = TraceFile::in_folder(&passing)?;
        if trace.is_empty() {
            return Ok(None);
        }
        let history = read_history(&passing.join("history.jsonl"))?;
        Ok(Some(TwinFiles { without: without.to_owned(), history, trace }))
    }
}

fn read_history(file: &Path) -> Result<History, Error> {
    let failed = |error: &dyn std::fmt::Display| Error::new(format!("{}: {error}", name_of(file)));
    let text = files::read(file).map_err(|error| failed(&error))?;
    History::read(text.as_bytes()).map_err(|error| failed(&error))
}

fn failure_fields(folder: &Path) -> Option<Value> {
    serde_json::from_str(&files::read(&folder.join("failure.json")).ok()?).ok()
}

/// The failure in a run's `failure.json`. An older folder has only what its repro file names, which
/// may be a failure of the history.
fn failure(folder: &Path, violation: &str, message: String) -> Failure {
    let read = || {
        let fields = failure_fields(folder)?;
        let kind = serde_json::from_value(fields["kind"].clone()).ok()?;
        let text = |name: &str| fields[name].as_str();
        Some(Failure::new(
            kind,
            text("violation")?,
            text("guarantee")?,
            text("message")?.to_owned(),
        ))
    };
    read().unwrap_or_else(|| Failure::new(FailureKind::History, violation, "", message))
}
