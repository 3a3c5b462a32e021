//! Decodes a function, to find the places for breakpoints. A breakpoint amid data or within an
//! instruction would change the program, so a function gets none if there is any doubt.

use std::ops::Range;

use iced_x86::{Decoder, DecoderOptions, Instruction, Mnemonic, OpKind, Register};

/// How an instruction may reach memory that other threads have too.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Access {
    Plain,
    Atomic,
    /// The callee may take a lock, or make a system call.
    Call,
}

/// What an access does.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Operation {
    Read,
    Write,
    Atomic,
    /// With the offset of the callee, unless the call is indirect.
    Call(Option<u32>),
    /// A read like the one with which a function of Go begins.
    StackCheck,
}

/// The function's instructions, and where its jumps lead within it. `start` is its offset.
fn decode(code: &[u8], start: u32) -> Option<(Vec<Instruction>, Vec<u64>)> {
    let range = u64::from(start)..u64::from(start) + code.len() as u64;
    let all = Vec::from_iter(Decoder::with_ip(64, code, range.start, DecoderOptions::NONE));
    let jumps = all.iter().filter(|it| it.op0_kind() == OpKind::NearBranch64);
    let targets =
        Vec::from_iter(jumps.map(Instruction::near_branch64).filter(|it| range.contains(it)));
    let is_data = |it: &Instruction| {
        let read = it.is_ip_rel_memory_operand().then(|| it.ip_rel_memory_address());
        it.is_invalid() || read.is_some_and(|at| at != range.start && range.contains(&at))
    };
    let is_instruction = |at: &u64| all.binary_search_by_key(at, Instruction::ip).is_ok();
    (!all.iter().any(is_data) && targets.iter().all(is_instruction)).then_some((all, targets))
}

/// The supervisor has other uses for some instructions.
fn is_free(instruction: &Instruction) -> bool {
    use Mnemonic::{Cpuid, Int3, Rdpid, Rdrand, Rdseed, Syscall, Xgetbv};
    !matches!(instruction.mnemonic(), Cpuid | Int3 | Rdpid | Rdrand | Rdseed | Syscall | Xgetbv)
        && !is_xsave(instruction)
}

/// Whether it saves or restores the registers that a mask in `eax` selects.
pub(crate) fn is_xsave(instruction: &Instruction) -> bool {
    use Mnemonic::{Xrstor, Xrstor64, Xsave, Xsave64};
    matches!(instruction.mnemonic(), Xsave | Xsave64 | Xrstor | Xrstor64)
}

pub(super) fn can_take_breakpoint(code: &[u8]) -> bool {
    is_free(&Decoder::new(64, code, DecoderOptions::NONE).decode())
}

/// A function's instructions, and the jumps between them.
pub(super) struct ControlFlow {
    /// The offsets of all instructions that can take a breakpoint.
    free: Vec<u32>,
    /// The target and the source of each direct jump, in order.
    jumps: Vec<(u32, u32)>,
    /// The offsets of the conditional jumps and the direct calls.
    branches: Vec<u32>,
}

impl ControlFlow {
    pub(super) fn of(code: &[u8], start: u32) -> ControlFlow {
        let (all, _) = decode(code, start).unwrap_or_default();
        let free = all.iter().filter(|it| is_free(it)).map(|it| it.ip() as u32).collect();
        let jumps = all.iter().filter(|it| it.op0_kind() == OpKind::NearBranch64);
        let branches = jumps.clone().filter(|it| it.mnemonic() != Mnemonic::Jmp);
        let branches = branches.map(|it| it.ip() as u32).collect();
        let mut jumps = Vec::from_iter(jumps.map(|it| (it.near_branch64() as u32, it.ip() as u32)));
        jumps.sort_unstable();
        ControlFlow { free, jumps, branches }
    }

    pub(super) fn can_break_at(&self, offset: u32) -> bool {
        self.free.binary_search(&offset).is_ok()
    }

    pub(super) fn first_branch(&self, range: Range<u32>) -> Option<u32> {
        let first = self.branches.get(self.branches.partition_point(|at| *at < range.start));
        first.copied().filter(|at| *at < range.end)
    }

    /// The places for breakpoints at which jumps from outside enter a range after its start.
    pub(super) fn side_entries(&self, range: Range<u32>) -> impl Iterator<Item = u32> {
        let later = &self.jumps[self.jumps.partition_point(|(to, _)| *to <= range.start)..];
        let within = &later[..later.partition_point(|(to, _)| *to < range.end)];
        let from_outside = within.iter().filter(move |(_, from)| !range.contains(from));
        from_outside.map(|(to, _)| *to).filter(|to| self.can_break_at(*to))
    }
}

pub(super) fn blocks(code: &[u8], start: u32) -> Vec<u32> {
    let (all, mut targets) = decode(code, start).unwrap_or_default();
    targets.sort_unstable();
    let (mut blocks, mut begins) = (Vec::new(), true);
    for instruction in &all {
        let mnemonic = instruction.mnemonic();
        begins |= targets.binary_search(&instruction.ip()).is_ok();
        // A table of jumps leads to the first instruction after the padding.
        if is_free(instruction) && mnemonic != Mnemonic::Nop && std::mem::take(&mut begins) {
            blocks.push(instruction.ip() as u32);
        }
        begins |= matches!(mnemonic, Mnemonic::Ret | Mnemonic::Jmp)
            || instruction.op0_kind() == OpKind::NearBranch64 && mnemonic != Mnemonic::Call;
    }
    blocks
}

pub(super) fn accesses(code: &[u8], start: u32) -> Vec<(u32, Access)> {
    let (all, _) = decode(code, start).unwrap_or_default();
    all.iter().filter_map(|it| Some((it.ip() as u32, access(it)?))).collect()
}

pub(super) fn operations(code: &[u8], start: u32) -> Vec<(u32, Operation)> {
    let (all, _) = decode(code, start).unwrap_or_default();
    all.iter().filter(|it| access(it).is_some()).map(|it| (it.ip() as u32, operation(it))).collect()
}

pub(super) fn first_operation(code: &[u8], start: u32) -> Operation {
    operation(&Decoder::with_ip(64, code, start.into(), DecoderOptions::NONE).decode())
}

fn operation(instruction: &Instruction) -> Operation {
    use Mnemonic::{Bt, Call, Cmp, Div, Fild, Fld, Idiv, Imul, Mul, Push, Test};
    match instruction.mnemonic() {
        Call => {
            let is_direct = instruction.op0_kind() == OpKind::NearBranch64;
            Operation::Call(is_direct.then(|| instruction.near_branch64() as u32))
        }
        Cmp if instruction.memory_base() == Register::R14 => Operation::StackCheck,
        Bt | Cmp | Div | Fild | Fld | Idiv | Imul | Mul | Push | Test => Operation::Read,
        _ if access(instruction) == Some(Access::Atomic) => Operation::Atomic,
        _ if instruction.op0_kind() == OpKind::Memory => Operation::Write,
        _ => Operation::Read,
    }
}

/// The address that the first instruction reaches from `ip`. The registers have these values, in
/// the order of their encoding.
pub(super) fn address(code: &[u8], ip: u64, registers: [u64; 16]) -> Option<u64> {
    let instruction = Decoder::with_ip(64, code, ip, DecoderOptions::NONE).decode();
    let operand = instruction.op_kinds().position(|kind| kind == OpKind::Memory)?;
    instruction.virtual_address(operand as u32, 0, |register, _, _| match register {
        Register::DS | Register::SS => Some(0),
        _ => registers.get((register as usize).checked_sub(Register::RAX as usize)?).copied(),
    })
}

fn access(instruction: &Instruction) -> Option<Access> {
    if is_xsave(instruction) {
        return None;
    }
    let is_of_thread = match instruction.memory_base() {
        Register::RBP => (instruction.memory_displacement64() as i64) < 0,
        base => base == Register::RSP || instruction.segment_prefix() == Register::FS,
    };
    match instruction.mnemonic() {
        Mnemonic::Call => Some(Access::Call),
        Mnemonic::Lea | Mnemonic::Nop | Mnemonic::Jmp => None,
        _ if is_of_thread || !instruction.op_kinds().any(|kind| kind == OpKind::Memory) => None,
        Mnemonic::Xchg => Some(Access::Atomic),
        _ if instruction.has_lock_prefix() => Some(Access::Atomic),
        _ => Some(Access::Plain),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[rustfmt::skip]
    const CODE: [u8; 23] = [
        0x8b, 0x44, 0x24, 0x08,       //  0: mov  eax, [rsp + 8]
        0x8b, 0x07,                   //  4: mov  eax, [rdi]
        0x74, 0x05,                   //  6: je   13
        0xf0, 0xff, 0x07,             //  8: lock inc [rdi]
        0xc3, 0x90,                   // 11: ret; nop
        0x0f, 0x05,                   // 13: syscall
        0xe8, 0x00, 0x01, 0x00, 0x00, // 15: call
        0xff, 0xc0, 0xc3,             // 20: inc  eax; ret
    ];

    #[test]
    fn blocks_begin_at_jumps_and_accesses_leave_out_the_stack() {
        assert_eq!(blocks(&CODE, 100), [100, 108, 115]);
        let expected = [(104, Access::Plain), (108, Access::Atomic), (115, Access::Call)];
        assert_eq!(accesses(&CODE, 100), expected);
    }

    #[test]
    fn a_function_that_jumps_into_an_instruction_gets_no_breakpoint() {
        let mut code = CODE;
        code[7] = 0x01;
        assert_eq!((blocks(&code, 0), accesses(&code, 0)), (vec![], vec![]));
    }

    #[test]
    fn an_address_follows_from_the_registers() {
        let registers = std::array::from_fn(|number| 0x1000 * number as u64);
        // mov eax, [rdi + 0x60]; mov [r8 + rcx * 2], eax; mov eax, ecx; mov eax, fs:[0x28]
        assert_eq!(address(&[0x8b, 0x47, 0x60], 0, registers), Some(0x7060));
        assert_eq!(address(&[0x41, 0x89, 0x04, 0x48], 0, registers), Some(0xa000));
        assert_eq!(address(&[0x89, 0xc8], 0, registers), None);
        assert_eq!(address(&[0x64, 0x8b, 0x04, 0x25, 0x28, 0, 0, 0], 0, registers), None);
    }
}
