//! Interrupts a thread that does not reach its next stop, and kills one that cannot go on. This is
//! the only part of a run that reads real time, so it also looks out for the run's [`Cancellation`].

use std::io;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicBool, AtomicU64};
use std::sync::mpsc::{self, RecvTimeoutError};
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError};
use std::time::Duration;

use nix::libc;
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use quorate_base::Cancellation;
use rustix::process::{WaitOptions, waitpid};

use super::{Residents, Tracee};
use crate::PAGE_BYTES;

/// The time between two looks while threads spin. Each wake-up costs about as much as a step.
const MIN_LOOK_INTERVAL: Duration = Duration::from_millis(2);
const MAX_LOOK_INTERVAL: Duration = Duration::from_millis(20);
/// Between those limits it is one part in this many of the time since a loop was last found. So
/// finding the next one late adds only about 3 % to that time.
const LOOK_INTERVAL_DIVISOR: u32 = 128;
/// Memory, sleep and cancellation are checked about ten times in a second.
const CHECK_INTERVAL: Duration = Duration::from_millis(100);
/// A thread is interrupted after it has computed for this long, and again whenever that time has
/// doubled.
const FIRST_INTERRUPTION: Duration = Duration::from_millis(1);
/// How many checks in a row may find a thread asleep in Linux: half a minute.
const MAX_CHECKS_ASLEEP: u32 = 300;
/// The unit of times in `/proc`.
const TICK: Duration = Duration::from_millis(10);

/// Why a thread did not come back.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Stuck {
    /// It was computing when its run was cancelled.
    Cancelled,
    /// It waited for something outside of the simulation.
    Asleep,
    /// Its process took too much memory.
    Growing,
    /// The seccomp profile around quorate has killed it.
    Forbidden,
    /// Something else on the host has, such as Linux for lack of memory.
    Killed,
    /// The tracer could not read its mappings.
    Unreadable,
}

#[derive(Debug)]
pub(super) struct Watchdog {
    shared: Arc<Shared>,
    /// Counts the threads' turns, and the calls that they make for the tracer.
    waits: u32,
    /// Whether [`Watchdog::restart`] has no effect.
    pub(super) keeps_counting: bool,
    /// The watchdog's thread ends when this is dropped.
    _running: mpsc::Sender<()>,
}

#[derive(Debug, Default)]
struct Shared {
    /// The number of the turn or call, and below it the thread that it waits for, or 0.
    wait: AtomicU64,
    interruption: Mutex<Interruption>,
    is_cancelled: AtomicBool,
    /// Whether there has been a check since the tracer has asked.
    has_ticked: AtomicBool,
    /// Whether the tracer has recognised a loop since the last look.
    has_found_loop: AtomicBool,
    stuck: OnceLock<Stuck>,
    /// The threads that the watchdog has reaped, until the tracer learns of them.
    reaped: Mutex<Vec<Pid>>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum Interruption {
    #[default]
    Forbidden,
    Allowed,
    /// After this much processor time.
    Sent(Duration),
}

impl Shared {
    fn reaped(&self) -> MutexGuard<'_, Vec<Pid>> {
        self.reaped.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn interruption(&self) -> MutexGuard<'_, Interruption> {
        self.interruption.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// What the watchdog's thread knows of one wait of the tracer.
#[derive(Default)]
struct Watched {
    wait: u64,
    used_at_first: Option<Duration>,
    interrupted_at: Duration,
    checks: u32,
    checks_asleep: u32,
}

impl Watched {
    fn thread(&self) -> Pid {
        Pid::from_raw(self.wait as u32 as i32)
    }

    fn interrupt_if_due(&mut self, shared: &Shared, spin_limit: Duration) {
        let Some(used) = time_used_by(self.thread()) else { return };
        let used = used.saturating_sub(*self.used_at_first.get_or_insert(used));
        let is_due = used >= (self.interrupted_at * 2).max(FIRST_INTERRUPTION).min(spin_limit);
        let mut state = shared.interruption();
        if is_due && *state == Interruption::Allowed && shared.wait.load(Relaxed) == self.wait {
            self.interrupted_at = used;
            *state = Interruption::Sent(if used < spin_limit { used } else { Duration::MAX });
            let _ = kill(self.thread(), Signal::SIGSTOP);
        }
    }

    /// Linux reports the end of a process's first thread only after the others are reaped, and the
    /// tracer may wait for that one alone. It ends only with its process, so they are ending too.
    fn reap_siblings_if_killed(&self, shared: &Shared) {
        let first = self.thread();
        let mut reaped = shared.reaped();
        let is_killed = shared.wait.load(Relaxed) == self.wait
            && state_of(first).is_some_and(|state| state.is_zombie)
            && is_first_of_its_process(first);
        if !is_killed {
            return;
        }
        let options = WaitOptions::from_bits_retain((libc::__WALL | libc::WNOHANG) as u32);
        for thread in threads_of(first).into_iter().filter(|thread| *thread != first) {
            if let Ok(Some(_)) = waitpid(rustix::process::Pid::from_raw(thread.as_raw()), options) {
                reaped.push(thread);
            }
        }
    }

    fn kill_if_stuck(&mut self, shared: &Shared, memory_bytes: u64, was_cancelled: bool) {
        let Some(State { is_asleep, resident_bytes, .. }) = state_of(self.thread()) else { return };
        self.checks += 1;
        self.checks_asleep = if is_asleep { self.checks_asleep + 1 } else { 0 };
        let stuck = if resident_bytes > memory_bytes {
            Stuck::Growing
        } else if self.checks_asleep > MAX_CHECKS_ASLEEP {
            Stuck::Asleep
        } else if was_cancelled && self.checks > 1 {
            // A cancelled run would have ended at the thread's next stop.
            Stuck::Cancelled
        } else {
            return;
        };
        // While the tracer waits for the thread, its id cannot be reused.
        if shared.wait.load(Relaxed) == self.wait && shared.stuck.set(stuck).is_ok() {
            let _ = kill(self.thread(), Signal::SIGKILL);
        }
    }
}

impl Watchdog {
    pub(super) fn start(spin_limit: Duration, memory_bytes: u64) -> io::Result<Watchdog> {
        let shared = Arc::<Shared>::default();
        let (running, ended) = mpsc::channel();
        let own = Arc::clone(&shared);
        let cancellation = Cancellation::current();
        let watch = move || {
            let mut watched = Watched::default();
            let mut interval = MIN_LOOK_INTERVAL;
            let mut since_loop = Duration::ZERO;
            let mut since_check = Duration::ZERO;
            while ended.recv_timeout(interval) == Err(RecvTimeoutError::Timeout) {
                since_check += interval;
                since_loop += interval;
                if own.has_found_loop.swap(false, Relaxed) {
                    since_loop = Duration::ZERO;
                }
                interval = (since_loop / LOOK_INTERVAL_DIVISOR)
                    .clamp(MIN_LOOK_INTERVAL, MAX_LOOK_INTERVAL);
                let wait = own.wait.load(Relaxed);
                if wait == watched.wait {
                    watched.interrupt_if_due(&own, spin_limit);
                } else if wait as u32 != 0 {
                    watched = Watched { wait, ..Watched::default() };
                }
                if since_check >= CHECK_INTERVAL {
                    since_check = Duration::ZERO;
                    let was_cancelled = own.is_cancelled.swap(cancellation.is_due(), Relaxed);
                    own.has_ticked.store(true, Relaxed);
                    watched.kill_if_stuck(&own, memory_bytes, was_cancelled);
                    watched.reap_siblings_if_killed(&own);
                }
            }
        };
        std::thread::Builder::new().name("watchdog".to_owned()).spawn(watch)?;
        Ok(Watchdog { shared, waits: 0, keeps_counting: false, _running: running })
    }

    /// Counts the processor time from zero again.
    pub(super) fn restart(&mut self) {
        if !self.keeps_counting {
            self.waits = self.waits.wrapping_add(1);
        }
    }

    /// Makes the looks frequent again, since a thread that has spun is likely to spin again soon.
    pub(super) fn note_loop(&self) {
        self.shared.has_found_loop.store(true, Relaxed);
    }

    pub(super) fn allow_interruption(&self) {
        *self.shared.interruption() = Interruption::Allowed;
    }

    /// Forbids interruptions. If one has been sent, returns for how long the thread had computed,
    /// or [`Duration::MAX`] if that is beyond the limit.
    pub(super) fn take_interruption(&self) -> Option<Duration> {
        match std::mem::take(&mut *self.shared.interruption()) {
            Interruption::Sent(computed) => Some(computed),
            Interruption::Forbidden | Interruption::Allowed => None,
        }
    }

    pub(super) fn waits_for(&mut self, thread: Option<Pid>) {
        let thread = thread.map_or(0, |thread| thread.as_raw() as u64);
        self.shared.wait.store(u64::from(self.waits) << 32 | thread, Relaxed);
    }

    pub(super) fn take_reaped(&self) -> Vec<Pid> {
        std::mem::take(&mut self.shared.reaped())
    }

    pub(super) fn is_cancelled(&self) -> bool {
        self.shared.is_cancelled.load(Relaxed)
    }

    pub(super) fn take_tick(&self) -> bool {
        self.shared.has_ticked.swap(false, Relaxed)
    }

    pub(super) fn stuck(&self) -> Option<Stuck> {
        self.shared.stuck.get().copied()
    }
}

/// Of a thread, and of its process.
pub(super) struct State {
    is_asleep: bool,
    is_zombie: bool,
    /// Processor time.
    pub(super) used: Duration,
    resident_bytes: u64,
}

impl Tracee {
    /// The memory of its process. That of a resident may count twice.
    pub(crate) fn resident_bytes(&self) -> u64 {
        let in_copy = Residents::with(|it| {
            it.written_bytes(&self.space) + it.touched_file_bytes(&self.space)
        });
        state_of(self.tid).map_or(0, |state| state.resident_bytes) + in_copy
    }

    /// The same, with only its share of the pages that others have too. Linux counts that slowly.
    pub(crate) fn proportional_bytes(&self) -> u64 {
        self.evict();
        self.bytes_in_rollup("Pss:")
    }

    /// The real processor time of this thread so far.
    pub(crate) fn time_used(&self) -> Option<Duration> {
        time_used_by(self.tid)
    }

    /// A figure of its `smaps_rollup`, or 0 if Linux does not tell it.
    pub(super) fn bytes_in_rollup(&self, label: &str) -> u64 {
        let text = std::fs::read_to_string(format!("/proc/{}/smaps_rollup", self.tid));
        let kibibytes =
            |line: &str| line.strip_prefix(label)?.strip_suffix("kB")?.trim().parse().ok();
        text.unwrap_or_default().lines().find_map(kibibytes).unwrap_or(0_u64) << 10
    }
}

/// The scheduler's statistics are finer than a [`TICK`], but not every Linux keeps them.
fn time_used_by(thread: Pid) -> Option<Duration> {
    let text = std::fs::read_to_string(format!("/proc/{thread}/schedstat")).unwrap_or_default();
    match text.split_whitespace().next().filter(|_| text.trim() != "0 0 0") {
        Some(nanos) => nanos.parse().ok().map(Duration::from_nanos),
        None => state_of(thread).map(|state| state.used),
    }
}

/// A process has the id of its first thread.
pub(super) fn is_first_of_its_process(thread: Pid) -> bool {
    let status = std::fs::read(format!("/proc/{thread}/status")).unwrap_or_default();
    String::from_utf8_lossy(&status).contains(&format!("\nTgid:\t{thread}\n"))
}

fn threads_of(process: Pid) -> Vec<Pid> {
    let entries =
        std::fs::read_dir(format!("/proc/{process}/task")).into_iter().flatten().flatten();
    let ids = entries.filter_map(|entry| entry.file_name().to_str()?.parse().ok());
    ids.map(Pid::from_raw).collect()
}

pub(super) fn state_of(thread: Pid) -> Option<State> {
    let stat = std::fs::read(format!("/proc/{thread}/stat")).ok()?;
    let stat = String::from_utf8_lossy(&stat);
    let fields: Vec<&str> = stat.rsplit_once(')')?.1.split_whitespace().collect();
    let number = |field: usize| fields.get(field)?.parse::<u32>().ok();
    Some(State {
        is_asleep: fields.first() == Some(&"S"),
        is_zombie: fields.first() == Some(&"Z"),
        used: TICK * (number(11)? + number(12)?),
        resident_bytes: u64::from(number(21)?) * PAGE_BYTES,
    })
}
