//! The replicated list of members, with their names, URLs and versions.
//!
//! It refuses changes that are invalid, or that leave no quorum of started members. Raft decides
//! who votes.

use std::collections::BTreeMap;

use quorate_proto::quoratepb as pb;
use quorate_raft::{Change, Configuration, NodeId};

use crate::api::error::Error;
use crate::api::members::{Attributes, KnownMember, MembersRequest, Version};
use crate::codec::members::{decode, encode, encode_version};

/// The replicated names and addresses of the members.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct Members {
    known: BTreeMap<NodeId, KnownMember>,
    version: Option<Version>,
}

impl Members {
    pub(crate) fn known(&self) -> impl Iterator<Item = &KnownMember> {
        self.known.values()
    }

    pub(crate) fn get(&self, id: NodeId) -> Option<&KnownMember> {
        self.known.get(&id)
    }

    pub(crate) fn version(&self) -> Option<Version> {
        self.version
    }

    /// The size of all names and addresses.
    pub(crate) fn taken_bytes(&self) -> u64 {
        let texts = self.known().flat_map(|member| {
            let Attributes { name, peer_urls, client_urls, .. } = &member.attributes;
            [name].into_iter().chain(peer_urls).chain(client_urls)
        });
        texts.map(|text| text.len() as u64).sum()
    }

    /// Updates the list to a committed configuration.
    pub(crate) fn follow(&mut self, configuration: &Configuration, joining: Option<KnownMember>) {
        self.known.retain(|id, _| configuration.contains(*id));
        if let Some(joining) = joining {
            self.known.insert(joining.id, joining);
        }
        for id in configuration.members() {
            let unknown = KnownMember { id, is_learner: false, attributes: Attributes::default() };
            let member = self.known.entry(id).or_insert(unknown);
            member.is_learner = !configuration.is_voter(id);
        }
    }

    /// Applies a change of a member's attributes, or of the cluster version.
    pub(crate) fn apply(&mut self, request: &MembersRequest) -> Result<(), Error> {
        match request {
            MembersRequest::Update { id, peer_urls } => {
                let is_taken = self.is_taken(peer_urls, Some(*id));
                let known = self.get_mut(*id)?;
                if is_taken {
                    return Err(Error::PeerUrlsExist);
                }
                known.peer_urls.clone_from(peer_urls);
            }
            MembersRequest::Publish { id, attributes } => {
                let known = self.get_mut(*id)?;
                let peer_urls = std::mem::take(&mut known.peer_urls);
                *known = attributes.clone();
                if !peer_urls.is_empty() {
                    known.peer_urls = peer_urls;
                }
            }
            // The cluster version never decreases.
            MembersRequest::Speak(version) => self.version = self.version.max(Some(*version)),
            MembersRequest::List => {}
            MembersRequest::Add { .. } | MembersRequest::Remove(_) | MembersRequest::Promote(_) => {
                unreachable!("consensus changes who belongs to the cluster")
            }
        }
        Ok(())
    }

    fn get_mut(&mut self, id: NodeId) -> Result<&mut Attributes, Error> {
        let member = self.known.get_mut(&id).ok_or(Error::MemberNotFound)?;
        Ok(&mut member.attributes)
    }

    /// Whether another member is reached at one of these URLs.
    fn is_taken(&self, urls: &[String], by: Option<NodeId>) -> bool {
        let others = self.known.values().filter(|member| Some(member.id) != by);
        let mut taken = others.flat_map(|member| &member.attributes.peer_urls);
        taken.any(|url| urls.contains(url))
    }

    /// How many of these voters have ever started. A member that was added and never came up counts
    /// against every change: with a wrong address or two a cluster would have no quorum any more.
    fn started(&self, voters: &[NodeId]) -> usize {
        let known = voters.iter().filter_map(|id| self.known.get(id));
        known.filter(|member| !member.attributes.name.is_empty()).count()
    }

    /// Converts a request into Raft's change.
    ///
    /// # Errors
    /// If the change is invalid, or would leave no quorum of started members.
    pub(crate) fn check_change(
        &self,
        request: &MembersRequest,
        configuration: &Configuration,
        max_learners: usize,
        is_strict: bool,
    ) -> Result<Change, Error> {
        let voters = &configuration.voters;
        let if_quorum = |started: usize, voters: usize, change: Change| {
            (started > voters / 2 || !is_strict).then_some(change).ok_or(Error::NotEnoughStarted)
        };
        match request {
            MembersRequest::Add { id, peer_urls, is_learner } => {
                if configuration.contains(*id) {
                    return Err(Error::MemberExists);
                }
                if self.is_taken(peer_urls, None) {
                    return Err(Error::PeerUrlsExist);
                }
                if *is_learner {
                    let is_below_limit = configuration.learners.len() < max_learners;
                    return is_below_limit
                        .then_some(Change::AddLearner(*id))
                        .ok_or(Error::TooManyLearners);
                }
                let started = self.started(voters);
                if (started, voters.len()) == (1, 1) {
                    // Otherwise a single-member cluster could never grow.
                    return Ok(Change::AddVoter(*id));
                }
                if_quorum(started, voters.len() + 1, Change::AddVoter(*id))
            }
            MembersRequest::Remove(id) => {
                if !configuration.contains(*id) {
                    return Err(Error::MemberNotFound);
                }
                let others: Vec<_> = voters.iter().copied().filter(|voter| voter != id).collect();
                if others.len() == voters.len() {
                    // No quorum needs a learner.
                    return Ok(Change::Remove(*id));
                }
                if_quorum(self.started(&others), others.len(), Change::Remove(*id))
            }
            MembersRequest::Promote(id) => {
                if !configuration.contains(*id) {
                    return Err(Error::MemberNotFound);
                }
                if configuration.is_voter(*id) {
                    return Err(Error::NotLearner);
                }
                // The learner has the leader's log, so it has started.
                if_quorum(self.started(voters) + 1, voters.len() + 1, Change::AddVoter(*id))
            }
            _ => unreachable!("the request changes no membership"),
        }
    }

    pub(crate) fn encode(&self) -> (Vec<pb::Member>, String) {
        (self.known.values().map(encode).collect(), encode_version(self.version))
    }

    pub(crate) fn decode(members: Vec<pb::Member>, version: &str) -> Members {
        let known = members.into_iter().map(decode).map(|member| (member.id, member));
        Members { known: known.collect(), version: version.parse().ok() }
    }
}
