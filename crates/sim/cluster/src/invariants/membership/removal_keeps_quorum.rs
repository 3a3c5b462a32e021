//! KeepsQuorum: a leader removes or demotes no live voter if the other live voters would be no
//! quorum (etcd's strict reconfiguration check).
//!
//! The cluster would stall until a missing member returns. In a run they all return, so clients
//! would see only a pause.

use quorate_oracle::consensus::quorum::{Group, Members};

use crate::invariants::reads::read_index_confirmed::ReadsConfirmed;
use crate::invariants::shadow_logs::Change;
use crate::invariants::{Checked, Context, Invariant, MemberStep, ensure, is_leader};
use crate::nodes::to_node;
use crate::schedule::Schedule;

pub(crate) const NAME: &str = "KeepsQuorum";
pub(crate) const STATEMENT: &str = "a leader removes no live voter without which it has no quorum";

/// Also runs `ReadsConfirmed`, which tracks the followers that answer heartbeats.
pub(crate) struct KeepsQuorum(ReadsConfirmed);

impl KeepsQuorum {
    pub(crate) fn new(Schedule { cluster, .. }: &Schedule) -> KeepsQuorum {
        // A follower's clock may be fast, and the leader's slow.
        let drift = cluster.lease.as_ref().map_or(1_000_000, |it| u64::from(it.clock_drift_ppm));
        let lease = cluster.election_timeout.as_nanos() * (1_000_000 - drift) / (1_000_000 + drift);
        KeepsQuorum(ReadsConfirmed::new(cluster.member_nodes() as usize, lease))
    }
}

impl Invariant for KeepsQuorum {
    #[inline]
    fn inspect(&mut self, step: &MemberStep<'_>, run: &Context<'_>) -> Checked {
        let (KeepsQuorum(reads), change) = (self, step.change);
        if !is_leader(change.after.role) {
            return Ok(());
        }
        let group = |id| &run.shadow.groups.get(id).group;
        let groups = [group(change.group_before), group(change.group)];
        if change.group != change.group_before {
            let heard = step.node.monitor.heard().map(|peer| to_node(peer).index()).collect();
            check(change, groups.map(Group::clone), reads.live(change.member), heard)?;
        }
        reads.check(change, groups)
    }
}

/// Judges a leader's step. `live` have just answered it, and all but `heard` count as unreachable.
pub(crate) fn check(
    change: &Change<'_>,
    [before, after]: [Group; 2],
    live: Members,
    heard: Members,
) -> Checked {
    // The rule does not apply to joint changes: the operator is trusted with them.
    if !is_leader(change.before.role) || before.is_joint() || after.is_joint() {
        return Ok(());
    }
    let leader = change.member;
    let gone = before.voters.without(after.voters).and(live.with(leader));
    ensure(
        gone.is_empty() || after.has_quorum(heard.with(leader)),
        NAME,
        "no-quorum-left",
        &[&leader, &gone],
        || format!("n{leader} takes the vote from [{gone}], though it hears no quorum of {after}"),
    )
}
