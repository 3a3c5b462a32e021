//! The requests for keys and leases that etcd refuses whatever its store holds.

use quorate_mvcc::{Error, RequestOp, Ttl, TxnRequest};

use crate::{Part, contains, operations, require};

/// etcd's default limit on the operations of a transaction.
pub const MAX_OPERATIONS: usize = 128;
/// How deep transactions may nest.
pub const MAX_DEPTH: usize = 32;
/// In seconds.
pub const MAX_TTL: u64 = 9_000_000_000;

/// Returns the first error in request order. Duplicate keys are checked last.
pub fn validate_txn(txn: &TxnRequest) -> Result<(), Error> {
    validate_nested(txn, 0, 1)?;
    collect_writes(txn, &mut Vec::new())
}

pub fn validate_ttl(ttl: Ttl) -> Result<(), Error> {
    require(ttl.0 <= MAX_TTL, Error::TtlTooLarge)
}

pub fn validate_part(part: Part<'_>) -> Result<(), Error> {
    require(!part.keys().0.is_empty(), Error::EmptyKey)?;
    let Part::Put(put) = part else { return Ok(()) };
    require(!put.ignore_value || put.value.is_empty(), Error::ValueProvided)?;
    require(!put.ignore_lease || put.lease.is_none(), Error::LeaseProvided)
}

/// `outer` is the sum of the longest lists of the transactions around this one.
fn validate_nested(txn: &TxnRequest, outer: usize, depth: usize) -> Result<(), Error> {
    let length = outer + txn.compare.len().max(txn.success.len()).max(txn.failure.len());
    require(length <= MAX_OPERATIONS && depth <= MAX_DEPTH, Error::TooManyOperations)?;
    txn.compare.iter().map(Part::Compare).try_for_each(validate_part)?;
    operations(txn).try_for_each(|operation| match operation {
        RequestOp::Range(range) => validate_part(Part::Range(range)),
        RequestOp::Put(put) => validate_part(Part::Put(put)),
        RequestOp::DeleteRange(delete) => validate_part(Part::Delete(delete)),
        RequestOp::Txn(nested) => validate_nested(nested, length, depth + 1),
    })
}

/// Adds the writes of both branches. No branch may put a key that another of its operations writes.
fn collect_writes<'a>(txn: &'a TxnRequest, writes: &mut Vec<Part<'a>>) -> Result<(), Error> {
    let hits = |one: &Part<'_>, other: &Part<'_>| matches!(one, Part::Put(put) if contains(other.keys(), &put.key));
    for branch in [&txn.success, &txn.failure] {
        let first = writes.len();
        for operation in branch {
            let known = writes.len();
            match operation {
                RequestOp::Range(_) => {}
                RequestOp::Put(put) => writes.push(Part::Put(put)),
                RequestOp::DeleteRange(delete) => writes.push(Part::Delete(delete)),
                RequestOp::Txn(nested) => collect_writes(nested, writes)?,
            }
            let collides =
                |new| writes[first..known].iter().any(|old| hits(old, new) || hits(new, old));
            require(!writes[known..].iter().any(collides), Error::DuplicateKey)?;
        }
    }
    Ok(())
}
