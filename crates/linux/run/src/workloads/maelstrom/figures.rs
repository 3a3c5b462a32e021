//! The figures that Maelstrom reports of a run.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use quorate_engine::Seed;
use serde::{Deserialize, Serialize};

/// The figures of one run of Maelstrom's nodes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct RunFigures {
    /// The operations that clients began.
    pub operations: u64,
    /// Those that succeeded.
    pub ok: u64,
    /// Those that certainly had no effect. The outcome of the rest is unknown.
    pub failed: u64,
    /// The messages from clients or to them.
    pub client_messages: u64,
    /// All other messages, whether they arrived or not.
    pub server_messages: u64,
    /// For broadcast and sets, how long an element took until each read had it: the minimum, the
    /// median, the 95th and the 99th percentile, and the maximum.
    pub stable_latencies_ms: Option<[u64; 5]>,
}

/// Collects the figures of a cluster's runs. Its clones share them.
#[derive(Clone, Debug, Default)]
pub struct FiguresLog(Arc<Mutex<BTreeMap<Seed, RunFigures>>>);

impl FiguresLog {
    /// The figures of each seed's first run, which is the one before any shrinking.
    pub fn by_seed(&self) -> BTreeMap<Seed, RunFigures> {
        self.lock().clone()
    }

    pub(crate) fn add(&self, seed: Seed, figures: RunFigures) {
        self.lock().entry(seed).or_insert(figures);
    }

    fn lock(&self) -> MutexGuard<'_, BTreeMap<Seed, RunFigures>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// A plan is the same wherever its figures go.
impl PartialEq for FiguresLog {
    fn eq(&self, _: &FiguresLog) -> bool {
        true
    }
}

impl Eq for FiguresLog {}
