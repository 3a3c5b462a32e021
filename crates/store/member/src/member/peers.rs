//! What a driver needs to know about the other members: whom to admit, and where to reach them.

use quorate_raft::{Change, MembershipChange};

use super::Member;
use crate::api::error::Error;
use crate::api::log_comparison::LogQuestion;
use crate::api::members::{KnownMember, MembersRequest};
use crate::api::request::ResponseBody;
use crate::codec::conf_change;
use crate::features::membership::admission::Admission;
use crate::features::membership::peer_logs;

impl Member {
    /// Sets the members that this one knew at its first start. They supply the names and addresses
    /// of founders that have not started yet, and those of a joining member's first peers.
    pub fn set_initial_members(&mut self, members: Vec<KnownMember>) {
        self.initial_members = members;
    }

    /// Which peers may connect.
    #[must_use]
    pub fn admission(&self) -> &Admission {
        &self.admission
    }

    /// What this member asks a peer that refuses it as [unknown](crate::Standing::Unknown). That
    /// peer's driver hands the question to its member, and the answer back.
    #[must_use]
    pub fn log_question(&self) -> LogQuestion {
        peer_logs::question(&self.core)
    }

    /// Whether there is another member that a repair can ask.
    #[must_use]
    pub fn has_peers(&self) -> bool {
        !self.core.consensus.repair_peers().is_empty()
    }

    /// The members of the applied configuration.
    #[must_use]
    pub fn members(&self) -> Vec<KnownMember> {
        let mut members = Vec::from_iter(self.core.state.cluster.members().cloned());
        self.fill_in_founders(&mut members);
        members
    }

    /// The members to which this one keeps a connection, and itself. Their addresses may still be
    /// unknown while a snapshot is installed.
    #[must_use]
    pub fn peers(&self) -> Vec<KnownMember> {
        let view = self.view();
        let unapplied = view.membership.changes(self.applied().next(), view.log.last_index());
        let added = unapplied
            .filter_map(|(index, _)| conf_change::context(&self.entry(index)?.payload).joining);
        let behind_holes = self.repair_from_peers.joiners();
        let others = self.initial_members.iter().chain(behind_holes).cloned();
        let known = Vec::from_iter(added.chain(self.members()).chain(others));
        let introduced = self.initial_members.iter().filter(|_| self.admission.is_joining());
        let introduced = introduced.chain(behind_holes);
        let mut ids = Vec::from_iter(self.admission.members().chain(introduced.map(|it| it.id)));
        ids.sort_unstable();
        ids.dedup();
        let describe = |id| {
            let unknown = || KnownMember { id, is_learner: false, attributes: Default::default() };
            known.iter().find(|member| member.id == id).cloned().unwrap_or_else(unknown)
        };
        ids.into_iter().map(describe).collect()
    }

    /// Notes that a peer has refused this member as removed. A leader sends a member nothing after
    /// it has appended its removal, so this is how a client that has asked for it here learns of it.
    pub fn note_removal(&mut self) {
        self.is_told_of_removal = true;
        let (own, present) = (self.core.config.id, self.view().configuration);
        let without = present.changed_by(&MembershipChange::single(Change::Remove(own)));
        let configuration = without.unwrap_or_else(|_| present.clone());
        let (revision, mut members) = (self.store().revision(), self.members());
        members.retain(|member| member.id != own);
        for token in self.requests.proposals.take_own_removals() {
            let (configuration, members) = (configuration.clone(), members.clone());
            self.reply(token, Ok(ResponseBody::Members { revision, configuration, members }));
        }
    }

    /// Whether this member was removed for good, by its own log or by a peer's word.
    #[must_use]
    pub fn is_removed(&self) -> bool {
        self.is_told_of_removal || self.admission.removed().any(|id| id == self.core.config.id)
    }

    /// Fills in the names and addresses that founders have not published yet.
    pub(super) fn fill_in_founders(&self, members: &mut [KnownMember]) {
        for member in members.iter_mut().filter(|member| member.attributes.name.is_empty()) {
            let Some(initial) = self.initial_members.iter().find(|it| it.id == member.id) else {
                continue;
            };
            member.attributes.name.clone_from(&initial.attributes.name);
            if member.attributes.peer_urls.is_empty() {
                member.attributes.peer_urls.clone_from(&initial.attributes.peer_urls);
            }
        }
    }

    /// Refuses the address of a founder that has not started, which the replicated list lacks.
    pub(super) fn check_founders_urls(&self, request: &MembersRequest) -> Result<(), Error> {
        let (MembersRequest::Add { id, peer_urls, .. } | MembersRequest::Update { id, peer_urls }) =
            request
        else {
            return Ok(());
        };
        let is_taken = self.initial_members.iter().any(|founder| {
            let listed = self.core.state.cluster.members.get(founder.id);
            founder.id != *id
                && listed.is_some_and(|listed| listed.attributes.peer_urls.is_empty())
                && founder.attributes.peer_urls.iter().any(|url| peer_urls.contains(url))
        });
        if is_taken { Err(Error::PeerUrlsExist) } else { Ok(()) }
    }
}
