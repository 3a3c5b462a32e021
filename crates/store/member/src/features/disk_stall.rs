//! Notices that the disk has stopped answering, and has a leader without progress hand over.
//!
//! Such a leader still sends heartbeats, and its followers commit without it, so Raft would keep
//! it. But it applies nothing, and so expires no lease.
//!
//! Slow disks must not cause elections without end. So a leader hands over only to a member that
//! has written the same entry several times as fast, and a disk that was slow lately gets more time.
//!
//! That is about the log. All else is judged by its symptom, a [standstill](super::standstill).
//! Followers do not report on theirs, so a leader waits for the longest time that a batch of the log
//! may take, and then offers its place to each in turn. One that stands still too declines.
//!
//! Followers that wait for the leader's snapshot cannot take over, and yet keep it in office. If it
//! commits nothing without them, it steps down: they may reach a better leader that it does not.

use std::collections::VecDeque;

use quorate_mvcc::ChunkId;
use quorate_raft::{LogIndex, NodeId, ProtocolView, RaftEvent};

use crate::action_queue::{Action, Actions};
use crate::api::inputs_and_outputs::DiskQueue;
use crate::core::Core;
use crate::features::snapshots::Snapshots;
use crate::features::standstill::Standstill;

/// The election timeouts after which a batch counts as stalled, at least and at most.
const MIN_TIMEOUTS: u64 = 2;
const MAX_TIMEOUTS: u64 = 8;
/// The election timeouts after which a leader gives a handover up, at most.
const HANDOVER_TIMEOUTS: u64 = 2;
/// The election timeouts for which a damaged member does not stand after it has stepped down.
const ABSTENTION_TIMEOUTS: u64 = 6;
/// For this long, batches may take twice as long as the slowest one that has completed.
const MEMORY_NS: u64 = 600_000_000_000;
/// How many times as long as a follower the leader may take for an entry. With equal disks it takes
/// up to twice as long, since the entry may have to wait for the batch before.
const MAX_LATENCY_RATIO: u64 = 4;

/// Times are nanoseconds in which the member was running.
#[derive(Debug, Default)]
pub(crate) struct DiskStall {
    now: u64,
    last_reading: u64,
    /// Since when the log waits for the disk.
    submitted_at: Option<u64>,
    /// The duration of the slowest recent batch, and when it completed.
    slowest: (u64, u64),
    is_stalled: bool,
    /// Since when the store's queue has had its batch.
    store_since: Option<u64>,
    standstill: Standstill,
    /// Since when the member leads, or since all successors last declined.
    leads_since: Option<u64>,
    /// When it last gave way for a follower's snapshot.
    gave_way_at: Option<u64>,
    /// The commit index at which it last stepped down, and how often it has done so there.
    stepped_down: (LogIndex, u32),
    stepped_down_at: Option<u64>,
    /// As a leader: its appends that are not durable here, in order.
    appends: VecDeque<Append>,
    /// The handovers that were begun during this stall.
    attempts: usize,
}

#[derive(Debug)]
struct Append {
    last: LogIndex,
    at: u64,
    /// How long the fastest other voter took to write it.
    follower_latency: Option<u64>,
}

impl DiskStall {
    pub(crate) fn is_stalled(&self) -> bool {
        self.is_stalled
    }

    /// Whether the member would be no better a leader than one that hands over. Half of the usual
    /// time is enough, since it may have begun to wait later.
    pub(crate) fn declines_leadership(&self, core: &Core) -> bool {
        self.standstill.of_writes(self.now) >= max_wait(core) / 2
    }

    /// Advances the time before a step. A pause or a jump of the clock says nothing about the disk.
    pub(crate) fn advance_clock(&mut self, core: &Core) {
        let gap = core.now.0 - std::mem::replace(&mut self.last_reading, core.now.0);
        self.now += gap.min(core.config.election_timeout_ns);
        core.disk_reads.set_time(self.now);
    }

    pub(crate) fn batch_completed(&mut self, queue: DiskQueue, core: &Core) {
        if queue == DiskQueue::Store {
            self.store_since = None;
            self.standstill.note_store_written();
            return;
        }
        let took = self.submitted_at.take().map_or(0, |since| self.now - since);
        if took >= self.slowest_recently() {
            self.slowest = (took, self.now);
        }
        if !self.stands_still(core) {
            self.attempts = 0;
        }
    }

    /// Notes a peer's request for a part of a snapshot.
    pub(crate) fn note_fetch(&mut self, from: NodeId, chunk: &ChunkId) {
        self.standstill.note_fetch(from, chunk, self.now);
    }

    pub(crate) fn note_upkeep(&mut self) {
        self.standstill.note_upkeep(self.now);
    }

    fn slowest_recently(&self) -> u64 {
        let (took, at) = self.slowest;
        if self.now - at < MEMORY_NS { took } else { 0 }
    }

    fn is_overdue(&self, since: Option<u64>, core: &Core) -> bool {
        since.is_some_and(|since| self.now - since >= max_wait(core))
    }

    fn stands_still(&self, core: &Core) -> bool {
        self.standstill.of_writes(self.now).max(self.standstill.of_transfers()) >= max_wait(core)
    }

    /// Follows the disk and the followers after a step.
    pub(crate) fn update(&mut self, core: &Core, snapshots: &Snapshots, is_loading: bool) {
        let timeout = core.config.election_timeout_ns;
        let limit = (2 * self.slowest_recently())
            .clamp(timeout.saturating_mul(MIN_TIMEOUTS), timeout.saturating_mul(MAX_TIMEOUTS));
        self.is_stalled = core.consensus.journal.is_writing_log()
            && self.now - *self.submitted_at.get_or_insert(self.now) >= limit;
        if !core.consensus.leads() && self.standstill.of_transfers() >= max_wait(core) {
            self.gave_way_at = Some(self.now);
        }
        self.standstill.update(core, snapshots, is_loading, self.now);
        let is_writing_store = core.consensus.journal.is_writing_store();
        self.store_since = is_writing_store.then(|| self.store_since.unwrap_or(self.now));
        // A stalled member fails its health checks. One that only waits for a peer's repair must not
        // be restarted for that.
        self.is_stalled |= self.stands_still(core)
            && (self.is_overdue(self.store_since, core)
                || self.is_overdue(core.disk_reads.oldest_since(), core));
        self.leads_since = core.consensus.leads().then(|| self.leads_since.unwrap_or(self.now));
        if !core.consensus.leads() {
            return self.appends.clear();
        }
        let view = core.consensus.raft.view();
        let last = view.log.last_index();
        if self.appends.back().is_none_or(|append| append.last < last) {
            self.appends.push_back(Append { last, at: self.now, follower_latency: None });
        }
        self.appends.drain(..self.appends.partition_point(|it| it.last <= view.durable_index));
        let voters = view.progress.iter().filter(|peer| view.configuration.is_voter(peer.id));
        let matched = voters.map(|peer| peer.matched).max().unwrap_or(LogIndex::ZERO);
        let first = self.appends.partition_point(|append| append.follower_latency.is_some());
        for append in self.appends.range_mut(first..).take_while(|it| it.last <= matched) {
            append.follower_latency = Some(self.now - append.at);
        }
    }

    /// Whether the member has led without progress for too long.
    fn is_blocked(&self, core: &Core) -> bool {
        // A transfer may fail for the follower's own fault, and then would under every leader.
        let may_be_own_fault = self.is_stalled
            || self.standstill.of_writes(self.now) >= max_wait(core)
            || self.gave_way_at.is_none_or(|at| self.now - at >= MEMORY_NS);
        self.stands_still(core) && self.is_overdue(self.leads_since, core) && may_be_own_fault
    }

    /// Returns whether it does. It may be elected again, and then waits twice as long, so that even
    /// the slowest transfer comes to an end.
    fn step_down_if_stuck(&mut self, core: &Core, actions: &mut Actions) -> bool {
        let commit = core.consensus.raft.view().commit;
        let times = if self.stepped_down.0 == commit { self.stepped_down.1 } else { 0 };
        let timeouts = 2_u64.saturating_pow(times).saturating_mul(MAX_TIMEOUTS + HANDOVER_TIMEOUTS);
        let patience = core.config.election_timeout_ns.saturating_mul(timeouts);
        let is_stuck = self.standstill.of_commits(self.now) >= patience
            && self.standstill.of_transfers() >= patience;
        if is_stuck {
            self.stepped_down = (commit, times + 1);
            self.stepped_down_at = Some(self.now);
            actions.push(Action::Step(RaftEvent::StepDown));
        }
        is_stuck
    }

    /// Whether the member has stepped down so recently that the others have not had their chance. They
    /// may first have to piece a log together, which they do only without a leader.
    pub(crate) fn has_just_stepped_down(&self, core: &Core) -> bool {
        let pause = core.config.election_timeout_ns.saturating_mul(ABSTENTION_TIMEOUTS);
        self.stepped_down_at.is_some_and(|at| self.now - at < pause)
    }

    /// Begins a handover, if this member leads and another may do better.
    pub(crate) fn hand_over_if_stalled(&mut self, core: &Core, actions: &mut Actions) {
        if self.step_down_if_stuck(core, actions) {
            return;
        }
        let view = core.consensus.raft.view();
        let is_blocked = self.is_blocked(core);
        if !(self.is_stalled || is_blocked) || view.transfer.is_some() {
            return;
        }
        let mut successors = successors(&view);
        successors.retain(|(_, matched)| is_blocked || *matched > view.durable_index);
        if successors.is_empty() {
            return;
        }
        let is_outpaced = self.appends.iter().any(|append| {
            let waited = self.now - append.at;
            append.follower_latency.is_some_and(|took| waited > took * MAX_LATENCY_RATIO)
        });
        if is_outpaced || is_blocked {
            // A successor may have failed since its last answer, so each attempt takes the next.
            let (to, _) = successors[self.attempts % successors.len()];
            self.attempts += 1;
            if is_blocked && self.attempts.is_multiple_of(successors.len()) {
                // A leader takes no entries while it hands over, and a repair may need one.
                self.leads_since = Some(self.now);
            }
            actions.push(Action::Step(RaftEvent::Transfer { to }));
        } else {
            // The followers may have been slow too, and have recovered since: a new entry shows it.
            actions.push(Action::AddEntry);
        }
    }
}

fn max_wait(core: &Core) -> u64 {
    core.config.election_timeout_ns.saturating_mul(MAX_TIMEOUTS)
}

/// The other voters and their match indexes, ordered by how soon each could take over. One whose
/// disk hangs still answers heartbeats, but lacks committed entries.
pub(crate) fn successors(view: &ProtocolView<'_>) -> Vec<(NodeId, LogIndex)> {
    let mut voters =
        Vec::from_iter(view.progress.iter().filter(|peer| view.configuration.is_voter(peer.id)));
    voters.sort_by_key(|peer| (peer.matched >= view.commit, peer.confirmed_round, peer.matched));
    voters.iter().rev().map(|peer| (peer.id, peer.matched)).collect()
}
