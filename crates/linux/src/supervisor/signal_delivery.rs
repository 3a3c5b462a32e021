//! Makes a thread run the handler of a signal.
//!
//! Masks and actions exist only in the simulated kernel. In Linux no thread blocks or ignores a
//! signal. That matters because breakpoints, single steps and trapped instructions reach the tracer
//! as signals that Linux forces on the thread: if one were blocked or ignored, Linux would unblock
//! it and forget its handler.
//!
//! Linux still builds a handler's frame. It knows the handlers of the signals that instructions
//! cause, since only it has their details. ptrace can pass on only some signals without unsafe code,
//! so one signal that no program uses stands in for all others: it gets the action of the signal
//! that is meant, and before the handler's first instruction its arguments are corrected.

use nix::libc;
use nix::sys::signal::Signal;
use syscalls::Sysno;

use super::abi::Siginfo;
use super::answer::OnSignal;
use super::call::Call;
use super::tracees::Tracees;
use crate::kernel::ids::ThreadId;
use crate::kernel::processes::Thread;
use crate::kernel::signals::{Disposition, Recipient, SignalAction, SignalInfo, SignalSet, bit};
use crate::kernel::{ExitStatus, Kernel};
use crate::tracee::Stop;

const CARRIER_SIGNAL: Signal = Signal::SIGSTKFLT;
/// The signals that an instruction causes.
const TRAPS: [Signal; 5] =
    [Signal::SIGSEGV, Signal::SIGBUS, Signal::SIGFPE, Signal::SIGILL, Signal::SIGTRAP];
const SET_BYTES: u64 = 8;
/// Where a `ucontext` has four words with details of the thread's last trap.
const LAST_TRAP_OFFSET: u64 = 192;
/// Where it has the mask that the return from a handler restores.
pub(super) const SAVED_MASK_OFFSET: u64 = 296;

fn has_pending_signals(kernel: &Kernel, id: ThreadId) -> bool {
    kernel.processes.thread(id).is_some_and(|it| kernel.signals.pending(id, it.process) != 0)
}

/// Delivers the pending signals to a thread that is about to run. One may end the thread's process.
pub(super) fn deliver(kernel: &mut Kernel, tracees: &mut Tracees, id: ThreadId) {
    if let Some(signal) = tracees[id].fault_signal.take() {
        deliver_trap(kernel, tracees, id, signal);
    }
    if !has_pending_signals(kernel, id) {
        return;
    }
    let (tracee, tracer) = tracees.get(id);
    tracee.complete_call(tracer);
    tracees.report_passed_call(kernel, id);
    // Each handler's frame lies on that of the one before, so the last one runs first.
    while has_pending_signals(kernel, id) {
        let mask = kernel.processes[id].mask;
        let Some(info) = next_handled_signal(kernel, tracees, id, mask) else { return };
        deliver_by_carrier(kernel, tracees, id, info, mask);
    }
}

/// Ends a call that would wait, if there is a signal for its thread. Returns whether the thread is
/// out of it.
pub(super) fn interrupt_call(
    kernel: &mut Kernel,
    tracees: &mut Tracees,
    id: ThreadId,
    on_signal: OnSignal,
) -> bool {
    if on_signal == OnSignal::Ignore || !has_pending_signals(kernel, id) {
        return false;
    }
    let in_call = kernel.scheduler.call(id).and_then(|call| call.mask);
    let mask = in_call.unwrap_or(kernel.processes[id].mask);
    let Some(info) = next_handled_signal(kernel, tracees, id, mask) else {
        return kernel.processes.thread(id).is_none();
    };
    Call::new(kernel, tracees, id).end_wait();
    let action = kernel.signals.action(kernel.processes[id].process, info.signal);
    match on_signal == OnSignal::Restart && action.has(libc::SA_RESTART) {
        true => tracees[id].tracee.repeat_call(),
        false => tracees[id].tracee.answer(-i64::from(libc::EINTR)),
    }
    kernel.scheduler.interrupt_call(id);
    deliver_by_carrier(kernel, tracees, id, info, mask);
    true
}

/// Takes signals until one has a handler. One of the others may end the process.
fn next_handled_signal(
    kernel: &mut Kernel,
    tracees: &mut Tracees,
    id: ThreadId,
    mask: SignalSet,
) -> Option<SignalInfo> {
    let process = kernel.processes[id].process;
    // Linux prefers a process's first thread, and some programs count on that.
    let first = process.first_thread();
    let is_left_to_it = first == id || kernel.processes[first].has_exited;
    let shared = if is_left_to_it { !mask } else { !mask & kernel.processes[first].mask };
    loop {
        let own = kernel.take_signal(Recipient::Thread(id), !mask);
        let info = own.or_else(|| kernel.take_signal(Recipient::Process(process), shared))?;
        report(kernel, tracees, id, info);
        match kernel.signals.disposition(process, info.signal) {
            Disposition::Ignore => {}
            Disposition::Handle => return Some(info),
            Disposition::Terminate => {
                kernel.end_process(process, ExitStatus(info.signal));
                return None;
            }
        }
    }
}

fn report(kernel: &Kernel, tracees: &mut Tracees, id: ThreadId, info: SignalInfo) {
    if let Some(strace) = &mut tracees.strace {
        strace.note_signal(kernel, id, info);
    }
}

/// Delivers the signal of an instruction, at which the thread has stopped. It cannot wait, so it
/// ends the process unless a handler can run.
fn deliver_trap(kernel: &mut Kernel, tracees: &mut Tracees, id: ThreadId, trap: Signal) {
    let Thread { process, mask, .. } = kernel.processes[id];
    let signal = trap as i32;
    if tracees.is_straced(id) {
        let info = SignalInfo::new(signal, tracees[id].tracee.signal_code(), 0, 0);
        report(kernel, tracees, id, info);
    }
    let is_handled = kernel.signals.disposition(process, signal) == Disposition::Handle;
    if is_handled && mask & bit(signal) == 0 {
        enter_handler(kernel, tracees, id, trap, signal, mask);
    } else {
        kernel.end_process(process, ExitStatus(signal));
    }
}

/// Delivers a signal of the simulation. `mask` is what the thread blocks meanwhile.
fn deliver_by_carrier(
    kernel: &mut Kernel,
    tracees: &mut Tracees,
    id: ThreadId,
    info: SignalInfo,
    mask: SignalSet,
) {
    let carrier = CARRIER_SIGNAL as i32;
    let process = kernel.processes[id].process;
    let user = kernel.processes[process].credentials.user.real;
    set_real_handler(tracees, id, carrier, kernel.signals.action(process, info.signal));
    let (tracee, tracer) = tracees.get(id);
    tracee.execute(tracer, Sysno::tkill, &[tracee.tid.as_raw() as u64, carrier as u64]);
    if tracee.resume(tracer, &mut |_| 0) == Stop::Signal(carrier)
        && enter_handler(kernel, tracees, id, CARRIER_SIGNAL, info.signal, mask)
    {
        let tracee = &mut tracees[id].tracee;
        let memory = tracee.memory();
        tracee.registers_mut().rdi = info.signal as u64;
        let _ = memory.write(tracee.registers.rsi, bytemuck::bytes_of(&Siginfo::new(info, user)));
        // The last trap may have been a breakpoint.
        let _ = memory.write_words(tracee.registers.rdx + LAST_TRAP_OFFSET, [0; 4]);
    }
}

/// Passes on the `real` signal at which the thread has stopped, and leaves the thread before the
/// first instruction of the handler of `signal`. Returns false if the frame has no room.
fn enter_handler(
    kernel: &mut Kernel,
    tracees: &mut Tracees,
    id: ThreadId,
    real: Signal,
    signal: i32,
    mask: SignalSet,
) -> bool {
    let Thread { process, mask: saved_mask, .. } = kernel.processes[id];
    let action = kernel.signals.action(process, signal);
    if action.has(libc::SA_RESETHAND) {
        kernel.signals.reset_handler(process, signal);
    }
    let (tracee, tracer) = tracees.get(id);
    match tracee.enter_handler(tracer, real) {
        Stop::Signal(libc::SIGTRAP) => {
            let saved_at = tracee.registers.rdx + SAVED_MASK_OFFSET;
            let _ = tracee.memory().write_words(saved_at, [saved_mask]);
            let own = if action.has(libc::SA_NODEFER) { 0 } else { bit(signal) };
            kernel.set_mask(id, mask | action.mask | own);
            return true;
        }
        Stop::Signal(libc::SIGSEGV) if signal != libc::SIGSEGV => {
            deliver_trap(kernel, tracees, id, Signal::SIGSEGV);
        }
        _ => kernel.end_process(process, ExitStatus(libc::SIGSEGV)),
    }
    false
}

/// Gives Linux the handler of an action, without anything that would block a signal or reset it.
pub(super) fn set_real_handler(
    tracees: &mut Tracees,
    id: ThreadId,
    signal: i32,
    action: SignalAction,
) {
    let flags = (action.flags as i32 | libc::SA_NODEFER) & !libc::SA_RESETHAND;
    let action = SignalAction { flags: flags as u64, mask: 0, ..action };
    let scratch = tracees[id].scratch;
    let (tracee, tracer) = tracees.get(id);
    let _ = tracee.memory().write(scratch, bytemuck::bytes_of(&action));
    tracee.execute(tracer, Sysno::rt_sigaction, &[signal as u64, scratch, 0, SET_BYTES]);
}

/// The signal that Linux is about to give a thread, unless it comes from outside of the simulation.
pub(super) fn as_trap(signal: i32) -> Option<Signal> {
    TRAPS.into_iter().find(|trap| *trap as i32 == signal)
}
