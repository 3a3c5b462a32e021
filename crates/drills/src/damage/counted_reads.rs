//! Counts what a member's upkeep reads from its disk.

use std::cell::RefCell;
use std::collections::BTreeMap;

use bytes::Bytes;
use quorate_drill::Checked;
use quorate_member::{Input, Time, Timer};
use quorate_vfs::{DiskError, DiskPath, MemDisk, ReadDisk, Uncached};

use super::monitored_cluster::MonitoredCluster;
use crate::harness::Judged;

/// How often each file was read.
pub(super) type Reads = BTreeMap<DiskPath, u32>;

/// Runs a member's upkeep now, adds its reads to `reads`, and settles.
pub(super) fn upkeep(run: &mut MonitoredCluster<'_>, node: usize, reads: &mut Reads) -> Checked {
    let at = run.cluster.now;
    run.cluster.with_member(node, |member, disk| {
        let disk = CountedReads { disk, reads: RefCell::new(reads) };
        member.handle(Time(at), Input::Timer(Timer::Upkeep), &Uncached(&disk));
    });
    run.settle()
}

struct CountedReads<'a> {
    disk: &'a MemDisk,
    reads: RefCell<&'a mut Reads>,
}

impl ReadDisk for CountedReads<'_> {
    fn list(&self, dir: &DiskPath) -> Result<Vec<DiskPath>, DiskError> {
        self.disk.list(dir)
    }

    fn len(&self, file: &DiskPath) -> Result<u64, DiskError> {
        self.disk.len(file)
    }

    fn read(&self, file: &DiskPath, offset: u64, len: usize) -> Result<Bytes, DiskError> {
        *self.reads.borrow_mut().entry(file.clone()).or_default() += 1;
        self.disk.read(file, offset, len)
    }
}
