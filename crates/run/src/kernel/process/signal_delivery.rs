//! Makes a thread run the handler of a signal.
//!
//! Linux builds the handler's frame. ptrace can pass on only some signals without unsafe code, so
//! one signal that no program uses stands in for all: it gets the action of the signal that is
//! meant, and before the handler's first instruction its arguments are corrected.

use nix::libc;
use nix::sys::signal::Signal;
use syscalls::Sysno;

use super::ThreadId;
use super::signals::{SignalInfo, bit};
use crate::kernel::scheduler::OnSignal;
use crate::kernel::syscall_result::has;
use crate::kernel::{ExitStatus, Kernel};
use crate::tracee::Stop;

const CARRIER_SIGNAL: Signal = Signal::SIGSTKFLT;
/// Without a handler these signals do nothing. A process has no terminal here, so none of them
/// stops it.
const IGNORED_SIGNALS: u64 = bit(libc::SIGCHLD)
    | bit(libc::SIGCONT)
    | bit(libc::SIGSTOP)
    | bit(libc::SIGURG)
    | bit(libc::SIGWINCH)
    | bit(libc::SIGTSTP)
    | bit(libc::SIGTTIN)
    | bit(libc::SIGTTOU);
/// The signals that an instruction causes.
const TRAPS: [Signal; 5] =
    [Signal::SIGSEGV, Signal::SIGBUS, Signal::SIGFPE, Signal::SIGILL, Signal::SIGTRAP];
const SET_BYTES: u64 = 8;
const RDTSC: &[u8] = &[0x0f, 0x31];
const RDTSCP: &[u8] = &[0x0f, 0x01, 0xf9];

impl Kernel {
    /// Delivers a pending signal to a thread that is about to run. It may end the thread's process.
    pub(in crate::kernel) fn deliver_signal(&mut self, id: ThreadId) {
        if !self.has_pending_signals(id) || self.threads[id].fault_signal.is_some() {
            return;
        }
        // The call may change the mask.
        self.threads[id].tracee.complete_call(&mut self.tracer);
        let mask = self.mask(id);
        if let Some(info) = self.next_handled_signal(id, mask) {
            self.enter_handler(id, info, mask);
        }
    }

    /// Ends a call that would wait, if there is a signal for its thread. Returns whether the thread
    /// is out of it.
    pub(in crate::kernel) fn interrupt_call(&mut self, id: ThreadId, on_signal: OnSignal) -> bool {
        if !self.has_pending_signals(id) {
            return false;
        }
        let mask = self.threads[id]
            .call
            .as_ref()
            .and_then(|call| call.mask)
            .unwrap_or_else(|| self.mask(id));
        let Some(info) = self.next_handled_signal(id, mask) else {
            return !self.threads.contains_key(&id);
        };
        let thread = &mut self.threads[id];
        let action = self.processes[thread.process].action(info.signal);
        match on_signal == OnSignal::Restart && has(action.flags, libc::SA_RESTART) {
            true => thread.tracee.repeat_call(),
            false => thread.tracee.answer(-i64::from(libc::EINTR)),
        }
        thread.call = None;
        thread.wait.keys.clear();
        self.enter_handler(id, info, mask);
        true
    }

    /// The signals that a thread blocks.
    fn mask(&self, id: ThreadId) -> u64 {
        let status = std::fs::read(self.host_proc(id).join("status")).unwrap_or_default();
        let status = String::from_utf8_lossy(&status);
        let digits = status.lines().find_map(|line| line.strip_prefix("SigBlk:"));
        digits.and_then(|digits| u64::from_str_radix(digits.trim(), 16).ok()).unwrap_or(0)
    }

    /// Takes signals until one has a handler. One of the others may end the process.
    fn next_handled_signal(&mut self, id: ThreadId, mask: u64) -> Option<SignalInfo> {
        let process = self.threads[id].process;
        // Linux prefers a process's first thread, and some programs count on that.
        let first = ThreadId(process.0);
        let is_left_to_it = first == id || self.threads[first].has_exited;
        let shared = if is_left_to_it { !mask } else { !mask & self.mask(first) };
        while let Some(info) = self.take_signal(id, !mask, shared) {
            match self.processes[process].action(info.signal).handler as usize {
                libc::SIG_IGN => {}
                libc::SIG_DFL if IGNORED_SIGNALS & bit(info.signal) != 0 => {}
                libc::SIG_DFL => {
                    self.end_process(process, ExitStatus(info.signal));
                    return None;
                }
                _ => return Some(info),
            }
        }
        None
    }

    /// Leaves the thread before the first instruction of the handler. `mask` is what the thread
    /// blocks meanwhile.
    fn enter_handler(&mut self, id: ThreadId, info: SignalInfo, mask: u64) {
        let stand_in = CARRIER_SIGNAL as i32;
        let is_blocked = self.mask(id) & bit(stand_in) != 0;
        let (thread, tracer) = (&mut self.threads[id], &mut self.tracer);
        let (process, tracee) = (&mut self.processes[thread.process], &mut thread.tracee);
        let action = process.action(info.signal);
        if has(action.flags, libc::SA_RESETHAND) {
            process.actions.remove(&info.signal);
        }
        let own = if has(action.flags, libc::SA_NODEFER) { 0 } else { bit(info.signal) };
        let flags = action.flags | libc::SA_NODEFER as u64;
        let arguments =
            [action.handler, flags, action.restorer, action.mask | own, mask & !bit(stand_in)];
        let _ = tracee.memory().write_words(process.scratch, arguments);
        tracee.execute(
            tracer,
            Sysno::rt_sigaction,
            &[stand_in as u64, process.scratch, 0, SET_BYTES],
        );
        tracee.execute(tracer, Sysno::tkill, &[tracee.tid.as_raw() as u64, stand_in as u64]);
        if is_blocked {
            // This call ends at once, and the handler's return restores the thread's own mask.
            tracee.execute(tracer, Sysno::rt_sigsuspend, &[process.scratch + 32, SET_BYTES]);
        }
        if tracee.resume(tracer, None, &mut |_| 0) == Stop::Signal(stand_in) {
            tracee.enter_handler(tracer, CARRIER_SIGNAL);
            tracee.registers_mut().rdi = info.signal as u64;
            let _ = tracee.memory().write_words(tracee.registers.rsi, info.encode());
        }
    }

    /// Linux is about to give a thread a signal. Those from outside of the simulation are dropped.
    pub(in crate::kernel) fn handle_trap(&mut self, id: ThreadId, signal: i32) {
        let thread = &mut self.threads[id];
        let (memory, at) = (thread.tracee.memory(), thread.tracee.registers.rip);
        let is_next = |instruction: &&[u8]| {
            memory.read(at, instruction.len()).is_ok_and(|it| it == *instruction)
        };
        let Some(instruction) =
            [RDTSC, RDTSCP].into_iter().find(is_next).filter(|_| signal == libc::SIGSEGV)
        else {
            thread.fault_signal = TRAPS.into_iter().find(|trap| *trap as i32 == signal);
            return;
        };
        // The time stamp counter counts nanoseconds.
        let ticks = self.machines[thread.node.index()].monotonic(self.now);
        let registers = thread.tracee.registers_mut();
        (registers.rax, registers.rdx) = (ticks & 0xffff_ffff, ticks >> 32);
        registers.rip += instruction.len() as u64;
        if instruction == RDTSCP {
            registers.rcx = 0;
        }
    }
}
