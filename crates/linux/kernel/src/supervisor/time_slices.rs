//! Decides which threads run in counted slices, and how much time passes for each slice.
//!
//! A turn that ends by itself runs natively and takes no time, unless the machine is
//! [slow](super::slow_machine).
//!
//! From an [endless one] on, the threads
//! of its kind are counted in each process with its command line, since the workers of a pool
//! share their loops, and so does a program that starts again. A thread runs natively again once it
//! has stayed away from those loops for a while. All of that follows from counts, so it repeats.
//!
//! A *turn* lasts until the thread's next system call. One that never ends has to be interrupted at
//! the same instruction in every replay. Most virtual machines have no hardware counters for that,
//! and counting in software is slow. So there are three kinds of turn:
//!
//! | the turn | how it runs | simulated time |
//! | --- | --- | --- |
//! | ends by itself | natively | 2 µs |
//! | spins, and changes nothing | natively, to a point that the seed chooses | 0.5 ms, doubling |
//! | never ends, and changes something | in counted slices | 64 µs a slice, growing |
//!
//! `tracee::watchdog` interrupts a long turn, `tracee::spin_loops` follows one round of its loop,
//! and `tracee::data_flow` tries to prove it endless. Loops that allocate, check for overflow or
//! run in an interpreter have no such proof, and are taken to be endless after `spin_limit`. In Go,
//! all threads of the program are then counted.
//!
//! Since slices grow, a sleep of 10 ms beside such a loop costs about 80 of them, and one of 5 s
//! about 800. A plan's `computing_threads` are counted without that wait for `spin_limit`.
//!
//! [endless one]: super::endless_turns

use std::collections::{BTreeMap, BTreeSet};

use quorate_world::{Nanos, WorldTime};

use super::endless_turns::EndlessTurn;
use super::slow_machine::SlowMachine;
use crate::binary::Binary;
use crate::kernel::Kernel;
use crate::kernel::ids::{AddressSpace, ThreadId};
use crate::machine_settings::ComputingThreads;
use crate::tracee::{Addresses, CodeCache, Counter, Stop, Tracee, Tracer};

/// The mean number of instructions in a slice. They take about as long as the stops around them.
const SLICE_INSTRUCTIONS: u64 = 1 << 17;
/// What a real processor needs for them.
const SLICE_TIME: Nanos = Nanos::from_micros(64);
/// A slice in an endless loop takes one part in this many of the time that the loop has had. So a
/// long wait for such a loop is cheap, and the loop notices its end only a little late.
const GROWTH: u64 = 32;
/// The growth rests at this time for a slice, for this long, since the loop may have work to do
/// before somebody's timeout. After that the loop probably hangs.
const PLATEAU: Nanos = Nanos::from_millis(8);
const PLATEAU_LENGTH: Nanos = Nanos::from_secs(20);
/// For threads that keep pace, the growth begins only after this time.
const PACED_TIME: Nanos = Nanos::from_secs(3);
const MAX_SLICE_TIME: Nanos = Nanos::from_secs(1);
/// A loop is known by the pieces of code of this size in which it was preempted.
const PLACE_BYTES: u64 = 32;
/// A thread runs natively again after this many turns outside the loops. A whole slice counts more.
const MAX_TURNS_AWAY: u64 = 4096;
const TURNS_PER_SLICE: u64 = 32;
/// A thread may have left its endless loop for a finite one without a system call. So it runs
/// natively after these numbers of slices, until it is found endless again.
const RECHECKS: [u64; 2] = [1 << 10, 1 << 14];
/// A thread is counted after it was found spinning this often, since each find takes milliseconds.
const MAX_SPINS: u32 = 32;
/// A kind of threads is counted from a quarter and this many turns before one was endless, since the
/// number of turns varies from run to run.
const MARGIN_TURNS: u64 = 32;
const MAX_RECORDS: usize = 4096;

#[derive(Clone, Debug, Default)]
pub(super) struct TimeSlices {
    threads: BTreeMap<(AddressSpace, ThreadId), ThreadRecord>,
    spaces: BTreeMap<AddressSpace, Space>,
    by_command: BTreeMap<Vec<u8>, KnownLoops>,
    /// The number of records that were left when those of ended threads were last removed.
    kept_records: usize,
    slow_machine: SlowMachine,
    /// The budget of the present turn, if it is counted only because the machine is slow.
    slow_budget: Option<u64>,
    /// Until this time the run has depended on what comes later in its plan.
    pub(super) foreseen_until: WorldTime,
}

#[derive(Clone, Debug, Default)]
struct ThreadRecord {
    turns: u64,
    /// The step of its first native turn since it has done anything but read clocks.
    first_step: Option<u64>,
    /// The number of that turn.
    first_turn: u64,
    /// Whether it is still in the turn that was found endless.
    is_in_endless_turn: bool,
    /// Whether the plan names its kind.
    is_planned: bool,
    turns_away: u64,
    slices: u64,
    spins: u32,
}

#[derive(Clone, Debug, Default)]
struct KnownLoops {
    kinds: BTreeSet<ComputingThreads>,
    places: BTreeSet<u64>,
}

/// A process in which threads may be counted.
#[derive(Clone, Debug, Default)]
struct Space {
    cache: Option<CodeCache>,
    command: Option<Vec<u8>>,
    /// The time that its loops have had, and the end of their last slice.
    computed: Nanos,
    computes_until: WorldTime,
}

/// The time that a turn stands for.
pub(super) enum Pause {
    InLoop(Nanos),
    OfSlowMachine(Nanos),
}

/// The process cannot map the memory that counting takes.
pub(super) struct NoSpace;

fn space_of(kernel: &Kernel, id: ThreadId) -> AddressSpace {
    kernel.processes[kernel.processes[id].process].address_space
}

impl TimeSlices {
    /// Whether the thread has to stop when it next reads a clock.
    pub(super) fn awaits_reading(&self, kernel: &Kernel, id: ThreadId) -> bool {
        self.slow_machine.awaits_reading(kernel, space_of(kernel, id))
    }

    /// Gives the tracer a counter, if the thread's turn needs one.
    pub(super) fn begin_turn(
        &mut self,
        kernel: &mut Kernel,
        id: ThreadId,
        (tracee, tracer): (&mut Tracee, &mut Tracer),
        endless: Option<&EndlessTurn>,
    ) -> Result<(), NoSpace> {
        if self.threads.len() > self.kept_records + MAX_RECORDS {
            self.forget_ended(kernel);
        }
        let key = space_of(kernel, id);
        let thread = self.threads.entry((key, id)).or_default();
        thread.turns += 1;
        if endless.is_some() || thread.spins >= MAX_SPINS {
            thread.turns_away = 0;
            thread.spins = 0;
            thread.is_in_endless_turn = endless.is_some();
            let command = self.spaces.entry(key).or_default().command(tracee).to_vec();
            let loops = self.by_command.entry(command).or_default();
            loops.kinds.insert(kind_of(kernel, id, tracee));
            loops.places.extend(endless.is_none().then_some(place_of(tracee)));
            self.foreseen_until =
                endless.iter().map(|it| it.found_at).fold(self.foreseen_until, Ord::max);
        }
        let includes = |kind: &ComputingThreads| is_of_kind(kernel, id, tracee, kind);
        let planned = kernel.world.config.computing_threads.iter();
        thread.is_planned =
            thread.is_planned || planned.filter(|it| thread.turns > it.after_turns).any(includes);
        let mut is_suspected = || {
            let command = self.spaces.entry(key).or_default().command(tracee);
            self.by_command.get(command).is_some_and(|it| it.kinds.iter().any(includes))
        };
        let is_counted = thread.is_planned
            || thread.is_in_endless_turn
            || !self.by_command.is_empty() && thread.turns_away < MAX_TURNS_AWAY && is_suspected();
        if !is_counted && !self.slow_machine.counts(kernel, key) {
            if thread.first_step.is_none() {
                thread.first_step = Some(kernel.world.steps);
                thread.first_turn = thread.turns;
            }
            return Ok(());
        }
        thread.first_step = None;
        let cache = self.spaces.entry(key).or_default().cache.take();
        if cache.is_none() {
            // The caches of ended processes are large.
            self.forget_ended(kernel);
        }
        let Some(cache) = cache.or_else(|| tracee.map_code_cache(tracer)) else {
            // Only an endless loop cannot do without.
            return if is_counted { Err(NoSpace) } else { Ok(()) };
        };
        let budget = SLICE_INSTRUCTIONS / 2 + kernel.scheduler.chance.below(SLICE_INSTRUCTIONS);
        self.slow_budget = (!is_counted).then_some(budget);
        tracer.counter = Some(Counter { budget, cache });
        Ok(())
    }

    /// Takes the counter back. Returns the time that the turn has taken, if any.
    pub(super) fn end_turn(
        &mut self,
        kernel: &Kernel,
        id: ThreadId,
        (tracee, tracer): (&mut Tracee, &mut Tracer),
        stop: Stop,
        reads_clock: bool,
    ) -> Option<Pause> {
        let key = space_of(kernel, id);
        let thread = self.threads.entry((key, id)).or_default();
        if reads_clock {
            self.slow_machine.note_reading(kernel, key, tracee);
        } else {
            thread.first_step = None;
            thread.is_in_endless_turn &= stop != Stop::Call;
        }
        thread.spins += u32::from(stop == Stop::Spinning);
        let Some(counter) = tracer.counter.take() else {
            return self.slow_machine.charge(kernel, 0, stop).map(Pause::OfSlowMachine);
        };
        let space = self.spaces.entry(key).or_default();
        space.cache = Some(counter.cache);
        if let Some(budget) = self.slow_budget {
            let instructions = budget.saturating_sub(counter.budget);
            return self.slow_machine.charge(kernel, instructions, stop).map(Pause::OfSlowMachine);
        }
        if stop != Stop::Preempted {
            thread.turns_away += 1;
            return None;
        }
        let place = place_of(tracee);
        let loops = self.by_command.entry(space.command(tracee).to_vec()).or_default();
        if thread.is_in_endless_turn {
            loops.places.insert(place);
        }
        thread.slices += 1;
        if RECHECKS.contains(&thread.slices) {
            thread.turns_away = MAX_TURNS_AWAY;
            thread.is_in_endless_turn = false;
            Some(Pause::InLoop(SLICE_TIME))
        } else if thread.is_planned || loops.places.contains(&place) {
            thread.turns_away = 0;
            let keeps_pace = kernel.world.config.computing_threads.iter().any(|it| it.keeps_pace);
            Some(Pause::InLoop(space.next_slice_time(kernel.now(), keeps_pace)))
        } else {
            thread.turns_away += TURNS_PER_SLICE;
            Some(Pause::InLoop(SLICE_TIME))
        }
    }

    /// The first step that another attempt may count, if this turn or a later one is found endless.
    pub(super) fn first_uncertain_step(&self, kernel: &Kernel) -> u64 {
        let steps = self.threads.iter().filter_map(|((_, id), thread)| {
            thread.first_step.filter(|_| kernel.processes.thread(*id).is_some())
        });
        steps.fold(kernel.world.steps, u64::min)
    }

    /// Describes the present turn, which has turned out to be endless.
    pub(super) fn endless_turn(
        &self,
        kernel: &Kernel,
        id: ThreadId,
        tracee: &Tracee,
        is_proven: bool,
    ) -> EndlessTurn {
        let thread = &self.threads[&(space_of(kernel, id), id)];
        let mut kind = kind_of(kernel, id, tracee);
        if kind.name.is_some() {
            kind.after_turns = (thread.first_turn * 3 / 4).saturating_sub(MARGIN_TURNS);
        }
        EndlessTurn {
            step: thread.first_step.unwrap_or(kernel.world.steps),
            found_at: kernel.now(),
            unproven: (!is_proven).then_some(kind),
        }
    }

    fn forget_ended(&mut self, kernel: &Kernel) {
        let alive = BTreeSet::from_iter(kernel.processes.all().map(|(_, it)| it.address_space));
        self.spaces.retain(|space, _| alive.contains(space));
        self.threads.retain(|(space, id), _| {
            alive.contains(space) && kernel.processes.thread(*id).is_some()
        });
        self.kept_records = self.threads.len();
    }
}

impl Space {
    fn command(&mut self, tracee: &Tracee) -> &[u8] {
        self.command.get_or_insert_with(|| {
            tracee.update_real_memory();
            std::fs::read(format!("/proc/{}/cmdline", tracee.tid)).unwrap_or_default()
        })
    }

    fn next_slice_time(&mut self, now: WorldTime, keeps_pace: bool) -> Nanos {
        // The growth goes back while no loop runs, so a stall does not undo all of it.
        let idle = now.since(self.computes_until).as_nanos();
        let computed = self.computed.as_nanos().saturating_sub(idle);
        let early = Nanos::from_nanos(computed / GROWTH).clamp(SLICE_TIME, PLATEAU);
        let late = Nanos::from_nanos(computed.saturating_sub(PLATEAU_LENGTH.as_nanos()) / GROWTH);
        let is_paced = keeps_pace && computed < PACED_TIME.as_nanos();
        let time = if is_paced { SLICE_TIME } else { late.clamp(early, MAX_SLICE_TIME) };
        // The slices of several threads overlap.
        let added = (now + time).since(self.computes_until.max(now));
        self.computed = Nanos::from_nanos(computed) + added;
        self.computes_until = self.computes_until.max(now + time);
        time
    }
}

/// It is the same on each machine.
fn place_of(tracee: &Tracee) -> u64 {
    tracee.registers.rip % Addresses::STRIDE / PLACE_BYTES
}

fn kind_of(kernel: &Kernel, id: ThreadId, tracee: &Tracee) -> ComputingThreads {
    // A goroutine moves from thread to thread.
    let is_go = tracee.program().ok().and_then(|it| Binary::at(&it)).is_some_and(|it| it.is_go());
    ComputingThreads {
        program: kernel.processes[kernel.processes[id].process].name.clone(),
        name: (!is_go).then(|| name_of(kernel, id, tracee)),
        after_turns: 0,
        keeps_pace: false,
    }
}

fn is_of_kind(kernel: &Kernel, id: ThreadId, tracee: &Tracee, kind: &ComputingThreads) -> bool {
    kind.program == kernel.processes[kernel.processes[id].process].name
        && kind.name.as_ref().is_none_or(|name| *name == name_of(kernel, id, tracee))
}

fn name_of(kernel: &Kernel, id: ThreadId, tracee: &Tracee) -> String {
    if id == kernel.processes[id].process.first_thread() {
        return ComputingThreads::FIRST.to_owned();
    }
    let name = std::fs::read(format!("/proc/{}/comm", tracee.tid)).unwrap_or_default();
    String::from_utf8_lossy(&name).trim_end().replace(|it: char| it.is_ascii_digit(), "")
}
