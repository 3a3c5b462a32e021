//! A quorum of its group has voted for a new leader. Without this, a wrong count shows only if a
//! rival wins the same term, or if the leader lacks an entry.

use std::collections::BTreeMap;

use quorate_oracle::consensus::quorum::{Group, Members};
use quorate_raft::{NodeId, Role, Term};

use crate::invariants::shadow_logs::{Change, ShadowCluster};
use crate::invariants::{Checked, Invariant, ensure};
use crate::nodes::to_raft_id;

pub(crate) const NAME: &str = "LeaderHasQuorum";
pub(crate) const STATEMENT: &str =
    "a leader has the votes of a majority of its group, and of both halves of a joint one";

#[derive(Default)]
pub(crate) struct LeaderHasQuorum {
    /// By term and candidate.
    votes: BTreeMap<(Term, NodeId), Members>,
}

impl Invariant for LeaderHasQuorum {
    #[inline]
    fn check(&mut self, change: &Change<'_>, shadow: &ShadowCluster) -> Checked {
        let Change { member, before, after, .. } = change;
        if (before.term, before.vote, before.role) == (after.term, after.vote, after.role) {
            return Ok(());
        }
        if let Some(candidate) = after.vote {
            let votes = self.votes.entry((after.term, candidate)).or_default();
            *votes = votes.with(*member);
        }
        if after.role != Role::Leader {
            return Ok(());
        }
        let leader = shadow.members[*member].node;
        let votes = self.votes.get(&(after.term, to_raft_id(leader))).copied().unwrap_or_default();
        // A sole voter wins and changes its group in one step.
        let groups = [change.group_before, change.group].map(|it| shadow.groups.get(it).group);
        let has_quorum = groups.iter().any(|group| group.has_quorum(votes));
        ensure(has_quorum, NAME, "too-few-votes", &[member, &after.term], || {
            let group = groups[1];
            let new_half = Group { outgoing: Members::default(), ..group };
            let (which, voters) = match (group.is_joint(), new_half.has_quorum(votes)) {
                (false, _) => ("voters", group.voters),
                (true, false) => ("new voters", group.voters),
                (true, true) => ("old voters", group.outgoing),
            };
            format!(
                "{leader} leads term {} by the votes of [{votes}], no majority of the {which} [{voters}]",
                after.term
            )
        })
    }
}
