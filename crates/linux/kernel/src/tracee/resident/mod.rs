//! Lets a busy process run within the tracer's own address space, where a system call needs no
//! switch of process. Such a process is *resident*.
//!
//! It is only a faster way to the same stops, so nothing above [`Tracee`] can tell. The real process
//! stays stopped, and keeps the descriptors and the list of mappings. The tracer has a copy of its
//! memory, in which the writable pages are newer. A thread that has run there is *ahead* of its real one.
//!
//! | what comes | what happens |
//! | --- | --- |
//! | a simulated call, a breakpoint, `rdtsc` | the thread stops as under ptrace |
//! | a call for Linux, if its [`reach`] is known | the real thread carries it out, and the copy follows |
//! | any other call, a fault, a signal, 20 ms without a stop | the process is *evicted*: it gets its memory back, and goes on under ptrace |
//! | what cannot be repeated there, such as a trap of its own single step | the process is *lost*, and the run has to begin again |
//!
//! Two processes with the same addresses cannot be resident together. So each machine has
//! [its own](super::layout::Addresses), and its busiest process gets them. Protection keys keep
//! residents out of each other's memory. Without those, only one process is resident at a time.
//!
//! # Limits
//!
//! A wild access faults as it would in the real process, unless it hits quorate's own memory, which
//! lies gigabytes away at random addresses. So ptrace alone confirms each failure, and repeats some of
//! the passes. That is also all that notices a call through the `vsyscall` page, which Linux does not
//! dispatch, and which only ancient C libraries use; and `rdpkru`, which `cpuid` does not offer.

mod accounts;
mod mapped_files;
mod memory_copy;
mod reach;
mod residents;

use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::Relaxed;

use nix::libc;
use nix::sys::ptrace;
use quorate_resident::{Exit, Vectors};
use syscalls::Sysno;

pub(super) use self::accounts::{RealSpace, SpaceId};
pub(super) use self::reach::Reach;
pub(super) use self::residents::Residents;
use super::breakpoints::TRAP_FLAG;
use super::filter::{self, Verdict};
use super::{NO_CALL, NO_RESULT_YET, SYSCALL_BYTES, Stop, Tracee, Tracer};

/// A turn that has lasted for this many ticks may be endless, which only ptrace can find out.
const MAX_TICKS: u32 = 2;

static IS_DISTRUSTED: AtomicBool = AtomicBool::new(false);

/// The permission for a run to have resident processes. It tells whether the run has had any.
#[derive(Clone, Debug, Default)]
pub struct Residency(Arc<AtomicBool>);

impl Residency {
    /// `None` once a run with residents has differed from the same run without.
    pub fn new() -> Option<Residency> {
        (!IS_DISTRUSTED.load(Relaxed)).then(Residency::default)
    }

    /// Leaves all further runs of this process to ptrace.
    pub fn distrust() {
        IS_DISTRUSTED.store(true, Relaxed);
    }

    pub fn was_used(&self) -> bool {
        self.0.load(Relaxed)
    }

    fn note_use(&self) {
        self.0.store(true, Relaxed);
    }
}

/// What a thread needs in order to bring its real one up to date.
#[derive(Clone, Debug)]
pub(super) struct Ahead {
    vectors: Vectors,
    /// Whether the real thread stands before a system call.
    is_in_call: bool,
    /// The `si_code` of its last signal.
    pub(super) signal_code: i32,
}

impl Tracee {
    /// Runs to the next stop, if the process is resident or can become so. `None` if the real thread
    /// has to go on from where this one is by then.
    pub(super) fn run_resident(&mut self, tracer: &mut Tracer) -> Option<Stop> {
        tracer.residency.as_ref()?;
        let may_move_in = self.is_before_call;
        let Some(began) = Residents::with(|it| it.begin_turn(&self.space, may_move_in, tracer))
        else {
            self.reach_of_passed_call().inspect(|reach| self.space.note_call(reach));
            return None;
        };
        loop {
            match self.reach_of_passed_call() {
                None => {}
                Some(Reach::Anything) => return None,
                Some(_) => self.leave_call_to_linux(tracer),
            }
            let (exit, ticks) = self.visit(0)?;
            match exit {
                Exit::Call => match self.stop_before_call() {
                    Verdict::Stop => return Some(Stop::Call),
                    Verdict::Answer(result) => self.answer(result),
                    Verdict::Pass => {}
                },
                Exit::Signal { number, code } => return self.stop_at(number, code),
                Exit::Tick => {}
            }
            if ticks.wrapping_sub(began) >= MAX_TICKS {
                Residents::with(|it| it.note_long_turn(&self.space));
                return None;
            }
        }
    }

    /// Carries out one instruction, if the process is resident and nothing else comes of it.
    pub(super) fn step_resident(&mut self) -> Option<Stop> {
        // After a call, Linux ends a step at once.
        if self.is_before_call {
            return None;
        }
        let before = self.registers;
        loop {
            match self.visit(TRAP_FLAG)?.0 {
                Exit::Signal { number: libc::SIGTRAP, code: libc::TRAP_TRACE } => {
                    return Some(Stop::Signal(libc::SIGTRAP));
                }
                Exit::Tick => self.registers.eflags &= !TRAP_FLAG,
                // The instruction has had no effect.
                Exit::Call | Exit::Signal { .. } => {
                    self.registers = libc::user_regs_struct { orig_rax: NO_CALL, ..before };
                    return None;
                }
            }
        }
    }

    /// Has the real thread cause the signal at which this one has stopped. Only Linux can deliver it.
    pub(crate) fn repeat_signal_in_linux(&mut self, tracer: &mut Tracer, signal: i32) {
        if self.ahead.is_none() {
            return;
        }
        self.registers.rip -= u64::from(signal == libc::SIGTRAP);
        let mut stops =
            std::iter::repeat_with(|| self.run_to_stop(tracer, |tid| ptrace::cont(tid, None)));
        if stops.find(|stop| *stop != Stop::Signal(libc::SIGSTOP)) != Some(Stop::Signal(signal)) {
            Residents::with(|it| it.lose(&self.space));
        }
    }

    /// Has to come before Linux reads the memory of its process, as for `/proc/PID/cmdline`.
    pub(crate) fn update_real_memory(&self) {
        Residents::with(|it| it.before_call(&self.space, &Reach::Fork));
    }

    /// Leaves its memory to Linux for good, which may then read it at any time.
    pub(crate) fn stay_real(&self) {
        self.evict();
        self.space.bar();
    }

    /// Ends the stay of its process, if that is resident.
    pub(super) fn evict(&self) {
        Residents::with(|it| it.move_out(&self.space));
    }

    /// Gives the real thread this one's vector registers, and its kind of stop.
    pub(super) fn catch_up(&mut self, tracer: &mut Tracer) {
        let Some(Ahead { vectors, is_in_call, .. }) = self.ahead.take() else { return };
        // The instruction may be one that the program has generated.
        let instruction = Reach::bytes([(self.syscall_at, SYSCALL_BYTES)]);
        Residents::with(|it| it.before_call(&self.space, &instruction));
        // If a request fails, the thread was killed, which its next wait reports.
        let _ = vectors.give_to(self.tid.as_raw());
        self.is_dirty = true;
        if is_in_call != self.is_before_call {
            let (rip, rax) = (self.syscall_at, Sysno::getpid.id() as u64);
            let entering = libc::user_regs_struct { rip, rax, orig_rax: NO_CALL, ..self.registers };
            let _ = ptrace::setregs(self.tid, entering);
            match is_in_call {
                true => self.next_boundary(tracer, Tracer::wait_only_for),
                false => self.enter_call(tracer, Sysno::getpid),
            };
        }
    }

    /// Runs in the copy, with these further flags. Returns the host's ticks too.
    fn visit(&mut self, flags: u64) -> Option<(Exit, u32)> {
        if self.registers.gs_base != 0 || self.registers.eflags & TRAP_FLAG != 0 {
            return None;
        }
        Residents::with(|residents| {
            let (space, host) = residents.memory_of(self.space.id)?;
            if self.ahead.is_none() {
                let vectors = Vectors::of(self.tid.as_raw()).ok()?;
                self.ahead =
                    Some(Ahead { vectors, is_in_call: self.is_before_call, signal_code: 0 });
            }
            let ahead = self.ahead.as_mut()?;
            (self.registers.orig_rax, self.is_before_call) = (NO_CALL, false);
            self.registers.eflags |= flags;
            let exit = host.run(space, &mut self.registers, &mut ahead.vectors);
            if let Exit::Signal { code, .. } = exit {
                ahead.signal_code = code;
            }
            Some((exit, host.ticks()))
        })
    }

    /// Takes the state in which Linux asks the filter about a call, and returns what that says.
    fn stop_before_call(&mut self) -> Verdict {
        self.registers.orig_rax = std::mem::replace(&mut self.registers.rax, NO_RESULT_YET);
        self.note_stop(Stop::Call);
        filter::verdict(self.number, self.call().1)
    }

    /// That of the call which Linux would carry out if the thread went on.
    fn reach_of_passed_call(&self) -> Option<Reach> {
        let (number, arguments) = self.has_unanswered_call().then(|| self.call())?;
        Some(Sysno::new(number as usize).map_or(Reach::Anything, |it| Reach::of(it, arguments)))
    }

    /// Has the real thread carry out that call, if its reach is known.
    fn leave_call_to_linux(&mut self, tracer: &mut Tracer) {
        let (number, arguments) = self.call();
        let call = Sysno::from(number as u32);
        let result = tracer.within_turn(|tracer| self.execute_as_given(tracer, call, &arguments));
        self.answer(result);
    }

    /// The stop for a signal that the supervisor may deal with itself. For any other one, the thread
    /// stands before the instruction that will cause it again.
    fn stop_at(&mut self, signal: i32, code: i32) -> Option<Stop> {
        match (signal, code) {
            (libc::SIGSEGV, libc::SI_KERNEL) => return Some(Stop::Signal(signal)),
            (libc::SIGTRAP, libc::SI_KERNEL) if self.is_after_int3() => {
                return Some(Stop::Signal(signal));
            }
            // `int 3` and `int 0x80` are as long as `syscall`.
            (libc::SIGTRAP, libc::SI_KERNEL) | (libc::SIGSYS, 1..) => {
                self.registers.rip -= SYSCALL_BYTES
            }
            (libc::SIGTRAP, 1..) => Residents::with(|it| it.lose(&self.space)),
            _ => {}
        }
        None
    }
}
