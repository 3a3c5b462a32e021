//! `quorate replay`: runs a schedule of any kind again, and compares the outcomes.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use clap::Args;
use quorate_base::Error;
use quorate_base::counts::plural;
use quorate_base::program_name::quorate;
use quorate_base::units::RoundedNanos;
use quorate_base::user_text::shell_path;
use quorate_engine::Seed;
use quorate_engine::campaign::subject::{RunFor, Schedule, Subject};
use quorate_engine::campaign::{self, Expected, Failure, Outcome, RunName, repro};
use serde::de::DeserializeOwned;
use serde_json::{Value, json};

use crate::build_info;
use crate::exit_codes::Exit;
use crate::flag_value_parsers::parse_seed;
use crate::output::{Output, Paint};

#[derive(Debug, Args)]
pub struct RunArgs {
    /// A failure's folder, repro file or archive, or a model's counterexample. With --seed, a
    /// scenario or a cluster file
    #[arg(value_name = "REPRO|SCENARIO")]
    pub what: PathBuf,
    /// The seed of the scenario, decimal or 0x…
    #[arg(long, value_name = "S", value_parser = parse_seed)]
    pub seed: Option<Seed>,
    /// Write the run's trace, repro file, and history or report into this folder; of a
    /// model's counterexample, its page
    #[arg(long, value_name = "DIR")]
    pub out: Option<PathBuf>,
}

impl RunArgs {
    /// The schedule, and its stored outcome unless a seed has drawn it. `find` resolves the name of
    /// a subject, and a suggested command keeps the `options`, each after a space.
    pub fn load<S: Subject<Schedule: DeserializeOwned>>(
        &self,
        find: impl Fn(&Path) -> Result<S, Error>,
        options: &str,
    ) -> Result<(S::Schedule, Option<Expected>), Error> {
        let path = &self.what;
        if let Some(seed) = self.seed {
            return Ok((find(path)?.schedule(seed), None));
        }
        let word = shell_path(path);
        match repro::load(&repro_file(path)) {
            Ok((schedule, expected)) => Ok((schedule, Some(expected))),
            Err(_) if find(path).is_ok() => Err(Error::with_remedy(
                format!("{} is a scenario, and stands for many schedules", path.display()),
                format!(
                    "choose one with --seed, as in: {} replay {word} --seed 42{options}",
                    quorate()
                ),
            )),
            Err(_) if !path.exists() && parse_seed(&word).is_ok() => Err(Error::with_remedy(
                format!("there is no file {word}, and a seed gives another run in each scenario"),
                format!(
                    "name the report's scenario too: {} replay SCENARIO --seed {word}{options}",
                    quorate()
                ),
            )),
            Err(_) if path.is_file() && path.extension().is_some_and(|it| it == "jsonl") => {
                Err(Error::with_remedy(
                    format!("{} is a record of a run, and not its schedule", path.display()),
                    "name the run's folder, or the repro.toml in it",
                ))
            }
            Err(error) => Err(error.into()),
        }
    }
}

/// Resolves a run's folder to its `repro.toml`; other paths stay as they are.
pub fn repro_file(name: &Path) -> PathBuf {
    Some(name.join("repro.toml")).filter(|file| file.is_file()).unwrap_or(name.into())
}

/// A repeated run, and the outcome that it is compared with.
pub struct Replay<'a, S> {
    args: &'a RunArgs,
    pub schedule: Arc<S>,
    pub outcome: Outcome,
    pub expected: Expected,
}

/// What only runs of programs change in the text of a replay.
pub struct Wording {
    /// What the tested thing is called. Without it, the run's name and size are left out.
    pub subject: Option<&'static str>,
    pub heading: Heading,
    /// It replaces the heading.
    pub report: Option<String>,
    /// What has changed on the host, if the replay has diverged from the stored run.
    pub changes: Option<String>,
}

/// Writes the heading of a failure, given the names of its subject and its run.
pub type Heading = fn(&Failure, &str, RunName) -> String;

impl Default for Wording {
    fn default() -> Wording {
        Wording {
            subject: Some("scenario"),
            report: None,
            heading: Failure::heading_of_run,
            changes: None,
        }
    }
}

impl<'a, S: Schedule> Replay<'a, S> {
    /// Runs the schedule, unless there is an outcome already, and writes its files into `--out`.
    /// With `traces_failures`, a run that is expected to fail is traced even without that flag.
    pub fn run(
        args: &'a RunArgs,
        schedule: S,
        expected: Option<Expected>,
        mut outcome: Option<Outcome>,
        traces_failures: bool,
    ) -> Result<Self, Error> {
        let schedule = Arc::new(schedule);
        let program = build_info::current();
        let run = |trace| {
            run_schedule(&schedule, &args.what, trace).map_err(|error| match &args.out {
                Some(out) => campaign::write_aborted_run(error, &schedule, out, &program),
                None => error,
            })
        };
        let expected = match expected {
            Some(expected) => expected,
            // The schedule runs twice, since no earlier run was recorded.
            None => {
                let first = run(false)?;
                let expected = Expected::new(first.failure.as_ref(), first.trace_hash, &program);
                outcome = outcome.or(Some(first).filter(hangs));
                expected
            }
        };
        let is_traced = args.out.is_some() || traces_failures && expected.violation.is_some();
        let outcome = outcome.map_or_else(|| run(is_traced), Ok)?;
        if let Some(out) = &args.out {
            campaign::write_run(out, &*schedule, &outcome, &program)
                .map_err(|error| cannot_write(out, &error))?;
        }
        Ok(Replay { args, schedule, outcome, expected })
    }

    pub fn exit(&self) -> Exit {
        self.outcome.failure.as_ref().map_or(Exit::Success, |it| Exit::from(it.kind))
    }

    pub fn to_json(&self) -> Value {
        let Replay { schedule, outcome, expected, .. } = self;
        let (scenario, seed) = schedule.origin();
        let mut line = json!({
            "scenario": scenario,
            "seed": seed,
            "name": schedule.run_name().file_name(scenario),
            "violation": outcome.failure.as_ref().map(|failure| &failure.violation),
            "expected_violation": expected.violation,
            "same_violation": self.has_same_violation(),
            "trace_hash": outcome.trace_hash.to_string(),
            "expected_trace_hash": expected.trace_hash,
            "same_trace": self.has_same_trace(),
            "events": outcome.events,
            "virtual_ns": outcome.lived.as_nanos(),
        });
        if let Some(failure) = &outcome.failure {
            line["guarantee"] = json!(failure.statement);
            line["message"] = json!(failure.message);
        }
        line
    }

    pub fn to_text(&self, wording: &Wording, paint: Paint) -> String {
        let mut text = self.format_verdict(wording, paint);
        // A run that hangs has neither a trace nor a page.
        if hangs(&self.outcome) {
            return text;
        }
        text += &self.format_comparison(paint);
        text += wording.changes.as_deref().unwrap_or_default();
        if let Some(out) = &self.args.out {
            text += &format!("page     {}\n", shell_path(out.join("index.html")));
        }
        text
    }

    /// If a seed has drawn the schedule, says what was compared, and how to shrink a failure.
    /// `options` are those that the command for that needs too, each after a space.
    pub fn explain_seed(&self, options: &str, output: &Output) {
        let Some(seed) = self.args.seed.filter(|_| !hangs(&self.outcome)) else { return };
        if !output.is_json() {
            output.message("the seed ran twice; 'outcome' and 'trace' compare these two runs");
        }
        if self.outcome.failure.is_some() {
            let command = format!("{} {} {}", quorate(), S::SUBJECT, shell_path(&self.args.what));
            output.message(format_args!(
                "for its history, its trace and a smaller schedule: {command} --seed {seed}{options}"
            ));
        }
    }

    fn has_same_violation(&self) -> bool {
        self.outcome.failure.as_ref().map(|it| &it.violation) == self.expected.violation.as_ref()
    }

    fn has_same_trace(&self) -> bool {
        self.outcome.trace_hash.to_string() == self.expected.trace_hash
    }

    fn format_verdict(&self, wording: &Wording, paint: Paint) -> String {
        let (scenario, _) = self.schedule.origin();
        let name = self.schedule.run_name();
        let size =
            wording.subject.filter(|_| !hangs(&self.outcome)).map_or_else(String::new, |subject| {
                format!(
                    "{subject} {scenario}, {name}: {} in {} of simulated time\n",
                    plural(self.outcome.events, "step"),
                    RoundedNanos(self.outcome.lived.as_nanos())
                )
            });
        match &self.outcome.failure {
            Some(failure) => {
                let heading = wording
                    .report
                    .clone()
                    .unwrap_or_else(|| (wording.heading)(failure, scenario, name));
                let (first, rest) = heading.split_once('\n').unwrap_or((&heading, ""));
                format!("{}\n{rest}\n{size}", paint.bold_red(first))
            }
            None if wording.changes.is_some() => {
                let verdict = "no violation, but the replay diverged from the stored run";
                format!("{size}{}\n", paint.yellow(verdict))
            }
            None => format!("{size}{}\n", paint.bold_green("no violation")),
        }
    }

    fn format_comparison(&self, paint: Paint) -> String {
        let expected = &self.expected;
        let was = expected.violation.as_deref().unwrap_or("no violation");
        let hash = self.outcome.trace_hash;
        let same = paint.green("the same");
        let other = paint.yellow("different");
        let mut text = match self.has_same_violation() {
            true => format!("outcome  {same}\n"),
            false => format!("outcome  {other}: it was {was}\n"),
        };
        text += &match self.has_same_trace() {
            true => format!("trace    {same}: {hash}\n"),
            false if expected.trace_hash.is_empty() => {
                format!("trace    {hash}, none was recorded\n")
            }
            false => format!("trace    {other}: {hash}, it was {}\n", expected.trace_hash),
        };
        let commit = build_info::current().commit;
        if !(self.has_same_violation() && self.has_same_trace()) && expected.commit != commit {
            text += &format!("commit   {commit}, it was {}\n", expected.commit);
        }
        text
    }
}

fn hangs(outcome: &Outcome) -> bool {
    outcome.failure.as_ref().is_some_and(Failure::is_hang)
}

pub fn cannot_write(out: &Path, error: &io::Error) -> Error {
    let what = format!("cannot write below {}: {error}", out.display());
    Error::with_remedy(what, "name another folder with --out")
}

pub(super) fn run_schedule(
    schedule: &Arc<impl Schedule>,
    path: &Path,
    trace: bool,
) -> Result<Outcome, Error> {
    let purpose = if trace { RunFor::Folder } else { RunFor::Verdict };
    schedule.run(purpose).map_err(|error| error.about(path.display()))
}
