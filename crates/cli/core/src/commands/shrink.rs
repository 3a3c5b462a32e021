//! `quorate shrink`: minimizes a failing schedule of any kind.

use std::num::NonZeroU32;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use clap::Args;
use quorate_base::Error;
use quorate_base::stopwatch::Stopwatch;
use quorate_engine::campaign::subject::Schedule;
use quorate_engine::campaign::{Expected, Found, Investigation, ShrinkLimits, investigate_failure};
use serde_json::Value;

use super::replay::{cannot_write, run_schedule};
use crate::build_info;
use crate::campaign::{format_failure, shrink_further};
use crate::exit_codes::Exit;
use crate::flag_value_parsers::{parse_count, parse_duration};
use crate::interrupt::Interrupt;
use crate::output::Output;
use crate::progress::Progress;

pub const EXAMPLES: &str = "\
Examples:
  quorate shrink out/swarm-42/repro-full.toml
  quorate shrink out/swarm-42/repro.toml --runs 20000 --for 10m";

/// What the command says that it does to a failure.
pub const USUAL_ACTIVITY: &str = "shrinking its schedule";

#[derive(Debug, Args)]
#[group(skip)]
pub struct ShrinkArgs {
    /// A repro file
    #[arg(value_name = "REPRO")]
    pub repro: PathBuf,
    /// How many smaller schedules to try at most
    #[arg(long, value_name = "N", default_value = "2000")]
    #[arg(value_parser = parse_count::<NonZeroU32>)]
    pub runs: NonZeroU32,
    /// Stop trying after this time
    #[arg(long = "for", value_name = "DURATION", value_parser = parse_duration)]
    pub time_limit: Option<Duration>,
    /// The directory for the smaller schedule, its history and its trace
    #[arg(long, value_name = "DIR", default_value = "out/shrunk")]
    pub out: PathBuf,
}

/// The report of a shrunk failure in both formats.
pub struct Description {
    pub text: String,
    pub json: Value,
}

/// Any further runs that it makes get the time of `--for` once more.
pub type Describe<S> = fn(&Investigation<S>, Option<Duration>) -> Description;

impl Description {
    pub fn usual<S: Schedule>(report: &Investigation<S>, _: Option<Duration>) -> Description {
        Description { text: report.to_string(), json: report.to_json() }
    }
}

/// Finds a smaller schedule that fails in the same way, writes its files, and prints its report.
pub fn run<S: Schedule>(
    args: &ShrinkArgs,
    schedule: S,
    expected: Expected,
    describe: Describe<S>,
    activity: &str,
    output: &Output,
) -> Result<Exit, Error> {
    let name = args.repro.display();
    let schedule = Arc::new(schedule);
    let interrupt = Interrupt::listen()?;
    let first = interrupt.cancelling(|| run_schedule(&schedule, &args.repro, false));
    if first.is_err() && interrupt.is_raised() {
        output.message(format_args!("stopped before the first run had ended; {name} is unchanged"));
        return Ok(Exit::Undecided);
    }
    let Some(failure) = first?.failure else {
        let what = format!("{name} does not fail, so there is nothing to shrink");
        return Err(match expected.violation {
            Some(_) => Error::with_remedy(
                what,
                format!("it did at commit {} (quorate {})", expected.commit, expected.version),
            ),
            None => Error::new(what),
        });
    };
    if failure.is_hang() {
        let what = format!("{name} hangs, and each attempt to shrink it could hang too");
        return Err(Error::with_remedy(what, "replay it in a debugger"));
    }
    let exit = Exit::from(failure.kind);
    output.message(format_args!("{}\n  in {name}; {activity}", failure.headline()));
    let progress = Progress::new(None);
    progress.update(0, format!("{name}: {activity}"));
    let limits = ShrinkLimits { reruns: args.runs.get(), steps: u64::MAX, time: args.time_limit };
    let found = Found::new(schedule, failure);
    let watch = Stopwatch::start();
    let written = interrupt
        .cancelling(|| investigate_failure(&found, &args.out, limits, &build_info::current()));
    drop(progress);
    let report = written.map_err(|error| match error.downcast::<Error>() {
        Ok(cannot_run) => cannot_run,
        Err(error) => cannot_write(&args.out, &error),
    })?;
    let Description { text, json } = interrupt.cancelling(|| describe(&report, limits.time));
    if output.is_json() {
        output.json(&json);
    } else {
        output.data(format_failure(&text, "1 of 1", output));
    }
    if interrupt.is_raised() || watch.is_over(limits.time) {
        output.message(shrink_further(&report.artifacts.repro));
    }
    Ok(exit)
}
