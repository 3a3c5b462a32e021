//! PromotedInStep: a leader promotes a learner only once the learner has most of its log.
//! Otherwise the next quorum may need a member that is still catching up (dissertation 4.2.1).

use quorate_oracle::consensus::quorum::Members;

use crate::check_exceptions::Exception;
use crate::invariants::shadow_logs::{Change, ShadowCluster};
use crate::invariants::{Checked, ensure, is_leader};

pub(crate) const NAME: &str = "PromotedInStep";
pub(crate) const STATEMENT: &str =
    "a learner becomes a voter only when it has most of the leader's log";

/// The exact share is the leader's choice. With less than this, commits may wait for a large part
/// of the time that it takes to copy the log.
const MIN_LOG_THIRDS: u64 = 2;

pub(crate) fn check(change: &Change<'_>, shadow: &ShadowCluster) -> Checked {
    // A new leader's log may hold changes that earlier leaders made.
    let leads = is_leader(change.after.role) && is_leader(change.before.role);
    if change.group == change.group_before || !leads {
        return Ok(());
    }
    let (before, after) = (shadow.groups.get(change.group_before), shadow.groups.get(change.group));
    let promoted: Members = before.group.learners.and(after.group.voters);
    let last = change.before.last_index.0;
    for member in promoted.nodes() {
        let learner = &shadow.members[member];
        let held = learner.durable.len() as u64;
        let has_lost = learner.durable_hard.term > change.after.term || learner.doubtful.0 > 0;
        let excused = || shadow.exceptions.allow(Exception::LearnerLostEntries, has_lost);
        ensure(
            held * 3 >= last * MIN_LOG_THIRDS || excused(),
            NAME,
            "promoted-early",
            &[&change.member, &member],
            || {
                format!(
                    "n{} gives n{member} a vote, which has {held} of its {last} entries",
                    change.member
                )
            },
        )?;
    }
    Ok(())
}
