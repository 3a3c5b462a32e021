//! Changes of the membership, transfers, first starts and read leases at a few whole members.
//!
//! A cluster's operator repeats a refused change, and its clients cannot tell whether a lease served
//! them. Here each acceptance, refusal and lease is predicted from the messages that a member has
//! seen, while followers fall silent, lag behind and return.

mod decision;
mod judged_cluster;
mod leadership;
mod peers;
mod requests;
mod step;

use judged_cluster::JudgedCluster;
use quorate_drill::Checked;
use quorate_member::{
    Config, FirstStartMessage, Member, MembersRequest, PeerMessage, Request, Timer, Version,
};
use quorate_raft::{Body, Change, MembershipChange, Message, NodeId, Term};

use super::member_harness::{Cluster, Delivery, SECOND, attributes_of, get, id_of, node_of, put};
use quorate_drill::Component;
use quorate_drill::Drill;
use quorate_raft_drills::group_rules::{draw_change, members};

pub(super) const COMPONENT: Component = Component {
    name: "membership",
    invariant: "MembershipDecisions",
    statement: "a member accepts or refuses changes, transfers, peers and reads by lease exactly as \
        its log and the messages that it has seen demand",
    run,
};

const STEPS: u32 = 40;
/// Half an election timeout. Intervals are multiples of it, so that their ends are met exactly.
const TICK: u64 = SECOND / 2;

type Action = fn(&mut JudgedCluster, &mut Drill, usize) -> Checked;

const ACTIONS: [(u64, Action); 10] = [
    (14, change_members),
    (6, use_cluster),
    (1, write_to_slow_disk),
    (4, let_time_pass),
    (3, begin_outage),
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
    judged.advance(drill, 3 * TICK)?;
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
        drill.note(|| format!("up to {count} messages and batches follow"));
        judged.take_steps(drill, count)?;
    }
    Ok(())
}

fn draw_cluster(drill: &mut Drill) -> Cluster {
    let lease_reads = !drill.one_in(4);
    let drift = drill.pick(&[0, 10_000, 250_000]);
    let max_learners = drill.pick(&[0, 1, 1, 2]);
    let health_interval = TICK * drill.pick(&[0, 1, 2, 4, 10]);
    let retry = TICK * drill.within(1..=2);
    let snapshot_every = drill.pick(&[6, 1000, 1000, 1000]);
    let configure = |config: &mut Config| {
        config.raft.lease_reads = lease_reads;
        config.clock_drift_ppm = drift;
        config.max_learners = max_learners;
        config.health_interval_ns = health_interval;
        config.read_retry_ns = retry;
        config.snapshot_every = snapshot_every;
        config.snapshot_keep = 1;
        config.snapshot_retry_ns = 4 * TICK;
    };
    let founders = drill.pick(&[1, 2, 3, 3, 3, 4, 4]);
    drill.note(|| format!("{founders} founders; the health interval is {health_interval} ns"));
    let mut cluster = Cluster::stopped(founders, &configure);
    while cluster.nodes.len() <= founders.max(2) {
        cluster.add_node(&configure);
    }
    cluster.intervals.heartbeat = TICK;
    cluster.intervals.upkeep = TICK;
    cluster.intervals.housekeeping = 2 * TICK;
    cluster
}

fn ask(judged: &mut JudgedCluster, drill: &mut Drill, node: usize, request: Request) -> Checked {
    drill.note(|| format!("member {} is asked: {request:?}", id_of(node)));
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

fn let_time_pass(judged: &mut JudgedCluster, drill: &mut Drill, _: usize) -> Checked {
    let leader = judged.cluster.leader().map(|node| &judged.cluster.nodes[node]);
    let heartbeat = leader.map_or(0, |it| it.timers[&Timer::Heartbeat]);
    let duration = heartbeat.saturating_sub(judged.cluster.now) + TICK * drill.within(0..=3);
    drill.note(|| format!("{duration} ns pass"));
    judged.advance(drill, duration)?;
    probe_health(judged, drill)
}

/// Asks the leader whether it could do without each member. The changes also name a stranger twice,
/// so Raft refuses those that pass the check of health, and the group stays as it is.
fn probe_health(judged: &mut JudgedCluster, drill: &mut Drill) -> Checked {
    let Some(leader) = judged.cluster.leader() else { return Ok(()) };
    let stranger = Change::Remove(NodeId(u64::MAX));
    for id in judged.ids.clone() {
        let changes = vec![Change::Remove(id), stranger, stranger];
        let change = MembershipChange { changes, ..MembershipChange::default() };
        ask(judged, drill, leader, Request::ChangeMembers(change))?;
    }
    Ok(())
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

/// Impairs a member, which then misses a write and some heartbeats.
fn begin_outage(judged: &mut JudgedCluster, drill: &mut Drill, node: usize) -> Checked {
    impair(judged, drill);
    ask(judged, drill, node, put("key", "value"))?;
    let_time_pass(judged, drill, node)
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
    drill.note(|| format!("a copy arrives: {message:?}"));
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
