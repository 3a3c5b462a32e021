//! The leader's checks of a membership change (etcd's strict reconfiguration).
//!
//! Raft refuses unsafe changes. This module refuses changes that could cost the cluster its quorum:
//! promoting a lagging learner, or changing members while too many voters are unreachable. Raft
//! knows only who has answered since the last quorum check; [`FollowerHealth`] remembers earlier
//! checks.

use std::collections::BTreeMap;

use quorate_raft::{Change, ChangeError, LogIndex, MembershipChange, NodeId, Progress, Term};

use crate::api::error::Error;
use crate::api::members::{Attributes, KnownMember, MembersRequest};
use crate::api::request::Request;
use crate::core::Core;
use crate::time::Time;

/// A learner needs nine tenths of the leader's log to be promoted, as in etcd. A tenth of a long
/// log is large, so the learner may also lack at most this many entries.
const MAX_LEARNER_LAG_ENTRIES: u64 = 5_000;

/// The members that did not answer a leader in its term.
#[derive(Debug, Default)]
pub(crate) struct FollowerHealth {
    term: Term,
    by_member: BTreeMap<NodeId, Silence>,
    /// The followers that lacked entries at the last quorum check, each with its match index, and
    /// whether that had not moved since the check before. A disk that hangs looks like that.
    lagging: BTreeMap<NodeId, (LogIndex, bool)>,
}

#[derive(Clone, Copy, Debug)]
struct Silence {
    /// When the leader last found the member silent.
    found: Time,
    /// Whether the member was still silent at the last quorum check.
    lasts: bool,
}

impl FollowerHealth {
    /// Records which followers are silent, before Raft's quorum check resets that.
    pub(crate) fn note(&mut self, core: &Core) {
        if !core.consensus.leads() {
            return;
        }
        let view = core.consensus.raft.view();
        if self.term != view.term {
            *self = FollowerHealth { term: view.term, ..FollowerHealth::default() };
        }
        let lagging = view.progress.iter().filter(|it| it.matched < view.commit).map(|it| {
            let before = self.lagging.get(&it.id).map(|(matched, _)| *matched);
            (it.id, (it.matched, before == Some(it.matched)))
        });
        self.lagging = lagging.collect();
        for follower in view.progress {
            if !follower.active {
                let silence = Silence { found: core.now, lasts: true };
                self.by_member.insert(follower.id, silence);
            } else if let Some(silence) = self.by_member.get_mut(&follower.id) {
                silence.lasts = false;
            }
        }
    }

    /// Converts a request into Raft's change, and the attributes of the member that it adds.
    ///
    /// # Errors
    /// The reason why the leader refuses the change.
    pub(crate) fn check_change(
        &self,
        request: &Request,
        core: &Core,
    ) -> Result<(MembershipChange, Option<KnownMember>), Error> {
        let (change, joining) = match request {
            Request::Members(members) => change_of(members, core)?,
            Request::ChangeMembers(change) => (change.clone(), None),
            other => unreachable!("{other:?} changes no membership"),
        };
        check_promotions(&change, core)?;
        if core.is_reconfiguration_strict {
            self.check_health(&change, core)?;
        }
        Ok((change, joining))
    }

    /// Adding a voter needs all voters healthy, or enough for a quorum of the enlarged group.
    /// Adding a learner needs a healthy quorum. (etcd refuses both while any voter is unreachable.)
    /// Removing a reachable voter needs a healthy quorum of the others. A change of several votes
    /// at once, which etcd's API lacks, is not checked.
    ///
    /// # Errors
    /// [`Error::Unhealthy`].
    fn check_health(&self, change: &MembershipChange, core: &Core) -> Result<(), Error> {
        let configuration = core.consensus.raft.view().configuration;
        let voters = &configuration.voters;
        let healthy = || voters.iter().filter(|voter| self.is_healthy(**voter, core)).count();
        let Some(change) = single(&change.changes, voters) else { return Ok(()) };
        let is_known = configuration.contains(change.member());
        let is_healthy = match change {
            // A promotion: the learner has the leader's log.
            Change::AddVoter(_) if is_known => true,
            Change::AddLearner(id) if is_known => self.can_do_without(id, core),
            Change::Remove(id) => self.can_do_without(id, core),
            Change::AddVoter(_) => {
                healthy() == voters.len() || healthy() > voters.len().div_ceil(2)
            }
            Change::AddLearner(_) => healthy() > voters.len() / 2,
        };
        if is_healthy { Ok(()) } else { Err(Error::Unhealthy) }
    }

    /// Whether the other voters have a healthy quorum, or `id` is no reachable voter anyway.
    fn can_do_without(&self, id: NodeId, core: &Core) -> bool {
        let configuration = core.consensus.raft.view().configuration;
        if !configuration.voters.contains(&id) || !self.in_contact(id, core).0 {
            return true;
        }
        let others = || configuration.voters.iter().filter(|voter| **voter != id);
        let healthy = others().filter(|voter| self.is_healthy(**voter, core)).count();
        // Raft refuses a change that would leave no voter.
        others().count() == 0 || healthy > others().count() / 2
    }

    /// Whether a member has answered for the whole health interval, and writes its entries.
    fn is_healthy(&self, member: NodeId, core: &Core) -> bool {
        let view = core.consensus.raft.view();
        let is_stuck = view
            .progress
            .iter()
            .any(|it| it.id == member && self.lagging.get(&member) == Some(&(it.matched, true)));
        self.in_contact(member, core).1 && !(is_stuck && self.term == view.term)
    }

    /// Whether the leader is in contact with a member now, and whether it has been for the whole
    /// health interval.
    fn in_contact(&self, member: NodeId, core: &Core) -> (bool, bool) {
        if member == core.config.id {
            return (true, true);
        }
        let view = core.consensus.raft.view();
        let Some(progress) = view.progress.iter().find(|progress| progress.id == member) else {
            return (false, false);
        };
        // At the beginning of a term Raft marks all followers active, reachable or not.
        let has_answered = progress.matched > LogIndex::ZERO || progress.confirmed_round > 0;
        let silence = self.by_member.get(&member).filter(|_| self.term == view.term);
        let now = has_answered && (progress.active || silence.is_none_or(|silence| !silence.lasts));
        let is_over =
            |silence: &Silence| silence.found.after(core.config.health_interval_ns) <= core.now;
        (now, now && silence.is_none_or(is_over))
    }
}

/// The only change of a request, or the only one that changes a vote if it takes one away.
fn single(changes: &[Change], voters: &[NodeId]) -> Option<Change> {
    if let &[change] = changes {
        return Some(change);
    }
    let gives_vote = |change: &Change| matches!(change, Change::AddVoter(_));
    let mut of_votes =
        changes.iter().filter(|change| gives_vote(change) != voters.contains(&change.member()));
    let first = *of_votes.next()?;
    (!gives_vote(&first) && of_votes.next().is_none()).then_some(first)
}

fn change_of(
    request: &MembersRequest,
    core: &Core,
) -> Result<(MembershipChange, Option<KnownMember>), Error> {
    let raft = &core.consensus.raft;
    let latest = raft.membership().current_index();
    if latest > core.state.applied {
        // The names and addresses after that change are not known yet.
        return Err(Error::Change(ChangeError::Pending(latest)));
    }
    let (members, configuration) = (&core.state.cluster.members, raft.view().configuration);
    let (max_learners, is_strict) = (core.config.max_learners, core.is_reconfiguration_strict);
    let change = members.check_change(request, configuration, max_learners, is_strict)?;
    let joining = match request {
        MembersRequest::Add { id, peer_urls, is_learner } => Some(KnownMember {
            id: *id,
            is_learner: *is_learner,
            attributes: Attributes { peer_urls: peer_urls.clone(), ..Attributes::default() },
        }),
        _ => None,
    };
    Ok((MembershipChange::single(change), joining))
}

/// A learner that votes before it has the log enlarges the quorum and cannot be part of one: the
/// cluster could stand still until it has caught up.
fn check_promotions(change: &MembershipChange, core: &Core) -> Result<(), Error> {
    let view = core.consensus.raft.view();
    let last = view.log.last_index().0;
    let has_the_log = |progress: &Progress| {
        let matched = progress.matched.0;
        matched * 10 >= last * 9 && matched + MAX_LEARNER_LAG_ENTRIES >= last
    };
    let is_ready = |id: NodeId| {
        let mut progress = view.progress.iter();
        progress.any(|progress| progress.id == id && has_the_log(progress))
    };
    let is_refused = |change: &Change| match change {
        Change::AddVoter(id) => view.configuration.learners.contains(id) && !is_ready(*id),
        Change::AddLearner(_) | Change::Remove(_) => false,
    };
    if change.changes.iter().any(is_refused) { Err(Error::LearnerNotReady) } else { Ok(()) }
}
