//! The disk's thread: it carries out the member's batches in order, and reports when each is
//! durable.
//!
//! It decides nothing. Requests that arrive during a batch form the member's next one: that is
//! group commit.

use quorate_member::{BatchId, Input};
use quorate_vfs::{Disk, DiskError, DiskOp};
use tokio::sync::mpsc;
use tokio::time::Instant;

use crate::fault_injection::Faults;
use crate::member_channel::MemberHandle;
use crate::metrics::Metrics;

/// A batch of operations that the member submits.
#[derive(Debug)]
pub(crate) struct DiskBatch {
    pub(crate) batch: BatchId,
    pub(crate) operations: Vec<DiskOp>,
}

/// The queue from the member to its disk. The member has only one batch under way at a time, which
/// bounds the queue.
pub(crate) type DiskQueue = mpsc::UnboundedSender<DiskBatch>;

/// Serves the member until it has ended, or until an operation fails, and returns that error. After
/// a failure the contents of the disk are unknown, so nothing more may be written to it.
pub(crate) async fn serve(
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
