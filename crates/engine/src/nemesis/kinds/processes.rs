//! The faults that stop processes and machines.

use serde::Deserialize;

use super::defaults::{Scale, few, one_server, percent, usual_duration};
use super::limits::MAX_FAULTS;
use super::mix::{Extent, LAST_MESSAGES_LOSS_TIME, Mix};
use super::{Durations, Kind};
use crate::document::{Misfit, misfit};
use crate::quantity::{Choices, Ppm, Within, single};
use crate::{Fault, Nanos, NodeId, Stream, WorldTime};

/// `[faults.crash]` and `[faults.power_loss]`
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[cfg_attr(feature = "file-schemas", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct DownSpec {
    /// How many of these faults a run has.
    ///
    /// Default: `"1..3"`.
    #[serde(default = "few")]
    pub count: Within<u32>,
    /// How long each node stays down.
    ///
    /// Default: `"100ms..3s"`.
    #[serde(default = "usual_duration", alias = "lasts")]
    #[cfg_attr(feature = "file-schemas", schemars(extend("x-alias" = "lasts")))]
    pub down: Within<Nanos>,
    /// How many nodes each fault affects.
    ///
    /// Default: `"one"`.
    #[serde(default = "one_server")]
    pub victims: Choices<Extent>,
    /// How many times in a row the node goes down. Raise it for a crash loop, which interrupts the
    /// node's own recovery.
    ///
    /// Default: `1`.
    #[serde(default = "once")]
    pub times: Within<u32>,
    /// How long the node stays up between two crashes of a loop.
    ///
    /// Default: `"10ms..500ms"`.
    #[serde(default = "short_life")]
    pub up: Within<Nanos>,
    /// The share of these faults in which the node's last messages reach only some of the other
    /// nodes. Use it to test a broadcast that is cut short.
    ///
    /// Default: `"0%"`.
    #[serde(default, deserialize_with = "single")]
    pub half_sent: Ppm,
}

fn once() -> Within<u32> {
    Within::exactly(1)
}

fn short_life() -> Within<Nanos> {
    Within::new(Nanos::from_millis(10), Nanos::from_millis(500))
}

impl DownSpec {
    fn usual(scale: Scale, count: u64, victims: Vec<Extent>, times: u32) -> DownSpec {
        DownSpec {
            count: scale.count(count),
            down: scale.lasts(5, 650),
            victims: Choices::new(victims),
            times: Within::new(1, times),
            up: scale.lasts(5, 300),
            half_sent: percent(30),
        }
    }

    fn check_times(&self, path: &str) -> Result<(), Misfit> {
        if self.times.least == 0 || self.times.most > MAX_FAULTS {
            return misfit(path, "a fault happens at least once", "give 1 to 1000, or lower count");
        }
        Ok(())
    }
}

pub(super) struct Crash;

impl Kind for Crash {
    type Table = DownSpec;
    const MAY_WAIT: bool = true;

    fn usual(scale: Scale) -> Option<DownSpec> {
        use Extent::{All, Majority, Minority, One};
        Some(DownSpec::usual(scale, 6, vec![One, One, One, One, One, Minority, Majority, All], 3))
    }

    fn durations(table: &mut DownSpec) -> Durations<'_> {
        vec![("down", &mut table.down), ("up", &mut table.up)]
    }

    fn check(table: &DownSpec) -> Result<(), Misfit> {
        table.check_times("faults.crash.times")
    }

    fn draw(table: &DownSpec, at: WorldTime, stream: &mut Stream, mix: &mut Mix<'_>) {
        let victims = mix.victims(*table.victims.draw(stream), stream);
        let times = table.times.draw(stream);
        for node in victims {
            let mut at = at;
            for _ in 0..times {
                let down_for = table.down.draw(stream);
                mix.push(at, Fault::Crash { node, down_for });
                drop_last_messages(table, at, &[node], stream, mix);
                at = at + down_for + table.up.draw(stream);
            }
        }
    }
}

pub(super) struct PowerLoss;

impl Kind for PowerLoss {
    type Table = DownSpec;
    const MAY_WAIT: bool = true;

    fn usual(scale: Scale) -> Option<DownSpec> {
        use Extent::{All, Majority, Minority, One};
        Some(DownSpec::usual(scale, 4, vec![One, One, Minority, Majority, All], 2))
    }

    fn durations(table: &mut DownSpec) -> Durations<'_> {
        vec![("down", &mut table.down), ("up", &mut table.up)]
    }

    fn check(table: &DownSpec) -> Result<(), Misfit> {
        table.check_times("faults.power_loss.times")
    }

    fn draw(table: &DownSpec, at: WorldTime, stream: &mut Stream, mix: &mut Mix<'_>) {
        let nodes = mix.victims(*table.victims.draw(stream), stream);
        let mut at = at;
        for _ in 0..table.times.draw(stream) {
            let down_for = table.down.draw(stream);
            mix.push(at, Fault::PowerLoss { nodes: nodes.clone(), down_for });
            drop_last_messages(table, at, &nodes, stream, mix);
            at = at + down_for + table.up.draw(stream);
        }
    }
}

/// Drops the last messages of dying processes to some of the others. A process sends its messages
/// one by one, and a machine loses unsent packets with its power.
fn drop_last_messages(
    table: &DownSpec,
    at: WorldTime,
    from: &[NodeId],
    stream: &mut Stream,
    mix: &mut Mix<'_>,
) {
    // Without such losses nothing is drawn, so that the seeds of other scenarios keep their
    // schedules.
    if table.half_sent.0 == 0 || !stream.chance(table.half_sent.0) {
        return;
    }
    let mut to = mix.shuffled(stream);
    to.retain(|node| !from.contains(node));
    if !to.is_empty() {
        to.truncate(1 + stream.below(to.len() as u64) as usize);
        let lasts = LAST_MESSAGES_LOSS_TIME.draw(stream);
        mix.push(at, Fault::OneWay { from: from.to_vec(), to, lasts });
    }
}

/// `[faults.pause]`
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[cfg_attr(feature = "file-schemas", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct PauseSpec {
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
    /// How many nodes each fault affects.
    ///
    /// Default: `"one"`.
    #[serde(default = "one_server")]
    pub victims: Choices<Extent>,
}

pub(super) struct Pause;

impl Kind for Pause {
    type Table = PauseSpec;
    const MAY_WAIT: bool = true;

    fn usual(scale: Scale) -> Option<PauseSpec> {
        use Extent::{Minority, One};
        Some(PauseSpec {
            count: scale.count(5),
            lasts: scale.lasts(10, 650),
            victims: Choices::new(vec![One, One, One, Minority]),
        })
    }

    fn durations(table: &mut PauseSpec) -> Durations<'_> {
        vec![("lasts", &mut table.lasts)]
    }

    fn draw(table: &PauseSpec, at: WorldTime, stream: &mut Stream, mix: &mut Mix<'_>) {
        for node in mix.victims(*table.victims.draw(stream), stream) {
            mix.push(at, Fault::Pause { node, lasts: table.lasts.draw(stream) });
        }
    }
}
