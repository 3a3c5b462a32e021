//! One pass of the original over all schedules. It says which runs a mutant needs, and in which order.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::num::NonZeroUsize;
use std::path::Path;

use super::journal::Journal;
use super::mutation_operators::Mutant;
use super::runner::{Run, Runner};
use crate::resource_limits::End;
use crate::{Error, in_parallel};

/// One process gets this many schedules, which take a few seconds.
const RUNS_PER_PROCESS: usize = 25;
/// The drills get this many times the seeds, since 18 components share them.
const DRILLS_FACTOR: u64 = 3;
const MAX_CPU_S: u64 = 300;
/// The worth of a place that only one run reaches. It sets the precision, since worths are integers.
const FULL_WORTH: u64 = 1 << 30;

/// The runs that the original passes.
pub(crate) struct Baseline<'a> {
    pub(crate) runs: Vec<Run>,
    mutants: &'a [Mutant],
    /// For each file and run, the worth of the file's places that the run reaches. The runs that reach a
    /// place share its worth.
    worths: BTreeMap<&'a str, Vec<u64>>,
}

/// Runs the first `seeds` schedules of each scenario, unless `folder` has them already.
pub(crate) fn measure(
    runner: &Runner,
    scenarios: &[String],
    seeds: u64,
    jobs: NonZeroUsize,
    folder: &Path,
) -> Result<Vec<Run>, Error> {
    let mut journal = Journal::<Run>::open(folder, "runs")?;
    let known = BTreeSet::from_iter(journal.entries().iter().map(|it| (&*it.scenario, it.seed)));
    let seeds_of = |name: &str| if name == "components" { seeds * DRILLS_FACTOR } else { seeds };
    let all = scenarios
        .iter()
        .flat_map(|name| (1..=seeds_of(name)).map(move |seed| (name.as_str(), seed)));
    let missing = Vec::from_iter(all.filter(|schedule| !known.contains(schedule)));
    if !missing.is_empty() {
        eprintln!("runs {} schedules without a mutant", missing.len());
    }
    in_parallel(jobs, &Vec::from_iter(missing.chunks(RUNS_PER_PROCESS)), |schedules| match runner
        .run(None, schedules.iter().copied(), MAX_CPU_S)?
    {
        (End::Code(0), runs) => runs.into_iter().try_for_each(|run| journal.add(run)),
        (end, _) => Err(Error::Original(format!("ends with {end}"))),
    })?;
    Ok(std::mem::take(journal.entries()))
}

impl<'a> Baseline<'a> {
    pub(crate) fn new(mut runs: Vec<Run>, mutants: &'a [Mutant]) -> Baseline<'a> {
        runs.sort_by_cached_key(|run| (run.scenario.clone(), run.seed));
        runs.dedup_by_key(|run| (run.scenario.clone(), run.seed));
        // One false alarm would catch every mutant.
        runs.retain(|Run { scenario, seed, violation, .. }| {
            let Some(violation) = violation else { return true };
            eprintln!("warning: the original fails: {violation} in {scenario}, seed {seed}");
            false
        });
        let mut worths = BTreeMap::new();
        for (number, mutant) in mutants.iter().enumerate() {
            let of_file = worths.entry(&*mutant.file).or_insert_with(|| vec![0; runs.len()]);
            let reaching = Vec::from_iter((0..runs.len()).filter(|run| runs[*run].reaches(number)));
            for run in &reaching {
                of_file[*run] += FULL_WORTH / reaching.len() as u64;
            }
        }
        Baseline { runs, mutants, worths }
    }

    pub(crate) fn may_change(&self, run: &Run, number: usize) -> bool {
        run.chances(number, &self.mutants[number]) > 0
    }

    /// The runs that a mutant may change, the most promising first.
    ///
    /// A run promises much if it is short, meets the mutant often, and reaches rare code of the same file.
    /// Runs of one scenario or component resemble each other, so its second promises half as much, and so on.
    /// Drills and clusters see different mistakes in the same code, so they take turns.
    pub(crate) fn runs_for(&self, number: usize) -> Vec<&Run> {
        let mutant = &self.mutants[number];
        let runs = self.runs.iter().zip(&self.worths[&*mutant.file]);
        let runs = runs.filter(|(run, _)| self.may_change(run, number));
        let mut promises = Vec::from_iter(runs.map(|(run, worth)| {
            (run.chances(number, mutant).pow(2) * worth / run.cpu_us.max(1), run)
        }));
        promises.sort_by_key(|(promise, _)| Reverse(*promise));
        let mut ranks = BTreeMap::new();
        for (promise, run) in &mut promises {
            let rank = ranks.entry((&run.scenario, &run.component)).or_insert(0);
            *rank += 1;
            *promise /= *rank;
        }
        promises.sort_by_key(|(promise, _)| Reverse(*promise));
        in_turns(promises.into_iter().map(|(_, run)| run))
    }
}

/// Mixes the runs of drills and those of clusters so that both get the same time. Each keep their order.
fn in_turns<'a>(runs: impl Iterator<Item = &'a Run>) -> Vec<&'a Run> {
    let mut spent_us = [0, 0];
    let mut ends = Vec::from_iter(runs.map(|run| {
        let of_kind = &mut spent_us[usize::from(run.component.is_some())];
        *of_kind += run.cpu_us;
        (*of_kind, run)
    }));
    ends.sort_by_key(|(end_us, _)| *end_us);
    ends.into_iter().map(|(_, run)| run).collect()
}
