//! raft-rs in quorate's simulator: clusters of its nodes, each with a disk, under faults that a seed
//! decides, judged by the invariants and the checker that judge quorate.
//!
//! The README says how to run it, and what it prints.

mod client;
mod cluster;
mod log;
mod member;
mod schedule;
mod store;

use std::error::Error;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::sync::Arc;

use clap::{Parser, ValueEnum};
use quorate_sim::Seed;
use quorate_sim::engine::campaign::subject::{RunFor, Schedule as _, Subject as _};
use quorate_sim::engine::campaign::{self, Found, Program};
use serde::{Deserialize, Serialize};

use schedule::{RaftRs, Schedule};

/// Runs clusters of raft-rs nodes under faults, one for each seed, until something is wrong.
#[derive(Debug, Parser)]
struct Args {
    /// How many seeds.
    #[arg(default_value_t = 200)]
    seeds: u64,
    /// The first of them.
    #[arg(long, default_value_t = 1)]
    from: u64,
    /// Plants a mistake, which has to be found.
    #[arg(long, value_enum)]
    mistake: Option<Mistake>,
    /// Runs the repro file of a failure instead.
    #[arg(long, value_name = "FILE", conflicts_with_all = ["seeds", "from", "mistake"])]
    replay: Option<PathBuf>,
}

/// What users of raft-rs may do wrong.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum, Serialize, Deserialize)]
enum Mistake {
    /// Votes and acknowledgements go out before what they promise is on the disk.
    SendBeforeSync,
    /// Leaders answer reads without asking whether they still lead, trusting their clocks.
    LeaseReads,
}

fn main() -> ExitCode {
    match passes(&Args::parse()) {
        Ok(true) => println!("Nothing is wrong."),
        Ok(false) => return ExitCode::FAILURE,
        Err(error) => {
            eprintln!("error: {error}");
            return ExitCode::from(2);
        }
    }
    ExitCode::SUCCESS
}

fn passes(args: &Args) -> Result<bool, Box<dyn Error>> {
    if let Some(file) = &args.replay {
        let schedule: Arc<Schedule> = Arc::new(campaign::repro::load(file)?.0);
        let Some(failure) = schedule.run(RunFor::Verdict)?.failure else { return Ok(true) };
        println!("{}", Found::new(schedule, failure).heading());
        return Ok(false);
    }
    let subject = RaftRs(args.mistake);
    let limits = subject.limits().shrink;
    let (report, found) = campaign::find_failure(subject, Seed(args.from), args.seeds, None);
    println!("{}", report.summary());
    let Some(found) = found else { return Ok(!report.proves_nothing()) };
    println!(
        "\n{}",
        campaign::investigate_failure(&found, Path::new("out"), limits, &Program::default())?
    );
    Ok(false)
}

#[cfg(test)]
mod tests;
