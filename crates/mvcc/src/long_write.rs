//! Writes that delete too many keys for one step: deletes, transactions and revocations.
//!
//! A long write makes the same changes in the same order as one that takes a single step, a *part*
//! at a time, so the records and the digest are the same. All parts are entered at the next
//! revision, which no read can see before the last part makes it the current one. No other write
//! comes in between, and no checkpoint: after a crash the parts are cut off, and the request is
//! applied again.
//!
//! Each part is queued for the disk at once, so a long write cannot be rolled back. It therefore
//! reads every record that its effect depends on before it begins. After that, damage can only
//! delay its response.

use std::collections::VecDeque;

use bytes::Bytes;
use quorate_vfs::Disk;

use crate::error::Failure;
use crate::key_range::KeyRange;
use crate::lease::{LeaseRevokeRequest, LeaseRevokeResponse};
use crate::long_write_state::{Kind, LongWrite};
use crate::meter::CHANGE_WORK;
use crate::request::{DeleteRangeRequest, PutRequest, RequestOp, TxnRequest};
use crate::response::{DeleteRangeResponse, ResponseOp, TxnResponse};
use crate::response_limit::Answer;
use crate::revision::LeaseId;
use crate::revision_log::damage::Damage;
use crate::store::{Applier, Store};
use crate::txn::{assemble, execute_one};
use crate::validate::validate_delete_range;
use crate::write::Writer;

/// A request that may delete many keys.
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub enum Deletion<'a> {
    /// A delete of a range.
    Range(&'a DeleteRangeRequest),
    /// A transaction.
    Txn(&'a TxnRequest),
    /// The revocation of a lease.
    Revocation(&'a LeaseRevokeRequest),
}

/// The response to a [`Deletion`].
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Deleted {
    /// The response to a delete.
    Range(DeleteRangeResponse),
    /// The response to a transaction.
    Txn(TxnResponse),
    /// The response to a revocation.
    Revocation(LeaseRevokeResponse),
}

impl Store {
    /// Whether a request's deletions may take more than `work` units. The check itself takes less.
    #[must_use]
    pub fn is_long(&self, deletion: Deletion<'_>, work: u64) -> bool {
        self.exceeds(deletion, &mut { work })
    }

    fn exceeds(&self, deletion: Deletion<'_>, left: &mut u64) -> bool {
        match deletion {
            Deletion::Range(delete) => {
                self.index.cut(KeyRange::new(&delete.key, &delete.range_end), left).is_some()
            }
            Deletion::Txn(txn) => {
                txn.success.iter().chain(&txn.failure).any(|operation| match operation {
                    RequestOp::DeleteRange(delete) => self.exceeds(Deletion::Range(delete), left),
                    RequestOp::Txn(nested) => self.exceeds(Deletion::Txn(nested), left),
                    RequestOp::Range(_) | RequestOp::Put(_) => false,
                })
            }
            Deletion::Revocation(revoke) => {
                let first = self.first_keys(revoke.id, *left).count();
                self.leases.keys(revoke.id).nth(first).is_some()
            }
        }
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
        let most = self.log.place.as_ref().map(|place| 2 * u64::from(place.options.flush_bytes));
        most.is_some_and(|most| self.unwritten_bytes() > most)
    }

    /// The first keys of a lease that `work` units can delete, and at least one. Values count as in
    /// [`Index::cut`](crate::index::Index::cut).
    fn first_keys(&self, id: LeaseId, work: u64) -> impl Iterator<Item = &[u8]> {
        let mut left = work.max(1);
        self.leases.keys(id).take_while(move |key| {
            let bytes = self.index.newest(key).map_or(0, |newest| newest.size_bound());
            let fits = left > 0;
            left = left.saturating_sub(CHANGE_WORK + bytes);
            fits
        })
    }

    /// Replaces a put's `ignore_value` and `ignore_lease` by the key's current value and lease. No
    /// earlier operation of a valid transaction changes that key.
    fn resolve(&self, operation: &RequestOp, disk: &dyn Disk) -> Result<RequestOp, Damage> {
        match operation {
            RequestOp::Put(put) if put.ignore_value || put.ignore_lease => {
                let newest = self.index.newest(&put.key).expect("the put was checked");
                let kept = self.log.get_needed(newest, put.ignore_value, disk)?.kv;
                Ok(RequestOp::Put(PutRequest {
                    value: if put.ignore_value { kept.value } else { put.value.clone() },
                    lease: if put.ignore_lease { kept.lease } else { put.lease },
                    ignore_value: false,
                    ignore_lease: false,
                    ..put.clone()
                }))
            }
            _ => Ok(operation.clone()),
        }
    }
}

impl Applier<'_> {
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
        let (store, disk) = (&mut *self.store, self.disk);
        assert!(!store.is_in_long_write(), "requests are applied one after the other");
        let mut operations = VecDeque::new();
        let kind = match deletion {
            Deletion::Range(delete) => {
                validate_delete_range(delete)?;
                operations.push_back(RequestOp::DeleteRange(delete.clone()));
                Kind::Range
            }
            Deletion::Txn(txn) => {
                let (path, taken) = store.operations_of(txn, disk)?;
                for operation in taken {
                    operations.push_back(store.resolve(operation, disk)?);
                }
                Kind::Txn(txn.clone(), path)
            }
            Deletion::Revocation(revoke) => {
                store.check_revocation(revoke)?;
                Kind::Revocation(revoke.id)
            }
        };
        store.log.hold_tail();
        store.long_write = Some(Box::new(LongWrite {
            kind,
            operations,
            responses: Vec::new(),
            deleted: DeleteRangeResponse::default(),
            answer: self.answer,
            changes: 0,
            digest: store.digest(),
            key_count: store.key_count(),
        }));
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
        let store = &mut *self.store;
        let mut write = store.long_write.take().expect("a long write has begun");
        if !self.answer.is_wanted() {
            write.answer = Answer::Unwanted;
        }
        let mut writer = Writer::behind(write.changes, store, self.disk, write.answer);
        let is_done = write.next_part(&mut writer, work);
        match is_done {
            Ok(_) => (write.changes, write.answer) = writer.end_part(),
            Err(_) => writer.roll_back(),
        }
        if matches!(is_done, Ok(true)) {
            return write.finish(store).map(Some);
        }
        store.long_write = Some(write);
        is_done.map(|_| None)
    }
}

impl LongWrite {
    /// Returns whether this part was the last. After an error the next call repeats the part.
    fn next_part(&mut self, writer: &mut Writer<'_>, work: u64) -> Result<bool, Failure> {
        if let Kind::Revocation(id) = self.kind {
            let keys = writer.store.first_keys(id, work).map(Bytes::copy_from_slice);
            for key in keys.collect::<Vec<_>>() {
                writer
                    .delete_range(&DeleteRangeRequest { key, ..DeleteRangeRequest::default() })?;
            }
            return Ok(writer.store.leases.keys(id).next().is_none());
        }
        let response = match self.operations.front_mut() {
            None => return Ok(true),
            Some(RequestOp::DeleteRange(delete)) => {
                let range = KeyRange::new(&delete.key, &delete.range_end);
                let rest = writer.store.index.cut(range, &mut { work });
                let range_end = rest.as_ref().unwrap_or(&delete.range_end).clone();
                let part =
                    writer.delete_range(&DeleteRangeRequest { range_end, ..delete.clone() })?;
                self.deleted.revision = part.revision;
                self.deleted.deleted += part.deleted;
                self.deleted.prev_kvs.extend(part.prev_kvs);
                if let Some(rest) = rest {
                    delete.key = rest;
                    return Ok(false);
                }
                ResponseOp::DeleteRange(std::mem::take(&mut self.deleted))
            }
            Some(operation) => execute_one(writer, operation)?,
        };
        self.responses.push(response);
        self.operations.pop_front();
        Ok(self.operations.is_empty())
    }

    /// Makes all parts visible to readers at once.
    fn finish(self, store: &mut Store) -> Result<Deleted, Failure> {
        if self.changes > 0 {
            store.current = store.current.next();
            store.written_in_parts = Some(store.current);
        }
        if store.log.release_tail() {
            store.resume_work();
        }
        let revision = store.current;
        let mut responses = self.responses.into_iter();
        let response = match self.kind {
            Kind::Range => match responses.next() {
                Some(ResponseOp::DeleteRange(response)) => Deleted::Range(response),
                _ => unreachable!("a delete is its only operation"),
            },
            Kind::Txn(request, path) => {
                let mut next =
                    |_: &RequestOp| Ok(responses.next().expect("each operation has run"));
                Deleted::Txn(TxnResponse {
                    revision,
                    ..assemble(&request, &mut path.iter(), &mut next)?
                })
            }
            Kind::Revocation(id) => {
                store.leases.remove(id);
                store.digest.revocation(id);
                Deleted::Revocation(LeaseRevokeResponse { revision, deleted: self.changes.into() })
            }
        };
        self.answer.complete(response)
    }
}
