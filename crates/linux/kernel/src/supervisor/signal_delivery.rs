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
//! If the host is hidden, [`signal_frames`] then replaces the frame.

use nix::libc;
use nix::sys::signal::Signal;
use syscalls::Sysno;

use super::abi::Siginfo;
use super::answer::OnSignal;
use super::call::Call;
use super::signal_frames::{self, Interrupted, LAST_TRAP_OFFSET, SA_RESTORER, SAVED_MASK_OFFSET};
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

/// Why a thread has stopped at a real signal.
#[derive(Clone, Copy)]
enum Cause<'a> {
    Trap(Signal),
    /// The carrier stands for this signal of the simulation.
    Carrier(&'a Siginfo),
}

impl Cause<'_> {
    fn real_signal(self) -> Signal {
        match self {
            Cause::Trap(trap) => trap,
            Cause::Carrier(_) => CARRIER_SIGNAL,
        }
    }

    fn signal(self) -> i32 {
        match self {
            Cause::Trap(trap) => trap as i32,
            Cause::Carrier(info) => info.signal,
        }
    }
}

fn has_pending_signals(kernel: &Kernel, id: ThreadId) -> bool {
    kernel.processes.thread(id).is_some_and(|it| kernel.signals.pending(id, it.process) != 0)
}

/// Delivers the pending signals to a thread that is about to run. One may end or stop its process.
pub(super) fn deliver(kernel: &mut Kernel, tracees: &mut Tracees, id: ThreadId) {
    if kernel.world.config.hides_host {
        signal_frames::prepare_return(&mut tracees[id]);
    }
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
    let restarts = on_signal == OnSignal::Restart && action.has(libc::SA_RESTART);
    match restarts || on_signal == OnSignal::Repeat {
        true => tracees[id].tracee.repeat_call(),
        false => tracees[id].tracee.answer(-i64::from(libc::EINTR)),
    }
    kernel.scheduler.interrupt_call(id);
    deliver_by_carrier(kernel, tracees, id, info, mask);
    true
}

/// Lets a signal come before a call that a trigger has held back. Returns whether one has.
pub(super) fn precede_held_call(kernel: &mut Kernel, tracees: &mut Tracees, id: ThreadId) -> bool {
    let call = kernel.scheduler.progress(id);
    // A write with `O_SYNC` that is held before its sync must not be repeated.
    call.is_some_and(|call| {
        call.operation.is_some_and(|it| it.may_begin_again()) && call.moved == 0
    }) && interrupt_call(kernel, tracees, id, OnSignal::Repeat)
}

/// Takes signals until one has a handler. One of the others may end or stop the process.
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
            Disposition::Stop if kernel.is_orphaned(kernel.processes[process].group) => {}
            Disposition::Stop => {
                kernel.set_stopped(process, Some(info.signal));
                return None;
            }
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
    if can_handle_trap(kernel, id, signal) {
        enter_handler(kernel, tracees, id, Cause::Trap(trap), mask);
    } else {
        kernel.end_process(process, ExitStatus(signal));
    }
}

fn can_handle_trap(kernel: &Kernel, id: ThreadId, signal: i32) -> bool {
    let Thread { process, mask, .. } = kernel.processes[id];
    kernel.signals.disposition(process, signal) == Disposition::Handle && mask & bit(signal) == 0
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
    set_real_handler(kernel, tracees, id, carrier, kernel.signals.action(process, info.signal));
    let (tracee, tracer) = tracees.get(id);
    tracee.execute(tracer, Sysno::tkill, &[tracee.tid.as_raw() as u64, carrier as u64]);
    if tracee.resume(tracer, &mut |_| 0) == Stop::Signal(carrier) {
        enter_handler(kernel, tracees, id, Cause::Carrier(&Siginfo::new(info, user)), mask);
    }
}

/// Passes on the signal at which the thread has stopped, and leaves the thread before the first
/// instruction of the handler. If the frame has no room, the thread gets `SIGSEGV` instead.
fn enter_handler(
    kernel: &mut Kernel,
    tracees: &mut Tracees,
    id: ThreadId,
    cause: Cause<'_>,
    mask: SignalSet,
) {
    let config = &kernel.world.config;
    if !config.hides_host {
        return enter_on_host_frame(kernel, tracees, id, cause, mask);
    }
    let scratch = tracees[id].scratch;
    let entered = Interrupted::capture(tracees.get(id), scratch, cause.real_signal(), config)
        .and_then(|mut state| {
            if let Cause::Carrier(info) = cause {
                state.replace_signal(*info);
            }
            enter_on_own_frame(kernel, tracees, id, state, cause.signal(), mask)
        });
    if entered.is_err() {
        kernel.end_process(kernel.processes[id].process, ExitStatus(libc::SIGSEGV));
    }
}

fn enter_on_own_frame(
    kernel: &mut Kernel,
    tracees: &mut Tracees,
    id: ThreadId,
    mut state: Interrupted,
    signal: i32,
    mask: SignalSet,
) -> nix::Result<()> {
    let saved_mask = kernel.processes[id].mask;
    let action = take_action(kernel, id, signal);
    let Err(error) = state.enter_handler(tracees.get(id), action, saved_mask) else {
        kernel.set_mask(id, mask | blocked_by(action, signal));
        return Ok(());
    };
    let overflow = SignalInfo::new(libc::SIGSEGV, libc::SI_KERNEL, 0, 0);
    report(kernel, tracees, id, overflow);
    if signal == libc::SIGSEGV || !can_handle_trap(kernel, id, libc::SIGSEGV) {
        return Err(error);
    }
    state.replace_signal(Siginfo::new(overflow, 0));
    enter_on_own_frame(kernel, tracees, id, state, libc::SIGSEGV, saved_mask)
}

/// Unless the host is hidden, the handler runs on the frame that Linux has built.
fn enter_on_host_frame(
    kernel: &mut Kernel,
    tracees: &mut Tracees,
    id: ThreadId,
    cause: Cause<'_>,
    mask: SignalSet,
) {
    let Thread { process, mask: saved_mask, .. } = kernel.processes[id];
    let signal = cause.signal();
    let action = take_action(kernel, id, signal);
    let (tracee, tracer) = tracees.get(id);
    match tracee.enter_handler(tracer, cause.real_signal()) {
        Stop::Signal(libc::SIGTRAP) => {
            let memory = tracee.memory();
            let _ = memory.write_words(tracee.registers.rdx + SAVED_MASK_OFFSET, [saved_mask]);
            if let Cause::Carrier(info) = cause {
                tracee.registers_mut().rdi = signal as u64;
                let _ = memory.write(tracee.registers.rsi, bytemuck::bytes_of(info));
                // The last trap may have been a breakpoint.
                let _ = memory.write_words(tracee.registers.rdx + LAST_TRAP_OFFSET, [0; 4]);
            }
            kernel.set_mask(id, mask | blocked_by(action, signal));
        }
        Stop::Signal(libc::SIGSEGV) if signal != libc::SIGSEGV => {
            deliver_trap(kernel, tracees, id, Signal::SIGSEGV);
        }
        _ => kernel.end_process(process, ExitStatus(libc::SIGSEGV)),
    }
}

/// The action of a signal that is being delivered. It may apply only once.
fn take_action(kernel: &mut Kernel, id: ThreadId, signal: i32) -> SignalAction {
    let process = kernel.processes[id].process;
    let action = kernel.signals.action(process, signal);
    if action.has(libc::SA_RESETHAND) {
        kernel.signals.reset_handler(process, signal);
    }
    action
}

/// The further signals that a thread blocks in a handler.
fn blocked_by(action: SignalAction, signal: i32) -> SignalSet {
    action.mask | if action.has(libc::SA_NODEFER) { 0 } else { bit(signal) }
}

/// Gives Linux the handler of an action, without anything that would block a signal or reset it.
pub(super) fn set_real_handler(
    kernel: &Kernel,
    tracees: &mut Tracees,
    id: ThreadId,
    signal: i32,
    action: SignalAction,
) {
    let flags = match kernel.world.config.hides_host {
        // Linux has to write a whole frame, and to keep off the program's signal stack.
        true => libc::SA_NODEFER | libc::SA_SIGINFO | SA_RESTORER,
        false => (action.flags as i32 | libc::SA_NODEFER) & !libc::SA_RESETHAND,
    };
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
