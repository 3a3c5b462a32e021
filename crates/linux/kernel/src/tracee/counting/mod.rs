//! Runs a thread for an exact number of instructions, without the processor's counters.
//!
//! The thread runs copies of its code that count, as under a dynamic binary translator. It carries
//! out in their own place, one by one, the instructions that stop it or fault, and the last few of
//! its budget. So at each stop it is in its own code with its own registers, and the count depends
//! neither on which copies exist, nor on breakpoints, nor on a debugger's steps.

mod code_cache;
mod layout;
mod translation;

use nix::libc;
use nix::sys::ptrace;
use syscalls::Sysno;

pub(crate) use self::code_cache::CodeCache;
use self::layout::{BORROWED, COPIES, END, ENTER, EXIT, NEXT, SAVED_RAX, START};
use super::breakpoints::TRAP_FLAG;
use super::registers::general_register;
use super::{Stop, Tracee, Tracer};

/// With the check of alignment, a copy would fault as it compares itself with its original.
const FLAGS_FOR_STEPS: u64 = TRAP_FLAG | ALIGNMENT_CHECK_FLAG;
const ALIGNMENT_CHECK_FLAG: u64 = 1 << 18;

/// While the tracer has one, it counts all that the thread carries out.
#[derive(Debug)]
pub(crate) struct Counter {
    /// The thread stops with [`Stop::Preempted`] when this is used up.
    pub(crate) budget: u64,
    pub(crate) cache: CodeCache,
}

impl Tracee {
    /// Gives the process the memory of an empty cache, unless it has no room for that.
    pub(crate) fn map_code_cache(&mut self, tracer: &mut Tracer) -> Option<CodeCache> {
        self.complete_call(tracer);
        let routines = layout::routines();
        // It may have a full cache, or that of its parent.
        let is_ours = self.memory().read(ENTER, routines.len()).is_ok_and(|it| it == routines);
        let placement = if is_ours { libc::MAP_FIXED } else { libc::MAP_FIXED_NOREPLACE };
        let flags = libc::MAP_PRIVATE | libc::MAP_ANONYMOUS | libc::MAP_NORESERVE | placement;
        let protection = libc::PROT_READ | libc::PROT_WRITE | libc::PROT_EXEC;
        let arguments = [START, END - START, protection as u64, flags as u64, u64::MAX, 0];
        self.try_execute(tracer, Sysno::mmap, &arguments).ok().filter(|at| *at == START)?;
        self.memory().write(ENTER, &routines).ok()?;
        Some(CodeCache::default())
    }

    /// Returns the thread's next stop. The tracer must not have the counter meanwhile.
    pub(super) fn resume_counted(&mut self, tracer: &mut Tracer, counter: &mut Counter) -> Stop {
        self.complete_call(tracer);
        while counter.budget > 0 {
            if let Err(stop) = self.advance(tracer, counter) {
                return stop;
            }
        }
        Stop::Preempted
    }

    fn advance(&mut self, tracer: &mut Tracer, counter: &mut Counter) -> Result<(), Stop> {
        if !counter.cache.has_room() {
            counter.cache = self.map_code_cache(tracer).ok_or(Stop::Gone(libc::SIGKILL))?;
        }
        let cost = counter.cache.prepare(self.memory(), self.registers.rip);
        let can_run_copy = cost.is_some_and(|it| it <= counter.budget)
            && self.registers.eflags & FLAGS_FOR_STEPS == 0;
        if can_run_copy && self.run_copies(tracer, counter)? {
            return Ok(());
        }
        self.leave_call(tracer);
        self.step_counted(counter, |tracee| tracee.step_instruction(tracer))
    }

    /// Makes a step, and takes its instruction from the budget once that is complete.
    pub(super) fn step_counted(
        &mut self,
        counter: &mut Counter,
        step: impl FnOnce(&mut Tracee) -> Result<(), Stop>,
    ) -> Result<(), Stop> {
        let instruction = self.next_instruction();
        step(self)?;
        if !instruction.is_string_instruction() || self.registers.rip != instruction.ip() {
            counter.budget = counter.budget.saturating_sub(translation::cost(&instruction));
        }
        Ok(())
    }

    /// Runs copies until one is missing, outdated or beyond the budget. Returns false if an
    /// instruction has faulted instead, and has to do so again in its own place.
    fn run_copies(&mut self, tracer: &mut Tracer, counter: &mut Counter) -> Result<bool, Stop> {
        let memory = self.memory();
        let gone = |_| Stop::Gone(libc::SIGKILL);
        memory.write_words(NEXT, [self.registers.rip, counter.budget]).map_err(gone)?;
        self.registers_mut().rip = ENTER;
        let mut is_leaving = false;
        let fault = loop {
            match self.run_to_stop(tracer, |tid| ptrace::cont(tid, None)) {
                Stop::Signal(libc::SIGTRAP) if self.registers.rip < COPIES => break None,
                stop @ Stop::Signal(libc::SIGSEGV | libc::SIGBUS | libc::SIGFPE | libc::SIGILL) => {
                    match counter.cache.origin(self.registers.rip) {
                        Some(origin) => break Some(origin),
                        None if is_leaving => return Err(self.end_at_fault(tracer, stop)),
                        // The original is no longer mapped.
                        None => {
                            is_leaving = true;
                            self.registers_mut().rip = EXIT;
                        }
                    }
                }
                gone @ Stop::Gone(_) => return Err(gone),
                _ => {}
            }
        };
        let registers = self.registers_mut();
        [registers.rip, counter.budget] = memory.read_words(NEXT).map_err(gone)?;
        let Some(origin) = fault else { return Ok(true) };
        registers.rip = origin.address;
        counter.budget += origin.unspent;
        if origin.is_spilled {
            [registers.rax, registers.rcx] = memory.read_words(SAVED_RAX).map_err(gone)?;
        }
        if let Some(borrowed) = origin.borrowed {
            [*general_register(registers, borrowed.number())] =
                memory.read_words(BORROWED).map_err(gone)?;
        }
        Ok(false)
    }
}
