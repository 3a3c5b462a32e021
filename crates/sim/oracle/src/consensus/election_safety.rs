//! Invariant 1: At most one leader a term, ever (§5.2).

use std::collections::BTreeMap;

use quorate_raft::Term;
use quorate_world::NodeId;

use super::{Change, Checked, ensure};

pub const NAME: &str = "ElectionSafety";
pub const STATEMENT: &str = "at most one leader a term";

/// The leader of each term so far.
#[derive(Debug, Default)]
pub(super) struct ElectionSafety {
    leaders: BTreeMap<Term, NodeId>,
}

impl ElectionSafety {
    pub(super) fn elections(&self) -> u64 {
        self.leaders.len() as u64
    }

    /// Called when the node has won an election.
    pub(super) fn check(&mut self, change: &Change<'_>) -> Checked {
        let (node, term) = (change.node, change.after.ballot.term);
        let leader = *self.leaders.entry(term).or_insert(node);
        ensure(leader == node, NAME, "two-leaders", &[&node, &leader, &term], || {
            format!("{node} and {leader} both lead in term {term}")
        })
    }
}
