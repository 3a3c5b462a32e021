//! Invariant 20: While a leader's read lease is valid by its own clock, no other member leads in a
//! later term, provided that clock drift is within the configured bound (dissertation 6.4.1).

use quorate_raft::{Role, Term};

use crate::invariants::shadow_logs::Change;
use crate::invariants::{Checked, Context, Invariant, MemberStep, ensure, is_leader};
use crate::nodes::to_time;

pub(crate) const NAME: &str = "LeaseExclusion";
pub(crate) const STATEMENT: &str = "while a lease is valid, nobody leads in a later term";

/// The latest term in which any member led, and that member.
#[derive(Debug, Default)]
pub(crate) struct LeaseExclusion {
    latest: Option<(Term, usize)>,
}

impl Invariant for LeaseExclusion {
    #[inline]
    fn inspect(&mut self, step: &MemberStep<'_>, run: &Context<'_>) -> Checked {
        self.check(step.change, run.shadow.members.len(), |member| {
            let node = run.shadow.members[member].node;
            let member = &run.cluster.member(node)?.member;
            let holds = member.holds_lease(to_time(run.cluster.local_time(node)));
            holds.then(|| member.view().term)
        })
    }
}

impl LeaseExclusion {
    /// `lease_of` returns the term of the read lease that a member holds now, if any.
    pub(crate) fn check(
        &mut self,
        change: &Change<'_>,
        members: usize,
        lease_of: impl Fn(usize) -> Option<Term>,
    ) -> Checked {
        let (member, term) = (change.member, change.after.term);
        if change.became(Role::Leader) {
            // A delayed win of an older term breaks no other member's lease. The late winner may
            // not begin a lease of its own either: the check below looks at that in the winner's
            // own steps.
            for other in (0..members).filter(|&other| other != member) {
                let lease = lease_of(other).filter(|held| *held < term);
                ensure(
                    lease.is_none(),
                    NAME,
                    "lease-of-earlier-term",
                    &[&other, &member, &term],
                    || violated(other, lease, term, member),
                )?;
            }
            self.latest = self.latest.max(Some((term, member)));
        }
        match self.latest {
            Some((latest, leader)) if is_leader(change.after.role) && latest > term => {
                let lease = lease_of(member);
                ensure(
                    lease.is_none(),
                    NAME,
                    "lease-of-earlier-term",
                    &[&member, &leader, &latest],
                    || violated(member, lease, latest, leader),
                )
            }
            _ => Ok(()),
        }
    }
}

fn violated(holder: usize, lease: Option<Term>, later: Term, leader: usize) -> String {
    format!(
        "n{holder} holds a lease of term {} by its clock, though n{leader} leads in term {later}",
        lease.unwrap_or_default()
    )
}
