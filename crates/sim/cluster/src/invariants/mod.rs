//! The invariants of quorate's members: one file for each, and one line in the list below.
//!
//! They see each member's protocol state, its messages, and what is really on its disk
//! (`shadow_logs`). They look only at a step's changes; full scans come at the end of a run. Those
//! that hold for any Raft are in [`consensus`](quorate_oracle::consensus). The number in a file's header is
//! that of the list in the documentation of `quorate-spec`.
//!
//! `reference_model` compares members with the model. `raft`, `membership`, `reads`, `store` and
//! `disk` group the other invariants by subject. Those of leases, locks and watches lie in
//! this folder. `fault_model` says which faults may strike, and `selection` which invariants are harm.
//!
//! # What the checks take from the member
//! They derive durability, configurations, quorums and the expiry of leases by themselves. In these
//! cases the member decides whether a check applies. Each item says why, and what limits the harm
//! of a wrong answer.
//! - Queue length and unwritten bytes, for AsDocumented, for `TooManyRequests`. The queues also
//!   hold the member's own requests and its peers'. They have to be empty at rest, and the drills of requests count them.
//! - Store size and files, for AsDocumented, for `NoSpace`; `SlowHash`, `SlowScrub`. The size
//!   includes what is not swept yet. FullOnlyWithData compares it with the readable history after
//!   each sweep, and at rest the real files are compared with that too.
//! - `holds_lease()`, for LeaseExclusion. An unused lease has no visible effect. ReadsConfirmed
//!   derives the lease of each read.
//! - The health of a follower that was silent or has lost entries in the leader's term, for
//!   RefusalHasCause (`ChangeRefused`). The check may see more time pass than the leader, and cannot
//!   tell a late report of a loss. The operator has to finish after the faults.
//! - A read fails for damage, for comparisons of stores, which skip it; RepairsAlone. The simulator
//!   does not map damaged bytes to records. Liveness waits until no byte is rotten.
//! - Snapshots' manifests; the log's seals, read by `wal`, for Liveness, StartsAgain,
//!   AcknowledgedIsDurable, the choice of bytes that rot. The log's drill checks that reader, and
//!   `log_rot` bounds refusals and losses without it.
//!   Recovered entries are compared with the simulator's copy of the log.
//! - Abstaining, for QuorumLog, NoDisjointQuorums, TimeBounds. It depends on what the damage
//!   destroyed. Only a member with a damaged disk may abstain, and Specification derives when it
//!   has to.
//! - How far its doubt reaches, for Liveness (`BeyondRepair`). It may not know the end of its log.
//!   Runs that spare a quorum have to recover, and the enumerations of the log bound the doubt.
//! - Long work, an incoming snapshot, a busy disk at rest, followers' windows, for TimeBounds,
//!   Liveness. The member schedules this work itself. Phases have deadlines; WithinLimits counts
//!   messages.
//! - Whose reads the driver makes, for TimeBounds. The simulator does not map bytes to records.
//!   StepsDoNotWait knows which entries can need one, and reads end with the faults.
//! - A watch's position, a lease's time left, for WatchPrefix, TimeBounds, Liveness. Neither is
//!   sent unless a client asks. Watchers have to receive all events, and leases to expire.
//! - The work meter; the first changed entry of a step, for BoundedSteps; the copy of the log.
//!   Simulated time does not measure work, and rereading the log in each step costs too much.
//!   Nothing, for work that is not metered.

pub(crate) mod disk;
pub(crate) mod fault_model;
mod invariant_trait;
mod membership;
mod no_early_expiry;
mod place_kept;
mod raft;
mod reads;
mod reference_model;
mod selection;
mod shadow_logs;
pub(crate) mod store;
mod time_bounds;
mod watch_prefix;
mod within_budget;

#[cfg(test)]
mod tests;

use std::cell::RefCell;
use std::sync::Arc;

pub(crate) use invariant_trait::ClusterEvent;
use invariant_trait::{Context, Invariant, MemberStep};
use quorate_engine::{Cause, FileKind, NoiseSeed, Step};
use quorate_member::DiskQueue;
use quorate_oracle::consensus::{
    Breach, Checked, commit_current_term, committed_append_only, election_safety, ensure,
    leader_append_only, leader_completeness, log_matching, monotonic_log, monotonic_term_and_vote,
    state_machine_safety,
};
use quorate_oracle::disk_layout::{directory, is_set_aside, log_is_durable};
use quorate_oracle::etcd_model::Model;
use quorate_oracle::starts_as_previewed;
use quorate_raft::Role;
use quorate_vfs::{DiskPath, MemDisk, ReadDisk};
use selection::Selected;
pub(crate) use selection::{is_checked, is_harm, unless_waived};
use shadow_logs::{Change, Recovered, ballot};
pub(crate) use shadow_logs::{ShadowCluster, last_of};

use self::disk::*;
use self::membership::*;
use self::raft::*;
use self::reads::*;
use self::store::*;
use crate::nodes::{ClusterNode, ClusterView, MemberNode, member_settings};
use crate::schedule::Schedule;

/// Each line names the files that have a `NAME` and a `STATEMENT`, and the value that checks them.
macro_rules! invariants {
    (|$schedule:ident, $members:ident| $($($file:ident),+ => $invariant:expr;)*) => {
        const STATEMENTS: &[(&str, &str)] = &[$($(($file::NAME, $file::STATEMENT),)+)*];

        fn all($schedule: &Schedule, $members: usize) -> Box<dyn Invariant> {
            let all = |_: &Change<'_>, _: &ShadowCluster| Ok(());
            $(let all = (all, Selected::new($invariant, &[$($file::NAME),+], $schedule));)*
            Box::new(all)
        }
    };
}

// The first violation names the failure, so the general `follows_specification` and `follows_proof`
// come after the special ones.
invariants! { |schedule, members|
    halts_only_on_disk_fault => halts_only_on_disk_fault::StopsForItsDisk;
    message_term_is_durable => message_term_is_durable::check;
    election_safety, leader_append_only, log_matching, leader_completeness, state_machine_safety,
        committed_append_only, monotonic_term_and_vote, monotonic_log, commit_current_term
        => raft::generic_safety::GenericSafety::new(&schedule.checks);
    candidate_term_not_in_log => candidate_term_not_in_log::check;
    monotonic_match_index => monotonic_match_index::MonotonicMatch::new(members);
    committed_is_durable => committed_is_durable::check;
    configuration_from_log => configuration_from_log::ConfigurationFromLog::new(members);
    one_pending_configuration => one_pending_configuration::check;
    learner_promotion => learner_promotion::check;
    snapshot_consistent => snapshot_consistent::SnapshotConsistent;
    quorum_has_committed => quorum_has_committed::QuorumLog;
    no_disjoint_quorums => no_disjoint_quorums::NoDisjointQuorums;
    rot_repaired => rot_repaired::RotRepaired::new(members);
    starts_after_faults, starts_as_previewed => starts_after_faults::StartsAgain::default();
    damage_has_cause => damage_has_cause::DamageHasCause;
    stores_agree, restart_preserves_state, scrubber_finds_rot, sole_member_repairs, corruption_alarm
        => stores_agree::StoresAgree::default();
    no_stale_reads => no_stale_reads::check;
    fresh_request_ids => fresh_request_ids::FreshIds::default();
    acknowledged_is_durable => acknowledged_is_durable::check;
    revision_monotonic => revision_monotonic::RevisionMonotonic::new(members);
    inflight_limits => inflight_limits::WithinLimits::new(members, schedule.cluster.limits.clone());
    history_retention => history_retention::KeepsHistory::new(schedule.history_kept());
    full_only_with_data => full_only_with_data::FullOnlyWithData::new(members);
    lease_exclusion => lease_exclusion::LeaseExclusion::default();
    reference_model, no_early_expiry, watch_prefix => reference_model::AsDocumented::new(schedule);
    place_kept => place_kept::PlaceKept::default();
    within_budget => within_budget::WithinBudget;
    removal_keeps_quorum, read_index_confirmed => removal_keeps_quorum::KeepsQuorum::new(schedule);
    refusal_has_cause => refusal_has_cause::RefusalHasCause::new(members);
    removed_if_committed => removed_if_committed::RemovedIfCommitted;
    follows_specification => follows_specification::Specification::default();
    leader_has_quorum => leader_has_quorum::LeaderHasQuorum::default();
    follows_proof => follows_proof::FollowsProof::new(schedule);
    bounded_step_work => bounded_step_work::BoundedSteps::new(schedule);
    log_goes_first => log_goes_first::LogGoesFirst;
    steps_do_not_wait => steps_do_not_wait::StepsDoNotWait;
    time_bounds => time_bounds::TimeBounds;
    refuses_lost_disk, survives_rollback
        => refuses_lost_disk::LostDisk::new(NoiseSeed(schedule.noise_seed.0));
}

/// The invariants that are the first to break if a read lease lasts too long.
pub(crate) const RELY_ON_READ_LEASE: [&str; 2] = [lease_exclusion::NAME, no_stale_reads::NAME];

pub(crate) fn names() -> impl Iterator<Item = &'static str> + Clone {
    STATEMENTS.iter().map(|(name, _)| *name)
}

/// The statement of an invariant, in one sentence.
pub(crate) fn statement(invariant: &str) -> &'static str {
    let found = STATEMENTS.iter().find(|(name, _)| *name == invariant);
    found.map(|(_, statement)| *statement).expect("every invariant has its statement")
}

/// All invariants of a run, and the shadow that they read.
pub(crate) struct Invariants {
    pub(crate) shadow: ShadowCluster,
    /// The run raises some events between steps, while it has borrowed the world.
    all: RefCell<Box<dyn Invariant>>,
    drills: recovery_drills::Drills,
    schedule: Arc<Schedule>,
}

/// The part of a [`Context`] that the run supplies.
#[derive(Clone, Copy)]
pub(crate) struct Observation<'a> {
    pub(crate) step: &'a Step,
    pub(crate) cluster: &'a dyn ClusterView,
    pub(crate) history: &'a [quorate_history::Event],
}

impl Invariants {
    pub(crate) fn new(schedule: Arc<Schedule>) -> Invariants {
        let members = schedule.cluster.member_nodes() as usize;
        let drills = recovery_drills::Drills::new(&schedule);
        let all = RefCell::new(all(&schedule, members));
        let shadow = ShadowCluster::new(members);
        if schedule.aftermath.unlimited_damage {
            shadow.quorum_damage.set(shadow_logs::QuorumDamage::Allowed);
        }
        Invariants { shadow, all, drills, schedule }
    }

    /// Follows a step of any node in the shadow, and judges it.
    pub(crate) fn observe(&mut self, seen: Observation<'_>) -> Checked {
        let member = seen.step.node.index();
        let event = match (seen.step.cause, seen.cluster.node(seen.step.node)) {
            (_, node) if member >= self.shadow.members.len() => node.map(ClusterEvent::ClientStep),
            (Cause::Crash | Cause::PowerLoss | Cause::Halt, _) => {
                self.shadow.crash(member);
                Some(ClusterEvent::Stopped)
            }
            (Cause::Replaced, _) => {
                self.shadow.replace(member);
                Some(ClusterEvent::Replaced)
            }
            (Cause::Damage(files), _) => {
                self.shadow.damage(member, files);
                self.shadow.locate_damage(member, seen.cluster.disk(seen.step.node));
                Some(ClusterEvent::Damaged)
            }
            (_, Some(ClusterNode::Member(node))) => return self.observe_member(seen, node),
            // The member did not start, so nothing has changed.
            _ => None,
        };
        event.map_or(Ok(()), |event| self.on(event, seen))
    }

    pub(crate) fn on(&self, event: ClusterEvent<'_>, seen: Observation<'_>) -> Checked {
        self.all.borrow_mut().on(event, &self.context(seen))
    }

    /// The reference model, from which clients draw arguments.
    pub(crate) fn model(&mut self) -> &Model {
        self.all.get_mut().model().expect("AsDocumented keeps the model")
    }

    /// All changes of keys that the reference model has derived from the committed log.
    pub(crate) fn committed_changes(&self) -> Vec<quorate_mvcc::ChangeEvent> {
        self.all.borrow().model().expect("AsDocumented keeps the model").events.clone()
    }

    fn context<'a>(&'a self, seen: Observation<'a>) -> Context<'a> {
        let Observation { step, cluster, history } = seen;
        Context { step, schedule: &self.schedule, shadow: &self.shadow, cluster, history }
    }

    fn observe_member(&mut self, seen: Observation<'_>, node: &MemberNode) -> Checked {
        let step = seen.step;
        let (member, disk) = (step.node.index(), seen.cluster.disk(step.node));
        match step.cause {
            Cause::Boot { .. } => {
                self.on(ClusterEvent::Started(node), seen)?;
                let recovered = self.shadow.recovered(member, &node.member, disk)?;
                let verdict = check_recovery(&self.shadow, member, &recovered);
                unless_waived(&self.schedule.checks, verdict)?;
                self.shadow.boot(member, recovered, log_is_durable(disk));
            }
            // The entries of a failed batch may be on the disk or not, as after a crash.
            Cause::Disk { .. } if node.activity.batch_failed => {}
            Cause::Disk { token } if node.activity.completed == Some(DiskQueue::Log) => {
                self.shadow.completed(member, token, is_log_synced(node, disk));
            }
            _ => {}
        }
        if matches!(step.cause, Cause::Boot { .. } | Cause::Disk { .. }) {
            self.shadow.note_repairs(member, disk);
        }
        let change = &self.shadow.update(step, node)?;
        self.all.get_mut().check(change, &self.shadow)?;
        self.all.borrow_mut().inspect(&MemberStep { change, node, disk }, &self.context(seen))?;
        self.shadow.record_committed(change);
        if self.drills.is_due(change, matches!(step.cause, Cause::Disk { .. })) {
            let config = member_settings::config(&self.schedule, step.node, false, 1 << 32);
            let verdict = self.drills.hold(&mut self.shadow, step.node, &config, disk);
            unless_waived(&self.schedule.checks, verdict)?;
        }
        Ok(())
    }
}

/// Whether the log's batch has left nothing unsynced. A batch of the store's queue that has failed
/// meanwhile may have left names or a snapshot's file so, and the member is yet to hear of that.
fn is_log_synced(node: &MemberNode, disk: &MemDisk) -> bool {
    let is_synced = |file: DiskPath| is_set_aside(&file) || disk.dirty_bytes(&file) == 0;
    log_is_durable(disk)
        || node.disk.store_batch.is_some() && files(disk, &[FileKind::Log]).all(is_synced)
}

/// Compares what a member has recovered with what was on its disk.
fn check_recovery(shadow: &ShadowCluster, member: usize, recovered: &Recovered) -> Checked {
    acknowledged_is_durable::check_recovery(shadow, member, recovered)?;
    let replica = &shadow.members[member];
    monotonic_term_and_vote::check_recovery(
        replica.node,
        ballot(replica.durable_hard),
        ballot(recovered.hard),
    )
}

/// A member's files of these kinds.
pub(crate) fn files(disk: &MemDisk, kinds: &[FileKind]) -> impl Iterator<Item = DiskPath> {
    kinds.iter().flat_map(|kind| disk.list(directory(*kind)).unwrap_or_default())
}

fn is_leader(role: Role) -> bool {
    role == Role::Leader
}
