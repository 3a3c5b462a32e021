//! The results of runs, as numbers that can be added up.

use std::collections::BTreeMap;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::campaign::{CHECKPOINT_DIFFERED, Mark, MarkKind, Outcome, STAYED_DOWN};

/// A campaign keeps this many marks of each [listed](MarkKind::LISTED) kind, since programs may make
/// up names.
const MAX_LISTED_MARKS: usize = 200;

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

/// What a campaign counts about its own work. Programs may build a [`Tally`], so it can get no new
/// fields, and these are entries of [`Tally::runs_with`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Counter {
    /// The runs of a search that have started the system anew.
    NewStarts,
    /// The runs that have passed without their costly end.
    Abridged,
    /// The sum of the times for which runs had faults that they did not inherit.
    NewFaultNs,
    /// The runs at whose end a node was down.
    StayedDown,
    /// The runs that went otherwise with a shortcut, such as a checkpoint, than without.
    CheckpointDiffered,
}

impl Counter {
    /// Its name in a campaign's file.
    #[must_use]
    pub const fn key(self) -> &'static str {
        match self {
            Counter::NewStarts => "new_start",
            Counter::Abridged => "abridged",
            Counter::NewFaultNs => "new_fault_ns",
            Counter::StayedDown => STAYED_DOWN,
            Counter::CheckpointDiffered => CHECKPOINT_DIFFERED,
        }
    }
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
        let fault_ns = outcome.visited.fault_time.as_nanos();
        runs_with.extend((fault_ns > 0).then(|| (Counter::NewFaultNs.key().to_owned(), fault_ns)));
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

    /// Keeps the alphabetically first marks of each listed kind. Neither they nor their counts
    /// depend on the order in which runs are added.
    fn shorten_lists(&mut self) {
        for kind in MarkKind::LISTED {
            let keys = self.reached.range(kind.key_of("")..).map(|(key, _)| key);
            let own = keys.take_while(|key| Mark::of_key(key).kind == kind);
            for surplus in Vec::from_iter(own.skip(MAX_LISTED_MARKS).cloned()) {
                self.reached.remove(&surplus);
            }
        }
    }

    /// The value of a counter, if anything was counted.
    #[doc(hidden)]
    #[must_use]
    pub fn counted(&self, counter: Counter) -> Option<u64> {
        self.runs_with.get(counter.key()).copied()
    }

    /// The marks that were reached or declared, each with its count.
    #[doc(hidden)]
    pub fn marks(&self) -> impl Iterator<Item = (Mark<'_>, u64)> {
        self.reached.iter().map(|(key, count)| (Mark::of_key(key), *count))
    }

    /// The counts of one kind's marks, by their names.
    #[doc(hidden)]
    #[must_use]
    pub fn marks_of(&self, kind: MarkKind) -> BTreeMap<&str, u64> {
        let own = self.marks().filter(|(mark, _)| mark.kind == kind);
        own.map(|(mark, count)| (mark.name, count)).collect()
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

#[cfg(test)]
mod tests {
    use super::*;

    fn total_of(hosts: impl Iterator<Item = usize>) -> Tally {
        let mut total = Tally::default();
        for host in hosts {
            let key = MarkKind::UnknownHost.key_of(&host.to_string());
            let reached = [(key, 1), ("written".to_owned(), 1)].into();
            total.add(&Tally { reached, ..Tally::default() });
        }
        total
    }

    #[test]
    fn a_list_is_bounded_and_the_same_in_any_order_of_runs() {
        let hosts = (0..300).chain(0..300);
        let total = total_of(hosts.clone());
        assert_eq!(total.marks_of(MarkKind::UnknownHost).len(), MAX_LISTED_MARKS);
        assert_eq!(total.reached["written"], 600);
        assert_eq!(total.reached, total_of(hosts.rev()).reached);
    }
}
