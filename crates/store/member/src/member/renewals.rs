//! Takes the requests of streams of renewals, and begins their renewals.

use quorate_mvcc::StreamId;
use quorate_vfs::Disk;

use super::Member;
use crate::api::renewals::RenewalRequest;
use crate::features::leases::enqueue_query;

impl Member {
    pub(super) fn handle_renewals(&mut self, stream: StreamId, request: RenewalRequest) {
        self.extend_on_arrival(&request);
        self.renewals.handle(stream, request, &self.core);
    }

    fn extend_on_arrival(&mut self, request: &RenewalRequest) {
        let Member { core, requests, actions, renewals, .. } = self;
        let forwards = !core.consensus.leads() && core.state.is_caught_up();
        let (credential, ids) = match request {
            // The leader extends each lease when it gets the renewal itself.
            RenewalRequest::Renew { leases, .. }
                if forwards && renewals.has_room_for(leases.len()) =>
            {
                return;
            }
            RenewalRequest::Renew { credential, leases } => {
                (credential, leases.iter().flatten().copied().collect())
            }
            RenewalRequest::Extend { credential, leases } => (credential, leases.clone()),
            RenewalRequest::Close => return,
        };
        self.leases.extend(credential.as_deref(), ids, core, &mut requests.tokens, actions);
        self.carry_out_actions();
    }

    /// How many renewals of streams and of peers are under way. They have limits of their own, and
    /// do not count as [waiting](Member::waiting): their number follows that of the leases, and a
    /// refusal would cost a client all of those.
    #[must_use]
    pub fn renewals_under_way(&self) -> usize {
        self.requests.reads.bulk_renewals() + self.leases.forwarded_bulk_renewals()
    }

    /// Begins as many renewals as may be under way. A follower forwards them at once.
    pub(super) fn begin_renewals(&mut self, disk: &dyn Disk) {
        if !self.renewals.can_begin() {
            return;
        }
        while let Some(query) = self.renewals.begin_next() {
            enqueue_query(query, &self.core, &mut self.requests);
        }
        self.answer_confirmed_reads(disk);
    }
}
