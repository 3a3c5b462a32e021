//! Invariant 24: The revision and the term in one member's responses never decrease, even across
//! restarts. Between restarts, neither do its store's revision and compacted revision. Applied
//! entries are on the member's own disk, or a restart could undo them.
//!
//! A read that takes several steps answers as of the first, so that is where its revision is
//! checked.

use quorate_mvcc::Revision;
use quorate_oracle::consensus::slot_at;
use quorate_raft::Term;

use crate::invariants::shadow_logs::{Change, ShadowCluster};
use crate::invariants::{Checked, ClusterEvent, Context, Invariant, ensure};

pub(crate) const NAME: &str = "RevisionMonotonic";
pub(crate) const STATEMENT: &str =
    "at one member neither revision nor term ever goes back; what it applied is on its disk";

#[derive(Clone, Copy, Debug)]
struct HighWaterMarks {
    term: Term,
    revision: i64,
    /// The store's revision and compacted revision; reset at a restart.
    store: (Revision, Revision),
}

/// The highest revision and term in each member's responses.
#[derive(Debug)]
pub(crate) struct RevisionMonotonic {
    highest: Vec<HighWaterMarks>,
}

const NEW_STORE: (Revision, Revision) = (Revision::INITIAL, Revision::NEVER_COMPACTED);
const INITIAL_MARKS: HighWaterMarks =
    HighWaterMarks { term: Term(0), revision: 0, store: NEW_STORE };

impl Invariant for RevisionMonotonic {
    #[inline]
    fn check(&mut self, change: &Change<'_>, shadow: &ShadowCluster) -> Checked {
        let (replica, applied) = (&shadow.members[change.member], change.after.applied);
        ensure(
            replica.holds_durably(applied, slot_at(&replica.log, applied)),
            NAME,
            "applied-not-durable",
            &[&change.member, &applied],
            || format!("n{} has applied entry {applied}, which is not on its disk", change.member),
        )?;
        let highest = &mut self.highest[change.member];
        if change.booted {
            highest.store = NEW_STORE;
        }
        for revision in &change.activity.scans_begun {
            ensure(
                revision.0 >= highest.revision,
                NAME,
                "read-went-back",
                &[&change.member, &revision],
                || {
                    format!(
                        "n{} began to read at revision {revision}, after it answered with revision {}",
                        change.member, highest.revision
                    )
                },
            )?;
        }
        for answer in &change.activity.answers {
            let goes_on = answer.term >= highest.term
                && (answer.ends_scan || answer.revision >= highest.revision);
            ensure(goes_on, NAME, "answer-went-back", &[&change.member, &answer.term], || {
                format!(
                    "n{} answered with revision {} and term {}, after revision {} and term {}",
                    change.member, answer.revision, answer.term, highest.revision, highest.term
                )
            })?;
            (highest.term, highest.revision) = (answer.term, answer.revision.max(highest.revision));
        }
        let now = (change.store.revision, change.store.compacted);
        ensure(
            now.0 >= highest.store.0 && now.1 >= highest.store.1,
            NAME,
            "store-went-back",
            &[&change.member, &highest.store.0, &now.0],
            || {
                format!(
                    "n{}'s store went from revision {} to {}",
                    change.member, highest.store.0, now.0
                )
            },
        )?;
        highest.store = now;
        Ok(())
    }

    fn on(&mut self, event: ClusterEvent<'_>, run: &Context<'_>) -> Checked {
        if let ClusterEvent::Replaced = event {
            self.highest[run.member()] = INITIAL_MARKS;
        }
        Ok(())
    }
}

impl RevisionMonotonic {
    pub(crate) fn new(members: usize) -> RevisionMonotonic {
        RevisionMonotonic { highest: vec![INITIAL_MARKS; members] }
    }
}
