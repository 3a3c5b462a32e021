//! `quorate check`: a verdict for each history. This module owns the arguments, the clock and the
//! output; the crate `judge` does the rest.
#![expect(
    clippy::disallowed_methods,
    clippy::disallowed_types,
    reason = "it measures how long a check takes"
)]

use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use crate::exit_codes::Exit;
use crate::flag_value_parsers::{parse_bytes, parse_duration};
use crate::interrupt::Interrupt;
use crate::output::Output;
use crate::progress::Progress;
use clap::Args;
use quorate_base::Error;
use quorate_base::counts::plural;
use quorate_base::units::RoundedNanos;
use quorate_history::{FileFormat, Value};
use quorate_judge::input::name_of;
use quorate_judge::{Consistency, Judge, Judgement, Verdict};
use serde::Serialize;

use crate::commands::history_args::{self, FormatName, ModelChoice};
use crate::commands::render_history;
use crate::commands::verify_certificate::Certificates;

const EXAMPLES: &str = "\
Examples:
  quorate check out/swarm-42/history.jsonl
  quorate check histories/**/*.jsonl --format json
  quorate check - --for 10m --memory 4GiB < history.jsonl
  quorate check out/swarm-42/history.jsonl --minimize
  quorate check history.edn --consistency snapshot-isolation
  quorate check store/latest/history.edn       what Jepsen wrote
  quorate check history.edn --model set-full   if the workload cannot be detected
  quorate check /tmp/TestRobustness            a report of etcd's robustness tests";

#[derive(Debug, Args)]
#[command(after_help = EXAMPLES)]
pub struct CheckArgs {
    /// Histories of quorate, Jepsen or Porcupine, folders with reports of etcd's robustness tests,
    /// or
    /// - for standard input
    #[arg(required = true, value_name = "FILE")]
    pub(crate) files: Vec<PathBuf>,
    /// The consistency level to check [default: the one in the history's header, or
    /// strict-serializable]
    ///
    /// For transactions: read-uncommitted, read-committed, read-atomic, causal, repeatable-read,
    /// snapshot-isolation or serializable, alone or after strong-session- or strong-; or
    /// strict-serializable. causal always keeps session order, and causal-cerone does not. For
    /// registers also sequential and linearizable.
    #[arg(long, value_name = "LEVEL")]
    pub(crate) consistency: Option<Consistency>,
    /// Reduce an invalid history to few operations whose answers contradict each other
    ///
    /// The outcome of all other operations then counts as unknown, so that the listed answers
    /// refute the history by themselves. The reduction may take as many steps, or as long, as the
    /// check. With --format json a valid history gets a witness: an order in which everything may
    /// have taken effect.
    #[arg(long)]
    pub(crate) minimize: bool,
    /// Draw the first invalid history, or else the last, as a page, as 'quorate view' does
    #[arg(long, value_name = "FILE")]
    pub(crate) page: Option<PathBuf>,
    /// Write a proof of each verdict, for 'quorate verify'
    ///
    /// The proof of a valid history is an order in which everything may have taken effect. The
    /// proof of an invalid one is the few operations whose answers contradict each other.
    #[arg(long, value_name = "FILE")]
    pub(crate) certificate: Option<PathBuf>,
    /// Limit the search of each history by time instead of by steps
    ///
    /// The time counts from when the history is read. Without this option each search may take a
    /// million steps, about a second, so that the verdict is the same on every machine.
    #[arg(long = "for", value_name = "DURATION", value_parser = parse_duration)]
    pub(crate) time_limit: Option<Duration>,
    /// How much memory the search of each history may use [default: 256MiB]
    #[arg(long, value_name = "SIZE", value_parser = parse_bytes)]
    pub(crate) memory: Option<u64>,
    /// The format of the histories [default: recognized by their content]
    #[arg(long, value_enum, value_name = "FORMAT")]
    #[arg(help_heading = "If a history is not recognized")]
    pub(crate) input_format: Option<FormatName>,
    /// The workload of a Jepsen test [default: recognized by its operations]; register, kv and etcd
    /// refuse histories of any other model
    #[arg(long, value_name = "MODEL", value_parser = ModelChoice::parser())]
    #[arg(help_heading = "If a history is not recognized")]
    pub(crate) model: Option<ModelChoice>,
    /// The initial value of registers [default: null, or in a Jepsen test the value that all reads
    /// before the first write return, if no client had tried to write it]
    #[arg(long, value_name = "VALUE", conflicts_with = "certificate")]
    #[arg(help_heading = "If a history is not recognized")]
    pub(crate) initial: Option<String>,
}

/// Checks every file, and goes on after a bad one.
pub(crate) fn run(args: &CheckArgs, output: &Output) -> Result<Exit, Error> {
    let interrupt = Interrupt::listen()?;
    let progress = Progress::new((args.files.len() > 1).then_some(args.files.len() as u64));
    let mut tally = Tally::default();
    if let Some(written) = &args.certificate
        && let Some(read) = args.files.iter().find(|file| history_args::is_same_file(file, written))
    {
        let what = format!("{} is both an input and the output", name_of(read));
        return Err(Error::with_remedy(what, "pass another file to --certificate"));
    }
    let mut certificates = args.certificate.as_deref().map(Certificates::open).transpose()?;
    let (mut is_drawn, mut drawn) = (false, Ok(()));
    for (index, file) in args.files.iter().enumerate() {
        if interrupt.is_raised() || output.reader_gone() {
            break;
        }
        progress.update(index as u64, name_of(file));
        let is_last = index + 1 == args.files.len();
        let start = Instant::now();
        let clock = || start.elapsed();
        let judge = args.judge(&clock, output).interrupt(interrupt.flag());
        let judged = judge.file(file).and_then(|judgement| {
            if let Some(certificates) = &mut certificates {
                certificates.add(file, judgement.proof())?;
            }
            Ok(judgement)
        });
        progress.suspend(|| match &judged {
            Ok(judgement) => {
                report(file, judgement, clock().into(), output);
                if let Some(page) = &args.page
                    && (matches!(judgement.verdict(), Verdict::Invalid(_)) || is_last)
                    && !std::mem::replace(&mut is_drawn, true)
                {
                    drawn = render_history::draw(file, args.input_format, judgement, page, output);
                }
                if certificates.is_some() && judgement.proof().is_none() {
                    let why = match judgement.verdict() {
                        Verdict::Unknown { .. } => "the verdict is unknown",
                        _ => "this verdict is beyond the verifier (docs/limits/checker.md)",
                    };
                    output.message(format_args!("{}: no certificate: {why}", name_of(file)));
                }
            }
            Err(error) => {
                if output.is_json() {
                    output
                        .json(&ErrorLine { file: file.display().to_string(), error: &error.what });
                }
                output.error(error);
            }
        });
        tally.add(&judged);
        if is_last {
            // The process ends now, which frees a large history much faster than dropping it.
            std::mem::forget(judged);
        }
    }
    drop(progress);
    drawn?;
    let left_out = args.files.len() as u64 - tally.total();
    if args.files.len() > 1 && !output.is_json() {
        output.data(tally.summary());
    }
    if left_out > 0 && !output.reader_gone() {
        output.message(format_args!("interrupted: {} not checked", plural(left_out, "file")));
        return Ok(tally.exit().and(Exit::Undecided));
    }
    Ok(tally.exit())
}

impl CheckArgs {
    fn judge<'a>(&self, clock: &'a dyn Fn() -> Duration, output: &Output) -> Judge<'a> {
        // Anything that is not JSON is a string.
        let value = |text: &str| serde_json::from_str(text).unwrap_or(Value::Data(text.into()));
        Judge::new()
            .format(self.input_format.map(FileFormat::from))
            .consistency(self.consistency)
            .model(self.model.and_then(|chosen| chosen.model))
            .workload(self.model.and_then(|chosen| chosen.workload))
            .initial(self.initial.as_deref().map(value))
            .timeout(self.time_limit, clock)
            .memory(self.memory)
            .minimize(self.minimize)
            .witness(self.minimize && output.is_json())
            .certificate(self.certificate.is_some())
    }
}

/// Judges and reports one history as `quorate check` does without options, for a command that
/// already listens for ^C. If there is a `doubt`, a valid history is reported as unknown for that
/// reason.
pub fn check_with_defaults(
    file: &Path,
    doubt: Option<String>,
    interrupt: &Interrupt,
    output: &Output,
) -> Result<Exit, Error> {
    let start = Instant::now();
    let mut judgement = Judge::new().interrupt(interrupt.flag()).file(file)?;
    if let Some(reason) = doubt {
        judgement.doubt(reason);
    }
    report(file, &judgement, start.elapsed().into(), output);
    let mut tally = Tally::default();
    tally.add(&Ok(judgement));
    Ok(tally.exit())
}

fn report(file: &Path, judgement: &Judgement, took: RoundedNanos, output: &Output) {
    judgement.notes().iter().for_each(|note| output.message(note));
    if output.is_json() {
        let (file, duration_ns) = (file.display().to_string(), took.0);
        output.json(&CheckLine { file, judgement, duration_ns });
    } else {
        let heading = judgement.heading(output.paint(), Some(&took));
        output.data(heading + &judgement.details(output.paint()));
    }
}

/// The line of `--format json` for a file that could not be judged.
#[derive(Serialize)]
struct ErrorLine<'a> {
    file: String,
    error: &'a str,
}

/// One line of `--format json` (`docs/formats.md`).
#[derive(Serialize)]
struct CheckLine<'a> {
    file: String,
    #[serde(flatten)]
    judgement: &'a Judgement,
    duration_ns: u64,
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
    fn add(&mut self, judged: &Result<Judgement, Error>) {
        *match judged {
            Err(_) => &mut self.bad,
            Ok(judged) => match judged.verdict() {
                Verdict::Valid => &mut self.valid,
                Verdict::Invalid(_) => &mut self.invalid,
                Verdict::Unknown { .. } => &mut self.unknown,
            },
        } += 1;
    }

    const fn total(&self) -> u64 {
        self.valid + self.invalid + self.unknown + self.bad
    }

    fn exit(&self) -> Exit {
        let when = |number, exit| if number > 0 { exit } else { Exit::Success };
        when(self.bad, Exit::Error)
            .and(when(self.invalid, Exit::Violation))
            .and(when(self.unknown, Exit::Undecided))
    }

    fn summary(&self) -> String {
        let mut text = format!("{}:", plural(self.total(), "file"));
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
