//! The requests that etcd refuses whatever its store holds.

use quorate_auth::{AuthRevision, Error as AuthError, Request as AuthRequest};
use quorate_member::{Error, LeaseRequest, MembersRequest, Request};
use quorate_mvcc::{CompareTarget, Error as StoreError, RequestOp, TxnRequest};

use super::kv::contains;
use super::request_kinds::{Part, any_part, operations};
use super::require;

/// etcd's default limit on the operations of a transaction.
pub const MAX_OPERATIONS: usize = 128;
/// How deep transactions may nest.
pub const MAX_DEPTH: usize = 32;
/// In seconds.
pub const MAX_TTL: u64 = 9_000_000_000;
/// Upper bounds on the bytes that encoding adds to each part of a request, and to the whole.
const PART_OVERHEAD: usize = 96;
const REQUEST_OVERHEAD: usize = 512;

/// Returns the first error in request order. Duplicate keys are checked last.
pub fn validate(request: &Request) -> Result<(), Error> {
    match request {
        Request::Range(range) => validate_part(Part::Range(range)),
        Request::Put(put) => validate_part(Part::Put(put)),
        Request::DeleteRange(delete) => validate_part(Part::Delete(delete)),
        Request::Txn(txn) => {
            validate_txn(txn, 0, 1)?;
            collect_writes(txn, &mut Vec::new())
        }
        Request::Lease(LeaseRequest::Grant { ttl, .. }) => {
            require(ttl.0 <= MAX_TTL, StoreError::TtlTooLarge)
        }
        Request::Members(
            MembersRequest::Add { peer_urls: urls, .. }
            | MembersRequest::Update { peer_urls: urls, .. },
        ) => require(!urls.is_empty() && urls.iter().all(|url| is_peer_url(url)), Error::BadUrls),
        Request::Auth(AuthRequest::Authenticate { checked, .. }) => {
            require(*checked > AuthRevision(0), AuthError::OldRevision)
        }
        _ => Ok(()),
    }
}

fn validate_part(part: Part<'_>) -> Result<(), Error> {
    require(!part.keys().0.is_empty(), StoreError::EmptyKey)?;
    let Part::Put(put) = part else { return Ok(()) };
    require(!put.ignore_value || put.value.is_empty(), StoreError::ValueProvided)?;
    require(!put.ignore_lease || put.lease.is_none(), StoreError::LeaseProvided)
}

/// `outer` is the sum of the longest lists of the transactions around this one.
fn validate_txn(txn: &TxnRequest, outer: usize, depth: usize) -> Result<(), Error> {
    let length = outer + txn.compare.len().max(txn.success.len()).max(txn.failure.len());
    require(length <= MAX_OPERATIONS && depth <= MAX_DEPTH, StoreError::TooManyOperations)?;
    txn.compare.iter().map(Part::Compare).try_for_each(validate_part)?;
    operations(txn).try_for_each(|operation| match operation {
        RequestOp::Range(range) => validate_part(Part::Range(range)),
        RequestOp::Put(put) => validate_part(Part::Put(put)),
        RequestOp::DeleteRange(delete) => validate_part(Part::Delete(delete)),
        RequestOp::Txn(nested) => validate_txn(nested, length, depth + 1),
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
            require(!writes[known..].iter().any(collides), StoreError::DuplicateKey)?;
        }
    }
    Ok(())
}

/// A peer URL names a socket's path, or a host and a port and nothing else.
fn is_peer_url(url: &str) -> bool {
    match url.split(['/', ':']).collect::<Vec<_>>()[..] {
        ["http" | "https", "", "", host, port] => !host.is_empty() && port.parse::<u16>().is_ok(),
        ["unix" | "unixs", ref path @ ..] => path.iter().any(|part| !part.is_empty()),
        _ => false,
    }
}

/// An upper bound on the size of a request's entry.
pub fn encoded_bytes(request: &Request) -> usize {
    let mut bytes = REQUEST_OVERHEAD;
    any_part(request, |part| {
        let value = match part {
            Part::Put(put) => put.value.len(),
            Part::Compare(quorate_mvcc::Compare {
                target: CompareTarget::Value(value), ..
            }) => value.len(),
            _ => 0,
        };
        bytes += part.keys().0.len() + part.keys().1.len() + value + PART_OVERHEAD;
        false
    });
    bytes
}
