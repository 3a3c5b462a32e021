//! Lets a driver give the log a queue of its own.
//!
//! # Limits
//! The store's queue can still hold writes up. A large delete waits once it is 16 MiB ahead of the
//! files. A follower's log waits for the files of a snapshot that it has received, and the first
//! writes after a start wait for those of the store.

use super::Member;
use crate::api::inputs_and_outputs::{BatchId, DiskQueue};

impl Member {
    /// From now on, each of the disk's two queues may have a batch under way, so that the log waits
    /// for no other file. The driver carries them out independently, and they may complete in
    /// either order.
    #[doc(hidden)]
    pub fn separate_disk_queues(&mut self) {
        self.core.consensus.journal.separate_queues();
    }

    /// The queue of a batch that is under way. A batch from before the queues were separated, such
    /// as that of the start, goes to the log's.
    #[doc(hidden)]
    #[must_use]
    pub fn queue_of(&self, batch: BatchId) -> DiskQueue {
        self.core.consensus.journal.queue_of(batch)
    }
}
