//! Validates the nemesis's tables, so that every world drawn from them can be run.

use super::Nemesis;
use crate::Nanos;
use crate::document::{Misfit, misfit, remedy_for_unknown};
use crate::quantity::{Choices, Ppm, Within};

const MAX_FAULTS: u32 = 1_000;
const MAX_DURATION: Nanos = Nanos::from_secs(3_600);
/// No clock of the engine runs at less than half its speed.
pub const MAX_DRIFT: Ppm = Ppm(500_000);
/// The engine refuses larger offsets, whose unit is probably wrong.
const MAX_CLOCK_OFFSET: Nanos = Nanos::from_secs(500);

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
    for (kind, count) in faults.clone().counts_mut() {
        if count.most > MAX_FAULTS {
            let path = format!("faults.{}.count", kind.name());
            return misfit(&path, "the number of faults is too large", "give at most 1000");
        }
    }
    for (path, time, most) in fault_times(nemesis) {
        if time.most > most {
            return misfit(
                path,
                format!("{} is too long", time.most),
                format!("give at most {}", most.to_string().replace(' ', "")),
            );
        }
    }
    let drifts = [
        ("clocks.drift", Some(nemesis.clocks.drift)),
        ("faults.clock_drift.drift", faults.clock_drift.as_ref().map(|kind| kind.drift)),
    ];
    for (path, drift) in drifts {
        if drift.is_some_and(|drift| drift.most > MAX_DRIFT) {
            return misfit(path, "no clock runs at less than half its speed", "give at most 50%");
        }
    }
    for (path, times) in [
        ("faults.crash.times", faults.crash.as_ref().map(|kind| kind.times)),
        ("faults.power_loss.times", faults.power_loss.as_ref().map(|kind| kind.times)),
    ] {
        if times.is_some_and(|times| times.least == 0 || times.most > MAX_FAULTS) {
            return misfit(path, "a fault happens at least once", "give 1 to 1000, or lower count");
        }
    }
    if faults.bit_rot.as_ref().is_some_and(|kind| kind.bits.least == 0 || kind.bits.most > 64) {
        return misfit("faults.bit_rot.bits", "rot flips a few bits", "give 1 to 64");
    }
    if faults.slow_disk.as_ref().is_some_and(|kind| kind.factor.least < 2) {
        return misfit(
            "faults.slow_disk.factor",
            "a factor below 2 is not slow",
            "give at least 2",
        );
    }
    Ok(())
}

/// Each duration in the tables, with its path and its maximum.
fn fault_times(nemesis: &Nemesis) -> Vec<(&'static str, Within<Nanos>, Nanos)> {
    let mut faults = nemesis.faults.clone();
    let mut times = vec![("clocks.offset", nemesis.clocks.offset, MAX_CLOCK_OFFSET)];
    times.extend(faults.durations_mut().map(|(path, lasts)| (path, *lasts, MAX_DURATION)));
    if let Some(kind) = &faults.slow_link {
        times.push(("faults.slow_link.extra", kind.extra, MAX_DURATION));
    }
    if let Some(kind) = &faults.noise {
        times.push(("faults.noise.delay", kind.delay, MAX_DURATION));
    }
    if let Some(kind) = &faults.clock_jump {
        times.push(("faults.clock_jump.by", kind.by, MAX_CLOCK_OFFSET));
    }
    times
}
