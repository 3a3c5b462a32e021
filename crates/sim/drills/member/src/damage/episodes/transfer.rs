//! A member needs a snapshot: it has fallen behind the leader's log, or a lost record blocks it.

use quorate_drill_kit::Checked;
use quorate_drill_kit::verdict::{require, same};
use quorate_member::{PeerMessage, Request, StoreMessage, Timer};
use quorate_mvcc::PutRequest;
use quorate_oracle::etcd_model::every_key;
use quorate_world::FileKind;

use crate::damage::files::{self, Record};
use crate::damage::messages::{held, snapshot_in, store_message};
use crate::damage::monitored_cluster::{MAX_STEPS, MonitoredCluster};
use crate::damage::{disturbances, rest, transfer_cost};
use crate::harness::{Delivery, Judged, id_of};

/// Far more entries than lie between two snapshots and stay before one.
const MAX_LAG: u64 = 100;
/// The retry intervals within which a blocked member asks for a snapshot: by default half a minute.
const MAX_RETRIES: u64 = 64;
/// Twice the election timeouts after which a blocked leader hands over.
const HANDOVER_TIMEOUTS: u32 = 16;

pub(crate) fn to_lagging_follower(run: &mut MonitoredCluster<'_>) -> Checked {
    let node = (run.leader() + run.drill.pick(&[1, 1, 2])) % run.cluster.nodes.len();
    fall_behind(run, node)?;
    run.cluster.network = Box::new(held);
    run.settle()?;
    let limit = 2 * run.config(node).snapshot_retry_ns;
    run.wait(limit, "snapshot-for-the-follower", &|run| !run.cluster.messages.is_empty())?;
    if run.drill.one_in(2) {
        transfer_cost::check(run, node)?;
    } else if run.sometimes(6, "no chunk of this snapshot ever arrives") {
        let (first, _) = snapshot_in(&run.cluster.messages[0]).expect("only that is needed");
        run.cluster.network = Box::new(move |message| match store_message(message) {
            Some(StoreMessage::Chunk { index, .. }) if *index == first => Delivery::Drop,
            _ => Delivery::Deliver,
        });
        run.wait(run.eventually(), "newer-snapshot", &|run| run.member(node).applied() >= first)?;
    } else {
        let count = run.drill.within(0..=5);
        run.deliver_held(count)?;
        disturbances::strike(run, node)?;
    }
    rest::reach_and_verify(run, node)?;
    if run.sent.iter().filter_map(snapshot_in).count() > 1 {
        run.drill.mark("repair-drill:snapshot-sent-again");
    }
    Ok(())
}

/// The leader's snapshot is of no use, and its store hangs, so it can write no other. Only another
/// leader can help the follower.
pub(crate) fn from_blocked_leader(run: &mut MonitoredCluster<'_>) -> Checked {
    let leader = run.leader();
    let node = (leader + run.drill.pick(&[1, 2])) % run.cluster.nodes.len();
    fall_behind(run, node)?;
    run.drill.note(|| format!("the store of n{leader} hangs, and none of its chunks arrives"));
    run.cluster.hang_store(leader);
    run.cluster.network = Box::new(move |message| match store_message(message) {
        Some(StoreMessage::Chunk { .. }) if message.from() == id_of(leader) => Delivery::Drop,
        _ => Delivery::Deliver,
    });
    let missing = run.member(leader).applied();
    let has_caught_up = |run: &MonitoredCluster<'_>| run.member(node).applied() >= missing;
    // The first refusal begins a new snapshot, and the second has to wait for it.
    run.wait(run.eventually(), "third-snapshot", &|run| {
        has_caught_up(run) || run.sent.iter().filter_map(snapshot_in).count() > 2
    })?;
    for _ in 0..HANDOVER_TIMEOUTS {
        run.cluster.now += run.config(leader).election_timeout_ns;
        run.pass(1)?;
    }
    run.wait(run.eventually(), "snapshot-of-another-leader", &has_caught_up)?;
    run.restart(leader)?;
    rest::reach_and_verify(run, node)
}

fn fall_behind(run: &mut MonitoredCluster<'_>, node: usize) -> Checked {
    run.drill.note(|| format!("n{node} is cut off until the leader's log has left it behind"));
    let leader = run.leader();
    run.cluster.nodes[node].is_isolated = true;
    run.maybe_write_hundreds()?;
    for _ in 0..MAX_LAG {
        if run.member(leader).view().log.base() <= run.member(node).view().log.last_index() {
            run.write()?;
        }
    }
    run.cluster.nodes[node].is_isolated = false;
    run.fire(leader, Timer::Heartbeat)
}

/// No copy of a record arrives, so the member takes a peer's snapshot.
pub(crate) fn to_blocked_member(run: &mut MonitoredCluster<'_>) -> Checked {
    let node = run.choose_victim();
    let Some(record) = choose_current_value(run, node) else { return Ok(()) };
    run.cluster.network = Box::new(|message| match store_message(message) {
        Some(StoreMessage::WantRecord { .. }) => Delivery::Deliver,
        Some(StoreMessage::Record { .. }) => Delivery::Drop,
        _ => held(message),
    });
    if run.sometimes(3, "an old request for a snapshot arrives") {
        disturbances::ask_for_any_snapshot(run, node)?;
    }
    block(run, node, &record)?;
    run.deliver_held(MAX_STEPS)?;
    if run.member(node).applied() == run.member(node).view().commit {
        return rest::reach_and_verify(run, node);
    }
    replace_store(run, node)
}

fn replace_store(run: &mut MonitoredCluster<'_>, node: usize) -> Checked {
    let applied = run.member(node).applied();
    let fetched = run.member(node).health().fetched;
    let retry = run.config(node).read_retry_ns;
    let blocked_at = run.cluster.now;
    run.sent.clear();
    run.is_under_load = run.sometimes(3, "clients go on writing");
    // A peer may have to take a snapshot first, and offers it when its turn comes again.
    for _ in 0..run.cluster.nodes.len() {
        if run.cluster.messages.is_empty() {
            run.wait(MAX_RETRIES * retry, "request-for-a-snapshot", &|run| {
                !run.cluster.messages.is_empty()
            })?;
            require(run.cluster.now > blocked_at + retry, "snapshot-hasty", || {
                format!("n{node} asks for a whole snapshot before the record is overdue")
            })?;
            disturbances::check_request_rate(run, node)?;
            run.deliver_held(run.cluster.messages.len() as u64)?;
        }
    }
    let Some(sender) = run.cluster.messages.front().map(PeerMessage::from) else {
        return require(false, "no-offer", || format!("no peer offers n{node} a snapshot"));
    };
    match run.drill.below(6) {
        0 | 1 => transfer_cost::check(run, node)?,
        2 => {
            run.drill.note(|| "the peer falls silent after its offer".to_owned());
            run.deliver_held(1)?;
            run.cluster.network = Box::new(move |it| {
                let is_lost = is_record(it) || store_message(it).is_some() && it.from() == sender;
                if is_lost { Delivery::Drop } else { Delivery::Deliver }
            });
            run.wait(run.eventually(), "other-offer", &|run| run.member(node).applied() > applied)?;
        }
        _ => return overtake_offer(run, node),
    }
    same("stores-fetched", run.member(node).health().fetched, fetched + 1)?;
    run.drill.mark("repair-drill:store-replaced");
    rest::reach_and_verify(run, node)
}

/// At any stage of the transfer, the record or the leader's snapshot may arrive after all.
fn overtake_offer(run: &mut MonitoredCluster<'_>, node: usize) -> Checked {
    run.cluster.nodes[node].is_disk_held = run.sometimes(2, "the victim's disk hangs");
    let count = run.drill.pick(&[0, 1, 3, 5, MAX_STEPS]);
    run.drill.note(|| format!("up to {count} messages of the offered transfer arrive"));
    run.deliver_held(count)?;
    let copy = run.sent.iter().rfind(|it| is_record(it)).cloned();
    if let Some(copy) = copy.filter(|_| run.sometimes(2, "a copy of the record arrives")) {
        run.drill.mark("repair-drill:offer-overtaken");
        run.convey(copy)?;
        let upkeeps = run.drill.within(0..=1);
        run.pass(upkeeps)?;
        run.deliver_held(MAX_STEPS)?;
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
    run.drill.note(|| "a put needs a record of which no copy will arrive".to_owned());
    let key = record.change.key.clone();
    run.submit(Request::Put(PutRequest { key, ignore_value: true, ..PutRequest::default() }))?;
    (0..run.drill.within(1..=12)).try_for_each(|_| run.write())?;
    if falls_back && let [.., _, newest] = &files::places(run.disk(node), FileKind::Snapshot)[..] {
        run.rot(node, &record.place());
        run.rot(node, newest);
        run.drill.note(|| "it loses power".to_owned());
        run.restart(node)?;
    }
    Ok(())
}

fn is_record(message: &PeerMessage) -> bool {
    matches!(store_message(message), Some(StoreMessage::Record { .. }))
}
