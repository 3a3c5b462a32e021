//! Changes of the membership, transfers, first starts and read leases at a few whole members.
//!
//! A cluster's operator repeats a refused change, and its clients cannot tell whether a lease served
//! them. Here each acceptance, refusal and lease is judged by the messages that a member has
//! seen, while followers fall silent, lag behind and return.

mod decision;
mod facts;
mod followers;
mod judged_cluster;
mod peers;
mod read_lease;
mod requests;

use judged_cluster::JudgedCluster;
use quorate_drill_kit::verdict::require;
use quorate_drill_kit::{Checked, Component, Drill};
use quorate_member::{
    Config, FirstStartMessage, Member, MembersRequest, PeerMessage, Request, Timer, Version,
};
use quorate_raft::{Body, Change, MembershipChange, Message, Term};
use quorate_raft_drills::group_rules::{draw_change, members};

use super::damage::old_age;
use crate::harness::{
    Cluster, Delivery, Judged, MAX_JUMP, MILLISECOND, SECOND, attributes_of, get, id_of, node_of,
    put,
};

pub(super) const COMPONENT: Component = Component {
    name: "membership",
    invariant: "MembershipDecisions",
    statement: "a member accepts only safe changes, peers and reads by lease, and has a cause for \
        each refusal",
    run,
};

const STEPS: u32 = 30;
/// Heartbeats that are ample for a failed transfer, and for several retries of each announcement.
const MAX_TICKS_TO_AGREE: u32 = 100;

type Action = fn(&mut JudgedCluster<'_>, usize) -> Checked;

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
    let cluster = draw_cluster(drill);
    let mut run = JudgedCluster::new(drill, cluster);
    for node in 0..run.ids.len() {
        run.start(node)?;
    }
    if run.drill.one_in(2) {
        impair(&mut run);
    }
    run.advance(3 * run.cluster.intervals.heartbeat)?;
    let actions = ACTIONS.map(|(weight, action)| (weight * run.drill.within(1..=3), action));
    while run.drill.next_step(STEPS) {
        let leader = run.cluster.leader();
        let anybody = node_of(run.drill.pick(&run.ids));
        let node = leader.filter(|_| run.drill.one_in(2)).unwrap_or(anybody);
        let action = match leader {
            None if !run.drill.one_in(3) => {
                run.drill.pick::<Action>(&[let_time_pass, let_time_pass, heal])
            }
            _ => run.drill.weighted(&actions),
        };
        action(&mut run, node)?;
        let count = run.drill.pick(&[0, 2, 6, 100]);
        run.take_steps(count)?;
    }
    check_agreement(&mut run)
}

/// Without faults, a leader's members catch up and agree on a version, even while clients write.
fn check_agreement(run: &mut JudgedCluster<'_>) -> Checked {
    heal(run, 0)?;
    for _ in 0..MAX_TICKS_TO_AGREE {
        run.advance(run.cluster.intervals.heartbeat)?;
        let Some(node) = run.cluster.leader() else { return Ok(()) };
        let leader = run.cluster.member(node);
        let listed = leader.members();
        let common = listed.iter().map(|it| it.attributes.version).min().flatten();
        let mut members = listed.iter().map(|it| run.cluster.member(node_of(it.id)));
        if leader.cluster_version() >= common
            && members.all(|it| it.is_published() && it.applied() >= leader.view().commit)
        {
            return Ok(());
        }
        run.request(node, None, put("key", "value"))?;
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

fn ask(run: &mut JudgedCluster<'_>, node: usize, request: Request) -> Checked {
    // A starting member holds a request until it has caught up, and this drill judges each decision by
    // the step in which the request arrives.
    let member = run.cluster.member(node);
    if requests::is_for_leader(&request) && !member.is_caught_up() && member.view().leader.is_some()
    {
        return Ok(());
    }
    run.drill.note(|| {
        let wish = match &request {
            Request::Put(_) => "a write".to_owned(),
            Request::Range(_) => "a read".to_owned(),
            Request::TransferLeadership(to) => format!("a transfer to {to}"),
            Request::Members(MembersRequest::Update { id, .. }) => format!("new URLs of {id}"),
            change => format!("the change {:?}", decision::change_of(change).changes),
        };
        format!("member {} is asked for {wish}", id_of(node))
    });
    run.request(node, None, request)
}

fn change_members(run: &mut JudgedCluster<'_>, node: usize) -> Checked {
    let group = run.cluster.member(node).view().configuration;
    let id = run.drill.pick(&run.ids);
    let outsiders = run.ids.iter().copied().filter(|id| !members(group).contains(id));
    let new = run.drill.any(outsiders).filter(|_| !run.drill.one_in(8)).unwrap_or(id);
    let learner = run.drill.any(group.learners.iter().copied()).unwrap_or(id);
    let peer_urls = attributes_of(node_of(run.drill.pick(&[new, new, new, id]))).peer_urls;
    let is_learner = run.drill.one_in(2);
    let single = |change| Request::ChangeMembers(MembershipChange::single(change));
    let request = match run.drill.within(0..=11) {
        0 | 1 => Request::Members(MembersRequest::Add { id: new, peer_urls, is_learner }),
        2 => Request::Members(MembersRequest::Remove(id)),
        3 | 4 => Request::Members(MembersRequest::Promote(learner)),
        5 => Request::Members(MembersRequest::Update { id, peer_urls }),
        6 => single(Change::AddLearner(new)),
        7 => single(Change::AddVoter(new)),
        _ => Request::ChangeMembers(draw_change(run.drill, group, &run.ids)),
    };
    ask(run, node, request)?;
    if id == id_of(node) && run.drill.one_in(2) {
        run.drill.note(|| format!("member {id} is told that it was removed"));
        run.tell_of_removal(node)?;
    }
    Ok(())
}

fn use_cluster(run: &mut JudgedCluster<'_>, node: usize) -> Checked {
    let transfer = Request::TransferLeadership(run.drill.pick(&run.ids));
    let request = run.drill.pick(&[get("key"), put("key", "value"), transfer]);
    ask(run, node, request)
}

fn let_time_pass(run: &mut JudgedCluster<'_>, node: usize) -> Checked {
    let ticks = run.drill.within(1..=3);
    run.drill.note(|| format!("{ticks} heartbeats pass"));
    run.advance(ticks * run.cluster.intervals.heartbeat)?;
    ask(run, node, get("key"))
}

/// No timer fires meanwhile, and a round of heartbeats may be under way.
fn jump_ahead(run: &mut JudgedCluster<'_>, node: usize) -> Checked {
    run.drill.note(|| format!("all pause after a heartbeat of member {}", id_of(node)));
    run.fire(node, Timer::Heartbeat)?;
    let tick = run.cluster.intervals.heartbeat;
    let longest = run.drill.pick(&[2 * tick, MAX_JUMP]);
    run.cluster.now += run.drill.magnitude(tick / 8..=longest);
    ask(run, node, get("key"))
}

/// The second write waits for the batch of the first.
fn write_to_slow_disk(run: &mut JudgedCluster<'_>, node: usize) -> Checked {
    let slow = run.drill.pick(&run.ids);
    run.drill.note(|| format!("the disk of member {slow} hangs for two writes"));
    run.cluster.nodes[node_of(slow)].is_disk_held = true;
    for _ in 0..2 {
        ask(run, node, put("key", "value"))?;
    }
    run.settle()?;
    run.cluster.nodes[node_of(slow)].is_disk_held = false;
    Ok(())
}

/// Impairs a member, which then misses a write and some heartbeats. A change follows during the
/// outage, or soon after it.
fn begin_outage(run: &mut JudgedCluster<'_>, node: usize) -> Checked {
    impair(run);
    ask(run, node, put("key", "value"))?;
    let ticks = run.drill.pick(&[2, 6, 7]);
    run.advance(ticks * run.cluster.intervals.heartbeat)?;
    if run.drill.one_in(2) {
        heal(run, node)?;
        let_time_pass(run, node)?;
    }
    let id = run.drill.pick(&run.ids);
    let is_voter = run.cluster.member(node).view().configuration.is_voter(id);
    let change = if is_voter { Change::Remove(id) } else { Change::AddVoter(id) };
    let leader = run.cluster.leader().unwrap_or(node);
    ask(run, leader, Request::ChangeMembers(MembershipChange::single(change)))
}

fn impair(run: &mut JudgedCluster<'_>) {
    let id = run.drill.pick(&run.ids);
    let cluster = &mut run.cluster;
    let node = &mut cluster.nodes[node_of(id)];
    let impairment = match run.drill.within(0..=7) {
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
    run.drill.note(|| format!("member {id} {impairment}"));
}

fn heal(run: &mut JudgedCluster<'_>, _: usize) -> Checked {
    run.drill.note(|| "all faults end".to_owned());
    run.cluster.network = Box::new(|_| Delivery::Deliver);
    for node in &mut run.cluster.nodes {
        node.is_isolated = false;
        node.is_disk_held = false;
        node.held_timers.clear();
        node.member.iter_mut().for_each(|it| it.set_step_limit(Member::DEFAULT_STEP_LIMIT));
    }
    Ok(())
}

/// A member returns with another version, which it has to announce.
fn restart(run: &mut JudgedCluster<'_>, node: usize) -> Checked {
    let minor = run.drill.around(Version::OURS.minor.into()) as u32;
    run.cluster.nodes[node].config.attributes.version = Some(Version { minor, ..Version::OURS });
    run.drill.note(|| format!("member {} restarts with the minor version {minor}", id_of(node)));
    run.start(node)?;
    if let Some(leader) = run.cluster.leader().filter(|_| run.drill.one_in(3)) {
        run.drill.note(|| "it hears from the leader, and has many upkeeps at once".to_owned());
        run.fire(leader, Timer::Heartbeat)?;
        run.settle()?;
        (0..12).try_for_each(|_| run.fire(node, Timer::Upkeep))?;
    }
    Ok(())
}

/// Sends what a peer with an empty disk, or with an outdated list of members, would send.
fn mention_first_start(run: &mut JudgedCluster<'_>, node: usize) -> Checked {
    let from = id_of(node);
    for to in run.ids.clone().into_iter().filter(|to| *to != from) {
        let message = run.drill.pick(&[FirstStartMessage::Question, FirstStartMessage::HasStarted]);
        run.drill.note(|| format!("member {to} gets {message:?} from {from}"));
        run.deliver(message.between(from, to))?;
    }
    Ok(())
}

/// Delivers a copy of a message early. A forwarded request may be meant for an earlier term.
fn disturb_message(run: &mut JudgedCluster<'_>, node: usize) -> Checked {
    change_members(run, node)?;
    let Some(mut message) = run.cluster.messages.back().cloned() else { return Ok(()) };
    if let PeerMessage::Ask { term: Term(term @ 2..), .. } = &mut message {
        *term -= run.drill.within(0..=1);
    }
    run.drill.note(|| format!("member {} gets a copy of the last message", message.to()));
    run.deliver(message)
}

/// Sets the clock back while a round of heartbeats is under way.
fn set_clock_back(run: &mut JudgedCluster<'_>, node: usize) -> Checked {
    run.drill.note(|| format!("the clock is set back after a heartbeat of member {}", id_of(node)));
    run.fire(node, Timer::Heartbeat)?;
    run.cluster.now -= 1;
    Ok(())
}
