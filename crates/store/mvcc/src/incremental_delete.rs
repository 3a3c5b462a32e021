//! Writes that delete or return too many keys for one step: deletes, transactions and revocations.
//!
//! A long write makes the same changes in the same order as one that takes a single step, a *part*
//! at a time, so the records and the digest are the same. All parts are entered at the next
//! revision, which no read can see before the last part makes it the current one. No other write
//! comes in between, and no checkpoint: after a crash the parts are cut off, and the request is
//! applied again.
//!
//! Each part is queued for the disk at once, so a long write cannot be rolled back. It therefore
//! reads every record that its effect depends on before it begins, as a [`TxnPlan`] does in steps.
//! After that, damage can only delay its response.

use std::collections::VecDeque;

use bytes::Bytes;
use quorate_vfs::Disk;

use crate::compaction::Compactor;
use crate::error::Failure;
use crate::key_range::KeyRange;
use crate::keyspace::Keyspace;
use crate::keyspace::txn_writer::Writer;
use crate::lease::{LeaseRevokeRequest, LeaseRevokeResponse};
use crate::range::WholeRange;
use crate::request::{DeleteRangeRequest, RangeRequest, RequestOp, TxnRequest};
use crate::response::{DeleteRangeResponse, RangeResponse, ResponseOp, TxnResponse};
use crate::response_limit::ResponseLimit;
use crate::revision::LeaseId;
use crate::revision_log::damage::Damage;
use crate::txn::{assemble, execute_one};
use crate::txn_plan::TxnPlan;
use crate::validate::validate_delete_range;
use crate::work_budget::Budget;
use crate::work_meter::CHANGE_WORK;

/// A request that may delete many keys.
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub enum Deletion<'a> {
    /// A delete of a range.
    Range(&'a DeleteRangeRequest),
    /// A transaction.
    Txn(&'a TxnRequest),
    /// A transaction whose plan is done.
    Planned(&'a TxnPlan),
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

/// A long write that has begun.
#[derive(Clone, Debug)]
pub(crate) struct LongWrite {
    kind: Kind,
    /// The remaining operations. A delete in progress holds the rest of its range.
    operations: VecDeque<RequestOp>,
    /// The responses to the operations that are done.
    responses: Vec<ResponseOp>,
    /// The partial response of the delete in progress.
    deleted: DeleteRangeResponse,
    /// The range in progress.
    reading: Option<WholeRange>,
    response_limit: ResponseLimit,
    /// How many changes the parts so far have made.
    changes: u32,
    /// The digest and the number of keys before the write, which readers see until it ends.
    digest: u64,
    key_count: u64,
}

#[derive(Clone, Debug)]
enum Kind {
    Range,
    /// The request, and the branches that it takes.
    Txn(TxnRequest, Vec<bool>),
    Revocation(LeaseId),
}

impl LongWrite {
    /// Checks a request, and reads the records that its effect depends on.
    pub(crate) fn begin(
        keyspace: &mut Keyspace,
        deletion: Deletion<'_>,
        disk: &dyn Disk,
        response_limit: ResponseLimit,
    ) -> Result<LongWrite, Failure> {
        let mut operations = VecDeque::new();
        let kind = match deletion {
            Deletion::Range(delete) => {
                validate_delete_range(delete)?;
                operations.push_back(RequestOp::DeleteRange(delete.clone()));
                Kind::Range
            }
            Deletion::Txn(txn) => {
                let mut plan = TxnPlan::new(txn)?;
                while !plan.is_done() {
                    plan.advance(keyspace, disk, Budget::UNLIMITED)?;
                }
                return LongWrite::begin(keyspace, Deletion::Planned(&plan), disk, response_limit);
            }
            Deletion::Planned(plan) => {
                let (txn, path, planned) = plan.to_parts();
                operations.extend(planned);
                Kind::Txn(txn, path)
            }
            Deletion::Revocation(revoke) => {
                keyspace.check_revocation(revoke)?;
                Kind::Revocation(revoke.id)
            }
        };
        keyspace.log_mut().hold_tail();
        Ok(LongWrite {
            kind,
            operations,
            responses: Vec::new(),
            deleted: DeleteRangeResponse::default(),
            reading: None,
            response_limit,
            changes: 0,
            digest: keyspace.digest(),
            key_count: keyspace.index().living_keys(),
        })
    }

    pub(crate) fn digest(&self) -> u64 {
        self.digest
    }

    pub(crate) fn key_count(&self) -> u64 {
        self.key_count
    }

    pub(crate) fn has_changes(&self) -> bool {
        self.changes > 0
    }

    /// Stops building the response, for which no client waits any more.
    pub(crate) fn drop_response(&mut self) {
        self.response_limit = ResponseLimit::Unwanted;
    }

    /// Writes a part, and returns whether it was the last. After an error the next call repeats the
    /// part.
    pub(crate) fn write_part(
        &mut self,
        keyspace: &mut Keyspace,
        disk: &dyn Disk,
        work: u64,
    ) -> Result<bool, Failure> {
        let mut writer = Writer::begin(self.changes, keyspace, disk, self.response_limit);
        let is_done = self.next_part(&mut writer, work);
        match is_done {
            Ok(_) => (self.changes, self.response_limit) = writer.end_part(),
            Err(_) => writer.roll_back(),
        }
        is_done
    }

    fn next_part(&mut self, writer: &mut Writer<'_>, work: u64) -> Result<bool, Failure> {
        if let Kind::Revocation(id) = self.kind {
            let keys = first_keys(writer.keyspace, id, work).map(Bytes::copy_from_slice);
            for key in keys.collect::<Vec<_>>() {
                writer
                    .delete_range(&DeleteRangeRequest { key, ..DeleteRangeRequest::default() })?;
            }
            return Ok(writer.keyspace.leases().keys(id).next().is_none());
        }
        let response = match self.operations.front_mut() {
            None => return Ok(true),
            Some(RequestOp::DeleteRange(delete)) => {
                let range = KeyRange::new(&delete.key, &delete.range_end);
                let rest = writer.keyspace.index().cut(range, &mut { work });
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
            Some(RequestOp::Range(range)) if writer.response_limit.is_wanted() => {
                let limit = writer.response_limit;
                let read = self.reading.get_or_insert_with(|| WholeRange::new(range, limit));
                let Some(response) = continue_range(read, range, writer, work)? else {
                    return Ok(false);
                };
                ResponseOp::Range(response)
            }
            Some(operation) => execute_one(writer, operation)?,
        };
        self.reading = None;
        self.responses.push(response);
        self.operations.pop_front();
        Ok(self.operations.is_empty())
    }

    /// Makes all parts visible to readers at once.
    pub(crate) fn finish(
        self,
        keyspace: &mut Keyspace,
        compactor: &mut Compactor,
    ) -> Result<Deleted, Failure> {
        if self.has_changes() {
            keyspace.commit_long_write();
        }
        if keyspace.log_mut().release_tail() {
            compactor.resume();
        }
        let revision = keyspace.current();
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
                keyspace.remove_lease(id);
                Deleted::Revocation(LeaseRevokeResponse { revision, deleted: self.changes.into() })
            }
        };
        self.response_limit.complete(response)
    }
}

/// Reads for about `work` units. Returns the response after the last step.
fn continue_range(
    read: &mut WholeRange,
    request: &RangeRequest,
    writer: &mut Writer<'_>,
    work: u64,
) -> Result<Option<RangeResponse>, Damage> {
    let step = (writer.revision(), Budget::new(writer.keyspace, work));
    match read.step(writer.keyspace, request, step, writer.disk, &mut writer.response_limit) {
        Ok(response) => Ok(response),
        Err(Failure::Damaged(damage)) => Err(damage),
        // The transaction continues without building a response.
        Err(Failure::TooLarge) => Ok(Some(RangeResponse::default())),
        Err(Failure::Refused(_)) => unreachable!("the range's revision was checked"),
    }
}

/// Whether a deletion takes more work than is `left`. Subtracts the work of ranges that fit.
pub(crate) fn exceeds(keyspace: &Keyspace, deletion: Deletion<'_>, left: &mut u64) -> bool {
    match deletion {
        Deletion::Range(delete) => {
            keyspace.index().cut(KeyRange::new(&delete.key, &delete.range_end), left).is_some()
        }
        Deletion::Planned(_) => true,
        Deletion::Txn(txn) => {
            txn.success.iter().chain(&txn.failure).any(|operation| match operation {
                RequestOp::DeleteRange(delete) => exceeds(keyspace, Deletion::Range(delete), left),
                RequestOp::Txn(nested) => exceeds(keyspace, Deletion::Txn(nested), left),
                RequestOp::Range(_) | RequestOp::Put(_) => false,
            })
        }
        Deletion::Revocation(revoke) => {
            let first = first_keys(keyspace, revoke.id, *left).count();
            keyspace.leases().keys(revoke.id).nth(first).is_some()
        }
    }
}

/// The first keys of a lease that `work` units can delete, and at least one. Values count as in
/// [`Index::cut`](crate::index::Index::cut).
fn first_keys(keyspace: &Keyspace, id: LeaseId, work: u64) -> impl Iterator<Item = &[u8]> {
    let mut left = work.max(1);
    keyspace.leases().keys(id).take_while(move |key| {
        let bytes = keyspace.index().newest(key).map_or(0, |newest| newest.size_bound());
        let fits = left > 0;
        left = left.saturating_sub(CHANGE_WORK + bytes);
        fits
    })
}
