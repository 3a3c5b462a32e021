//! Runs the invariants that hold for [any Raft](quorate_oracle::consensus) on quorate's members.

use quorate_engine::NodeId;
use quorate_oracle::consensus::{self, Ballot, Judge, log_matching, monotonic_term_and_vote};
use quorate_raft::Term;
use quorate_spec::trace::Body;

use crate::invariants::shadow_logs::{Change, GroupInForce, ShadowCluster, State, ballot};
use crate::invariants::{Checked, ClusterEvent, Context, Invariant, ensure, unless_waived};
use crate::nodes::to_node;
use crate::schedule::Checks;

pub(crate) struct GenericSafety {
    judge: Judge,
    checks: Checks,
}

impl GenericSafety {
    pub(crate) fn new(checks: &Checks) -> GenericSafety {
        GenericSafety { judge: Judge::default(), checks: checks.clone() }
    }
}

impl Invariant for GenericSafety {
    #[inline]
    fn check(&mut self, change: &Change<'_>, shadow: &ShadowCluster) -> Checked {
        let replica = &shadow.members[change.member];
        let mut granted = Vec::new();
        for (to, message) in &change.activity.sent {
            match message.body {
                Body::RequestVote { .. } => granted.push((Term(message.term), replica.node)),
                Body::Vote { granted: true } => granted.push((Term(message.term), NodeId(*to))),
                _ => {}
            }
        }
        // Most steps change no protocol state and send no vote.
        if change.before == change.after && change.first_changed.is_none() && granted.is_empty() {
            return Ok(());
        }
        let generic = |State { term, vote, role, commit, applied, .. }| {
            let ballot = Ballot { term, vote: vote.map(to_node) };
            consensus::State { ballot, role, commit, applied }
        };
        let change = consensus::Change {
            node: replica.node,
            before: generic(change.before),
            after: generic(change.after),
            last_before: change.before.last_index,
            log: &replica.log,
            first_changed: change.first_changed,
            booted: change.booted,
            granted: &granted,
            durable: Some(ballot(replica.durable_hard)),
        };
        self.judge.check(&change, &shadow.committed, |verdict| unless_waived(&self.checks, verdict))
    }

    fn on(&mut self, event: ClusterEvent<'_>, run: &Context<'_>) -> Checked {
        match event {
            ClusterEvent::Replaced => {
                self.judge.forget(run.step.node);
                check_replacement(run.shadow, run.member())
            }
            ClusterEvent::End => {
                let logs =
                    run.shadow.members.iter().map(|replica| (replica.node, &replica.log[..]));
                log_matching::check_fully(&Vec::from_iter(logs))
            }
            _ => Ok(()),
        }
    }
}

/// A member whose disk was replaced has forgotten its votes, so it may not belong to the group.
pub(crate) fn check_replacement(shadow: &ShadowCluster, member: usize) -> Checked {
    let GroupInForce { since, group } = shadow.groups.get(shadow.committed_group());
    ensure(
        !group.contains(member),
        monotonic_term_and_vote::NAME,
        "voter-loses-disk",
        &[&member, &since],
        || {
            format!(
                "n{member} gets an empty disk, with which it forgets its votes, though it belongs to \
             the group {group} of entry {since}"
            )
        },
    )
}
