//! A leader serves for hours, so that its counts of rounds and entries outgrow any narrow type.
//!
//! The harness would take too long for that. So this is a bare copy, whose disk and followers answer
//! at once.

use quorate_drill_kit::{Checked, Drill};
use quorate_raft::{
    AppendOutcome, Body, Effect, LogIndex, Message, Raft, RaftEvent, ReadId, TimerKind,
};

use crate::harness::Node;

/// More than two bytes count.
const LONG: u64 = 70_000;
/// More than one byte counts.
const TURNS: u64 = 280;
/// Enough to send the longest burst entry by entry to the largest group.
const MAX_EFFECTS: u64 = 100 * LONG;

pub(crate) fn run(drill: &mut Drill, leader: &Node) -> Checked {
    let mut raft = leader.raft().clone();
    let beats = if drill.one_in(4) { LONG / TURNS } else { 1 };
    let burst = leader.options.max_entries_per_message.min((beats * TURNS) as usize);
    drill.note(|| format!("n{} leads for {} heartbeats", leader.id, beats * TURNS));
    for turn in 0..TURNS {
        for _ in 1..beats {
            raft.handle(RaftEvent::Timer(TimerKind::Heartbeat));
            while raft.poll().is_some() {}
        }
        serve(&mut raft, RaftEvent::Timer(TimerKind::Heartbeat));
        serve(&mut raft, RaftEvent::Timer(TimerKind::Election));
        let entries = if turn == 1 { burst } else { 1 };
        let last = LogIndex(raft.commit().0 + entries as u64);
        let (sent, _) = serve(&mut raft, RaftEvent::Propose { sizes: vec![0; entries].into() });
        let (_, index) = serve(&mut raft, RaftEvent::Read(ReadId(turn)));
        let is_served = index >= Some(last) && sent <= 2 * entries * raft.view().progress.len();
        ensure!(
            is_served,
            "wears-out",
            "a leader stalls or wastes after {} heartbeats",
            turn * beats
        );
    }
    Ok(())
}

/// Returns how many entries were sent, and the index of a read that was answered.
fn serve(raft: &mut Raft, event: RaftEvent) -> (usize, Option<LogIndex>) {
    let mut sent = 0;
    let mut read_index = None;
    raft.handle(event);
    // A leader that never rests fails by what it has sent, or has not answered.
    for _ in 0..MAX_EFFECTS {
        match raft.poll() {
            None => break,
            Some(Effect::Persist { id, .. }) => raft.handle(RaftEvent::Persisted(id)),
            Some(Effect::ReadReady { index, .. }) => read_index = Some(index),
            Some(Effect::Send { message: Message { from, to, term, body }, .. }) => {
                let body = match body {
                    Body::Heartbeat { round, .. } => Body::HeartbeatReply { round },
                    Body::Append { previous_index, entries, .. } => {
                        sent += entries.len();
                        let matched = LogIndex(previous_index.0 + entries.len() as u64);
                        Body::AppendReply(AppendOutcome::Accepted { matched })
                    }
                    _ => continue,
                };
                raft.handle(RaftEvent::Message(Message { from: to, to: from, term, body }));
            }
            Some(_) => {}
        }
    }
    (sent, read_index)
}
