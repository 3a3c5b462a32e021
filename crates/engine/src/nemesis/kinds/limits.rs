//! The limits within which every world that is drawn can be run.

use crate::Nanos;
use crate::document::{Misfit, misfit};
use crate::quantity::{Ppm, Within};

pub(in crate::nemesis) const MAX_FAULTS: u32 = 1_000;
pub(in crate::nemesis) const MAX_DURATION: Nanos = Nanos::from_secs(3_600);
/// No clock of the engine runs at less than half its speed.
pub const MAX_DRIFT: Ppm = Ppm(500_000);
/// The engine refuses larger offsets, whose unit is probably wrong.
pub(in crate::nemesis) const MAX_CLOCK_OFFSET: Nanos = Nanos::from_secs(500);

pub(in crate::nemesis) fn check_time(
    path: &str,
    time: Within<Nanos>,
    max: Nanos,
) -> Result<(), Misfit> {
    if time.most > max {
        let remedy = format!("give at most {}", max.to_string().replace(' ', ""));
        return misfit(path, format!("{} is too long", time.most), remedy);
    }
    Ok(())
}

pub(in crate::nemesis) fn check_drift(path: &str, drift: Within<Ppm>) -> Result<(), Misfit> {
    if drift.most > MAX_DRIFT {
        return misfit(path, "no clock runs at less than half its speed", "give at most 50%");
    }
    Ok(())
}
