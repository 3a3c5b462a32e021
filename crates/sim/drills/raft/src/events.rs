//! Draws events for one member, with arguments around the boundaries of its present state.

use quorate_drill_kit::{Checked, Drill};
use quorate_raft::{
    AppendOutcome, Body, EntryMeta, LogIndex, Message, NodeId, RaftEvent, ReadId, Role, Round,
    Snapshot, Term, TimerKind,
};

use crate::group_rules::{changed, draw_change};
use crate::harness::Node;
use crate::promises::Promises;
use crate::setting::Setting;

/// How far a peer may be ahead. The leaps of a whole drill add up to less than an overflow.
const MAX_LEAP: u64 = 1 << 48;

/// An event of the member's own machine: of a client, an operator, the disk or the transport.
/// If it is about another member, that is `to`.
pub(crate) fn local(drill: &mut Drill, node: &Node, setting: &Setting, to: NodeId) -> RaftEvent {
    let id = ReadId(drill.next_u64());
    match drill.within(0..=21) {
        0 | 1 => RaftEvent::Read(id),
        2 | 3 => {
            let term = Term(node.raft().term().0.saturating_sub(u64::from(drill.one_in(5))));
            let number = drill.around(node.confirmed.map_or(0, |it| it.number));
            RaftEvent::LeaseRead { id, round: Round { term, number } }
        }
        4..=7 => {
            let change = draw_change(drill, node.log.group(), &setting.ids);
            RaftEvent::ProposeChange { change, size: setting.draw_size(drill) }
        }
        8 => RaftEvent::Transfer { to },
        9 if drill.one_in(4) => RaftEvent::StepDown,
        9 => RaftEvent::Unreachable(to),
        10 => RaftEvent::SnapshotReport { to, delivered: drill.one_in(2) },
        11..=13 => {
            let snapshot = node.applied.saturating_sub(drill.within(0..=1));
            let through = snapshot.saturating_sub(drill.pick(&[0, 0, 1, 3]));
            RaftEvent::Compact { snapshot: LogIndex(snapshot), through: LogIndex(through) }
        }
        14..=16 => RaftEvent::Timer(TimerKind::Heartbeat),
        _ => {
            let sizes = (0..drill.within(0..=4)).map(|_| setting.draw_size(drill)).collect();
            RaftEvent::Propose { sizes }
        }
    }
}

/// A crash that may leave a part of the writes under way.
pub(crate) fn crash(
    drill: &mut Drill,
    node: &mut Node,
    setting: &Setting,
    with_damage: bool,
) -> Checked {
    let torn = (!drill.one_in(3)).then(|| drill.within(0..=3) as usize);
    node.crash(drill.pick(&[0, 0, 1, 2]), torn)?;
    if with_damage && setting.admits_joiners() && drill.one_in(4) {
        node.disk.lose_all();
    } else if with_damage {
        node.disk.lose(drill.magnitude(0..=12));
    }
    Ok(())
}

pub(crate) fn peer(drill: &mut Drill, node: &Node, setting: &Setting) -> NodeId {
    let id = drill.pick(&setting.ids[1..]);
    if id == node.id { setting.ids[0] } else { id }
}

fn leap(drill: &mut Drill) -> u64 {
    if drill.one_in(8) { drill.magnitude(1..=MAX_LEAP) } else { 1 }
}

/// A number that is close to this one, or now and then far from it.
fn near(drill: &mut Drill, number: u64) -> u64 {
    let distance = leap(drill);
    drill.pick(&[number.saturating_sub(distance), number, number + distance])
}

/// A message of a candidate or a voter.
pub(crate) fn of_election(drill: &mut Drill, node: &Node, from: NodeId) -> RaftEvent {
    let raft = node.raft();
    let mut last_index = drill.pick(&[raft.commit(), LogIndex(node.log.last())]);
    let mut last_term = node.log.term(last_index.0);
    if drill.one_in(2) {
        last_index.0 = near(drill, last_index.0);
        last_term.0 = near(drill, last_term.0);
    }
    let mut draw_term =
        || if drill.one_in(3) { Term(near(drill, raft.term().0)) } else { raft.term() };
    let term = draw_term();
    let campaign = draw_term().next();
    let granted = !drill.one_in(3);
    let body = match (drill.within(0..=11), raft.role()) {
        (0..=5, Role::Candidate) | (6, _) => Body::RequestVoteReply { granted },
        (0..=5, Role::PreCandidate) | (7, _) => Body::PreVoteReply { campaign, granted },
        (8, _) => Body::TimeoutNow,
        (0 | 9 | 10, _) => Body::RequestVote { last_index, last_term, transfer: drill.one_in(3) },
        _ => {
            let priority = near(drill, node.options.priority.into()) as u32;
            Body::PreVote { last_index, last_term, priority }
        }
    };
    RaftEvent::Message(Message { from, to: node.id, term, body })
}

/// An answer or a request for a leader.
pub(crate) fn of_follower(
    drill: &mut Drill,
    node: &Node,
    promises: &Promises,
    from: NodeId,
) -> RaftEvent {
    let leader = promises.leader.as_ref().expect("the member leads");
    let raft = node.raft();
    let marks = leader.link(from).map(|it| [it.acknowledged, it.traffic.previous, it.traffic.sent]);
    let [acknowledged, previous, sent] = marks.unwrap_or_default();
    let index = drill.pick(&[acknowledged + 1, node.log.base, previous, sent, sent]);
    let index = if drill.one_in(3) { drill.around(index) } else { index };
    let index = LogIndex(index.min(node.log.last()));
    let lower = LogIndex(index.0.saturating_sub(drill.within(0..=4) * leap(drill)));
    let compacted = LogIndex(node.log.base.saturating_sub(1));
    let lower = if drill.one_in(3) { lower.min(compacted) } else { lower };
    let body = match drill.within(0..=15) {
        0..=3 => Body::HeartbeatReply {
            round: leader.reads.round.saturating_sub(drill.pick(&[0, 0, 1, 3])),
        },
        4 => Body::ReadIndex { id: ReadId(drill.next_u64()) },
        5..=7 => Body::AppendReply(AppendOutcome::Rejected {
            previous_index: drill.pick(&[index, LogIndex(previous)]),
            hint_index: lower,
            hint_term: Term(raft.term().0.saturating_sub(drill.within(0..=3))),
        }),
        8 => Body::AppendReply(AppendOutcome::Lost {
            committed: lower.min(raft.commit()),
            doubtful: index,
        }),
        _ => Body::AppendReply(AppendOutcome::Accepted { matched: index }),
    };
    let term = Term(raft.term().0 - u64::from(drill.one_in(16)));
    RaftEvent::Message(Message { from, to: node.id, term, body })
}

/// A message of a leader that has the member's committed entries, and some of its others.
pub(crate) fn of_leader(drill: &mut Drill, node: &Node, setting: &Setting) -> RaftEvent {
    let log = &node.log;
    let raft = node.raft();
    let committed = raft.commit().0;
    let known = raft.leader().filter(|_| !node.leads() && drill.one_in(2));
    let mut term = Term(raft.term().0 + if known.is_some() { 0 } else { leap(drill) });
    // A leader never replaces its own entries.
    let shared = if known.is_some() { log.last() } else { drill.within(committed..=log.last()) };
    let boundary = drill.pick(&[committed, committed, shared, node.disk.doubtful]);
    let commit = LogIndex(drill.around(boundary));
    let earlier = shared.saturating_sub(drill.pick(&[0, 0, 1, 3])).max(log.base);
    let group = &log.at(shared).group;
    let count = drill.within(0..=3);
    let body = match drill.within(0..=11) {
        kind if kind == 0 || group.voters.is_empty() => {
            Body::Heartbeat { commit, round: drill.magnitude(1..=u64::MAX) }
        }
        1 => Body::Commit { commit },
        2 => Body::Snapshot(Box::new(log.snapshot(earlier))),
        3 => {
            let index = LogIndex(shared + count + leap(drill));
            Body::Snapshot(Box::new(Snapshot { index, term, ..log.snapshot(shared) }))
        }
        4 => {
            let previous_index = LogIndex(shared + count + leap(drill));
            let entries = Vec::new().into();
            Body::Append {
                previous_index,
                previous_term: term,
                entries,
                changes: Vec::new(),
                commit,
            }
        }
        _ => {
            // A late append ends before the log does.
            let end = if count == 0 { drill.within(earlier..=shared) } else { shared };
            let mut changes = log.changes(earlier + 1..=end);
            if count > 0 && drill.one_in(2) {
                let change = draw_change(drill, group, &setting.ids);
                let index = LogIndex(end + drill.within(1..=count));
                changes.extend(changed(group, &change).is_ok().then_some((index, change)));
            }
            let new = (0..count).map(|_| EntryMeta { term, size: setting.draw_size(drill) });
            let entries = (earlier + 1..=end).map(|at| log.at(at).meta).chain(new).collect();
            let previous_term = log.term(earlier);
            Body::Append {
                previous_index: LogIndex(earlier),
                previous_term,
                entries,
                changes,
                commit,
            }
        }
    };
    if raft.term().0 > 0 && drill.one_in(12) {
        term.0 = raft.term().0 - 1;
    }
    let from = known.unwrap_or_else(|| peer(drill, node, setting));
    RaftEvent::Message(Message { from, to: node.id, term, body })
}
