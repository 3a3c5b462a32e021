//! Prepares the calling thread to run those of programs, and handles the signals of that.

use std::arch::naked_asm;
use std::sync::OnceLock;
use std::sync::atomic::Ordering::{Acquire, Relaxed, Release};
use std::sync::atomic::{AtomicBool, AtomicPtr, AtomicU32};
use std::{io, mem, ptr};

use nix::libc::{self, c_void, siginfo_t, ucontext_t, user_regs_struct};
use nix::sys::signal::{
    SaFlags, SigAction, SigHandler, SigSet, SigmaskHow, Signal, raise, sigaction,
};

use crate::switch::{self, BLOCKS_CALLS, TICK};
use crate::{Exit, Space, Vectors, checked, keys};

const PR_SET_SYSCALL_USER_DISPATCH: i32 = 59;
const HWCAP2_FSGSBASE: u64 = 2;
const ALIGNMENT_CHECK_BIT: u32 = 18;
/// A frame with all registers of a large processor has 12 KiB, and handlers can nest.
const SIGNAL_STACK_BYTES: usize = 128 << 10;
/// In processor time.
const TICK_INTERVAL: libc::timespec = libc::timespec { tv_sec: 0, tv_nsec: 10_000_000 };
const SIGNALS: [Signal; 7] = {
    use Signal::*;
    [SIGBUS, SIGFPE, SIGILL, SIGSEGV, SIGSYS, SIGTRAP, SIGVTALRM]
};

/// The signal stack of the host's thread, by which the handler knows that thread. Null without a host.
static SIGNAL_STACK: AtomicPtr<c_void> = AtomicPtr::new(ptr::null_mut());
static TICKS: AtomicU32 = AtomicU32::new(0);
/// Whether `rdtsc` faults in the host's thread.
static TRAPS_COUNTER: AtomicBool = AtomicBool::new(false);
/// Those of the [`SIGNALS`] before ours.
static FORMER_ACTIONS: OnceLock<[SigAction; SIGNALS.len()]> = OnceLock::new();

/// The thread on which programs run. A process has at most one at a time.
///
/// That thread takes no signals from outside, since their handlers would run as a part of a program.
#[derive(Debug)]
pub struct Host {
    _signal_stack: Vec<u8>,
    former_stack: Option<libc::stack_t>,
    former_mask: Option<SigSet>,
    timer: Option<libc::timer_t>,
}

impl Host {
    /// Makes the calling thread the host. It takes Linux 5.11, and a processor with `xsave`.
    pub fn claim() -> io::Result<Host> {
        // SAFETY: it only reads the auxiliary vector.
        let can_switch_threads = unsafe { libc::getauxval(libc::AT_HWCAP2) } & HWCAP2_FSGSBASE != 0;
        if !can_switch_threads || !is_x86_feature_detected!("xsave") {
            return Err(io::Error::other("the processor lacks fsgsbase or xsave"));
        }
        let mut stack = Vec::<u8>::with_capacity(SIGNAL_STACK_BYTES);
        let ss_sp = stack.as_mut_ptr().cast();
        if SIGNAL_STACK.compare_exchange(ptr::null_mut(), ss_sp, Acquire, Relaxed).is_err() {
            return Err(io::ErrorKind::ResourceBusy.into());
        }
        // From here on, dropping it undoes what has succeeded.
        let mut host =
            Host { _signal_stack: stack, former_stack: None, former_mask: None, timer: None };
        let new = libc::stack_t { ss_sp, ss_flags: 0, ss_size: SIGNAL_STACK_BYTES };
        let mut old = new;
        // SAFETY: the host keeps the stack until it has put the old one back.
        checked(unsafe { libc::sigaltstack(&new, &mut old) })?;
        host.former_stack = Some(old);
        handle_signals();
        let mut others = SigSet::all();
        SIGNALS.into_iter().for_each(|signal| others.remove(signal));
        host.former_mask = Some(others.thread_swap_mask(SigmaskHow::SIG_SETMASK)?);
        dispatch_calls(true)?;
        host.start_timer()?;
        set_counter_mode(libc::PR_TSC_SIGSEGV)?;
        TRAPS_COUNTER.store(true, Relaxed);
        Ok(host)
    }

    /// Runs a thread in its space, until it stops. It does not use `orig_rax`, and the thread begins
    /// with a `gs_base` of 0. `rdtsc` stops it with `SIGSEGV`.
    pub fn run(
        &mut self,
        space: &mut Space,
        registers: &mut user_regs_struct,
        vectors: &mut Vectors,
    ) -> Exit {
        if !TRAPS_COUNTER.load(Relaxed) {
            set_counter_mode(libc::PR_TSC_SIGSEGV).expect("it has worked for the claim");
            TRAPS_COUNTER.store(true, Relaxed);
        }
        // SAFETY: a `Host` has pointers, and so cannot leave its thread.
        keys::with_only(space.key.as_ref(), || unsafe { switch::visit(registers, vectors) })
    }

    /// It grows by one for each 10 ms of the thread's processor time.
    pub fn ticks(&self) -> u32 {
        TICKS.load(Relaxed)
    }

    fn start_timer(&mut self) -> io::Result<()> {
        let mut timer = ptr::null_mut();
        let times = libc::itimerspec { it_interval: TICK_INTERVAL, it_value: TICK_INTERVAL };
        // SAFETY: zeroes are a valid `sigevent`, and both calls keep none of their pointers.
        unsafe {
            let mut event: libc::sigevent = mem::zeroed();
            (event.sigev_notify, event.sigev_signo) = (libc::SIGEV_THREAD_ID, TICK);
            event.sigev_notify_thread_id = libc::syscall(libc::SYS_gettid) as i32;
            checked(libc::timer_create(libc::CLOCK_THREAD_CPUTIME_ID, &mut event, &mut timer))?;
            self.timer = Some(timer);
            checked(libc::timer_settime(timer, 0, &times, ptr::null_mut())).map(drop)
        }
    }
}

impl Drop for Host {
    fn drop(&mut self) {
        allow_counter();
        let _ = dispatch_calls(false);
        if let Some(timer) = self.timer {
            // SAFETY: nothing else has the timer.
            unsafe { libc::timer_delete(timer) };
        }
        if let Some(mask) = self.former_mask {
            let _ = mask.thread_set_mask();
        }
        if let Some(stack) = &self.former_stack {
            // SAFETY: the standard library keeps that stack for as long as the thread lives.
            unsafe { libc::sigaltstack(stack, ptr::null_mut()) };
        }
        SIGNAL_STACK.store(ptr::null_mut(), Release);
    }
}

/// Has to come before a process is started by the host, or by a thread that the host has started.
/// That process would inherit the trap of `rdtsc`.
pub fn allow_counter() {
    if FORMER_ACTIONS.get().is_some() {
        TRAPS_COUNTER.store(false, Relaxed);
        let _ = set_counter_mode(libc::PR_TSC_ENABLE);
    }
}

fn dispatch_calls(is_on: bool) -> io::Result<()> {
    let selector = if is_on { BLOCKS_CALLS.as_ptr() } else { ptr::null_mut() };
    // SAFETY: Linux only reads the selector, which is static.
    checked(unsafe {
        libc::prctl(PR_SET_SYSCALL_USER_DISPATCH, u64::from(is_on), 0_u64, 0_u64, selector)
    })
    .map(drop)
}

fn set_counter_mode(mode: i32) -> io::Result<()> {
    // SAFETY: it touches no memory, and the handler lets our own code read the counter again.
    checked(unsafe { libc::prctl(libc::PR_SET_TSC, mode as u64) }).map(drop)
}

/// The handler stays for the life of the process, since new threads inherit the trap of `rdtsc`.
fn handle_signals() {
    let flags = SaFlags::SA_ONSTACK | SaFlags::SA_NODEFER | SaFlags::SA_RESTART;
    let action = SigAction::new(SigHandler::SigAction(enter_handler), flags, SigSet::empty());
    // SAFETY: the handler uses only atomics and system calls.
    let replace = |signal| unsafe { sigaction(signal, &action) }.expect("it can be caught");
    FORMER_ACTIONS.get_or_init(|| SIGNALS.map(replace));
}

/// Linux leaves a program's check of alignment on, and compiled code does not pass it.
#[unsafe(naked)]
extern "C" fn enter_handler(number: i32, info: *mut siginfo_t, context: *mut c_void) {
    naked_asm!(
        "pushfq", "btr qword ptr [rsp], {alignment_check}", "popfq", "jmp {on_signal}",
        alignment_check = const ALIGNMENT_CHECK_BIT,
        on_signal = sym on_signal,
    )
}

extern "C" fn on_signal(number: i32, info: *mut siginfo_t, context: *mut c_void) {
    // SAFETY: Linux passes these two to a handler with `SA_SIGINFO`.
    let (info, context) = unsafe { (&*info, &mut *context.cast::<ucontext_t>()) };
    let stack = context.uc_stack.ss_sp;
    let is_host = !stack.is_null() && stack == SIGNAL_STACK.load(Relaxed);
    if is_host {
        if number == TICK {
            TICKS.fetch_add(1, Relaxed);
        }
        // SAFETY: this is the handler, on the host's thread.
        unsafe { switch::leave_program(info, context) };
    }
    match (number, info.si_code) {
        (TICK, libc::SI_TIMER) => {}
        (libc::SIGSEGV | libc::SIGBUS, 1..) if switch::end_faulty_copy(context) => {}
        // Our own code has read a clock. It can do so freely until a program runs again.
        (libc::SIGSEGV, libc::SI_KERNEL) if is_counter_trapped() => {
            let _ = set_counter_mode(libc::PR_TSC_ENABLE);
            TRAPS_COUNTER.fetch_and(!is_host, Relaxed);
        }
        _ => pass_on(info),
    }
}

fn is_counter_trapped() -> bool {
    let mut mode = libc::PR_TSC_ENABLE;
    // SAFETY: Linux writes only `mode`.
    unsafe { libc::prctl(libc::PR_GET_TSC, &raw mut mode) };
    mode == libc::PR_TSC_SIGSEGV
}

/// Gives a signal that has nothing to do with programs the action that it had before.
fn pass_on(info: &siginfo_t) {
    let mut actions = SIGNALS.iter().zip(FORMER_ACTIONS.get().into_iter().flatten());
    let Some((signal, action)) = actions.find(|(it, _)| **it as i32 == info.si_signo) else {
        return;
    };
    // SAFETY: the process has had this action.
    let _ = unsafe { sigaction(*signal, action) };
    let repeats_itself = info.si_code > 0 && !matches!(signal, Signal::SIGSYS | Signal::SIGTRAP);
    if !repeats_itself {
        let _ = raise(*signal);
    }
}
