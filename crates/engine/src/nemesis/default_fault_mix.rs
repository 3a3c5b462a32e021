//! The default swarm: the mixture of quorate's scenario `swarm`, with failing disks, scaled to any
//! system's unit of time.

use super::Nemesis;
use super::kinds::FaultsSpec;
use super::kinds::defaults::{Scale, percent, up_to};
use super::world_settings::{
    ClocksSpec, DiskSpec, NetworkSpec, SwarmSpec, TriggersSpec, WorldsSpec,
};
use super::world_settings::{ms, us};
use crate::Nanos;
use crate::quantity::{Ppm, Within};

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
            faults: FaultsSpec::usual(scale),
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
