//! What the programs of a run have looked at. A campaign need not vary anything else.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::sync::Arc;

use quorate_world::{NodeId, WorldTime};

use crate::listing_order::ListingOrder;

/// Each checkpoint has a copy of the times.
const MAX_TIMED_READINGS: u64 = 20_000;

/// Something that differs between real runs, and that a program can ask for.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Observation {
    /// Of a directory with several entries.
    Listing,
    /// Of a file that the run may have changed.
    FileTimes,
    FreePort,
    /// A write to a TCP connection that takes several segments.
    LongWrite,
    TimeZone,
    /// An order that Java leaves open, before the plan's time zero.
    HashOrderAtStart,
    /// The same from then on.
    HashOrder,
    /// The number of processors.
    Processors,
    /// The real-time clock, if its readings are counted.
    Date,
    /// Any clock, by a system call. The vDSO answers most readings unseen.
    Clock,
    /// A wait with a deadline, which may end late.
    Timeout,
    /// Such a wait has given the plan its time zero.
    TimeoutAtZero,
    /// A step has taken longer than any tick of the files' clock, in real time.
    LongStep,
    /// A further thread, which may run before or after the others.
    Thread,
    /// The same for a process.
    Process,
    /// A thread was held back.
    Stall,
}

/// Noting one changes nothing in the run.
#[derive(Clone, Debug, Default)]
pub struct Observations {
    seen: BTreeSet<Observation>,
    /// The iterations in Java that have got another order than the JDK's own.
    pub varied_iterations: BTreeSet<String>,
    /// Once it is `Some`, it collects the paths that programs look up, with or without a file.
    pub paths: Option<BTreeSet<PathBuf>>,
    date_readings: u64,
    last_side_effects: BTreeMap<NodeId, WorldTime>,
    times_of_date_readings: Vec<WorldTime>,
    /// By their paths. Checkpoints share them.
    reordered: BTreeMap<String, Arc<ListedDirectory>>,
}

#[derive(Clone, Debug, Default)]
struct ListedDirectory {
    /// Those of all its listings.
    names: BTreeSet<String>,
    order: ListingOrder,
    last_step: u64,
}

impl Observations {
    pub fn has(&self, observation: Observation) -> bool {
        self.seen.contains(&observation)
    }

    /// When the real-time clock was read, for the first readings.
    pub fn times_of_date_readings(&self) -> &[WorldTime] {
        &self.times_of_date_readings
    }

    /// When a machine has last changed a file, listened, or tried to reach an IP address.
    pub fn last_side_effect(&self, machine: NodeId) -> Option<WorldTime> {
        self.last_side_effects.get(&machine).copied()
    }

    pub(crate) fn note_side_effect(&mut self, machine: NodeId, now: WorldTime) {
        self.last_side_effects.insert(machine, now);
    }

    /// Adds what another run has looked at, without its times.
    pub fn add(&mut self, other: &Observations) {
        self.seen.extend(&other.seen);
    }

    /// The paths and entries of the directories that were not listed by name, with the latest first.
    pub fn listings(&self) -> Vec<(String, Vec<String>)> {
        let mut directories = Vec::from_iter(&self.reordered);
        directories.sort_by_key(|(_, it)| Reverse(it.last_step));
        Vec::from_iter(directories.into_iter().map(|(path, directory)| {
            let mut names = Vec::from_iter(directory.names.iter().cloned());
            directory.order.arrange(path, &mut names, String::clone);
            (path.clone(), names)
        }))
    }

    pub(crate) fn note_reordered(
        &mut self,
        path: String,
        names: impl Iterator<Item = String>,
        order: ListingOrder,
        step: u64,
    ) {
        let directory = Arc::make_mut(self.reordered.entry(path).or_default());
        directory.names.extend(names);
        directory.order = order;
        directory.last_step = step;
    }

    pub(crate) fn date_readings(&self) -> u64 {
        self.date_readings
    }

    pub(crate) fn note_date_readings(&mut self, count: u64, now: WorldTime) {
        if count > 0 {
            self.note(Observation::Date);
        }
        self.date_readings += count;
        self.times_of_date_readings
            .resize(self.date_readings.min(MAX_TIMED_READINGS) as usize, now);
    }

    pub(crate) fn note(&mut self, observation: Observation) {
        self.seen.insert(observation);
    }
}
