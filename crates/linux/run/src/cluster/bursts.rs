//! Bursts: many faults of one kind in a run of the default mixture.
//!
//! A partition or a slow disk lasts, and so meets hundreds of operations. A crash or an error of the
//! disk meets one. The mixture has about one of each in a run, and a campaign of a large program
//! has only dozens of runs, so most of the code that handles them would never be tried.
//!
//! So half of the plans get a burst, with one fault for every one or two `time_unit`s. Bursts were
//! tuned with the bugs planted in the server.

use quorate_engine::nemesis::{Extent, FaultKind, FaultsSpec};
use quorate_engine::quantity::{Choices, Within};
use quorate_engine::{Nanos, ScheduledFault, Seed, Stream};

use super::description::Description;

/// The kinds of faults that meet only one operation.
const KINDS: [FaultKind; 4] =
    [FaultKind::Crash, FaultKind::PowerLoss, FaultKind::WriteError, FaultKind::SyncError];
/// The most faults of a burst, since each may cost a start of a node. The number was chosen by
/// judgement, and not measured.
const MAX_FAULTS: u64 = 50;

impl Description {
    /// Draws the burst of a run. Half of the runs have none, and keep the plain mixture.
    pub(super) fn draw_burst(
        &self,
        servers: u32,
        fault_time: Nanos,
        stream: &mut Stream,
    ) -> Vec<ScheduledFault> {
        if !self.has_default_faults() || stream.below(2) == 0 {
            return Vec::new();
        }
        let mut nemesis = self.nemesis();
        let chosen = *stream.pick(&KINDS);
        let others = nemesis.faults.kinds().into_iter().filter(|kind| *kind != chosen);
        others.for_each(|kind| nemesis.faults.leave_out(kind));
        let units = fault_time.as_nanos() / self.time_unit.as_nanos().max(1);
        // There is one fault for every one or two units, which leaves time for work between them.
        let max_count = units.min(MAX_FAULTS) as u32;
        let count = Within::new(max_count / 2, max_count);
        let FaultsSpec { crash, power_loss, write_error, sync_error, .. } = &mut nemesis.faults;
        for table in [write_error, sync_error].into_iter().flatten() {
            table.count = count;
        }
        for table in [crash, power_loss].into_iter().flatten() {
            // The nodes have to be up for most of the time, or the faults would meet no work.
            table.down = Within::new(Nanos::ZERO, Nanos::from_nanos(self.time_unit.as_nanos() / 4));
            table.victims = Choices::new(vec![Extent::One]);
            table.times = Within::exactly(1);
            table.count = count;
        }
        nemesis.fault_time = fault_time;
        nemesis.swarm = None;
        nemesis.worlds = None;
        nemesis.draw(Seed(stream.next_u64()), servers, 0).faults
    }
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use quorate_engine::Seed;

    use crate::Cluster;

    /// The largest number of faults of a kind in any of 100 runs.
    fn most(head: &str, kind: &str) -> usize {
        let text = format!("{head}\n[nodes]\ncommand = 'server'\n[clients]\nmodel = 'etcd'");
        let cluster = Cluster::from_text(Path::new("cluster.toml"), &text).unwrap();
        let faults = |seed| cluster.plan(Seed(seed)).world.faults;
        let count = |seed| faults(seed).iter().filter(|it| it.fault.kind() == kind).count();
        (0..100).map(count).max().unwrap_or(0)
    }

    #[test]
    fn only_the_default_mixture_has_bursts_and_only_of_kinds_that_are_not_left_out() {
        assert!(most("", "sync_error") >= 15);
        assert_eq!(most("leave_out = ['sync_error']", "sync_error"), 0);
        assert_eq!(most("faults.sync_error.count = 1", "sync_error"), 1);
    }
}
