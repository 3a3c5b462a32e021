//! Hunts a mutant with the runs that it may change.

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

    /// Hunts the mutant of this number.
    pub(crate) fn hunt(&self, number: usize) -> Result<Hunt, Error> {
        let mut originals = self.baseline.runs_for(number);
        let is_reached = self.baseline.runs.iter().any(|run| run.reaches(number));
        let outcome = if is_reached { Outcome::NoEffect } else { Outcome::NotReached };
        let mut hunt = Hunt { number, outcome, runs: 0, possible_runs: originals.len(), cpu_us: 0 };
        originals.truncate(self.limits.runs as usize);
        while !self.is_over(&hunt) {
            self.run_batch(first_batch(&originals[hunt.runs..]), &mut hunt)?;
        }
        Ok(hunt)
    }

    fn run_batch(&self, originals: &[&Run], hunt: &mut Hunt) -> Result<(), Error> {
        let limit_s = hang_limit_s(originals.iter().map(|run| run.cpu_us).sum());
        let schedules = originals.iter().map(|run| (&*run.scenario, run.seed));
        let (end, runs) = self.runner.run(Some(hunt.number), schedules.clone(), limit_s)?;
        if end == End::Code(0) && runs.is_empty() {
            return Err(Error::Mutants("mutant-runner has printed no run".to_owned()));
        }
        // Only a run that has had all of the time by itself counts as a hang.
        let hangs = end == End::Hung && runs.is_empty();
        for (run, original) in runs.into_iter().zip(originals) {
            hunt.runs += 1;
            hunt.cpu_us += run.cpu_us;
            let Run { scenario, seed, hash, violation, .. } = run;
            match (violation, &mut hunt.outcome) {
                (Some(violation), it) => *it = Outcome::Caught { violation, scenario, seed },
                _ if hash == original.hash => {}
                (None, Outcome::Unreported { changed_runs, .. }) => *changed_runs += 1,
                (None, it) => *it = Outcome::Unreported { changed_runs: 1, scenario, seed },
            }
        }
        if hangs {
            hunt.outcome = Outcome::Hung;
            hunt.cpu_us += limit_s * MICROS_PER_SECOND;
        } else if !matches!(end, End::Code(0) | End::Hung) {
            // A full disk, for one, would end the program whatever its mutant is.
            if self.runner.run(None, schedules, limit_s)?.0 != End::Code(0) {
                return Err(Error::Original(format!("fails too, after a mutant's {end}")));
            }
            hunt.outcome = Outcome::Died(end.to_string());
        }
        Ok(())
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
