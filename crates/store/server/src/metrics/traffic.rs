//! Counts the bytes on connections.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

/// The sum of the bytes on a group of connections.
#[derive(Clone, Debug, Default)]
pub(crate) struct Traffic(Arc<(AtomicU64, AtomicU64)>);

impl Traffic {
    pub(super) fn received(&self) -> u64 {
        self.0.0.load(Relaxed)
    }

    pub(super) fn sent(&self) -> u64 {
        self.0.1.load(Relaxed)
    }

    pub(crate) fn add_received(&self, bytes: usize) {
        self.0.0.fetch_add(bytes as u64, Relaxed);
    }

    pub(crate) fn add_sent(&self, bytes: usize) {
        self.0.1.fetch_add(bytes as u64, Relaxed);
    }
}
