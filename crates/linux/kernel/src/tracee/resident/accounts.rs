//! Decides when a process becomes resident. That changes only how long a run takes.
//!
//! All costs are in stops, of which a resident saves one with each call. A process moves in once its
//! calls in a row have cost as much as moving would, which at worst doubles their time. If the stays
//! of its program have paid so far, it does so sooner, and if they have not, later.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use nix::unistd::Pid;

use super::Reach;

/// For moving in and out: mapping about fifty regions, and faulting their code in again.
const FIXED_COST: u64 = 120;
/// So many pages are copied there and back in the time of a stop.
const PAGES_PER_STOP: u64 = 4;
/// A resident has its memory twice, which is worth it only up to 256 MiB.
const MAX_PAGES: u64 = 1 << 16;
/// For reading the list of mappings again.
const MAPPING_COST: u64 = 16;
/// For the ticks until a thread that spins is evicted.
const LONG_TURN_COST: u64 = 1000;
/// No process moves in before it has made this many calls.
const FIRST_LOOK: u64 = 4;
/// A program waits for its cost times 2 to a power, which lies between these.
const MIN_WAIT_POWER: i32 = -6;
const MAX_WAIT_POWER: i32 = 16;

/// That power for each program. It is 0 for a new one.
static WAIT_POWERS: Mutex<BTreeMap<Program, i32>> = Mutex::new(BTreeMap::new());

/// A path, and the machine's addresses: one program can be a busy server and an idle client.
type Program = (PathBuf, u64);

/// That of a process would not do: it gets another space with each program.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::tracee) struct SpaceId(u64);

/// The memory of a real process, as its threads share it.
#[derive(Debug)]
pub(in crate::tracee) struct RealSpace {
    pub(in crate::tracee) id: SpaceId,
    /// The process that has made it.
    pub(in crate::tracee) process: Pid,
    /// Where its stack begins.
    top: u64,
    /// What its last calls would have saved as those of a resident.
    missed: AtomicU64,
    /// That sum has to reach this before it is worth asking again.
    next_look: AtomicU64,
}

/// The accounts of a process while it is resident.
#[derive(Debug)]
pub(super) struct Stay {
    program: Program,
    cost: u64,
    saved: u64,
    /// What it has spent since, less what it has saved after that.
    recent_loss: u64,
}

impl RealSpace {
    pub(in crate::tracee) fn new(process: Pid, top: u64) -> Arc<RealSpace> {
        static COUNT: AtomicU64 = AtomicU64::new(0);
        let id = SpaceId(COUNT.fetch_add(1, Relaxed));
        Arc::new(RealSpace { id, process, top, missed: 0.into(), next_look: FIRST_LOOK.into() })
    }

    /// That of a child which has a copy of it.
    pub(in crate::tracee) fn forked(&self, child: Pid) -> Arc<RealSpace> {
        RealSpace::new(child, self.top)
    }

    /// Counts a stop under ptrace. Returns a stay, if one is due.
    pub(super) fn note_stop(&self) -> Option<Stay> {
        let missed = self.missed.fetch_add(1, Relaxed) + 1;
        if missed < self.next_look.load(Relaxed) {
            return None;
        }
        // If it does not move in after all, it tries again after as long a time.
        self.next_look.store(2 * missed, Relaxed);
        let program = (std::fs::read_link(format!("/proc/{}/exe", self.process)).ok()?, self.top);
        let pages = self.own_pages().filter(|it| *it <= MAX_PAGES)?;
        let cost = FIXED_COST + pages / PAGES_PER_STOP;
        let power = wait_powers().get(&program).copied().unwrap_or(0);
        let wanted = cost << (power - MIN_WAIT_POWER) >> -MIN_WAIT_POWER;
        if missed < wanted {
            self.next_look.store(wanted, Relaxed);
            return None;
        }
        Some(Stay { program, cost, saved: 0, recent_loss: 0 })
    }

    /// Counts a call that Linux carries out while the process is not resident.
    pub(super) fn note_call(&self, reach: &Reach) {
        self.missed.store(self.missed().saturating_sub(cost_of(reach)), Relaxed);
    }

    pub(super) fn missed(&self) -> u64 {
        self.missed.load(Relaxed)
    }

    pub(super) fn begin_stay(&self) {
        self.missed.store(0, Relaxed);
        self.next_look.store(FIRST_LOOK, Relaxed);
    }

    /// Keeps it from moving in again.
    pub(super) fn bar(&self) {
        self.next_look.store(u64::MAX, Relaxed);
    }

    fn own_pages(&self) -> Option<u64> {
        let text = std::fs::read_to_string(format!("/proc/{}/statm", self.process)).ok()?;
        let mut numbers = text.split(' ').skip(1).map(|it| it.parse::<u64>().ok());
        let (present, of_files) = (numbers.next()??, numbers.next()??);
        Some(present.saturating_sub(of_files))
    }
}

impl Stay {
    pub(super) fn note_stop(&mut self) {
        self.saved += 1;
        self.recent_loss = self.recent_loss.saturating_sub(1);
    }

    /// Counts a call that Linux carries out. Returns whether the process should stay all the same.
    pub(super) fn note_call(&mut self, reach: &Reach) -> bool {
        let cost = if *reach == Reach::Fork { self.cost / 4 } else { cost_of(reach) };
        self.saved = self.saved.saturating_sub(cost);
        self.recent_loss = self.recent_loss.saturating_add(cost);
        self.recent_loss < 2 * self.cost
    }

    pub(super) fn note_long_turn(&mut self) {
        self.saved = self.saved.saturating_sub(LONG_TURN_COST);
    }

    /// Keeps the program from moving in again.
    pub(super) fn give_up(&mut self) {
        self.saved = 0;
        wait_powers().insert(self.program.clone(), MAX_WAIT_POWER);
    }
}

impl Drop for Stay {
    fn drop(&mut self) {
        let mut all = wait_powers();
        let power = all.entry(std::mem::take(&mut self.program)).or_default();
        let change = match self.saved / self.cost {
            0 => 2,
            1 => 0,
            _ => -2,
        };
        *power = (*power + change).clamp(MIN_WAIT_POWER, MAX_WAIT_POWER);
    }
}

fn cost_of(reach: &Reach) -> u64 {
    match reach {
        Reach::Bytes(_) | Reach::Fork => 1,
        Reach::Mappings(_) => MAPPING_COST,
        Reach::Anything => u64::MAX,
    }
}

fn wait_powers() -> MutexGuard<'static, BTreeMap<Program, i32>> {
    WAIT_POWERS.lock().unwrap_or_else(PoisonError::into_inner)
}
