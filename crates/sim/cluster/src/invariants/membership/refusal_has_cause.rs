//! RefusalHasCause: a leader postpones a change of the membership only for a cause that its log or
//! its followers' answers show.
//!
//! The response does not show the leader's state, so the refusal is judged in the step that makes
//! it. `AsDocumented` judges the refusals that follow from the replicated state.

use quorate_engine::{Cause, NodeId};
use quorate_member::{Error, PeerMessage, Timer};
use quorate_oracle::consensus::quorum::Members;
use quorate_oracle::consensus::{GroupId, slot_at};
use quorate_oracle::follower_contacts::{Contact, Contacts};
use quorate_raft::{ChangeError, Role};
use quorate_spec::trace::ServerEvent;

use crate::check_exceptions::Exception;
use crate::invariants::shadow_logs::Change;
use crate::invariants::{Checked, Context, Invariant, MemberStep, ensure, is_leader};
use crate::nodes::{member_settings, to_raft_id};

pub(crate) const NAME: &str = "RefusalHasCause";
pub(crate) const STATEMENT: &str = "a leader postpones a change of the membership only for a cause \
    that its log or its followers' answers show";

/// The contacts of each member's last term as a leader.
pub(crate) struct RefusalHasCause(Vec<Contacts>);

impl RefusalHasCause {
    pub(crate) fn new(members: usize) -> RefusalHasCause {
        RefusalHasCause(vec![Contacts::default(); members])
    }
}

impl Invariant for RefusalHasCause {
    #[inline]
    fn inspect(&mut self, step: &MemberStep<'_>, run: &Context<'_>) -> Checked {
        let change = step.change;
        if !is_leader(change.after.role) {
            return Ok(());
        }
        let activity = change.activity;
        let contacts = &mut self.0[change.member];
        let is_elected = change.became(Role::Leader);
        if is_elected {
            *contacts = Contacts::default();
        } else if let Some(ServerEvent::Receive { from, message }) = &activity.received
            && message.term == change.after.term.0
        {
            contacts.receive(to_raft_id(NodeId(*from)), &message.body, activity.details.0);
        } else if activity.timer == Some(Timer::Election) {
            contacts.check_quorum(change.before.commit.0, activity.now);
        }
        // A step may accept one change, and refuse another before or after that.
        let unexplained = refusals(change, run)
            .find(|it| !has_cause(*it, change.group_before, contacts, change, run));
        if is_elected || change.group != change.group_before {
            let group = run.shadow.groups.get(change.group).group;
            contacts.set_members(&Vec::from_iter(group.electorate().or(group.learners).ids()));
        }
        let Some(refusal) = unexplained else { return Ok(()) };
        let leader = change.member;
        let is_explained = has_cause(refusal, change.group, contacts, change, run);
        ensure(is_explained, NAME, "no-cause", &[&leader], || {
            format!("n{leader} refuses a change of the membership without a cause: {refusal}")
        })
    }
}

/// The refusals that the leader has decided in this step.
fn refusals(change: &Change<'_>, run: &Context<'_>) -> impl Iterator<Item = Error> {
    let activity = change.activity;
    // Any other step may pass on the refusal of an earlier leader.
    let is_own = activity.call.is_some()
        || activity.received.is_some()
        || activity.timer.is_some()
        || matches!(run.step.cause, Cause::Disk { .. });
    let replies = activity.replies.iter().filter(move |_| is_own);
    let sent = activity.forwarded.iter().filter_map(|message| match message {
        PeerMessage::Refuse { error, .. } => Some(*error),
        _ => None,
    });
    replies.filter_map(|reply| reply.result.as_ref().err().copied()).chain(sent)
}

fn has_cause(
    refusal: Error,
    group: GroupId,
    contacts: &Contacts,
    change: &Change<'_>,
    run: &Context<'_>,
) -> bool {
    let Change { member, before, after, .. } = *change;
    let in_force = run.shadow.groups.get(group);
    let any = |members: Members, is_cause: &dyn Fn(Contact) -> bool| {
        members.without(Members::default().with(member)).ids().any(|id| is_cause(contacts.of(id)))
    };
    let excuse = |applies| run.shadow.exceptions.allow(Exception::ChangeRefused, applies);
    // A leader may weigh both silence and lag, in a learner as in a voter.
    let any_is_unfit = |members: Members| {
        let config = member_settings::config(run.schedule, run.step.node, false, 0);
        any(members, &|it| !it.is_healthy(change.activity.now, config.health_interval_ns))
            || excuse(any(members, &|it| it.has_lost_entries || it.silent_at.is_some()))
    };
    match refusal {
        // A snapshot that is not applied yet may hold a change.
        Error::Change(ChangeError::Pending(index)) => {
            index > before.applied && (index == in_force.since || index <= after.snapshot)
        }
        Error::Change(ChangeError::NothingCommittedInTerm(term)) => {
            let committed = slot_at(&run.shadow.members[member].log, before.commit);
            term == after.term && committed.is_none_or(|slot| slot.term < term)
        }
        Error::LearnerNotReady => {
            let learners = in_force.group.learners;
            // A learner that leads to finish a change has not acknowledged its own log.
            learners.contains(member)
                || any(learners, &|it| it.is_far_behind(after.last_index.0))
                || any_is_unfit(learners)
        }
        Error::Unhealthy => {
            let voters = in_force.group.voters;
            // In a short log one entry is far, so a voter's lag may hide a refusal without a cause.
            any_is_unfit(voters) || excuse(any(voters, &|it| it.is_far_behind(after.commit.0)))
        }
        _ => true,
    }
}
