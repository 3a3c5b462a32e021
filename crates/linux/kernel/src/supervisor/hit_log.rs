//! Logs which thread touches which memory at which place, for a profile or for a report.
//!
//! A hit of a breakpoint costs as much as a system call, and a test may make billions of accesses.
//! So a place loses its breakpoint after a burst of hits, and gets it back a few times when another
//! thread runs. The bursts become shorter as the log grows: a small test is logged in full.

use std::collections::BTreeMap;

use quorate_world::WorldTime;

use crate::kernel::ids::{AddressSpace, ThreadId};
use crate::places::{CLOCK_READING, Hit, LogRequest, LoggedHit, LoggedStall, SourceLine};

/// Until so many hits of breakpoints, a burst has this many. After that it has one, and is the last.
const BURSTS: [(u32, u32); 2] = [(3_000, 128), (20_000, 2)];
const MAX_BURSTS_OF_PLACE: u32 = 5;
/// The pause after a place's second burst has this many steps, and each further one that many times
/// more. So the bursts spread over a test of any length.
const PAUSE_FACTOR: u64 = 16;
/// Finding a system call's place takes a look at the stack. So of each kind of call, only the first
/// ones are logged, and then one in a prime number, which keeps out of step with loops.
const FIRST_CALLS: u32 = 2_048;
const LATER_CALLS_ONE_IN: u32 = 31;
/// What hooks report costs nothing to log, but memory.
const MAX_ENTRIES: usize = 400_000;
/// The bursts begin anew at so many beginnings and ends of stalls.
const MAX_RESTARTS: u32 = 16;

#[derive(Clone, Debug, Default)]
pub struct HitLog {
    request: Option<LogRequest>,
    entries: Vec<LoggedHit>,
    /// The entries of the threads that are about to stall. A hook may have to let go of a lock first.
    stalling: BTreeMap<ThreadId, usize>,
    /// The entry at which each stalled thread stands, and the latest end of its stall.
    stalled: BTreeMap<ThreadId, (usize, WorldTime)>,
    /// By the address of a breakpoint.
    bursts: BTreeMap<(AddressSpace, u64), Bursts>,
    /// The breakpoints that come back, by the first step at which they may, with their last threads.
    paused: BTreeMap<(AddressSpace, ThreadId), BTreeMap<u64, Vec<u64>>>,
    breakpoint_hits: u32,
    calls: BTreeMap<&'static str, u32>,
    restarts: u32,
}

#[derive(Clone, Copy, Debug, Default)]
struct Bursts {
    ended: u32,
    hits_of_latest: u32,
}

impl HitLog {
    pub(super) fn new(request: LogRequest) -> HitLog {
        HitLog { request: Some(request), ..HitLog::default() }
    }

    /// The entries of a run that has ended at `now`.
    pub fn take(&mut self, now: WorldTime) -> Vec<LoggedHit> {
        while let Some(thread) = self.stalled.keys().next() {
            self.end_stall(*thread, now);
        }
        std::mem::take(&mut self.entries)
    }

    pub(super) fn is_on(&self) -> bool {
        self.request.as_ref().is_some_and(|it| !it.is_for_stalls || !self.entries.is_empty())
    }

    /// While the log is on, a number that changes when all places need their breakpoints again.
    pub(super) fn round(&self) -> Option<u32> {
        self.is_on().then_some(self.restarts)
    }

    pub(super) fn record(
        &mut self,
        thread: ThreadId,
        hit: &Hit,
        time: WorldTime,
        stalls: bool,
        own_frame: impl FnOnce() -> Option<SourceLine>,
    ) {
        let number = self.entries.len();
        let is_wanted = stalls || self.is_on() && number < MAX_ENTRIES;
        let Some(request) = self.request.as_ref().filter(|_| is_wanted) else { return };
        let own_frame = request.unwind.contains(&number).then(own_frame).flatten();
        self.entries.push(LoggedHit { hit: hit.clone(), time, stall: None, own_frame });
        if stalls {
            self.stalling.insert(thread, number);
        }
    }

    pub(super) fn begin_stall(&mut self, thread: ThreadId, end: WorldTime) {
        if let Some(number) = self.stalling.remove(&thread) {
            self.stalled.insert(thread, (number, end));
            self.restart();
        }
    }

    pub(super) fn end_stall(&mut self, thread: ThreadId, now: WorldTime) {
        if let Some((number, end)) = self.stalled.remove(&thread) {
            self.entries[number].stall =
                Some(LoggedStall { until: now.min(end), next_entry: self.entries.len() });
            self.restart();
        }
    }

    fn restart(&mut self) {
        if self.request.as_ref().is_some_and(|it| it.is_for_stalls) && self.restarts < MAX_RESTARTS
        {
            self.restarts += 1;
            self.breakpoint_hits = 0;
            self.bursts.clear();
            self.calls.clear();
            self.paused.clear();
        }
    }

    /// It takes no sample of the later ones, since each would have to stop its thread.
    pub(super) fn wants_readings(&self) -> bool {
        self.request.as_ref().is_some_and(|it| it.has_readings)
            && self.calls.get(CLOCK_READING).is_none_or(|count| *count < FIRST_CALLS)
    }

    /// Counts a system call, and says whether the log wants it.
    pub(super) fn samples_call(&mut self, name: &'static str) -> bool {
        if !self.is_on() {
            return false;
        }
        let count = self.calls.entry(name).or_default();
        *count += 1;
        *count <= FIRST_CALLS || count.is_multiple_of(LATER_CALLS_ONE_IN)
    }

    /// Counts a hit of a breakpoint, and says whether the log still needs that.
    pub(super) fn keeps(
        &mut self,
        space: AddressSpace,
        address: u64,
        thread: ThreadId,
        step: u64,
    ) -> bool {
        let stage = BURSTS.iter().find(|(until, _)| self.breakpoint_hits < *until);
        let Some((_, length)) = stage.filter(|_| self.is_on()) else { return false };
        self.breakpoint_hits += 1;
        let bursts = self.bursts.entry((space, address)).or_default();
        bursts.hits_of_latest += 1;
        if bursts.hits_of_latest < *length {
            return true;
        }
        if bursts.ended + 1 < MAX_BURSTS_OF_PLACE {
            let due = step + PAUSE_FACTOR.pow(bursts.ended);
            self.paused.entry((space, thread)).or_default().entry(due).or_default().push(address);
        }
        *bursts = Bursts { ended: bursts.ended + 1, hits_of_latest: 0 };
        false
    }

    /// The addresses of the breakpoints that come back for this turn of a thread, in order.
    pub(super) fn take_due(
        &mut self,
        space: AddressSpace,
        thread: ThreadId,
        step: u64,
    ) -> Vec<u64> {
        let mut addresses = Vec::new();
        self.paused.retain(|(of_space, last_thread), by_step| {
            if *of_space == space && *last_thread != thread {
                let later = by_step.split_off(&(step + 1));
                addresses.extend(std::mem::replace(by_step, later).into_values().flatten());
            }
            !by_step.is_empty()
        });
        addresses.sort_unstable();
        addresses
    }

    /// A process has mapped other code, which may lie where paused breakpoints were.
    pub(super) fn forget_paused(&mut self, space: AddressSpace) {
        self.paused.retain(|(of_space, _), _| *of_space != space);
    }
}
