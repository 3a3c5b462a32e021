//! The requests that etcd refuses whatever its store holds.

use quorate_auth::{AuthRevision, Error as AuthError, Request as AuthRequest};
use quorate_member::{Error, LeaseRequest, MembersRequest, Request};
use quorate_mvcc::CompareTarget;
use quorate_mvcc_reference::Part;
pub use quorate_mvcc_reference::validation::{MAX_DEPTH, MAX_OPERATIONS, MAX_TTL};
use quorate_mvcc_reference::validation::{validate_part, validate_ttl, validate_txn};

use super::request_kinds::any_part;
use super::require;

/// Upper bounds on the bytes that encoding adds to each part of a request, and to the whole.
const PART_OVERHEAD: usize = 96;
const REQUEST_OVERHEAD: usize = 512;

/// Returns the first error in request order. Duplicate keys are checked last.
pub fn validate(request: &Request) -> Result<(), Error> {
    match request {
        Request::Range(range) => Ok(validate_part(Part::Range(range))?),
        Request::Put(put) => Ok(validate_part(Part::Put(put))?),
        Request::DeleteRange(delete) => Ok(validate_part(Part::Delete(delete))?),
        Request::Txn(txn) => Ok(validate_txn(txn)?),
        Request::Lease(LeaseRequest::Grant { ttl, .. }) => Ok(validate_ttl(*ttl)?),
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
