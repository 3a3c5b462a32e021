//! The invariants of a group that one member's step can break, by the names of the simulator's.
//!
//! Since logs match, an index and a term stand for all entries up to there. So a check takes the
//! same time however long the logs are.

use std::collections::BTreeMap;

use quorate_drill_kit::verdict::same;
use quorate_drill_kit::{Breach, Checked};
use quorate_raft::{LogIndex, NodeId, ReadId, Snapshot, Term};

use super::{Disk, Node, PlainLog, Slot};
use crate::group_rules::is_quorum;

/// The past of a group.
#[derive(Clone, Debug)]
pub struct Safety {
    /// How long a lease lasts, on its leader's clock.
    lease_length: u64,
    leaders: BTreeMap<Term, NodeId>,
    pub(super) committed: PlainLog,
    /// The commit index that each term has reached, in order.
    committed_in: Vec<(Term, u64)>,
    /// Every entry that ever was in a log, and the term before it. The first has the base's index.
    entries: Vec<Vec<(Term, Slot)>>,
    /// By the members' positions.
    seen: Vec<Seen>,
    /// The commit index when each read began.
    reads: BTreeMap<ReadId, u64>,
}

/// A member at its last check.
#[derive(Clone, Copy, Debug, Default)]
struct Seen {
    term: Term,
    commit: u64,
    end: (Term, LogIndex),
    snapshot: u64,
    leads: bool,
    /// The last committed entry that its disk has to keep until it is damaged again.
    kept: u64,
    losses: u32,
}

impl Safety {
    /// A group whose logs begin after this snapshot.
    pub fn new(origin: &Snapshot, lease_length: u64) -> Safety {
        Safety {
            lease_length,
            leaders: BTreeMap::new(),
            committed: PlainLog::after(origin),
            committed_in: Vec::new(),
            entries: Vec::new(),
            seen: Vec::new(),
            reads: BTreeMap::new(),
        }
    }

    pub fn read_began(&mut self, id: ReadId) {
        self.reads.insert(id, self.committed.last());
    }

    /// ReadSafety.
    pub fn check_read(&self, id: ReadId, index: LogIndex) -> Checked {
        let floor = self.reads[&id];
        ensure!(index.0 >= floor, "stale-read", "a read gets {index} after {floor} was committed");
        ensure!(index.0 <= self.committed.last(), "early-read", "a read gets uncommitted {index}");
        Ok(())
    }

    /// Judges the member at this position after an event, a write, a crash or a start.
    pub fn check(&mut self, nodes: &[Node], at: usize) -> Checked {
        self.seen.resize(nodes.len(), Seen::default());
        let node = &nodes[at];
        let before = self.seen[at];
        let kept = self.check_disk(&node.disk, before)?;
        let mut seen = Seen { kept, losses: node.disk.losses, ..Seen::default() };
        if node.is_up() {
            let view = node.raft().view();
            seen.term = view.term;
            seen.commit = view.commit.0;
            seen.end = node.log.end();
            seen.snapshot = view.snapshot.index.0;
            seen.leads = node.leads() && node.is_drained;
            let goes_on = seen.term.0 >= before.term.0 && seen.commit >= before.commit;
            ensure!(goes_on, "goes-back", "the term or the commit index goes back");
            if seen.commit > before.commit {
                self.check_commit(nodes, node)?;
            }
            if seen.end != before.end {
                self.check_log(node, before)?;
            }
            if seen.snapshot != before.snapshot {
                same("snapshot", view.snapshot, &self.committed.snapshot(seen.snapshot))?;
            }
            if seen.leads {
                self.check_leader(nodes, node)?;
            }
        }
        self.seen[at] = seen;
        Ok(())
    }

    pub(super) fn is_held(&self, log: &PlainLog, committed: u64) -> bool {
        committed == 0 || log.covers(committed, self.committed.term(committed))
    }

    /// The commit index that the terms before this one have reached.
    fn committed_before(&self, term: Term) -> u64 {
        self.committed_in.iter().rfind(|it| it.0.0 < term.0).map_or(0, |it| it.1)
    }

    /// CommittedAppendOnly. A member that is still in an earlier term may take the entries of that
    /// time's leader in the place of those that were committed later.
    fn check_disk(&self, disk: &Disk, before: Seen) -> Result<u64, Breach> {
        let kept = if disk.losses == before.losses { before.kept } else { 0 };
        ensure!(self.is_held(&disk.log, kept), "committed-lost", "committed entry {kept} is lost");
        let sure = self.committed_before(disk.hard_state.term.next()).min(disk.log.last());
        Ok(if sure > kept && self.is_held(&disk.log, sure) { sure } else { kept })
    }

    /// StateMachineSafety, CommitCurrentTerm and CommittedIsDurable.
    fn check_commit(&mut self, nodes: &[Node], node: &Node) -> Checked {
        let view = node.raft().view();
        let commit = view.commit.0;
        let known = commit.min(self.committed.last());
        let agrees = view.log.matches(LogIndex(known), self.committed.term(known));
        ensure!(agrees, "commits-differ", "two members commit different entries at {known}");
        for index in known + 1..commit + 1 {
            let Slot { meta, change, .. } = node.log.at(index);
            self.committed.put(index, *meta, change.as_deref());
        }
        // The founding entry is committed by definition.
        if commit == known || self.committed.at(commit - 1).group.voters.is_empty() {
            return Ok(());
        }
        self.committed_in.pop_if(|it| it.0 == view.term);
        self.committed_in.push((view.term, commit));
        let is_own = self.committed.term(commit) == view.term;
        ensure!(is_own, "older-term-committed", "copies of an earlier term's entry are counted");
        // A lost copy still counts, since no leader is elected with that member's vote.
        let counts = |disk: &Disk| {
            self.is_held(&disk.log, commit) || (disk.is_in_doubt() && disk.doubtful >= commit)
        };
        let group = view.configuration;
        let is_safe = is_quorum(group, &|id| disk_of(nodes, id).is_some_and(counts));
        ensure!(
            is_safe,
            "no-quorum",
            "{commit} is committed, which no quorum of {group} has on disk"
        );
        Ok(())
    }

    /// LogMatching, MonotonicLog, LeaderAppendOnly and OnePendingConfiguration.
    fn check_log(&mut self, node: &Node, before: Seen) -> Checked {
        let log = &node.log;
        let term = node.raft().term();
        let has_grown = log.has(before.end.1.0, before.end.0);
        let may_truncate = !before.leads || before.term < term;
        ensure!(has_grown || may_truncate, "leader-truncates", "a leader removes entries");
        let unchanged = if has_grown { before.end.1.0 } else { log.base };
        for index in unchanged + 1..log.last() + 1 {
            let slot = log.at(index);
            let previous = log.term(index - 1);
            let is_ordered = previous.0 <= slot.meta.term.0 && slot.meta.term.0 <= term.0;
            ensure!(is_ordered, "term-of-entry", "entry {index} has an impossible term");
            let position = (index - self.committed.base) as usize;
            self.entries.resize(self.entries.len().max(position + 1), Vec::new());
            match self.entries[position].iter().find(|it| it.1.meta.term == slot.meta.term) {
                Some((known_previous, known)) => same(
                    "log-matching",
                    (previous, slot.meta, &slot.change),
                    (*known_previous, known.meta, &known.change),
                )?,
                None => self.entries[position].push((previous, slot.clone())),
            }
            if slot.change.is_some() {
                let earlier = (log.base + 1..index).rfind(|at| log.at(*at).change.is_some());
                let is_alone = earlier.is_none_or(|at| self.committed.has(at, log.term(at)));
                ensure!(is_alone, "two-changes", "a log has two changes that are not committed");
            }
        }
        Ok(())
    }

    /// ElectionSafety, LeaderCompleteness and LeaseExclusion.
    fn check_leader(&mut self, nodes: &[Node], leader: &Node) -> Checked {
        let term = leader.raft().term();
        let is_alone = *self.leaders.entry(term).or_insert(leader.id) == leader.id;
        ensure!(is_alone, "two-leaders", "two members lead in term {term}");
        let is_complete = self.is_held(&leader.log, self.committed_before(term));
        ensure!(is_complete, "incomplete-leader", "a leader lacks committed entries");
        for other in nodes {
            if other.leads() && other.raft().term() < term {
                let view = other.raft().view();
                let lease = other.lease(self.lease_length).filter(|it| it.term == view.term);
                let is_over = lease.is_none() || view.lease_forfeited;
                ensure!(is_over, "lease-broken", "a member leads while the lease of another holds");
            }
        }
        Ok(())
    }
}

pub(super) fn disk_of(nodes: &[Node], id: NodeId) -> Option<&Disk> {
    nodes.iter().find(|node| node.id == id).map(|node| &node.disk)
}
