//! The values that several kinds have by default: in a table of a file, and in the default swarm.

use super::mix::Extent;
use crate::Nanos;
use crate::quantity::{Choices, Ppm, Within};

/// A kind gives its usual number of faults for a fault time of this many units.
const USUAL_UNITS: u64 = 30;
/// The limit on faults of one kind, however long the fault time is.
const MAX_COUNT: u64 = 200;

/// The times of the system for which a [swarm](crate::nemesis::Nemesis::swarm) is made.
#[derive(Clone, Copy)]
pub(in crate::nemesis) struct Scale {
    pub(in crate::nemesis) unit: Nanos,
    pub(in crate::nemesis) fault_time: Nanos,
}

impl Scale {
    /// This percentage of the unit, capped at the largest clock offset.
    pub(in crate::nemesis) fn percent(self, percent: u64) -> Nanos {
        let nanos = self.unit.as_nanos().saturating_mul(percent) / 100;
        Nanos::from_nanos(nanos).min(Nanos::from_secs(500))
    }

    /// A range in hundredths of the unit.
    pub(in crate::nemesis) fn lasts(self, min: u64, max: u64) -> Within<Nanos> {
        Within::new(self.percent(min), self.percent(max))
    }

    /// From one fault to as many as are `usual` in [`USUAL_UNITS`].
    pub(super) fn count(self, usual: u64) -> Within<u32> {
        let units = self.fault_time.as_nanos() / self.unit.as_nanos().max(1);
        Within::new(1, usual.saturating_mul(units).div_ceil(USUAL_UNITS).clamp(1, MAX_COUNT) as u32)
    }
}

pub(super) fn few() -> Within<u32> {
    Within::new(1, 3)
}

/// Some faults end before a usual timeout of half a second or one, and most outlast it.
pub(super) fn usual_duration() -> Within<Nanos> {
    Within::new(Nanos::from_millis(100), Nanos::from_secs(3))
}

pub(super) fn one_server() -> Choices<Extent> {
    Choices::new(vec![Extent::One])
}

pub(in crate::nemesis) fn often() -> Ppm {
    Ppm(300_000)
}

pub(in crate::nemesis) fn percent(percent: u32) -> Ppm {
    Ppm(percent * 10_000)
}

pub(in crate::nemesis) fn up_to(max: Ppm) -> Within<Ppm> {
    Within::new(Ppm(0), max)
}
