//! Invariant 10: A candidate that passes a voter's up-to-date check has every entry that the voter
//! knows to be committed (§5.4.1).

use quorate_raft::Role;

use crate::consensus::slot_at;
use crate::invariants::shadow_logs::{Change, ShadowCluster};
use crate::invariants::{Checked, ensure};
use crate::nodes::to_node;

pub(crate) const NAME: &str = "MoreUpToDate";
pub(crate) const STATEMENT: &str =
    "a candidate that gets a vote has every entry that the voter knows to be committed";

pub(crate) fn check(change: &Change<'_>, shadow: &ShadowCluster) -> Checked {
    let (before, after) = (&change.before, &change.after);
    let news = (before.term, before.vote) != (after.term, after.vote);
    let Some(candidate) = after.vote.filter(|_| news && !change.booted) else { return Ok(()) };
    let replica = &shadow.members[to_node(candidate).index()];
    // The check applies only while the candidate still has the log of its campaign.
    if !replica.running || replica.state.term != after.term || replica.state.role == Role::Follower
    {
        return Ok(());
    }
    let slot = slot_at(&shadow.members[change.member].log, after.commit);
    ensure(replica.holds(after.commit, slot), NAME, || {
        format!(
            "n{} votes in term {} for {}, which lacks entry {}, committed here",
            change.member, after.term, replica.node, after.commit
        )
    })
}
