//! The reads that a member hands to its driver, so that no step waits for the disk.

use quorate_mvcc::Revision;
use quorate_raft::NodeId;
use quorate_vfs::{DiskError, DiskRead, ReadDisk, ReadValue};

use crate::api::request::RequestToken;

/// The work that reads. Each has at most one batch of reads under way, and waits only for its own.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Reader {
    /// The next committed entry.
    Apply,
    /// A client's range, or transaction that writes nothing.
    Client(RequestToken),
    /// A list or a backup that the driver continues, under a number of its choice.
    Driver(u64),
    /// The watches that need this revision next.
    Watches(Revision),
    /// The hash that has its turn.
    Hash,
    /// The merge of segments.
    Merge,
    /// The chunk of a snapshot that this peer is fetching.
    Chunk(NodeId),
    /// The records with which peers repair theirs.
    Records,
    /// The repair of this member's own records and keys files.
    Repair,
    /// The search for the files of earlier transfers, from which this one resumes.
    Transfer,
    /// The same search, to remove them.
    Leftovers,
    /// The store of a received snapshot.
    Load,
    /// The names and lengths of that store's files, when it replaces the old one.
    Replace,
    /// The scrubber of the store.
    StoreScrubber,
    /// The scrubber of the segments that only snapshots name.
    SegmentScrubber,
    /// The scrubber of the log.
    LogScrubber,
    /// The scrubber of the snapshots' files.
    SnapshotScrubber,
}

impl Reader {
    /// Whether clients decide how many such readers there are.
    #[must_use]
    pub fn is_of_clients(self) -> bool {
        matches!(self, Reader::Client(_) | Reader::Driver(_) | Reader::Watches(_))
    }
}

/// Reads to carry out on another thread, which has to wait for no other batch.
#[derive(Clone, Debug)]
pub struct ReadBatch {
    /// Who waits for them.
    pub reader: Reader,
    /// The reads, in the order of files and offsets.
    pub reads: Vec<DiskRead>,
}

/// The results of a [`ReadBatch`].
#[derive(Clone, Debug)]
pub struct ReadResults {
    /// Who waits for them.
    pub reader: Reader,
    pub(crate) results: Vec<(DiskRead, Result<ReadValue, DiskError>)>,
}

impl ReadBatch {
    /// Carries all reads out. One that fails is a result like any other.
    #[must_use]
    pub fn execute(self, disk: &dyn ReadDisk) -> ReadResults {
        let results = self.reads.into_iter().map(|read| {
            let result = read.execute(disk);
            (read, result)
        });
        ReadResults { reader: self.reader, results: results.collect() }
    }
}
