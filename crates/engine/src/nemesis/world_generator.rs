//! Draws one seed's world: its length, the density of its faults, and the speed of its network and
//! disks.
//!
//! Long, even runs dilute coincidences: for example, a leader is cut off while it sends a snapshot
//! and its disk is slow. So with `[worlds]` a share of the runs draws durations, densities and
//! speeds anew, each over orders of magnitude. The tables stay the upper bounds for the number of
//! faults and for their duration.

use super::correlated_faults::FaultPattern;
use super::kinds::clocks::{drift, signed};
use super::{FaultsSpec, Nemesis};
use crate::quantity::{Ppm, Within};
use crate::{DiskConfig, Nanos, NetworkConfig, NodeConfig, NodeId, NoiseSeed, Seed, Stream};

/// No fault is made shorter than this.
const MIN_FAULT_DURATION: Nanos = Nanos::from_millis(1);
/// The share of the runs whose faults come in series, and the most series in a run.
const SERIAL_PPM: u32 = 400_000;
const MAX_SERIES: u64 = 3;

/// A nemesis with the settings of one seed. It draws the parts of [`Nemesis::draw`] one by one, for
/// a subject whose servers join and leave, or whose own settings depend on the world's.
#[derive(Clone, Debug)]
pub struct SeededNemesis {
    pub(super) nemesis: Nemesis,
    pub(super) pattern: FaultPattern,
    seed: NoiseSeed,
}

impl SeededNemesis {
    /// Draws the settings of a run. For a random world (`[worlds]`) it calls `resize` with the
    /// share of the fault time that the run keeps. `resize` draws the subject's own sizes from the
    /// stream, and returns the number of servers.
    pub fn new(
        nemesis: Nemesis,
        seed: Seed,
        resize: impl FnOnce(Ppm, &mut Stream) -> u32,
    ) -> SeededNemesis {
        let pattern = FaultPattern::default();
        let mut seeded = SeededNemesis { nemesis, pattern, seed: NoiseSeed(seed.0) };
        let Some(worlds) = seeded.nemesis.worlds.clone() else { return seeded };
        let mut serial = seeded.stream("serial", 0, 0);
        if serial.chance(SERIAL_PPM) {
            seeded.pattern.series = 1 + serial.below(MAX_SERIES);
        }
        let stream = &mut seeded.stream("world", 0, 0);
        if !stream.chance(worlds.share.0) {
            return seeded;
        }
        let Nemesis { fault_time, faults, network, disk, .. } = &mut seeded.nemesis;
        let whole = *fault_time;
        *fault_time = Within::new(worlds.shortest.min(whole), whole).draw_magnitude(stream);
        let part = u128::from(fault_time.as_nanos()) * 1_000_000;
        let part = Ppm((part / u128::from(whole.as_nanos().max(1))) as u32);
        let mut factor = |times: u32| {
            let least = Ppm(part.0.saturating_mul(times)).min(Ppm::ALL);
            Within::new(least, Ppm::ALL).draw_magnitude(stream)
        };
        // The faults are at least four times as dense as in the whole time, except in the longest
        // runs.
        let (density, lasting) = (factor(4), factor(1));
        thin_out(faults, density, lasting);
        let servers = resize(part, stream);
        let base = worlds.latency.draw_magnitude(stream);
        let jitter = Within::new(Nanos::from_micros(1), base).draw_magnitude(stream);
        (network.base, network.jitter) = (Within::exactly(base), Within::exactly(jitter));
        let sync = worlds.sync.draw_magnitude(stream);
        (disk.sync, disk.jitter) = (Within::exactly(sync), Within::new(Nanos::ZERO, sync));
        seeded.pattern.draw_storms(*fault_time, servers, stream);
        seeded
    }

    /// The tables as they are in this run.
    pub fn settings(&self) -> &Nemesis {
        &self.nemesis
    }

    /// The number of series of faults, each of which strikes one server over and over.
    pub fn series(&self) -> u64 {
        self.pattern.series
    }

    /// Draws the seed of the draws within the run.
    pub fn noise_seed(&self) -> Seed {
        Seed(self.stream("noise-seed", 0, 0).next_u64())
    }

    /// Draws the network.
    pub fn network(&self) -> NetworkConfig {
        let network = &self.nemesis.network;
        // In a swarm each kind of network trouble is there or not, like the faults.
        let fault_rate = |name: &str, within: Within<Ppm>| {
            let mut stream = self.stream(name, 0, 0);
            let rate = within.draw(&mut stream).0;
            if self.is_present(&mut stream) { rate } else { 0 }
        };
        NetworkConfig {
            base: self.time("network-base", network.base),
            jitter: self.time("network-jitter", network.jitter),
            tail_ppm: network.tails.draw(&mut self.stream("network-tails", 0, 0)).0,
            tail: self.time("network-tail", network.tail),
            loss_ppm: fault_rate("network-loss", network.loss),
            duplicate_ppm: fault_rate("network-duplicate", network.duplicate),
            reorder_ppm: fault_rate("network-reorder", network.reorder),
            reorder: self.time("network-reorder-by", network.reorder_by),
            replay_ppm: fault_rate("network-replay", network.replay),
            replay: self.time("network-replay-after", network.replay_after),
            connections: self.nemesis.connections,
        }
    }

    /// Draws the speed of the disks.
    pub fn disk(&self) -> DiskConfig {
        let disk = &self.nemesis.disk;
        DiskConfig {
            write: self.time("disk-write", disk.write),
            sync: self.time("disk-sync", disk.sync),
            jitter: self.time("disk-jitter", disk.jitter),
            tail_ppm: disk.tails.draw(&mut self.stream("disk-tails", 0, 0)).0,
            tail: self.time("disk-tail", disk.tail),
        }
    }

    /// Draws the machine of a server: it has a disk, and a clock that is off and drifts.
    pub fn machine(&self, server: NodeId) -> NodeConfig {
        let (clocks, stream) =
            (&self.nemesis.clocks, &mut self.stream("clock", server.0.into(), 0));
        let clock_offset = signed(clocks.offset.draw(stream), stream);
        let clock_drift = drift(clocks.drift.draw(stream), stream);
        NodeConfig { clock_offset, clock_drift, has_disk: true }
    }

    /// The stream of a purpose, for up to two entities.
    pub(super) fn stream(&self, purpose: &str, first: u64, second: u64) -> Stream {
        // The prefix keeps these streams apart from those of a world.
        Stream::new(self.seed, &format!("generate/{purpose}"), first, second)
    }

    /// Whether this run uses a table. A swarm decides that at random.
    pub(super) fn is_present(&self, stream: &mut Stream) -> bool {
        self.nemesis.swarm.as_ref().is_none_or(|swarm| stream.chance(swarm.kinds.0))
    }

    fn time(&self, purpose: &str, within: Within<Nanos>) -> Nanos {
        within.draw(&mut self.stream(purpose, 0, 0))
    }
}

/// Makes the faults fewer, and each of them shorter.
fn thin_out(faults: &mut FaultsSpec, density: Ppm, lasting: Ppm) {
    for (_, count) in faults.counts_mut() {
        let fewer = |count: u32| density.of(count.into()) as u32;
        let most = fewer(count.most).max(count.most.min(1));
        *count = Within::new(fewer(count.least).min(most), most);
    }
    for (_, _, lasts) in faults.durations_mut() {
        let shorter = lasts.scaled(lasting);
        let at_least = |time: Nanos, before: Nanos| time.max(before.min(MIN_FAULT_DURATION));
        *lasts =
            Within::new(at_least(shorter.least, lasts.least), at_least(shorter.most, lasts.most));
    }
}
