//! Keeps a lease alive from the arrival of its renewal until the answer.
//!
//! An answer needs a quorum, and sometimes a disk. A later deadline needs neither, since it promises
//! nothing to anybody. So the leader extends a lease as soon as a renewal arrives that the applied
//! permissions allow, and again while that waits: its holder may send no other until it has an answer.

use std::collections::{BTreeMap, BTreeSet};

use quorate_auth::Tokens;
use quorate_mvcc::LeaseId;

use super::renewal_streams::RenewalStreams;
use super::{Leases, permissions, send};
use crate::action_queue::Actions;
use crate::api::leases::{LeaseMessage, Renewer};
use crate::core::Core;
use crate::requests::PendingRequests;
use crate::requests::lease_queries::{QueryKind, Requester};

/// The leader extends this many leases in about a step.
const MAX_IDS_PER_MESSAGE: usize = 2_048;

impl Leases {
    /// Extends the leases that a client of this member renews, or asks the leader to.
    pub(crate) fn extend(
        &mut self,
        credential: Option<&str>,
        ids: impl IntoIterator<Item = LeaseId>,
        core: &Core,
        tokens: &mut Tokens,
        actions: &mut Actions,
    ) {
        let Some(leader) = core.consensus.raft.leader() else { return };
        // An old state vouches for nobody, but the leader may need no login.
        let renewer = match core.state.is_caught_up() {
            true => permissions::renewer_of(credential, core, tokens),
            false => Ok(Renewer::Anonymous),
        };
        let Ok(renewer) = renewer else { return };
        if leader == core.config.id {
            return self.extend_as_leader(&renewer, ids, core);
        }
        let ids =
            Vec::from_iter(ids.into_iter().filter(|id| !permissions::forbids(&renewer, *id, core)));
        for ids in ids.chunks(MAX_IDS_PER_MESSAGE) {
            let message = LeaseMessage::Extend { ids: ids.to_vec(), renewer: renewer.clone() };
            send(leader, self.queries.next_number(), message, core, actions);
        }
    }

    /// It has an effect only while the lessor runs, and so after this member has applied all that
    /// earlier leaders have committed.
    pub(super) fn extend_as_leader(
        &mut self,
        renewer: &Renewer,
        ids: impl IntoIterator<Item = LeaseId>,
        core: &Core,
    ) {
        for id in ids {
            if let Some(lease) = core.state.store.leases().get(id)
                && !permissions::forbids(renewer, id, core)
            {
                self.lessor.renew(id, lease.ttl);
            }
        }
    }

    /// Extends the leases whose renewals have waited at this member for a while. A peer does so for
    /// its own clients.
    pub(crate) fn extend_for_waiting_renewals(
        &mut self,
        streams: &RenewalStreams,
        core: &Core,
        requests: &mut PendingRequests,
        actions: &mut Actions,
    ) {
        if core.now < self.next_extension {
            return;
        }
        let interval_ns = core.config.read_retry_ns / 2;
        self.next_extension = core.now.after(interval_ns);
        let singles = requests.reads.lease_queries().filter_map(|query| match &query.requester {
            Requester::Client(_, credential) if query.kind == QueryKind::Renewal => {
                Some((credential.as_deref(), query.id, query.deadline))
            }
            _ => None,
        });
        // A renewal has no time of arrival, but its deadline follows from that.
        let of_newest = core.now.after(core.config.request_timeout_ns);
        let mut by_client = BTreeMap::<_, BTreeSet<_>>::new();
        for (credential, id, deadline) in streams.unanswered().chain(singles) {
            if deadline.after(interval_ns) <= of_newest {
                by_client.entry(credential).or_default().insert(id);
            }
        }
        for (credential, ids) in by_client {
            self.extend(credential, ids, core, &mut requests.tokens, actions);
        }
    }
}
