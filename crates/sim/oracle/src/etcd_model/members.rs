//! The rules of the Cluster service: the members, their names and URLs, and the changes that etcd
//! refuses.

use std::collections::BTreeMap;
use std::sync::Arc;

use quorate_member::{Attributes, Error, KnownMember, MembersRequest, Version};
use quorate_raft::{Configuration, NodeId};
use quorate_spec::quorum::majority;

use super::require;

/// etcd's default for the number of learners.
const MAX_LEARNERS: usize = 1;

#[derive(Clone, Debug, Default)]
pub struct Members {
    pub configuration: Configuration,
    pub known: BTreeMap<NodeId, KnownMember>,
    /// The cluster version, once it is decided.
    pub version: Option<Version>,
}

impl Members {
    /// The members after a change. One that joins has these URLs and no name.
    pub fn reconfigured(&self, configuration: Configuration, urls: &[String]) -> Members {
        let Configuration { voters, outgoing, learners, .. } = &configuration;
        let known = voters.iter().chain(outgoing).chain(learners).map(|&id| {
            let new = || Attributes { peer_urls: urls.to_vec(), ..Attributes::default() };
            let attributes = self.known.get(&id).map_or_else(new, |it| it.attributes.clone());
            (id, KnownMember { id, is_learner: learners.contains(&id), attributes })
        });
        Members { known: known.collect(), configuration, version: self.version }
    }

    /// Executes a request. It only validates membership changes; `reconfigured` applies them.
    pub fn execute(self: &mut Arc<Members>, request: &MembersRequest) -> Result<(), Error> {
        let Configuration { voters, learners, .. } = &self.configuration;
        let has_started = |id: &NodeId| !self.known[id].attributes.name.is_empty();
        let started = voters.iter().filter(|id| has_started(id)).count();
        let keeps_quorum = |started: usize, voters: usize| {
            require(started as u32 >= majority(voters as u32), Error::NotEnoughStarted)
        };
        let member = |id| self.known.get(id).cloned().ok_or(Error::MemberNotFound);
        match request {
            MembersRequest::List => {}
            MembersRequest::Add { id, peer_urls, is_learner } => {
                require(member(id).is_err(), Error::MemberExists)?;
                self.check_urls(peer_urls, *id)?;
                if *is_learner {
                    require(learners.len() < MAX_LEARNERS, Error::TooManyLearners)?;
                } else if (started, voters.len()) != (1, 1) {
                    keeps_quorum(started, voters.len() + 1)?;
                }
            }
            MembersRequest::Remove(id) if voters.contains(id) => {
                keeps_quorum(started - usize::from(has_started(id)), voters.len() - 1)?;
            }
            MembersRequest::Remove(id) => drop(member(id)?),
            MembersRequest::Promote(id) => {
                require(member(id)?.is_learner, Error::NotLearner)?;
                keeps_quorum(started + 1, voters.len() + 1)?;
            }
            MembersRequest::Update { id, peer_urls } => {
                let mut member = member(id)?;
                self.check_urls(peer_urls, *id)?;
                member.attributes.peer_urls.clone_from(peer_urls);
                Arc::make_mut(self).known.insert(*id, member);
            }
            MembersRequest::Publish { id, attributes } => {
                let mut member = member(id)?;
                // Peer URLs set by an administrator override the member's own.
                let given = std::mem::replace(&mut member.attributes, attributes.clone()).peer_urls;
                if !given.is_empty() {
                    member.attributes.peer_urls = given;
                }
                Arc::make_mut(self).known.insert(*id, member);
            }
            MembersRequest::Speak(version) => {
                Arc::make_mut(self).version = self.version.max(Some(*version))
            }
        }
        Ok(())
    }

    fn check_urls(&self, urls: &[String], owner: NodeId) -> Result<(), Error> {
        let others = self.known.values().filter(|other| other.id != owner);
        let mut taken = others.flat_map(|other| &other.attributes.peer_urls);
        require(!taken.any(|url| urls.contains(url)), Error::PeerUrlsExist)
    }
}
