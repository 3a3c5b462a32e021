//! What the checks know besides a member's step: the committed log with the model's outcomes.

use quorate_drill_kit::Checked;
use quorate_drill_kit::verdict::require;
use quorate_raft::LogIndex;

use crate::harness::{CommittedLog, Logged, SECOND, State};

/// The interval of the members' periodic tasks.
pub(super) const TICK: u64 = SECOND / 4;

pub(super) type ClientDrillStep<'a> = crate::harness::DrillStep<'a, Facts<'a>>;

pub(super) struct Facts<'a> {
    /// When the last pause of all members ended.
    pub(super) resumed_at: u64,
    pub(super) step_limit: u64,
    /// Whether the drill has damaged this member's store.
    pub(super) has_rot: bool,
    pub(super) log: &'a CommittedLog,
}

impl ClientDrillStep<'_> {
    /// `text` describes the member's mistake, as a sentence without its subject.
    pub(super) fn require(
        &self,
        holds: bool,
        case: &str,
        text: impl FnOnce() -> String,
    ) -> Checked {
        require(holds, case, || format!("n{} {}", self.record.node, text()))
    }

    /// Whether a wait is over, and the member has had two ticks to notice that.
    pub(super) fn is_well_past(&self, since: u64, wait: u64) -> bool {
        self.now.saturating_sub(since.saturating_add(wait).max(self.facts.resumed_at)) > 2 * TICK
    }

    pub(super) fn changes_leadership(&self) -> bool {
        let leadership =
            |it: &State| (it.term, it.leader, it.transfer.is_some(), it.is_vote_durable);
        leadership(&self.before) != leadership(self.after)
    }

    pub(super) fn continues_long_write(&self) -> bool {
        self.before.is_in_long_write && self.after.is_in_long_write
    }

    /// The requests that the step has applied, or skipped by a snapshot.
    pub(super) fn applied(&self) -> &[Logged] {
        let end = |last| self.facts.log.entries.partition_point(|entry| entry.index <= last);
        &self.facts.log.entries[end(self.before.applied)..end(self.after.applied)]
    }

    pub(super) fn has_restored(&self) -> bool {
        self.after.applied > self.before.applied
            && self.member.view().snapshot.index > self.before.applied
    }

    /// The member's states from an entry on, the newest first.
    pub(super) fn states_from(&self, first: LogIndex) -> impl Iterator<Item = LogIndex> + use<> {
        (first.0..=self.after.applied.0).rev().map(LogIndex)
    }
}

/// Whether a token claims to come from an entry after this one.
pub(super) fn is_issued_after(credential: Option<&str>, at: LogIndex) -> bool {
    credential.and_then(|token| token.rsplit_once('.')?.1.parse::<u64>().ok()) > Some(at.0)
}
