//! Predicts whether a leader accepts a change of the membership, and otherwise its reason.

use std::sync::Arc;

use quorate_member::{Error, MembersRequest, Request};
use quorate_oracle::follower_contacts::Contacts;
use quorate_raft::{Change, ChangeError, Configuration, MembershipChange, NodeId};

use super::step::Step;
use quorate_raft_drills::group_rules::{changed, is_majority, members};

pub(super) struct Leader<'a> {
    pub(super) step: &'a Step<'a>,
    pub(super) contacts: &'a Contacts,
    pub(super) is_strict: bool,
}

impl Leader<'_> {
    /// The group that has to be in force after the request.
    pub(super) fn decide(&self, request: &Request) -> Result<Configuration, Error> {
        let state = self.step.before;
        let pending = Error::Change(ChangeError::Pending(state.group_index));
        let change = match request {
            Request::ChangeMembers(change) => change.clone(),
            Request::Members(request) => {
                refuse_if(state.group_index > state.applied, pending)?;
                MembershipChange::single(self.allowed_by_etcd(request)?)
            }
            _ => unreachable!("{request:?} changes no membership"),
        };
        let promotes_laggard = state.group.learners.iter().any(|id| {
            change.changes.contains(&Change::AddVoter(*id))
                && self.contacts.of(*id).is_far_behind(state.last.0)
        });
        refuse_if(promotes_laggard, Error::LearnerNotReady)?;
        refuse_if(self.is_strict && self.risks_quorum(&change.changes), Error::Unhealthy)?;
        refuse_if(state.group_index > state.commit, pending)?;
        let too_early = Error::Change(ChangeError::NothingCommittedInTerm(state.term));
        refuse_if(!state.has_committed_in_term, too_early)?;
        let group = changed(&state.group, &change).map_err(Error::Change)?;
        refuse_if(state.transfer.is_some(), Error::NoLeader)?;
        Ok(group)
    }

    /// The reference model has etcd's default settings, which a drill varies.
    fn allowed_by_etcd(&self, request: &MembersRequest) -> Result<Change, Error> {
        let Step { before, config, .. } = self.step;
        match Arc::clone(self.step.members_at(before.applied)).execute(request) {
            Err(Error::TooManyLearners) => {}
            Err(Error::NotEnoughStarted) if !self.is_strict => {}
            verdict => verdict?,
        }
        Ok(match *request {
            MembersRequest::Add { id, is_learner: true, .. } => {
                let is_full = before.group.learners.len() >= config.max_learners;
                refuse_if(is_full, Error::TooManyLearners)?;
                Change::AddLearner(id)
            }
            MembersRequest::Add { id, .. } | MembersRequest::Promote(id) => Change::AddVoter(id),
            MembersRequest::Remove(id) => Change::Remove(id),
            _ => unreachable!("{request:?} changes no membership"),
        })
    }

    /// The healthy voters have to be a majority after one member has joined, or one reachable voter
    /// has lost its vote. The operator is trusted with larger changes.
    fn risks_quorum(&self, changes: &[Change]) -> bool {
        let Step { before, config, elapsed, .. } = *self.step;
        let is_healthy = |id: NodeId| {
            id == config.id || self.contacts.of(id).is_healthy(elapsed, config.health_interval_ns)
        };
        let is_new = |id| !members(&before.group).contains(id);
        let old = &before.group.voters;
        let mut voters = old.clone();
        let of_votes = Vec::from_iter(changes.iter().filter(|change| match change {
            Change::AddVoter(id) => !old.contains(id),
            Change::AddLearner(id) | Change::Remove(id) => old.contains(id),
        }));
        match (changes, &of_votes[..]) {
            ([Change::AddLearner(id)], _) if is_new(id) => {}
            ([Change::AddVoter(id)], _) if is_new(id) => voters.push(*id),
            (_, [Change::AddLearner(id) | Change::Remove(id)])
                if *id == config.id || self.contacts.of(*id).is_reachable() =>
            {
                voters.retain(|voter| voter != id);
            }
            _ => return false,
        }
        // A single voter has to be able to add a second one.
        let misses_nobody = voters.iter().all(|id| is_healthy(*id) || !old.contains(id));
        !misses_nobody && !is_majority(&voters, &|id| old.contains(&id) && is_healthy(id))
    }
}

fn refuse_if(is_refused: bool, reason: Error) -> Result<(), Error> {
    if is_refused { Err(reason) } else { Ok(()) }
}
