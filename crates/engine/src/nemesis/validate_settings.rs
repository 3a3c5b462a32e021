//! Validates the nemesis's tables, so that every world drawn from them can be run.

use super::Nemesis;
use super::kinds::limits::{MAX_CLOCK_OFFSET, MAX_DURATION, MAX_FAULTS, check_drift, check_time};
use crate::document::{Misfit, misfit, remedy_for_unknown};
use crate::quantity::Choices;

impl Nemesis {
    /// Checks the tables, for [`read_all`](crate::document::read_all). The caller checks
    /// `fault_time`, since only the caller knows its path in the file.
    ///
    /// # Errors
    /// The first value that does not fit, with its path from the top of the file.
    pub fn check(&self) -> Result<(), Misfit> {
        check_speeds(self)?;
        let moments = self.triggers.as_ref().and_then(|triggers| triggers.moments.as_ref());
        check_names("triggers.moments", moments, &self.moments)?;
        let messages = self.faults.intercept.as_ref().and_then(|kind| kind.messages.as_ref());
        check_names("faults.intercept.messages", messages, &self.messages)?;
        check_faults(self)
    }
}

fn check_speeds(nemesis: &Nemesis) -> Result<(), Misfit> {
    let worlds = (nemesis.worlds.as_ref())
        .map(|worlds| [("worlds.latency", worlds.latency), ("worlds.sync", worlds.sync)]);
    let network = &nemesis.network;
    let disk = &nemesis.disk;
    for (path, time) in [
        ("network.base", network.base),
        ("network.jitter", network.jitter),
        ("network.tail", network.tail),
        ("network.reorder_by", network.reorder_by),
        ("network.replay_after", network.replay_after),
        ("disk.write", disk.write),
        ("disk.sync", disk.sync),
        ("disk.jitter", disk.jitter),
        ("disk.tail", disk.tail),
    ]
    .into_iter()
    .chain(worlds.into_iter().flatten())
    {
        if time.most > MAX_DURATION {
            return misfit(path, format!("{} is too long", time.most), "give at most 1h");
        }
    }
    Ok(())
}

/// Checks that the given names are known. A system that lists no names accepts any.
fn check_names(
    path: &str,
    given: Option<&Choices<String>>,
    known: &[String],
) -> Result<(), Misfit> {
    let mut given = given.into_iter().flat_map(Choices::all);
    match given.find(|name| !known.is_empty() && !known.contains(name)) {
        Some(name) => {
            let known: Vec<&str> = known.iter().map(String::as_str).collect();
            misfit(path, format!("unknown value '{name}'"), remedy_for_unknown(name, &known))
        }
        None => Ok(()),
    }
}

fn check_faults(nemesis: &Nemesis) -> Result<(), Misfit> {
    if nemesis.triggers.as_ref().is_some_and(|triggers| triggers.times.least == 0) {
        return misfit(
            "triggers.times",
            "occurrences of a trigger point count from 1",
            "give at least 1",
        );
    }
    let faults = &nemesis.faults;
    for (kind, count) in faults.counts() {
        if count.most > MAX_FAULTS {
            let path = format!("faults.{}.count", kind.name());
            return misfit(&path, "the number of faults is too large", "give at most 1000");
        }
    }
    check_time("clocks.offset", nemesis.clocks.offset, MAX_CLOCK_OFFSET)?;
    for (kind, field, time) in faults.clone().durations_mut() {
        check_time(&format!("faults.{}.{field}", kind.name()), *time, MAX_DURATION)?;
    }
    check_drift("clocks.drift", nemesis.clocks.drift)?;
    faults.check_tables()
}
