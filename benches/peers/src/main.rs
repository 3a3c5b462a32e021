//! Benchmarks the Raft core against raft-rs, with three in-memory members and the same payloads on
//! one thread. The `engines` subcommand benchmarks the simulator's engine against others.
//!
//! The README explains what keeps the comparison fair. No other crate depends on this one.

mod allocations;
mod engines;
mod measure;
mod network;
mod quorate;
mod raft_rs;
mod report;
mod segmented_vec;
mod workload;

use std::error::Error;
use std::fmt;
use std::io::{self, Write};
use std::time::Duration;

use clap::{Parser, Subcommand};
use cpu_time::ProcessTime;
use serde::Serialize;

use measure::{Benchmark, GroupBenchmark, Quartiles};
use report::{Report, Row, System};
use workload::Mode;

/// Compares quorate's consensus core with raft-rs: three members in memory, on one thread.
#[derive(Debug, Parser)]
#[command(args_conflicts_with_subcommands = true)]
struct Args {
    #[command(subcommand)]
    command: Option<Command>,
    /// Print JSON instead of a table.
    #[arg(long)]
    json: bool,
    /// Seconds of CPU time for the timed repetitions of all workloads together.
    #[arg(long, default_value_t = 36, value_parser = clap::value_parser!(u32).range(1..=3600))]
    seconds: u32,
    /// The systems to measure, separated by commas.
    #[arg(long, value_delimiter = ',', default_values_t = System::ALL, value_enum)]
    systems: Vec<System>,
    /// The proposal modes to measure, separated by commas.
    #[arg(long, value_delimiter = ',', default_values_t = Mode::ALL, value_enum)]
    modes: Vec<Mode>,
    /// Sizes of a payload in bytes, separated by commas.
    #[arg(long, value_delimiter = ',', default_values_t = [16, 256])]
    #[arg(value_parser = clap::value_parser!(u32).range(1..=1 << 16))]
    sizes: Vec<u32>,
}

#[derive(Debug, Subcommand)]
enum Command {
    /// Compares the simulator's engine with others, and with a bare heap.
    Engines {
        /// Print JSON instead of a table.
        #[arg(long)]
        json: bool,
        /// Seconds of CPU time for the timed repetitions of all engines together.
        #[arg(long, default_value_t = 12, value_parser = clap::value_parser!(u32).range(1..=3600))]
        seconds: u32,
    },
}

/// Quartiles need this many samples, even if they exceed the time budget.
const MIN_REPETITIONS: usize = 5;

fn main() -> Result<(), Box<dyn Error>> {
    let args = Args::parse();
    if let Some(Command::Engines { json, seconds }) = args.command {
        return print(&engines::measure(Duration::from_secs(seconds.into())), json);
    }
    let workloads: Vec<(Mode, usize)> = args
        .modes
        .iter()
        .flat_map(|&mode| args.sizes.iter().map(move |&size| (mode, size as usize)))
        .collect();
    let budget = Duration::from_secs(args.seconds.into()) / workloads.len() as u32;
    let rows =
        workloads.iter().flat_map(|&(mode, size)| measure(&args.systems, mode, size, budget));
    print(&Report::new(rows.collect()), args.json)
}

fn print(report: &(impl Serialize + fmt::Display), json: bool) -> Result<(), Box<dyn Error>> {
    let mut output = io::stdout().lock();
    if json {
        serde_json::to_writer_pretty(&mut output, report)?;
        writeln!(output)?;
    } else {
        write!(output, "{report}")?;
    }
    Ok(())
}

/// Measures one workload. The systems alternate, so that background load affects all alike.
fn measure(systems: &[System], mode: Mode, size: usize, budget: Duration) -> Vec<Row> {
    let mut benchmarks: Vec<Box<dyn Benchmark>> = systems
        .iter()
        .map(|system| match system {
            System::Quorate => Box::new(GroupBenchmark::<quorate::Quorate>::new(mode, size)) as _,
            System::RaftRsLean => {
                Box::new(GroupBenchmark::<raft_rs::RaftRs<raft_rs::LeanStorage>>::new(mode, size))
                    as _
            }
            System::RaftRsMemory => {
                Box::new(GroupBenchmark::<raft_rs::RaftRs<raft_rs::Memory>>::new(mode, size)) as _
            }
        })
        .collect();
    // An untimed repetition warms up the caches and the allocator.
    for benchmark in &mut benchmarks {
        benchmark.repetition();
    }
    let mut speeds = vec![Vec::new(); benchmarks.len()];
    let start = ProcessTime::now();
    while speeds[0].len() < MIN_REPETITIONS || start.elapsed() < budget {
        for (benchmark, speeds) in benchmarks.iter_mut().zip(&mut speeds) {
            speeds.push(benchmark.repetition());
        }
    }
    let rows = systems.iter().zip(&benchmarks).zip(speeds);
    rows.map(|((&system, benchmark), speeds)| Row {
        system,
        mode,
        payload_bytes: size,
        repetitions: speeds.len(),
        entries_per_cpu_second: Quartiles::of(speeds.into_iter()),
        per_entry: benchmark.entry_costs(),
    })
    .collect()
}
