//! The requests that a member gives its store, and their short form for reports.

use std::fmt;

use quorate_mvcc::{
    CompactRequest, CompactResponse, DeleteRangeRequest, Failure, LeaseCheckpoint,
    LeaseGrantRequest, LeaseGrantResponse, LeaseRevokeRequest, LeaseRevokeResponse, PutRequest,
    RangeRequest, RequestOp, ResponseOp, Revision, Store, TxnRequest,
};
use quorate_mvcc_reference::{Part, any_part};
use quorate_vfs::Disk;

#[derive(Clone, Debug)]
pub enum Request {
    Range(RangeRequest),
    Put(PutRequest),
    DeleteRange(DeleteRangeRequest),
    Txn(TxnRequest),
    Compact(Revision),
    Grant(LeaseGrantRequest),
    Revoke(LeaseRevokeRequest),
    CheckpointLease(LeaseCheckpoint),
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Response {
    Keys(ResponseOp),
    Compacted(CompactResponse),
    Granted(LeaseGrantResponse),
    Revoked(LeaseRevokeResponse),
    Checkpointed,
}

pub type Outcome = Result<Response, Failure>;

pub fn execute(store: &mut Store, disk: &dyn Disk, request: &Request) -> Outcome {
    use Response::Keys;
    Ok(match request {
        Request::Range(range) => Keys(ResponseOp::Range(store.reader(disk).range(range)?)),
        Request::Put(put) => Keys(ResponseOp::Put(store.applier(disk).put(put)?)),
        Request::DeleteRange(it) => {
            Keys(ResponseOp::DeleteRange(store.applier(disk).delete_range(it)?))
        }
        Request::Txn(txn) => Keys(ResponseOp::Txn(store.applier(disk).txn(txn)?)),
        &Request::Compact(revision) => {
            Response::Compacted(store.compact(&CompactRequest { revision })?)
        }
        Request::Grant(grant) => Response::Granted(store.grant_lease(grant)?),
        Request::Revoke(revoke) => Response::Revoked(store.applier(disk).revoke_lease(revoke)?),
        &Request::CheckpointLease(checkpoint) => {
            store.checkpoint_leases(&[checkpoint]);
            Response::Checkpointed
        }
    })
}

impl Request {
    pub(crate) fn of(operation: &RequestOp) -> Request {
        match operation.clone() {
            RequestOp::Range(range) => Request::Range(range),
            RequestOp::Put(put) => Request::Put(put),
            RequestOp::DeleteRange(delete) => Request::DeleteRange(delete),
            RequestOp::Txn(txn) => Request::Txn(txn),
        }
    }

    /// The conditions and operations of all branches.
    pub(crate) fn parts(&self) -> Vec<Part<'_>> {
        let mut parts = Vec::new();
        match self {
            Request::Range(range) => parts.push(Part::Range(range)),
            Request::Put(put) => parts.push(Part::Put(put)),
            Request::DeleteRange(delete) => parts.push(Part::Delete(delete)),
            Request::Txn(txn) => {
                any_part(txn, &mut |part| {
                    parts.push(part);
                    false
                });
            }
            _ => {}
        }
        parts
    }
}

impl fmt::Display for Request {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let parts = Vec::from_iter(self.parts().into_iter().map(describe)).join("; ");
        match self {
            Request::Txn(_) => write!(f, "transaction: {parts}"),
            Request::Compact(revision) => write!(f, "compact at {revision}"),
            Request::Grant(grant) => write!(f, "grant {:?} for {} s", grant.id, grant.ttl.0),
            Request::Revoke(revoke) => write!(f, "revoke {:?}", revoke.id),
            Request::CheckpointLease(it) => write!(f, "{:?} has {:?} left", it.id, it.remaining),
            _ => f.write_str(&parts),
        }
    }
}

fn describe(part: Part<'_>) -> String {
    let keys = show_range(part.keys());
    match part {
        Part::Compare(_) => format!("compare {keys}"),
        Part::Range(range) => format!("get {keys}{}", show_options(range)),
        Part::Put(put) => format!("put {keys}, {} bytes{}", put.value.len(), show_options(put)),
        Part::Delete(delete) => format!("delete {keys}{}", show_options(delete)),
    }
}

pub(crate) fn show_range((key, range_end): (&[u8], &[u8])) -> String {
    let show = |key: &[u8]| key[..key.len().min(8)].escape_ascii().to_string();
    match range_end {
        [] => show(key),
        [0] => format!("{}..", show(key)),
        _ => format!("{}..{}", show(key), show(range_end)),
    }
}

/// The fields of a request that are set, apart from its keys and its value.
pub(crate) fn show_options<T: fmt::Debug + Default>(request: &T) -> String {
    let unset = format!("{:?}", T::default());
    let all = format!("{request:?}");
    let fields = all.split([',', '{', '}']).filter(|it| !it.contains('"') && !unset.contains(it));
    fields.map(|field| format!(",{}", field.trim_end().trim_end_matches(": true"))).collect()
}
