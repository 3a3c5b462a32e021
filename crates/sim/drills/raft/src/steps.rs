//! The steps of a drill: clients, networks, disks and clocks do all that they may, in any order.

use quorate_drill_kit::{Checked, Drill};
use quorate_raft::{RaftEvent, TimerKind};

use crate::cluster::{Cluster, ELECTION_MS};
use crate::harness::TIMERS;
use crate::setting::Setting;
use crate::stand_in::StandIn;
use crate::{calm, events, phrases};

const STEPS: u32 = 380;
/// One step in so many is the cluster's, and the others are a stand-in's, which cost far less.
const CLUSTER_SHARE: u64 = 4;
/// Enough messages for an election among three, and its first commit.
const MAX_EXCHANGE: u64 = 24;

type Action = fn(&mut Cluster, &mut Drill, usize) -> Checked;

const ACTIONS: [(u64, Action); 9] = [
    (10, exchange),
    (18, request),
    (6, disturb_message),
    (3, write),
    (2, fire_timer),
    (2, elect),
    (2, split),
    (1, stall),
    (2, crash),
];

pub(crate) fn run(drill: &mut Drill) -> Checked {
    drill.set_time(0);
    let setting = Setting::draw(drill);
    let nodes = setting.ids.iter().map(|id| setting.draw_node(drill, *id)).collect();
    let mut cluster = Cluster::new(drill, setting, nodes)?;
    let mut stand_in = None;
    let actions = ACTIONS.map(|(weight, action)| (weight * drill.within(1..=3), action));
    while drill.next_step(STEPS) {
        if drill.one_in(CLUSTER_SHARE) {
            let action = drill.weighted(&actions);
            let at = choose_member(&cluster, drill);
            if !cluster.nodes[at].is_up() {
                drill.note(|| format!("n{} starts", cluster.nodes[at].id));
                cluster.start(drill, at)?;
            }
            let needs_leader = drill.one_in(3) && cluster.leader().is_none();
            if needs_leader {
                elect(&mut cluster, drill, at)?
            } else {
                action(&mut cluster, drill, at)?
            }
            if drill.one_in(4) {
                cluster.safety.check_quorums(&cluster.nodes)?;
            }
        } else if drill.one_in(40) || stand_in.is_none() {
            let at = choose_member(&cluster, drill);
            stand_in = StandIn::new(drill, &cluster, at);
        } else if let Some(stand_in) = &mut stand_in {
            stand_in.step(drill, &cluster.setting)?;
        }
    }
    calm::run(&mut cluster, drill)
}

/// Mostly the leader, in which most conditions can meet.
fn choose_member(cluster: &Cluster, drill: &mut Drill) -> usize {
    let anybody = drill.below(cluster.nodes.len() as u64) as usize;
    if drill.one_in(3) { anybody } else { cluster.leader().unwrap_or(anybody) }
}

fn exchange(cluster: &mut Cluster, drill: &mut Drill, _: usize) -> Checked {
    let messages = drill.within(1..=MAX_EXCHANGE);
    let in_order = !drill.one_in(4);
    let order = if in_order { "in order" } else { "in any order" };
    drill.note(|| format!("up to {messages} messages arrive {order}"));
    cluster.exchange(drill, messages, in_order)
}

fn request(cluster: &mut Cluster, drill: &mut Drill, at: usize) -> Checked {
    let node = &cluster.nodes[at];
    let to = drill.pick(&cluster.setting.ids);
    let event = match (events::local(drill, node, &cluster.setting, to), node.lease(ELECTION_MS)) {
        (RaftEvent::LeaseRead { id, .. }, Some(round)) => RaftEvent::LeaseRead { id, round },
        (RaftEvent::LeaseRead { id, .. }, None) => RaftEvent::Read(id),
        (event, _) => event,
    };
    drill.note(|| format!("n{} {}", node.id, phrases::event(&event)));
    cluster.step(drill, at, &event)
}

/// Delays or loses a message, duplicates it, or delivers one that is long overdue.
fn disturb_message(cluster: &mut Cluster, drill: &mut Drill, _: usize) -> Checked {
    let is_overdue = drill.one_in(2);
    let message = match is_overdue {
        true => drill.any(&cluster.strays).cloned(),
        false => drill.any(0..cluster.network.len()).and_then(|at| cluster.network.remove(at)),
    };
    let Some(message) = message else { return Ok(()) };
    let arrives = is_overdue || drill.one_in(3);
    let fate = if arrives { "gets, out of turn," } else { "misses" };
    drill.note(|| format!("n{} {fate} {}", message.to, phrases::message(&message)));
    if arrives && !is_overdue {
        cluster.strays.push(message.clone());
    }
    cluster.transmit(drill, message, arrives)
}

/// One write reaches the disk, and its report may lag behind its messages.
fn write(cluster: &mut Cluster, drill: &mut Drill, _: usize) -> Checked {
    let busy = (0..cluster.nodes.len()).filter(|at| !cluster.nodes[*at].writes.is_empty());
    let Some(at) = drill.any(busy) else { return Ok(()) };
    drill.note(|| format!("a write of n{} reaches the disk", cluster.nodes[at].id));
    match cluster.nodes[at].sync(1)? {
        Some(report) if drill.one_in(2) => cluster.step(drill, at, &report),
        _ => cluster.take_in(at, &[]),
    }
}

fn fire_timer(cluster: &mut Cluster, drill: &mut Drill, at: usize) -> Checked {
    let timer = drill.pick(&TIMERS);
    let later = cluster.now() + drill.below(ELECTION_MS);
    cluster.wait_until(drill, later);
    drill
        .note(|| format!("n{} {}", cluster.nodes[at].id, phrases::event(&RaftEvent::Timer(timer))));
    cluster.fire(drill, at, timer)
}

fn elect(cluster: &mut Cluster, drill: &mut Drill, _: usize) -> Checked {
    let size = cluster.nodes.len() as u64;
    let at = drill.below(size) as usize;
    let id = cluster.nodes[at].id;
    let messages = size * drill.within(3..=10);
    if drill.one_in(5) {
        drill.note(|| format!("n{id} alone times out, and up to {messages} messages arrive"));
        cluster.fire(drill, at, TimerKind::Election)?;
        cluster.fire(drill, at, TimerKind::Jitter)?;
    } else {
        drill.note(|| format!("n{id} campaigns, and up to {messages} messages arrive"));
        cluster.campaign(drill, at)?;
    }
    cluster.exchange(drill, messages, true)
}

fn split(cluster: &mut Cluster, drill: &mut Drill, at: usize) -> Checked {
    if !cluster.cut_off.is_empty() && !drill.one_in(3) {
        drill.note(|| "the network heals".into());
        cluster.cut_off.clear();
    } else {
        let id =
            if drill.one_in(2) { cluster.nodes[at].id } else { drill.pick(&cluster.setting.ids) };
        drill.note(|| format!("n{id} is cut off"));
        cluster.cut_off.push(id);
    }
    Ok(())
}

fn stall(cluster: &mut Cluster, drill: &mut Drill, _: usize) -> Checked {
    let at = cluster.stalled.unwrap_or(drill.below(cluster.nodes.len() as u64) as usize);
    cluster.stalled = cluster.stalled.xor(Some(at));
    let what = if cluster.stalled.is_some() { "stalls" } else { "works again" };
    drill.note(|| format!("the disk of n{} {what}", cluster.nodes[at].id));
    Ok(())
}

/// Mostly a disk is damaged only if the others can elect a leader without it, since a group that
/// cannot recover tests little.
fn crash(cluster: &mut Cluster, drill: &mut Drill, _: usize) -> Checked {
    let id = drill.pick(&cluster.setting.ids);
    let at = cluster.position(id);
    let is_dispensable = cluster.can_elect(|it| it.id != id && !it.disk.is_in_doubt());
    let with_damage = drill.one_in(if is_dispensable { 2 } else { 4 });
    events::crash(drill, &mut cluster.nodes[at], &cluster.setting, with_damage)?;
    cluster.take_in(at, &[])?;
    let stays_down = drill.one_in(4);
    let how = if stays_down { "crashes" } else { "restarts" };
    drill.note(|| format!("n{id} {how} {}", phrases::disk(&cluster.nodes[at].disk)));
    if stays_down { Ok(()) } else { cluster.start(drill, at) }
}
