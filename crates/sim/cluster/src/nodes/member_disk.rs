//! The part of the simulator's driver that stands between a member and its disk, like the server's
//! disk threads. It gives each batch to its queue, and [delays](DiskDelays) some of them.

use quorate_engine::Nanos;
use quorate_member::{BatchId, DiskQueue, Member};
use quorate_vfs::DiskOp;

use super::message::Io;
use crate::schedule::{DiskDelays, Schedule};

#[derive(Debug)]
pub(crate) struct MemberDisk {
    /// `None` for a driver with one queue.
    delays: Option<DiskDelays>,
    heal_at: Nanos,
    /// The batch that each queue has under way.
    pub(crate) log_batch: Option<BatchId>,
    pub(crate) store_batch: Option<BatchId>,
}

impl MemberDisk {
    pub(super) fn attach(member: &mut Member, schedule: &Schedule) -> MemberDisk {
        let delays = schedule.disk_delays();
        if delays.is_some() {
            member.separate_disk_queues();
        }
        MemberDisk { delays, heal_at: schedule.phases.heal_at, log_batch: None, store_batch: None }
    }

    pub(crate) fn has_two_queues(&self) -> bool {
        self.delays.is_some()
    }

    pub(super) fn submit(
        &mut self,
        queue: DiskQueue,
        batch: BatchId,
        operations: Vec<DiskOp>,
        io: &mut Io<'_>,
    ) {
        let delay = self.delays.map_or(Nanos::ZERO, |delays| {
            let drawn = match queue {
                DiskQueue::Log => delays.log.draw(io.stream("log-delays")),
                DiskQueue::Store => delays.store.draw(io.stream("store-delays")),
            };
            self.until_healed(drawn, io)
        });
        let under_way = match queue {
            DiskQueue::Log => {
                io.submit_delayed(batch.0, operations, delay);
                self.log_batch.replace(batch)
            }
            DiskQueue::Store => {
                io.submit_to_second_queue(batch.0, operations, delay);
                self.store_batch.replace(batch)
            }
        };
        assert_eq!(under_way, None, "a queue has one batch under way at a time");
    }

    /// Returns the queue that has completed the batch.
    pub(super) fn complete(&mut self, batch: BatchId, io: &mut Io<'_>) -> DiskQueue {
        if self.log_batch.take_if(|log| *log == batch).is_none() {
            assert_eq!(self.store_batch.take(), Some(batch), "what completes was submitted");
            return DiskQueue::Store;
        }
        if self.store_batch.is_some_and(|store| store < batch) {
            io.mark("log-overtook-store");
        }
        DiskQueue::Log
    }

    /// Like any fault, a delay ends at `heal_at` in world time.
    fn until_healed(&self, delay: Nanos, io: &Io<'_>) -> Nanos {
        delay.min(self.heal_at.saturating_sub(Nanos::from_nanos(io.recorded_at().0)))
    }
}
