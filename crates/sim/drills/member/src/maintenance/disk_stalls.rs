//! A member reports a disk that hangs, and not one that is as slow as it was lately. A leader whose
//! disk hangs gives way to a voter with a fast one, and disks that are all slow cause no election.

use std::time::Duration;

use bytes::Bytes;
use quorate_drill_kit::verdict::{require, same};
use quorate_drill_kit::{Checked, Drill};
use quorate_member::{DiskQueue, PeerMessage, Request, Timer};
use quorate_raft::{Body, Change, LogIndex, MembershipChange, Message};

use crate::harness::{
    Cluster, Delivery, Intervals, Node, SECOND, check_outputs, id_of, node_of, put,
};

const STEPS: u32 = 4;
/// The manual's limits of a batch, in election timeouts. A report may take twice as long.
const MIN_TIMEOUTS: u64 = 2;
const MAX_TIMEOUTS: u64 = 8;
/// A slow batch still counts after the first of these times, and no longer after the second.
const MIN_MEMORY: u64 = 120 * SECOND;
const MAX_MEMORY: u64 = 3_000 * SECOND;
/// The election timeouts in which a leader can try each voter twice.
const HANDOVER_TIMEOUTS: u64 = 6;
/// A fourth member is a learner.
const MAX_VOTERS: usize = 3;

struct Stalls {
    cluster: Cluster,
    disks: Vec<TimedDisk>,
    election_timeout: u64,
    are_disks_alike: bool,
    /// The time in which the members were running.
    now: u64,
    /// When the leader last had no need or no way to hand over.
    excused_at: u64,
}

#[derive(Clone, Default)]
struct TimedDisk {
    latency: u64,
    submitted_at: Option<u64>,
    /// How long each slow batch took, and when it completed.
    slow: Vec<(u64, u64)>,
}

pub(super) fn run(drill: &mut Drill) -> Checked {
    let mut stalls = Stalls::start(drill);
    stalls.draw_faults(drill);
    // Without a steady load, a leader learns nothing about its followers' disks unless it asks.
    let load = drill.pick(&[Some(1), Some(4), None, None]);
    while drill.next_step(STEPS) {
        for tick in 0..drill.within(4..=64) {
            let writes = |leader: &usize| match load {
                Some(ticks) => tick.is_multiple_of(ticks),
                None => tick == 0 && !stalls.cluster.nodes[*leader].is_writing(),
            };
            if let Some(leader) = stalls.cluster.leader().filter(writes) {
                stalls.cluster.with_member(leader, |member, _| member.propose_own(&put("k", "v")));
                stalls.cluster.fire(leader, Timer::Upkeep);
                stalls.settle();
            }
            stalls.pass_tick(drill);
            (0..stalls.disks.len()).try_for_each(|node| stalls.check_stall(node))?;
            stalls.check_leader(drill)?;
            check_outputs(&mut stalls.cluster)?;
        }
        if !stalls.are_disks_alike {
            stalls.draw_faults(drill);
        }
    }
    Ok(())
}

impl Stalls {
    fn start(drill: &mut Drill) -> Stalls {
        let size = drill.pick(&[2, 3, 3, 4]);
        let tick = drill.magnitude(SECOND / 100..=1_000 * SECOND);
        // With this timeout all jitters are whole ticks.
        let election_timeout = tick * (size as u64 + 1);
        let max_unwritten_bytes = drill.pick(&[200, 1_000, 1 << 20]);
        drill.note(|| {
            format!(
                "{size} members have ticks of {:?}, and {} make an election timeout",
                Duration::from_nanos(tick),
                size + 1
            )
        });
        let mut cluster = Cluster::stopped(size, &|config| {
            config.election_timeout_ns = election_timeout;
            config.read_retry_ns = tick;
            config.max_unwritten_bytes = max_unwritten_bytes;
        });
        cluster.intervals = Intervals {
            heartbeat: tick,
            housekeeping: tick,
            upkeep: tick,
            compaction: tick,
            watches: tick,
        };
        cluster.start_all();
        if size > MAX_VOTERS {
            let demotion = MembershipChange::single(Change::AddLearner(id_of(MAX_VOTERS)));
            cluster.call(0, Request::ChangeMembers(demotion)).expect("all members are healthy");
        }
        for node in &mut cluster.nodes {
            node.is_disk_held = true;
            node.held_timers.push(Timer::Heartbeat);
        }
        let disks = vec![TimedDisk::default(); size];
        Stalls {
            cluster,
            disks,
            election_timeout,
            are_disks_alike: drill.one_in(4),
            now: 0,
            excused_at: 0,
        }
    }

    fn draw_faults(&mut self, drill: &mut Drill) {
        let hangs_on =
            self.cluster.leader().is_some_and(|it| self.cluster.member(it).is_disk_stalled())
                && drill.one_in(2);
        let slow =
            if hangs_on { 1_000 } else { drill.pick(&[0, 5, 9, 14, 25, 1_000, 1_000, 1_000]) };
        let others = drill.pick(&[Some(0), Some(0), Some(1_000), None, None]);
        let ticks = Vec::from_iter((0..self.disks.len()).map(|node| match self.cluster.leader() {
            leader if leader == Some(node) => slow,
            _ if self.are_disks_alike && node < MAX_VOTERS => slow - slow / 9,
            _ => others.unwrap_or_else(|| drill.pick(&[0, 1, 2, 3, 6, 12, 1_000])),
        }));
        for (disk, ticks) in self.disks.iter_mut().zip(&ticks) {
            disk.latency = ticks * self.cluster.intervals.upkeep;
        }
        let deaf = drill.below(MAX_VOTERS as u64) as usize;
        self.cluster.note(drill, || {
            format!("the disks take {ticks:?} ticks, and handovers to n{deaf} are lost")
        });
        self.excused_at = self.now;
        self.cluster.network =
            Box::new(move |message| match message {
                PeerMessage::Raft {
                    message: Message { body: Body::TimeoutNow, to, .. }, ..
                } if *to == id_of(deaf) => Delivery::Drop,
                _ => Delivery::Deliver,
            });
    }

    fn pass_tick(&mut self, drill: &mut Drill) {
        if !self.are_disks_alike && drill.one_in(100) {
            self.cluster.note(drill, || {
                "all members pause, which says nothing about their disks".to_owned()
            });
            self.cluster.now += drill.magnitude(self.election_timeout..=1 << 55);
            self.excused_at = self.now + self.election_timeout;
            self.cluster.advance(0);
            self.now += self.election_timeout;
        } else {
            self.cluster.advance(self.cluster.intervals.upkeep);
            self.now += self.cluster.intervals.upkeep;
        }
        drill.set_time(self.cluster.now);
        self.settle();
    }

    /// Delivers all messages, and completes the batches that are due. Only the log's take time.
    fn settle(&mut self) {
        let now = self.now;
        loop {
            self.cluster.settle();
            let writes_store =
                |node: &Node| node.batches.iter().any(|it| it.queue == DiskQueue::Store);
            if let Some(node) = self.cluster.nodes.iter().position(writes_store) {
                self.cluster.complete_queue(node, DiskQueue::Store);
                continue;
            }
            let mut waits = self.disks.iter_mut().zip(&self.cluster.nodes);
            let Some(node) = waits.position(|(disk, node)| {
                node.is_writing() && *disk.submitted_at.get_or_insert(now) + disk.latency <= now
            }) else {
                return;
            };
            let disk = &mut self.disks[node];
            let took = now - disk.submitted_at.take().expect("it has a batch");
            disk.slow.extend((took > 0).then_some((took, now)));
            self.cluster.complete_batch(node);
        }
    }

    fn check_stall(&self, node: usize) -> Checked {
        let member = self.cluster.member(node);
        let disk = &self.disks[node];
        let waited = disk.submitted_at.map_or(0, |since| self.now - since);
        let is_stalled = member.is_disk_stalled();
        let timeout = self.election_timeout;
        let usual = disk.slow.iter().max().filter(|(_, at)| self.now - at < MIN_MEMORY);
        let earliest =
            usual.map_or(0, |it| it.0).clamp(MIN_TIMEOUTS * timeout, MAX_TIMEOUTS / 2 * timeout);
        let slowest = disk.slow.iter().filter(|(_, at)| self.now - at < MAX_MEMORY).max();
        let latest = 2 * slowest
            .map_or(0, |it| 2 * it.0)
            .clamp(MIN_TIMEOUTS * timeout, MAX_TIMEOUTS * timeout);
        let ticks = waited / self.cluster.intervals.upkeep;
        require(!is_stalled || waited >= earliest, "early-stall", || {
            format!("n{node} reports a stalled disk after only {ticks} ticks")
        })?;
        require(is_stalled || waited <= latest, "late-stall", || {
            format!("n{node} reports no stalled disk after {ticks} ticks")
        })?;
        let max_bytes = self.cluster.nodes[node].config.max_unwritten_bytes;
        let is_congested = is_stalled && member.unwritten_bytes() >= max_bytes;
        let takes = [Vec::new(), vec![Bytes::new()]].map(|payloads| {
            let body = Body::Commit { commit: LogIndex::ZERO };
            let message =
                Message { from: id_of(0), to: id_of(node), term: member.view().term, body };
            member.has_room_for(&PeerMessage::Raft { message, payloads })
        });
        same("takes-messages-and-entries", takes, [true, !is_congested])
    }

    /// Lets the leader send heartbeats, and judges whether and to whom it hands over.
    fn check_leader(&mut self, drill: &mut Drill) -> Checked {
        let Some(node) = self.cluster.leader() else {
            self.excused_at = self.now;
            return Ok(());
        };
        let was_transferring = self.cluster.member(node).view().transfer.is_some();
        self.cluster.fire(node, Timer::Heartbeat);
        let member = self.cluster.member(node);
        let written = |node| self.cluster.member(node).view().durable_index;
        let voters = Vec::from_iter((0..self.disks.len().min(MAX_VOTERS)).filter(|it| *it != node));
        if let Some(to) = member.view().transfer.filter(|_| !was_transferring).map(node_of) {
            drill.mark("maintenance-drill:handover");
            let helps =
                !self.are_disks_alike && voters.contains(&to) && written(to) > written(node);
            require(member.is_disk_stalled() && helps, "needless-handover", || {
                format!("n{node} has no cause to hand over to n{to}")
            })?;
        }
        let is_fit = |it: &usize| self.disks[*it].latency == 0 && written(*it) > written(node);
        if !member.is_disk_stalled() || voters.iter().copied().filter(is_fit).count() < 2 {
            self.excused_at = self.now;
        }
        let is_late = self.now - self.excused_at > HANDOVER_TIMEOUTS * self.election_timeout;
        require(!is_late, "late-handover", || {
            format!("n{node} keeps leading, though only its disk hangs")
        })?;
        let is_current = |it: usize| written(it) >= member.view().commit;
        let successor = member.successor().map(node_of).filter(|it| voters.contains(it));
        let is_ready = successor.is_some_and(|it| {
            is_current(it)
                || member.view().log.term(member.view().commit) != Some(member.view().term)
        });
        require(is_ready, "successor", || {
            format!("n{node} names no successor that has the committed entries")
        })?;
        self.settle();
        Ok(())
    }
}
