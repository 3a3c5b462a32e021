//! Counts what a member's upkeep reads from its disk.

use std::collections::BTreeMap;

use quorate_drill_kit::{Checked, RecordingDisk};
use quorate_member::{Input, Time, Timer};
use quorate_vfs::DiskPath;

use super::monitored_cluster::MonitoredCluster;
use crate::harness::Judged;

/// How often each file was read.
pub(super) type Reads = BTreeMap<DiskPath, u32>;

/// Runs a member's upkeep now, adds its reads to `reads`, and settles.
pub(super) fn upkeep(run: &mut MonitoredCluster<'_>, node: usize, reads: &mut Reads) -> Checked {
    let at = run.cluster.now;
    run.cluster.with_member(node, |member, disk| {
        let disk = RecordingDisk::copy_of(disk);
        let ((), log) =
            disk.log_reads(|| member.handle(Time(at), Input::Timer(Timer::Upkeep), &disk));
        for read in log {
            *reads.entry(read.file).or_default() += 1;
        }
    });
    run.settle()
}
