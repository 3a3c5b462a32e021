//! The replicated data of a store: its keys with their history, its leases, and its revisions.
//!
//! Only this module and its children change the revisions, the leases and the digest. Compaction
//! and repair borrow the index and the log to drop, move or rewrite records, which changes nothing
//! that a read can see.

mod leases;
mod restore;
pub(crate) mod txn_writer;

use bytes::Bytes;
use quorate_vfs::Disk;

use crate::error::Error;
use crate::index::Index;
use crate::key_range::KeyRange;
use crate::lease::table::Leases;
use crate::manifest::Manifest;
use crate::request::PutRequest;
use crate::response::KeyValue;
use crate::revision::Revision;
use crate::revision_log::damage::Damage;
use crate::revision_log::{Location, Record, RevisionLog};
use crate::store_hash_function::Fingerprint;

/// The keys and leases of a store. Invariant: each location in `index` is a record of `log`.
#[derive(Clone, Debug)]
pub(crate) struct Keyspace {
    index: Index,
    log: RevisionLog,
    leases: Leases,
    /// The revision of the last transaction that changed a key. Never decreases.
    current: Revision,
    /// The revision of the last compaction. Never decreases. Invariant: `compacted <= current`.
    compacted: Revision,
    digest: Fingerprint,
}

impl Keyspace {
    /// An empty keyspace at revision 1.
    pub(crate) fn new(log: RevisionLog) -> Keyspace {
        Keyspace {
            index: Index::default(),
            log,
            leases: Leases::default(),
            current: Revision::INITIAL,
            compacted: Revision::NEVER_COMPACTED,
            digest: Fingerprint::new(),
        }
    }

    pub(crate) fn current(&self) -> Revision {
        self.current
    }

    pub(crate) fn compacted(&self) -> Revision {
        self.compacted
    }

    pub(crate) fn digest(&self) -> u64 {
        self.digest.value()
    }

    pub(crate) fn leases(&self) -> &Leases {
        &self.leases
    }

    pub(crate) fn index(&self) -> &Index {
        &self.index
    }

    pub(crate) fn index_mut(&mut self) -> &mut Index {
        &mut self.index
    }

    pub(crate) fn log(&self) -> &RevisionLog {
        &self.log
    }

    pub(crate) fn log_mut(&mut self) -> &mut RevisionLog {
        &mut self.log
    }

    /// Resolves and checks the revision of a read. As in etcd, zero or less means `current`.
    pub(crate) fn readable_revision(
        &self,
        requested: Option<Revision>,
        current: Revision,
    ) -> Result<Revision, Error> {
        let revision = requested.filter(|revision| revision.0 > 0).unwrap_or(current);
        if revision > current {
            return Err(Error::FutureRevision);
        }
        if revision < self.compacted {
            return Err(Error::Compacted);
        }
        Ok(revision)
    }

    /// Checks that the lease and the key that a put needs exist.
    pub(crate) fn check_put(&self, request: &PutRequest) -> Result<(), Error> {
        self.check_lease(request.lease)?;
        let keeps = request.ignore_value || request.ignore_lease;
        if keeps && self.index.newest(&request.key).is_none() {
            return Err(Error::KeyNotFound);
        }
        Ok(())
    }

    /// A key as it was before a change of it; `None` if it did not exist, or if no read can see
    /// that revision any more.
    pub(crate) fn previous(
        &self,
        record: &Record,
        disk: &dyn Disk,
    ) -> Result<Option<KeyValue>, Damage> {
        let location = self.location_before(record);
        location.map(|location| Ok(self.log.get(location, disk)?.kv)).transpose()
    }

    /// At least the size of what [`Keyspace::previous`] reads.
    pub(crate) fn previous_bytes(&self, record: &Record) -> u64 {
        self.location_before(record).map_or(0, |location| location.size_bound())
    }

    fn location_before(&self, record: &Record) -> Option<Location> {
        let before = Revision(record.revision.main.0 - 1);
        if before < self.compacted {
            return None;
        }
        self.index.visible(KeyRange::Key(&record.kv.key), before).next()
    }

    /// Makes a revision the oldest readable one. Frees nothing: the compactor does that.
    pub(crate) fn compact(&mut self, revision: Revision) -> Result<(), Error> {
        if revision <= self.compacted {
            return Err(Error::Compacted);
        }
        if revision > self.current {
            return Err(Error::FutureRevision);
        }
        self.compacted = revision;
        self.digest.compaction(revision);
        Ok(())
    }

    /// Queues the writes and syncs of all records, and returns the manifest that names them.
    pub(crate) fn checkpoint(&mut self, beside: Bytes) -> Manifest {
        self.log.flush();
        Manifest {
            current: self.current,
            compacted: self.compacted,
            digest: self.digest.value(),
            beside,
            leases: self.leases.encode(),
            segments: self.log.infos().collect(),
        }
    }

    /// The sum of the meters of the index and the log.
    pub(crate) fn work_done(&self) -> u64 {
        self.index.meter.total() + self.log.meter.total()
    }

    /// Counts work that is done outside the index and the log.
    pub(crate) fn count_work(&self, work: u64) {
        self.log.meter.add(work);
    }
}
