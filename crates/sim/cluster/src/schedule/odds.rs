//! Draws a schedule's limit of steps, delays, tunings and aftermath.
//!
//! The generator takes the [`Odds`] from a scenario, and the [reader](super::formats) of an old file
//! from its format. So a change of a draw here also changes old files, which a test notices.

use quorate_engine::quantity::{Choices, Ppm, Within};
use quorate_engine::{Nanos, NodeId, NoiseSeed, Stream};
use quorate_member::Config;
use serde::Deserialize;

use super::{
    Aftermath, Delays, DiskDelays, DiskPart, HungDisk, LimitsPlan, Outsider, Schedule, StepsPlan,
    Tuning,
};
use crate::component_drills::component_names;

const HALF: u32 = 500_000;
const BACKGROUND_DELAY: Within<Nanos> = Within::new(Nanos::from_millis(5), Nanos::from_millis(160));

/// A few messages pass during such a delay.
const SLOW_WRITES: Delays = Delays { share: 500_000, longest: Nanos::from_millis(40) };
/// Elections, snapshots and restarts pass during this one.
const STORE_HANGS: Delays = Delays { share: 50_000, longest: Nanos::from_secs(3) };
/// The log has far more batches, and clients get nothing done while a quorum's are delayed.
const LOG_HANGS: Delays = Delays { share: 10_000, longest: Nanos::from_millis(400) };
const SLOW_READS: Delays = Delays { share: 800_000, longest: Nanos::from_millis(20) };
/// Most reads are the scrubbers', so a range seldom meets one that hangs unless many do.
const READS_HANG: Delays = Delays { share: 100_000, longest: Nanos::from_secs(2) };

/// How a part of a disk behaves during the faults.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[cfg_attr(feature = "file-schemas", derive(schemars::JsonSchema))]
#[serde(rename_all = "kebab-case")]
pub enum Pace {
    /// It has no delay.
    Prompt,
    /// Half of its batches or more are delayed, while a few messages pass.
    Slow,
    /// A few of its batches are delayed, while elections and restarts pass.
    Hangs,
}

/// The shares and choices of the draws. The reference of scenarios describes each.
#[derive(Clone, Debug)]
#[expect(missing_docs, reason = "the fields of a scenario have the comments")]
pub struct Odds {
    pub limited_steps: Ppm,
    pub step_limit: Choices<u32>,
    pub unit_ns: Choices<u16>,
    pub step_pause: Within<Nanos>,
    pub delayed_disks: Ppm,
    pub log: Choices<Pace>,
    pub store: Choices<Pace>,
    pub reads: Choices<Pace>,
    pub page_cache: Choices<Within<Ppm>>,
    pub tuned: Ppm,
    pub uncached_stores: Ppm,
    pub delayed_work: Ppm,
    pub hung_disk: Ppm,
    pub hung_leader: Ppm,
    pub hung_part: Choices<DiskPart>,
    pub half_connected: Ppm,
    pub unlimited_damage: Ppm,
    pub removed_members_stop: Ppm,
}

impl Odds {
    /// Draws into a schedule that has its cluster, its phases, its faults and its aim.
    pub fn draw(&self, seed: NoiseSeed, schedule: &mut Schedule) {
        let draws = Draws { odds: self, seed };
        schedule.steps = draws.steps();
        schedule.disk_delays = draws.disk_delays();
        schedule.tunings = draws.tunings(schedule);
        schedule.aftermath = Aftermath {
            unlimited_damage: draws
                .stream("unlimited-damage", 0, 0)
                .chance(self.unlimited_damage.0),
            removed_members_stop: (draws.stream("removed-members-stop", 0, 0))
                .chance(self.removed_members_stop.0),
            aim: schedule.aftermath.aim.take(),
            rollback: schedule.aftermath.rollback,
            hung_disk: draws.hung_disk(schedule.cluster.members),
            outsiders: draws.outsiders(schedule),
        };
    }
}

impl Schedule {
    /// Chooses the component of the drills. They take turns from seed to seed, so that a short
    /// campaign has them all. `first` is the turn of seed 0.
    #[doc(hidden)]
    pub fn take_turn_of_components(&mut self, first: u64) {
        self.take_turn_among(component_names().count(), first);
    }

    /// The same among the first `count` components.
    pub(super) fn take_turn_among(&mut self, count: usize, first: u64) {
        let turn = first.wrapping_add(self.seed.0) % count as u64;
        let component = component_names().nth(turn as usize).filter(|_| self.phases.drills > 0);
        self.component = component.map(str::to_owned);
    }
}

struct Draws<'a> {
    odds: &'a Odds,
    seed: NoiseSeed,
}

impl Draws<'_> {
    fn stream(&self, purpose: &str, first: u64, second: u64) -> Stream {
        Stream::new(self.seed, &format!("generate/{purpose}"), first, second)
    }

    fn steps(&self) -> Option<StepsPlan> {
        let (odds, stream) = (self.odds, &mut self.stream("steps", 0, 0));
        stream.chance(odds.limited_steps.0).then(|| StepsPlan {
            limit: *odds.step_limit.draw(stream),
            unit_ns: *odds.unit_ns.draw(stream),
            pause: stream.between(odds.step_pause.least, odds.step_pause.most),
        })
    }

    fn disk_delays(&self) -> DiskDelays {
        let (odds, stream) = (self.odds, &mut self.stream("disk-delays", 0, 0));
        let is_prompt = stream.chance(Ppm::ALL.0 - odds.delayed_disks.0);
        let mut draw = |paces: &Choices<Pace>, slow, hangs| match paces.draw(stream) {
            Pace::Slow if !is_prompt => slow,
            Pace::Hangs if !is_prompt => hangs,
            _ => Delays::default(),
        };
        DiskDelays {
            log: draw(&odds.log, SLOW_WRITES, LOG_HANGS),
            store: draw(&odds.store, SLOW_WRITES, STORE_HANGS),
            reads: draw(&odds.reads, SLOW_READS, READS_HANG),
            cached_share: odds.page_cache.draw(stream).draw(stream).0,
        }
    }

    fn tunings(&self, schedule: &Schedule) -> Vec<Tuning> {
        let is_tuned = self.stream("tuning", 0, 0).chance(self.odds.tuned.0);
        let damages_disks = schedule.damages_disks();
        let of_node = |node: u64| {
            let mut tuning = Tuning::default();
            if is_tuned {
                tuning = draw_sizes(schedule, &mut self.stream("tuning", 1, node));
                let stream = &mut self.stream("tuning", 2, node);
                let is_late = stream.chance(self.odds.delayed_work.0);
                tuning.background_delay = is_late.then(|| BACKGROUND_DELAY.draw_magnitude(stream));
            }
            // A run's few keys would always be in memory, where rot cannot reach them.
            if damages_disks && self.stream("tuning", 3, node).chance(self.odds.uncached_stores.0) {
                (tuning.cache_bytes, tuning.flush_bytes) = (Some(0), Some(64));
            }
            tuning
        };
        let tunings = Vec::from_iter((0..schedule.cluster.member_nodes().into()).map(of_node));
        if tunings.iter().all(super::is_default) { Vec::new() } else { tunings }
    }

    fn hung_disk(&self, members: u32) -> Option<HungDisk> {
        let (odds, stream) = (self.odds, &mut self.stream("hung-disk", 0, 0));
        stream.chance(odds.hung_disk.0).then(|| HungDisk {
            prefers_leader: stream.chance(odds.hung_leader.0),
            node: NodeId((stream.next_u64() % u64::from(members)) as u32),
            part: *odds.hung_part.draw(stream),
        })
    }

    /// Any member may become absent, in place of those that the phases name.
    fn outsiders(&self, schedule: &Schedule) -> Vec<Outsider> {
        if schedule.phases.absent.is_empty() {
            return Vec::new();
        }
        let nodes = schedule.cluster.member_nodes();
        let all = (0..nodes).map(NodeId).map(|node| Outsider { node, cut: self.cut(node, nodes) });
        all.filter(|outsider| !outsider.cut.is_empty()).collect()
    }

    fn cut(&self, node: NodeId, nodes: u32) -> Vec<(NodeId, NodeId)> {
        let mut stream = self.stream("outsider", node.0.into(), 0);
        if !stream.chance(self.odds.half_connected.0) {
            return Vec::new();
        }
        let shape = stream.below(4);
        let mut links = Vec::new();
        for peer in (0..nodes).map(NodeId).filter(|peer| *peer != node) {
            let is_chosen = stream.chance(HALF);
            let (is_mute, is_deaf) = match shape {
                // It hears nobody, and stands for election again and again.
                0 => (false, true),
                // Nobody hears it, and it takes the leader's entries without acknowledging them.
                1 => (true, false),
                2 => (is_chosen, is_chosen),
                _ => (is_chosen, stream.chance(HALF)),
            };
            links.extend(is_mute.then_some((node, peer)));
            links.extend(is_deaf.then_some((peer, node)));
        }
        links
    }
}

/// Draws half of the sizes, each over orders of magnitude, so that any buffer may fill first.
fn draw_sizes(schedule: &Schedule, stream: &mut Stream) -> Tuning {
    let mut usual = Config::new(quorate_raft::NodeId(1), 0, None, 0);
    schedule.cluster.set_usual_sizes(&mut usual);
    let Config { store, watches, .. } = &usual;
    let mut draw = |(min, max): (u32, u32)| {
        let drawn = Within::new(min, max.max(min)).draw_magnitude(stream);
        stream.chance(HALF).then_some(drawn)
    };
    // Some sizes set the pace of work that has to end within the run, so they shrink only a little.
    let near = |usual: u32, min: u32| (min.max(usual / 4), usual * 8);
    // Only a schedule with limits of its own lets members refuse requests as too many.
    let has_limits = schedule.cluster.limits != LimitsPlan::default();
    Tuning {
        flush_bytes: draw((store.flush_bytes / 4, store.segment_bytes * 2)),
        cache_bytes: draw((512, 32 << 10)),
        watch_response_bytes: draw((64, 4 << 10)),
        watches_let_in_at_once: draw((2, 8)),
        changes_a_step: draw(near(store.changes_a_step as u32, 16)),
        watch_read_bytes: draw(near(watches.read_bytes as u32, 256)),
        watch_gathered_events: draw(near(watches.gathered_events as u32, 1)),
        chunk_bytes: draw(near(usual.chunk_bytes, 256)),
        snapshot_bytes: draw((2, 8)).map(|part| usual.snapshot_bytes / u64::from(part)),
        max_waiting_requests: draw((4, 12)).filter(|_| has_limits),
        max_unwritten_bytes: draw((256, 4 << 10)).filter(|_| has_limits),
        background_delay: None,
    }
}
