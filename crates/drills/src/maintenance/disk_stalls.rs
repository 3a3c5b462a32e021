//! A member reports a stalled disk, and a leader hands over, at the times that the manual gives in
//! "A member's disk hangs". The drill times each batch and each entry itself.

use bytes::Bytes;
use quorate_drill::Checked;
use quorate_member::{PeerMessage, Request, Timer};
use quorate_raft::{
    Body, Change, LogIndex, MembershipChange, Message, NodeId, Progress, Role, Term,
};

use crate::member_checks::check_outputs;
use crate::member_harness::{Cluster, Delivery, Intervals, SECOND, id_of, put};
use quorate_drill::Drill;
use quorate_drill::verdict::{require, same};

const STEPS: u32 = 6;
/// The manual's figures: the limits of a batch in election timeouts, how long a slow batch extends
/// them, and how many times as fast a successor has to be.
const MIN_TIMEOUTS: u64 = 2;
const MAX_TIMEOUTS: u64 = 8;
const MEMORY: u64 = 600 * SECOND;
const SPEED_RATIO: u64 = 4;

struct Stalls {
    cluster: Cluster,
    disks: Vec<TimedDisk>,
    election_timeout: u64,
    /// The time in which the members were running.
    now: u64,
}

#[derive(Clone, Default)]
struct TimedDisk {
    latency: u64,
    submitted_at: Option<u64>,
    recent: Vec<TimedBatch>,
    /// The entries that its member has appended as the leader of `term`, and has not written.
    unwritten: Vec<TimedEntry>,
    term: Term,
    /// The last transferee during this batch, and whether all voters were equally fit then.
    transferee: Option<(NodeId, bool)>,
}

#[derive(Clone)]
struct TimedBatch {
    completed_at: u64,
    took: u64,
    was_slowest: bool,
}

#[derive(Clone)]
struct TimedEntry {
    index: LogIndex,
    appended_at: u64,
    /// The time of the fastest other voter.
    follower_took: Option<u64>,
}

pub(super) fn run(drill: &mut Drill) -> Checked {
    let mut stalls = Stalls::start(drill);
    while drill.next_step(STEPS) {
        stalls.draw_faults(drill);
        let ticks_per_write: u64 = drill.pick(&[1, 4, 20]);
        for tick in 0..drill.within(4..=40) {
            if let Some(leader) =
                stalls.cluster.leader().filter(|_| tick.is_multiple_of(ticks_per_write))
            {
                stalls.cluster.with_member(leader, |member, _| member.propose_own(&put("k", "v")));
                stalls.cluster.fire(leader, Timer::Upkeep);
                stalls.settle();
            }
            stalls.pass_tick(drill);
            for node in stalls.cluster.running() {
                stalls.check_stall(node)?;
                if stalls.cluster.member(node).view().role == Role::Leader {
                    stalls.check_heartbeat(node, drill)?;
                    stalls.settle();
                }
            }
            check_outputs(&mut stalls.cluster)?;
        }
    }
    Ok(())
}

impl Stalls {
    fn start(drill: &mut Drill) -> Stalls {
        let size = drill.pick(&[2, 3, 3, 4]);
        let tick = SECOND * drill.pick(&[1, 10, 20]);
        // With this timeout all jitters are whole ticks.
        let election_timeout = tick * (size as u64 + 1);
        let max_unwritten_bytes = drill.pick(&[200, 1_000, 1 << 20]);
        drill.note(|| format!("{size} members have an election timeout of {election_timeout} ns"));
        let mut cluster = Cluster::stopped(size, &|config| {
            config.election_timeout_ns = election_timeout;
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
        if size == 4 {
            let demotion = MembershipChange::single(Change::AddLearner(id_of(3)));
            cluster.call(0, Request::ChangeMembers(demotion)).expect("all members are healthy");
        }
        for node in &mut cluster.nodes {
            node.is_disk_held = true;
            node.held_timers.push(Timer::Heartbeat);
        }
        Stalls { cluster, disks: vec![TimedDisk::default(); size], election_timeout, now: 0 }
    }

    fn draw_faults(&mut self, drill: &mut Drill) {
        for (node, disk) in self.disks.iter_mut().enumerate() {
            let ticks = match self.cluster.leader() == Some(node) {
                true => drill.pick(&[0, 5, 9, 14, 25, 1_000, 1_000]),
                false => drill.pick(&[0, 0, 0, 1, 2, 3, 6, 12, 1_000]),
            };
            disk.latency = ticks * self.cluster.intervals.upkeep;
            drill.note(|| format!("a batch of n{node} takes {ticks} ticks"));
        }
        let handover = drill.pick(&[Delivery::Deliver, Delivery::Drop]);
        drill.note(|| format!("time passes with writes; for handovers: {handover:?}"));
        self.cluster.network = Box::new(move |message| match message {
            PeerMessage::Raft { message: Message { body: Body::TimeoutNow, .. }, .. } => handover,
            _ => Delivery::Deliver,
        });
    }

    fn pass_tick(&mut self, drill: &mut Drill) {
        if drill.one_in(100) {
            drill.note(|| "all members pause, which counts as one election timeout".to_owned());
            self.cluster.now += 2 * MAX_TIMEOUTS * self.election_timeout;
            self.cluster.advance(0);
            self.now += self.election_timeout;
        } else {
            self.cluster.advance(self.cluster.intervals.upkeep);
            self.now += self.cluster.intervals.upkeep;
        }
        self.settle();
    }

    /// Delivers all messages, and completes the batches that are due.
    fn settle(&mut self) {
        let now = self.now;
        loop {
            self.cluster.settle();
            let mut waits = self.disks.iter_mut().zip(&self.cluster.nodes);
            let Some(node) = waits.position(|(disk, node)| {
                node.batch.is_some() && *disk.submitted_at.get_or_insert(now) + disk.latency <= now
            }) else {
                return (0..self.disks.len()).for_each(|node| self.time_entries(node));
            };
            let disk = &mut self.disks[node];
            let took = now - disk.submitted_at.take().expect("it has a batch");
            let was_slowest = disk.recent(now).all(|batch| batch.took <= took);
            disk.recent.extend((took > 0).then_some(TimedBatch {
                completed_at: now,
                took,
                was_slowest,
            }));
            disk.transferee = None;
            self.cluster.complete_batch(node);
        }
    }

    fn time_entries(&mut self, node: usize) {
        let matched = self.voters(node).map(|voter| voter.matched).max();
        let view = self.cluster.member(node).view();
        let TimedDisk { unwritten, term, .. } = &mut self.disks[node];
        if std::mem::replace(term, view.term) != view.term {
            unwritten.clear();
        }
        if view.role != Role::Leader {
            return;
        }
        unwritten.retain(|entry| entry.index > view.durable_index);
        let known = unwritten.last().map_or(view.durable_index, |entry| entry.index);
        for index in (known.0 + 1..=view.log.last_index().0).map(LogIndex) {
            unwritten.push(TimedEntry { index, appended_at: self.now, follower_took: None });
        }
        for entry in unwritten.iter_mut().filter(|entry| Some(entry.index) <= matched) {
            entry.follower_took.get_or_insert(self.now - entry.appended_at);
        }
    }

    fn check_stall(&self, node: usize) -> Checked {
        let member = self.cluster.member(node);
        let disk = &self.disks[node];
        let waited = disk.submitted_at.map_or(0, |since| self.now - since);
        let is_stalled = member.is_disk_stalled();
        // A member may forget a slow batch together with an earlier, slower one.
        let remembered = disk.recent(self.now).filter(|batch| batch.was_slowest || !is_stalled);
        let limit = (2 * remembered.map(|batch| batch.took).max().unwrap_or(0))
            .clamp(MIN_TIMEOUTS * self.election_timeout, MAX_TIMEOUTS * self.election_timeout);
        require(is_stalled == (waited >= limit), "is-stalled", || {
            format!("n{node} has waited {waited} of {limit} ns, and reports a stall: {is_stalled}")
        })?;
        let max_bytes = self.cluster.nodes[node].config.max_unwritten_bytes;
        let is_congested = is_stalled && member.unwritten_bytes() >= max_bytes;
        let takes = [Vec::new(), vec![Bytes::new()]].map(|payloads| {
            let body = Body::Commit { commit: LogIndex::ZERO };
            let message = Message { from: id_of(0), to: id_of(node), term: disk.term, body };
            member.has_room_for(&PeerMessage::Raft { message, payloads })
        });
        same("takes-messages-and-entries", takes, [true, !is_congested])
    }

    /// A stalled leader hands over if a voter is much faster. If voters are only ahead, it writes
    /// an entry, by which it times them again.
    fn check_heartbeat(&mut self, node: usize, drill: &mut Drill) -> Checked {
        let member = self.cluster.member(node);
        let before = member.view();
        let last = before.log.last_index();
        let was_transferring = before.transfer.is_some();
        let may_act = member.is_disk_stalled() && !was_transferring;
        let entries = &self.disks[node].unwritten;
        let is_behind = entries.iter().any(|entry| entry.follower_took.is_some());
        let is_outpaced = entries.iter().any(|entry| {
            entry.follower_took.is_some_and(|it| entry.appended_at + SPEED_RATIO * it < self.now)
        });
        let probes = may_act && is_behind && !is_outpaced && before.commit == last;
        self.check_successor(node)?;
        self.cluster.fire(node, Timer::Heartbeat);
        let after = self.cluster.member(node).view();
        let transferee = after.transfer.filter(|_| !was_transferring);
        same("hands-over", transferee.is_some(), may_act && is_outpaced)?;
        same("times-followers-again", after.log.last_index() > last, probes)?;
        let Some(to) = transferee else { return Ok(()) };
        drill.mark("maintenance-drill:handover");
        let is_ahead = self.voters(node).any(|it| it.id == to && it.matched > after.durable_index);
        same("transferee-is-ahead", is_ahead, true)?;
        let fitness = Vec::from_iter(self.voters(node).map(|it| (it.matched, it.confirmed_round)));
        let has_choice = matches!(fitness[..], [one, other] if one == other);
        match self.disks[node].transferee.replace((to, has_choice)) {
            None if has_choice => {
                same("transferee", Some(to), self.cluster.member(node).successor())
            }
            Some((failed, true)) if has_choice => {
                same("repeats-failed-transferee", to == failed, false)
            }
            _ => Ok(()),
        }
    }

    /// The successor is a voter, and no other one has answered as lately and has more of the log.
    fn check_successor(&self, node: usize) -> Checked {
        let successor = self.cluster.member(node).successor();
        let is_best = self.voters(node).find(|it| Some(it.id) == successor).is_some_and(|best| {
            self.voters(node)
                .all(|it| it.matched <= best.matched || it.confirmed_round < best.confirmed_round)
        });
        require(is_best, "successor", || {
            format!("n{node} prefers {successor:?} among {:?}", Vec::from_iter(self.voters(node)))
        })
    }

    /// What a leader knows of the other voters.
    fn voters(&self, node: usize) -> impl Iterator<Item = &Progress> {
        let view = self.cluster.member(node).view();
        view.progress.iter().filter(move |peer| view.configuration.voters.contains(&peer.id))
    }
}

impl TimedDisk {
    fn recent(&self, now: u64) -> impl Iterator<Item = &TimedBatch> {
        self.recent.iter().filter(move |batch| now < batch.completed_at + MEMORY)
    }
}
