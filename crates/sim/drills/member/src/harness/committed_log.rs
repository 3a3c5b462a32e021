//! The committed log, with the outcomes that the reference model gives its entries.

use prost::Message as _;
use quorate_auth::{AuthRevision, Identity};
use quorate_member::{EntryKind, Error, Member, Request};
use quorate_oracle::etcd_model::{Model, Outcome};
use quorate_proto::etcdserverpb::InternalRaftRequest;
use quorate_raft::{LogIndex, NodeId};

pub(crate) struct CommittedLog {
    pub(crate) model: Model,
    pub(crate) entries: Vec<Logged>,
}

pub(crate) struct Logged {
    pub(crate) index: LogIndex,
    /// The member that a client has asked; `None` for a member's own request.
    pub(crate) asked: Option<NodeId>,
    pub(crate) sender: Option<Identity>,
    pub(crate) request: Request,
    pub(crate) outcome: Outcome,
}

impl CommittedLog {
    pub(crate) fn new() -> CommittedLog {
        CommittedLog { model: Model::new(), entries: Vec::new() }
    }

    /// Feeds the model with the entries that this member is the first to apply.
    pub(crate) fn follow(&mut self, member: &Member) {
        while self.model.last_index() < member.applied() {
            let index = self.model.last_index().next();
            let entry = member.entry(index).expect("the first to apply an entry still has it");
            if entry.kind == EntryKind::Change {
                self.model.reconfigure(member.view().configuration.clone(), &[]);
                continue;
            }
            let Some(request) = entry.request() else {
                self.model.skip();
                continue;
            };
            let decoded = InternalRaftRequest::decode(entry.payload.clone()).ok();
            let header = decoded.and_then(|it| it.header).expect("a request has a header");
            let revision = AuthRevision(header.auth_revision);
            let asked = (revision.0 != u64::MAX).then_some(NodeId(header.requester_member_id));
            let sender = (revision.0 > 0).then_some(Identity { user: header.username, revision });
            let outcome = self.model.apply(sender.as_ref(), &request);
            self.entries.push(Logged { index, asked, sender, request, outcome });
        }
    }

    pub(crate) fn has_auth(&self, at: LogIndex) -> bool {
        self.model.state(at).auth.enabled
    }

    pub(crate) fn admit(
        &self,
        at: LogIndex,
        credential: Option<&str>,
        request: &Request,
    ) -> Result<(), Error> {
        self.model.admit(at, self.model.identify(at, credential)?.as_ref(), request)
    }
}
