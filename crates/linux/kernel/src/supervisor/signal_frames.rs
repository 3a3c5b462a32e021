//! Gives a signal's handler the same frame on every kernel and processor.
//!
//! Linux's own frame is as large as the real processor's registers. But it is the cheapest source
//! of those registers, and the only one of a trap's details. So Linux builds its frame in scratch
//! memory, and the program's stack gets one that is made from that. The return goes the other way.
//! Neither takes a further stop.
//!
//! rr records the frame that Linux has built, which needs a recording. gVisor builds each frame
//! itself, but leaves out a trap's number and error code. This module combines the two:
//!
//! 1. It points the stack pointer to scratch memory, and lets Linux deliver the signal there.
//! 2. It clears what depends on the host: further sets of registers, the last x87 instruction,
//!    `MXCSR_MASK`, and whether a page was present.
//! 3. It writes the result to the program's stack or signal stack, by Linux's rules. A stack that
//!    has to grow costs a stop, and one without room gives the thread `SIGSEGV`.
//! 4. At `rt_sigreturn` it copies the frame back, with the handler's changes, for Linux to restore.
//!
//! Nothing about a frame is remembered, so a handler may nest, fork, jump away or switch contexts.
//!
//! # Limits
//!
//! Generated code can use registers that the simulated processor lacks. If one of those is not
//! zero, the frame keeps the host's whole area. The program then runs correctly, but its trace
//! depends on the host.
//!
//! A kernel with `strict_sas_size` refuses a signal stack that is too small for its own frame.
//! Kernels also differ on whether a nested handler can replace the signal stack by editing
//! `uc_stack`.

use std::mem::offset_of;

use bytemuck::{Pod, Zeroable};
use nix::errno::Errno;
use nix::libc;
use nix::sys::signal::Signal;
use syscalls::Sysno;

use super::abi::Siginfo;
use super::tracees::RealThread;
use super::xsave_area::XsaveArea;
use crate::kernel::Config;
use crate::kernel::signals::{SignalAction, SignalSet};
use crate::tracee::{SCRATCH_BYTES, Stop, Tracee, Tracer};

/// Where a `ucontext` has four words with details of the thread's last trap.
pub(super) const LAST_TRAP_OFFSET: u64 = offset_of!(Context, error_code) as u64;
/// Where it has the mask that the return from a handler restores.
pub(super) const SAVED_MASK_OFFSET: u64 = offset_of!(Context, mask) as u64;
pub(super) const SA_RESTORER: i32 = 0x0400_0000;

/// A function may keep data this far below its stack pointer.
const RED_ZONE_BYTES: u64 = 128;
const XSAVE_ALIGNMENT: u64 = 64;
const UC_FP_XSTATE: u64 = 1;
const SS_AUTODISARM: i32 = 1 << 31;
/// It concerns only hardware breakpoints, and an emulator may not set it.
const RESUME_FLAG: u64 = 1 << 16;
const PAGE_FAULT: u64 = 14;
/// The bits of a page fault's code that describe the access: a write, in user mode, of an
/// instruction. The others tell of the host's page tables.
const ACCESS_BITS: u64 = 0b1_0110;

/// Linux's `rt_sigframe`.
#[derive(Clone, Copy, Debug, Pod, Zeroable)]
#[repr(C)]
struct Frame {
    return_address: u64,
    context: Context,
    info: Siginfo,
}

/// Linux's `ucontext`.
#[derive(Clone, Copy, Debug, Pod, Zeroable)]
#[repr(C)]
struct Context {
    flags: u64,
    link: u64,
    stack: SignalStack,
    general_registers: [u64; 15],
    rsp: u64,
    rip: u64,
    eflags: u64,
    segments: u64,
    error_code: u64,
    trap_number: u64,
    old_mask: SignalSet,
    fault_address: u64,
    xsave_address: u64,
    reserved: [u64; 8],
    mask: SignalSet,
}

/// `stack_t`.
#[derive(Clone, Copy, Debug, Pod, Zeroable)]
#[repr(C)]
struct SignalStack {
    start: u64,
    flags: i32,
    padding: u32,
    len: u64,
}

/// The state in which a signal has found a thread.
#[derive(Debug)]
pub(super) struct Interrupted {
    context: Context,
    info: Siginfo,
    area: XsaveArea,
}

impl Interrupted {
    /// Passes on the signal at which the thread has stopped. The thread then has the fresh vector
    /// registers with which a handler begins, and needs [`Interrupted::enter_handler`] to go on.
    pub(super) fn capture(
        (tracee, tracer): (&mut Tracee, &mut Tracer),
        scratch: u64,
        signal: Signal,
        config: &Config,
    ) -> nix::Result<Interrupted> {
        let rsp =
            std::mem::replace(&mut tracee.registers_mut().rsp, scratch + SCRATCH_BYTES as u64);
        if tracee.enter_handler(tracer, signal) != Stop::Signal(libc::SIGTRAP) {
            return Err(Errno::EFAULT);
        }
        let bytes = tracee.memory().read(tracee.registers.rsp, size_of::<Frame>())?;
        let Frame { context, info, .. } = bytemuck::pod_read_unaligned(&bytes);
        let area = XsaveArea::read(tracee.memory(), context.xsave_address)?.into_simulated(config);
        let flags = context.flags & !UC_FP_XSTATE | u64::from(area.is_extended());
        Ok(Interrupted { context: Context { flags, rsp, ..context.normalized() }, info, area })
    }

    /// Puts a signal that no instruction has caused in the place of Linux's.
    pub(super) fn replace_signal(&mut self, info: Siginfo) {
        self.info = info;
        // The last trap may have been a breakpoint.
        self.context = Context { error_code: 0, trap_number: 0, fault_address: 0, ..self.context };
    }

    /// Writes the frame, and leaves the thread before the handler's first instruction. `mask` is the
    /// one that the return restores. It fails if the stack has no room.
    pub(super) fn enter_handler(
        &self,
        (tracee, tracer): (&mut Tracee, &mut Tracer),
        action: SignalAction,
        mask: SignalSet,
    ) -> nix::Result<()> {
        let addresses = self.addresses(action).filter(|_| action.has(SA_RESTORER));
        let (address, xsave_address) = addresses.ok_or(Errno::EFAULT)?;
        let context = Context { xsave_address, old_mask: mask, mask, ..self.context };
        let frame = Frame { return_address: action.restorer, context, info: self.info };
        write_to_stack(tracee, tracer, xsave_address, self.area.bytes())?;
        write_to_stack(tracee, tracer, address, bytemuck::bytes_of(&frame))?;
        let registers = tracee.registers_mut();
        registers.rip = action.handler as u64;
        registers.rsp = address;
        registers.rdi = self.info.signal as u64;
        registers.rsi = address + offset_of!(Frame, info) as u64;
        registers.rdx = address + offset_of!(Frame, context) as u64;
        Ok(())
    }

    /// The addresses of the frame and of its area, by Linux's rules. `None` if they would overflow
    /// the signal stack.
    fn addresses(&self, action: SignalAction) -> Option<(u64, u64)> {
        let Context { stack, rsp, .. } = self.context;
        let below_red_zone = rsp.wrapping_sub(RED_ZONE_BYTES);
        let switches_stack =
            action.has(libc::SA_ONSTACK) && stack.len > 0 && !stack.is_in_use(below_red_zone);
        let top = if switches_stack { stack.start.wrapping_add(stack.len) } else { below_red_zone };
        let area = top.checked_sub(self.area.bytes().len() as u64)? & !(XSAVE_ALIGNMENT - 1);
        // A function begins with a return address on a stack that was aligned to 16 bytes.
        let frame = (area.checked_sub(size_of::<Frame>() as u64)? & !15).checked_sub(8)?;
        let overflows = (switches_stack || stack.is_in_use(rsp)) && !stack.contains(frame);
        (!overflows).then_some((frame, area))
    }
}

/// If the thread is about to return from a handler, points it to a frame that Linux accepts. All
/// threads share the scratch memory, so this one has to run next.
pub(super) fn prepare_return(RealThread { tracee, scratch, .. }: &mut RealThread) {
    if !tracee.is_returning_from_handler() {
        return;
    }
    // The arguments of calls that the thread may yet be made to carry out lie in the first half.
    let copy = *scratch + SCRATCH_BYTES as u64 / 2;
    // Linux gets the original if that has no area, or a bad address. Each version treats that alike.
    if copy_for_host(tracee, copy).is_ok() {
        tracee.registers_mut().rsp = copy;
    }
}

fn copy_for_host(tracee: &Tracee, to: u64) -> nix::Result<()> {
    let memory = tracee.memory();
    let bytes = memory.read(tracee.registers.rsp, size_of::<Context>())?;
    let mut context: Context = bytemuck::pod_read_unaligned(&bytes);
    let area = XsaveArea::read(memory, context.xsave_address)?;
    context.xsave_address = (to + bytes.len() as u64).next_multiple_of(XSAVE_ALIGNMENT);
    memory.write(to, bytemuck::bytes_of(&context))?;
    memory.write(context.xsave_address, &area.into_host_bytes())
}

fn write_to_stack(
    tracee: &mut Tracee,
    tracer: &mut Tracer,
    address: u64,
    bytes: &[u8],
) -> nix::Result<()> {
    tracee.memory().write(address, bytes).or_else(|_| {
        // A stack grows only for its own process. This call writes an empty mask at the address.
        let arguments = [libc::SIG_BLOCK as u64, 0, address, size_of::<SignalSet>() as u64];
        tracee.execute(tracer, Sysno::rt_sigprocmask, &arguments);
        tracee.memory().write(address, bytes)
    })
}

impl Context {
    /// Clears what Linux has not written, and what depends on the host or on earlier traps.
    fn normalized(mut self) -> Context {
        self.reserved = [0; 8];
        self.eflags &= !RESUME_FLAG;
        self.stack.padding = 0;
        self.stack.flags = match self.stack.len {
            0 => libc::SS_DISABLE,
            _ => self.stack.flags & SS_AUTODISARM,
        };
        match self.trap_number {
            PAGE_FAULT => self.error_code &= ACCESS_BITS,
            _ => self.fault_address = 0,
        }
        self
    }
}

impl SignalStack {
    fn contains(self, pointer: u64) -> bool {
        pointer > self.start && pointer - self.start <= self.len
    }

    /// No handler runs on a stack that each handler disarms, while that is armed.
    fn is_in_use(self, pointer: u64) -> bool {
        self.flags & SS_AUTODISARM == 0 && self.contains(pointer)
    }
}
