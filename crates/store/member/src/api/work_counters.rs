//! Counts a member's work, for metrics. No decision depends on these counts.

use quorate_mvcc::{PutRequest, RequestOp, ResponseOp, TxnRequest, TxnResponse};

use crate::api::error::Error;
use crate::api::leases::LeaseRequest;
use crate::api::request::{Request, ResponseBody};

/// What a member has done since its start. It counts a write when it applies it, so also when it
/// replays its log, and a read when it answers it. Refused requests do not count.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Activity {
    /// Ranges, those in transactions included.
    pub ranges: u64,
    /// Puts, those in transactions included.
    pub puts: u64,
    /// The size of the keys and values of these puts.
    pub put_bytes: u64,
    /// Deletions of a key or a range, those in transactions included.
    pub deletes: u64,
    /// Transactions, without those that are nested in others.
    pub txns: u64,
    /// Leases that were granted.
    pub leases_granted: u64,
    /// Leases that have ended, by a client's request or by expiry.
    pub leases_revoked: u64,
    /// Leases that this member has ended as the leader, since their time was over.
    pub leases_expired: u64,
    /// How often the leader's read index took so long that the member asked again.
    pub slow_read_indexes: u64,
    /// Reads that timed out.
    pub failed_reads: u64,
}

impl Activity {
    /// Counts a successful request. `is_own` is true if the request originated at this member.
    pub(crate) fn count(
        &mut self,
        request: &Request,
        result: &Result<ResponseBody, Error>,
        is_own: bool,
    ) {
        let Ok(response) = result else { return };
        match (request, response) {
            (Request::Range(_), _) => self.ranges += 1,
            (Request::Put(put), _) => self.count_put(put),
            (Request::DeleteRange(_), _) => self.deletes += 1,
            (Request::Txn(txn), ResponseBody::Txn(response)) => {
                self.txns += 1;
                self.count_branch(txn, response);
            }
            (Request::Lease(LeaseRequest::Grant { .. }), _) => self.leases_granted += 1,
            (Request::Lease(LeaseRequest::Revoke(revoke)), _) => {
                self.leases_revoked += 1;
                // Only a leader that expires a lease names its grant.
                self.leases_expired += u64::from(is_own && revoke.grant.is_some());
            }
            _ => {}
        }
    }

    fn count_put(&mut self, put: &PutRequest) {
        self.puts += 1;
        self.put_bytes += (put.key.len() + put.value.len()) as u64;
    }

    fn count_branch(&mut self, txn: &TxnRequest, response: &TxnResponse) {
        let branch = if response.succeeded { &txn.success } else { &txn.failure };
        for (operation, response) in branch.iter().zip(&response.responses) {
            match operation {
                RequestOp::Range(_) => self.ranges += 1,
                RequestOp::Put(put) => self.count_put(put),
                RequestOp::DeleteRange(_) => self.deletes += 1,
                RequestOp::Txn(nested) => {
                    if let ResponseOp::Txn(response) = response {
                        self.count_branch(nested, response);
                    }
                }
            }
        }
    }
}
