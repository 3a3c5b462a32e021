//! Feeds the committed log to the model, and requires a cause for each entry.
//!
//! The member's decoder reads an entry, but is not trusted: the result has to equal a request that
//! a client sent to the entry's requester. Each request justifies one entry, and a refused one
//! none.

use std::borrow::Cow;

use prost::Message as _;
use quorate_auth::{AuthRevision, Identity};
use quorate_member::{
    AlarmKind, AlarmRequest, Attributes, EntryKind, LeaseRequest, Member, MembersRequest, Request,
};
use quorate_mvcc::Ttl;
use quorate_oracle::consensus::quorum::{Group, Members};
use quorate_oracle::consensus::slot_at;
use quorate_oracle::etcd_model::validation::validate;
use quorate_oracle::etcd_model::{Outcome, Route};
use quorate_oracle::symptom::Symptom;
use quorate_proto::etcdserverpb::RequestHeader;
use quorate_proto::quoratepb::ChangeContext;
use quorate_proto::raftpb::ConfChangeV2;
use quorate_raft::{Configuration, LogIndex};

use super::{AsDocumented, MemberRecord, Verdict};
use crate::invariants::ShadowCluster;
use crate::nodes::Call;

/// A client's entry, and its outcome in the model.
#[derive(Debug)]
pub(super) struct ClientEntry {
    pub(super) index: LogIndex,
    pub(super) sender: Option<Identity>,
    pub(super) request: Request,
    pub(super) outcome: Outcome,
}

/// The header of an `InternalRaftRequest`.
#[derive(prost::Message)]
struct Envelope {
    #[prost(message, required, tag = "100")]
    header: RequestHeader,
}

impl AsDocumented {
    /// Feeds the next entry to the model. The first member to apply it still has it in its log.
    pub(super) fn follow_entry(
        &mut self,
        member: &Member,
        node: usize,
        shadow: &ShadowCluster,
    ) -> Verdict {
        let index = self.model.last_index().next();
        let entry = member.entry(index).ok_or_else(|| {
            Symptom::new("unknown-entry", "has applied an entry that no member had")
        })?;
        if entry.kind == EntryKind::Change {
            let slot = slot_at(&shadow.members[node].log, index).expect("its log has the entry");
            let context = ConfChangeV2::decode(&entry.payload[..]).ok().and_then(|it| it.context);
            let joining = context.and_then(|it| ChangeContext::decode(it).ok()?.joining);
            let group = configuration(shadow.groups.get(slot.group).group);
            self.model.reconfigure(group, &joining.unwrap_or_default().peer_urls);
        } else if entry.payload.is_empty() {
            self.model.skip();
        } else {
            let decoded = Envelope::decode(&entry.payload[..]).ok().zip(entry.request());
            let (envelope, request) = decoded.ok_or_else(|| {
                Symptom::new("garbage-entry", "has applied an entry that is no request")
            })?;
            self.follow_request(envelope.header, request, entry.payload.len())?;
        }
        Ok(())
    }

    pub(super) fn follow_request(
        &mut self,
        header: RequestHeader,
        request: Request,
        bytes: usize,
    ) -> Verdict {
        let (index, revision) =
            (self.model.last_index().next(), AuthRevision(header.auth_revision));
        let wrong = |case, what| {
            Symptom::new(case, format!("has applied entry {index}, which {what}: {request:?}"))
                .about(&[&index, &format!("{request:?}")])
        };
        let requester = self.members.get_mut(header.requester_member_id.wrapping_sub(1) as usize);
        let requester = requester.ok_or_else(|| wrong("unproposed-entry", "no member proposed"))?;
        let is_own = revision.0 == u64::MAX && requester.may_propose(&request);
        if !is_own && !requester.take_proposed(&request) {
            return Err(wrong(
                "unsent-entry",
                "no client sent, or was refused, or was applied before",
            ));
        }
        if !is_own && (validate(&request).is_err() || bytes > requester.config.max_request_bytes) {
            return Err(wrong("invalid-entry", "is invalid or too large"));
        }
        let sender = (revision.0 > 0).then_some(Identity { user: header.username, revision });
        let outcome = self.model.apply(sender.as_ref(), &request);
        if let Request::Lease(lease) = &request {
            self.compared.leases_are_due = true;
            if outcome.is_ok() {
                self.no_early_expiry.entries.push((lease.clone(), is_own));
            }
        }
        if !is_own {
            requester.logged.push(ClientEntry { index, sender, request, outcome });
        }
        Ok(())
    }
}

impl MemberRecord {
    pub(super) fn note_call(&mut self, call: &Call) {
        if call.route == Route::Log {
            self.proposed.push(self.as_proposed(&call.request).into_owned());
        }
    }

    /// The request as the member proposes it: a lease's TTL is at least 1.5 election timeouts.
    pub(super) fn as_proposed<'a>(&self, request: &'a Request) -> Cow<'a, Request> {
        let Request::Lease(LeaseRequest::Grant { id, ttl }) = *request else {
            return Cow::Borrowed(request);
        };
        let min_ttl = Ttl((self.config.election_timeout_ns * 3 / 2).div_ceil(1_000_000_000));
        Cow::Owned(Request::Lease(LeaseRequest::Grant { id, ttl: ttl.max(min_ttl) }))
    }

    /// Removes a matching write from `proposed`. Returns whether there was one.
    pub(super) fn take_proposed(&mut self, request: &Request) -> bool {
        let found = (self.proposed.iter().rposition(|sent| sent == request))
            .or_else(|| self.proposed.iter().rposition(|sent| becomes(sent, request)));
        found.map(|position| self.proposed.remove(position)).is_some()
    }

    /// Whether a member makes such a request without a client. Other invariants judge when it may.
    pub(super) fn may_propose(&self, request: &Request) -> bool {
        let own = &self.config.attributes;
        match request {
            Request::Compact(_) => self.config.retention.is_some(),
            Request::Lease(LeaseRequest::Checkpoint(_)) => true,
            Request::Lease(LeaseRequest::Revoke(expiry)) => expiry.grant.is_some(),
            Request::Alarm(AlarmRequest::Activate(alarm)) => {
                alarm.kind == AlarmKind::Corrupt
                    || alarm.member == self.config.id && self.config.quota_bytes.is_some()
            }
            // The member republishes the peer URLs that an administrator has given it.
            Request::Members(MembersRequest::Publish { id, attributes }) => {
                let peer_urls = attributes.peer_urls.clone();
                *id == self.config.id && *attributes == Attributes { peer_urls, ..own.clone() }
            }
            Request::Members(MembersRequest::Speak(version)) => Some(*version) == own.version,
            _ => false,
        }
    }
}

/// Whether a proposed write may become this entry. The member chooses a positive id for a lease
/// without one.
pub(super) fn becomes(proposed: &Request, logged: &Request) -> bool {
    match (proposed, logged) {
        (
            Request::Lease(LeaseRequest::Grant { id: None, ttl }),
            Request::Lease(LeaseRequest::Grant { id, ttl: granted }),
        ) => ttl == granted && quorate_mvcc::LeaseId::to_wire(*id) > 0,
        _ => proposed == logged,
    }
}

fn configuration(group: Group) -> Configuration {
    let ids = |members: Members| members.ids().collect();
    Configuration {
        voters: ids(group.voters),
        outgoing: ids(group.outgoing),
        learners: ids(group.learners),
        learners_next: ids(group.learners_next),
        auto_leave: group.auto_leave,
    }
}
