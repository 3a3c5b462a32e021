//! Finds the committed entries that a renewal has to wait for, among those that are not applied.
//!
//! A member applies only what is on its own disk, which may be slow. But few entries can change the
//! answer to a renewal: those about its lease, about alarms, and about authentication. For a user with
//! limited permissions, so can those that attach a key to the lease.

use std::collections::BTreeMap;

use quorate_auth::Request as AuthRequest;
use quorate_mvcc::{LeaseId, LeaseRevokeRequest, PutRequest, RequestOp, TxnRequest};
use quorate_raft::LogIndex;

use crate::api::leases::LeaseRequest;
use crate::api::request::Request;
use crate::core::Core;

/// Decoding more entries than this would take several steps. Renewals then wait for all of them.
const MAX_ENTRIES: u64 = 4_096;

/// Committed entries never change, so each is decoded once.
#[derive(Debug, Default)]
pub(super) struct Lookahead {
    /// The last entry that was decoded.
    decoded: LogIndex,
    /// For each lease, the last entry that grants or revokes it.
    last_of_lease: BTreeMap<LeaseId, LogIndex>,
    /// For each lease, the last entry that may attach a key to it.
    last_attachment: BTreeMap<LeaseId, LogIndex>,
    /// The last entry that may concern any renewal.
    last_of_all: LogIndex,
}

impl Lookahead {
    /// An index from which on the state is the same for a renewal of `lease` as at `committed`.
    pub(super) fn needed_by(
        &mut self,
        lease: LeaseId,
        committed: LogIndex,
        core: &Core,
    ) -> LogIndex {
        let applied = core.state.applied;
        if committed.0.saturating_sub(applied.0) > MAX_ENTRIES {
            return committed;
        }
        if self.decoded < committed {
            self.last_of_lease.retain(|_, index| *index > applied);
            self.last_attachment.retain(|_, index| *index > applied);
            for index in (self.decoded.max(applied).next().0..=committed.0).map(LogIndex) {
                let entry = core.consensus.journal.get(index);
                self.note(index, entry.expect("a leader has its committed entries").request());
            }
            self.decoded = committed;
        }
        let of_lease = self.last_of_lease.get(&lease).copied().unwrap_or_default();
        of_lease.max(self.last_of_all).min(committed)
    }

    /// The last entry that may attach a key to `lease`, of those that [`Lookahead::needed_by`] has seen.
    pub(super) fn last_attachment(&self, lease: LeaseId) -> LogIndex {
        self.last_attachment.get(&lease).copied().unwrap_or_default()
    }

    fn note(&mut self, index: LogIndex, request: Option<Request>) {
        match request {
            Some(Request::Lease(
                LeaseRequest::Grant { id: Some(id), .. }
                | LeaseRequest::Revoke(LeaseRevokeRequest { id, .. }),
            )) => drop(self.last_of_lease.insert(id, index)),
            // A login changes nobody's permissions.
            Some(Request::Auth(AuthRequest::Authenticate { .. })) => {}
            Some(Request::Put(put)) => self.note_put(index, &put),
            Some(Request::Txn(txn)) => self.note_txn(index, &txn),
            Some(Request::Auth(_) | Request::Alarm(_)) => self.last_of_all = index,
            // The lessor knows the checkpoints that are in flight.
            _ => {}
        }
    }

    fn note_put(&mut self, index: LogIndex, put: &PutRequest) {
        self.last_attachment.extend(put.lease.map(|lease| (lease, index)));
    }

    fn note_txn(&mut self, index: LogIndex, txn: &TxnRequest) {
        for operation in txn.success.iter().chain(&txn.failure) {
            match operation {
                RequestOp::Put(put) => self.note_put(index, put),
                RequestOp::Txn(nested) => self.note_txn(index, nested),
                RequestOp::Range(_) | RequestOp::DeleteRange(_) => {}
            }
        }
    }
}

#[cfg(test)]
mod tests;
