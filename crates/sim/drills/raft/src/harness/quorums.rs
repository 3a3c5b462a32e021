//! The invariants of several members: which of them could be elected, and by which voters.

use quorate_drill_kit::Checked;
use quorate_raft::{NodeId, Role};

use super::safety::disk_of;
use super::{Disk, Node, PlainLog, Safety};
use crate::group_rules::is_quorum;

/// A larger group has too many subsets to try them all.
const MAX_SPLIT: usize = 6;

impl Safety {
    /// Judges the whole group, once each member that has changed is [checked](Safety::check).
    pub fn check_quorums(&self, nodes: &[Node]) -> Checked {
        if nodes.iter().any(|node| node.is_up() && !node.is_drained) {
            return Ok(());
        }
        for (position, node) in nodes.iter().enumerate() {
            if node.is_up() {
                self.check_committed_is_held(nodes, node)?;
                check_matches(nodes, node)?;
                check_candidate(nodes, node)?;
            }
            nodes[..position].iter().try_for_each(|other| check_overlap(nodes, node, other))?;
        }
        Ok(())
    }

    /// QuorumLog: no quorum that can elect a leader lacks the committed entries.
    fn check_committed_is_held(&self, nodes: &[Node], node: &Node) -> Checked {
        let commit = node.raft().commit().0;
        let group = node.log.group();
        let lacks = |disk: &Disk| !disk.is_in_doubt() && !self.is_held(&disk.log, commit);
        let is_safe = !is_quorum(group, &|id| disk_of(nodes, id).is_none_or(lacks));
        ensure!(is_safe, "quorum-lacks", "{commit} is committed, which a quorum of {group} lacks");
        Ok(())
    }
}

/// A running follower has what its leader counts, unless a later term or damage has taken it away.
fn check_matches(nodes: &[Node], leader: &Node) -> Checked {
    let view = leader.raft().view();
    for peer in view.progress {
        let follower = nodes.iter().find(|node| node.id == peer.id && node.is_up());
        if let Some((Node { disk, .. }, term)) = follower.zip(view.log.term(peer.matched)) {
            let is_excused = disk.hard_state.term > view.term || disk.is_in_doubt();
            let is_right = is_excused || disk.log.covers(peer.matched.0, term);
            ensure!(is_right, "false-match", "a leader counts entries that n{} lacks", peer.id);
        }
    }
    Ok(())
}

fn log_of(node: &Node) -> &PlainLog {
    if node.is_up() { &node.log } else { &node.disk.log }
}

/// A crash may take a voter back to the log on its disk, unless it would then abstain.
fn may_elect(voter: &Node, candidate: &Node) -> bool {
    let is_current = voter.id == candidate.id || voter.disk.is_in_doubt();
    let log = if is_current { log_of(voter) } else { &voter.disk.log };
    let end = log_of(candidate).end();
    voter.trusts(end) && end >= log.end()
}

/// CandidateTermNotInLog: no log has an entry of a term that a candidate could still win.
fn check_candidate(nodes: &[Node], candidate: &Node) -> Checked {
    let term = candidate.raft().term();
    if candidate.raft().role() != Role::Candidate {
        return Ok(());
    }
    let may_grant = |voter: &Node| match voter.disk.hard_state {
        state if state.term == term && state.vote.is_some() => state.vote == Some(candidate.id),
        state => state.term <= term && may_elect(voter, candidate),
    };
    let counts = |id| nodes.iter().any(|voter| voter.id == id && may_grant(voter));
    let has_leader = nodes.iter().any(|node| node.disk.log.end().0 == term);
    let is_safe = !(has_leader && is_quorum(candidate.log.group(), &counts));
    ensure!(is_safe, "term-still-open", "n{} may win a term that has a leader", candidate.id);
    Ok(())
}

/// NoDisjointQuorums: if two members could both be elected now, some voter has to vote for both.
fn check_overlap(nodes: &[Node], one: &Node, other: &Node) -> Checked {
    if nodes.len() > MAX_SPLIT || log_of(one).group() == log_of(other).group() {
        return Ok(());
    }
    // A set of voters has a bit for each position.
    let has = |set: u32, id: NodeId| {
        nodes.iter().position(|node| node.id == id).is_some_and(|at| set >> at & 1 == 1)
    };
    let wins = |node, set| is_quorum(log_of(node).group(), &|id| has(set, id));
    let [for_one, for_other] = [one, other].map(|candidate| {
        nodes.iter().rfold(0, |set, voter| set << 1 | u32::from(may_elect(voter, candidate)))
    });
    let is_split = wins(one, for_one)
        && wins(other, for_other)
        && (0..=for_one).any(|set| wins(one, for_one & set) && wins(other, for_other & !set));
    ensure!(!is_split, "disjoint-quorums", "n{} and n{} could both be elected", one.id, other.id);
    Ok(())
}
