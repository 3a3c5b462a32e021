//! Hands [deferred reads](crate::disk_reads) to the driver, and wakes the work that waits for them.

use quorate_vfs::Disk;

use super::Member;
use crate::api::disk_reads::{ReadBatch, ReadResults, Reader};
use crate::time::Time;

impl Member {
    /// From now on a step reads only [what is cached](quorate_vfs::ReadDisk::read_cached). The
    /// driver gets the other reads from [`Member::poll_reads`].
    ///
    /// # Panics
    /// If the disk's queues are not [separate](Member::separate_disk_queues).
    #[doc(hidden)]
    pub fn defer_reads(&mut self) {
        assert!(self.core.consensus.journal.has_separate_queues(), "the queues come first");
        self.core.disk_reads.defer();
    }

    /// Takes the next reads to carry out. Call it whenever [`Member::poll`] is called.
    #[doc(hidden)]
    pub fn poll_reads(&mut self) -> Option<ReadBatch> {
        self.core.disk_reads.poll()
    }

    /// Handles the results of reads, as [`Member::handle`] does an input.
    #[doc(hidden)]
    pub fn handle_reads(&mut self, now: Time, results: ReadResults, disk: &dyn Disk) {
        let reader = results.reader;
        self.core.disk_reads.complete(results);
        if self.halted || self.maintenance.has_lost_a_record() {
            return;
        }
        self.advance_clock(now);
        self.wake(reader, disk);
        self.carry_out_actions();
        if !self.halted {
            self.finish(disk);
        }
    }

    /// Lets a step of a list or a backup read as [`Reader::Driver`] with this number. Also returns
    /// whether it has lacked a read. The driver then repeats the step after the results, or
    /// [gives it up](Member::abandon_reads).
    #[doc(hidden)]
    pub fn attempt<T>(
        &mut self,
        number: u64,
        disk: &dyn Disk,
        step: impl FnOnce(&mut Member, &dyn Disk) -> T,
    ) -> (T, bool) {
        let attempt = self.core.disk_reads.attempt(Reader::Driver(number), disk);
        let result = step(self, &attempt);
        (result, self.core.disk_reads.finish(attempt))
    }

    /// Drops the reads of an [attempt](Member::attempt) that will not be repeated.
    #[doc(hidden)]
    pub fn abandon_reads(&mut self, number: u64) {
        self.core.disk_reads.abandon(Reader::Driver(number));
    }

    fn wake(&mut self, reader: Reader, disk: &dyn Disk) {
        let Member { core, actions, snapshots, maintenance, .. } = self;
        match reader {
            Reader::Apply | Reader::Driver(_) => {}
            Reader::Client(token) => self.continue_after_reads(token, disk),
            Reader::Watches(position) => self.watches.resume(position, core, actions, disk),
            Reader::Hash | Reader::Merge | Reader::Load | Reader::Replace => {
                actions.continue_work();
            }
            Reader::Chunk(to) => snapshots.send_requested_chunk(to, core, actions, disk),
            Reader::Records => maintenance.send_wanted_records(core, actions, disk),
            Reader::Repair => maintenance.repair_damage(core, snapshots, actions, disk),
            Reader::Transfer => snapshots.resume_fetching(core, actions, disk),
            Reader::Leftovers => snapshots.remove_unfinished(core, disk),
            Reader::StoreScrubber => maintenance.resume_scrubbing(core, snapshots, actions, disk),
            Reader::SegmentScrubber => maintenance.scrub_segments(core, snapshots, actions, disk),
            Reader::LogScrubber => self.log_repair.scrub_log(core, snapshots, disk),
            Reader::SnapshotScrubber => self.log_repair.scrub_snapshots(core, snapshots, disk),
        }
    }
}
