//! KeepsHistory: automatic compaction removes only revisions older than the retention period.
//!
//! The history checker accepts any `Compacted` error, since it cannot know who compacted.

use std::collections::BTreeSet;

use quorate_mvcc::Revision;

use crate::engine::{Nanos, WorldTime};
use crate::invariants::shadow::Change;
use crate::invariants::{Checked, Context, Invariant, MemberStep, ensure};

pub(crate) const NAME: &str = "KeepsHistory";
pub(crate) const STATEMENT: &str =
    "members compact unasked only what is older than the history that they are to keep";

#[derive(Debug)]
pub(crate) struct KeepsHistory {
    /// The shortest retention period, in world time.
    kept: Nanos,
    /// The time at which each revision first existed at any member.
    made: Vec<WorldTime>,
    /// The revisions at which clients have requested a compaction.
    asked: BTreeSet<Revision>,
    /// The latest compaction at any member.
    compacted: Revision,
}

impl Invariant for KeepsHistory {
    #[inline]
    fn inspect(&mut self, step: &MemberStep<'_>, run: &Context<'_>) -> Checked {
        self.check(run.step.time, step.change)
    }
}

impl KeepsHistory {
    pub(crate) fn new(kept: Nanos) -> KeepsHistory {
        let (made, asked) = (vec![WorldTime::ZERO; 2], BTreeSet::new());
        KeepsHistory { kept, made, asked, compacted: Revision(0) }
    }

    pub(crate) fn check(&mut self, now: WorldTime, change: &Change<'_>) -> Checked {
        self.asked.extend(change.activity.compact_request);
        let newest = change.store.revision.0 as usize;
        if newest >= self.made.len() {
            self.made.resize(newest + 1, now);
        }
        let compacted = change.store.compacted;
        if compacted <= self.compacted {
            return Ok(());
        }
        self.compacted = compacted;
        // The previous revision was current until this one was written.
        let since = self.made[compacted.0 as usize];
        let is_old = now.since(since) >= self.kept;
        let is_asked = self.asked.contains(&compacted);
        ensure(is_old || is_asked, NAME, || {
            format!(
                "n{} has compacted up to revision {compacted}, which is from {since}, and nobody asked \
                 for that",
                change.member
            )
        })
    }
}
