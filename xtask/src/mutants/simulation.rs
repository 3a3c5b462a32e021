//! Hunts a mutant with the runs that it may change.

use std::collections::BTreeMap;

use super::baseline::Baseline;
use super::outcome::{Hunt, Outcome};
use super::runner::{Run, Runner};
use crate::Error;
use crate::hunt::Limits;
use crate::resource_limits::End;

const MICROS_PER_SECOND: u64 = 1_000_000;
/// One process gets runs of about this much time, beside which its start costs little.
const BATCH_US: u64 = 200_000;
/// A mutant hangs if it takes `HANG_FACTOR` times as long as the original, and `HANG_EXTRA_S` more.
const HANG_FACTOR: u64 = 10;
const HANG_EXTRA_S: u64 = 3;
/// A mutant prevents a mark if this many runs have lost it, and none has had it.
const MIN_RUNS_WITH_MARK: u64 = 10;

/// The processor time after which the original's work of `cpu_us` counts as a hang.
pub(crate) fn hang_limit_s(cpu_us: u64) -> u64 {
    HANG_EXTRA_S + HANG_FACTOR * cpu_us / MICROS_PER_SECOND
}

pub(crate) struct Simulation<'a> {
    pub(crate) runner: &'a Runner,
    pub(crate) baseline: &'a Baseline<'a>,
    pub(crate) limits: Limits,
}

impl Simulation<'_> {
    pub(crate) fn is_over(&self, hunt: &Hunt) -> bool {
        hunt.outcome.is_caught()
            || hunt.runs >= hunt.possible_runs.min(self.limits.runs as usize)
            || hunt.cpu_us >= self.limits.micros()
    }

    /// Hunts the mutant of this number, or goes on with an `earlier` hunt that had tighter limits.
    pub(crate) fn hunt(&self, number: usize, earlier: Option<&Hunt>) -> Result<Hunt, Error> {
        let mut originals = self.baseline.runs_for(number);
        let is_reached = self.baseline.runs.iter().any(|run| run.reaches(number));
        let outcome = if is_reached { Outcome::NoEffect } else { Outcome::NotReached };
        let new = Hunt { number, outcome, runs: 0, possible_runs: originals.len(), cpu_us: 0 };
        let mut hunt = earlier.cloned().unwrap_or(new);
        originals.truncate(self.limits.runs as usize);
        let mut marks = LostMarks::default();
        while !self.is_over(&hunt) {
            self.run_batch(first_batch(&originals[hunt.runs..]), &mut hunt, &mut marks)?;
        }
        if !hunt.outcome.is_caught()
            && let Some(mark) = marks.always_lost().find(|mark| self.may_prevent(number, mark))
        {
            hunt.outcome = Outcome::Prevents { mark: mark.clone() };
        }
        Ok(hunt)
    }

    fn run_batch(
        &self,
        originals: &[&Run],
        hunt: &mut Hunt,
        marks: &mut LostMarks,
    ) -> Result<(), Error> {
        let limit_s = hang_limit_s(originals.iter().map(|run| run.cpu_us).sum());
        let schedules = originals.iter().map(|run| (&*run.scenario, run.seed));
        let (end, runs) = self.runner.run(Some(hunt.number), schedules, limit_s)?;
        if end == End::Code(0) && runs.is_empty() {
            return Err(Error::Mutants("mutant-runner has printed no run".to_owned()));
        }
        // Only a run that has had all of the time by itself counts as a hang.
        let hangs = end == End::Hung && runs.is_empty();
        for (run, original) in runs.into_iter().zip(originals) {
            hunt.runs += 1;
            hunt.cpu_us += run.cpu_us;
            marks.add(original, &run);
            let Run { scenario, seed, hash, violation, .. } = run;
            match (violation, &mut hunt.outcome) {
                (Some(violation), it) => *it = Outcome::Caught { violation, scenario, seed },
                _ if hash == original.hash => {}
                (None, Outcome::Unreported { changed_runs }) => *changed_runs += 1,
                (None, it) => *it = Outcome::Unreported { changed_runs: 1 },
            }
        }
        if hangs {
            hunt.outcome = Outcome::Hung;
            hunt.cpu_us += limit_s * MICROS_PER_SECOND;
        } else if !matches!(end, End::Code(0) | End::Hung) {
            hunt.outcome = Outcome::Died(end.to_string());
        }
        Ok(())
    }

    /// Whether no run is certain to keep a mark.
    fn may_prevent(&self, number: usize, mark: &str) -> bool {
        let mut with_mark = self.baseline.runs.iter().filter(|run| run.marks.contains(mark));
        with_mark.all(|run| self.baseline.may_change(run, number))
    }
}

fn first_batch<'a>(runs: &'a [&'a Run]) -> &'a [&'a Run] {
    let mut cpu_us = 0;
    let fitting = runs.iter().take_while(|run| {
        cpu_us += run.cpu_us;
        cpu_us <= BATCH_US
    });
    &runs[..fitting.count().max(1)]
}

/// For each mark, how many runs have lost it to the mutant; `None` once a run has had it.
#[derive(Default)]
struct LostMarks(BTreeMap<String, Option<u64>>);

impl LostMarks {
    fn add(&mut self, original: &Run, mutated: &Run) {
        self.0.extend(mutated.marks.iter().map(|mark| (mark.clone(), None)));
        for mark in original.marks.difference(&mutated.marks) {
            if let Some(runs) = self.0.entry(mark.clone()).or_insert(Some(0)) {
                *runs += 1;
            }
        }
    }

    fn always_lost(&self) -> impl Iterator<Item = &String> {
        let often = self.0.iter().filter(|(_, runs)| **runs >= Some(MIN_RUNS_WITH_MARK));
        often.map(|(mark, _)| mark)
    }
}
