//! Former names of public items.

use quorate_vfs::Disk;

use crate::{
    Change, DeleteRangeRequest, Error, HistoryPart, LeaseGrantRequest, Revision, SegmentId,
    SnapshotScrubber, Store, StreamId, Ttl, Watches,
};

/// The former name of [`SnapshotScrubber`].
#[deprecated(note = "use `SnapshotScrubber`")]
pub type KeptScrubber = SnapshotScrubber;

/// The former name of [`HistoryPart`].
#[deprecated(note = "use `HistoryPart`")]
pub type Part = HistoryPart;

impl Store {
    /// The former name of [`Store::prev_kvs_exceed`].
    #[deprecated(note = "use `prev_kvs_exceed`")]
    pub fn answers_beyond(&self, request: &DeleteRangeRequest, bytes: u64) -> bool {
        self.prev_kvs_exceed(request, bytes)
    }

    /// The former name of [`Store::recheck_record`].
    #[deprecated(note = "use `recheck_record`")]
    pub fn look_again(&mut self, segment: SegmentId, offset: u32, disk: &dyn Disk) -> bool {
        self.recheck_record(segment, offset, disk)
    }

    /// The former name of [`Store::import`].
    #[deprecated(note = "use `import`")]
    pub fn enter(&mut self, change: Change, compacted: Revision) -> Result<(), &'static str> {
        self.import(change, compacted)
    }

    /// The former name of [`Store::finish_import`].
    #[deprecated(note = "use `finish_import`")]
    pub fn finish_entering(
        &mut self,
        compacted: Revision,
        leases: &[(LeaseGrantRequest, Option<Ttl>)],
    ) -> Result<(), Error> {
        self.finish_import(compacted, leases)
    }
}

impl Watches {
    /// The former name of [`Watches::add_credit`].
    #[deprecated(note = "use `add_credit`")]
    pub fn make_room(&mut self, stream: StreamId, bytes: u64) {
        self.add_credit(stream, bytes);
    }

    /// The former name of [`Watches::request_progress`].
    #[deprecated(note = "use `request_progress`")]
    pub fn ask_progress(&mut self, stream: StreamId) {
        self.request_progress(stream);
    }

    /// The former name of [`Watches::notify_progress`].
    #[deprecated(note = "use `notify_progress`")]
    pub fn tell_progress(&mut self) {
        self.notify_progress();
    }
}
