//! The sizes of each member's buffers, queues and steps of background work.
//!
//! The usual ones follow from the size of the log's files. They are so small that a short run closes
//! segments, merges them, and reads them from the disk. A [`Tuning`] gives a member its own.

use quorate_engine::{Nanos, NodeId};
use quorate_member::Config;
use quorate_mvcc::{StoreOptions, WatchOptions};
use serde::{Deserialize, Serialize};

use super::{ClusterPlan, MAX_DELAY, Schedule};

/// One member's own settings. A size that is left out is the usual one; [`Config`] describes each.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct Tuning {
    /// The store's write buffer.
    pub flush_bytes: Option<u32>,
    /// The store's cache.
    pub cache_bytes: Option<u32>,
    /// The changes in one step of the store's background work.
    pub changes_a_step: Option<u32>,
    /// The size of a response to a watch.
    pub watch_response_bytes: Option<u32>,
    /// The watches that begin to catch up at once.
    pub watches_let_in_at_once: Option<u32>,
    /// What a lagging watch reads in one step.
    pub watch_read_bytes: Option<u32>,
    /// The events that a watch gathers in one step.
    pub watch_gathered_events: Option<u32>,
    /// The size of a chunk of a snapshot.
    pub chunk_bytes: Option<u32>,
    /// The size of the log that brings a snapshot.
    pub snapshot_bytes: Option<u64>,
    /// The requests that may wait.
    pub max_waiting_requests: Option<u32>,
    /// The bytes that may wait for the disk.
    pub max_unwritten_bytes: Option<u32>,
    /// The extra delay of compaction, hash and watch steps during faults, so that the next request
    /// or fault finds that work half done.
    #[serde(rename = "background_delay_ns")]
    pub background_delay: Option<Nanos>,
}

/// The size of the store's files, for a given size of the log's files.
pub fn store_segment_bytes(wal_segment_bytes: u64) -> u64 {
    wal_segment_bytes / 4
}

impl Schedule {
    /// Sets the sizes of a member.
    pub(crate) fn set_sizes(&self, node: NodeId, config: &mut Config) {
        self.cluster.set_usual_sizes(config);
        if let Some(tuning) = self.tunings.get(node.index()) {
            tuning.set_sizes(config);
        }
    }

    /// See [`Tuning::background_delay`].
    pub(crate) fn background_delay(&self, node: NodeId) -> Nanos {
        let tuning = self.tunings.get(node.index());
        tuning.and_then(|tuning| tuning.background_delay).unwrap_or(Nanos::ZERO)
    }
}

impl ClusterPlan {
    /// The items in one step of background work. They are so few that even a small store needs
    /// several steps, and other events come in between.
    pub(crate) fn items_per_step(&self) -> usize {
        (self.wal_segment_bytes / 4096).max(1) as usize
    }

    pub(super) fn set_usual_sizes(&self, config: &mut Config) {
        let log_bytes = self.wal_segment_bytes;
        let segment_bytes = store_segment_bytes(log_bytes) as u32;
        config.store = StoreOptions {
            segment_bytes,
            flush_bytes: segment_bytes / 16,
            cache_bytes: segment_bytes as usize / 8,
            // A merge step handles a quarter as many, and the merge has to finish within a run.
            changes_a_step: 16 * self.items_per_step(),
        };
        config.watches = WatchOptions {
            read_bytes: log_bytes / 16,
            gathered_events: self.items_per_step(),
            response_bytes: (log_bytes / 64) as usize,
            let_in_at_once: 1,
        };
        config.chunk_bytes = (log_bytes / 16).max(64) as u32;
        config.snapshot_bytes = log_bytes * 4;
    }
}

impl Tuning {
    fn set_sizes(&self, config: &mut Config) {
        let count = |own: Option<u32>, usual: usize| own.map_or(usual, |own| own as usize);
        let Config { store, watches, .. } = config;
        store.flush_bytes = self.flush_bytes.unwrap_or(store.flush_bytes);
        store.cache_bytes = count(self.cache_bytes, store.cache_bytes);
        store.changes_a_step = count(self.changes_a_step, store.changes_a_step);
        watches.response_bytes = count(self.watch_response_bytes, watches.response_bytes);
        watches.let_in_at_once = count(self.watches_let_in_at_once, watches.let_in_at_once);
        watches.read_bytes = self.watch_read_bytes.map_or(watches.read_bytes, u64::from);
        watches.gathered_events = count(self.watch_gathered_events, watches.gathered_events);
        config.chunk_bytes = self.chunk_bytes.unwrap_or(config.chunk_bytes);
        config.snapshot_bytes = self.snapshot_bytes.unwrap_or(config.snapshot_bytes);
        config.max_waiting_requests = count(self.max_waiting_requests, config.max_waiting_requests);
        config.max_unwritten_bytes =
            self.max_unwritten_bytes.map_or(config.max_unwritten_bytes, u64::from);
    }

    pub(super) fn check(&self) -> Result<(), String> {
        // With smaller steps and chunks, the work would not end within a run.
        for (name, size, least) in [
            ("flush_bytes", self.flush_bytes, 1),
            ("changes_a_step", self.changes_a_step, 16),
            ("watch_response_bytes", self.watch_response_bytes, 1),
            ("watches_let_in_at_once", self.watches_let_in_at_once, 1),
            ("watch_read_bytes", self.watch_read_bytes, 256),
            ("watch_gathered_events", self.watch_gathered_events, 1),
            ("chunk_bytes", self.chunk_bytes, 256),
            ("max_waiting_requests", self.max_waiting_requests, 1),
            ("max_unwritten_bytes", self.max_unwritten_bytes, 1),
        ] {
            if let Some(size) = size.filter(|size| *size < least) {
                return Err(format!("tuning.{name} of {size} is too small: give at least {least}"));
            }
        }
        if self.snapshot_bytes == Some(0) {
            return Err("tuning.snapshot_bytes of 0 is too small: give at least 1".into());
        }
        match self.background_delay.filter(|delay| *delay > MAX_DELAY) {
            Some(delay) => Err(format!(
                "tuning.background_delay_ns of {delay} is too long: give at most {MAX_DELAY}"
            )),
            None => Ok(()),
        }
    }
}
