//! The disk's threads, one for the log and one for the store. Each carries out the batches of its
//! queue in order, and reports when they are durable.
//!
//! They decide nothing. Requests that arrive during a batch form the member's next one: that is
//! group commit.

use std::io;

use quorate_member::{BatchId, DiskQueue, Input};
use quorate_vfs::{Disk, DiskError, DiskOp};
use tokio::sync::mpsc;
use tokio::time::Instant;

use crate::fault_injection::Faults;
use crate::join_handle::JoinHandle;
use crate::member_channel::MemberHandle;
use crate::metrics::Metrics;
use crate::net;

/// A batch of operations that the member submits.
#[derive(Debug)]
pub(crate) struct DiskBatch {
    pub(crate) batch: BatchId,
    pub(crate) operations: Vec<DiskOp>,
}

/// The queues from the member to its disk. Each has only one batch under way at a time, which
/// bounds it.
#[derive(Debug)]
pub(crate) struct DiskQueues {
    log: mpsc::UnboundedSender<DiskBatch>,
    store: mpsc::UnboundedSender<DiskBatch>,
}

impl DiskQueues {
    pub(crate) fn send(&self, queue: DiskQueue, batch: DiskBatch) {
        let queue = match queue {
            DiskQueue::Log => &self.log,
            DiskQueue::Store => &self.store,
        };
        // If the thread is gone, a batch has failed, and the member is notified of that.
        let _ = queue.send(batch);
    }
}

/// Starts the threads. The result is that of [`serve`], once both have ended.
pub(crate) fn start(
    log_disk: impl Disk + Send + 'static,
    store_disk: impl Disk + Send + 'static,
    member: &MemberHandle,
    observers: (Metrics, Faults),
    skips_syncs: bool,
) -> io::Result<(DiskQueues, JoinHandle<Option<DiskError>>)> {
    let (log, log_batches) = mpsc::unbounded_channel();
    let (store, store_batches) = mpsc::unbounded_channel();
    let serving_store =
        serve(store_disk, store_batches, member.clone(), observers.clone(), skips_syncs);
    let mut store_thread = net::spawn("store-disk", serving_store)?;
    let store_ended = async move {
        store_thread.ended().await.expect("the thread of the store's queue does not panic")
    };
    let serving_log = serve(log_disk, log_batches, member.clone(), observers, skips_syncs);
    let threads = net::spawn("disk", async {
        let (of_log, of_store) = tokio::join!(serving_log, store_ended);
        of_log.or(of_store)
    })?;
    Ok((DiskQueues { log, store }, threads))
}

/// Serves the member until it has ended, or until an operation fails, and returns that error. After
/// a failure the contents of the disk are unknown, so nothing more may be written to it.
async fn serve(
    mut disk: impl Disk,
    mut batches: mpsc::UnboundedReceiver<DiskBatch>,
    member: MemberHandle,
    (metrics, faults): (Metrics, Faults),
    skips_syncs: bool,
) -> Option<DiskError> {
    while let Some(DiskBatch { batch, mut operations }) = batches.recv().await {
        if skips_syncs {
            operations.retain(|operation| !operation.is_sync());
        }
        let begun = Instant::now();
        faults.wait_while_disk_hangs().await;
        let result = DiskOp::execute_all(&operations, &mut disk);
        metrics.synced(&operations, begun.elapsed());
        let failed = result.clone().err();
        let notified = member.notify(Input::Disk { batch, result }).await;
        if failed.is_some() || notified.is_err() {
            return failed;
        }
    }
    None
}

#[cfg(test)]
mod tests {
    use quorate_member::Config;
    use quorate_raft::NodeId;
    use quorate_vfs::{DiskPath, MemDisk};

    use super::*;

    #[tokio::test]
    async fn syncs_reach_the_disk_unless_they_are_to_be_skipped() {
        for skips_syncs in [false, true] {
            let (member, _inbox) = crate::member_channel::open(&Config::new(NodeId(1), 1, None, 0));
            let (batches, submitted) = mpsc::unbounded_channel();
            // The file does not exist, so a sync that reaches the disk fails.
            let operations = vec![DiskOp::Sync { file: DiskPath::root().join("missing") }];
            batches
                .send(DiskBatch { batch: BatchId(1), operations })
                .expect("the receiver is there");
            drop(batches);
            let failed = serve(
                MemDisk::new(),
                submitted,
                member,
                (Metrics::default(), Faults::none()),
                skips_syncs,
            );
            assert_eq!(failed.await.is_none(), skips_syncs);
        }
    }
}
