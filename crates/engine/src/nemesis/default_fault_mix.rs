//! The default swarm: the mixture of quorate's scenario `swarm`, with failing disks, scaled to any
//! system's unit of time.

use super::Nemesis;
use super::fault_settings::{
    ClockDriftSpec, ClockJumpSpec, DiskErrorSpec, DiskFullSpec, DownSpec, Extent, FaultsSpec,
    NoiseSpec, OneWaySpec, PartitionSpec, PauseSpec, SlowDiskSpec, SlowLinkSpec, all_directions,
    all_partitions, one_server,
};
use super::world_settings::{
    ClocksSpec, DiskSpec, NetworkSpec, SwarmSpec, TriggersSpec, WorldsSpec,
};
use super::world_settings::{ms, us};
use crate::Nanos;
use crate::quantity::{Choices, Ppm, Within};

/// The numbers of faults below are those for a fault time of this many units.
const USUAL_UNITS: u64 = 30;
/// The limit on faults of one kind, however long the fault time is.
const MAX_COUNT: u64 = 200;

impl Nemesis {
    /// A swarm for a system whose `unit` of time is its election timeout, or whatever it waits for
    /// before it gives a server up. Faults last from a small part of a unit to a dozen units, so a
    /// `fault_time` of 20 to 50 units suits it. A longer one gets more faults.
    ///
    /// Each run has about half of these kinds: crashes, losses of power, pauses, partitions of
    /// every shape, one-way and slow links, noise, jumping and drifting clocks, slow, failing and
    /// full disks. Some faults wait for one of [`moments`](Nemesis::moments), if the caller names
    /// any.
    #[must_use]
    pub fn swarm(unit: Nanos, fault_time: Nanos) -> Nemesis {
        let scale = Scale { unit, fault_time };
        // A slow world must not keep a sound system from answering within its time-outs.
        let speed = |min: Nanos, max: Nanos| {
            let max = max.min(scale.percent(5));
            Within::new(min.min(max), max)
        };
        Nemesis {
            faults: scale.faults(),
            swarm: Some(SwarmSpec::default()),
            worlds: Some(WorldsSpec {
                share: percent(50),
                shortest: scale.percent(300),
                latency: speed(us(20), ms(20)),
                sync: speed(us(10), ms(10)),
            }),
            triggers: Some(TriggersSpec {
                share: percent(30),
                last_death: Ppm(0),
                moments: None,
                times: Within::new(1, 4),
            }),
            network: NetworkSpec {
                base: speed(us(100), ms(1)),
                jitter: speed(us(200), ms(2)),
                tails: up_to(percent(1)),
                tail: scale.lasts(3, 40),
                loss: up_to(percent(1)),
                duplicate: up_to(percent(2)),
                reorder: up_to(percent(2)),
                reorder_by: scale.lasts(1, 15),
                replay: up_to(Ppm(1_000)),
                replay_after: scale.lasts(300, 2_000),
            },
            disk: DiskSpec {
                write: speed(us(5), us(50)),
                sync: speed(us(100), ms(2)),
                jitter: speed(us(100), ms(1)),
                tails: up_to(percent(1)),
                tail: scale.lasts(3, 20),
            },
            clocks: ClocksSpec { offset: scale.lasts(0, 2_500), drift: up_to(percent(1)) },
            ..Nemesis::calm(fault_time)
        }
    }
}

#[derive(Clone, Copy)]
struct Scale {
    unit: Nanos,
    fault_time: Nanos,
}

impl Scale {
    /// This percentage of the unit, capped at the largest clock offset.
    fn percent(self, percent: u64) -> Nanos {
        let nanos = self.unit.as_nanos().saturating_mul(percent) / 100;
        Nanos::from_nanos(nanos).min(Nanos::from_secs(500))
    }

    /// A range in hundredths of the unit.
    fn lasts(self, min: u64, max: u64) -> Within<Nanos> {
        Within::new(self.percent(min), self.percent(max))
    }

    /// From one fault to as many as are `usual` in [`USUAL_UNITS`].
    fn count(self, usual: u64) -> Within<u32> {
        let units = self.fault_time.as_nanos() / self.unit.as_nanos().max(1);
        Within::new(1, usual.saturating_mul(units).div_ceil(USUAL_UNITS).clamp(1, MAX_COUNT) as u32)
    }

    fn faults(self) -> FaultsSpec {
        use Extent::{All, Majority, Minority, One};
        let down = |count, victims: &[Extent], times| DownSpec {
            count: self.count(count),
            down: self.lasts(5, 650),
            victims: Choices::new(victims.to_vec()),
            times: Within::new(1, times),
            up: self.lasts(5, 300),
            half_sent: percent(30),
        };
        FaultsSpec {
            crash: Some(down(6, &[One, One, One, One, One, Minority, Majority, All], 3)),
            power_loss: Some(down(4, &[One, One, Minority, Majority, All], 2)),
            pause: Some(PauseSpec {
                count: self.count(5),
                lasts: self.lasts(10, 650),
                victims: Choices::new(vec![One, One, One, Minority]),
            }),
            partition: Some(PartitionSpec {
                count: self.count(8),
                lasts: self.lasts(50, 1_200),
                shapes: all_partitions(),
                with_clients: percent(30),
            }),
            one_way: Some(OneWaySpec {
                count: self.count(5),
                lasts: self.lasts(50, 650),
                shapes: all_directions(),
            }),
            slow_link: Some(SlowLinkSpec {
                count: self.count(5),
                lasts: self.lasts(100, 1_200),
                extra: self.lasts(1, 200),
                with_clients: percent(30),
            }),
            noise: Some(NoiseSpec {
                count: self.count(3),
                lasts: self.lasts(100, 1_000),
                loss: up_to(percent(20)),
                duplicate: up_to(percent(20)),
                reorder: up_to(percent(30)),
                replay: up_to(percent(2)),
                delay: self.lasts(0, 50),
            }),
            clock_jump: Some(ClockJumpSpec { count: self.count(3), by: self.lasts(5, 5_000) }),
            clock_drift: Some(ClockDriftSpec {
                count: self.count(3),
                lasts: self.lasts(250, 2_000),
                drift: Within::new(Ppm(1_000), percent(20)),
            }),
            slow_disk: Some(SlowDiskSpec {
                count: self.count(4),
                lasts: self.lasts(100, 1_000),
                factor: Within::new(3, 200),
            }),
            write_error: Some(DiskErrorSpec { count: self.count(2) }),
            sync_error: Some(DiskErrorSpec { count: self.count(2) }),
            disk_full: Some(DiskFullSpec {
                count: self.count(2),
                lasts: self.lasts(10, 650),
                victims: one_server(),
            }),
            ..FaultsSpec::default()
        }
    }
}

fn percent(percent: u32) -> Ppm {
    Ppm(percent * 10_000)
}

fn up_to(max: Ppm) -> Within<Ppm> {
    Within::new(Ppm(0), max)
}
