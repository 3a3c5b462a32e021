//! The state that all features share: configuration, time, consensus and the applied state.

use quorate_mvcc::Budget;
use quorate_raft::LogIndex;

use crate::api::error::Error;
use crate::api::request::{Response, ResponseBody};
use crate::config::Config;
use crate::consensus::Consensus;
use crate::consensus::log_journal::Entry;
use crate::disk_reads::DiskReads;
use crate::state::AppliedState;
use crate::time::Time;

/// A long write may fill this part of the backlog. By default that is some 300,000 deletions, which
/// take several times as much in memory.
const LONG_WRITE_DIVISOR: u64 = 16;

#[derive(Debug)]
pub(crate) struct Core {
    pub(crate) config: Config,
    /// Time since the start.
    pub(crate) now: Time,
    /// Whether changes of the members are refused if they may leave no quorum.
    pub(crate) is_reconfiguration_strict: bool,
    /// How much each kind of long work may do in one step. Never zero.
    pub(crate) step_limit: u64,
    /// The time from the beginning of one round of scrubbing to the next; `None` for no scrubbing.
    pub(crate) scrub_interval_ns: Option<u64>,
    pub(crate) consensus: Consensus,
    pub(crate) state: AppliedState,
    pub(crate) disk_reads: DiskReads,
}

impl Core {
    /// The entries of the log that are not applied yet, committed or not.
    pub(crate) fn unapplied_entries(&self) -> impl Iterator<Item = (LogIndex, &Entry)> {
        let log = self.consensus.raft.log();
        // A snapshot that is not installed yet may have replaced billions of entries.
        let after = self.state.applied.max(log.base());
        let indexes = (after.0 + 1..=log.last_index().0).map(LogIndex);
        indexes.filter_map(|index| Some((index, self.consensus.journal.get(index)?)))
    }

    /// The budget for a step of one kind of long work, which begins now. Each kind takes its own,
    /// so that none starves another.
    pub(crate) fn budget(&self) -> Budget {
        self.state.store.budget(self.step_limit)
    }

    /// Adds this member's id and durable term to a response body. Each body has a revision, and so
    /// has to pass the gate.
    pub(crate) fn response(&self, body: ResponseBody) -> Result<Response, Error> {
        self.state.caught_up()?;
        let term = self.consensus.raft.view().durable.term;
        Ok(Response { member: self.config.id, term, body })
    }

    /// Whether the store exceeds its quota.
    pub(crate) fn is_full(&self) -> bool {
        self.config.quota_bytes.is_some_and(|quota| self.state.taken_bytes() > quota)
    }

    /// Whether a long write has to wait for the store's queue. That may be busy removing files,
    /// which the puts behind the long write should not have to wait for.
    pub(crate) fn is_ahead_of_disk(&self) -> bool {
        let has_room =
            self.unwritten_bytes() < self.config.max_unwritten_bytes / LONG_WRITE_DIVISOR;
        self.state.store.is_ahead_of_disk() && !has_room
    }

    /// Whether the member refuses writes until the store's queue has done something.
    pub(crate) fn is_store_backlogged(&self) -> bool {
        self.consensus.journal.is_writing_store()
            && self.unwritten_bytes() >= self.config.max_unwritten_bytes
    }

    /// The bytes that wait for the disk, not counting the store's write buffer.
    pub(crate) fn unwritten_bytes(&self) -> u64 {
        let gathers = u64::from(self.config.store.flush_bytes);
        let store_bytes = self.state.store.unwritten_bytes().saturating_sub(gathers);
        self.consensus.journal.unwritten_bytes() + store_bytes
    }
}
