//! `xtask catches`: measures the default campaign against the canaries.
//!
//! `xtask canaries` hunts each in the scenarios that suit it. Here each meets the mixture of
//! `cargo test`, and any violation counts. The late catches show which scenarios deserve more weight.

use std::num::{NonZeroU64, NonZeroUsize};
use std::sync::atomic::{AtomicUsize, Ordering};

use clap::Args;

use crate::hunt::{ALL_SCENARIOS, Hunt, Report, Symptom, Tally};
use crate::program::{Build, Program};
use crate::{Error, canary_patch, in_parallel, root};

#[derive(Args)]
pub(crate) struct Options {
    /// Only these, by file name without `.patch`; none: all of the core
    names: Vec<String>,
    /// The size of each campaign
    #[arg(long, value_name = "N", default_value = "3000")]
    runs: NonZeroU64,
    /// The first seed
    #[arg(long, value_name = "S", default_value = "1")]
    from: u64,
    /// Campaigns at the same time
    #[arg(long, value_name = "J", default_value = "2")]
    jobs: NonZeroUsize,
}

/// True if the campaign has caught every canary.
pub(crate) fn run(options: &Options) -> Result<bool, Error> {
    let root = root();
    let mut chosen = canary_patch::choose(&canary_patch::load(&root)?, &options.names)?;
    chosen.retain(|canary| !canary.is_control() && !canary.is_of_server());
    let program = Program::with_canaries(&root, Build::Simulator)?;
    // One false alarm would catch every canary.
    if let (Some(Report { scenario, seed, .. }), _) = campaign(&program, "", options)? {
        return Err(Error::Original(format!("fails in {scenario}, seed {seed}")));
    }
    let caught = AtomicUsize::new(0);
    in_parallel(options.jobs, &chosen, |canary| {
        let (report, Tally { runs, cpu_ns }) = campaign(&program, &canary.name, options)?;
        caught.fetch_add(report.is_some().into(), Ordering::Relaxed);
        let result = report.map_or("MISSED".to_owned(), |it| format!("caught in {}", it.scenario));
        println!("{}: {result}; {runs} runs, {} CPU-ms", canary.name, cpu_ns / 1_000_000);
        Ok(())
    })?;
    let caught = caught.into_inner();
    println!("{caught} of {} canaries are caught", chosen.len());
    Ok(caught == chosen.len())
}

fn campaign(
    program: &Program,
    canary: &str,
    options: &Options,
) -> Result<(Option<Report>, Tally), Error> {
    let hunt = Hunt {
        command: vec!["sim".to_owned(), ALL_SCENARIOS.to_owned()],
        seeds: options.from..options.from.saturating_add(options.runs.get()),
        part: options.runs.get(),
        out: program.out.join(canary),
    };
    let mut tally = Tally::default();
    let quorate = &mut |arguments: &[String]| program.run(canary, arguments);
    match hunt.run(quorate, &mut tally, |_| false, |_, _, _| Ok(true))? {
        Some(Symptom::Reported(report)) => Ok((Some(report), tally)),
        Some(Symptom::Broke(_, error)) => Err(error),
        None => Ok((None, tally)),
    }
}
