//! The store's writes: puts, deletes, transactions, lease operations and long writes.

use quorate_vfs::{Disk, MemDisk};

use crate::error::{Error, Failure};
use crate::incremental_delete::{self, Deleted, Deletion, LongWrite};
use crate::lease::{
    LeaseCheckpoint, LeaseGrantRequest, LeaseGrantResponse, LeaseRevokeRequest, LeaseRevokeResponse,
};
use crate::request::{DeleteRangeRequest, PutRequest, TxnRequest};
use crate::response::{DeleteRangeResponse, PutResponse, TxnResponse};
use crate::response_limit::ResponseLimit;
use crate::revision::Revision;
use crate::store::Store;
use crate::txn::apply_txn;
use crate::validate::{validate_delete_range, validate_put};

/// Applies writes to a store. A write may have to read the disk.
pub struct Applier<'a> {
    store: &'a mut Store,
    disk: &'a dyn Disk,
    response_limit: ResponseLimit,
}

impl Store {
    /// Returns an applier of requests. `disk` is the one on which the store was opened.
    pub fn applier<'a>(&'a mut self, disk: &'a dyn Disk) -> Applier<'a> {
        Applier { store: self, disk, response_limit: ResponseLimit::UNBOUNDED }
    }

    /// Writes a key of an in-memory store, at a new revision.
    ///
    /// # Errors
    /// Those of [`validate_put`]; [`Error::LeaseNotFound`]; [`Error::KeyNotFound`] if the key's
    /// value or lease is to be kept and the key does not exist.
    ///
    /// # Panics
    /// If the request needs a record that is on a disk.
    pub fn put(&mut self, request: &PutRequest) -> Result<PutResponse, Error> {
        self.applier(&MemDisk::new()).put(request).map_err(Failure::refusal)
    }

    /// Deletes keys of an in-memory store. Takes one revision if any of them exists.
    ///
    /// # Errors
    /// Those of [`validate_delete_range`].
    ///
    /// # Panics
    /// If the request needs a record that is on a disk.
    pub fn delete_range(
        &mut self,
        request: &DeleteRangeRequest,
    ) -> Result<DeleteRangeResponse, Error> {
        self.applier(&MemDisk::new()).delete_range(request).map_err(Failure::refusal)
    }

    /// Runs a transaction. Takes one revision if it changes a key.
    ///
    /// # Errors
    /// Those of [`validate_txn`](crate::validate_txn), except the limit of operations, which the
    /// proposer checks; and those of [`put`](Store::put) and [`range`](Store::range) in the chosen
    /// branch. A range at the transaction's own new revision is refused as future.
    pub fn txn(&mut self, request: &TxnRequest) -> Result<TxnResponse, Error> {
        self.applier(&MemDisk::new()).txn(request).map_err(Failure::refusal)
    }

    /// Grants a lease. Takes no revision.
    ///
    /// # Errors
    /// [`Error::LeaseExists`], [`Error::TtlTooLarge`].
    pub fn grant_lease(
        &mut self,
        request: &LeaseGrantRequest,
    ) -> Result<LeaseGrantResponse, Error> {
        self.keyspace.grant_lease(request)
    }

    /// Records the remaining TTLs of leases. Skips leases that have ended.
    pub fn checkpoint_leases(&mut self, checkpoints: &[LeaseCheckpoint]) {
        self.keyspace.checkpoint_leases(checkpoints);
    }

    /// Revokes a lease of an in-memory store.
    ///
    /// # Errors
    /// [`Error::LeaseNotFound`], also if the request names another grant.
    ///
    /// # Panics
    /// If the request needs a record that is on a disk.
    pub fn revoke_lease(
        &mut self,
        request: &LeaseRevokeRequest,
    ) -> Result<LeaseRevokeResponse, Error> {
        self.applier(&MemDisk::new()).revoke_lease(request).map_err(Failure::refusal)
    }

    /// Whether a request's deletions may take more than `work` units. The check itself takes less.
    #[must_use]
    pub fn is_long(&self, deletion: Deletion<'_>, work: u64) -> bool {
        incremental_delete::exceeds(&self.keyspace, deletion, &mut { work })
    }

    /// Whether a [long write](Applier::begin_long_write) is in progress. Reads see nothing of it,
    /// but the [keys of leases](crate::Leases::keys) change as it continues.
    #[must_use]
    pub fn is_in_long_write(&self) -> bool {
        self.long_write.is_some()
    }

    /// Whether a long write should wait until the disk has carried out the next batch: its records
    /// are in memory until then.
    #[must_use]
    pub fn is_ahead_of_disk(&self) -> bool {
        // One batch is in flight while the next one fills.
        let limit = self
            .keyspace
            .log()
            .storage
            .as_ref()
            .map(|storage| 2 * u64::from(storage.options.flush_bytes));
        limit.is_some_and(|limit| self.unwritten_bytes() > limit)
    }

    pub(crate) fn last_long_write(&self) -> Option<Revision> {
        self.last_long_write
    }
}

/// A request that needs an unreadable record is not applied at all. It can be applied once the
/// record is [repaired](Store::repair), and must be before any other request: members apply the
/// same requests in the same order.
impl Applier<'_> {
    /// Skips the parts of responses that need reads: previous key-values, and the results of ranges
    /// in transactions. Use it when no client waits, so that damage to these records does not block
    /// later requests. This matters most while a member catches up: its peers may have compacted
    /// the record already, and then cannot repair it.
    #[must_use]
    pub fn without_answers(self) -> Self {
        Applier { response_limit: ResponseLimit::Unwanted, ..self }
    }

    /// Limits the memory of responses. A request with a larger response still takes effect, so that
    /// members with different limits hold the same store.
    #[must_use]
    pub fn answering_within(self, bytes: u64) -> Self {
        Applier { response_limit: ResponseLimit::Within(bytes), ..self }
    }

    /// Writes a key at a new revision.
    ///
    /// # Errors
    /// Refused: those of [`validate_put`]; [`Error::LeaseNotFound`]; [`Error::KeyNotFound`] if
    /// `ignore_value` or `ignore_lease` is set and the key does not exist. Damaged: the put needs
    /// the key's record, which is unreadable. Too large: the response exceeds its limit.
    pub fn put(&mut self, request: &PutRequest) -> Result<PutResponse, Failure> {
        validate_put(request)?;
        self.store.keyspace.check_put(request)?;
        self.store.keyspace.transact(self.disk, self.response_limit, |writer| writer.put(request))
    }

    /// Deletes keys. Takes one revision if any of them exists.
    ///
    /// # Errors
    /// Refused: those of [`validate_delete_range`]. Damaged: the record of a requested previous
    /// value is unreadable. Too large: the response exceeds its limit.
    pub fn delete_range(
        &mut self,
        request: &DeleteRangeRequest,
    ) -> Result<DeleteRangeResponse, Failure> {
        validate_delete_range(request)?;
        self.store
            .keyspace
            .transact(self.disk, self.response_limit, |writer| writer.delete_range(request))
    }

    /// Runs a transaction. Takes one revision if it changes a key.
    ///
    /// # Errors
    /// Refused: those of [`Store::txn`]. Damaged: a record that it compares or returns is
    /// unreadable. Too large: the responses of its operations together exceed the limit.
    pub fn txn(&mut self, request: &TxnRequest) -> Result<TxnResponse, Failure> {
        apply_txn(&mut self.store.keyspace, request, self.disk, self.response_limit)
    }

    /// Revokes a lease, and deletes its keys. Takes one revision if it has any.
    ///
    /// # Errors
    /// Refused: [`Error::LeaseNotFound`], also if the request names another grant. Damaged: a
    /// needed record is unreadable.
    pub fn revoke_lease(
        &mut self,
        request: &LeaseRevokeRequest,
    ) -> Result<LeaseRevokeResponse, Failure> {
        self.store.keyspace.revoke_lease(request, self.disk)
    }

    /// Begins to apply a request in parts. Until [`write_part`](Self::write_part) has ended it, no
    /// other request may change the store, and no checkpoint may be taken.
    ///
    /// # Errors
    /// Refused: as if the request took one step. Damaged: a record that its effect depends on
    /// cannot be read. Nothing has begun then.
    ///
    /// # Panics
    /// If a long write is in progress.
    pub fn begin_long_write(&mut self, deletion: Deletion<'_>) -> Result<(), Failure> {
        assert!(!self.store.is_in_long_write(), "requests are applied one after the other");
        let write =
            LongWrite::begin(&mut self.store.keyspace, deletion, self.disk, self.response_limit)?;
        self.store.long_write = Some(Box::new(write));
        Ok(())
    }

    /// Continues the long write for about `work` [units](Store::work_done). Returns the response
    /// after the last part. Watches have to [follow](crate::Watches::follow) each part.
    ///
    /// # Errors
    /// Damaged: a record of the response is unreadable. The write can continue after a repair, or
    /// [without its response](Self::without_answers). Too large: the write has ended, and its
    /// response exceeds the limit.
    ///
    /// # Panics
    /// If no long write is in progress.
    pub fn write_part(&mut self, work: u64) -> Result<Option<Deleted>, Failure> {
        let Store { keyspace, compactor, long_write, last_long_write } = &mut *self.store;
        let write = long_write.as_mut().expect("a long write has begun");
        if !self.response_limit.is_wanted() {
            write.drop_response();
        }
        let is_done = write.write_part(keyspace, self.disk, work)?;
        let Some(write) = long_write.take_if(|_| is_done) else { return Ok(None) };
        if write.has_changes() {
            *last_long_write = Some(keyspace.current().next());
        }
        write.finish(keyspace, compactor).map(Some)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    #[should_panic(expected = "no write comes between the parts of a long one")]
    fn a_put_during_a_long_write_panics() {
        let mut store = Store::new();
        let delete = DeleteRangeRequest { key: "a".into(), ..DeleteRangeRequest::default() };
        store.applier(&MemDisk::new()).begin_long_write(Deletion::Range(&delete)).unwrap();
        store.put(&PutRequest { key: "b".into(), ..PutRequest::default() }).unwrap();
    }
}
