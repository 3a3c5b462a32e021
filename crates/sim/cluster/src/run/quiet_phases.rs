//! The quiet phases: the faults are over, no client writes, and the cluster has to come to rest.
//!
//! Constant writes hide bugs in which something waits for the next entry. So some runs pause all
//! writes. Every member must still serve reads and catch up, watchers get progress notifications,
//! waiting lockers get their locks, and leases expire. Members must repair rot and free
//! [space](frees_space). Then the log must stop growing.
//!
//! In some runs members then crash or rot once more, and the cluster has to come to rest again.

use quorate_engine::{Nanos, NodeId, World};
use quorate_member::Member;
use quorate_mvcc::{LeaseId, Revision};
use quorate_oracle::symptom::Symptom;

use super::PhaseResult;
use super::deadline::{Deadline, Progress};
use super::deadline_extensions::SlowClients;
use super::engine_adapter::Cluster;
use super::member_progress::{belongs, leader, members, missing_at_members};
use super::rot_repair::{self, Scrubs};
use crate::invariants::ClusterEvent;
use crate::invariants::store::frees_space;
use crate::nodes::{ClusterNode, MemberNode, to_raft_id};
use crate::run_phase::Phase;
use crate::schedule::{Action, LeaseAction, Schedule};

/// The seconds by which a lease's checkpoint may exceed its remaining TTL. Leaders checkpoint more
/// than once a second, in whole seconds.
const MAX_CHECKPOINT_LAG: u64 = 3;
/// How long the log must not grow before the cluster counts as at rest.
const REST_PERIOD: Nanos = Nanos::from_millis(500);

/// Waits until the cluster is at rest, lets the schedule's last faults strike, and waits again.
pub(super) fn come_to_rest(world: &mut World<Cluster>, schedule: &Schedule) -> PhaseResult {
    if let Some(missing) = wait_until_at_rest(world, schedule, Phase::Quiet)? {
        return Ok(Some(missing));
    }
    world.mark("came-to-rest");
    let (mut struck, mut down, mut lasts) = (Vec::new(), Vec::new(), Nanos::ZERO);
    for fault in &schedule.phases.at_rest {
        let system = world.system();
        if system.shadow().may_strike_at_rest(fault, &system.absent) && world.strike(fault)? {
            struck.push(fault.to_string());
            down.extend(fault.nodes());
            lasts = lasts.max(fault.duration().unwrap_or(Nanos::ZERO));
        }
    }
    world.run_until(world.now() + lasts)?;
    world.let_go(&down);
    if struck.is_empty() {
        return Ok(None);
    }
    let missing = wait_until_at_rest(world, schedule, Phase::QuietAgain)?;
    world.mark("came-to-rest-again");
    Ok(missing.map(|missing| {
        missing.about(&[&down]).within("struck-again", |text| {
            format!("after {} at rest, {text}", struck.join(" and "))
        })
    }))
}

fn wait_until_at_rest(
    world: &mut World<Cluster>,
    schedule: &Schedule,
    phase: Phase,
) -> PhaseResult {
    world.system_mut().enter(phase);
    let (within, newest) =
        (schedule.phases.live_within, Revision(world.system().shared.counts.newest));
    // A locker waits for a dead holder's lease, and then leaves a lease of its own to expire. No
    // lease expires until a client has disarmed the alarms.
    let alarms = schedule.phases.alarms_seen_every.unwrap_or(Nanos::ZERO) * 2;
    let leases = longest_lease(schedule, within) * 2;
    // A leader compacts once a retention period, and may just have done so.
    let history = schedule.cluster.retention.unwrap_or(Nanos::ZERO) * 3;
    let scrub = rot_repair::scrub_time(world);
    let deadline = Deadline::new(world, within, leases + alarms + history + scrub);
    let scrubs = Scrubs::new(world, &deadline);
    let (mut log, mut slow) = (Progress::default(), SlowClients::default());
    let missing = deadline.wait(world, |world, deadline| {
        let (now, work) = (world.now(), pending_work(world, newest, within));
        if work.is_none() {
            scrubs.wait_for_round(world, deadline);
        }
        slow.wait_for_hash(world, deadline);
        slow.wait_for_watchers(world, Revision(i64::MAX), deadline);
        let missing = work
            .or_else(|| rot_repair::unrepaired(world))
            .or_else(|| old_history(world, schedule))
            .or_else(|| {
                let last = leader(world)?.view().log.last_index();
                let grows = now < log.advanced_at(last, now) + REST_PERIOD;
                grows.then(|| {
                    Symptom::new(
                        "log-grows",
                        format!("the log still grows: its last entry is {last}"),
                    )
                    .about(&[&last])
                })
            })
            .or_else(|| leaked_space(world, schedule))?;
        instruct_probers(world);
        Some(missing)
    })?;
    if missing.is_none() {
        Cluster::check(world, ClusterEvent::AtRest)?;
    }
    Ok(missing)
}

/// Makes a prober disarm any alarm, since no lease expires under one. Marks the probers of removed
/// members as done, since those members never learn that an alarm has ended.
fn instruct_probers(world: &mut World<Cluster>) {
    let Some(leader) = leader(world) else { return };
    let has_alarm = leader.cluster_state().alarms().list(None).next().is_some();
    let members = leader.view().configuration.members();
    let is_final = world.system().planned_changes(&world.view()).is_empty();
    let system = world.system_mut();
    system.shared.alarm_is_active |= has_alarm;
    for (node, is_done) in (0..).map(NodeId).zip(&mut system.shared.counts.probers_done) {
        *is_done |= is_final && !members.contains(&to_raft_id(node));
    }
}

/// Whether a lease of this many seconds is short enough for a run to wait for its end.
fn is_awaited(seconds: u64, within: Nanos) -> bool {
    Nanos::from_secs(seconds.saturating_mul(2)) < within
}

/// The longest TTL that the run waits for, stretched by the allowance for clock drift.
fn longest_lease(schedule: &Schedule, within: Nanos) -> Nanos {
    let actions = schedule.clients.iter().flat_map(|client| &client.operations);
    let granted = actions.filter_map(|planned| match planned.action {
        Action::Lease(LeaseAction::Grant(_, seconds)) => Some(seconds),
        _ => None,
    });
    let seconds = granted.chain(schedule.lockers.iter().map(|locker| locker.ttl)).map(u64::from);
    let longest = seconds.filter(|seconds| is_awaited(*seconds, within)).max().unwrap_or(0);
    let drift = u64::from(schedule.drift_bound().unwrap_or(0));
    Nanos::from_millis(longest * 1_000 * (1_000_000 + drift) / (1_000_000 - drift))
}

/// Names work that the cluster has not finished, if there is any.
fn pending_work(world: &World<Cluster>, newest: Revision, within: Nanos) -> Option<Symptom> {
    let leader = leader(world);
    let busy = missing_at_members(world, None).or_else(|| {
        let view = leader?.view();
        let (last, commit) = (view.log.last_index(), view.commit);
        (last > commit).then(|| {
            Symptom::new(
                "log-uncommitted",
                format!("the leader's log ends at {last}, and {commit} is committed"),
            )
            .about(&[&last, &commit])
        })
    });
    let busy = busy.or_else(|| {
        world.view().running().find_map(|(node, state)| match state {
            ClusterNode::Watcher(watcher) => {
                Some(watcher.missing_progress(newest, true)?.about(&[&node]))
            }
            ClusterNode::Locker(locker) => Some(locker.unfinished_turn()?.about(&[&node])),
            ClusterNode::Member(member) if belongs(world, node) => pending_work_of(node, member),
            _ => None,
        })
    });
    let busy = busy.or_else(|| stale_checkpoint(leader?));
    busy.or_else(|| {
        let mut leases = leader?.store().leases().after(None);
        let (id, lease) = leases.find(|(_, lease)| is_awaited(lease.ttl.0, within))?;
        Some(
            Symptom::new(
                "lease-outlives",
                format!(
                    "lease {} of {} s has not ended, which nobody renews",
                    LeaseId::to_wire(Some(id)),
                    lease.ttl.0
                ),
            )
            .about(&[&id]),
        )
    })
}

/// Names a lease whose checkpoint is stale, so that each new leader would extend it.
fn stale_checkpoint(leader: &Member) -> Option<Symptom> {
    leader.store().leases().after(None).find_map(|(id, lease)| {
        let (left, known) = (leader.lease_time_left(id)?.0, lease.remaining.unwrap_or(lease.ttl).0);
        (known > left + MAX_CHECKPOINT_LAG).then(|| {
            let id = LeaseId::to_wire(Some(id));
            Symptom::new(
                "stale-checkpoint",
                format!(
                    "lease {id} has {left} s left, and {known} s by what the leader told the others"
                ),
            )
        })
    })
}

/// Names the revisions that automatic compaction has yet to remove from an idle store.
fn old_history(world: &World<Cluster>, schedule: &Schedule) -> Option<Symptom> {
    let retention = schedule.cluster.retention?;
    let store = leader(world)?.store();
    let (compacted, newest) = (store.compact_revision(), store.revision());
    (compacted < newest).then(|| {
        Symptom::new(
            "uncompacted",
            format!(
                "revisions from {compacted} to {newest} are there, though members keep {retention}"
            ),
        )
        .about(&[&compacted, &newest])
    })
}

/// Says what a member still has to do, if anything.
fn pending_work_of(node: NodeId, state: &MemberNode) -> Option<Symptom> {
    let member = &state.member;
    let waiting = member.waiting() + member.renewals_under_way();
    if waiting > usize::from(member.has_only_periodic_read()) {
        return Some(
            Symptom::new("requests-wait", format!("{waiting} requests still wait at {node}"))
                .about(&[&node]),
        );
    }
    if let Some((what, count)) = state.leftover() {
        let case = format!("left-over/{}", what.replace(' ', "-"));
        return Some(
            Symptom::new(&case, format!("{node} still has {count} {what}")).about(&[&node]),
        );
    }
    if member.is_writing() {
        return Some(
            Symptom::new("disk-busy", format!("the disk of {node} is still at work"))
                .about(&[&node]),
        );
    }
    if member.store().is_in_long_write() {
        return Some(
            Symptom::new("still-deleting", format!("{node} is still deleting keys"))
                .about(&[&node]),
        );
    }
    if member.store().is_at_work() {
        return Some(
            Symptom::new("still-compacting", format!("{node} is still carrying out a compaction"))
                .about(&[&node]),
        );
    }
    state.is_full_without_alarm().then(|| {
        Symptom::new(
            "full-without-alarm",
            format!("{node} refuses writes for lack of space, and raises no alarm"),
        )
        .about(&[&node])
    })
}

fn leaked_space(world: &World<Cluster>, schedule: &Schedule) -> Option<Symptom> {
    let wal_segment_bytes = schedule.cluster.wal_segment_bytes;
    members(world).find_map(|(node, member)| {
        let kept = frees_space::leaked_space(member, world.view().disk(node)?, wal_segment_bytes)?;
        Some(kept.within("leak", |text| format!("{node} keeps {text}")).about(&[&node]))
    })
}
