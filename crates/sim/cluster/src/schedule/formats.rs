//! The versions of a schedule's file, and the reader that translates the old ones.
//!
//! A file of the formats 1 to 8 lacks the limit of steps, the delays, the tunings, the aftermath
//! and the component. Its seed draws them, with odds that depend on the format. The reader makes
//! those draws, so every [`Schedule`] in memory is of the present format.

use std::ops::RangeInclusive;

use quorate_engine::quantity::{Choices, Ppm, Within};
use quorate_engine::{Nanos, NoiseSeed, Seed, Stream};
use serde::de::Error as _;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use super::{DiskPart, Odds, Pace, Schedule, is_default, seed_of_scenario};

/// The version of a schedule's file. A change of meaning raises it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Format(u32);

impl Format {
    /// The version that is written.
    pub const PRESENT: Format = Format(9);
    /// The versions that are read.
    pub(crate) const KNOWN: RangeInclusive<u32> = 1..=Format::PRESENT.0;
}

/// The first formats with each kind of draw.
const STEPS_AND_TUNINGS: u32 = 3;
const HUNG_DISKS: u32 = 4;
const UNCACHED_STORES: u32 = 5;
const COMPONENTS: u32 = 6;
const SEEDS_BY_SCENARIO: u32 = 7;
const DELAYS_AND_AFTERMATH: u32 = 8;

/// How many components took turns in the formats 6 to 8.
const COMPONENT_COUNT: usize = 15;
/// The share of the runs of format 8 whose disks are like those of earlier formats.
const PLAIN_DISKS_SHARE: u32 = 100_000;

impl Serialize for Schedule {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        // This and `Schedule::deserialize` are the derived functions.
        Schedule::serialize(self, serializer)
    }
}

impl<'de> Deserialize<'de> for Schedule {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Schedule, D::Error> {
        let mut schedule = Schedule::deserialize(deserializer)?;
        if schedule.format != Format::PRESENT {
            translate(&mut schedule).map_err(D::Error::custom)?;
        }
        Ok(schedule)
    }
}

fn translate(schedule: &mut Schedule) -> Result<(), String> {
    let Format(format) = std::mem::replace(&mut schedule.format, Format::PRESENT);
    let Format(present) = Format::PRESENT;
    if !Format::KNOWN.contains(&format) {
        return Err(format!(
            "format {format} is not known to this version, which reads 1 to {present}"
        ));
    }
    let Schedule { steps, disk_delays, tunings, aftermath, component, .. } = &*schedule;
    let fields = [
        ("steps", is_default(steps)),
        ("disk_delays", is_default(disk_delays)),
        ("tuning", is_default(tunings)),
        ("aftermath", is_default(aftermath)),
        ("component", is_default(component)),
    ];
    if let Some((name, _)) = fields.into_iter().find(|(_, is_absent)| !is_absent) {
        return Err(format!(
            "format {format} has no '{name}': remove it, or set format = {present}"
        ));
    }
    // Nothing can be drawn for an impossible cluster, which is refused when it is run.
    if schedule.check_cluster().is_err() {
        return Ok(());
    }
    let seed_of = |seed: Seed| match format >= SEEDS_BY_SCENARIO {
        true => seed_of_scenario(&schedule.scenario, seed).0,
        false => seed.0,
    };
    let (seed, first_turn) = (NoiseSeed(seed_of(schedule.seed)), seed_of(Seed(0)));
    odds_of(format, seed).draw(seed, schedule);
    if format >= COMPONENTS {
        schedule.take_turn_among(COMPONENT_COUNT, first_turn);
    }
    Ok(())
}

fn odds_of(format: u32, seed: NoiseSeed) -> Odds {
    use DiskPart::{BothQueues, Reads, StoreQueue};
    use Pace::{Hangs, Prompt, Slow};
    let since = |first: u32, share: u32| Ppm(if format >= first { share } else { 0 });
    let odds = Odds {
        limited_steps: since(STEPS_AND_TUNINGS, 500_000).max(since(UNCACHED_STORES, 800_000)),
        step_limit: Choices::new(vec![1, 1_000, 2_500, 8_000]),
        unit_ns: Choices::new(vec![1, 4, 16]),
        step_pause: Within::new(Nanos::from_micros(10), Nanos::from_micros(600)),
        delayed_disks: since(DELAYS_AND_AFTERMATH, Ppm::ALL.0 - PLAIN_DISKS_SHARE),
        log: Choices::new(vec![Prompt, Prompt, Prompt, Hangs]),
        store: Choices::new(vec![Prompt, Slow, Hangs]),
        reads: Choices::new(vec![Prompt, Slow, Hangs]),
        page_cache: Choices::new(
            [0, 500_000, 900_000, 1_000_000].map(Ppm).map(Within::exactly).into(),
        ),
        tuned: since(STEPS_AND_TUNINGS, 500_000),
        uncached_stores: since(UNCACHED_STORES, 500_000),
        delayed_work: Ppm(500_000),
        hung_disk: since(HUNG_DISKS, 250_000),
        hung_leader: Ppm(750_000),
        hung_part: Choices::new(vec![BothQueues, BothQueues, StoreQueue, Reads]),
        half_connected: since(DELAYS_AND_AFTERMATH, 600_000),
        unlimited_damage: since(DELAYS_AND_AFTERMATH, 400_000),
        removed_members_stop: since(DELAYS_AND_AFTERMATH, 500_000),
    };
    let mut disks = Stream::new(seed, "generate/disk-delays", 0, 0);
    if format >= DELAYS_AND_AFTERMATH && !disks.chance(PLAIN_DISKS_SHARE) {
        return odds;
    }
    // Such a run's members had one queue and waited for no read. A cache that has all comes closest.
    let page_cache = Choices::new(vec![Within::exactly(Ppm::ALL)]);
    Odds { page_cache, hung_part: Choices::new(vec![BothQueues]), ..odds }
}
