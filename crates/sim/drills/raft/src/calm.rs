//! The end of a drill. All faults end, and the group has to recover in time. Then it meets one trial,
//! in which the time and the traffic have a single cause and can be bounded.

use quorate_drill_kit::verdict::at_most;
use quorate_drill_kit::{Breach, Checked, Drill};
use quorate_raft::{LogIndex, NodeId, Options, RaftEvent, ReadId, Term, TimerKind};

use crate::cluster::{Cluster, Costs, ELECTION_MS};
use crate::group_rules::{is_majority, members};
use crate::harness::{Node, TIMERS};
use crate::{endurance, phrases};

const HEARTBEAT_MS: u64 = ELECTION_MS / 4;
/// Messages take no time here, so votes do not split. A few timeouts go to priorities, transfers and
/// leaders that resign.
const MAX_RECOVERY_MS: u64 = 20 * ELECTION_MS;
/// A leader needs a heartbeat to notice a loss, and may need another for a snapshot or a second loss.
const MAX_HEARTBEATS: u64 = 6;
/// A cost may be so many times what is needed. Waste that grows with the load soon exceeds that.
const SLACK: u64 = 4;
/// Enough for a binary search of the longest log, and far too few to try entry by entry.
const MAX_REFUSALS: u64 = 16;
/// An append with so many entries, or half of those that fit, is full enough.
const FULL_APPEND: u64 = 32;
/// A trial needs at most so many appends for each follower, which keeps it quick.
const MAX_APPENDS: u64 = 60;

pub(crate) fn run(cluster: &mut Cluster, drill: &mut Drill) -> Checked {
    let Some(leader) = recover(cluster, drill)? else { return Ok(()) };
    cluster.costs = Costs::default();
    match drill.below(11) {
        0 | 1 => serve_load(cluster, drill, leader),
        2 => {
            stay_idle(cluster, drill, leader)?;
            endurance::run(drill, &cluster.nodes[leader])
        }
        3 | 4 => repair_divergence(cluster, drill),
        5 | 6 => outlast_slow_disk(cluster, drill, leader),
        7 => elect_by_priority(cluster, drill, leader),
        _ => catch_up(cluster, drill, leader),
    }
}

/// Returns the leader, unless the group needs the vote of a member that has lost entries.
fn recover(cluster: &mut Cluster, drill: &mut Drill) -> Result<Option<usize>, Breach> {
    drill.note(|| "all faults end".into());
    cluster.cut_off.clear();
    cluster.stalled = None;
    for at in 0..cluster.nodes.len() {
        if !cluster.nodes[at].is_up() {
            cluster.start(drill, at)?;
        }
    }
    let deadline = cluster.now() + MAX_RECOVERY_MS;
    let mut jitters = Vec::from_iter(cluster.nodes.iter().map(|_| drill.below(ELECTION_MS)));
    let mut has_beaten = None;
    loop {
        cluster.settle(drill)?;
        if has_beaten.is_some_and(|at| is_in_step(cluster, at)) {
            return Ok(has_beaten);
        }
        if cluster.leader().is_none() && !has_trusted_candidate(cluster) {
            return Ok(None);
        }
        let timers = (0..cluster.nodes.len()).flat_map(|at| TIMERS.map(|timer| (at, timer)));
        let running = timers.filter_map(|(at, timer)| {
            let length = [ELECTION_MS, jitters[at], HEARTBEAT_MS][timer as usize];
            Some((cluster.nodes[at].timer(timer)? + length, at, timer))
        });
        let (time, at, timer) = running.min().expect("some timer always runs");
        ensure!(time < deadline, "no-recovery", "the group does not recover{}", states(cluster));
        cluster.wait_until(drill, time);
        cluster.fire(drill, at, timer)?;
        jitters[at] = drill.below(ELECTION_MS);
        has_beaten = (timer == TimerKind::Heartbeat).then_some(at);
    }
}

/// Whether each group has a voter without doubt, and a quorum that may vote for any such voter.
fn has_trusted_candidate(cluster: &Cluster) -> bool {
    let sound = || cluster.nodes.iter().filter(|node| !node.abstains());
    let Some(shortest) = sound().map(|node| node.log.end()).min() else { return false };
    let mut groups = cluster.nodes.iter().flat_map(|node| node.log.groups_since(node.log.base));
    sound().any(|node| !node.log.group().voters.is_empty())
        && groups.all(|it| it.voters.is_empty() || sound().any(|node| it.voters.contains(&node.id)))
        && cluster.can_elect(|node| {
            !node.abstains() || node.trusts(shortest) && node.log.end() <= shortest
        })
}

/// Whether this member leads, and its whole group has applied its whole log.
fn is_in_step(cluster: &Cluster, leader: usize) -> bool {
    let leader = &cluster.nodes[leader];
    let group = leader.log.group();
    let mut nodes = cluster.nodes.iter().filter(|node| group.contains(node.id));
    leader.leads()
        && leader.raft().view().transfer.is_none()
        && !group.auto_leave
        && nodes.all(|it| it.applied == leader.log.last() && it.raft().leader() == Some(leader.id))
}

fn states(cluster: &Cluster) -> String {
    String::from_iter(cluster.nodes.iter().map(|node| {
        let view = node.raft().view();
        let role = format!("{:?} in term {}", view.role, view.term).to_lowercase();
        let applied = format!("has applied {} of {}", node.applied, node.log.last());
        format!("\nn{} is a {role}, has the group [{}], and {applied}", node.id, view.configuration)
    }))
}

fn require_in_step(cluster: &Cluster, leader: usize) -> Checked {
    ensure!(
        is_in_step(cluster, leader),
        "left-behind",
        "a member is left behind{}",
        states(cluster)
    );
    Ok(())
}

/// How many entries of this size fit into one message.
fn per_message(options: &Options, size: u64) -> u64 {
    (options.max_bytes_per_message / size).clamp(1, options.max_entries_per_message as u64)
}

/// A number of entries, and the appends that one follower needs for them.
fn draw_burst(drill: &mut Drill, options: &Options, size: u64) -> (u64, u64) {
    let most = if drill.one_in(8) { 5_000 } else { 300 };
    let per_message = per_message(options, size);
    let most = per_message.saturating_mul(MAX_APPENDS).min(most);
    let entries = if drill.one_in(3) { most } else { drill.magnitude(4..=most) };
    (entries, entries.div_ceil((per_message / 2).clamp(1, FULL_APPEND)))
}

fn draw_follower(drill: &mut Drill, leader: &Node) -> Option<NodeId> {
    drill.any(members(leader.log.group()).into_iter().filter(|id| *id != leader.id))
}

fn propose(cluster: &mut Cluster, drill: &mut Drill, leader: usize, entries: u64) -> Checked {
    let sizes = vec![cluster.setting.unit as u32; entries as usize].into();
    cluster.step(drill, leader, &RaftEvent::Propose { sizes })
}

/// Without a loss, writes and reads need no timer, and their traffic is proportional to them.
fn serve_load(cluster: &mut Cluster, drill: &mut Drill, leader: usize) -> Checked {
    let group = Vec::from_iter(members(cluster.nodes[leader].log.group()));
    let size = group.len() as u64;
    // A leader may still take a follower for lost that has all entries.
    propose(cluster, drill, leader, 1)?;
    beat_until_in_step(cluster, drill, leader)?;
    cluster.costs = Costs::default();

    let (entries, appends) =
        draw_burst(drill, &cluster.nodes[leader].options, cluster.setting.unit);
    let most_reads = if drill.one_in(10) { 1_100 } else { 10 };
    let reads = drill.magnitude(1..=most_reads);
    drill.note(|| format!("clients write {entries} entries, and read {reads} times"));
    propose(cluster, drill, leader, entries)?;
    for _ in 0..reads {
        let at = cluster.position(drill.pick(&group));
        let read = RaftEvent::Read(ReadId(drill.next_u64()));
        cluster.step(drill, at, &read)?;
    }
    cluster.settle(drill)?;
    require_in_step(cluster, leader)?;
    ensure!(cluster.costs.answered_reads >= reads, "read-waits", "a read waits for a timer");
    at_most("entries-for-load", cluster.costs.entries, 2 * SLACK * entries * size)?;
    // Each append or read may cost every member a request, an answer and a notice.
    at_most("messages-for-load", cluster.costs.messages, SLACK * 3 * (appends + reads) * size)
}

/// An idle group only exchanges heartbeats. Each member may still write its commit index.
fn stay_idle(cluster: &mut Cluster, drill: &mut Drill, leader: usize) -> Checked {
    drill.note(|| format!("the group is idle for {MAX_HEARTBEATS} heartbeats"));
    for _ in 0..MAX_HEARTBEATS {
        beat(cluster, drill, leader)?;
        cluster.settle(drill)?;
    }
    let size = cluster.nodes.len() as u64;
    at_most("writes-when-idle", cluster.costs.writes, size)?;
    at_most("messages-when-idle", cluster.costs.messages, SLACK * 2 * MAX_HEARTBEATS * size)
}

fn beat(cluster: &mut Cluster, drill: &mut Drill, leader: usize) -> Checked {
    cluster.wait_until(drill, cluster.now() + HEARTBEAT_MS);
    cluster.fire(drill, leader, TimerKind::Heartbeat)
}

fn beat_until_in_step(cluster: &mut Cluster, drill: &mut Drill, leader: usize) -> Checked {
    cluster.settle(drill)?;
    for _ in 0..MAX_HEARTBEATS {
        if !is_in_step(cluster, leader) {
            beat(cluster, drill, leader)?;
            cluster.settle(drill)?;
        }
    }
    require_in_step(cluster, leader)
}

/// A follower that has missed a burst gets it within a few heartbeats, however long it was.
fn catch_up(cluster: &mut Cluster, drill: &mut Drill, leader: usize) -> Checked {
    let node = &cluster.nodes[leader];
    let Some(laggard) = draw_follower(drill, node) else { return Ok(()) };
    let (entries, appends) = draw_burst(drill, &node.options, cluster.setting.unit);
    drill.note(|| format!("n{laggard} misses {entries} entries"));
    cluster.cut_off.push(laggard);
    propose(cluster, drill, leader, entries)?;
    cluster.settle(drill)?;
    cluster.cut_off.clear();
    cluster.costs = Costs::default();

    let snapshot = LogIndex(cluster.nodes[leader].applied);
    let through = LogIndex(snapshot.0.saturating_sub(drill.within(0..=2 * entries)));
    for event in [RaftEvent::Unreachable(laggard), RaftEvent::Compact { snapshot, through }] {
        if drill.one_in(3) {
            drill.note(|| format!("the leader {}", phrases::event(&event)));
            cluster.step(drill, leader, &event)?;
        }
    }
    // Each append has an answer, and may cause a notice for every member.
    let needed = (appends + MAX_HEARTBEATS) * (cluster.nodes.len() as u64 + 1);
    if drill.one_in(2) {
        drill.note(|| "the network reorders messages for one heartbeat".into());
        beat(cluster, drill, leader)?;
        cluster.exchange(drill, 2 * SLACK * needed, false)?;
    }
    beat_until_in_step(cluster, drill, leader)?;
    at_most("snapshots-to-catch-up", cluster.costs.snapshots, 2)?;
    at_most("entries-to-catch-up", cluster.costs.entries, 2 * SLACK * entries)?;
    at_most("messages-to-catch-up", cluster.costs.messages, 2 * SLACK * needed)
}

/// A follower whose disk was slow for a while gets about as much in a round trip as it did before.
fn outlast_slow_disk(cluster: &mut Cluster, drill: &mut Drill, leader: usize) -> Checked {
    let Some(id) = draw_follower(drill, &cluster.nodes[leader]) else { return Ok(()) };
    let follower = cluster.position(id);
    let (entries, _) = draw_burst(drill, &cluster.nodes[leader].options, cluster.setting.unit);
    let beats = drill.within(1..=MAX_APPENDS / 2);
    let mut stall = |beats: u64| -> Result<u64, Breach> {
        // A leader may narrow its window for a slow follower, and need some traffic to widen it.
        drill.note(|| format!("clients write {entries} entries"));
        propose(cluster, drill, leader, entries)?;
        beat_until_in_step(cluster, drill, leader)?;

        drill.note(|| format!("n{id} takes {beats} heartbeats to write as many more"));
        cluster.stalled = Some(follower);
        let acknowledged = cluster.nodes[follower].log.last();
        propose(cluster, drill, leader, entries)?;
        cluster.settle(drill)?;
        let received = cluster.nodes[follower].log.last() - acknowledged;
        for _ in 0..beats {
            beat(cluster, drill, leader)?;
            cluster.settle(drill)?;
        }
        cluster.stalled = None;
        beat_until_in_step(cluster, drill, leader)?;
        Ok(received)
    };
    let before = stall(beats)?;
    let after = stall(0)?;
    ensure!(
        before <= SLACK * after,
        "window-shrinks",
        "n{id} got {before} entries in a round trip, and now gets {after}"
    );
    Ok(())
}

/// All logs are equal, so the first to stand does not win by the votes of members that outrank it.
fn elect_by_priority(cluster: &mut Cluster, drill: &mut Drill, leader: usize) -> Checked {
    let Some(id) = draw_follower(drill, &cluster.nodes[leader]) else { return Ok(()) };
    drill.note(|| format!("the leader is cut off, and n{id} stands first"));
    let lost = cluster.nodes[leader].id;
    cluster.cut_off.push(lost);
    cluster.campaign(drill, cluster.position(id))?;
    cluster.settle(drill)?;
    let node = |id| &cluster.nodes[cluster.position(id)];
    let candidate = node(id);
    let yields = |id| id != lost && node(id).options.priority <= candidate.options.priority;
    let may_win = is_majority(&candidate.log.group().voters, &yields);
    ensure!(may_win || !candidate.leads(), "priority-ignored", "n{id} wins despite its priority");
    Ok(())
}

/// In a new group of two, the logs end in long runs of different terms. The leader finds where they
/// agree without a timer, and in a few round trips (§5.3).
fn repair_divergence(old: &Cluster, drill: &mut Drill) -> Checked {
    let setting = old.setting.of_pair();
    let mut nodes = Vec::from_iter(setting.ids.iter().map(|id| setting.draw_node(drill, *id)));
    let [shared, own, other] =
        [(); 3].map(|()| draw_burst(drill, &nodes[0].options, setting.unit).0);
    drill.note(|| {
        format!("two new members share {shared} entries, and have {own} and {other} more")
    });
    let [own_term, other_term] = drill.pick(&[[2, 3], [3, 2], [1, 2], [2, 1]]);
    let runs = [[(1, shared), (own_term, own), (4, 1)], [(1, shared), (other_term, other), (4, 0)]];
    for (node, runs) in nodes.iter_mut().zip(runs) {
        let first_term = node.disk.hard_state.term.0;
        for (term, length) in runs {
            let term = Term(first_term + term);
            (0..length).for_each(|_| node.disk.log.push(term, setting.unit as u32));
            node.disk.hard_state.term = term;
        }
        node.clock = old.now();
    }
    let cluster = &mut Cluster::new(drill, setting, nodes)?;
    while cluster.leader().is_none() && cluster.now() < old.now() + MAX_RECOVERY_MS {
        cluster.wait_until(drill, cluster.now() + ELECTION_MS);
        cluster.campaign(drill, 0)?;
        cluster.settle(drill)?;
    }
    require_in_step(cluster, 0)?;
    at_most("refusals-to-repair", cluster.costs.refusals, MAX_REFUSALS)?;
    // A search by terms may go back to the beginning of one that the logs share in part.
    let lacking = own + 2 + if own_term.min(other_term) == 1 { shared } else { 0 };
    at_most(
        "entries-to-repair",
        cluster.costs.entries,
        (2 * SLACK + cluster.costs.refusals) * lacking,
    )
}
