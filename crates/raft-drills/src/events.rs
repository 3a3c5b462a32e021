//! Draws events for one member, with arguments around the boundaries of its present state.
//!
//! Real peers reach some states only after several rare faults. So a copy of a member also gets
//! invented messages, such as peers with other histories would send. Its effects go nowhere.

use quorate_raft::{
    AppendOutcome, Body, EntryMeta, Event, LogIndex, Message, NodeId, ReadId, Role, Round,
    Snapshot, Term, TimerKind,
};

use super::duties::Duties;
use super::node::Node;
use crate::group_rules::{changed, draw_change};
use quorate_drill::Drill;

/// The limits on bytes are a few times this, so that sums often meet them exactly.
const MAX_ENTRY_BYTES: u64 = 4;

/// An event of the member's own machine: of a client, an operator, the disk or the transport.
pub(super) fn local(drill: &mut Drill, node: &Node, ids: &[NodeId]) -> Event {
    let Duties { log, leading, term, .. } = &node.duties;
    let id = ReadId(drill.next_u64());
    let to = drill.pick(ids);
    match drill.within(0..=19) {
        0 | 1 => Event::Read(id),
        2 | 3 => {
            let term = Term(term.0.saturating_sub(u64::from(drill.one_in(5))));
            Event::LeaseRead { id, round: Round { term, number: drill.around(leading.confirmed) } }
        }
        4..=7 => {
            Event::ProposeChange { change: draw_change(drill, log.group(), ids), size: size(drill) }
        }
        8 => Event::Transfer { to },
        9 => Event::Unreachable(to),
        10 => Event::SnapshotReport { to, delivered: drill.one_in(2) },
        11 | 12 => {
            let snapshot = node.driver.applied.saturating_sub(drill.within(0..=1));
            let through = snapshot.saturating_sub(drill.pick(&[0, 0, 1, 3]));
            Event::Compact { snapshot: LogIndex(snapshot), through: LogIndex(through) }
        }
        13 | 14 => Event::Timer(TimerKind::Heartbeat),
        _ => Event::Propose { sizes: (0..drill.within(0..=4)).map(|_| size(drill)).collect() },
    }
}

fn size(drill: &mut Drill) -> u32 {
    drill.within(0..=MAX_ENTRY_BYTES) as u32
}

/// Any event for a copy.
pub(super) fn invented(drill: &mut Drill, node: &Node, ids: &[NodeId]) -> Event {
    let duties = &node.duties;
    if let Some(write) = drill.any(&node.driver.writes).filter(|_| drill.one_in(5)) {
        return Event::Persisted(write.id);
    }
    let from = peer(drill, duties, ids);
    let mut term = duties.term;
    let body = match drill.within(0..=19) {
        0 => return Event::Timer(TimerKind::Election),
        1 => return local(drill, node, ids),
        2..=7 if duties.leads() => return local(drill, node, ids),
        8 if duties.leads() && duties.log.group().auto_leave => {
            return Event::Transfer { to: from };
        }
        9 if duties.leads() => {
            return Event::SnapshotReport { to: from, delivered: drill.one_in(2) };
        }
        8..=18 if duties.leads() => of_follower(drill, duties, from),
        2 | 3 => return Event::Timer(TimerKind::Election),
        4..=7 => return Event::Timer(TimerKind::Jitter),
        8..=10 => return of_leader(drill, duties, ids),
        _ => {
            term.0 = if drill.one_in(3) { drill.around(term.0) } else { term.0 };
            of_election(drill, duties)
        }
    };
    Event::Message(Message { from, to: duties.id, term, body })
}

fn peer(drill: &mut Drill, duties: &Duties, ids: &[NodeId]) -> NodeId {
    *drill.any(ids.iter().filter(|id| **id != duties.id)).expect("there are several machines")
}

fn of_election(drill: &mut Drill, duties: &Duties) -> Body {
    let near = drill.pick(&[duties.commit, duties.log.last()]);
    let mut last_index = LogIndex(near);
    let mut last_term = duties.log.term(near);
    if drill.one_in(2) {
        last_index.0 = drill.around(near);
        last_term.0 = drill.around(last_term.0);
    }
    let granted = !drill.one_in(3);
    match (drill.within(0..=9), duties.role) {
        (0..=4, Role::Candidate) => Body::RequestVoteReply { granted },
        (0..=3, Role::PreCandidate) => Body::PreVoteReply { campaign: duties.term.next(), granted },
        (5, _) => Body::TimeoutNow,
        (6 | 7, _) => Body::RequestVote { last_index, last_term, transfer: drill.one_in(3) },
        _ => Body::PreVote { last_index, last_term, priority: drill.within(0..=2) as u32 },
    }
}

fn of_follower(drill: &mut Drill, duties: &Duties, from: NodeId) -> Body {
    let Duties { log, leading, commit, .. } = duties;
    let acknowledged = leading.links.get(&from).map_or(0, |link| link.acknowledged);
    let near = drill.pick(&[acknowledged, acknowledged + 2, log.base, log.last(), log.last()]);
    let index = drill.around(near).min(log.last());
    let lower = index.saturating_sub(drill.within(0..=4));
    Body::AppendReply(match drill.within(0..=9) {
        0 | 1 => return Body::HeartbeatReply { round: drill.within(0..=leading.round) },
        2..=4 => AppendOutcome::Rejected {
            previous_index: LogIndex(index),
            hint_index: LogIndex(lower),
            hint_term: Term(drill.within(0..=duties.term.0)),
        },
        5 => {
            let committed = LogIndex(lower.min(*commit));
            AppendOutcome::Lost { committed, doubtful: LogIndex(index) }
        }
        _ => AppendOutcome::Accepted { matched: LogIndex(index) },
    })
}

/// A message of a leader that has the member's committed entries, and some of its others.
pub(super) fn of_leader(drill: &mut Drill, duties: &Duties, ids: &[NodeId]) -> Event {
    let Duties { log, commit, .. } = duties;
    let known = duties.leader.filter(|_| !duties.leads() && drill.one_in(2));
    let term = if known.is_some() { duties.term } else { duties.term.next() };
    // A leader never replaces its own entries.
    let shared = if known.is_some() { log.last() } else { drill.within(*commit..=log.last()) };
    let near = drill.pick(&[*commit, *commit, shared, duties.loss.0]);
    let commit = LogIndex(drill.around(near));
    let group = &log.at(shared).group;
    let change = draw_change(drill, group, ids);
    let count = drill.within(0..=3);
    let has_change = count > 0 && drill.one_in(2) && changed(group, &change).is_ok();
    let body = match drill.within(0..=7) {
        kind if kind == 0 || group.voters.is_empty() => Body::Heartbeat { commit, round: 1 },
        1 => {
            let index = LogIndex(shared + 1 + count);
            Body::Snapshot(Box::new(Snapshot { index, term, ..log.snapshot(shared) }))
        }
        2 => Body::Append {
            previous_index: commit,
            previous_term: Term(drill.within(1..=term.0)),
            entries: Vec::new().into(),
            changes: Vec::new(),
            commit,
        },
        _ => Body::Append {
            previous_index: LogIndex(shared),
            previous_term: log.term(shared),
            entries: (0..count).map(|_| EntryMeta { term, size: size(drill) }).collect(),
            changes: Vec::from_iter(has_change.then_some((LogIndex(shared + count), change))),
            commit,
        },
    };
    let from = known.unwrap_or_else(|| peer(drill, duties, ids));
    Event::Message(Message { from, to: duties.id, term, body })
}
