//! A member needs a snapshot: it has fallen behind the leader's log, or a lost record blocks it.

use std::collections::BTreeSet;

use quorate_drill::Checked;
use quorate_member::{PeerMessage, Request, StoreMessage, Timer};
use quorate_mvcc::{Manifest, PutRequest};
use quorate_oracle::etcd_model::every_key;
use quorate_world::FileKind;

use crate::damage::files::{self, Record};
use crate::damage::monitored_cluster::{MAX_STEPS, MonitoredCluster, TICK};
use crate::damage::monitors::step::{snapshot_in, store_message};
use crate::damage::{disturbances, rest};
use crate::member_harness::Delivery;
use quorate_drill::verdict::require;

/// More entries than lie between two snapshots and stay before one.
const MAX_LAG: u64 = 20;
/// The retry intervals within which a blocked member asks a peer for its snapshot.
const MAX_RETRIES: u64 = 16;
/// A slow transfer takes longer than an idle one may.
const SLOW_TICKS: u64 = 14;
/// The operations that a transfer may queue for a disk that does not keep up.
const MAX_BACKLOG: usize = 64;

pub(crate) fn to_lagging_follower(run: &mut MonitoredCluster<'_>) -> Checked {
    let leader = run.leader();
    let node = (leader + run.drill.pick(&[1, 2])) % run.cluster.nodes.len();
    fall_behind(run, node)?;
    run.cluster.network = Box::new(disturbances::held);
    run.settle()?;
    run.wait(10, "snapshot-sent", &|run| !run.cluster.messages.is_empty())?;
    match run.drill.below(6) {
        0 => check_undisturbed(run, node)?,
        1 => check_backlog(run, node)?,
        2 => disturbances::trickle(run, SLOW_TICKS)?,
        _ => {
            let count = run.drill.within(0..=5);
            disturbances::deliver(run, count)?;
            disturbances::strike(run, node)?;
        }
    }
    rest::reach_and_verify(run, node)?;
    if run.sent.iter().filter_map(snapshot_in).count() > 1 {
        run.drill.mark("repair-drill:snapshot-sent-again");
    }
    Ok(())
}

fn fall_behind(run: &mut MonitoredCluster<'_>, node: usize) -> Checked {
    run.drill.note(|| format!("n{node} is cut off until the leader's log has left it behind"));
    let leader = run.leader();
    run.cluster.nodes[node].is_isolated = true;
    for _ in 0..MAX_LAG {
        if run.member(leader).view().log.base() <= run.member(node).view().log.last_index() {
            run.write()?;
        }
    }
    run.cluster.nodes[node].is_isolated = false;
    run.fire(leader, Timer::Heartbeat)
}

/// A transfer takes no time of its own. It carries each byte once, and no segment that the member
/// has already closed.
fn check_undisturbed(run: &mut MonitoredCluster<'_>, node: usize) -> Checked {
    let mut closed = run.member(node).store().segments();
    closed.pop();
    let data = |node, id| files::contents(run.disk(node), &files::data_file(id));
    let own = BTreeSet::from_iter(closed.iter().map(|segment| data(node, segment.id)));
    let (index, manifest) = run.sent.iter().rev().find_map(snapshot_in).expect("one was sent");
    let mut missing = Manifest::decode(manifest).expect("a member sends valid manifests").segments;
    missing.retain(|info| !own.contains(&data(run.leader(), info.id)[..info.data.len as usize]));
    let chunk_bytes = u64::from(run.cluster.nodes[node].config.chunk_bytes);
    let needed: u64 = missing.iter().map(|info| info.data.len.div_ceil(chunk_bytes)).sum();
    disturbances::deliver(run, 1 + 2 * needed)?;
    require(run.member(node).applied() >= index, "transfer-cost", || {
        format!(
            "n{node} has not installed snapshot {index} after the {needed} chunks that it lacks"
        )
    })
}

/// A transfer waits for a slow disk, and goes on as soon as that has caught up.
fn check_backlog(run: &mut MonitoredCluster<'_>, node: usize) -> Checked {
    run.drill.note(|| "its disk completes a batch only when no message is left".to_owned());
    let applied = run.member(node).applied();
    run.cluster.nodes[node].is_disk_held = true;
    disturbances::deliver(run, MAX_STEPS.into())?;
    for _ in 0..MAX_STEPS {
        let Some((_, operations)) = &run.cluster.nodes[node].batch else { break };
        let backlog = operations.iter().filter(|it| it.path().name().starts_with("in-")).count();
        require(backlog <= MAX_BACKLOG, "transfer-backlog", || {
            format!("n{node} has queued {backlog} operations of a transfer")
        })?;
        run.cluster.complete_batch(node);
        run.settle()?;
        disturbances::deliver(run, MAX_STEPS.into())?;
    }
    run.cluster.nodes[node].is_disk_held = false;
    require(run.member(node).applied() > applied, "transfer-stalls", || {
        format!("the transfer to n{node} waits, though neither a message nor a batch is under way")
    })
}

/// No copy of a record arrives, so the member takes a peer's snapshot.
pub(crate) fn to_blocked_member(run: &mut MonitoredCluster<'_>) -> Checked {
    let node = run.choose_victim();
    let Some(record) = choose_current_value(run, node) else { return Ok(()) };
    run.cluster.network = Box::new(|message| match store_message(message) {
        Some(StoreMessage::WantRecord { .. }) => Delivery::Deliver,
        Some(StoreMessage::Record { .. }) => Delivery::Drop,
        _ => disturbances::held(message),
    });
    if run.drill.one_in(3) {
        disturbances::ask_for_any_snapshot(run, node)?;
    }
    block(run, node, &record)?;
    disturbances::deliver(run, MAX_STEPS.into())?;
    if run.member(node).applied() == run.member(node).view().commit {
        return rest::reach_and_verify(run, node);
    }
    replace_store(run, node)
}

fn replace_store(run: &mut MonitoredCluster<'_>, node: usize) -> Checked {
    let applied = run.member(node).applied();
    let fetched = run.member(node).health().fetched;
    let turn = MAX_RETRIES * run.cluster.nodes[node].config.read_retry_ns / TICK;
    // A peer may have to take a snapshot first, and offers it when its turn comes again.
    for _ in 0..run.cluster.nodes.len() {
        if run.cluster.messages.is_empty() {
            run.wait(turn, "snapshot-asked", &|run| !run.cluster.messages.is_empty())?;
            disturbances::deliver(run, 1)?;
        }
    }
    let Some(sender) = run.cluster.messages.front().map(PeerMessage::from) else {
        return require(false, "no-offer", || format!("no peer offers n{node} a snapshot"));
    };
    match run.drill.below(6) {
        0 => disturbances::deliver(run, MAX_STEPS.into())?,
        1 => {
            run.drill.note(|| "the peer falls silent after its offer".to_owned());
            disturbances::deliver(run, 1)?;
            run.cluster.network = Box::new(move |it| {
                let is_lost = is_record(it) || store_message(it).is_some() && it.from() == sender;
                if is_lost { Delivery::Drop } else { Delivery::Deliver }
            });
            run.wait(6 * turn, "other-offer", &|run| run.member(node).applied() > applied)?;
        }
        _ => return overtake_offer(run, node),
    }
    let member = run.member(node);
    let is_replaced = member.applied() > applied && member.health().fetched == fetched + 1;
    require(is_replaced, "offer-unused", || format!("n{node} has not taken its peer's store"))?;
    run.drill.mark("repair-drill:store-replaced");
    rest::reach_and_verify(run, node)
}

/// At any stage of the transfer, the record or the leader's snapshot may arrive after all.
fn overtake_offer(run: &mut MonitoredCluster<'_>, node: usize) -> Checked {
    run.cluster.nodes[node].is_disk_held = run.drill.one_in(2);
    let count = run.drill.pick(&[0, 1, 3, 5, MAX_STEPS.into()]);
    run.drill.note(|| format!("up to {count} messages of the offered transfer arrive"));
    disturbances::deliver(run, count)?;
    let copy = run.sent.iter().rfind(|it| is_record(it)).cloned();
    if let Some(copy) = copy.filter(|_| run.drill.one_in(2)) {
        run.drill.note(|| "a copy of the record arrives late".to_owned());
        run.drill.mark("repair-drill:offer-overtaken");
        run.cluster.deliver(copy);
        run.settle()?;
        let ticks = run.drill.within(0..=1);
        run.pass(ticks)?;
        disturbances::deliver(run, MAX_STEPS.into())?;
    } else if node != run.leader() && run.drill.one_in(3) {
        fall_behind(run, node)?;
        run.settle()?;
    }
    disturbances::strike(run, node)?;
    rest::reach_and_verify(run, node)
}

fn choose_current_value(run: &mut MonitoredCluster<'_>, node: usize) -> Option<Record> {
    let current = run.member(node).store().reader(run.disk(node)).range(&every_key()).ok()?.kvs;
    let mut records = run.records(node);
    records.retain(|it| current.iter().any(|kv| kv.mod_revision == it.change.revision));
    run.drill.any(records)
}

/// Commits an entry that needs a damaged record. The member meets it at once, or when it falls back
/// on its older snapshot.
fn block(run: &mut MonitoredCluster<'_>, node: usize, record: &Record) -> Checked {
    let falls_back = run.drill.one_in(4);
    if !falls_back {
        run.rot(node, &record.place());
    }
    run.drill.note(|| format!("a put keeps the value of {:?}", record.change));
    let key = record.change.key.clone();
    run.submit(Request::Put(PutRequest { key, ignore_value: true, ..PutRequest::default() }))?;
    run.write_up_to(12)?;
    if falls_back && let [_, newest] = &files::places(run.disk(node), FileKind::Snapshot)[..] {
        run.rot(node, &record.place());
        run.rot(node, newest);
        run.restart(node)?;
    }
    Ok(())
}

fn is_record(message: &PeerMessage) -> bool {
    matches!(store_message(message), Some(StoreMessage::Record { .. }))
}
