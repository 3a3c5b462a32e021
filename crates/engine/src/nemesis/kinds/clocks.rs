//! The faults of clocks.

use serde::Deserialize;

use super::defaults::{Scale, few, percent, usual_duration};
use super::limits::{MAX_CLOCK_OFFSET, check_drift, check_time};
use super::mix::Mix;
use super::{Durations, Kind};
use crate::document::Misfit;
use crate::quantity::{Ppm, Within};
use crate::{DriftPpm, Fault, Nanos, SignedNanos, Stream, WorldTime};

/// `[faults.clock_jump]`
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[cfg_attr(feature = "file-schemas", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct ClockJumpSpec {
    /// How many of these faults a run has.
    ///
    /// Default: `"1..3"`.
    #[serde(default = "few")]
    pub count: Within<u32>,
    /// How far the clock jumps. The direction is random.
    ///
    /// Default: `"100ms..30s"`.
    #[serde(default = "usual_jump")]
    pub by: Within<Nanos>,
}

fn usual_jump() -> Within<Nanos> {
    Within::new(Nanos::from_millis(100), Nanos::from_secs(30))
}

pub(super) struct ClockJump;

impl Kind for ClockJump {
    type Table = ClockJumpSpec;
    const MAY_WAIT: bool = false;

    fn usual(scale: Scale) -> Option<ClockJumpSpec> {
        Some(ClockJumpSpec { count: scale.count(3), by: scale.lasts(5, 5_000) })
    }

    fn check(table: &ClockJumpSpec) -> Result<(), Misfit> {
        check_time("faults.clock_jump.by", table.by, MAX_CLOCK_OFFSET)
    }

    fn draw(table: &ClockJumpSpec, at: WorldTime, stream: &mut Stream, mix: &mut Mix<'_>) {
        let node = mix.any_member(stream);
        let by = signed(table.by.draw(stream), stream);
        mix.push(at, Fault::ClockJump { node, by });
    }
}

/// `[faults.clock_drift]`
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[cfg_attr(feature = "file-schemas", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct ClockDriftSpec {
    /// How many of these faults a run has.
    ///
    /// Default: `"1..3"`.
    #[serde(default = "few")]
    pub count: Within<u32>,
    /// How long each fault lasts.
    ///
    /// Default: `"100ms..3s"`.
    #[serde(default = "usual_duration")]
    pub lasts: Within<Nanos>,
    /// How much faster or slower the clock runs. At `"10%"` it gains or loses one second in ten.
    ///
    /// Default: `"1%..20%"`.
    #[serde(default = "usual_drift")]
    pub drift: Within<Ppm>,
}

fn usual_drift() -> Within<Ppm> {
    Within::new(Ppm(10_000), Ppm(200_000))
}

pub(super) struct ClockDrift;

impl Kind for ClockDrift {
    type Table = ClockDriftSpec;
    const MAY_WAIT: bool = false;

    fn usual(scale: Scale) -> Option<ClockDriftSpec> {
        Some(ClockDriftSpec {
            count: scale.count(3),
            lasts: scale.lasts(250, 2_000),
            drift: Within::new(Ppm(1_000), percent(20)),
        })
    }

    fn durations(table: &mut ClockDriftSpec) -> Durations<'_> {
        vec![("lasts", &mut table.lasts)]
    }

    fn check(table: &ClockDriftSpec) -> Result<(), Misfit> {
        check_drift("faults.clock_drift.drift", table.drift)
    }

    fn draw(table: &ClockDriftSpec, at: WorldTime, stream: &mut Stream, mix: &mut Mix<'_>) {
        let node = mix.any_member(stream);
        let ppm = drift(table.drift.draw(stream), stream);
        mix.push(at, Fault::ClockDrift { node, ppm, lasts: table.lasts.draw(stream) });
    }
}

/// A time of either sign.
pub(in crate::nemesis) fn signed(magnitude: Nanos, stream: &mut Stream) -> SignedNanos {
    let magnitude = i64::try_from(magnitude.as_nanos()).expect("the tables' times are hours long");
    SignedNanos::from_nanos(if stream.chance(500_000) { -magnitude } else { magnitude })
}

/// A drift of either sign.
pub(in crate::nemesis) fn drift(magnitude: Ppm, stream: &mut Stream) -> DriftPpm {
    let magnitude = i32::try_from(magnitude.0).expect("a share is at most a million");
    DriftPpm(if stream.chance(500_000) { -magnitude } else { magnitude })
}
