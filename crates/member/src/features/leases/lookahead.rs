//! Finds the committed entries that a renewal has to wait for, among those that are not applied.
//!
//! A member applies only what is on its own disk, which may be slow. But few entries can change the
//! answer to a renewal: those about its lease, about alarms, and about authentication.

use std::collections::BTreeMap;

use quorate_mvcc::{LeaseId, LeaseRevokeRequest};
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
            for index in (self.decoded.max(applied).next().0..=committed.0).map(LogIndex) {
                let entry = core.consensus.journal.get(index);
                self.note(index, entry.expect("a leader has its committed entries").request());
            }
            self.decoded = committed;
        }
        let of_lease = self.last_of_lease.get(&lease).copied().unwrap_or_default();
        of_lease.max(self.last_of_all).min(committed)
    }

    fn note(&mut self, index: LogIndex, request: Option<Request>) {
        match request {
            Some(Request::Lease(
                LeaseRequest::Grant { id: Some(id), .. }
                | LeaseRequest::Revoke(LeaseRevokeRequest { id, .. }),
            )) => drop(self.last_of_lease.insert(id, index)),
            Some(Request::Auth(_) | Request::Alarm(_)) => self.last_of_all = index,
            // The lessor knows the checkpoints that are in flight.
            _ => {}
        }
    }
}

#[cfg(test)]
mod tests;
