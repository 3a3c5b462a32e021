//! Every event of a member is a step of the specification, message by message: the message that
//! arrived, the member's state afterwards and the messages that it sent. The specification knows
//! nothing of quorate's code, so that a mistake is missed only if both make it.

use quorate_member::Member;
use quorate_oracle::consensus::quorum;
use quorate_raft as raft;
use quorate_spec::trace::{self, End, Group, Run, ServerId, ServerState};

use crate::invariants::{Breach, Checked, ClusterEvent, Context, Invariant, MemberStep};
use crate::nodes::to_node;

pub(crate) const NAME: &str = "Specification";
pub(crate) const STATEMENT: &str = "every event of a member is a step of the specification";

/// The run so far, as the specification sees it.
#[derive(Debug, Default)]
pub(crate) struct Specification(Run);

impl Invariant for Specification {
    #[inline]
    fn inspect(&mut self, step: &MemberStep<'_>, run: &Context<'_>) -> Checked {
        let (activity, groups) = (&step.node.activity, &run.shadow.groups);
        let received = activity.received.as_ref().unwrap_or(&trace::ServerEvent::Other);
        let event = if step.change.booted { &trace::ServerEvent::Start } else { received };
        let group: &dyn Group = &Quorums(&groups.get(step.change.decided_by(groups)).group);
        let after = (&shown(&step.node.member), group);
        let (id, details) = (run.step.node.0, Some((activity.details.0, &activity.details.1[..])));
        self.0.step_by_rules(id, event, Some(after), &activity.sent, details).map_err(violation)
    }

    fn on(&mut self, event: ClusterEvent<'_>, run: &Context<'_>) -> Checked {
        let event = match event {
            ClusterEvent::Stopped => trace::ServerEvent::Stop,
            ClusterEvent::Replaced => trace::ServerEvent::Replace,
            ClusterEvent::Damaged => trace::ServerEvent::Damage,
            _ => return Ok(()),
        };
        self.0.step_by_rules(run.step.node.0, &event, None, &[], None).map_err(violation)
    }
}

fn violation(trace::BrokenRule { rule, divergence }: trace::BrokenRule) -> Breach {
    Breach::new(NAME, rule, &[], divergence.to_string())
}

fn shown(member: &Member) -> ServerState {
    let view = member.view();
    let end = End { term: view.log.last_term().0, index: view.log.last_index().0 };
    ServerState {
        term: view.term.0,
        vote: view.vote.map(|vote| to_node(vote).0),
        role: match view.role {
            raft::Role::Leader => trace::Role::Leader,
            raft::Role::Candidate => trace::Role::Candidate,
            raft::Role::PreCandidate | raft::Role::Follower => trace::Role::Follower,
        },
        end,
        // `durable_index` lags while the member writes a snapshot that replaces its log.
        durable: view.durable_index.max(view.log.base()).0,
        commit: view.commit.0,
    }
}

/// A group in terms of the specification's servers.
struct Quorums<'a>(&'a quorum::Group);

impl Group for Quorums<'_> {
    fn has_quorum(&self, agrees: &dyn Fn(ServerId) -> bool) -> bool {
        self.0.has_quorum_where(|id| agrees(to_node(id).0))
    }
}
