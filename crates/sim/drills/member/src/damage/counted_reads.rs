//! Counts what a member's upkeep reads from its disk.

use std::collections::BTreeMap;

use quorate_drill_kit::{Checked, RecordingDisk};
use quorate_member::{Input, Timer};
use quorate_vfs::DiskPath;

use super::monitored_cluster::MonitoredCluster;
use crate::harness::Judged;

/// How often each file was read.
pub(super) type Reads = BTreeMap<DiskPath, u32>;

/// Runs a member's upkeep now, adds its reads to `reads`, and settles.
pub(super) fn upkeep(run: &mut MonitoredCluster<'_>, node: usize, reads: &mut Reads) -> Checked {
    let disk = RecordingDisk::copy_of(run.disk(node));
    let upkeep = || run.cluster.input_with(node, Input::Timer(Timer::Upkeep), &disk);
    for read in disk.log_reads(upkeep).1 {
        *reads.entry(read.file).or_default() += 1;
    }
    run.settle()
}
