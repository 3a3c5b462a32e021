//! Tells harm from the rules of this design, and leaves out the invariants that a run does without.

use quorate_engine::Fault;
use quorate_oracle::consensus::{
    Checked, committed_append_only, election_safety, leader_completeness, state_machine_safety,
};
use quorate_oracle::etcd_model::Model;

use super::disk::{halts_only_on_disk_fault, restart_preserves_state, starts_after_faults};
use super::invariant_trait::{ClusterEvent, Context, Invariant, MemberStep};
use super::raft::snapshot_consistent;
use super::reads::no_stale_reads;
use super::shadow_logs::{Change, ShadowCluster};
use super::store::{corruption_alarm, history_retention, stores_agree};
use super::{RELY_ON_READ_LEASE, disk, no_early_expiry, place_kept, reference_model, watch_prefix};
use crate::schedule::{Checks, Only, Schedule};

/// What a user would lose by, whatever the design is. These say nothing of quorums. Each other
/// invariant is a rule by which this design prevents them.
const HARM: &[&str] = &[
    election_safety::NAME,
    leader_completeness::NAME,
    state_machine_safety::NAME,
    committed_append_only::NAME,
    snapshot_consistent::NAME,
    stores_agree::NAME,
    restart_preserves_state::NAME,
    corruption_alarm::NAME,
    history_retention::NAME,
    no_stale_reads::NAME,
    reference_model::NAME,
    no_early_expiry::NAME,
    watch_prefix::NAME,
    place_kept::NAME,
    halts_only_on_disk_fault::NAME,
    starts_after_faults::NAME,
    disk::survives_rollback::NAME,
];

pub(crate) fn is_harm(invariant: &str) -> bool {
    HARM.contains(&invariant)
}

pub(crate) fn is_checked(checks: &Checks, invariant: &str) -> bool {
    let is_of_kind = match checks.only {
        None => true,
        Some(Only::Harm) => is_harm(invariant),
        Some(Only::Answers) => false,
    };
    is_of_kind && !checks.without.iter().any(|name| name == invariant)
}

/// Passes a verdict on, unless it is the breach of an invariant that is not checked.
pub(crate) fn unless_waived(checks: &Checks, verdict: Checked) -> Checked {
    verdict
        .or_else(|breach| if is_checked(checks, breach.invariant) { Err(breach) } else { Ok(()) })
}

/// A value that checks some invariants, of which a run may need only some, or none.
pub(super) struct Selected<I> {
    invariant: I,
    /// Whether any of its invariants is checked.
    is_checked: bool,
    /// A value whose rule is broken may be unable to follow the run, so it is called only if needed.
    is_called: bool,
    checks: Checks,
}

impl<I: Invariant> Selected<I> {
    pub(super) fn new(invariant: I, names: &[&str], schedule: &Schedule) -> Selected<I> {
        let is_kept = names == [no_stale_reads::NAME] && needs_stale_reads(schedule);
        let checks = if is_kept { Checks::default() } else { schedule.checks.clone() };
        let is_checked = names.iter().any(|name| is_checked(&checks, name));
        // Clients draw their arguments from the model, so the run would be another one without it.
        let is_called = is_checked || invariant.model().is_some();
        Selected { invariant, is_checked, is_called, checks }
    }

    #[inline(always)]
    fn judge(&mut self, judge: impl FnOnce(&mut I) -> Checked) -> Checked {
        if !self.is_called {
            return Ok(());
        }
        judge(&mut self.invariant).or_else(|breach| {
            self.is_called = self.is_checked;
            unless_waived(&self.checks, Err(breach))
        })
    }
}

/// A jump of a clock may void a read lease. The history cannot tell such a stale read from a bug, so
/// an invariant has to see it first.
fn needs_stale_reads(schedule: &Schedule) -> bool {
    let jumps = schedule.faults.iter().any(|it| matches!(it.fault, Fault::ClockJump { .. }));
    let is_seen = RELY_ON_READ_LEASE.iter().any(|name| is_checked(&schedule.checks, name));
    schedule.cluster.lease.is_some() && jumps && !is_seen
}

impl<I: Invariant> Invariant for Selected<I> {
    #[inline(always)]
    fn check(&mut self, change: &Change<'_>, shadow: &ShadowCluster) -> Checked {
        self.judge(|it| it.check(change, shadow))
    }

    #[inline(always)]
    fn inspect(&mut self, step: &MemberStep<'_>, run: &Context<'_>) -> Checked {
        self.judge(|it| it.inspect(step, run))
    }

    #[inline(always)]
    fn on(&mut self, event: ClusterEvent<'_>, run: &Context<'_>) -> Checked {
        self.judge(|it| it.on(event, run))
    }

    fn model(&self) -> Option<&Model> {
        self.invariant.model()
    }
}
