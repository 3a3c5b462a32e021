//! Invariant 7: A node's term never goes back, and the node votes once a term, across crashes
//! (§5.1, §5.2).

use std::collections::BTreeMap;

use quorate_raft::Term;
use quorate_world::NodeId;

use super::{Ballot, Change, Checked, ensure};

pub const NAME: &str = "MonotonicTermAndVote";
pub const STATEMENT: &str =
    "the term never goes back and the vote is given once a term, across crashes";

/// The votes that each node has sent, by term.
#[derive(Debug, Default)]
pub(super) struct MonotonicTermAndVote {
    granted: BTreeMap<(NodeId, Term), NodeId>,
}

impl MonotonicTermAndVote {
    pub(super) fn check(&mut self, change: &Change<'_>) -> Checked {
        let (node, before, after) = (change.node, change.before.ballot, change.after.ballot);
        ensure(
            after.term >= before.term,
            NAME,
            "term-went-back",
            &[&node, &before.term, &after.term],
            || format!("{node} went from term {} to {}", before.term, after.term),
        )?;
        ensure(keeps_vote(before, after), NAME, "vote-changed", &[&node, &after.term], || {
            format!("{node} changed its vote in term {}", after.term)
        })?;
        for (term, candidate) in change.granted {
            let first = *self.granted.entry((node, *term)).or_insert(*candidate);
            ensure(
                first == *candidate,
                NAME,
                "two-votes",
                &[&node, &first, &candidate, &term],
                || format!("{node} voted for {first} and for {candidate} in term {term}"),
            )?;
            let is_durable = |durable: Ballot| {
                durable.term > *term || (durable.term == *term && durable.vote == Some(*candidate))
            };
            ensure(
                change.durable.is_none_or(is_durable),
                NAME,
                "vote-not-durable",
                &[&node, &candidate, &term],
                || {
                    format!(
                        "{node} let others know of its vote for {candidate} in term {term}, which is not \
                     on its disk"
                    )
                },
            )?;
        }
        Ok(())
    }

    pub(super) fn forget(&mut self, node: NodeId) {
        self.granted.retain(|(voter, _), _| *voter != node);
    }
}

/// The term and the vote that a node recovers are not older than those that were on its disk.
pub fn check_recovery(node: NodeId, durable: Ballot, recovered: Ballot) -> Checked {
    let term = recovered.term;
    ensure(term >= durable.term, NAME, "term-lost", &[&node, &term, &durable.term], || {
        format!("{node} restarts in term {term}, though {} was on its disk", durable.term)
    })?;
    ensure(keeps_vote(durable, recovered), NAME, "vote-lost", &[&node, &term], || {
        format!("{node} restarts without its vote in term {term}, which was on its disk")
    })
}

/// Whether a node that has voted keeps its vote in the same term.
fn keeps_vote(before: Ballot, after: Ballot) -> bool {
    after.term > before.term || before.vote.is_none() || after.vote == before.vote
}
