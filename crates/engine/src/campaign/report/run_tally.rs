//! The results of runs, as numbers that can be added up.

use std::collections::BTreeMap;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::campaign::{NEW_FAULT_NS, Outcome};

/// The sum of some runs; a single run is such a sum as well.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Tally {
    /// Runs.
    pub seeds: u64,
    /// Runs that were repeated and compared.
    pub compared: u64,
    /// Runs that tested too little, by the first floor that they missed.
    pub empty: BTreeMap<String, u64>,
    /// Operations that clients invoked.
    pub operations: u64,
    /// Steps taken.
    pub events: u64,
    /// The simulated time, in nanoseconds.
    pub virtual_ns: u128,
    /// Processor time taken, in nanoseconds.
    pub cpu_ns: u64,
    /// Faults that took effect, and their effects, by name.
    pub faults: BTreeMap<String, u64>,
    /// Marks that were reached, and how often.
    pub reached: BTreeMap<String, u64>,
    /// In how many runs a fault of each name took effect.
    #[serde(default)]
    pub runs_with: BTreeMap<String, u64>,
    /// In how many of the failed runs a fault of each name took effect.
    #[serde(default)]
    pub failed_with: BTreeMap<String, u64>,
}

impl Tally {
    /// A run that has not ended within this time.
    pub(crate) fn of_hang(took: Duration) -> Tally {
        Tally { seeds: 1, cpu_ns: nanos(took), ..Tally::default() }
    }

    /// The tally of one run, without what it has inherited.
    pub(crate) fn of(outcome: Outcome, compared: bool, failed: bool, cpu: Duration) -> Tally {
        let mut runs_with: BTreeMap<_, _> =
            outcome.faults.keys().map(|name| (name.clone(), 1)).collect();
        let failed_with = if failed { runs_with.clone() } else { BTreeMap::new() };
        let fault_ns = outcome.new_fault_time.as_nanos();
        runs_with.extend((fault_ns > 0).then(|| (NEW_FAULT_NS.to_owned(), fault_ns)));
        let inherited = outcome.inherited;
        // A run that failed was cut short; it has tested enough.
        let empty = outcome.empty.filter(|_| !failed);
        Tally {
            seeds: 1,
            compared: compared.into(),
            empty: empty.into_iter().map(|floor| (floor.to_owned(), 1)).collect(),
            operations: outcome.operations.saturating_sub(inherited.operations),
            events: outcome.events.saturating_sub(inherited.events),
            virtual_ns: outcome.lived.as_nanos().saturating_sub(inherited.lived.as_nanos()).into(),
            cpu_ns: nanos(cpu),
            faults: inherited.own_faults(outcome.faults),
            reached: inherited.own_marks(outcome.marks),
            failed_with,
            runs_with,
        }
    }

    /// Adds other runs. The sums saturate, since the numbers may come from a file.
    pub(crate) fn add(&mut self, other: &Tally) {
        for (sum, number) in [
            (&mut self.seeds, other.seeds),
            (&mut self.compared, other.compared),
            (&mut self.operations, other.operations),
            (&mut self.events, other.events),
            (&mut self.cpu_ns, other.cpu_ns),
        ] {
            *sum = sum.saturating_add(number);
        }
        self.virtual_ns = self.virtual_ns.saturating_add(other.virtual_ns);
        for (sums, numbers) in [
            (&mut self.empty, &other.empty),
            (&mut self.faults, &other.faults),
            (&mut self.reached, &other.reached),
            (&mut self.runs_with, &other.runs_with),
            (&mut self.failed_with, &other.failed_with),
        ] {
            for (name, number) in numbers {
                match sums.get_mut(name) {
                    Some(sum) => *sum = sum.saturating_add(*number),
                    None => drop(sums.insert(name.clone(), *number)),
                }
            }
        }
        self.shorten_lists();
    }

    /// Runs that tested too little.
    pub fn empty_runs(&self) -> u64 {
        self.empty.values().fold(0, |sum, number| sum.saturating_add(*number))
    }
}

/// A duration in nanoseconds, saturating at 584 years.
pub(crate) fn nanos(duration: Duration) -> u64 {
    u64::try_from(duration.as_nanos()).unwrap_or(u64::MAX)
}
