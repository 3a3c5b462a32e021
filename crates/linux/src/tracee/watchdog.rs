//! Interrupts a thread that does not reach its next stop, and finally kills it. This is the only
//! part of a run that reads real time, so it also looks out for the run's [`Cancellation`].

use std::io;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::Relaxed};
use std::sync::mpsc::{self, RecvTimeoutError};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use quorate_engine::Cancellation;

use super::Tracee;
use crate::PAGE_BYTES;

const CHECK_INTERVAL: Duration = Duration::from_millis(100);
/// A thread is interrupted after it has computed for this long, and again whenever that time has
/// doubled.
const FIRST_INTERRUPTION: Duration = Duration::from_millis(30);
/// How many checks in a row may find a thread asleep in Linux: half a minute.
const MAX_CHECKS_ASLEEP: u32 = 300;
/// The unit of times in `/proc`.
const TICK: Duration = Duration::from_millis(10);

/// Why a thread did not come back.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Stuck {
    /// It computed without any system call.
    Spinning,
    /// It waited for something outside of the simulation.
    Asleep,
    /// Its process took too much memory.
    Growing,
}

#[derive(Debug)]
pub(super) struct Watchdog {
    shared: Arc<Shared>,
    /// Counts the threads' turns, and the calls that they make for the tracer.
    waits: u32,
    /// The watchdog's thread ends when this is dropped.
    _running: mpsc::Sender<()>,
}

#[derive(Debug, Default)]
struct Shared {
    /// The number of the turn or call, and below it the thread that it waits for, or 0.
    wait: AtomicU64,
    may_interrupt: AtomicBool,
    is_cancelled: AtomicBool,
    /// Whether [`CHECK_INTERVAL`] has passed since the tracer has asked.
    has_ticked: AtomicBool,
    stuck: OnceLock<Stuck>,
}

impl Watchdog {
    pub(super) fn start(spin_limit: Duration, memory_bytes: u64) -> io::Result<Watchdog> {
        let (shared, (running, ended)) = (Arc::<Shared>::default(), mpsc::channel());
        let watched = Arc::clone(&shared);
        let cancellation = Cancellation::current();
        let watch = move || {
            let (mut last, mut used_at_first, mut looks_asleep) = (0, Duration::ZERO, 0);
            let mut interruption = FIRST_INTERRUPTION;
            while ended.recv_timeout(CHECK_INTERVAL) == Err(RecvTimeoutError::Timeout) {
                let was_cancelled = watched.is_cancelled.swap(cancellation.is_due(), Relaxed);
                watched.has_ticked.store(true, Relaxed);
                let wait = watched.wait.load(Relaxed);
                let thread = Pid::from_raw(wait as u32 as i32);
                let Some(State { is_asleep, used, resident_bytes }) = state_of(thread) else {
                    continue;
                };
                if std::mem::replace(&mut last, wait) != wait {
                    (used_at_first, looks_asleep, interruption) = (used, 0, FIRST_INTERRUPTION);
                }
                let used = used.saturating_sub(used_at_first);
                let is_due = used >= interruption && watched.wait.load(Relaxed) == wait;
                if is_due && watched.may_interrupt.load(Relaxed) {
                    interruption = used * 2;
                    let _ = kill(thread, Signal::SIGSTOP);
                }
                looks_asleep = if is_asleep { looks_asleep + 1 } else { 0 };
                let stuck = match used > spin_limit {
                    _ if resident_bytes > memory_bytes => Stuck::Growing,
                    true => Stuck::Spinning,
                    false if looks_asleep > MAX_CHECKS_ASLEEP => Stuck::Asleep,
                    // A cancelled run would have ended at the thread's next stop.
                    false if was_cancelled && !used.is_zero() => Stuck::Spinning,
                    false if was_cancelled && looks_asleep > 1 => Stuck::Asleep,
                    false => continue,
                };
                // While the tracer waits for the thread, its id cannot be reused.
                if watched.wait.load(Relaxed) == wait && watched.stuck.set(stuck).is_ok() {
                    let _ = kill(thread, Signal::SIGKILL);
                }
            }
        };
        std::thread::Builder::new().name("watchdog".to_owned()).spawn(watch)?;
        Ok(Watchdog { shared, waits: 0, _running: running })
    }

    /// Counts the processor time from zero again.
    pub(super) fn restart(&mut self) {
        self.waits = self.waits.wrapping_add(1);
    }

    pub(super) fn allow_interruptions(&self, is_allowed: bool) {
        self.shared.may_interrupt.store(is_allowed, Relaxed);
    }

    pub(super) fn waits_for(&mut self, thread: Option<Pid>) {
        let thread = thread.map_or(0, |thread| thread.as_raw() as u64);
        self.shared.wait.store(u64::from(self.waits) << 32 | thread, Relaxed);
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
    /// Processor time.
    pub(super) used: Duration,
    resident_bytes: u64,
}

impl Tracee {
    /// The memory of its process.
    pub(crate) fn resident_bytes(&self) -> u64 {
        state_of(self.tid).map_or(0, |state| state.resident_bytes)
    }

    /// The same, with only its share of the pages that others have too. Linux counts that slowly.
    pub(crate) fn proportional_bytes(&self) -> u64 {
        let text = std::fs::read_to_string(format!("/proc/{}/smaps_rollup", self.tid));
        let kibibytes =
            |line: &str| line.strip_prefix("Pss:")?.strip_suffix("kB")?.trim().parse().ok();
        text.unwrap_or_default().lines().find_map(kibibytes).unwrap_or(0_u64) << 10
    }
}

pub(super) fn state_of(thread: Pid) -> Option<State> {
    let stat = std::fs::read(format!("/proc/{thread}/stat")).ok()?;
    let stat = String::from_utf8_lossy(&stat);
    let fields: Vec<&str> = stat.rsplit_once(')')?.1.split_whitespace().collect();
    let number = |field: usize| fields.get(field)?.parse::<u32>().ok();
    Some(State {
        is_asleep: fields.first() == Some(&"S"),
        used: TICK * (number(11)? + number(12)?),
        resident_bytes: u64::from(number(21)?) * PAGE_BYTES,
    })
}
