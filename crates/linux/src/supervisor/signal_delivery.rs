//! Makes a thread run the handler of a signal.
//!
//! Linux builds the handler's frame. ptrace can pass on only some signals without unsafe code, so
//! one signal that no program uses stands in for all: it gets the action of the signal that is
//! meant, and before the handler's first instruction its arguments are corrected.

use nix::libc;
use nix::sys::signal::Signal;
use syscalls::Sysno;

use super::abi::Siginfo;
use super::answer::OnSignal;
use super::tracees::Tracees;
use crate::kernel::ids::ThreadId;
use crate::kernel::signals::{Disposition, Recipient, SignalAction, SignalInfo, SignalSet, bit};
use crate::kernel::{ExitStatus, Kernel};
use crate::tracee::Stop;

const CARRIER_SIGNAL: Signal = Signal::SIGSTKFLT;
/// The signals that an instruction causes.
const TRAPS: [Signal; 5] =
    [Signal::SIGSEGV, Signal::SIGBUS, Signal::SIGFPE, Signal::SIGILL, Signal::SIGTRAP];
const SET_BYTES: u64 = 8;
/// Where a `ucontext` has the mask that the return from a handler restores.
const SAVED_MASK_OFFSET: u64 = 296;

fn has_pending_signals(kernel: &Kernel, id: ThreadId) -> bool {
    kernel.signals.pending(id, kernel.processes[id].process) != 0
}

/// Delivers the pending signals to a thread that is about to run. One may end the thread's process.
pub(super) fn deliver(kernel: &mut Kernel, tracees: &mut Tracees, id: ThreadId) {
    if !has_pending_signals(kernel, id) || tracees[id].fault_signal.is_some() {
        return;
    }
    // The call may change the mask.
    let (tracee, tracer) = tracees.get(id);
    tracee.complete_call(tracer);
    // Each handler's frame lies on that of the one before, so the last one runs first.
    while has_pending_signals(kernel, id) {
        let mask = tracees[id].mask();
        let Some(info) = next_handled_signal(kernel, tracees, id, mask) else { return };
        enter_handler(kernel, tracees, id, info, mask);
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
    let mask = in_call.unwrap_or_else(|| tracees[id].mask());
    let Some(info) = next_handled_signal(kernel, tracees, id, mask) else {
        return kernel.processes.thread(id).is_none();
    };
    let action = kernel.signals.action(kernel.processes[id].process, info.signal);
    match on_signal == OnSignal::Restart && action.has(libc::SA_RESTART) {
        true => tracees[id].tracee.repeat_call(),
        false => tracees[id].tracee.answer(-i64::from(libc::EINTR)),
    }
    kernel.scheduler.interrupt_call(id);
    enter_handler(kernel, tracees, id, info, mask);
    true
}

/// Takes signals until one has a handler. One of the others may end the process.
fn next_handled_signal(
    kernel: &mut Kernel,
    tracees: &Tracees,
    id: ThreadId,
    mask: SignalSet,
) -> Option<SignalInfo> {
    let process = kernel.processes[id].process;
    // Linux prefers a process's first thread, and some programs count on that.
    let first = process.first_thread();
    let is_left_to_it = first == id || kernel.processes[first].has_exited;
    let shared = if is_left_to_it { !mask } else { !mask & tracees[first].mask() };
    loop {
        let own = kernel.signals.take(Recipient::Thread(id), !mask);
        let info = own.or_else(|| kernel.signals.take(Recipient::Process(process), shared))?;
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

/// Leaves the thread before the first instruction of the handler. `mask` is what the thread blocks
/// meanwhile.
fn enter_handler(
    kernel: &mut Kernel,
    tracees: &mut Tracees,
    id: ThreadId,
    info: SignalInfo,
    mask: SignalSet,
) {
    let (carrier, process) = (CARRIER_SIGNAL as i32, kernel.processes[id].process);
    let (own_mask, scratch) = (tracees[id].mask(), tracees[id].scratch);
    let mut action = kernel.signals.action(process, info.signal);
    if action.has(libc::SA_RESETHAND) {
        kernel.signals.reset_handler(process, info.signal);
    }
    action.mask |= if action.has(libc::SA_NODEFER) { 0 } else { bit(info.signal) };
    action.flags |= libc::SA_NODEFER as u64;
    let (tracee, tracer) = tracees.get(id);
    let masks = [mask & !bit(carrier), bit(carrier)];
    let arguments = [bytemuck::bytes_of(&action), bytemuck::bytes_of(&masks)].concat();
    let _ = tracee.memory().write(scratch, &arguments);
    let masks_at = scratch + size_of::<SignalAction>() as u64;
    // Only `sigsuspend` lets a handler begin under another mask than the thread's own.
    let suspends = own_mask != masks[0];
    tracee.execute(tracer, Sysno::rt_sigaction, &[carrier as u64, scratch, 0, SET_BYTES]);
    if suspends {
        let arguments = [libc::SIG_BLOCK as u64, masks_at + SET_BYTES, 0, SET_BYTES];
        tracee.execute(tracer, Sysno::rt_sigprocmask, &arguments);
    }
    tracee.execute(tracer, Sysno::tkill, &[tracee.tid.as_raw() as u64, carrier as u64]);
    if suspends {
        tracee.execute(tracer, Sysno::rt_sigsuspend, &[masks_at, SET_BYTES]);
    }
    if tracee.resume(tracer, None, &mut |_| 0) == Stop::Signal(carrier) {
        tracee.enter_handler(tracer, CARRIER_SIGNAL);
        if suspends {
            let saved_mask = tracee.registers.rdx + SAVED_MASK_OFFSET;
            let _ = tracee.memory().write(saved_mask, &own_mask.to_le_bytes());
        }
        tracee.registers_mut().rdi = info.signal as u64;
        let _ = tracee.memory().write(
            tracee.registers.rsi,
            bytemuck::bytes_of(&Siginfo::new(
                info,
                kernel.processes[process].credentials.user.real,
            )),
        );
    }
}

/// The signal that Linux is about to give a thread, unless it comes from outside of the simulation.
pub(super) fn as_trap(signal: i32) -> Option<Signal> {
    TRAPS.into_iter().find(|trap| *trap as i32 == signal)
}
