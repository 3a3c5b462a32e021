//! Metrics of the disk: the latency of batches, and the bytes written to the log.

use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::time::Duration;

use prometheus::Histogram;
use quorate_member::Member;
use quorate_vfs::DiskOp;

use super::exposition::{Exposition, histogram_from};

#[derive(Debug)]
pub(super) struct DiskCounts {
    batches: Histogram,
    with_store: Histogram,
    with_snapshot: Histogram,
    log_bytes: AtomicU64,
}

impl Default for DiskCounts {
    fn default() -> DiskCounts {
        let histogram = || histogram_from(Duration::from_millis(1));
        DiskCounts {
            batches: histogram(),
            with_store: histogram(),
            with_snapshot: histogram(),
            log_bytes: AtomicU64::default(),
        }
    }
}

impl DiskCounts {
    pub(super) fn add(&self, operations: &[DiskOp], took: Duration) {
        let writes = || {
            operations.iter().filter_map(|operation| match operation {
                DiskOp::Write { file, data, .. } => Some((file, data.len() as u64)),
                _ => None,
            })
        };
        let to_log = writes().filter(|(file, _)| Member::is_of_log(file));
        let log_bytes: u64 = to_log.map(|(_, bytes)| bytes).sum();
        if log_bytes > 0 {
            self.batches.observe(took.as_secs_f64());
        }
        if operations.iter().any(|operation| Member::is_of_store(operation.path())) {
            self.with_store.observe(took.as_secs_f64());
        }
        if writes().any(|(file, _)| Member::is_of_snapshots(file)) {
            self.with_snapshot.observe(took.as_secs_f64());
        }
        self.log_bytes.fetch_add(log_bytes, Relaxed);
    }

    pub(super) fn render(&self, text: &mut Exposition) {
        let help = "Seconds that the disk took to write and sync a batch.";
        text.histogram("etcd_disk_wal_fsync_duration_seconds", help).buckets(&[], &self.batches);
        let help = "Bytes that this member has written to its log.";
        text.gauge("etcd_disk_wal_write_bytes_total", help).value(self.log_bytes.load(Relaxed));
        let help = "Seconds that the disk took for a batch with changes of the store's files.";
        text.histogram("etcd_disk_backend_commit_duration_seconds", help)
            .buckets(&[], &self.with_store);
        let help = "Seconds that the disk took for a batch with the file of a snapshot.";
        for name in
            ["etcd_debugging_snap_save_total_duration_seconds", "etcd_snap_fsync_duration_seconds"]
        {
            text.histogram(name, help).buckets(&[], &self.with_snapshot);
        }
    }
}
