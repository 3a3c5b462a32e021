//! A leader accepts no change that is invalid or plainly risks the quorum, and each refusal names a
//! reason that applies. It may check the reasons in any order.

use std::sync::Arc;

use quorate_drill_kit::Checked;
use quorate_drill_kit::verdict::{require, same};
use quorate_member::{Error, MembersRequest, Request};
use quorate_raft::{Change, ChangeError, MembershipChange, NodeId};
use quorate_raft_drills::group_rules::{changed, is_majority, members};

use super::facts::MembershipDrillStep;
use super::followers::{Follower, Followers};

pub(super) struct Leader<'a> {
    pub(super) step: &'a MembershipDrillStep<'a>,
    pub(super) followers: &'a Followers,
    pub(super) is_strict: bool,
}

impl Leader<'_> {
    pub(super) fn check_acceptance(&self, request: &Request) -> Checked {
        let step @ MembershipDrillStep { before, after, .. } = self.step;
        let change = change_of(request);
        same("refusal-of-etcd", None, self.refusal_of_etcd(request))?;
        same("group", Ok(&after.group), changed(&before.group, &change).as_ref())?;
        let is_safe = before.group_index <= before.commit && before.has_committed_in_term;
        step.require(is_safe, "begins a change while another may be pending")?;
        // etcd allows a tenth.
        let lags = self.promoted(&change).any(|it| it.acknowledged.0 < before.last.0 * 2 / 3);
        step.require(!lags, "promotes a learner that lacks a third of the log")?;
        let is_risky = self.is_strict && self.plainly_risks_quorum(&change.changes);
        step.require(!is_risky, "accepts a change that leaves no healthy quorum")
    }

    pub(super) fn check_refusal(&self, request: &Request, error: Error) -> Checked {
        let step @ MembershipDrillStep { before, after, .. } = self.step;
        let change = change_of(request);
        let has_cause = match error {
            Error::Change(ChangeError::Pending(_) | ChangeError::NothingCommittedInTerm(_)) => {
                let applied_term = step.member.view().log.term(before.applied);
                before.group_index > before.applied || applied_term != Some(before.term)
            }
            Error::Change(_) => changed(&before.group, &change).is_err(),
            Error::NoLeader => before.transfer.is_some(),
            // Under load no learner ever has the newest entries of a long log.
            Error::LearnerNotReady => self.promoted(&change).any(|it| {
                let enough = before.commit.0.max(before.last.0 - before.last.0 / 100);
                it.acknowledged.0 < enough || !it.is_plainly_healthy(step)
            }),
            Error::Unhealthy => self.is_strict && self.may_risk_quorum(&change.changes),
            _ => self.refusal_of_etcd(request) == Some(error),
        };
        require(has_cause, "refusal-without-cause", || {
            format!("member {} refuses a change without a cause\n{error}", step.config.id)
        })?;
        step.require(after.group == before.group, "makes a change that it has refused")
    }

    /// The reference model has etcd's default settings, which a drill varies.
    fn refusal_of_etcd(&self, request: &Request) -> Option<Error> {
        let Request::Members(request) = request else { return None };
        let MembershipDrillStep { before, config, .. } = self.step;
        let is_full = matches!(request, MembersRequest::Add { is_learner: true, .. })
            && before.group.learners.len() >= config.max_learners;
        let model = self.step.members_at(before.applied.max(before.group_index));
        match Arc::clone(model).execute(request) {
            Ok(()) | Err(Error::TooManyLearners) => is_full.then_some(Error::TooManyLearners),
            Err(Error::NotEnoughStarted) if !self.is_strict => None,
            Err(error) => Some(error),
        }
    }

    fn promoted(&self, change: &MembershipChange) -> impl Iterator<Item = Follower> {
        let learners = self.step.before.group.learners.iter();
        let promoted = learners.filter(|id| change.changes.contains(&Change::AddVoter(**id)));
        promoted.map(|id| self.followers.of(*id))
    }

    /// The operator is trusted with changes of several members, which etcd's API lacks.
    fn plainly_risks_quorum(&self, changes: &[Change]) -> bool {
        let step @ MembershipDrillStep { before, config, .. } = self.step;
        let may_help = |id| id == config.id || !self.followers.of(id).is_plainly_unhealthy(step);
        let is_up = |id| id == config.id || self.followers.of(id).is_plainly_reachable(step);
        let mut voters = before.group.voters.clone();
        match *changes {
            // A single voter has to be able to add a second one.
            [Change::AddVoter(id)] if voters.len() > 1 && !members(&before.group).contains(&id) => {
                voters.push(id);
            }
            [Change::AddLearner(id) | Change::Remove(id)] if voters.contains(&id) && is_up(id) => {
                voters.retain(|voter| *voter != id);
            }
            _ => return false,
        }
        !is_majority(&voters, &may_help)
    }

    /// etcd adds nobody while any voter is in doubt. But a dead member has to be removable.
    fn may_risk_quorum(&self, changes: &[Change]) -> bool {
        let step @ MembershipDrillStep { before, config, .. } = self.step;
        let is_healthy =
            |id: NodeId| id == config.id || self.followers.of(id).is_plainly_healthy(step);
        let voters = &before.group.voters;
        let [Change::Remove(id)] = *changes else {
            return !voters.iter().all(|id| is_healthy(*id));
        };
        let others = Vec::from_iter(voters.iter().copied().filter(|voter| *voter != id));
        let is_dead = id != config.id && self.followers.of(id).is_plainly_silent();
        voters.contains(&id) && !is_dead && !is_majority(&others, &is_healthy)
    }
}

pub(super) fn change_of(request: &Request) -> MembershipChange {
    use MembersRequest::{Add, Promote, Remove};
    MembershipChange::single(match *request {
        Request::ChangeMembers(ref change) => return change.clone(),
        Request::Members(Add { id, is_learner: true, .. }) => Change::AddLearner(id),
        Request::Members(Add { id, .. } | Promote(id)) => Change::AddVoter(id),
        Request::Members(Remove(id)) => Change::Remove(id),
        _ => unreachable!("{request:?} changes no membership"),
    })
}
