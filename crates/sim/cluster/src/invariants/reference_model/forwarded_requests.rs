//! A message that passes a request on to the leader says what a client has asked, and the leader
//! acts on it once.

use prost::Message as _;
use quorate_member::{
    Entry, EntryKind, LeaseMessage, LeaseRequest, MembersRequest, PeerMessage, Request, membership,
};
use quorate_oracle::symptom::Symptom;
use quorate_proto::quoratepb::LeaderRequest;
use quorate_proto::quoratepb::leader_request::Request as Encoded;
use quorate_raft::{NodeId, Term};

use super::log_entries::becomes;
use super::{MemberRecord, Verdict};
use crate::invariants::Change;
use crate::nodes::MemberNode;

impl MemberRecord {
    /// The network may deliver a forwarded change of the membership twice.
    pub(super) fn check_copy(&mut self, change: &Change<'_>) -> Verdict {
        let Some(asked) = change.activity.asked else { return Ok(()) };
        if !self.asked.contains(&asked) {
            self.asked.push(asked);
            return Ok(());
        }
        let refuses = |it: &PeerMessage| matches!(it, PeerMessage::Refuse { .. });
        let acts =
            change.group != change.group_before || change.activity.forwarded.iter().any(refuses);
        (!acts).then_some(()).ok_or_else(|| {
            Symptom::new("acts-twice", format!("acts on a second copy of {asked:?}"))
        })
    }

    pub(super) fn check_forwarded(&self, message: &PeerMessage, node: &MemberNode) -> Verdict {
        let forwarded = match *message {
            PeerMessage::Propose { ref payload, .. } if !payload.is_empty() => {
                Entry { term: Term(0), kind: EntryKind::Request, payload: payload.clone() }
                    .request()
            }
            PeerMessage::Ask { term: Term(1..), ref payload, .. } => for_leader(payload),
            PeerMessage::Lease { message: LeaseMessage::Ask { id, renews, .. }, .. } => {
                let query = LeaseRequest::TimeToLive { id, keys: false };
                Some(Request::Lease(if renews { LeaseRequest::KeepAlive(id) } else { query }))
            }
            _ => return Ok(()),
        };
        let forwarded = forwarded.ok_or_else(|| {
            Symptom::new("forwards-garbage", "passes a message on that is no request")
        })?;
        let is_asked = node.requests().any(|asked| match (asked, &forwarded) {
            // The member reads a lease's keys from its own store.
            (&Request::Lease(LeaseRequest::TimeToLive { id, .. }), _) => {
                forwarded == Request::Lease(LeaseRequest::TimeToLive { id, keys: false })
            }
            _ => becomes(&self.as_proposed(asked), &forwarded),
        });
        let is_right = is_asked || self.may_propose(&forwarded);
        is_right.then_some(()).ok_or_else(|| {
            Symptom::new(
                "forwards-unasked",
                format!("passes on what no client waits for: {forwarded:?}"),
            )
            .about(&[&format!("{forwarded:?}")])
        })
    }
}

/// Decodes a membership change or a transfer without the member's decoder for them.
fn for_leader(payload: &[u8]) -> Option<Request> {
    Some(match LeaderRequest::decode(payload).ok()?.request? {
        Encoded::Change(change) => Request::ChangeMembers(membership::decode(&change).ok()?),
        Encoded::Transfer(to) => Request::TransferLeadership(NodeId(to)),
        Encoded::Add(it) => {
            let (id, peer_urls, is_learner) = (NodeId(it.id), it.peer_urls, it.is_learner);
            Request::Members(MembersRequest::Add { id, peer_urls, is_learner })
        }
        Encoded::Remove(id) => Request::Members(MembersRequest::Remove(NodeId(id))),
        Encoded::Promote(id) => Request::Members(MembersRequest::Promote(NodeId(id))),
    })
}
