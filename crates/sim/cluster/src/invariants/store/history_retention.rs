//! KeepsHistory: automatic compaction removes only revisions older than the retention period.
//!
//! The history checker accepts any `Compacted` error, since it cannot know who compacted.

use std::collections::BTreeSet;

use quorate_engine::{Nanos, WorldTime};
use quorate_member::Request;
use quorate_mvcc::Revision;

use crate::invariants::shadow_logs::Change;
use crate::invariants::{Checked, Context, Invariant, MemberStep, ensure};

pub(crate) const NAME: &str = "KeepsHistory";
pub(crate) const STATEMENT: &str =
    "automatic compaction removes only revisions older than the retention period";

#[derive(Debug)]
pub(crate) struct KeepsHistory {
    /// The shortest retention period, in world time.
    retention: Nanos,
    /// The time at which each revision first existed at any member.
    created_at: Vec<WorldTime>,
    /// The revisions at which clients have requested a compaction.
    requested: BTreeSet<Revision>,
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
    pub(crate) fn new(retention: Nanos) -> KeepsHistory {
        let (created_at, requested) = (vec![WorldTime::ZERO; 2], BTreeSet::new());
        KeepsHistory { retention, created_at, requested, compacted: Revision(0) }
    }

    pub(crate) fn check(&mut self, now: WorldTime, change: &Change<'_>) -> Checked {
        if let Some(Request::Compact(compact)) = change.activity.request() {
            self.requested.insert(compact.revision);
        }
        let newest = change.store.revision.0 as usize;
        if newest >= self.created_at.len() {
            self.created_at.resize(newest + 1, now);
        }
        let compacted = change.store.compacted;
        if compacted <= self.compacted {
            return Ok(());
        }
        self.compacted = compacted;
        // The previous revision was current until this one was written.
        let since = self.created_at[compacted.0 as usize];
        let is_old = now.since(since) >= self.retention;
        let is_asked = self.requested.contains(&compacted);
        ensure(is_old || is_asked, NAME, "compacted-unasked", &[&change.member, &compacted], || {
            format!(
                "n{} has compacted up to revision {compacted}, which is from {since}, and nobody asked \
                 for that",
                change.member
            )
        })
    }
}
