//! KeepsQuorum: a leader takes the vote from no live member if the voters that are left would have no quorum
//! (etcd's strict reconfiguration).
//!
//! The cluster would stand still until a missing member returns. In a run they all do, so that no client sees
//! more than a pause. Time is counted in the leader's heartbeats, as in [`steps_down`](super::steps_down).

use super::books::Change;
use super::group::{Group, Members};
use super::{Violation, ensure, is_leader};

pub(super) const NAME: &str = "KeepsQuorum";

/// `live` have just answered the leader. It knows that all members outside of `heard` are missing.
pub(super) fn check(
    change: &Change<'_>,
    [before, after]: [Group; 2],
    live: Members,
    heard: Members,
) -> Result<(), Violation> {
    // An operator who changes several members at once is trusted to know.
    if !is_leader(change.before.role)
        || !is_leader(change.after.role)
        || before.is_joint()
        || after.is_joint()
    {
        return Ok(());
    }
    let leader = change.member;
    let gone = before.voters.without(after.voters).and(live.with(leader));
    ensure(gone.is_empty() || after.has_quorum(heard.with(leader)), NAME, || {
        format!("n{leader} takes the vote from [{gone}], though it hears no quorum of {after}")
    })
}
