//! Messages between members' stores: parts of snapshots, records for repairs, hashes.

use bytes::Bytes;
use quorate_mvcc::{ChangeId, ChunkId, Revision};
use quorate_raft::{LogIndex, Term};

/// A message from one member's store to another's. It may be lost, come late or twice.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum StoreMessage {
    /// Requests a chunk of a snapshot.
    Fetch {
        /// The snapshot's index.
        index: LogIndex,
        /// The chunk.
        chunk: ChunkId,
    },
    /// The answer to [`StoreMessage::Fetch`].
    Chunk {
        /// The snapshot's index.
        index: LogIndex,
        /// The chunk.
        chunk: ChunkId,
        /// The bytes: fewer only where the segment ends.
        data: Bytes,
    },
    /// Requests a copy of a record that is damaged at the sender.
    WantRecord {
        /// The change that the record holds.
        change: ChangeId,
    },
    /// The answer to [`StoreMessage::WantRecord`].
    Record {
        /// The change that the record holds.
        change: ChangeId,
        /// Its record; none if this store has no such change (any more).
        record: Option<Bytes>,
    },
    /// Requests a snapshot, because damage keeps the sender from applying entries.
    WantSnapshot {
        /// The snapshot's index has to be greater than this.
        after: LogIndex,
    },
    /// The answer to [`StoreMessage::WantSnapshot`]: the sender's newest snapshot.
    Offer {
        /// Its last entry.
        index: LogIndex,
        /// That entry's term.
        term: Term,
        /// The manifest of the store.
        manifest: Bytes,
    },
    /// Requests the hash of the receiver's store, for a comparison.
    WantHash {
        /// The last revision to hash.
        revision: Revision,
        /// The compacted revision that the store must have.
        compacted: Revision,
    },
    /// The answer to [`StoreMessage::WantHash`].
    Hash {
        /// The last revision that was hashed.
        revision: Revision,
        /// The store's compacted revision.
        compacted: Revision,
        /// The hash of the sender's store.
        hash: u64,
    },
}
