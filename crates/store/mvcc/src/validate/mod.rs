//! Validates requests without looking at the store.
//!
//! Owns etcd's rules for the shape of requests. A server calls these before it proposes, so that an
//! invalid request costs no log entry; the store calls them again when it applies, so that an
//! invalid entry has no effect on any member. The store does not repeat the check of a
//! transaction's size: that limit is a member's configuration, and members with different limits
//! must still apply the same requests.

mod write_set;

use crate::error::Error;
use crate::key_range::KeyRange;
use crate::request::{DeleteRangeRequest, PutRequest, RangeRequest, RequestOp, TxnRequest};
use crate::validate::write_set::WriteSet;

/// etcd's default for the operations in one list of a transaction.
pub const DEFAULT_MAX_TXN_OPERATIONS: usize = 128;

/// How deep transactions may nest. The decoder of the protocol has a limit as well, but the check
/// for keys that are written twice recurses too, on a thread that all clients share.
pub const MAX_TXN_DEPTH: usize = 32;

/// Validates a range.
///
/// # Errors
/// [`Error::EmptyKey`].
pub fn validate_range(request: &RangeRequest) -> Result<(), Error> {
    require_key(&request.key)
}

/// Validates a put.
///
/// # Errors
/// [`Error::EmptyKey`], [`Error::ValueProvided`], [`Error::LeaseProvided`].
pub fn validate_put(request: &PutRequest) -> Result<(), Error> {
    require_key(&request.key)?;
    if request.ignore_value && !request.value.is_empty() {
        return Err(Error::ValueProvided);
    }
    if request.ignore_lease && request.lease.is_some() {
        return Err(Error::LeaseProvided);
    }
    Ok(())
}

/// Validates a delete.
///
/// # Errors
/// [`Error::EmptyKey`].
pub fn validate_delete_range(request: &DeleteRangeRequest) -> Result<(), Error> {
    require_key(&request.key)
}

/// Validates a transaction as a whole, before it is proposed.
///
/// `max_operations` bounds the longest of its three lists; a nested transaction has what its
/// parent's longest list leaves over. [`DEFAULT_MAX_TXN_OPERATIONS`] is etcd's default. Nor may it
/// nest deeper than [`MAX_TXN_DEPTH`].
///
/// # Errors
/// [`Error::TooManyOperations`], [`Error::DuplicateKey`], and those of its operations. As in etcd,
/// the first error in request order is reported, and duplicates are checked last.
pub fn validate_txn(request: &TxnRequest, max_operations: usize) -> Result<(), Error> {
    check_operations(request, Some(Limits { operations: max_operations, depth: MAX_TXN_DEPTH }))?;
    check_duplicates(request)
}

/// Validates a transaction when it is applied: all of [`validate_txn`] but the limits.
pub(crate) fn validate_applied_txn(request: &TxnRequest) -> Result<(), Error> {
    check_operations(request, None)?;
    check_duplicates(request)
}

/// Validates each operation of a transaction by itself.
///
/// # Errors
/// The first error in request order.
pub fn validate_operations(request: &TxnRequest) -> Result<(), Error> {
    check_operations(request, None)
}

fn require_key(key: &[u8]) -> Result<(), Error> {
    if key.is_empty() { Err(Error::EmptyKey) } else { Ok(()) }
}

/// The limits of a transaction and of all those nested in it.
#[derive(Clone, Copy)]
struct Limits {
    operations: usize,
    depth: usize,
}

impl Limits {
    /// The limits that are left for the transactions nested in one with lists of this length.
    fn within(self, longest: usize) -> Option<Limits> {
        let operations = self.operations.checked_sub(longest)?;
        Some(Limits { operations, depth: self.depth.checked_sub(1)? })
    }
}

fn check_operations(request: &TxnRequest, limits: Option<Limits>) -> Result<(), Error> {
    let TxnRequest { compare, success, failure } = request;
    let longest = compare.len().max(success.len()).max(failure.len());
    let left = match limits {
        Some(limits) => Some(limits.within(longest).ok_or(Error::TooManyOperations)?),
        None => None,
    };
    for condition in compare {
        require_key(&condition.key)?;
    }
    for operation in success.iter().chain(failure) {
        match operation {
            RequestOp::Range(range) => validate_range(range)?,
            RequestOp::Put(put) => validate_put(put)?,
            RequestOp::DeleteRange(delete) => validate_delete_range(delete)?,
            RequestOp::Txn(txn) => check_operations(txn, left)?,
        }
    }
    Ok(())
}

fn check_duplicates(request: &TxnRequest) -> Result<(), Error> {
    for branch in [&request.success, &request.failure] {
        // Most branches write one key at most, and cannot write it twice.
        if may_write_twice(branch) {
            branch_writes(branch)?;
        }
    }
    Ok(())
}

fn may_write_twice(operations: &[RequestOp]) -> bool {
    let mut writes = 0;
    for operation in operations {
        writes += match operation {
            RequestOp::Range(_) => 0,
            RequestOp::Put(_) | RequestOp::DeleteRange(_) => 1,
            RequestOp::Txn(_) => 2,
        };
    }
    writes > 1
}

fn branch_writes(operations: &[RequestOp]) -> Result<WriteSet<'_>, Error> {
    let mut writes = WriteSet::default();
    for operation in operations {
        let is_new = match operation {
            RequestOp::Range(_) => true,
            RequestOp::Put(put) => writes.put(&put.key),
            RequestOp::DeleteRange(delete) => {
                writes.delete(KeyRange::new(&delete.key, &delete.range_end))
            }
            RequestOp::Txn(txn) => {
                let (success, failure) =
                    (branch_writes(&txn.success)?, branch_writes(&txn.failure)?);
                writes.either(success, failure)
            }
        };
        if !is_new {
            return Err(Error::DuplicateKey);
        }
    }
    Ok(writes)
}
