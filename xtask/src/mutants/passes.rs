//! The two passes over the chosen mutants: the simulator's, and then that of the tests. Each leaves out
//! what its journal has already.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};

use serde::{Deserialize, Serialize};

use super::journal::Journal;
use super::outcome::{Hunt, Judged};
use super::run_tests::Tests;
use super::simulation::Simulation;
use crate::hunt::Limits;
use crate::shard::Shard;
use crate::{Error, in_parallel};

/// A hundred hunts take about a minute.
const HUNTS_PER_PROGRESS_LINE: usize = 100;

/// Returns the mutants of these numbers, in the same order.
pub(crate) fn simulate(
    simulation: &Simulation<'_>,
    numbers: &[usize],
    folder: &Path,
    shard: Shard,
) -> Result<Vec<Judged>, Error> {
    let mut journal = Journal::open(folder, &shard.file_name())?;
    let earlier = longest_hunts(&mut journal);
    let is_due = |number: &usize| earlier.get(number).is_none_or(|it| !simulation.is_over(it));
    let due = Vec::from_iter(numbers.iter().copied().filter(is_due));
    with_progress("the simulator", &due, simulation.limits, |number| {
        journal.add(simulation.hunt(number)?)
    })?;
    let hunts = longest_hunts(&mut journal);
    Ok(numbers.iter().map(|it| Judged { hunt: hunts[it].clone(), failing_test: None }).collect())
}

fn longest_hunts(journal: &mut Journal<Hunt>) -> BTreeMap<usize, Hunt> {
    journal.entries().sort_by_key(|hunt| (hunt.outcome.is_caught(), hunt.cpu_us));
    journal.entries().iter().map(|hunt| (hunt.number, hunt.clone())).collect()
}

#[derive(Serialize, Deserialize)]
struct Tested {
    number: usize,
    seconds: u32,
    failing_test: Option<String>,
}

/// Adds the verdict of the tests to each survivor.
pub(crate) fn test(
    tests: &Tests,
    all: &mut [Judged],
    limits: Limits,
    folder: &Path,
    shard: Shard,
) -> Result<(), Error> {
    let mut journal = Journal::<Tested>::open(folder, &shard.file_name())?;
    let earlier = journal.entries();
    earlier.retain(|it| it.failing_test.is_some() || it.seconds >= limits.seconds);
    let survivors = all.iter().filter(|it| it.has_survived()).map(|it| it.hunt.number);
    let due = Vec::from_iter(survivors.filter(|due| earlier.iter().all(|it| it.number != *due)));
    with_progress("tests", &due, limits, |number| {
        let failing_test = tests.first_failure(number, limits.micros())?;
        journal.add(Tested { number, seconds: limits.seconds, failing_test })
    })?;
    let failures = journal.entries().drain(..).filter_map(|it| Some((it.number, it.failing_test?)));
    let mut failures = BTreeMap::from_iter(failures);
    for judged in all.iter_mut().filter(|it| it.has_survived()) {
        judged.failing_test = failures.remove(&judged.hunt.number);
    }
    Ok(())
}

fn with_progress(
    means: &str,
    numbers: &[usize],
    limits: Limits,
    hunt: impl Fn(usize) -> Result<(), Error> + Sync,
) -> Result<(), Error> {
    let begun = AtomicUsize::new(0);
    in_parallel(limits.jobs, numbers, |&number| {
        let before = begun.fetch_add(1, Relaxed);
        if before.is_multiple_of(HUNTS_PER_PROGRESS_LINE) {
            eprintln!("hunts with {means}: {} mutants are left", numbers.len() - before);
        }
        hunt(number)
    })
}
