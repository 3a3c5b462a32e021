//! What can happen while a member is repaired: its messages come late, twice, garbled or never, its
//! disk and its work stall, it restarts, and the cluster goes on.

use bytes::Bytes;
use quorate_drill_kit::Checked;
use quorate_drill_kit::verdict::require;
use quorate_member::{Member, PeerMessage, Request, StoreMessage, Timer};
use quorate_raft::LogIndex;

use super::monitored_cluster::MonitoredCluster;
use crate::harness::{Judged, id_of};

/// A note, and an action that takes the victim and a count.
type Disturbance = (&'static str, fn(&mut MonitoredCluster<'_>, usize, u64) -> Checked);

const DELIVERY: Disturbance = ("messages arrive", |run, _, count| run.deliver_held(count * count));
const DELAY: Disturbance = ("time passes", |run, victim, count| {
    run.cluster.now += run.config(victim).snapshot_retry_ns / 12 * (count - 1);
    run.pass(1)
});
const SLOW_DISK: Disturbance = ("the victim's disk hangs, or works again", |run, victim, _| {
    run.cluster.nodes[victim].is_disk_held ^= true;
    Ok(())
});
const SLOW_WORK: Disturbance = ("the victim's long work stops, or goes on", |run, victim, _| {
    set_slow_work(run, victim, !run.cluster.nodes[victim].held_timers.contains(&Timer::Compaction));
    Ok(())
});
const OTHERS: [Disturbance; 13] = [
    SLOW_DISK,
    SLOW_WORK,
    ("the victim's disk completes a batch", |run, victim, _| run.complete_batch(victim)),
    ("the messages under way are lost", |run, _, _| {
        run.cluster.messages.clear();
        Ok(())
    }),
    ("the data under way is garbled", |run, _, count| {
        run.deliver_held(count.min(2))?;
        run.cluster.messages.iter_mut().for_each(garble);
        Ok(())
    }),
    ("an old message arrives again", |run, _, count| {
        let old = run.drill.any(run.sent.iter().take(count as usize * 3)).cloned();
        old.map_or(Ok(()), |message| run.convey(message))
    }),
    ("the victim's last request arrives many times", |run, victim, count| {
        let last = run.sent.iter().rfind(|it| it.from() == id_of(victim)).cloned();
        last.into_iter().cycle().take(count as usize * 3).try_for_each(|it| run.convey(it))
    }),
    ("an old request for a snapshot arrives", |run, victim, _| ask_for_any_snapshot(run, victim)),
    ("the victim has many upkeeps at once", |run, victim, _| check_request_rate(run, victim)),
    ("the victim loses power", |run, victim, _| run.restart(victim)),
    ("clients write", |run, _, count| (0..count + 3).try_for_each(|_| run.write())),
    ("a client compacts", |run, _, _| run.compact()),
    ("the leader hands over", |run, victim, _| {
        let leader = run.leader();
        let next = run.cluster.running().into_iter().find(|it| ![leader, victim].contains(it));
        run.submit(Request::TransferLeadership(id_of(next.unwrap_or(leader))))
    }),
];

/// Draws some kinds of disturbances, and lets them strike. The messages have to be held.
pub(super) fn strike(run: &mut MonitoredCluster<'_>, victim: usize) -> Checked {
    let mut kinds = vec![(4, DELIVERY), (3, DELAY)];
    kinds.extend(OTHERS.map(|kind| (run.drill.pick(&[0, 0, 1, 3]), kind)));
    // A stall matters only if it has begun before the repair ends.
    let mut first = Some(run.drill.pick(&[SLOW_DISK, SLOW_WORK, DELIVERY]));
    for _ in 0..run.drill.within(3..=16) {
        let (note, disturb) = first.take().unwrap_or_else(|| run.drill.weighted(&kinds));
        let count = run.drill.pick(&[1, 1, 2, 3, 5, 14]);
        run.drill.note(|| note.to_owned());
        disturb(run, victim, count)?;
        run.settle()?;
    }
    run.cluster.nodes[victim].is_disk_held = false;
    set_slow_work(run, victim, false);
    Ok(())
}

/// A member gives its peers some time to answer, however often its timer fires.
pub(super) fn check_request_rate(run: &mut MonitoredCluster<'_>, node: usize) -> Checked {
    let earlier = run.sent.len();
    (0..6).try_for_each(|_| run.fire(node, Timer::Upkeep))?;
    let sent = &run.sent[earlier..];
    let copies = sent.iter().filter(|it| Some(*it) == sent.last()).count();
    require(copies <= 2, "request-flood", || {
        format!("n{node} sends one request {copies} times, though no time passes")
    })
}

/// A request arrives that the member may have sent long ago, so that it gets an offer unasked.
pub(super) fn ask_for_any_snapshot(run: &mut MonitoredCluster<'_>, node: usize) -> Checked {
    let peer = (node + run.drill.pick(&[1, 2])) % run.cluster.nodes.len();
    let message = StoreMessage::WantSnapshot { after: LogIndex::ZERO };
    run.convey(PeerMessage::Store { from: id_of(node), to: id_of(peer), message })
}

/// Slow work takes the smallest first step, and no further one.
fn set_slow_work(run: &mut MonitoredCluster<'_>, node: usize, is_slow: bool) {
    let limit = if is_slow { 1 } else { Member::DEFAULT_STEP_LIMIT };
    run.cluster.with_member(node, |member, _| member.set_step_limit(limit));
    let held = &mut run.cluster.nodes[node].held_timers;
    held.retain(|timer| *timer != Timer::Compaction);
    held.extend(is_slow.then_some(Timer::Compaction));
}

/// Changes the data, as a misdirected read of the sender would.
fn garble(message: &mut PeerMessage) {
    if let PeerMessage::Store { message, .. } = message
        && let StoreMessage::Chunk { data, .. } | StoreMessage::Record { record: Some(data), .. } =
            message
    {
        *data = Bytes::from(vec![0xa5; data.len()]);
    }
}
