//! The quiet ending: the faults are over, nobody writes, and the cluster has to come to rest.
//!
//! Where clients write until the end, the next write heals anything that waits for another entry, and no
//! check sees that it would have waited for ever. So in some runs there is no further write at first. Every
//! member still has to answer reads and to come as far as its leader. Watchers have to hear that they know
//! everything, waiting lockers have to come to hold their names, and leases have to end in time. Members have
//! to repair rotten files and to free the [space](super::space) that they no longer need. Then the log has to
//! stay as it is.
//!
//! In some runs that is not yet the end: members die once more, or their disks rot. The cluster then has to
//! come to rest again, without a write that would bring missing entries along.

use quorate_member::Member;
use quorate_mvcc::{LeaseId, Revision};
use quorate_raft::LogIndex;

use super::backlog::Backlog;
use super::liveness::{leader, missing_at_members};
use super::system::Cluster;
use super::told::Told;
use super::{Stopped, space};
use crate::engine::{Nanos, NodeId, ScheduledFault, World, WorldTime};
use crate::invariants::Event;
use crate::nodes::{ClusterNode, MemberNode, rot_to_repair, to_raft_id};
use crate::phase::Phase;
use crate::schedule::{Action, LeaseAction, Schedule};

/// How often the run looks whether the cluster has come to rest.
const LOOK_EVERY: Nanos = Nanos::from_millis(50);
/// The time in which a member has looked for rot in one of its store's files, twice.
const SCRUBBED_WITHIN: Nanos = Nanos::from_secs(1);
/// How many times as long the run waits for a round of that search that is still under way. Each snapshot ends
/// a block of a file's keys, and a step of the search may read a single block.
const SLOWEST_SCRUB: u64 = 4;
/// How much less time than the other members know, in seconds, a lease may have left. Leaders tell them more
/// often than once a second, in whole seconds.
const TIME_LEFT_KNOWN_TO: u64 = 3;
/// How long the log has to stay as it is before the cluster counts as at rest.
const REST: Nanos = Nanos::from_millis(500);

/// Waits until the cluster is at rest, and lets the schedule's last faults strike. Says what still keeps the
/// cluster from rest when the time is over, if anything does.
pub(super) fn come_to_rest(
    world: &mut World<Cluster>,
    schedule: &Schedule,
    absent: &[NodeId],
) -> Result<Option<String>, Stopped> {
    world.system_mut().enter(Phase::Quiet);
    let mut missing = wait_until_at_rest(world, schedule, absent)?;
    if missing.is_none() {
        world.mark("came-to-rest");
        let struck = inject_faults(world, schedule, absent)?;
        if !struck.is_empty() {
            world.system_mut().enter(Phase::QuietAgain);
            missing = wait_until_at_rest(world, schedule, absent)?
                .map(|missing| format!("after {} at rest, {missing}", struck.join(" and ")));
            world.mark("came-to-rest-again");
        }
    }
    Ok(missing)
}

/// Injects the schedule's faults for a cluster at rest, all at once. Returns those that took effect.
fn inject_faults(
    world: &mut World<Cluster>,
    schedule: &Schedule,
    absent: &[NodeId],
) -> Result<Vec<String>, Stopped> {
    let (mut struck, mut down, mut lasts) = (Vec::new(), Vec::new(), Nanos::ZERO);
    for fault in &schedule.phases.at_rest {
        let nodes = fault.nodes();
        let without = [absent, &nodes].concat();
        // The other members have to make up for the data that a fault destroys.
        let is_spared = nodes.iter().any(|node| absent.contains(node))
            || fault.destroys() && !world.system().shadow().can_do_without(&without, &[]);
        if is_spared || !world.strike(fault)? {
            continue;
        }
        let now = world.now();
        let planned = ScheduledFault { at: now, on: None, fault: fault.clone() };
        let described = serde_json::to_value(planned).expect("a fault is data");
        world.system_mut().record_fault(now, described);
        struck.push(fault.to_string());
        down.extend(nodes);
        lasts = lasts.max(fault.duration().unwrap_or(Nanos::ZERO));
    }
    world.run_until(world.now() + lasts)?;
    world.let_go(&down);
    Ok(struck)
}

/// Waits until the cluster is at rest, and checks it then. Says what still keeps it from rest when the time
/// is over.
fn wait_until_at_rest(
    world: &mut World<Cluster>,
    schedule: &Schedule,
    absent: &[NodeId],
) -> Result<Option<String>, Stopped> {
    let within = schedule.phases.live_within;
    let newest = Revision(world.system().counts.newest);
    // A locker gets the lock of a dead holder when the holder's lease has ended, and leaves a lease itself.
    // And no lease ends before a client has seen to an alarm.
    let alarms = schedule.phases.alarms_seen_every.unwrap_or(Nanos::ZERO) * 2;
    let leases = longest_lease(schedule, within) * 2;
    // A leader looks every such time, and may have looked just before.
    let history = schedule.cluster.retention.unwrap_or(Nanos::ZERO) * 3;
    let scrub = scrub_time(world, schedule);
    let mut deadline = world.now() + within + leases + alarms + history + scrub;
    let scrubs = Scrubs::begin(world, deadline + scrub * SLOWEST_SCRUB);
    let mut still = Still { last: LogIndex::ZERO, since: world.now() };
    // As nobody writes, all news come to an end.
    let mut told = Told::new(world, Revision(i64::MAX));
    let mut backlog = Backlog::new(world, leases + alarms + history);
    loop {
        deadline = backlog.put_off(deadline, world);
        let work = pending_work(world, absent, newest, within);
        // A slow search for rot does not excuse requests, watches or leases that hang.
        if work.is_none() && scrubs.may_still_find_rot(world) {
            deadline = deadline.max(world.now() + within);
        }
        let missing = work
            .or_else(|| members(world).find_map(|(node, state)| unrepaired_rot(world, node, state)))
            .or_else(|| old_history(world, schedule))
            .or_else(|| still.is_broken(world))
            .or_else(|| space_kept_in_vain(world, schedule));
        let Some(missing) = missing else { break };
        if world.now() >= deadline {
            if !told.is_news(world) {
                return Ok(Some(missing));
            }
            deadline = world.now() + LOOK_EVERY;
        }
        // Under an alarm no lease ends. A client has to end the alarm, as the people who run a cluster do.
        let has_alarm =
            |leader: &Member| leader.cluster_state().alarms().list(None).next().is_some();
        let is_alarmed = leader(world).is_some_and(has_alarm);
        world.system_mut().alarm_is_active |= is_alarmed;
        count_removed_members_as_done(world);
        let look_at = (world.now() + LOOK_EVERY).min(deadline);
        world.run_until(look_at)?;
    }
    Cluster::check(world, Event::AtRest)?;
    Ok(None)
}

/// Counts the probers of members that have left as done. Such a member hears nothing any more, not even that
/// an alarm has ended. Its prober would ask the others about that for ever.
fn count_removed_members_as_done(world: &mut World<Cluster>) {
    let operator = world.system().operator_in(&world.view());
    let is_done = operator.is_none_or(|operator| operator.present().is_none());
    let members = leader(world).map(|leader| leader.view().configuration.members());
    let Some(members) = members.filter(|_| is_done) else { return };
    let probers = &mut world.system_mut().counts.probers_done;
    for (node, is_done) in (0..).map(NodeId).zip(probers) {
        *is_done |= !members.contains(&to_raft_id(node));
    }
}

/// Whether a lease of this many seconds is short enough for a run to wait for its end.
fn is_awaited(seconds: u64, within: Nanos) -> bool {
    Nanos::from_secs(seconds.saturating_mul(2)) < within
}

/// How long a leader keeps the longest lease that the run waits for. That is as long as the lease's holder
/// may take it to last, by the slowest clock that there may be.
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

/// How long members may take to look through all files of their stores.
fn scrub_time(world: &World<Cluster>, schedule: &Schedule) -> Nanos {
    let segments = world.view().running().filter_map(|(_, state)| match state {
        ClusterNode::Member(member) => Some(member.member.store().segments().len() as u64),
        _ => None,
    });
    let is_looked_for = schedule.damages_disks();
    SCRUBBED_WITHIN * segments.max().filter(|_| is_looked_for).unwrap_or(0)
}

/// Whether a node belongs to the cluster, as the leader has it.
fn belongs(world: &World<Cluster>, node: NodeId) -> bool {
    let members = leader(world).map(|leader| leader.view().configuration.members());
    members.is_some_and(|members| members.contains(&to_raft_id(node)))
}

/// The running members that belong to the cluster.
fn members(world: &World<Cluster>) -> impl Iterator<Item = (NodeId, &Member)> {
    world.view().running().filter_map(|(node, state)| match state {
        ClusterNode::Member(state) if belongs(world, node) => Some((node, &state.member)),
        _ => None,
    })
}

/// Names work that the cluster has not finished, if there is any.
fn pending_work(
    world: &World<Cluster>,
    absent: &[NodeId],
    newest: Revision,
    within: Nanos,
) -> Option<String> {
    let leader = leader(world);
    let busy = missing_at_members(world, absent, None).or_else(|| {
        let view = leader?.view();
        let (last, commit) = (view.log.last_index(), view.commit);
        (last > commit)
            .then(|| format!("the leader's log ends at {last}, and {commit} is committed"))
    });
    let busy = busy.or_else(|| {
        world.view().running().find_map(|(node, state)| match state {
            ClusterNode::Watcher(watcher) => watcher.lacks(newest, true),
            ClusterNode::Locker(locker) => locker.is_busy(),
            ClusterNode::Member(member) if belongs(world, node) => pending_work_of(node, member),
            _ => None,
        })
    });
    let busy = busy.or_else(|| unknown_time_left(leader?));
    busy.or_else(|| {
        let mut leases = leader?.store().leases().after(None);
        let (id, lease) = leases.find(|(_, lease)| is_awaited(lease.ttl.0, within))?;
        Some(format!(
            "lease {} of {} s has not ended, which nobody renews",
            LeaseId::to_wire(Some(id)),
            lease.ttl.0
        ))
    })
}

/// Names a lease of which only the leader knows how little time it has left. With each new leader it would
/// begin anew.
fn unknown_time_left(leader: &Member) -> Option<String> {
    leader.store().leases().after(None).find_map(|(id, lease)| {
        let (left, known) = (leader.lease_time_left(id)?.0, lease.remaining.unwrap_or(lease.ttl).0);
        (known > left + TIME_LEFT_KNOWN_TO).then(|| {
            let id = LeaseId::to_wire(Some(id));
            format!(
                "lease {id} has {left} s left, and {known} s by what the leader told the others"
            )
        })
    })
}

/// Says which history is still there of a store that has not changed for long, where members keep that of some
/// time only.
fn old_history(world: &World<Cluster>, schedule: &Schedule) -> Option<String> {
    let retention = schedule.cluster.retention?;
    let store = leader(world)?.store();
    let (compacted, newest) = (store.compact_revision(), store.revision());
    (compacted < newest).then(|| {
        format!("revisions from {compacted} to {newest} are there, though members keep {retention}")
    })
}

/// Says what a member still has to do, if anything.
fn pending_work_of(node: NodeId, state: &MemberNode) -> Option<String> {
    let member = &state.member;
    let waiting = member.waiting();
    if waiting > 0 {
        return Some(format!("{waiting} requests still wait at {node}"));
    }
    if member.is_writing() {
        return Some(format!("the disk of {node} is still at work"));
    }
    if member.store().is_in_long_write() {
        return Some(format!("{node} is still deleting keys"));
    }
    if member.store().is_at_work() {
        return Some(format!("{node} is still carrying out a compaction"));
    }
    state
        .is_full_without_alarm()
        .then(|| format!("{node} refuses writes for lack of space, and raises no alarm"))
}

/// Names space on a member's disk that the member does not give back, if there is any.
fn space_kept_in_vain(world: &World<Cluster>, schedule: &Schedule) -> Option<String> {
    let wal_segment_bytes = schedule.cluster.wal_segment_bytes;
    members(world).find_map(|(node, member)| {
        let kept = space::kept_in_vain(member, world.view().disk(node)?, wal_segment_bytes)?;
        Some(format!("{node} keeps {kept}"))
    })
}

/// Names a byte that has rotted on a member's disk and is not repaired.
fn unrepaired_rot(world: &World<Cluster>, node: NodeId, member: &Member) -> Option<String> {
    let disk = world.view().disk(node)?;
    let (file, byte) = rot_to_repair(member, disk).next()?;
    let known = member.damage().next().map(ToString::to_string);
    let known = known.unwrap_or_else(|| format!("none in {} rounds", member.health().scrubs));
    Some(format!("byte {byte} of {file} has rotted at {node}, which knows of this damage: {known}"))
}

/// The rounds of the search for rot that each member had completed when the wait began.
struct Scrubs {
    rounds: Vec<(NodeId, u64)>,
    until: WorldTime,
}

impl Scrubs {
    fn begin(world: &World<Cluster>, until: WorldTime) -> Scrubs {
        let rounds = members(world).map(|(node, member)| (node, member.health().scrubs));
        Scrubs { rounds: rounds.collect(), until }
    }

    /// Whether a member has rot, and has not been through a whole round since the wait began.
    fn may_still_find_rot(&self, world: &World<Cluster>) -> bool {
        let is_searching = |(node, before): &(NodeId, u64)| match world.view().node(*node) {
            Some(ClusterNode::Member(state)) => {
                state.member.health().scrubs < before + 2
                    && unrepaired_rot(world, *node, &state.member).is_some()
            }
            _ => false,
        };
        world.now() < self.until && self.rounds.iter().any(is_searching)
    }
}

/// The last entry of the leader's log, and the time since which it has been the last.
struct Still {
    last: LogIndex,
    since: WorldTime,
}

impl Still {
    fn is_broken(&mut self, world: &World<Cluster>) -> Option<String> {
        let last = leader(world)?.view().log.last_index();
        if last != self.last {
            *self = Still { last, since: world.now() };
        }
        let is_at_rest = world.now().since(self.since) >= REST;
        (!is_at_rest).then(|| format!("the log still grows: its last entry is {last}"))
    }
}
