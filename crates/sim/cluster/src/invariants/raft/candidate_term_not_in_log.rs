//! Invariant 15: No log holds an entry of the term of a candidate that may still win: only a leader
//! of that term can have written it.
//!
//! Within one group, votes alone rule that out. A candidate that has not heard of a change of the
//! group may find enough members of the old group that have not voted in its term, since the new
//! group has elected a leader without them. The candidate still cannot win: those members of the
//! old group that decided on the change have it in their logs, and the candidate has not.

use quorate_raft::Role;

use crate::invariants::shadow_logs::{Change, ShadowCluster};
use crate::invariants::{Checked, ensure};
use crate::nodes::to_raft_id;

pub(crate) const NAME: &str = "CandidateTermNotInLog";
pub(crate) const STATEMENT: &str =
    "no log holds an entry of the term of a candidate that may still win";

pub(crate) fn check(change: &Change<'_>, shadow: &ShadowCluster) -> Checked {
    let last = change.first_changed.and_then(|_| shadow.members[change.member].log.last());
    let Some(written) = last.map(|slot| slot.term) else {
        return Ok(());
    };
    for replica in &shadow.members {
        let stands = replica.running
            && replica.state.role == Role::Candidate
            && replica.state.term == written;
        if !stands {
            continue;
        }
        let candidate = to_raft_id(replica.node);
        let may_vote = shadow.members_where(|voter| {
            let (term, vote) = match voter.running {
                true => (voter.state.term, voter.state.vote),
                false => (voter.durable_hard.term, voter.durable_hard.vote),
            };
            term < written || (term == written && vote.is_none_or(|vote| vote == candidate))
        });
        let group = shadow.groups.get(replica.group()).group;
        let may_vote = match group == shadow.group(change.member) {
            true => may_vote,
            false => may_vote.and(shadow.willing_voters(replica)),
        };
        ensure(
            !group.has_quorum(may_vote),
            NAME,
            "may-still-be-elected",
            &[&change.member, &written, &may_vote, &replica.node],
            || {
                format!(
                    "n{} has an entry of term {written}, in which [{may_vote}] may still elect {}",
                    change.member, replica.node
                )
            },
        )?;
    }
    Ok(())
}
