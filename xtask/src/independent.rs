//! `xtask independent`: hunts mistakes that were chosen without a look at the simulator.
//!
//! They name no scenario and no check. So each meets the default campaign, and any report counts.

use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};

use clap::Args;

use crate::hunt::{Hunter, Limits, Symptom};
use crate::program::{Build, Program};
use crate::{Error, canary_patch, in_parallel, root};

#[derive(Args)]
pub(crate) struct Options {
    /// Only these, by file name without `.patch`; none: all in tests/canaries/independent
    names: Vec<String>,
    #[command(flatten)]
    limits: Limits,
}

/// True if campaigns catch all of them.
pub(crate) fn run(options: &Options) -> Result<bool, Error> {
    let root = root();
    let mut all = canary_patch::load_all(&root)?;
    all.retain(canary_patch::Canary::is_independent);
    if all.is_empty() {
        return Err(Error::NoLot);
    }
    let chosen = canary_patch::choose(&all, &options.names)?;
    let hunter = Hunter {
        program: Program::with_canaries(&root, Build::Simulator)?,
        limits: options.limits,
    };
    let caught = AtomicUsize::new(0);
    in_parallel(options.limits.jobs, &chosen, |mistake| {
        let (symptom, tally) = hunter.hunt(&mistake.name)?;
        caught.fetch_add(usize::from(symptom.is_some()), Relaxed);
        let result = match symptom {
            Some(Symptom::Reported(report)) => report.violation,
            Some(Symptom::Broke(end, _)) => end.to_string(),
            None => "missed".to_owned(),
        };
        println!(
            "{}: {result}; {} runs\n  {}: {}",
            mistake.name, tally.runs, mistake.part, mistake.mistake
        );
        Ok(())
    })?;
    let caught = caught.into_inner();
    println!("{caught} of {} caught", chosen.len());
    Ok(caught == chosen.len())
}
