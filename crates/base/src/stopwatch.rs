//! Measures real time for campaigns and shrinking: how long they take, and when they have to end.
//!
//! A run itself never reads it.
#![expect(
    clippy::disallowed_types,
    clippy::disallowed_methods,
    reason = "a campaign has a time limit and says how long it took; no run depends on it"
)]

use std::cell::Cell;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::time::{Duration, Instant};

use cpu_time::{ProcessTime, ThreadTime};

use crate::files;

/// The real time since it was started.
#[derive(Clone, Copy, Debug)]
pub struct Stopwatch(Instant);

impl Stopwatch {
    /// Starts now.
    #[must_use]
    pub fn start() -> Stopwatch {
        Stopwatch(Instant::now())
    }

    /// The time since the start.
    #[must_use]
    pub fn elapsed(&self) -> Duration {
        self.0.elapsed()
    }

    /// Whether a limit, if there is one, is reached.
    pub fn is_over(&self, limit: Option<Duration>) -> bool {
        limit.is_some_and(|limit| self.elapsed() >= limit)
    }
}

/// The processor time of this process so far, as `time` counts it: that of all its threads and, on
/// Linux, of the children that it has waited for. The jobs of a campaign count while they run, too.
#[must_use]
pub fn process_time() -> Duration {
    const TICK_MS: u64 = 10;
    let stat = files::read_lossy("/proc/self/stat".as_ref()).unwrap_or_default();
    // The fields `cutime` and `cstime`, counted from the end of the program's name.
    let children = stat.rsplit(')').next().unwrap_or_default().split_whitespace().skip(13).take(2);
    let ticks: u64 = children.filter_map(|ticks| ticks.parse::<u64>().ok()).sum();
    ProcessTime::now().as_duration()
        + Duration::from_millis(ticks * TICK_MS + RUNNING_CHILDREN_MS.load(Relaxed))
}

static RUNNING_CHILDREN_MS: AtomicU64 = AtomicU64::new(0);

/// Adds a child's time to [`process_time`]. Drop it once the child has been waited for.
#[doc(hidden)]
#[derive(Debug, Default)]
pub struct RunningChildTime {
    time_ms: u64,
}

impl RunningChildTime {
    /// Notes the child's processor time so far.
    pub fn set(&mut self, time: Duration) {
        let before = std::mem::replace(&mut self.time_ms, time.as_millis() as u64);
        RUNNING_CHILDREN_MS.fetch_add(self.time_ms.wrapping_sub(before), Relaxed);
    }
}

impl Drop for RunningChildTime {
    fn drop(&mut self) {
        self.set(Duration::ZERO);
    }
}

thread_local! {
    static CHARGED: Cell<Duration> = const { Cell::new(Duration::ZERO) };
}

/// Charges this thread with processor time that other threads or processes have spent for it.
pub fn charge(time: Duration) {
    CHARGED.set(CHARGED.get() + time);
}

/// The processor time of this thread, with what it was [charged](charge).
#[derive(Debug)]
pub struct CpuStopwatch {
    start: ThreadTime,
    charged_before: Duration,
}

impl CpuStopwatch {
    /// Starts now.
    #[must_use]
    pub fn start() -> CpuStopwatch {
        CpuStopwatch { start: ThreadTime::now(), charged_before: CHARGED.get() }
    }

    /// The processor time since the start.
    #[must_use]
    pub fn elapsed(&self) -> Duration {
        self.start.elapsed() + (CHARGED.get() - self.charged_before)
    }
}
