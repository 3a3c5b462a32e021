//! Records a member's state in the trace, for the picture of the cluster.

use quorate_engine::LocalTime;
use quorate_member::Member;
use quorate_page::trace::replica::{Group, MemberRecord, Replica, Role};
use quorate_raft::{self as raft, LogIndex, Term};

use super::message::Io;
use super::step_descriptions::request_of_entry;
use super::to_node;

pub(crate) fn of(member: &Member) -> Replica {
    let view = member.view();
    let nodes = |ids: &[raft::NodeId]| ids.iter().map(|id| to_node(*id).0).collect();
    Replica {
        role: match view.role {
            raft::Role::Follower => Role::Follower,
            raft::Role::PreCandidate => Role::PreCandidate,
            raft::Role::Candidate => Role::Candidate,
            raft::Role::Leader => Role::Leader,
        },
        term: view.term.0,
        vote: view.vote.map(|vote| to_node(vote).0),
        compacted: view.log.base().0,
        terms: terms(view.log),
        durable: view.durable_index.0,
        commit: view.commit.0,
        unapplied: view.commit.0.saturating_sub(member.applied().0),
        group: Group {
            index: view.membership.current_index().0,
            voters: nodes(&view.configuration.voters),
            outgoing: nodes(&view.configuration.outgoing),
            learners: nodes(&view.configuration.learners),
        },
        doubt: member.raft().doubt().map(|(_, index)| index.0),
    }
}

/// Goes from term to term, since a log may have thousands of entries.
fn terms(log: &raft::Log) -> Vec<(u64, u64)> {
    let mut terms = Vec::new();
    let mut end = (log.last_index(), log.last_term());
    while let (index, Term(term @ 1..)) = end
        && index > log.base()
    {
        terms.push((term, index.0));
        end = log.last_not_above(index, Term(term - 1));
    }
    terms.reverse();
    terms
}

/// `before` is `None` if the trace lacks it, as at a start. `changed_from` is the first entry that
/// the step has changed.
pub(crate) fn note(
    before: Option<&Replica>,
    member: &Member,
    changed_from: Option<LogIndex>,
    io: &mut Io<'_>,
) {
    let elapsed = io.now().as_nanos().wrapping_sub(LocalTime::EPOCH.as_nanos());
    let clock_offset = elapsed.wrapping_sub(io.recorded_at().0).cast_signed();
    let Some(step) = io.traced_step() else { return };
    let replica = of(member);
    let last = member.view().log.last_index().0;
    let made = changed_from.filter(|_| replica.role == Role::Leader).map(|first| first.0..=last);
    let with_request = |index| Some((index, request_of_entry(member, index)?.text));
    step.member = Some(Box::new(MemberRecord {
        clock_offset,
        requests: made.into_iter().flatten().filter_map(with_request).collect(),
        replica: Some(replica).filter(|replica| Some(replica) != before),
    }));
}
