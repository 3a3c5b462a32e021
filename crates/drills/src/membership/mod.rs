//! Changes of the membership, transfers, first starts and read leases at a few whole members.
//!
//! A cluster's operator repeats a refused change, and its clients cannot tell whether a lease served
//! them. Here each acceptance, refusal and lease is judged by the messages that a member has
//! seen, while followers fall silent, lag behind and return.

mod decision;
mod followers;
mod judged_cluster;
mod peers;
mod read_lease;
mod requests;
mod step;

use judged_cluster::JudgedCluster;
use quorate_drill::verdict::require;
use quorate_drill::{Checked, Component, Drill};
use quorate_member::{
    Config, FirstStartMessage, Member, MembersRequest, PeerMessage, Request, Timer, Version,
};
use quorate_raft::{Body, Change, MembershipChange, Message, Term};
use quorate_raft_drills::group_rules::{draw_change, members};

use super::damage::old_age;
use super::member_harness::{
    Cluster, Delivery, MILLISECOND, SECOND, attributes_of, get, id_of, node_of, put,
};

pub(super) const COMPONENT: Component = Component {
    name: "membership",
    invariant: "MembershipDecisions",
    statement: "a member accepts only safe changes, peers and reads by lease, and has a cause for \
        each refusal",
    run,
};

const STEPS: u32 = 30;
/// About two years, in nanoseconds.
const MAX_JUMP: u64 = 1 << 56;
/// Heartbeats that are ample for a failed transfer, and for several retries of each announcement.
const MAX_TICKS_TO_AGREE: u32 = 100;

type Action = fn(&mut JudgedCluster, &mut Drill, usize) -> Checked;

const ACTIONS: [(u64, Action); 11] = [
    (14, change_members),
    (6, use_cluster),
    (1, write_to_slow_disk),
    (3, let_time_pass),
    (4, begin_outage),
    (2, jump_ahead),
    (1, heal),
    (1, restart),
    (2, mention_first_start),
    (1, disturb_message),
    (1, set_clock_back),
];

fn run(drill: &mut Drill) -> Checked {
    let mut judged = JudgedCluster::new(draw_cluster(drill), !drill.one_in(6));
    for node in 0..judged.ids.len() {
        judged.start(drill, node)?;
    }
    if drill.one_in(2) {
        impair(&mut judged, drill);
    }
    judged.advance(drill, 3 * judged.cluster.intervals.heartbeat)?;
    let actions = ACTIONS.map(|(weight, action)| (weight * drill.within(1..=3), action));
    while drill.next_step(STEPS) {
        let leader = judged.cluster.leader();
        let anybody = node_of(drill.pick(&judged.ids));
        let node = leader.filter(|_| drill.one_in(2)).unwrap_or(anybody);
        let action = match leader {
            None if !drill.one_in(3) => drill.pick::<Action>(&[let_time_pass, let_time_pass, heal]),
            _ => drill.weighted(&actions),
        };
        action(&mut judged, drill, node)?;
        let count = drill.pick(&[0, 2, 6, 100]);
        judged.take_steps(drill, count)?;
    }
    check_agreement(&mut judged, drill)
}

/// Without faults, a leader's members catch up and agree on a version, even while clients write.
fn check_agreement(judged: &mut JudgedCluster, drill: &mut Drill) -> Checked {
    heal(judged, drill, 0)?;
    for _ in 0..MAX_TICKS_TO_AGREE {
        judged.advance(drill, judged.cluster.intervals.heartbeat)?;
        let Some(node) = judged.cluster.leader() else { return Ok(()) };
        let leader = judged.cluster.member(node);
        let listed = leader.members();
        let common = listed.iter().map(|it| it.attributes.version).min().flatten();
        let mut members = listed.iter().map(|it| judged.cluster.member(node_of(it.id)));
        if leader.cluster_version() >= common
            && members.all(|it| it.is_published() && it.applied() >= leader.view().commit)
        {
            return Ok(());
        }
        judged.cluster.request(node, put("key", "value"));
        judged.judge(drill)?;
    }
    require(false, "no-agreement", || "a member never catches up, or never announces".to_owned())
}

fn draw_cluster(drill: &mut Drill) -> Cluster {
    // Intervals are multiples of half an election timeout, so that their ends are met exactly.
    let tick = drill.magnitude(50 * MILLISECOND..=30 * SECOND);
    let lease_reads = !drill.one_in(4);
    let drift = drill.magnitude(0..=1_000_000) as u32;
    let max_learners = drill.pick(&[0, 1, 1, 2, usize::MAX]);
    let long = drill.magnitude(10..=1 << 20);
    let health_interval = tick * drill.pick(&[0, 2, 4, 10, long]);
    let retry = tick * drill.within(1..=2);
    let snapshot_every = drill.pick(&[6, 1000, 1000, 1000]);
    let configure = |config: &mut Config| {
        config.raft.lease_reads = lease_reads;
        config.election_timeout_ns = 2 * tick;
        config.request_timeout_ns = 14 * tick;
        config.clock_drift_ppm = drift;
        config.max_learners = max_learners;
        config.health_interval_ns = health_interval;
        config.read_retry_ns = retry;
        config.snapshot_every = snapshot_every;
        config.snapshot_keep = 1;
        config.snapshot_retry_ns = 4 * tick;
    };
    let founders = drill.pick(&[1, 2, 3, 3, 3, 4, 4]);
    drill.note(|| {
        format!("{founders} founders have an election timeout of {} ms", 2 * tick / MILLISECOND)
    });
    let mut cluster = Cluster::stopped(founders, &configure);
    if drill.one_in(4) {
        old_age::age(drill, &mut cluster);
    }
    while cluster.nodes.len() <= founders.max(2) {
        cluster.add_node(&configure);
    }
    cluster.intervals.heartbeat = tick;
    cluster.intervals.compaction = tick / 50;
    cluster.intervals.upkeep = tick;
    cluster.intervals.housekeeping = 2 * tick;
    cluster
}

fn ask(judged: &mut JudgedCluster, drill: &mut Drill, node: usize, request: Request) -> Checked {
    drill.note(|| {
        let wish = match &request {
            Request::Put(_) => "a write".to_owned(),
            Request::Range(_) => "a read".to_owned(),
            Request::TransferLeadership(to) => format!("a transfer to {to}"),
            Request::Members(MembersRequest::Update { id, .. }) => format!("new URLs of {id}"),
            change => format!("the change {:?}", decision::change_of(change).changes),
        };
        format!("member {} is asked for {wish}", id_of(node))
    });
    judged.cluster.request(node, request);
    judged.judge(drill)
}

fn change_members(judged: &mut JudgedCluster, drill: &mut Drill, node: usize) -> Checked {
    let group = judged.cluster.member(node).view().configuration;
    let id = drill.pick(&judged.ids);
    let outsiders = judged.ids.iter().copied().filter(|id| !members(group).contains(id));
    let new = drill.any(outsiders).filter(|_| !drill.one_in(8)).unwrap_or(id);
    let learner = drill.any(group.learners.iter().copied()).unwrap_or(id);
    let peer_urls = attributes_of(node_of(drill.pick(&[new, new, new, id]))).peer_urls;
    let is_learner = drill.one_in(2);
    let single = |change| Request::ChangeMembers(MembershipChange::single(change));
    let request = match drill.within(0..=11) {
        0 | 1 => Request::Members(MembersRequest::Add { id: new, peer_urls, is_learner }),
        2 => Request::Members(MembersRequest::Remove(id)),
        3 | 4 => Request::Members(MembersRequest::Promote(learner)),
        5 => Request::Members(MembersRequest::Update { id, peer_urls }),
        6 => single(Change::AddLearner(new)),
        7 => single(Change::AddVoter(new)),
        _ => Request::ChangeMembers(draw_change(drill, group, &judged.ids)),
    };
    ask(judged, drill, node, request)?;
    if id == id_of(node) && drill.one_in(2) {
        drill.note(|| format!("member {id} is told that it was removed"));
        judged.tell_of_removal(node)?;
    }
    Ok(())
}

fn use_cluster(judged: &mut JudgedCluster, drill: &mut Drill, node: usize) -> Checked {
    let transfer = Request::TransferLeadership(drill.pick(&judged.ids));
    let request = drill.pick(&[get("key"), put("key", "value"), transfer]);
    ask(judged, drill, node, request)
}

fn let_time_pass(judged: &mut JudgedCluster, drill: &mut Drill, node: usize) -> Checked {
    let ticks = drill.within(1..=3);
    drill.note(|| format!("{ticks} heartbeats pass"));
    judged.advance(drill, ticks * judged.cluster.intervals.heartbeat)?;
    ask(judged, drill, node, get("key"))
}

/// No timer fires meanwhile, and a round of heartbeats may be under way.
fn jump_ahead(judged: &mut JudgedCluster, drill: &mut Drill, node: usize) -> Checked {
    drill.note(|| format!("all pause after a heartbeat of member {}", id_of(node)));
    judged.cluster.fire(node, Timer::Heartbeat);
    judged.judge(drill)?;
    let tick = judged.cluster.intervals.heartbeat;
    let longest = drill.pick(&[2 * tick, MAX_JUMP]);
    judged.cluster.now += drill.magnitude(tick / 8..=longest);
    ask(judged, drill, node, get("key"))
}

/// The second write waits for the batch of the first.
fn write_to_slow_disk(judged: &mut JudgedCluster, drill: &mut Drill, node: usize) -> Checked {
    let slow = drill.pick(&judged.ids);
    drill.note(|| format!("the disk of member {slow} hangs for two writes"));
    judged.cluster.nodes[node_of(slow)].is_disk_held = true;
    for _ in 0..2 {
        ask(judged, drill, node, put("key", "value"))?;
    }
    judged.settle(drill)?;
    judged.cluster.nodes[node_of(slow)].is_disk_held = false;
    Ok(())
}

/// Impairs a member, which then misses a write and some heartbeats. A change follows during the
/// outage, or soon after it.
fn begin_outage(judged: &mut JudgedCluster, drill: &mut Drill, node: usize) -> Checked {
    impair(judged, drill);
    ask(judged, drill, node, put("key", "value"))?;
    let ticks = drill.pick(&[2, 6, 7]);
    judged.advance(drill, ticks * judged.cluster.intervals.heartbeat)?;
    if drill.one_in(2) {
        heal(judged, drill, node)?;
        let_time_pass(judged, drill, node)?;
    }
    let id = drill.pick(&judged.ids);
    let is_voter = judged.cluster.member(node).view().configuration.is_voter(id);
    let change = if is_voter { Change::Remove(id) } else { Change::AddVoter(id) };
    let leader = judged.cluster.leader().unwrap_or(node);
    ask(judged, drill, leader, Request::ChangeMembers(MembershipChange::single(change)))
}

fn impair(judged: &mut JudgedCluster, drill: &mut Drill) {
    let id = drill.pick(&judged.ids);
    let cluster = &mut judged.cluster;
    let node = &mut cluster.nodes[node_of(id)];
    let impairment = match drill.within(0..=7) {
        0..=2 => {
            node.is_isolated = true;
            "is cut off"
        }
        3 => {
            node.is_disk_held = true;
            "has a disk that hangs"
        }
        4 => {
            node.held_timers = vec![Timer::Compaction];
            cluster.with_member(node_of(id), |member, _| member.set_step_limit(1));
            "stops applying entries"
        }
        _ => {
            cluster.network = Box::new(move |message| match message {
                PeerMessage::Raft {
                    message: Message { to, body: Body::Append { .. }, .. },
                    ..
                } if *to == id => Delivery::Drop,
                _ => Delivery::Deliver,
            });
            "gets no appends"
        }
    };
    drill.note(|| format!("member {id} {impairment}"));
}

fn heal(judged: &mut JudgedCluster, drill: &mut Drill, _: usize) -> Checked {
    drill.note(|| "all faults end".to_owned());
    judged.cluster.network = Box::new(|_| Delivery::Deliver);
    for node in &mut judged.cluster.nodes {
        node.is_isolated = false;
        node.is_disk_held = false;
        node.held_timers.clear();
        node.member.iter_mut().for_each(|it| it.set_step_limit(Member::DEFAULT_STEP_LIMIT));
    }
    Ok(())
}

/// A member returns with another version, which it has to announce.
fn restart(judged: &mut JudgedCluster, drill: &mut Drill, node: usize) -> Checked {
    let minor = drill.around(Version::OURS.minor.into()) as u32;
    judged.cluster.nodes[node].config.attributes.version = Some(Version { minor, ..Version::OURS });
    drill.note(|| format!("member {} restarts with the minor version {minor}", id_of(node)));
    judged.start(drill, node)
}

/// Sends what a peer with an empty disk, or with an outdated list of members, would send.
fn mention_first_start(judged: &mut JudgedCluster, drill: &mut Drill, node: usize) -> Checked {
    let from = id_of(node);
    for to in judged.ids.clone().into_iter().filter(|to| *to != from) {
        let message = drill.pick(&[FirstStartMessage::Question, FirstStartMessage::HasStarted]);
        drill.note(|| format!("member {to} gets {message:?} from {from}"));
        judged.cluster.deliver(message.between(from, to));
        judged.judge(drill)?;
    }
    Ok(())
}

/// Delivers a copy of a message early. A forwarded request may be meant for an earlier term.
fn disturb_message(judged: &mut JudgedCluster, drill: &mut Drill, node: usize) -> Checked {
    change_members(judged, drill, node)?;
    let Some(mut message) = judged.cluster.messages.back().cloned() else { return Ok(()) };
    if let PeerMessage::Ask { term: Term(term @ 2..), .. } = &mut message {
        *term -= drill.within(0..=1);
    }
    drill.note(|| format!("member {} gets a copy of the last message", message.to()));
    judged.cluster.deliver(message);
    judged.judge(drill)
}

/// Sets the clock back while a round of heartbeats is under way.
fn set_clock_back(judged: &mut JudgedCluster, drill: &mut Drill, node: usize) -> Checked {
    drill.note(|| format!("the clock is set back after a heartbeat of member {}", id_of(node)));
    judged.cluster.fire(node, Timer::Heartbeat);
    judged.judge(drill)?;
    judged.cluster.now -= 1;
    Ok(())
}
