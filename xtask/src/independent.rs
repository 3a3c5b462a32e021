//! `xtask independent`: hunts mistakes that were chosen without a look at the simulator.
//!
//! They name no scenario and no check. So each meets the default campaign, and any report counts.

use std::sync::{Mutex, PoisonError};

use clap::Args;

use crate::hunt::{Hunter, Limits, Symptom};
use crate::program::{Build, Program};
use crate::results::Results;
use crate::{Error, canary_patch, in_parallel, root};

#[derive(Args)]
pub(crate) struct Options {
    /// Only these, by file name without `.patch`; none: all in canaries/independent
    names: Vec<String>,
    #[command(flatten)]
    limits: Limits,
    /// Add each mistake's first hunt to canaries/results/independent.tsv
    #[arg(long)]
    record: bool,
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
    let state = Mutex::new((Results::read(&root, "independent")?, 0));
    in_parallel(options.limits.jobs, &chosen, |mistake| {
        let (symptom, tally) = hunter.hunt(&mistake.name)?;
        let (results, caught) = &mut *state.lock().unwrap_or_else(PoisonError::into_inner);
        *caught += usize::from(symptom.is_some());
        let result = match symptom {
            Some(Symptom::Reported(report)) => report.violation,
            Some(Symptom::Broke(end, _)) => end.to_string(),
            None => "missed".to_owned(),
        };
        println!("{}: {result}; {} runs", mistake.name, tally.runs);
        // A later hunt follows tuning, and says nothing about unknown mistakes.
        if !options.record || results.rows.contains_key(&mistake.name) {
            return Ok(());
        }
        let cells = [mistake.part.clone(), mistake.mistake.clone(), result, tally.runs.to_string()];
        results.record(&mistake.name, cells.into())
    })?;
    let (_, caught) = state.into_inner().unwrap_or_else(PoisonError::into_inner);
    println!("{caught} of {} caught", chosen.len());
    Ok(caught == chosen.len())
}
