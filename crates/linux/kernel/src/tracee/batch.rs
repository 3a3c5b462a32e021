//! Has a thread carry out many system calls with one stop. One by one, each would take two or three.

use nix::errno::Errno;
use nix::libc::user_regs_struct;
use nix::sys::ptrace;
use syscalls::Sysno;

use super::filter::{BATCH_CALLS, BATCH_MARK};
use super::{NO_CALL, Stop, Tracee, Tracer, errno_result};

/// The list of calls follows this code, and is its stack. It ends with a zero.
#[rustfmt::skip]
const CODE: [u8; 0x22] = [
    0x58, 0x5f, 0x5e, 0x5a,              // next: pop rax; pop rdi; pop rsi; pop rdx
    0x41, 0x5a, 0x41, 0x58, 0x41, 0x59,  // pop  r10; pop r8; pop r9
    0x0f, 0x05,                          // syscall
    0x48, 0x85, 0xc0, 0x78, 0x07,        // test rax, rax; js end
    0x48, 0x83, 0x3c, 0x24, 0x00,        // cmp  qword [rsp], 0
    0x75, 0xe8,                          // jne  next
    0x48, 0x89, 0xc7,                    // end: mov rdi, rax
    0xb8, 0x27, 0x00, 0x00, 0x00,        // mov  eax, SYS_getpid    the filter stops it here
    0x0f, 0x05,                          // syscall
];

/// Calls that the filter lets pass.
#[derive(Debug, Default)]
pub(super) struct Batch {
    /// Each has its number and six arguments.
    calls: Vec<[u64; 7]>,
}

impl Batch {
    pub(super) fn push(&mut self, call: Sysno, arguments: &[u64]) {
        let mark = if BATCH_CALLS.contains(&call) { BATCH_MARK } else { 0 };
        let mut words = [call.id() as u64, 0, 0, 0, 0, 0, mark];
        words[1..=arguments.len()].copy_from_slice(arguments);
        self.calls.push(words);
    }

    /// They have to lie in executable memory, which need not be writable.
    pub(super) fn to_bytes(&self) -> Vec<u8> {
        [&CODE[..], bytemuck::cast_slice(&self.calls), &0_u64.to_le_bytes()].concat()
    }
}

impl Tracee {
    /// Carries out the calls of the batch at this address, up to the first that fails. The thread
    /// loses its registers.
    pub(super) fn run_batch(&mut self, tracer: &mut Tracer, address: u64) -> nix::Result<()> {
        let rsp = address + CODE.len() as u64;
        *self.registers_mut() =
            user_regs_struct { rip: address, rsp, orig_rax: NO_CALL, ..self.registers };
        loop {
            let stop = self.run_to_stop(tracer, |tid| ptrace::cont(tid, None));
            match self.end_at_fault(tracer, stop) {
                Stop::Call => return errno_result(self.registers.rdi as i64).map(drop),
                Stop::Gone(_) => return Err(Errno::EFAULT),
                // A late signal of the watchdog, or one from outside.
                _ => {}
            }
        }
    }
}
