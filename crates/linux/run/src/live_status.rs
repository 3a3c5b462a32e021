//! What the runs that are under way tell the progress line. Nothing here affects a run.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::sync::{Mutex, MutexGuard, PoisonError};

use quorate_engine::WorldTime;
use serde::{Deserialize, Serialize};

/// By the order in which the runs began.
static RUNS: Mutex<BTreeMap<u64, LiveStatus>> = Mutex::new(BTreeMap::new());
static LATEST: Mutex<Option<LiveStatus>> = Mutex::new(None);
static NEXT_NUMBER: AtomicU64 = AtomicU64::new(0);

/// How far a run has come.
#[derive(Clone, Debug, Serialize, Deserialize)]
// So the long reply of a job is told from a status by its first field.
#[serde(deny_unknown_fields)]
pub struct LiveStatus {
    pub(crate) time: WorldTime,
    pub(crate) unoptimised_program: Option<String>,
}

impl LiveStatus {
    /// That of the run which has been under way for longest, since a campaign waits for that one.
    /// Short runs end between two samples, so the latest sample stands in for them.
    #[must_use]
    pub fn of_oldest_run() -> Option<LiveStatus> {
        let oldest = lock(&RUNS).values().next().cloned();
        oldest.or_else(|| lock(&LATEST).clone())
    }
}

impl fmt::Display for LiveStatus {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let tenths = self.time.as_nanos() / 100_000_000;
        write!(f, "run at {}.{} s", tenths / 10, tenths % 10)?;
        match &self.unoptimised_program {
            Some(name) => write!(f, ", unoptimised: {name}"),
            None => Ok(()),
        }
    }
}

/// A run's place in the list, which it leaves when this is dropped.
pub(crate) struct LiveRun(u64);

impl LiveRun {
    pub(crate) fn begin() -> LiveRun {
        LiveRun(NEXT_NUMBER.fetch_add(1, Relaxed))
    }

    pub(crate) fn set(&self, status: LiveStatus) {
        *lock(&LATEST) = Some(status.clone());
        lock(&RUNS).insert(self.0, status);
    }
}

impl Drop for LiveRun {
    fn drop(&mut self) {
        lock(&RUNS).remove(&self.0);
    }
}

fn lock<T>(shared: &Mutex<T>) -> MutexGuard<'_, T> {
    shared.lock().unwrap_or_else(PoisonError::into_inner)
}
