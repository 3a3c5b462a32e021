//! Wakes the work that waits for [deferred reads](crate::disk_reads), and defers a driver's own.

use quorate_vfs::Disk;

use super::Member;
use crate::api::disk_reads::Reader;

impl Member {
    /// Lets a step of a list or a backup read as [`Reader::Driver`] with this number. Also returns
    /// whether it has lacked a read. The driver then repeats the step after the results, or
    /// [gives it up](Member::abandon_reads).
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
    pub fn abandon_reads(&mut self, number: u64) {
        self.core.disk_reads.abandon(Reader::Driver(number));
    }

    pub(super) fn wake(&mut self, reader: Reader, disk: &dyn Disk) {
        let Member { core, actions, snapshots, maintenance, .. } = self;
        match reader {
            Reader::Apply => self.begun.iter_mut().for_each(|entry| entry.read_batches += 1),
            Reader::Driver(_) => {}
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
