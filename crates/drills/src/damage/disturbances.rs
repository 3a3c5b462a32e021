//! What can happen while a member is repaired: its messages come late, twice, garbled or never, its
//! disk and its work stall, it restarts, and the cluster goes on.

use bytes::Bytes;
use quorate_drill::Checked;
use quorate_member::{Member, PeerMessage, Request, StoreMessage, Timer};
use quorate_raft::LogIndex;

use super::monitored_cluster::MonitoredCluster;
use super::monitors::step::{GARBLED, is_about_files};
use crate::member_harness::{Delivery, id_of};

#[derive(Clone, Copy, Debug)]
enum Disturbance {
    Deliver,
    Wait,
    Trickle,
    StaleRequest,
    Lose,
    Garble,
    RepeatOld,
    RepeatLastOften,
    ToggleDisk,
    CompleteBatch,
    ToggleWork,
    Restart,
    Write,
    Compact,
    MoveLeader,
}

/// A network in which messages about records and snapshots wait for the drill.
pub(super) fn held(message: &PeerMessage) -> Delivery {
    if is_about_files(message) { Delivery::Hold } else { Delivery::Deliver }
}

/// Draws some kinds of disturbances, and lets them strike. The messages have to be held.
pub(super) fn strike(run: &mut MonitoredCluster<'_>, victim: usize) -> Checked {
    use Disturbance::*;
    let mut kinds = vec![(4, Deliver), (2, Wait), (1, CompleteBatch)];
    let of_messages = [Trickle, StaleRequest, Lose, Garble, RepeatOld, RepeatLastOften];
    let of_members = [ToggleDisk, ToggleWork, Restart, Write, Write, Compact, MoveLeader];
    for kind in of_messages.into_iter().chain(of_members) {
        kinds.push((run.drill.pick(&[0, 0, 1, 2]), kind));
    }
    // A stall matters only if it has begun before the repair ends.
    let mut first = Some(run.drill.pick(&[ToggleDisk, ToggleWork, Deliver]));
    for _ in 0..run.drill.within(3..=16) {
        let kind = first.take().unwrap_or_else(|| run.drill.weighted(&kinds));
        run.drill.note(|| format!("{kind:?}"));
        disturb(run, victim, kind)?;
        run.settle()?;
    }
    run.cluster.nodes[victim].is_disk_held = false;
    set_slow_work(run, victim, false);
    Ok(())
}

fn disturb(run: &mut MonitoredCluster<'_>, victim: usize, kind: Disturbance) -> Checked {
    let count = run.drill.pick(&[1, 1, 2, 3, 5, 14]);
    match kind {
        Disturbance::Deliver => deliver(run, count * count)?,
        Disturbance::Wait => run.pass(count)?,
        Disturbance::Trickle => trickle(run, count)?,
        Disturbance::StaleRequest => ask_for_any_snapshot(run, victim)?,
        Disturbance::Lose => run.cluster.messages.clear(),
        Disturbance::Garble => {
            deliver(run, count.min(2))?;
            run.cluster.messages.iter_mut().for_each(garble);
        }
        Disturbance::RepeatOld => {
            let old = run.drill.any(run.sent.iter().take(count as usize * 3)).cloned();
            old.into_iter().for_each(|message| run.cluster.deliver(message));
        }
        Disturbance::RepeatLastOften => {
            let last = run.sent.iter().rfind(|it| it.from() == id_of(victim)).cloned();
            for message in last.iter().cycle().take(count as usize * 3) {
                run.cluster.deliver(message.clone());
                run.settle()?;
            }
        }
        Disturbance::ToggleDisk => run.cluster.nodes[victim].is_disk_held ^= true,
        Disturbance::CompleteBatch => run.cluster.complete_batch(victim),
        Disturbance::ToggleWork => {
            let is_slow = run.cluster.nodes[victim].held_timers.is_empty();
            set_slow_work(run, victim, is_slow);
        }
        Disturbance::Restart => run.restart(victim)?,
        Disturbance::Write => run.write_up_to(12)?,
        Disturbance::Compact => run.compact()?,
        Disturbance::MoveLeader => {
            let leader = run.leader();
            let next = run.cluster.running().into_iter().find(|it| ![leader, victim].contains(it));
            run.submit(Request::TransferLeadership(id_of(next.unwrap_or(leader))))?;
        }
    }
    Ok(())
}

/// Delivers so many of the held messages, and of the answers to them.
pub(super) fn deliver(run: &mut MonitoredCluster<'_>, count: u64) -> Checked {
    for _ in 0..count {
        let Some(message) = run.cluster.messages.pop_front() else { break };
        run.cluster.deliver(message);
        run.settle()?;
    }
    Ok(())
}

/// One request and its answer arrive in each tick.
pub(super) fn trickle(run: &mut MonitoredCluster<'_>, ticks: u64) -> Checked {
    (0..ticks).try_for_each(|_| run.pass(1).and_then(|()| deliver(run, 2)))
}

/// A request arrives that the member may have sent long ago, so that it gets an offer unasked.
pub(super) fn ask_for_any_snapshot(run: &mut MonitoredCluster<'_>, node: usize) -> Checked {
    let peer = (node + run.drill.pick(&[1, 2])) % run.cluster.nodes.len();
    run.drill.note(|| format!("n{peer} gets an old request of n{node} for a snapshot"));
    let message = StoreMessage::WantSnapshot { after: LogIndex::ZERO };
    run.cluster.deliver(PeerMessage::Store { from: id_of(node), to: id_of(peer), message });
    run.settle()
}

/// Slow work takes the smallest first step, and no further one.
fn set_slow_work(run: &mut MonitoredCluster<'_>, node: usize, is_slow: bool) {
    let limit = if is_slow { 1 } else { Member::DEFAULT_STEP_LIMIT };
    run.cluster.with_member(node, |member, _| member.set_step_limit(limit));
    run.cluster.nodes[node].held_timers = Vec::from_iter(is_slow.then_some(Timer::Compaction));
}

/// Changes the data, as a misdirected read of the sender would.
fn garble(message: &mut PeerMessage) {
    if let PeerMessage::Store { message, .. } = message
        && let StoreMessage::Chunk { data, .. } | StoreMessage::Record { record: Some(data), .. } =
            message
    {
        *data = Bytes::from(vec![GARBLED; data.len()]);
    }
}
