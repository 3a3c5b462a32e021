//! The faults of the network.

use serde::Deserialize;

use super::defaults::{Scale, few, often, one_server, percent, up_to, usual_duration};
use super::limits::{MAX_DURATION, check_time};
use super::mix::{Extent, Mix, pick_name};
use super::{Durations, Kind};
use crate::document::Misfit;
use crate::quantity::{Choices, Ppm, Within, single};
use crate::{Fault, Nanos, NodeId, Stream, WorldTime};

/// How a partition divides the servers.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[cfg_attr(feature = "file-schemas", derive(schemars::JsonSchema))]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum PartitionShape {
    /// One node is cut off from all others.
    One,
    /// Fewer than half of the nodes are cut off from the rest.
    Minority,
    /// Each node lands on one of two sides at random.
    Halves,
    /// Every node is cut off from every other.
    All,
    /// Two nodes cannot reach each other, but both reach the rest.
    Pair,
    /// There are two sides, and one node that reaches both.
    Bridge,
    /// Each node reaches only its two neighbours.
    Ring,
}

/// `[faults.partition]`
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[cfg_attr(feature = "file-schemas", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct PartitionSpec {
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
    /// How the nodes are divided.
    ///
    /// Default: `["one", "one", "minority", "minority", "halves", "halves", "all", "pair",
    /// "bridge", "ring"]`.
    #[serde(default = "all_partitions")]
    pub shapes: Choices<PartitionShape>,
    /// The share of partitions that divide the clients too. In the others, clients reach both
    /// sides, and so can observe a stale node.
    ///
    /// Default: `"30%"`.
    #[serde(default = "often", deserialize_with = "single")]
    pub with_clients: Ppm,
}

fn all_partitions() -> Choices<PartitionShape> {
    use PartitionShape::{All, Bridge, Halves, Minority, One, Pair, Ring};
    Choices::new(vec![One, One, Minority, Minority, Halves, Halves, All, Pair, Bridge, Ring])
}

pub(super) struct Partition;

impl Kind for Partition {
    type Table = PartitionSpec;
    const MAY_WAIT: bool = true;

    fn usual(scale: Scale) -> Option<PartitionSpec> {
        Some(PartitionSpec {
            count: scale.count(8),
            lasts: scale.lasts(50, 1_200),
            shapes: all_partitions(),
            with_clients: percent(30),
        })
    }

    fn durations(table: &mut PartitionSpec) -> Durations<'_> {
        vec![("lasts", &mut table.lasts)]
    }

    fn draw(table: &PartitionSpec, at: WorldTime, stream: &mut Stream, mix: &mut Mix<'_>) {
        if mix.members.len() < 2 {
            return;
        }
        let lasts = table.lasts.draw(stream);
        let shape = *table.shapes.draw(stream);
        let with_clients = stream.chance(table.with_clients.0);
        let shuffled = mix.shuffled(stream);
        let two_groups = |first: usize, second_from: usize| {
            vec![shuffled[..first].to_vec(), shuffled[second_from..].to_vec()]
        };
        let mut groups = match shape {
            PartitionShape::One => two_groups(1, 1),
            PartitionShape::Minority => {
                let max = ((shuffled.len() - 1) / 2).max(1) as u64;
                let size = 1 + stream.below(max) as usize;
                two_groups(size, size)
            }
            PartitionShape::Halves => {
                let size = 1 + stream.below(shuffled.len() as u64 - 1) as usize;
                two_groups(size, size)
            }
            PartitionShape::All => shuffled.iter().map(|member| vec![*member]).collect(),
            PartitionShape::Pair => vec![vec![shuffled[0]], vec![shuffled[1]]],
            PartitionShape::Bridge => {
                // The member between the two groups is in neither group, so it reaches everybody.
                let middle = shuffled.len() / 2;
                two_groups(middle, (middle + 1).min(shuffled.len() - 1))
            }
            PartitionShape::Ring => return ring(at, lasts, &shuffled, mix),
        };
        for client in mix.clients.clone() {
            let side = stream.below(groups.len() as u64) as usize;
            if with_clients {
                groups[side].push(client);
            }
        }
        // Nodes outside the cluster at that time stand on one side as well, unless some of the members
        // reach everybody.
        let divides_all = !matches!(shape, PartitionShape::Pair | PartitionShape::Bridge);
        for stray in mix.nodes.iter().filter(|node| divides_all && !mix.members.contains(node)) {
            let side = stream.below(groups.len() as u64) as usize;
            groups[side].push(*stray);
        }
        groups.iter_mut().for_each(|group| group.sort_unstable());
        mix.push(at, Fault::Partition { groups, lasts });
    }
}

/// Each member is cut off from all others but its two neighbours.
fn ring(at: WorldTime, lasts: Nanos, members: &[NodeId], mix: &mut Mix<'_>) {
    let number = members.len();
    for (index, member) in members.iter().enumerate() {
        let far = (2..number.saturating_sub(1)).map(|step| members[(index + step) % number]);
        let to: Vec<NodeId> = far.collect();
        if !to.is_empty() {
            mix.push(at, Fault::OneWay { from: vec![*member], to, lasts });
        }
    }
}

/// In which direction messages are lost.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[cfg_attr(feature = "file-schemas", derive(schemars::JsonSchema))]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum OneWayShape {
    /// One node can receive, but not send.
    Mute,
    /// One node can send, but not receive.
    Deaf,
    /// The messages from one node to one other are lost.
    Pair,
    /// The messages from one side of the cluster to the other are lost.
    Halves,
}

/// `[faults.one_way]`
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[cfg_attr(feature = "file-schemas", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct OneWaySpec {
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
    /// Which messages are lost.
    ///
    /// Default: `["mute", "deaf", "pair", "halves"]`.
    #[serde(default = "all_directions")]
    pub shapes: Choices<OneWayShape>,
}

fn all_directions() -> Choices<OneWayShape> {
    use OneWayShape::{Deaf, Halves, Mute, Pair};
    Choices::new(vec![Mute, Deaf, Pair, Halves])
}

pub(super) struct OneWay;

impl Kind for OneWay {
    type Table = OneWaySpec;
    const MAY_WAIT: bool = true;

    fn usual(scale: Scale) -> Option<OneWaySpec> {
        Some(OneWaySpec {
            count: scale.count(5),
            lasts: scale.lasts(50, 650),
            shapes: all_directions(),
        })
    }

    fn durations(table: &mut OneWaySpec) -> Durations<'_> {
        vec![("lasts", &mut table.lasts)]
    }

    fn draw(table: &OneWaySpec, at: WorldTime, stream: &mut Stream, mix: &mut Mix<'_>) {
        if mix.members.len() < 2 {
            return;
        }
        let lasts = table.lasts.draw(stream);
        let shape = *table.shapes.draw(stream);
        let shuffled = mix.shuffled(stream);
        let (one, others) = shuffled.split_at(1);
        let (from, to) = match shape {
            OneWayShape::Mute => (one, others),
            OneWayShape::Deaf => (others, one),
            OneWayShape::Pair => (one, &others[..1]),
            OneWayShape::Halves => {
                shuffled.split_at(1 + stream.below(shuffled.len() as u64 - 1) as usize)
            }
        };
        mix.push(at, Fault::OneWay { from: from.to_vec(), to: to.to_vec(), lasts });
    }
}

/// `[faults.slow_link]`
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[cfg_attr(feature = "file-schemas", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct SlowLinkSpec {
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
    /// The latency that is added to each message on the link.
    ///
    /// Default: `"10ms..1s"`.
    #[serde(default = "usual_latency")]
    pub extra: Within<Nanos>,
    /// The share of slow links that are between a client and a node. Use it to make requests arrive
    /// after their client has given up.
    ///
    /// Default: `"0%"`.
    #[serde(default, deserialize_with = "single")]
    pub with_clients: Ppm,
}

fn usual_latency() -> Within<Nanos> {
    Within::new(Nanos::from_millis(10), Nanos::from_secs(1))
}

pub(super) struct SlowLink;

impl Kind for SlowLink {
    type Table = SlowLinkSpec;
    const MAY_WAIT: bool = false;

    fn usual(scale: Scale) -> Option<SlowLinkSpec> {
        Some(SlowLinkSpec {
            count: scale.count(5),
            lasts: scale.lasts(100, 1_200),
            extra: scale.lasts(1, 200),
            with_clients: percent(30),
        })
    }

    fn durations(table: &mut SlowLinkSpec) -> Durations<'_> {
        vec![("lasts", &mut table.lasts)]
    }

    fn check(table: &SlowLinkSpec) -> Result<(), Misfit> {
        check_time("faults.slow_link.extra", table.extra, MAX_DURATION)
    }

    fn draw(table: &SlowLinkSpec, at: WorldTime, stream: &mut Stream, mix: &mut Mix<'_>) {
        if mix.members.len() < 2 {
            return;
        }
        let (mut from, mut to) = mix.two_members(stream);
        let (extra, lasts) = (table.extra.draw(stream), table.lasts.draw(stream));
        // Without such links nothing more is drawn, so that the seeds of other scenarios keep their
        // schedules.
        if table.with_clients.0 > 0
            && stream.chance(table.with_clients.0)
            && !mix.clients.is_empty()
        {
            // A client's request comes late, or the answer to it.
            let end = if stream.chance(500_000) { &mut from } else { &mut to };
            *end = *stream.pick(&mix.clients);
        }
        mix.push(at, Fault::SlowLink { from, to, extra, lasts });
    }
}

/// `[faults.noise]`
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[cfg_attr(feature = "file-schemas", derive(schemars::JsonSchema), schemars(!from))]
#[serde(deny_unknown_fields, from = "NoiseTable")]
#[non_exhaustive]
pub struct NoiseSpec {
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
    /// The share of messages that are lost, on top of `network.loss`.
    ///
    /// Default: none if the noise has another effect, and otherwise 5 to 20 %.
    #[serde(default = "never")]
    pub loss: Within<Ppm>,
    /// The share of messages that arrive twice, on top of `network.duplicate`.
    ///
    /// Default: `"0%"`.
    #[serde(default = "never")]
    pub duplicate: Within<Ppm>,
    /// The share of messages that are delayed, on top of `network.reorder`.
    ///
    /// Default: `"0%"`.
    #[serde(default = "never")]
    pub reorder: Within<Ppm>,
    /// The share of messages that arrive again much later, on top of `network.replay`.
    ///
    /// Default: `"0%"`.
    #[serde(default = "never")]
    pub replay: Within<Ppm>,
    /// The latency that is added to every message.
    ///
    /// Default: `"0s"`.
    #[serde(default = "no_time")]
    pub delay: Within<Nanos>,
}

/// A [`NoiseSpec`] as it is written, since the default of `loss` depends on the other fields.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct NoiseTable {
    count: Option<Within<u32>>,
    lasts: Option<Within<Nanos>>,
    loss: Option<Within<Ppm>>,
    duplicate: Option<Within<Ppm>>,
    reorder: Option<Within<Ppm>>,
    replay: Option<Within<Ppm>>,
    delay: Option<Within<Nanos>>,
}

impl From<NoiseTable> for NoiseSpec {
    fn from(table: NoiseTable) -> NoiseSpec {
        /// Enough to cause retries in each run, and at most what the default mixture has.
        const USUAL_LOSS: Within<Ppm> = Within::new(Ppm(50_000), Ppm(200_000));

        let duplicate = table.duplicate.unwrap_or_else(never);
        let reorder = table.reorder.unwrap_or_else(never);
        let replay = table.replay.unwrap_or_else(never);
        let delay = table.delay.unwrap_or_else(no_time);
        let has_effect = [duplicate, reorder, replay] != [never(); 3] || delay != no_time();
        NoiseSpec {
            count: table.count.unwrap_or_else(few),
            lasts: table.lasts.unwrap_or_else(usual_duration),
            loss: table.loss.unwrap_or(if has_effect { never() } else { USUAL_LOSS }),
            duplicate,
            reorder,
            replay,
            delay,
        }
    }
}

fn never() -> Within<Ppm> {
    Within::exactly(Ppm(0))
}

fn no_time() -> Within<Nanos> {
    Within::exactly(Nanos::ZERO)
}

pub(super) struct Noise;

impl Kind for Noise {
    type Table = NoiseSpec;
    const MAY_WAIT: bool = false;

    fn usual(scale: Scale) -> Option<NoiseSpec> {
        Some(NoiseSpec {
            count: scale.count(3),
            lasts: scale.lasts(100, 1_000),
            loss: up_to(percent(20)),
            duplicate: up_to(percent(20)),
            reorder: up_to(percent(30)),
            replay: up_to(percent(2)),
            delay: scale.lasts(0, 50),
        })
    }

    fn durations(table: &mut NoiseSpec) -> Durations<'_> {
        vec![("lasts", &mut table.lasts)]
    }

    fn check(table: &NoiseSpec) -> Result<(), Misfit> {
        check_time("faults.noise.delay", table.delay, MAX_DURATION)
    }

    fn draw(table: &NoiseSpec, at: WorldTime, stream: &mut Stream, mix: &mut Mix<'_>) {
        let lasts = table.lasts.draw(stream);
        let noise = crate::Noise {
            loss_ppm: table.loss.draw(stream).0,
            duplicate_ppm: table.duplicate.draw(stream).0,
            reorder_ppm: table.reorder.draw(stream).0,
            replay_ppm: table.replay.draw(stream).0,
            delay: table.delay.draw(stream),
        };
        mix.push(at, Fault::Noise { noise, lasts });
    }
}

/// `[faults.intercept]`
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[cfg_attr(feature = "file-schemas", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct InterceptSpec {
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
    /// The kinds of messages to choose from.
    ///
    /// Default: all kinds.
    pub messages: Option<Choices<String>>,
    /// How many nodes miss these messages.
    ///
    /// Default: `"one"`.
    #[serde(default = "one_server")]
    pub victims: Choices<Extent>,
    /// The share of these faults that delay the messages instead of dropping them.
    ///
    /// Default: `"30%"`.
    #[serde(default = "often", deserialize_with = "single")]
    pub holds: Ppm,
}

pub(super) struct Intercept;

impl Kind for Intercept {
    type Table = InterceptSpec;
    const MAY_WAIT: bool = true;

    fn durations(table: &mut InterceptSpec) -> Durations<'_> {
        vec![("lasts", &mut table.lasts)]
    }

    fn draw(table: &InterceptSpec, at: WorldTime, stream: &mut Stream, mix: &mut Mix<'_>) {
        let Some(messages) = pick_name(table.messages.as_ref(), mix.messages, stream) else {
            return;
        };
        let (holds, lasts) = (stream.chance(table.holds.0), table.lasts.draw(stream));
        let to = match mix.replies.contains(&messages) && !mix.clients.is_empty() {
            true => vec![*stream.pick(&mix.clients)],
            false => mix.victims(*table.victims.draw(stream), stream),
        };
        mix.push(at, Fault::Intercept { messages, to, holds, lasts });
    }
}
