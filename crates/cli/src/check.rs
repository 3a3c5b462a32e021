//! `quorate check`: a verdict for each history. This module owns the clock, which the checker never
//! sees, and puts the results into words; it judges nothing itself.
#![expect(
    clippy::disallowed_methods,
    clippy::disallowed_types,
    reason = "it measures how long a check takes"
)]

use std::cell::RefCell;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use clap::{Args, Command, FromArgMatches as _};
use quorate_checker::{
    Found, Guarantee, Options, Report, Verdict, Violation, check, check_each, check_while_reading,
    minimize, onset,
};
use quorate_history::{
    Certificate, Effect, EventKind, Header, History, Model, OperationId, Place, Remarks, Step,
    Time, Value,
};
use quorate_page::Finding;
use serde::Serialize;

use crate::certificate::{Certificates, evidence};
use crate::counterexample::Counterexample;
use crate::drawing;
use crate::error::Error;
use crate::exit::Exit;
use crate::explain::{self, Explanation};
use crate::guarantees;
use crate::input::{self, FormatName, ModelName, name_of};
use crate::interrupt::Interrupt;
use crate::output::Output;
use crate::progress::Progress;
use crate::room;
use crate::units::{Exactly, Nanos, parse_bytes, parse_duration, plural};

const EXAMPLES: &str = "\
Examples:
  quorate check out/swarm-42/history.jsonl
  quorate check histories/**/*.jsonl --format json
  quorate check - --timeout 10m --memory 4GiB < history.jsonl
  quorate check out/swarm-42/history.jsonl --minimize
  quorate check store/latest/history.edn       what Jepsen wrote
  quorate check /tmp/TestRobustness            a report of etcd's robustness tests";

#[derive(Debug, Args)]
#[command(after_help = EXAMPLES)]
pub(crate) struct CheckArgs {
    /// Histories of quorate, Jepsen or Porcupine, folders with reports of etcd's robustness tests, or
    /// - for standard input
    #[arg(required = true, value_name = "FILE")]
    pub(crate) files: Vec<PathBuf>,
    /// The format of the histories [default: recognized by their content]
    #[arg(long, value_enum, value_name = "FORMAT")]
    pub(crate) from: Option<FormatName>,
    /// Refuse histories of any other model
    #[arg(long, value_enum, value_name = "MODEL")]
    pub(crate) model: Option<ModelName>,
    /// The initial value of registers [default: null, or in a Jepsen test the value that all reads
    /// before the first write return, if no client ever writes it]
    #[arg(long, value_name = "VALUE", conflicts_with = "certificate")]
    pub(crate) initial: Option<String>,
    /// Limit the search of each history by time instead of by steps
    ///
    /// The time counts from when the history is read. Without this option each search may take a
    /// million steps, about a second, so that the verdict is the same on every machine.
    #[arg(long, value_name = "DURATION", value_parser = parse_duration)]
    pub(crate) timeout: Option<Duration>,
    /// How much memory the search of each history may use [default: 256MiB]
    #[arg(long, value_name = "BYTES", value_parser = parse_bytes)]
    pub(crate) memory: Option<u64>,
    /// Reduce an invalid history to few operations whose answers contradict each other
    ///
    /// The outcome of all other operations then counts as unknown, so that the listed answers
    /// refute the history by themselves. The reduction may take as many steps, or as long, as the
    /// check. With --format json a valid history gets a witness: an order in which everything may
    /// have taken effect.
    #[arg(long)]
    pub(crate) minimize: bool,
    /// Write a proof of each verdict, for 'quorate verify'
    ///
    /// The proof of a valid history is an order in which everything may have taken effect. The
    /// proof of an invalid one is the few operations whose answers contradict each other.
    #[arg(long, value_name = "FILE")]
    pub(crate) certificate: Option<PathBuf>,
    /// Draw the first invalid history as a page, as 'quorate view' does
    #[arg(long, value_name = "FILE")]
    pub(crate) page: Option<PathBuf>,
}

/// Checks every file, and goes on after a bad one.
pub(crate) fn run(args: &CheckArgs, output: &Output) -> Result<Exit, Error> {
    let interrupt = Interrupt::listen()?;
    let progress = Progress::new((args.files.len() > 1).then_some(args.files.len() as u64));
    let mut tally = Tally::default();
    if let Some(written) = &args.certificate
        && let Some(read) = args.files.iter().find(|file| input::is_same(file, written))
    {
        let what = format!("{} is both to be read and to be written", name_of(read));
        return Err(Error::with_remedy(what, "name another file behind --certificate"));
    }
    let mut certificates = args.certificate.as_deref().map(Certificates::create).transpose()?;
    let (mut is_drawn, mut drawn) = (false, Ok(()));
    for (index, file) in args.files.iter().enumerate() {
        if interrupt.is_raised() || output.reader_gone() {
            break;
        }
        progress.update(index as u64, name_of(file));
        let wants_witness = args.minimize && output.is_json();
        let judged = judge(file, args, wants_witness, &interrupt, certificates.as_mut());
        progress.aside(|| match &judged {
            Ok(judged) => {
                report(file, judged, output);
                if let Some(page) = &args.page
                    && judged.explanation.is_some()
                    && !std::mem::replace(&mut is_drawn, true)
                {
                    drawn = drawing::draw(file, args.from, judged.finding(), page, output);
                }
                if !judged.is_certified {
                    output.message(format_args!("{}: no certificate", name_of(file)));
                }
            }
            Err(error) => {
                if output.is_json() {
                    output.json(&BadLine { file: file.display().to_string(), error: &error.what });
                }
                output.error(error);
            }
        });
        tally.add(&judged);
    }
    drop(progress);
    drawn?;
    let left_out = args.files.len() as u64 - tally.looked_at();
    if args.files.len() > 1 && !output.is_json() {
        output.data(tally.summary());
    }
    if left_out > 0 && !output.reader_gone() {
        output.message(format_args!("interrupted: {} not checked", plural(left_out, "file")));
        return Ok(tally.exit().and(Exit::Undecided));
    }
    Ok(tally.exit())
}

/// The results for one file.
pub(crate) struct Judged {
    model: Model,
    report: Report,
    /// The time that reading and checking took.
    took: Duration,
    /// How much of an invalid history is valid, if that was found out.
    valid_until: Option<ValidUntil>,
    /// Why an invalid history is invalid, in words.
    explanation: Option<Explanation>,
    /// The few operations that refute an invalid history, if they were asked for.
    counterexample: Option<Counterexample>,
    /// An order that explains all answers of a valid history, if it was asked for.
    witness: Option<Vec<Effect>>,
    /// The verdict for each guarantee.
    each: Vec<(Guarantee, Verdict)>,
    /// False if a certificate was asked for, and there is none.
    is_certified: bool,
    /// The parts of the file that the verdict does not cover.
    remarks: Remarks,
}

impl Judged {
    /// The results as a page shows them.
    pub(crate) fn finding(&self) -> Option<Finding> {
        let Some(explanation) = &self.explanation else {
            let is_sound = self.report.verdict == Verdict::Valid;
            let sentences = match &self.report.verdict {
                Verdict::Unknown { reason } => {
                    vec![format!("Nobody knows whether it is valid: {reason}.")]
                }
                _ => vec!["Valid: the store could have answered so.".to_owned()],
            };
            return Some(Finding { sentences, is_sound, ..Finding::default() });
        };
        Some(Finding {
            sentences: explanation.sentences.clone(),
            operations: explanation.rows.iter().map(|row| row.operation).collect(),
            wrong: if let [only] = explanation.wrong[..] { Some(only) } else { None },
            valid_until: self.valid_until.as_ref().map(|until| until.time.0),
            ..Finding::default()
        })
    }
}

/// Judges one history as `quorate check` does without options.
pub(crate) fn judge_alone(file: &Path, from: Option<FormatName>) -> Result<Judged, Error> {
    judge(file, &CheckArgs { from, ..usual_args() }, false, &Interrupt::listen()?, None)
}

/// Judges and reports one history as `quorate check` does without options, for a command that already
/// listens for ^C. If there is a `doubt`, a valid history is reported as unknown for that reason.
pub(crate) fn check_alone(
    file: &Path,
    doubt: Option<String>,
    interrupt: &Interrupt,
    output: &Output,
) -> Result<Exit, Error> {
    let mut judged = judge(file, &usual_args(), false, interrupt, None)?;
    if let (Verdict::Valid, Some(reason)) = (&judged.report.verdict, doubt) {
        judged.report.verdict = Verdict::Unknown { reason };
    }
    report(file, &judged, output);
    let mut tally = Tally::default();
    tally.add(&Ok(judged));
    Ok(tally.exit())
}

fn usual_args() -> CheckArgs {
    let usual = CheckArgs::augment_args(Command::new("check")).get_matches_from(["check", "-"]);
    CheckArgs::from_arg_matches(&usual).expect("a file is all that is needed")
}

fn judge(
    file: &Path,
    args: &CheckArgs,
    wants_witness: bool,
    interrupt: &Interrupt,
    certificates: Option<&mut Certificates>,
) -> Result<Judged, Error> {
    if !wants_witness
        && args.initial.is_none()
        && let Some(judged) = judge_while_reading(file, args, interrupt)?
    {
        return Ok(judged);
    }
    let start = Instant::now();
    if let Some(judged) = lacks_room(file, args, start)? {
        return Ok(judged);
    }
    let mut remarks = Remarks::default();
    let mut history = input::read_noting(file, args.from, &mut remarks)?;
    let model = history.model();
    if let Some(asked) = args.model.map(Model::from)
        && asked != model
    {
        let what = format!("{}:1: the history is of model {model}, not {asked}", name_of(file));
        return Err(Error::with_remedy(what, format!("use --model {model}, or leave it out")));
    }
    if let Some(initial) = &args.initial {
        if !history.has_registers() {
            let what = format!("{}: --initial is for registers, and there are none", name_of(file));
            return Err(Error::with_remedy(what, "leave it out"));
        }
        // A number stays a number; anything that is not JSON is a text.
        let value =
            serde_json::from_str(initial).unwrap_or_else(|_| Value::Data((&**initial).into()));
        history = history.starting_with(&value);
        (remarks.initial, remarks.doubtful_initial) = (None, None);
    }
    let defaults = Options::default();
    let read = Instant::now();
    let out_of_time = || {
        let limit = args.timeout.unwrap_or(Duration::MAX);
        interrupt.is_raised() || read.elapsed() >= limit
    };
    let options = Options {
        // The clock replaces the limit in steps, so that it alone decides.
        steps: if args.timeout.is_some() { u64::MAX } else { defaults.steps },
        memory_bytes: args.memory.unwrap_or(defaults.memory_bytes),
        out_of_time: Some(&out_of_time),
        ..defaults
    };
    let mut report = check(&history, &options);
    report.operations -= history.operations_before();
    require_observations(&mut report.verdict, &remarks);
    if let Verdict::Unknown { reason } = &mut report.verdict {
        if interrupt.is_raised() {
            "interrupted".clone_into(reason);
        } else if report.steps > options.steps {
            reason.push_str("; with --timeout 5m the clock limits the search instead");
        }
    }
    let onset = match &report.verdict {
        Verdict::Invalid(violation) => onset(&history, violation, &options),
        _ => None,
    };
    // Only the first wrong answer is explained, and refuted by the events before it.
    let (mut valid_until, mut beginning, mut suspects) = (None, None, Vec::new());
    if let Some(onset) = onset {
        valid_until = ValidUntil::of(&history, onset.valid_events);
        beginning = Some(history.beginning(onset.valid_events + 1));
        report.verdict = Verdict::Invalid(onset.violation);
        suspects = onset.suspects;
    }
    let beginning = beginning.as_ref().unwrap_or(&history);
    // All guarantees together may take no more time than the check as a whole.
    let each =
        if out_of_time() { Vec::new() } else { check_each(&history, &report.verdict, &options) };
    let explanation = match &report.verdict {
        Verdict::Invalid(violation) => {
            let wrong = valid_until.as_ref().map(|until| until.operation);
            Some(Explanation::new(&history, violation, wrong, &suspects, &options))
        }
        _ => None,
    };
    let took = start.elapsed();
    // The clock starts anew, so that a slow check leaves as much time to minimize as a quick one.
    let start = Instant::now();
    let out_of_time = || {
        let limit = args.timeout.unwrap_or(Duration::MAX);
        interrupt.is_raised() || start.elapsed() >= limit
    };
    let counterexample = match &report.verdict {
        Verdict::Invalid(violation) if args.minimize => {
            let options = Options { out_of_time: Some(&out_of_time), ..options };
            let found = reduced(beginning, violation, &report.verdict, &options);
            Some(Counterexample::new(beginning, history.operations(), found))
        }
        _ => None,
    };
    let options = Options { out_of_time: Some(&out_of_time), ..options };
    let witness = match &report.verdict {
        Verdict::Valid if wants_witness => {
            match evidence(&history, None, &report.verdict, &options) {
                Some(Certificate::Valid { order }) => Some(order),
                _ => None,
            }
        }
        _ => None,
    };
    let mut is_certified = certificates.is_none();
    if let Some(certificates) = certificates {
        is_certified = certificates.add(file, &history, beginning, &report.verdict, &options)?;
    }
    Ok(Judged {
        model,
        report,
        took,
        valid_until,
        explanation,
        counterexample,
        witness,
        each,
        is_certified,
        remarks,
    })
}

/// Judges a large history without keeping it in memory, if the options allow that. A certificate
/// names all operations, and a time limit applies to judging alone, so both need the whole history.
fn judge_while_reading(
    file: &Path,
    args: &CheckArgs,
    interrupt: &Interrupt,
) -> Result<Option<Judged>, Error> {
    if args.certificate.is_some() || args.timeout.is_some() || args.from.is_some() {
        return Ok(None);
    }
    let start = Instant::now();
    let remarks = RefCell::default();
    let Some((model, events)) = input::stream(file, &remarks) else { return Ok(None) };
    if args.model.is_some_and(|asked| Model::from(asked) != model) {
        return Ok(None);
    }
    let out_of_time = || interrupt.is_raised();
    let defaults = Options::default();
    let memory_bytes = args.memory.unwrap_or(defaults.memory_bytes);
    let options = Options { memory_bytes, out_of_time: Some(&out_of_time), ..defaults };
    let judged = check_while_reading(model, events, &options)?;
    let Some(Found { mut report, each, valid_until }) = judged else { return Ok(None) };
    require_observations(&mut report.verdict, &remarks.borrow());
    let valid_until = valid_until.map(|(events, operation, time)| {
        let place = None;
        ValidUntil { events, operation, time, place }
    });
    let explanation = match &report.verdict {
        Verdict::Invalid(violation) => {
            let named = read_operations(file, violation, valid_until.as_ref())?;
            let wrong = valid_until.as_ref().map(|until| until.operation);
            Some(Explanation::new(&named, violation, wrong, &[], &options))
        }
        _ => None,
    };
    Ok(Some(Judged {
        model,
        report,
        took: start.elapsed(),
        valid_until,
        explanation,
        counterexample: None,
        witness: None,
        each,
        is_certified: true,
        remarks: remarks.take(),
    }))
}

/// A history without any informative answer was not observed, so it cannot count as valid.
fn require_observations(verdict: &mut Verdict, remarks: &Remarks) {
    if remarks.is_blind() && *verdict == Verdict::Valid {
        let reason = "no answer says anything, so there is nothing to judge".to_owned();
        *verdict = Verdict::Unknown { reason };
    }
}

/// Reads the operations of a large file again that a violation names. Of a watch's responses it
/// keeps only the one that completes the violation.
fn read_operations(
    file: &Path,
    violation: &Violation,
    until: Option<&ValidUntil>,
) -> Result<History, Error> {
    let remarks = RefCell::default();
    let changed = || Error::new(format!("{} has changed since it was judged", name_of(file)));
    let (model, all) = input::stream(file, &remarks).ok_or_else(changed)?;
    let mut events = Vec::new();
    for (at, event) in all.enumerate() {
        let event = event?;
        let EventKind::Operation { id, step, .. } = &event.kind else { continue };
        let is_last = until.is_some_and(|until| until.events == at);
        if violation.operations.contains(id) && (is_last || !matches!(step, Step::Watch(_))) {
            events.push(event);
        }
    }
    let header = Header { model, source: serde_json::Map::new() };
    History::new(header, events).map_err(|_| changed())
}

/// A large history in memory takes up to this many times the space of its file, its explanation
/// included.
const ROOM: u64 = 8;

/// The verdict on a history that is too large to be read as a whole; `None` if there is room for
/// it.
fn lacks_room(file: &Path, args: &CheckArgs, start: Instant) -> Result<Option<Judged>, Error> {
    let remarks = RefCell::default();
    let Some((model, events)) = input::stream(file, &remarks) else { return Ok(None) };
    let needed = room::file_bytes(file).saturating_mul(ROOM);
    let Some(left) = room::bytes_left().filter(|left| *left < needed) else { return Ok(None) };
    let mut operations = 0;
    for event in events {
        let is_invoked = |kind| matches!(kind, EventKind::Operation { step: Step::Invoke(_), .. });
        operations += usize::from(is_invoked(event?.kind));
    }
    let reason = format!(
        "it has to be judged as a whole, which takes up to {} MiB of memory, and {} MiB are left",
        needed >> 20,
        left >> 20
    );
    let report = Report { verdict: Verdict::Unknown { reason }, operations, steps: 0 };
    Ok(Some(Judged {
        model,
        report,
        took: start.elapsed(),
        valid_until: None,
        explanation: None,
        counterexample: None,
        witness: None,
        each: Vec::new(),
        is_certified: args.certificate.is_none(),
        remarks: remarks.take(),
    }))
}

/// The few operations that refute a history. Mostly the verifier sees a contradiction, which is
/// much quicker than judging the history again and again.
fn reduced(
    history: &History,
    violation: &Violation,
    verdict: &Verdict,
    options: &Options<'_>,
) -> quorate_checker::Counterexample {
    match evidence(history, None, verdict, options) {
        Some(Certificate::Invalid { operations }) => {
            let minimal = !options.out_of_time.is_some_and(|asked| asked());
            quorate_checker::Counterexample { operations, minimal, given_revisions: false }
        }
        _ => minimize(history, violation, options),
    }
}

fn report(file: &Path, judged: &Judged, output: &Output) {
    input::note(file, &judged.remarks, output);
    if let (Verdict::Invalid(_), Some(value)) =
        (&judged.report.verdict, &judged.remarks.doubtful_initial)
    {
        output.message(format_args!(
            "{}: if registers start with {value}, which is read before anybody wrote it, say so with \
             --initial {value}",
            name_of(file)
        ));
    }
    if output.is_json() {
        output.json(&CheckLine::new(file, judged));
    } else {
        output.data(in_words(file, judged, output));
    }
}

/// The first answer that no store would have given after the events before it.
#[derive(Serialize)]
struct ValidUntil {
    /// The number of events before it.
    events: usize,
    operation: OperationId,
    time: Time,
    #[serde(skip)]
    place: Option<Place>,
}

impl ValidUntil {
    fn of(history: &History, events: usize) -> Option<Self> {
        let event = &history.events()[events];
        let EventKind::Operation { id: operation, .. } = event.kind else { return None };
        let (place, events) = (history.place(events), history.in_file(events));
        Some(Self { events, operation, time: event.time, place })
    }

    /// The place in the file's own terms, as far as it has them.
    fn in_words(&self) -> String {
        let events = plural(self.events as u64, "event");
        let time = match self.place {
            Some(Place { is_timed: false, .. }) => String::new(),
            _ => format!(", at {}", Exactly(self.time.0)),
        };
        match self.place {
            Some(Place { line, .. }) => format!("{events}, before line {line}{time}"),
            None => format!("{events}, before operation {}'s answer{time}", self.operation),
        }
    }
}

/// The line of `--format json` for a file that is no history.
#[derive(Serialize)]
struct BadLine<'a> {
    file: String,
    error: &'a str,
}

/// One line of `--format json`, as `docs/formats.md` has it.
#[derive(Serialize)]
struct CheckLine<'a> {
    file: String,
    verdict: &'static str,
    model: &'static str,
    operations: u64,
    duration_ns: u64,
    #[serde(skip_serializing_if = "Option::is_none")]
    reason: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    guarantee: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    valid_until: Option<&'a ValidUntil>,
    #[serde(skip_serializing_if = "Option::is_none")]
    explanation: Option<explain::Json<'a>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    counterexample: Option<Vec<OperationId>>,
    /// True if a smaller counterexample may exist.
    #[serde(skip_serializing_if = "Option::is_none")]
    minimal: Option<bool>,
    /// True if the counterexample also needs the revisions of all other writes.
    #[serde(skip_serializing_if = "Option::is_none")]
    given_revisions: Option<bool>,
    #[serde(skip_serializing_if = "Option::is_none")]
    witness: Option<&'a [Effect]>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    guarantees: Vec<guarantees::Judged>,
    #[serde(flatten)]
    remarks: &'a Remarks,
}

impl<'a> CheckLine<'a> {
    fn new(file: &Path, judged: &'a Judged) -> Self {
        let (reason, guarantee, counterexample) = match &judged.report.verdict {
            Verdict::Valid => (None, None, None),
            Verdict::Unknown { reason } => (Some(reason.clone()), None, None),
            Verdict::Invalid(violation) => (
                Some(violation.message.clone()),
                Some(violation.guarantee.to_string()),
                Some(judged.counterexample.as_ref().map_or_else(
                    || violation.operations.clone(),
                    |counterexample| counterexample.operations.clone(),
                )),
            ),
        };
        Self {
            file: file.display().to_string(),
            verdict: judged.report.verdict.name(),
            model: judged.model.name(),
            operations: judged.report.operations as u64,
            duration_ns: nanos(judged.took).0,
            reason,
            guarantee,
            valid_until: judged.valid_until.as_ref(),
            explanation: judged.explanation.as_ref().map(Explanation::to_json),
            counterexample,
            minimal: judged.counterexample.as_ref().map(|it| it.minimal).filter(|it| !it),
            given_revisions: judged
                .counterexample
                .as_ref()
                .map(|it| it.given_revisions)
                .filter(|it| *it),
            witness: judged.witness.as_deref(),
            guarantees: judged.each.iter().map(guarantees::Judged::new).collect(),
            remarks: &judged.remarks,
        }
    }
}

fn in_words(file: &Path, judged: &Judged, output: &Output) -> String {
    let paint = output.paint();
    let Judged { model, report, took, valid_until, explanation, counterexample, each, .. } = judged;
    let verdict = format!("{:<7}", report.verdict.name());
    let verdict = match report.verdict {
        Verdict::Valid => paint.green(verdict),
        Verdict::Invalid(_) => paint.bold_red(verdict),
        Verdict::Unknown { .. } => paint.yellow(verdict),
    };
    let operations = plural(report.operations as u64, "operation");
    let details = paint.dim(format_args!("({model}, {operations}, {})", nanos(*took)));
    let mut text = format!("{verdict}  {}  {details}", name_of(file));
    match &report.verdict {
        Verdict::Valid => {}
        Verdict::Invalid(violation) => {
            let explanation = explanation.as_ref().expect("what is invalid is explained");
            text += &explanation.in_words(paint);
            text += &format!("\n  guarantee:  {}", violation.guarantee);
            if let Some(until) = valid_until {
                text += &format!("\n  valid for:  {}", until.in_words());
            }
            if let Some(counterexample) = counterexample {
                text += &counterexample.in_words(explanation, paint);
            }
        }
        Verdict::Unknown { reason } => {
            text += &format!("\n  {reason}");
        }
    }
    text + &guarantees::in_words(each, &report.verdict)
}

/// Nanoseconds of a measured duration; 584 years are not measured here.
fn nanos(took: Duration) -> Nanos {
    Nanos(u64::try_from(took.as_nanos()).unwrap_or(u64::MAX))
}

/// The number of files for each verdict.
#[derive(Default)]
struct Tally {
    valid: u64,
    invalid: u64,
    unknown: u64,
    bad: u64,
}

impl Tally {
    fn add(&mut self, judged: &Result<Judged, Error>) {
        *match judged {
            Err(_) => &mut self.bad,
            Ok(judged) => match judged.report.verdict {
                Verdict::Valid => &mut self.valid,
                Verdict::Invalid(_) => &mut self.invalid,
                Verdict::Unknown { .. } => &mut self.unknown,
            },
        } += 1;
    }

    const fn looked_at(&self) -> u64 {
        self.valid + self.invalid + self.unknown + self.bad
    }

    fn exit(&self) -> Exit {
        let when = |number, exit| if number > 0 { exit } else { Exit::Well };
        when(self.bad, Exit::Bad)
            .and(when(self.invalid, Exit::Violation))
            .and(when(self.unknown, Exit::Undecided))
    }

    fn summary(&self) -> String {
        let mut text = format!("{}:", plural(self.looked_at(), "file"));
        let counts = [
            (self.valid, "valid"),
            (self.invalid, "invalid"),
            (self.unknown, "unknown"),
            (self.bad, "unreadable"),
        ];
        let counts = counts.iter().filter(|(number, _)| *number > 0);
        let counts: Vec<_> = counts.map(|(number, name)| format!(" {number} {name}")).collect();
        text += &counts.join(",");
        text
    }
}
