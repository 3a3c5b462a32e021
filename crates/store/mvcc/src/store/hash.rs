//! Hashes of a store's whole history, by which members are compared: etcd's HashKV.
//!
//! Guarantees that a large store can be hashed in short steps, while it serves requests.

use quorate_vfs::Disk;

use crate::error::{Error, Failure};
use crate::response::KvHash;
use crate::revision::Revision;
use crate::store::Store;
use crate::store::history_export::HistoryReader;
use crate::store_hash_function::Fingerprint;

impl KvHash {
    /// Combines this hash with the owner's other replicated state.
    #[must_use]
    pub fn and(&self, beside: &[u8]) -> u64 {
        let mut hash = Fingerprint::from_value(self.hash);
        hash.bytes(beside);
        hash.value()
    }
}

/// A hash of a store's history up to a revision that is taken in steps. The store may apply
/// requests in between.
#[derive(Clone, Debug)]
pub struct Hashing {
    history: HistoryReader,
    hash: Fingerprint,
}

impl Hashing {
    /// Begins to hash the uncompacted history up to `revision`, by default the current one.
    ///
    /// # Errors
    /// [`Error::Compacted`] below the last compaction, [`Error::FutureRevision`] above the current
    /// revision.
    pub fn begin(store: &Store, revision: Option<Revision>) -> Result<Hashing, Error> {
        let through = store.keyspace().readable_revision(revision, store.revision())?;
        Ok(Hashing { history: HistoryReader::up_to(store, through), hash: Fingerprint::new() })
    }

    /// Lets the hash outlast later compactions, which it [delays](Store::delayed_compaction).
    pub fn pin(&mut self, store: &mut Store) {
        self.history.pin(store);
    }

    /// Reads about `budget` more bytes. Returns the hash after the last record.
    ///
    /// # Errors
    /// Refused: [`Error::Compacted`] if a compaction has changed the history since the beginning,
    /// and no [pin](Self::pin) holds.
    /// Damaged: a record is unreadable; hashing can continue after its repair.
    pub fn step(
        &mut self,
        store: &Store,
        disk: &dyn Disk,
        budget: usize,
    ) -> Result<Option<KvHash>, Failure> {
        let Hashing { history, hash } = self;
        if !history.visit(store, disk, budget, |record| hash.record(&record))? {
            return Ok(None);
        }
        Ok(Some(KvHash {
            revision: store.revision(),
            hash: hash.value(),
            hash_revision: history.through(),
            compact_revision: history.compacted(),
        }))
    }
}
