//! Draws the faults of a fuzzed run from the [default swarm](Nemesis::swarm).

use crate::nemesis::{FaultKind, Nemesis};
use crate::{Nanos, ScheduledFault, Seed, WorldTime};

/// Unless the user names the system's unit of time, a run lasts for this many.
const UNITS_PER_RUN: u64 = 30;

/// Which faults strike the servers of a fuzzed system.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct FaultMix {
    /// The system's [unit of time](Nemesis::swarm); `None` for a thirtieth of a run.
    pub unit: Option<Nanos>,
    /// Whether the servers have no disks.
    pub diskless: bool,
    /// Whether operations of disks may fail, and disks may be full.
    pub failing_disks: bool,
    /// Whether messages are single packets, which noise may lose, repeat and reorder.
    pub packets: bool,
    /// Factors for the numbers of some kinds of faults; 0 leaves a kind out.
    pub weights: Vec<(FaultKind, u32)>,
    /// The [moments](crate::Io::moment) for which some of the faults wait.
    pub moments: Vec<String>,
}

impl FaultMix {
    /// The time by which the faults of a run are over: two thirds of it.
    #[must_use]
    pub fn end(lasts: Nanos) -> WorldTime {
        WorldTime::from_nanos(lasts.as_nanos() / 3 * 2)
    }

    pub(crate) fn unit_of(&self, lasts: Nanos) -> Nanos {
        self.unit.unwrap_or(Nanos::from_nanos(lasts.as_nanos() / UNITS_PER_RUN))
    }

    /// Draws the faults of a seed. Clients belong to no side of a partition, so that they reach
    /// all.
    #[must_use]
    pub fn draw(&self, seed: u64, servers: u32, lasts: Nanos) -> Vec<ScheduledFault> {
        let end = FaultMix::end(lasts);
        let mut nemesis = Nemesis::swarm(self.unit_of(lasts), end.since(WorldTime::ZERO));
        if !self.packets {
            nemesis = nemesis.over_connections();
        }
        nemesis.moments.clone_from(&self.moments);
        let kinds = &mut nemesis.faults;
        if self.diskless {
            kinds.leave_out(FaultKind::PowerLoss);
            kinds.leave_out(FaultKind::SlowDisk);
        }
        if self.diskless || !self.failing_disks {
            FaultKind::DISK_FAILURES.iter().for_each(|kind| kinds.leave_out(*kind));
        }
        self.weights.iter().for_each(|(kind, weight)| kinds.weigh(*kind, *weight));
        let mut faults = nemesis.draw(Seed(seed), servers, 0).faults;
        for ScheduledFault { at, fault, .. } in &mut faults {
            if let Some(lasts) = fault.duration_mut() {
                *lasts = end.since(*at).min(*lasts);
            }
        }
        faults
    }
}

/// Draws the faults of a seed from the usual mixture. All are over when two thirds of the run have
/// passed.
#[must_use]
pub fn draw(seed: u64, servers: u32, has_disks: bool, lasts: Nanos) -> Vec<ScheduledFault> {
    FaultMix { diskless: !has_disks, ..FaultMix::default() }.draw(seed, servers, lasts)
}
