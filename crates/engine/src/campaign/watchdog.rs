//! Gives up a run that is stuck within one step.
//!
//! Nothing can interrupt a loop. So the run takes place on a helper thread, which its caller can
//! leave behind. The caller looks at the helper's [pulse], and counts the
//! helper's own processor time since it last beat. Neither the length of the run nor the load of the
//! machine changes that time.
//!
//! Only Linux tells a thread's time to another. Elsewhere a campaign's
//! [limit of real time](super::Limits::hang_after) is all that notices a hang.

use std::cell::Cell;
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::path::{Path, PathBuf};
use std::sync::mpsc::{self, RecvTimeoutError, Sender};
use std::thread;
use std::time::Duration;

use quorate_base::stopwatch::{CpuStopwatch, charge};
use quorate_base::{Error, files};
use quorate_shrink::pulse::{self, Pulse};

use super::{Failure, Outcome};

/// The processor time after which a step of the store's simulator is stuck. Most take microseconds.
pub const MAX_STEP_TIME: Duration = Duration::from_secs(5);
const POLL_INTERVAL: Duration = Duration::from_millis(200);
/// The unit of the times in `/proc`.
const TICK_MS: u64 = 10;

thread_local! {
    /// It serves all runs of its caller, since a new thread begins with a cold allocator.
    static HELPER: Cell<Option<Helper>> = const { Cell::new(None) };
}

/// Carries out a run that beats its thread's pulse at each step. It fails as a
/// [hang](Failure::is_hang) once a step has taken `limit` of processor time.
///
/// # Errors
/// Those of the run.
///
/// # Panics
/// If the run does.
pub fn run_watched(
    limit: Duration,
    run: impl FnOnce() -> Result<Outcome, Error> + Send + 'static,
) -> Result<Outcome, Error> {
    let helper = HELPER.take().unwrap_or_else(Helper::start);
    let (sender, ended) = mpsc::channel();
    let task = move || {
        pulse::beat();
        let cpu = CpuStopwatch::start();
        let result = catch_unwind(AssertUnwindSafe(run));
        drop(sender.send((result, cpu.elapsed())));
    };
    helper.tasks.send(Box::new(task)).expect("the helper waits for tasks");
    let mut last_beat = None;
    loop {
        match ended.recv_timeout(POLL_INTERVAL) {
            Ok((result, cpu)) => {
                charge(cpu);
                HELPER.set(Some(helper));
                return result.unwrap_or_else(|panic| resume_unwind(panic));
            }
            Err(RecvTimeoutError::Timeout) if helper.time_in_step(&mut last_beat) >= limit => {
                let failure = Some(Failure::of_stuck_step(limit));
                return Ok(Outcome { failure, ..Outcome::default() });
            }
            Err(RecvTimeoutError::Timeout) => {}
            Err(RecvTimeoutError::Disconnected) => unreachable!("a task sends its result"),
        }
    }
}

/// A thread that ends once this is dropped, unless it is stuck.
struct Helper {
    tasks: Sender<Box<dyn FnOnce() + Send>>,
    pulse: Pulse,
    /// The file that has its processor time.
    stat: Option<PathBuf>,
}

impl Helper {
    #[expect(clippy::disallowed_methods, reason = "a run that is stuck needs a thread to stay on")]
    fn start() -> Helper {
        let (started, helper) = mpsc::channel();
        thread::spawn(move || {
            let (tasks, queue) = mpsc::channel();
            let stat = Path::new("/proc/thread-self/stat").canonicalize().ok();
            drop(started.send(Helper { tasks, pulse: Pulse::of_this_thread(), stat }));
            queue.into_iter().for_each(|task| task());
        });
        helper.recv().expect("the thread introduces itself")
    }

    /// The processor time of the present step. `last_beat` keeps the pulse's count, and the time at
    /// which that was first seen.
    fn time_in_step(&self, last_beat: &mut Option<(u64, Duration)>) -> Duration {
        // The time is read between two counts, since this thread may be kept waiting at any point.
        let before = self.pulse.count();
        let seen = self.processor_time().zip(self.pulse.count());
        let Some((time, count)) = seen.filter(|(_, count)| Some(*count) == before) else {
            return Duration::ZERO;
        };
        last_beat.take_if(|(last, _)| *last != count);
        time.saturating_sub(last_beat.get_or_insert((count, time)).1)
    }

    fn processor_time(&self) -> Option<Duration> {
        let stat = files::read_lossy(self.stat.as_ref()?).ok()?;
        // The field `utime`, counted from the end of the thread's name. The time in the kernel is
        // left out, since a lack of memory adds to it.
        let ticks: u64 = stat.rsplit(')').next()?.split_whitespace().nth(11)?.parse().ok()?;
        Some(Duration::from_millis(ticks * TICK_MS))
    }
}

#[cfg(all(test, target_os = "linux"))]
mod tests {
    use std::sync::Arc;
    use std::sync::atomic::{AtomicBool, Ordering::Relaxed};

    use super::*;

    const LIMIT: Duration = Duration::from_millis(100);

    fn hangs(run: impl FnOnce() + Send + 'static) -> bool {
        let outcome = run_watched(LIMIT, || {
            run();
            Ok(Outcome::default())
        });
        outcome.expect("the run has an outcome").failure.is_some_and(|failure| failure.is_hang())
    }

    /// Computes for longer than a step may, and calls `step` all the time.
    fn compute(step: fn()) {
        let cpu = CpuStopwatch::start();
        while cpu.elapsed() < LIMIT + 2 * POLL_INTERVAL {
            (0..100_000).for_each(|_| step());
        }
    }

    #[test]
    fn a_step_that_loops_is_a_hang_and_the_next_run_is_not_affected() {
        let is_over = Arc::new(AtomicBool::new(false));
        let seen = Arc::clone(&is_over);
        assert!(hangs(move || {
            while !seen.load(Relaxed) {
                std::hint::spin_loop();
            }
        }));
        assert!(!hangs(|| {}));
        is_over.store(true, Relaxed);
    }

    #[test]
    fn a_long_run_of_short_steps_is_no_hang() {
        assert!(!hangs(|| compute(pulse::beat)));
    }

    #[test]
    fn work_with_a_limit_of_its_own_is_no_hang() {
        assert!(!hangs(|| pulse::suspend(|| compute(std::hint::spin_loop))));
    }

    #[test]
    fn a_step_that_gets_no_processor_is_no_hang() {
        assert!(!hangs(|| thread::park_timeout(LIMIT + 3 * POLL_INTERVAL)));
    }
}
