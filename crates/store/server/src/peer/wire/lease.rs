//! Converts the messages between members about leases to frames, and back.

use quorate_auth::{AuthRevision, Identity};
use quorate_member::{LeaseMessage, LeaseState, PeerMessage, RenewalVerdict, Renewer};
use quorate_mvcc::{GrantNumber, LeaseId, Ttl};
use quorate_proto::quoratepb as pb;
use quorate_proto::quoratepb::lease::Message;
use quorate_raft::{LogIndex, NodeId};

use super::WireError;

pub(super) fn to_wire(
    (from, to): (NodeId, NodeId),
    question: u64,
    message: LeaseMessage,
) -> pb::Lease {
    let message = match message {
        LeaseMessage::Ask { id, renews, renewer } => Message::Ask(pb::LeaseQuestion {
            id: LeaseId::to_wire(Some(id)),
            renews,
            renewer: from_renewer(renewer),
            extends: Vec::new(),
        }),
        LeaseMessage::Extend { ids, renewer } => Message::Ask(pb::LeaseQuestion {
            id: LeaseId::to_wire(ids.first().copied()),
            renews: false,
            renewer: from_renewer(renewer),
            extends: ids.into_iter().map(Some).map(LeaseId::to_wire).collect(),
        }),
        LeaseMessage::Tell { applied, state, verdict } => Message::Tell(pb::LeaseAnswer {
            applied: applied.0,
            state: state
                .map(|state| pb::LeaseState { grant: state.grant.0, remaining: state.remaining.0 }),
            is_permitted: verdict == RenewalVerdict::Permitted,
            is_refused: verdict == RenewalVerdict::Refused,
        }),
    };
    pb::Lease { from: from.0, to: to.0, question, message: Some(message) }
}

pub(super) fn from_wire(lease: pb::Lease) -> Result<PeerMessage, WireError> {
    let message = match lease.message.ok_or(WireError::Empty)? {
        Message::Ask(pb::LeaseQuestion { id, renews, renewer, extends }) if extends.is_empty() => {
            let missing = WireError::Missing { kind: "LeaseQuestion", field: "id" };
            let id = LeaseId::from_wire(id).ok_or(missing)?;
            LeaseMessage::Ask { id, renews, renewer: to_renewer(renewer) }
        }
        Message::Ask(pb::LeaseQuestion { renewer, extends, .. }) => LeaseMessage::Extend {
            ids: extends.into_iter().filter_map(LeaseId::from_wire).collect(),
            renewer: to_renewer(renewer),
        },
        Message::Tell(pb::LeaseAnswer { applied, state, is_permitted, is_refused }) => {
            let state = state.map(|state| LeaseState {
                grant: GrantNumber(state.grant),
                remaining: Ttl(state.remaining),
            });
            let verdict = match (is_refused, is_permitted) {
                (true, _) => RenewalVerdict::Refused,
                (false, true) => RenewalVerdict::Permitted,
                (false, false) => RenewalVerdict::Undecided,
            };
            LeaseMessage::Tell { applied: LogIndex(applied), state, verdict }
        }
    };
    let (from, to) = (NodeId(lease.from), NodeId(lease.to));
    Ok(PeerMessage::Lease { from, to, question: lease.question, message })
}

fn from_renewer(renewer: Renewer) -> Option<pb::Renewer> {
    match renewer {
        Renewer::Unnamed => None,
        Renewer::Anonymous => Some(pb::Renewer::default()),
        Renewer::User(Identity { user, revision }) => {
            Some(pb::Renewer { user, auth_revision: revision.0 })
        }
    }
}

fn to_renewer(renewer: Option<pb::Renewer>) -> Renewer {
    match renewer {
        None => Renewer::Unnamed,
        Some(pb::Renewer { user, .. }) if user.is_empty() => Renewer::Anonymous,
        Some(pb::Renewer { user, auth_revision }) => {
            Renewer::User(Identity { user, revision: AuthRevision(auth_revision) })
        }
    }
}
