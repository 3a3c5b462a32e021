//! Real threads under ptrace: starts them, stops them at their system calls, and makes them carry
//! out others.
//!
//! This module knows nothing of the simulation. A thread runs only within [`Tracee::resume`] and
//! [`Tracee::execute`], so at most one runs at a time. Those of a busy process may run as
//! [`resident`] ones instead.

mod batch;
mod breakpoints;
pub(crate) mod core_dump;
mod counting;
mod data_flow;
mod executable_memfd;
mod faults;
mod filter;
mod first_child;
mod fork;
mod host_layout;
mod initial_stack;
mod instructions;
mod launch;
mod layout;
mod limits;
mod memory;
mod memory_map;
mod outer_profile;
mod placement;
mod processors;
mod registers;
mod remapping;
mod resident;
mod shared_memory;
mod spin_loops;
mod stepping;
mod tracer;
mod trial;
mod untraced_calls;
mod vdso;
mod watchdog;

use std::io;
use std::sync::Arc;
use std::time::Duration;

use nix::errno::Errno;
use nix::libc::{self, user_regs_struct};
use nix::sys::ptrace;
use nix::sys::signal::Signal;
use nix::unistd::Pid;
use quorate_hooks::protocol::message_in;
use syscalls::Sysno;

pub(crate) use self::breakpoints::INT3;
pub(crate) use self::counting::{CodeCache, Counter};
pub(crate) use self::executable_memfd::executable_memfd;
use self::faults::InjectedFault;
#[cfg(test)]
pub(crate) use self::filter::UNTRACED_CALLS;
pub(crate) use self::fork::SavedProcess;
pub(crate) use self::initial_stack::AuxiliaryValues;
pub(crate) use self::instructions::{Destination, Replaced};
pub use self::launch::Program;
pub(crate) use self::launch::{launch, launch_without_program};
pub(crate) use self::layout::Addresses;
pub(crate) use self::limits::host_limit;
pub(crate) use self::memory::Memory;
pub(crate) use self::memory_map::{Mapping, create_code_copy};
pub(crate) use self::outer_profile::{NAMESPACE_FLAGS, can_reach_host};
use self::placement::Placement;
pub use self::processors::ProcessorClaim;
pub(crate) use self::registers::general_register;
pub use self::resident::Residency;
use self::resident::{Ahead, Reach, RealSpace, Residents, SpaceId};
pub(crate) use self::shared_memory::MemoryCopies;
pub use self::tracer::adopt_orphans;
pub(crate) use self::tracer::{Stop, Tracer};
pub(crate) use self::trial::Trial;
pub(crate) use self::untraced_calls::UntracedCall;
pub(crate) use self::vdso::{MAX_CLOCK_READS, SCRATCH_BYTES, SharedPages};
pub(crate) use self::watchdog::Stuck;

/// The length of the instruction `syscall`.
const SYSCALL_BYTES: u64 = 2;
/// In `orig_rax` it tells Linux that the thread is in no system call.
const NO_CALL: u64 = u64::MAX;
/// What `rax` holds at the beginning of each call.
const NO_RESULT_YET: u64 = -libc::ENOSYS as u64;
/// Only tracers see this error. Linux repeats such a call after it has delivered a signal.
const ERESTARTNOINTR: i64 = 513;

/// A thread that is stopped.
#[derive(Clone, Debug)]
pub(crate) struct Tracee {
    pub(crate) tid: Pid,
    /// The registers with which the thread goes on.
    pub(crate) registers: user_regs_struct,
    /// Whether Linux has other registers than these.
    is_dirty: bool,
    /// Whether the thread is stopped before a system call, which Linux carries out unless it is
    /// answered.
    is_before_call: bool,
    /// The number of its last system call.
    number: u64,
    /// The address of an instruction `syscall` in its memory.
    syscall_at: u64,
    /// Whether it has the seccomp filter yet.
    is_filtered: bool,
    /// Without one, Linux chooses the addresses of its mappings.
    placement: Option<Placement>,
    space: Arc<RealSpace>,
    /// It has one if it has run as a resident since its real thread has stopped.
    ahead: Option<Ahead>,
}

impl Tracee {
    /// A thread that has stopped, if it still exists.
    fn stopped(tid: Pid, syscall_at: u64) -> nix::Result<Tracee> {
        let registers = ptrace::getregs(tid)?;
        let number = registers.orig_rax;
        Ok(Tracee {
            tid,
            registers,
            is_dirty: false,
            is_before_call: false,
            number,
            syscall_at,
            is_filtered: true,
            placement: None,
            space: RealSpace::new(tid, 0),
            ahead: None,
        })
    }

    pub(crate) fn memory(&self) -> Memory {
        Memory::of(self.tid, self.space.id)
    }

    /// The descriptors that its process has in Linux.
    pub(crate) fn descriptors(&self) -> io::Result<Vec<u32>> {
        let links = std::fs::read_dir(format!("/proc/{}/fd", self.tid))?;
        links
            .map(|link| link?.file_name().to_string_lossy().parse().map_err(io::Error::other))
            .collect()
    }

    /// The number and the arguments of the system call or message at which it has stopped.
    pub(crate) fn call(&self) -> (u64, [u64; 6]) {
        (message_in(self.number).unwrap_or(self.number), arguments_in(&self.registers))
    }

    /// Whether Linux would carry out a system call if the thread went on.
    pub(crate) fn has_unanswered_call(&self) -> bool {
        self.is_before_call && self.registers.orig_rax != NO_CALL
    }

    pub(crate) fn is_returning_from_handler(&self) -> bool {
        self.has_unanswered_call() && self.number == Sysno::rt_sigreturn.id() as u64
    }

    /// Has Linux carry out the thread's own system call, if it stands before one that is not
    /// answered.
    pub(crate) fn complete_call(&mut self, tracer: &mut Tracer) {
        let (number, arguments) = self.call();
        if let Some(call) = Sysno::new(number as usize).filter(|_| self.has_unanswered_call()) {
            let result = self.execute(tracer, call, &arguments);
            match (call, ptrace::getregs(self.tid)) {
                (Sysno::rt_sigreturn, Ok(restored)) => self.registers = restored,
                _ => self.answer(result),
            }
        }
    }

    /// Ends the system call with this result, in the place of Linux.
    pub(crate) fn answer(&mut self, result: i64) {
        (self.registers.orig_rax, self.registers.rax) = (NO_CALL, result as u64);
        self.is_dirty = true;
    }

    /// Makes the thread repeat its system call when it goes on.
    pub(crate) fn repeat_call(&mut self) {
        self.registers.rip -= SYSCALL_BYTES;
        self.answer(self.number as i64);
    }

    /// The `si_code` of the signal at which it has stopped.
    pub(crate) fn signal_code(&self) -> i32 {
        self.try_signal_code().unwrap_or(libc::SI_KERNEL)
    }

    fn try_signal_code(&self) -> nix::Result<i32> {
        match &self.ahead {
            Some(ahead) => Ok(ahead.signal_code),
            None => ptrace::getsiginfo(self.tid).map(|info| info.si_code),
        }
    }

    /// Changes registers.
    pub(crate) fn registers_mut(&mut self) -> &mut user_regs_struct {
        self.is_dirty = true;
        &mut self.registers
    }

    /// Lets the thread run until its next system call or signal. It does not get the signal at
    /// which it has stopped. `choose` draws a number below the given one, if the thread spins.
    pub(crate) fn resume(
        &mut self,
        tracer: &mut Tracer,
        choose: &mut dyn FnMut(u64) -> u64,
    ) -> Stop {
        tracer.watchdog.restart();
        if let Some(mut counter) = tracer.counter.take() {
            let stop = self.resume_counted(tracer, &mut counter);
            tracer.counter = Some(counter);
            return stop;
        }
        let mut was_endless = false;
        loop {
            tracer.watchdog.allow_interruption();
            let stop = self.run_past_untraced_calls(tracer);
            // Only the watchdog sends this signal.
            let computed = match (stop, tracer.watchdog.take_interruption()) {
                (Stop::Signal(libc::SIGSTOP), Some(computed)) => computed,
                (Stop::Signal(libc::SIGSTOP), None) => continue,
                // If this swallows an interruption, the watchdog sends another.
                (Stop::Call, _) if self.call_to_place().is_some() => {
                    self.place_within_turn(tracer);
                    continue;
                }
                (Stop::Call, Some(_)) => return self.discard_interruption(tracer),
                _ => return stop,
            };
            match self.follow_loop(tracer, computed, choose) {
                Err(stop) => return stop,
                // In its first rounds a loop that only waits changes something too.
                Ok(true) if was_endless => return Stop::Endless { is_proven: true },
                _ if computed == Duration::MAX => return Stop::Endless { is_proven: false },
                Ok(is_endless) => was_endless |= is_endless,
            }
        }
    }

    /// The watchdog's signal has come too late, and would cut the thread's call short. So the thread
    /// leaves the call, which lets the signal arrive, and enters it again.
    fn discard_interruption(&mut self, tracer: &mut Tracer) -> Stop {
        self.execute_before_own_call(tracer, Sysno::getpid, &[]);
        Stop::Call
    }

    /// Passes on the signal at which the thread has stopped, and stops it again before the first
    /// instruction of the handler.
    pub(crate) fn enter_handler(&mut self, tracer: &mut Tracer, signal: Signal) -> Stop {
        self.run_to_stop(tracer, |tid| ptrace::step(tid, signal))
    }

    fn run_to_stop(&mut self, tracer: &mut Tracer, how: impl Fn(Pid) -> nix::Result<()>) -> Stop {
        self.evict();
        self.run_real_thread(tracer, how)
    }

    /// The same for code that touches no memory of the program's.
    fn run_real_thread(
        &mut self,
        tracer: &mut Tracer,
        how: impl Fn(Pid) -> nix::Result<()>,
    ) -> Stop {
        self.catch_up(tracer);
        // If a request fails, the thread was killed, which the wait reports.
        if std::mem::take(&mut self.is_dirty) {
            let _ = ptrace::setregs(self.tid, self.registers);
        }
        let _ = how(self.tid);
        let mut stop = tracer.wait_only_for(self.tid);
        self.registers = ptrace::getregs(self.tid).unwrap_or(self.registers);
        if self.is_trapped_call(stop) {
            stop = self.enter_trapped_call(tracer);
        }
        self.note_stop(stop);
        stop
    }

    fn note_stop(&mut self, stop: Stop) {
        self.is_before_call = stop == Stop::Call;
        if self.is_before_call {
            self.number = self.registers.orig_rax;
            self.syscall_at = self.registers.rip - SYSCALL_BYTES;
        }
    }

    /// Has Linux carry out a system call in this thread, and returns its result. The thread's own
    /// call is still to be answered afterwards.
    pub(crate) fn execute(&mut self, tracer: &mut Tracer, call: Sysno, arguments: &[u64]) -> i64 {
        let placed = self.place(tracer, call, arguments);
        placed.unwrap_or_else(|| self.execute_as_given(tracer, call, arguments))
    }

    fn execute_as_given(&mut self, tracer: &mut Tracer, call: Sysno, arguments: &[u64]) -> i64 {
        let stop = self.begin(tracer, call, arguments);
        self.result(stop)
    }

    /// Like [`Tracee::execute`], but the thread's own call can still be left to Linux afterwards.
    pub(crate) fn execute_before_own_call(
        &mut self,
        tracer: &mut Tracer,
        call: Sysno,
        arguments: &[u64],
    ) {
        let before = self.clone();
        self.execute(tracer, call, arguments);
        self.become_like(&before, tracer);
    }

    /// Like [`Tracee::execute`], but afterwards the thread stands at the same signal as before.
    pub(crate) fn execute_before_signal(
        &mut self,
        tracer: &mut Tracer,
        call: Sysno,
        arguments: &[u64],
    ) {
        // If a request fails, the thread was killed, which its next turn reports.
        let Ok(info) = ptrace::getsiginfo(self.tid) else { return };
        self.execute(tracer, call, arguments);
        self.stop_at_signal(tracer, &info);
    }

    /// Like [`Tracee::execute`], but returns early if the call creates a thread or replaces the
    /// program.
    pub(crate) fn begin(&mut self, tracer: &mut Tracer, call: Sysno, arguments: &[u64]) -> Stop {
        assert!(!self.is_filtered || can_reach_host(call), "HOST_CALLS lacks {call}");
        self.catch_up(tracer);
        let mut changed = self.registers;
        let user_regs_struct { rdi, rsi, rdx, r10, r8, r9, .. } = &mut changed;
        for (register, argument) in [rdi, rsi, rdx, r10, r8, r9].into_iter().zip(arguments) {
            *register = *argument;
        }
        let reach = Reach::of(call, arguments_in(&changed));
        Residents::with(|it| it.before_call(&self.space, &reach));
        let (number, was_before_call) = (call.id() as u64, self.is_before_call);
        if was_before_call {
            changed.orig_rax = number;
        } else {
            (changed.rip, changed.rax, changed.orig_rax) = (self.syscall_at, number, NO_CALL);
        }
        (self.is_before_call, self.is_dirty) = (false, true);
        let _ = ptrace::setregs(self.tid, changed);
        tracer.watchdog.restart();
        if !was_before_call && let gone @ Stop::Gone(_) = self.enter_call(tracer, call) {
            return gone;
        }
        let wait = match call {
            Sysno::execve | Sysno::execveat => Tracer::wait_for,
            _ => Tracer::wait_only_for,
        };
        let stop = self.next_boundary(tracer, wait);
        Residents::with(|it| it.after_call(&self.space, &reach));
        let spawns = matches!(call, Sysno::clone | Sysno::clone3 | Sysno::fork | Sysno::vfork);
        // A late signal of the watchdog may be pending, which was meant for another thread.
        if spawns && stop == Stop::CallBoundary && self.result(stop) == -ERESTARTNOINTR {
            return self.begin(tracer, call, arguments);
        }
        stop
    }

    /// Runs to the beginning of a call. If the filter stops the thread there, no other stop is needed.
    fn enter_call(&mut self, tracer: &mut Tracer, call: Sysno) -> Stop {
        if !self.is_filtered || !filter::is_always_traced(call) {
            return self.next_boundary(tracer, Tracer::wait_only_for);
        }
        loop {
            let _ = ptrace::cont(self.tid, None);
            let stop = tracer.wait_only_for(self.tid);
            if let stop @ (Stop::Call | Stop::Gone(_)) = self.end_at_fault(tracer, stop) {
                return stop;
            }
        }
    }

    /// Waits for the end of a call that [`Tracee::begin`] has left under way.
    pub(crate) fn finish(&mut self, tracer: &mut Tracer) -> i64 {
        let stop = self.next_boundary(tracer, Tracer::wait_only_for);
        self.result(stop)
    }

    /// The result of a call that has led to this stop.
    pub(crate) fn result(&self, stop: Stop) -> i64 {
        let registers = ptrace::getregs(self.tid).ok().filter(|_| stop == Stop::CallBoundary);
        registers.map_or(-i64::from(libc::EINTR), |registers| registers.rax as i64)
    }

    /// Runs to the beginning or the end of a system call, or to an event within it.
    fn next_boundary(&mut self, tracer: &mut Tracer, wait: fn(&mut Tracer, Pid) -> Stop) -> Stop {
        loop {
            let _ = ptrace::syscall(self.tid, None);
            let stop = wait(tracer, self.tid);
            match self.end_at_fault(tracer, stop) {
                // No signal of the simulation is under way now.
                Stop::Call | Stop::Signal(_) | Stop::Interrupted => {}
                Stop::Exec(leader) => {
                    self.tid = leader;
                    return Stop::Exec(leader);
                }
                stop => return stop,
            }
        }
    }

    /// The thread that this one has just made. It returns from the call with this one's registers.
    pub(crate) fn child(&self, tracer: &mut Tracer, tid: Pid) -> nix::Result<Tracee> {
        tracer.wait_only_for(tid);
        let mut child = Tracee::stopped(tid, self.syscall_at)?;
        let user_regs_struct { rsp, fs_base, rdi: clone_flags, .. } = child.registers;
        child.placement = self.placement.as_ref().map(|it| it.for_child(clone_flags));
        child.space = match clone_flags as i32 & libc::CLONE_VM {
            0 => self.space.forked(tid),
            _ => Arc::clone(&self.space),
        };
        child.registers = user_regs_struct { rsp, fs_base, ..self.registers };
        child.answer(0);
        Ok(child)
    }
}

fn arguments_in(registers: &user_regs_struct) -> [u64; 6] {
    let user_regs_struct { rdi, rsi, rdx, r10, r8, r9, .. } = *registers;
    [rdi, rsi, rdx, r10, r8, r9]
}

/// Converts the result of a call that a thread was made to carry out.
fn errno_result(result: i64) -> nix::Result<u64> {
    match result {
        -4095..0 => Err(Errno::from_raw(-result as i32)),
        _ => Ok(result as u64),
    }
}

fn io_result(result: i64) -> io::Result<u64> {
    Ok(errno_result(result)?)
}
