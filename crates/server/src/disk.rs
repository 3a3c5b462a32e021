//! The disk's thread: it carries out the member's batches in order, and reports when each is
//! durable.
//!
//! It decides nothing. Requests that arrive during a batch form the member's next one: that is
//! group commit.

use quorate_member::{BatchId, Input};
use quorate_vfs::{Disk, DiskError, DiskOp};
use tokio::sync::mpsc;
use tokio::time::Instant;

use crate::driver::handle::MemberHandle;
use crate::metrics::Metrics;

/// A batch of operations that the member submits.
#[derive(Debug)]
pub(crate) struct Batch {
    pub(crate) batch: BatchId,
    pub(crate) operations: Vec<DiskOp>,
}

/// The queue from the member to its disk. The member has only one batch under way at a time, which
/// bounds the queue.
pub(crate) type Batches = mpsc::UnboundedSender<Batch>;

/// Serves the member until it has ended, or until an operation fails, and returns that error. After
/// a failure the contents of the disk are unknown, so nothing more may be written to it.
pub(crate) async fn serve(
    mut disk: impl Disk,
    mut batches: mpsc::UnboundedReceiver<Batch>,
    member: MemberHandle,
    metrics: Metrics,
) -> Option<DiskError> {
    while let Some(Batch { batch, operations }) = batches.recv().await {
        let begun = Instant::now();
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
