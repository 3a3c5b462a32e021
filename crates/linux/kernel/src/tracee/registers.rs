//! Finds a register by the number that instructions have for it.

use nix::libc::user_regs_struct;

pub(super) const GENERAL_REGISTERS: usize = 16;

pub(crate) fn general_register(registers: &mut user_regs_struct, number: usize) -> &mut u64 {
    let user_regs_struct { rax, rcx, rdx, rbx, rsp, rbp, rsi, rdi, .. } = registers;
    let user_regs_struct { r8, r9, r10, r11, r12, r13, r14, r15, .. } = registers;
    let all = [rax, rcx, rdx, rbx, rsp, rbp, rsi, rdi, r8, r9, r10, r11, r12, r13, r14, r15];
    all.into_iter().nth(number).expect("instructions have four bits for a register")
}
