//! Judges the answers to membership changes and leadership transfers.

use quorate_member::{Error, MembersRequest, Request, ResponseBody};
use quorate_oracle::consensus::quorum::Group;
use quorate_raft::{Change as MemberChange, ChangeError, LogIndex, Transition};

use super::AsDocumented;
use super::response_checks::{Answer, Responder, agrees, is_refusal, window};
use crate::nodes::Call;

impl AsDocumented {
    pub(super) fn is_decided(&self, call: &Call, answer: Answer<'_>, by: &Responder<'_>) -> bool {
        let mut states = window(call.applied.max(self.token_entry(call)), by.applied);
        let mut admissions = states.clone().map(|at| self.admit(call, at));
        if admissions.clone().any(|it| it.is_err_and(|refusal| is_refusal(answer, refusal))) {
            return true;
        }
        // Another member's state is not known here: it may be ahead, or a deposed leader's.
        let leaders_states = match by.at_once {
            true => window(call.applied, by.applied),
            false => window(LogIndex::ZERO, self.model.last_index()),
        };
        let mut verdicts = leaders_states.map(|at| self.model.answer(at, &call.request).map(drop));
        let is_right = match (&call.request, answer) {
            (Request::TransferLeadership(to), Ok(_)) => {
                by.leader == Some(*to)
                    && agrees(answer, &self.model.answer(by.applied, &call.request))
            }
            (Request::TransferLeadership(to), Err(refusal)) => {
                let voters = by.shadow.groups.get(by.groups[1]).group.electorate();
                refusal == Error::BadTransferee && !(by.at_once && voters.has(*to))
            }
            (request, Ok(body)) => {
                states.any(|at| at > call.applied && self.is_changed_at(at, request, body))
            }
            // A leader may check these before it validates the request.
            (request, Err(refusal @ (Error::Change(_) | Error::Unhealthy))) => {
                may_refuse(request, refusal, by)
            }
            (request, Err(refusal @ Error::LearnerNotReady)) => {
                verdicts.any(|it| it.is_ok()) && may_refuse(request, refusal, by)
            }
            (_, Err(refusal)) => verdicts.any(|it| it == Err(refusal)),
        };
        is_right && admissions.any(|it| it.is_ok())
    }

    /// Whether the entry `at` makes the requested change, and etcd allows that change there.
    fn is_changed_at(&self, at: LogIndex, request: &Request, body: &ResponseBody) -> bool {
        let group_at = |at| &self.model.state(at).members.configuration;
        let (state, group, before) = (self.model.state(at), group_at(at), LogIndex(at.0 - 1));
        let learns = |id| group.learners.contains(id) || group.learners_next.contains(id);
        let is_made = match request {
            Request::Members(MembersRequest::Add { id, peer_urls, is_learner }) => {
                let added = state.members.known.get(id);
                added.is_some_and(|it| {
                    it.is_learner == *is_learner && it.attributes.peer_urls == *peer_urls
                })
            }
            Request::Members(MembersRequest::Remove(id)) => !state.members.known.contains_key(id),
            Request::Members(MembersRequest::Promote(id)) => group.voters.contains(id),
            Request::ChangeMembers(asked) if asked.changes.is_empty() => group.outgoing.is_empty(),
            Request::ChangeMembers(asked) => {
                let stays_joint = !group.outgoing.is_empty() && !group.auto_leave;
                stays_joint == (asked.transition == Transition::JointExplicit)
                    && asked.changes.iter().all(|change| match change {
                        MemberChange::AddVoter(id) => group.voters.contains(id),
                        MemberChange::AddLearner(id) => learns(id),
                        MemberChange::Remove(id) => !group.voters.contains(id) && !learns(id),
                    })
            }
            _ => false,
        };
        let mut earlier =
            window(LogIndex::ZERO, before).take_while(|at| group_at(*at) == group_at(before));
        is_made
            && *body == state.member_list()
            && earlier.any(|at| self.model.answer(at, request).is_ok())
    }
}

/// Whether a group that the leader may have had explains the refusal of a change.
fn may_refuse(request: &Request, refusal: Error, by: &Responder<'_>) -> bool {
    let changes = match *request {
        Request::ChangeMembers(ref change) => change.changes.clone(),
        Request::Members(MembersRequest::Add { id, is_learner: true, .. }) => {
            vec![MemberChange::AddLearner(id)]
        }
        Request::Members(MembersRequest::Add { id, .. } | MembersRequest::Promote(id)) => {
            vec![MemberChange::AddVoter(id)]
        }
        Request::Members(MembersRequest::Remove(id)) => vec![MemberChange::Remove(id)],
        _ => return false,
    };
    let explains = |group| explains(group, &changes, refusal);
    match by.at_once {
        true => by.groups.iter().any(|id| explains(by.shadow.groups.get(*id).group)),
        false => by.shadow.groups.all().any(|it| explains(it.group)),
    }
}

fn explains(group: Group, changes: &[MemberChange], refusal: Error) -> bool {
    let adds_voter = |change: &MemberChange| matches!(change, MemberChange::AddVoter(_));
    let is_in_force = |change: &MemberChange| match *change {
        MemberChange::AddVoter(id) => group.voters.has(id),
        MemberChange::AddLearner(id) => group.learners.has(id),
        MemberChange::Remove(id) => !group.voters.or(group.learners).has(id),
    };
    let mentions = |id| changes.iter().filter(|change| change.member() == id).count();
    match refusal {
        Error::Change(ChangeError::Joint) => group.is_joint() && !changes.is_empty(),
        Error::Change(ChangeError::NotJoint) => !group.is_joint() && changes.is_empty(),
        Error::Change(ChangeError::NamedTwice(id)) => mentions(id) > 1,
        Error::Change(ChangeError::NoVoters) => {
            !changes.iter().any(adds_voter) && group.voters.ids().all(|id| mentions(id) > 0)
        }
        Error::Change(ChangeError::Unchanged) => {
            !changes.is_empty() && changes.iter().all(is_in_force)
        }
        Error::LearnerNotReady => {
            changes.iter().any(|it| adds_voter(it) && group.learners.has(it.member()))
        }
        // `RefusalHasCause` has judged the others in the leader's step.
        _ => true,
    }
}
