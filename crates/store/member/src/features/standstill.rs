//! Measures for how long a member has left its work undone, without asking why.
//!
//! A member owes three things: to apply what is committed, to take writes, and as a leader to send
//! a snapshot to a follower that needs one. Hung reads, hung writes, damage, and any mixture of them
//! show as a standstill of one of these. Each has its own clock, so that the progress of one does
//! not hide the standstill of another.
//!
//! Waiting for the own log does not count: followers report on theirs, so
//! [`disk_stall`](super::disk_stall) can compare them.

use std::collections::BTreeMap;

use quorate_mvcc::{ChunkId, SegmentId};
use quorate_raft::{LogIndex, NodeId};

use crate::api::disk_reads::Reader;
use crate::core::Core;
use crate::features::snapshots::Snapshots;

/// A follower that asks once more may just have missed an answer.
const MIN_REPEATS: u32 = 2;

/// Times are those of [`DiskStall`](super::disk_stall::DiskStall).
#[derive(Debug, Default)]
pub(super) struct Standstill {
    applied: LogIndex,
    /// Since when committed entries wait, without any progress on the first.
    entries_since: Option<u64>,
    /// When the read was asked for that the first of them waits for.
    read_since: Option<u64>,
    /// Since when a backlog that does not shrink has left no room for writes.
    backlog_since: Option<u64>,
    transfers: BTreeMap<NodeId, Transfer>,
    /// A leader's commit index, and since when later entries wait to be committed.
    uncommitted: Option<(LogIndex, u64)>,
    /// The last upkeeps, oldest first. They span two intervals.
    upkeeps: [u64; 3],
}

/// A follower's way through the segments. It outlasts a snapshot, since a leader that cannot send
/// one begins again and again.
#[derive(Debug, Default)]
struct Transfer {
    /// The farthest offset that it has asked for in each segment.
    reached: BTreeMap<SegmentId, u64>,
    advanced_at: u64,
    /// The last time at which it was known to wait for this member.
    waited_at: u64,
    /// Its requests since it last advanced.
    repeats: u32,
    is_unanswered: bool,
}

impl Standstill {
    /// For how long the member has been unable to apply entries, or to take writes.
    pub(super) fn of_writes(&self, now: u64) -> u64 {
        let clocks = [self.entries_since, self.read_since, self.backlog_since];
        clocks.into_iter().flatten().min().map_or(0, |at| now - at)
    }

    /// For how long a follower has waited for the same part of a snapshot. One that is slow or down
    /// asks for nothing, and so does not wait.
    pub(super) fn of_transfers(&self) -> u64 {
        let waits = |it: &&Transfer| it.is_unanswered || it.repeats >= MIN_REPEATS;
        let waiting = self.transfers.values().filter(waits);
        waiting.map(|it| it.waited_at - it.advanced_at).max().unwrap_or(0)
    }

    /// For how long the member has led without committing any of its waiting entries.
    pub(super) fn of_commits(&self, now: u64) -> u64 {
        self.uncommitted.map_or(0, |(_, since)| now - since)
    }

    pub(super) fn note_upkeep(&mut self, now: u64) {
        self.upkeeps = [self.upkeeps[1], self.upkeeps[2], now];
    }

    pub(super) fn note_store_written(&mut self) {
        self.backlog_since = None;
    }

    pub(super) fn note_fetch(&mut self, from: NodeId, chunk: &ChunkId, now: u64) {
        let transfer = self.transfers.entry(from).or_default();
        transfer.waited_at = now;
        if transfer.reached.get(&chunk.segment).is_some_and(|reached| chunk.offset <= *reached) {
            transfer.repeats = transfer.repeats.saturating_add(1);
        } else {
            transfer.reached.insert(chunk.segment, chunk.offset);
            transfer.advanced_at = now;
            transfer.repeats = 0;
        }
    }

    /// Follows the member after a step. `is_loading` says that a snapshot's store has got further.
    pub(super) fn update(
        &mut self,
        core: &Core,
        snapshots: &Snapshots,
        is_loading: bool,
        now: u64,
    ) {
        self.follow_entries(core, is_loading, now);
        self.backlog_since = core.is_store_backlogged().then(|| self.backlog_since.unwrap_or(now));
        self.follow_transfers(core, snapshots, now);
        self.follow_commits(core, now);
    }

    fn follow_commits(&mut self, core: &Core, now: u64) {
        let view = core.consensus.raft.view();
        let same = self.uncommitted.filter(|(commit, _)| *commit == view.commit);
        let waits = core.consensus.leads() && view.commit < view.log.last_index();
        self.uncommitted = waits.then(|| same.unwrap_or((view.commit, now)));
    }

    fn follow_entries(&mut self, core: &Core, is_loading: bool, now: u64) {
        let view = core.consensus.raft.view();
        let applied = core.state.applied;
        // Applying pauses only when it has used up a step, as each part of a long write does.
        let has_advanced = std::mem::replace(&mut self.applied, applied) != applied
            || core.consensus.apply_queue.is_paused
            || is_loading;
        let since = self.entries_since.filter(|_| !has_advanced).unwrap_or(now);
        let lacks_snapshot = applied < view.snapshot.index;
        let lacks_entries = applied < view.commit.min(view.durable_index);
        self.entries_since = (lacks_snapshot || lacks_entries).then_some(since);
        // An entry gets by without its read once its client has given up. That serves nobody, and
        // the next entry takes over the wait, until the disk has answered.
        self.read_since = core
            .disk_reads
            .awaited_since(Reader::Apply)
            .filter(|_| lacks_entries && !lacks_snapshot);
    }

    fn follow_transfers(&mut self, core: &Core, snapshots: &Snapshots, now: u64) {
        // A follower that waits asks four times in a snapshot's timeout. A pause of this member
        // counts as up to an election timeout.
        let max_silence =
            (core.config.snapshot_retry_ns / 2).saturating_add(core.config.election_timeout_ns);
        self.transfers.retain(|peer, transfer| {
            transfer.is_unanswered = snapshots.owes_chunk(*peer);
            if transfer.is_unanswered {
                transfer.waited_at = now;
            }
            let view = core.consensus.raft.view();
            let is_behind =
                view.progress.iter().any(|it| it.id == *peer && it.matched < view.log.base());
            // It asks only at its upkeeps, which may be further apart than that.
            let is_silent =
                now - transfer.waited_at > max_silence && transfer.waited_at < self.upkeeps[0];
            is_behind && !is_silent
        });
    }
}
