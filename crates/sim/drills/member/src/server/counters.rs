//! What a member's metrics have to count, by the model's answers.

use quorate_member::{Activity, LeaseRequest, Request, ResponseBody};
use quorate_mvcc::{RequestOp, ResponseOp};
use quorate_oracle::etcd_model::Outcome;

/// Counts a request that a member has applied or answered. `is_own`: it has made the request itself.
pub(super) fn count(counters: &mut Activity, request: &Request, outcome: &Outcome, is_own: bool) {
    let Ok(response) = outcome else { return };
    let mut executed = Vec::new();
    match (request.clone(), response.clone()) {
        (Request::Range(range), _) => executed.push((RequestOp::Range(range), None)),
        (Request::Put(put), _) => executed.push((RequestOp::Put(put), None)),
        (Request::DeleteRange(delete), _) => executed.push((RequestOp::DeleteRange(delete), None)),
        (Request::Txn(txn), ResponseBody::Txn(response)) => {
            counters.txns += 1;
            executed.push((RequestOp::Txn(txn), Some(ResponseOp::Txn(response))));
        }
        (Request::Lease(LeaseRequest::Grant { .. }), _) => counters.leases_granted += 1,
        (Request::Lease(LeaseRequest::Revoke(_)), _) => {
            counters.leases_revoked += 1;
            counters.leases_expired += u64::from(is_own);
        }
        _ => {}
    }
    while let Some(operation) = executed.pop() {
        match operation {
            (RequestOp::Range(_), _) => counters.ranges += 1,
            (RequestOp::DeleteRange(_), _) => counters.deletes += 1,
            (RequestOp::Put(put), _) => {
                counters.puts += 1;
                counters.put_bytes += (put.key.len() + put.value.len()) as u64;
            }
            (RequestOp::Txn(txn), Some(ResponseOp::Txn(response))) => {
                let branch = if response.succeeded { txn.success } else { txn.failure };
                executed.extend(branch.into_iter().zip(response.responses.into_iter().map(Some)));
            }
            (RequestOp::Txn(_), _) => unreachable!("the model answers each transaction"),
        }
    }
}
