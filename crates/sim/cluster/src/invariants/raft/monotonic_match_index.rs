//! Invariant 8: Within a term a match index never goes back; it lies below the next index; and the
//! entries up to it are on the follower's disk. The same holds on the follower's side: the entries
//! that it acknowledges are on its disk.

use quorate_oracle::consensus::slot_at;
use quorate_raft::{LogIndex, Role, Term};
use quorate_spec::trace::{Body, Message};

use crate::check_exceptions::Exception;
use crate::invariants::shadow_logs::{Change, ShadowCluster, ShadowMember};
use crate::invariants::{Checked, ClusterEvent, Context, Invariant, ensure};
use crate::nodes::to_node;

pub(crate) const NAME: &str = "MonotonicMatch";
pub(crate) const STATEMENT: &str = "a match index never goes back in a term, lies below next, \
    and its entries are on the follower's disk";

/// The match indexes of each leader, by member, as they were last seen.
#[derive(Debug)]
pub(crate) struct MonotonicMatch {
    matched: Vec<Vec<(Term, LogIndex)>>,
}

impl Invariant for MonotonicMatch {
    #[inline]
    fn check(&mut self, change: &Change<'_>, shadow: &ShadowCluster) -> Checked {
        check_acknowledgements(change, shadow)?;
        if change.after.role != Role::Leader {
            return Ok(());
        }
        let term = change.after.term;
        if change.group != change.group_before {
            self.forget_others(change);
        }
        for progress in change.progress {
            let (matched, next) = (progress.matched, progress.next);
            let peer = to_node(progress.id).index();
            ensure(
                matched < next,
                NAME,
                "match-beyond-next",
                &[&change.member, &peer, &matched],
                || format!("n{} has n{peer} at match {matched} and next {next}", change.member),
            )?;
            let seen = &mut self.matched[change.member][peer];
            if *seen == (term, matched) {
                continue;
            }
            let earlier = if seen.0 == term { seen.1 } else { LogIndex::ZERO };
            *seen = (term, matched);
            let forgot = earlier <= shadow.members[peer].doubtful;
            let excused = || shadow.exceptions.allow(Exception::MatchLostToDamage, forgot);
            ensure(
                matched >= earlier || excused(),
                NAME,
                "match-went-back",
                &[&change.member, &peer, &term, &matched],
                || {
                    format!(
                        "n{}, leading term {term}, has n{peer} at match {matched} after {earlier}",
                        change.member
                    )
                },
            )?;
            let follower = &shadow.members[peer];
            // Another leader may have changed the follower's log since.
            let current = follower.durable_hard.term <= term;
            let holds = is_on_disk(follower, &shadow.members[change.member], matched);
            ensure(
                !current || holds,
                NAME,
                "match-not-durable",
                &[&change.member, &peer, &term, &matched],
                || {
                    format!(
                        "n{}, leading term {term}, counts on n{peer} up to {matched}, which is not on its disk",
                        change.member
                    )
                },
            )?;
        }
        Ok(())
    }

    fn on(&mut self, event: ClusterEvent<'_>, run: &Context<'_>) -> Checked {
        if let ClusterEvent::Replaced = event {
            self.forget(run.member());
        }
        Ok(())
    }
}

impl MonotonicMatch {
    pub(crate) fn new(members: usize) -> MonotonicMatch {
        MonotonicMatch { matched: vec![vec![(Term(0), LogIndex::ZERO); members]; members] }
    }

    pub(crate) fn forget(&mut self, member: usize) {
        self.matched.iter_mut().for_each(|seen| seen[member] = (Term(0), LogIndex::ZERO));
    }

    /// Resets the match index of removed members, which may rejoin with another disk.
    fn forget_others(&mut self, change: &Change<'_>) {
        for (peer, seen) in self.matched[change.member].iter_mut().enumerate() {
            if !change.progress.iter().any(|progress| to_node(progress.id).index() == peer) {
                *seen = (Term(0), LogIndex::ZERO);
            }
        }
    }
}

/// Whether `disk` durably holds the entries of `log` up to `index`; false beyond the end of `log`.
fn is_on_disk(disk: &ShadowMember, log: &ShadowMember, index: LogIndex) -> bool {
    let slot = slot_at(&log.log, index);
    (slot.is_some() || index == LogIndex::ZERO) && disk.vouches_for(index, slot)
}

fn check_acknowledgements(change: &Change<'_>, shadow: &ShadowCluster) -> Checked {
    let replica = &shadow.members[change.member];
    for (_, Message { term, body }) in &change.activity.sent {
        let Body::Accepted { matched } = *body else { continue };
        // An acknowledgement of an older term waited for its write, and the log has changed since.
        // Like any late message, it is true of the time when it was made.
        if *term < change.after.term.0 {
            continue;
        }
        ensure(
            is_on_disk(replica, replica, LogIndex(matched)),
            NAME,
            "acknowledged-not-durable",
            &[&change.member, &term, &LogIndex(matched)],
            || {
                format!(
                    "n{} acknowledged entries up to {matched} in term {term}, which are not on its disk",
                    change.member
                )
            },
        )?;
    }
    Ok(())
}
