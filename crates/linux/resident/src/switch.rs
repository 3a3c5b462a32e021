//! Enters a program's thread, and leaves it from the handler of a signal.
//!
//! The handler does not return to the program. It saves the registers from its frame, and goes on
//! where [`enter`] was called, which spares a second system call. For that no signal is blocked while
//! a handler runs.
//!
//! Until it has left, the handler has the program's thread pointer. So it must use no thread-local
//! variable, which includes `errno`, a panic and the allocator.

use std::arch::{asm, naked_asm};
use std::mem::offset_of;
use std::ptr;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicBool, AtomicPtr, AtomicU64};

use nix::libc::{self, siginfo_t, ucontext_t, user_regs_struct};

use crate::Vectors;
use crate::vectors::COMPONENTS;

/// The signal of the host's timer.
pub(crate) const TICK: i32 = libc::SIGVTALRM;
/// The `si_code` of syscall user dispatch, and the architecture of the instruction `syscall`.
const SYS_USER_DISPATCH: i32 = 2;
const AUDIT_ARCH_X86_64: u32 = 0xc000_003e;
/// Where the `siginfo_t` of `SIGSYS` has that architecture.
const ARCHITECTURE_OFFSET: usize = 28;
/// What [`enter`] pushes for `iretq`.
const RETURN_FRAME_BYTES: u64 = 40;

/// Linux turns each system call of the host's thread into `SIGSYS` while this is set.
pub(crate) static BLOCKS_CALLS: AtomicBool = AtomicBool::new(false);
static IS_IN_PROGRAM: AtomicBool = AtomicBool::new(false);
static OWN_STACK: AtomicU64 = AtomicU64::new(0);
static VISIT: AtomicPtr<Visit<'static>> = AtomicPtr::new(ptr::null_mut());

/// Why a thread has stopped.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Exit {
    /// It stands behind an instruction `syscall`, with the call's number in `rax`.
    Call,
    /// An instruction has caused this signal.
    Signal {
        /// Its `si_signo`.
        number: i32,
        /// Its `si_code`.
        code: i32,
    },
    /// The host's timer has interrupted it.
    Tick,
}

struct Visit<'a> {
    registers: &'a mut user_regs_struct,
    vectors: &'a mut Vectors,
    exit: Exit,
}

/// Runs a thread until its next signal.
///
/// # Safety
/// The caller has to be the thread of the one [`Host`](crate::Host).
pub(crate) unsafe fn visit(registers: &mut user_regs_struct, vectors: &mut Vectors) -> Exit {
    let first = (*registers, vectors.as_ptr());
    let mut visit = Visit { registers, vectors, exit: Exit::Tick };
    VISIT.store((&raw mut visit).cast(), Relaxed);
    // SAFETY: the host's handler gets each signal of the program, and so returns here by `leave`.
    unsafe { enter(&first.0, first.1) };
    visit.exit
}

/// Leaves the program, if a signal has found the host's thread in it. Otherwise it returns.
///
/// # Safety
/// Only the handler may call it, on the host's thread, and with its own arguments.
pub(crate) unsafe fn leave_program(info: &siginfo_t, context: &ucontext_t) {
    BLOCKS_CALLS.store(false, Relaxed);
    let saved = |index: i32| context.uc_mcontext.gregs[index as usize] as u64;
    let stack = saved(libc::REG_RSP);
    let libc::stack_t { ss_sp, ss_size, .. } = context.uc_stack;
    // A tick can come before the first instruction of another signal's handler.
    let is_in_handler = stack.wrapping_sub(ss_sp as u64) <= ss_size as u64;
    if is_in_handler || !IS_IN_PROGRAM.load(Relaxed) {
        return;
    }
    // SAFETY: `visit` waits in `enter`, and touches none of this until then.
    let Visit { registers, vectors, exit } = unsafe { &mut *VISIT.load(Relaxed) };
    *exit = exit_of(info);
    let has_entered = OWN_STACK.load(Relaxed).wrapping_sub(stack) > RETURN_FRAME_BYTES;
    if has_entered {
        use libc::{
            REG_EFL, REG_RAX, REG_RBP, REG_RBX, REG_RCX, REG_RDI, REG_RDX, REG_RIP, REG_RSI,
        };
        let user_regs_struct { rax, rbx, rcx, rdx, rsi, rdi, rbp, rip, eflags, .. } = registers;
        (*rax, *rbx, *rcx, *rdx) = (saved(REG_RAX), saved(REG_RBX), saved(REG_RCX), saved(REG_RDX));
        (*rsi, *rdi, *rbp) = (saved(REG_RSI), saved(REG_RDI), saved(REG_RBP));
        (*rip, *eflags) = (saved(REG_RIP), saved(REG_EFL));
        let user_regs_struct { r8, r9, r10, r11, r12, r13, r14, r15, .. } = registers;
        for (register, index) in
            [r8, r9, r10, r11, r12, r13, r14, r15].into_iter().zip(libc::REG_R8..)
        {
            *register = saved(index);
        }
        registers.rsp = stack;
        // SAFETY: the host has found that Linux allows these instructions, our code does not use
        // `gs`, and the frame is Linux's.
        unsafe {
            asm!("rdfsbase {}", out(reg) registers.fs_base, options(nomem, nostack, preserves_flags));
            asm!("rdgsbase {}", out(reg) registers.gs_base, options(nomem, nostack, preserves_flags));
            if registers.gs_base != 0 {
                asm!("wrgsbase {}", in(reg) 0_u64, options(nomem, nostack, preserves_flags));
            }
            // With musl the field `fpregs` has no name. It follows the general registers.
            let after = ptr::from_ref(&context.uc_mcontext)
                .byte_add(size_of_val(&context.uc_mcontext.gregs));
            vectors.take_from_frame(*after.cast::<*const u8>());
        }
    }
    // SAFETY: `enter` has saved all that its caller needs, and the handler has nothing to drop.
    unsafe { leave() }
}

fn exit_of(info: &siginfo_t) -> Exit {
    // SAFETY: the structure has 128 bytes, all of which Linux writes.
    let architecture = unsafe { *ptr::from_ref(info).byte_add(ARCHITECTURE_OFFSET).cast::<u32>() };
    match (info.si_signo, info.si_code) {
        (libc::SIGSYS, SYS_USER_DISPATCH) if architecture == AUDIT_ARCH_X86_64 => Exit::Call,
        (TICK, _) => Exit::Tick,
        (number, code) => Exit::Signal { number, code },
    }
}

/// Saves the caller's state on its stack, and takes that of a program. Only `iretq` sets the flags,
/// the stack and the next instruction at once, and without touching the program's memory.
#[unsafe(naked)]
unsafe extern "C" fn enter(registers: &user_regs_struct, vectors: *const u8) {
    naked_asm!(
        "push rbx", "push rbp", "push r12", "push r13", "push r14", "push r15", "pushfq",
        "rdfsbase rax", "push rax",
        "mov [rip + {own_stack}], rsp",
        "mov eax, {components}", "xor edx, edx", "xrstor64 [rsi]",
        "mov byte ptr [rip + {is_in_program}], 1",
        "mov rax, [rdi + {fs_base}]", "wrfsbase rax",
        // The structure ends with the frame of an interrupt, which Linux has pushed.
        "push [rdi + {frame} + 32]", "push [rdi + {frame} + 24]", "push [rdi + {frame} + 16]",
        "push [rdi + {frame} + 8]", "push [rdi + {frame}]",
        "mov byte ptr [rip + {blocks_calls}], 1",
        "mov r15, [rdi]", "mov r14, [rdi + 8]", "mov r13, [rdi + 16]", "mov r12, [rdi + 24]",
        "mov rbp, [rdi + 32]", "mov rbx, [rdi + 40]", "mov r11, [rdi + 48]", "mov r10, [rdi + 56]",
        "mov r9, [rdi + 64]", "mov r8, [rdi + 72]", "mov rax, [rdi + 80]", "mov rcx, [rdi + 88]",
        "mov rdx, [rdi + 96]", "mov rsi, [rdi + 104]", "mov rdi, [rdi + 112]",
        "iretq",
        own_stack = sym OWN_STACK,
        is_in_program = sym IS_IN_PROGRAM,
        blocks_calls = sym BLOCKS_CALLS,
        components = const COMPONENTS,
        fs_base = const offset_of!(user_regs_struct, fs_base),
        frame = const offset_of!(user_regs_struct, rip),
    )
}

/// Returns from [`enter`]. Linux has given the handler fresh vector registers, as the caller needs them.
#[unsafe(naked)]
unsafe extern "C" fn leave() -> ! {
    naked_asm!(
        "mov byte ptr [rip + {is_in_program}], 0",
        "mov rsp, [rip + {own_stack}]",
        "pop rax", "wrfsbase rax",
        "popfq", "pop r15", "pop r14", "pop r13", "pop r12", "pop rbp", "pop rbx",
        "ret",
        own_stack = sym OWN_STACK,
        is_in_program = sym IS_IN_PROGRAM,
    )
}

/// Copies bytes up to the first page that faults, and returns how many are left. The handler skips
/// its first instruction, so that one takes its arguments where the caller puts them.
#[unsafe(naked)]
pub(crate) unsafe extern "C" fn copy(to: *mut u8, from: *const u8, _: usize, len: usize) -> usize {
    naked_asm!("rep movsb", "mov rax, rcx", "ret")
}

/// If a fault has come in [`copy`], makes that return.
pub(crate) fn end_faulty_copy(context: &mut ucontext_t) -> bool {
    const INSTRUCTION_BYTES: i64 = 2;
    let next = &mut context.uc_mcontext.gregs[libc::REG_RIP as usize];
    let is_in_copy = *next == copy as *const () as i64;
    if is_in_copy {
        *next += INSTRUCTION_BYTES;
    }
    is_in_copy
}
