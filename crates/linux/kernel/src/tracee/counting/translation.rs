//! Turns a basic block into a copy that counts its instructions.
//!
//! Between two copies the program's `rax` and `rcx` are *spilled* to memory, `ax` has its flags, and
//! `rcx` the address at which it goes on. A copy first compares the original with the bytes from
//! which it was made. So nobody has to announce a breakpoint, or the code that a compiler patches.
//! The stack gets the original return addresses, and nothing else.

use iced_x86::{
    Code, ConstantOffsets, Decoder, DecoderOptions, FlowControl, Instruction,
    InstructionInfoFactory, Mnemonic, Register,
};

use super::layout::{
    Assembler, BORROWED, BUDGET, EXIT, JB, JMP, JNE, LOOKUP, SAVED_RAX, SAVED_RCX,
};

/// The tracer steps through the block in which a budget ends, so blocks must be short.
const MAX_INSTRUCTIONS: usize = 16;
/// `pause`, and instructions that lock or repeat, take about as long as this many others.
const SLOW_COST: u64 = 16;

#[derive(Debug, Default)]
pub(super) struct Block {
    pub(super) original: Vec<u8>,
    pub(super) cost: u64,
    pub(super) origins: Vec<Origin>,
    /// Where the program may go next, and where its call returns to.
    pub(super) successors: Vec<u64>,
}

/// How to get from a fault in the copy of an instruction back to the original.
#[derive(Clone, Copy, Debug)]
pub(super) struct Origin {
    pub(super) copy: u64,
    pub(super) address: u64,
    /// The cost of the block from this instruction on.
    pub(super) unspent: u64,
    pub(super) is_spilled: bool,
    pub(super) borrowed: Option<Register>,
}

pub(super) fn cost(instruction: &Instruction) -> u64 {
    let is_slow = instruction.has_lock_prefix()
        || instruction.is_string_instruction()
        || matches!(instruction.mnemonic(), Mnemonic::Pause | Mnemonic::Xchg | Mnemonic::Mfence);
    if is_slow { SLOW_COST } else { 1 }
}

/// Appends the copy of the block with which `code` begins, unless its first instruction can only
/// run in its own place. `link` gives the address of the pointer to another block's copy.
pub(super) fn translate(
    code: &[u8],
    address: u64,
    out: &mut Assembler,
    link: &mut dyn FnMut(u64) -> u64,
) -> Option<Block> {
    let parts = decode_block(code, address);
    let last = parts.last()?.instruction;
    let mut block = Block {
        original: code[..(last.next_ip() - address) as usize].to_vec(),
        cost: parts.iter().map(|part| cost(&part.instruction)).sum(),
        ..Block::default()
    };
    prologue(&block, out);
    let mut unspent = block.cost;
    let mut go_to = |out: &mut Assembler, target: u64| {
        block.successors.push(target);
        out.set(Register::RCX, target);
        out.flags_to_ax();
        out.relative(&[0xff, 0x25], link(target), &[]); // jmp [link]
    };
    for part in &parts {
        let is_spilled = part.instruction.flow_control() != FlowControl::Next;
        let address = part.instruction.ip();
        let borrowed = part.borrowed;
        block.origins.push(Origin { copy: out.here(), address, unspent, is_spilled, borrowed });
        unspent -= cost(&part.instruction);
        match is_spilled {
            true => part.copy_branch(out, &mut go_to),
            false => part.copy(out),
        }
    }
    match last.flow_control() {
        FlowControl::Next => {
            out.spill();
            go_to(out, last.next_ip());
        }
        FlowControl::Call | FlowControl::IndirectCall => block.successors.push(last.next_ip()),
        _ => {}
    }
    Some(block)
}

/// Leaves for the tracer if the original has changed, or if the budget is too small.
fn prologue(block: &Block, out: &mut Assembler) {
    let len = block.original.len();
    let (opcode, width) = if len < 4 { (0x80, 1) } else { (0x81, 4) };
    for offset in (0..len).step_by(width).map(|offset| offset.min(len - width)) {
        out.put(&[opcode, 0xb9]); // cmp [rcx + offset], bytes
        out.put(&(offset as u32).to_le_bytes());
        out.put(&block.original[offset..offset + width]);
        out.relative(JNE, EXIT, &[]);
    }
    let cost = (block.cost as u32).to_le_bytes();
    out.relative(&[0x48, 0x81, 0x3d], BUDGET, &cost); // cmp [budget], cost
    out.relative(JB, EXIT, &[]);
    out.relative(&[0x48, 0x81, 0x2d], BUDGET, &cost); // sub [budget], cost
    out.flags_from_ax();
    out.load(Register::RAX, SAVED_RAX);
    out.load(Register::RCX, SAVED_RCX);
}

fn decode_block(code: &[u8], address: u64) -> Vec<Part> {
    let mut decoder = Decoder::with_ip(64, code, address, DecoderOptions::NONE);
    let mut parts = Vec::new();
    while parts.len() < MAX_INSTRUCTIONS {
        let start = decoder.position();
        let instruction = decoder.decode();
        let offsets = decoder.get_constant_offsets(&instruction);
        let Some(part) = Part::of(instruction, &code[start..decoder.position()], offsets) else {
            break;
        };
        parts.push(part);
        if instruction.flow_control() != FlowControl::Next {
            break;
        }
    }
    parts
}

/// An instruction that can be copied.
struct Part {
    instruction: Instruction,
    /// Those of the copy. For an indirect branch they load its target into `rcx`.
    bytes: Vec<u8>,
    /// The register that stands in for `rip` in its operand.
    borrowed: Option<Register>,
}

impl Part {
    fn of(instruction: Instruction, bytes: &[u8], offsets: ConstantOffsets) -> Option<Part> {
        let mut part = Part { instruction, bytes: bytes.to_vec(), borrowed: None };
        match instruction.code() {
            // These may set the flag by which a program steps through itself.
            Code::Popfq | Code::Popfw => return None,
            Code::Jmp_rm64 | Code::Call_rm64 => part.bytes = load_of_target(&instruction, bytes)?,
            Code::Jmp_rel8_64 | Code::Jmp_rel32_64 | Code::Call_rel32_64 => {}
            Code::Retnq | Code::Retnq_imm16 => {}
            _ if instruction.is_jcc_near() => {
                part.bytes = vec![0x70 | bytes[bytes.len() - 5] & 0xf, 0];
            }
            _ if instruction.flow_control() == FlowControl::ConditionalBranch => {}
            _ if instruction.flow_control() != FlowControl::Next => return None,
            _ if instruction.is_ip_rel_memory_operand() => {
                part.borrowed = Some(part.replace_rip(offsets.displacement_offset() - 1)?);
            }
            _ => {}
        }
        Some(part)
    }

    /// Makes the operand relative to a register that the instruction does not use, as Linux's
    /// uprobes do. The original is too far away for a displacement.
    fn replace_rip(&mut self, modrm: usize) -> Option<Register> {
        let mut factory = InstructionInfoFactory::new();
        let used = factory.info(&self.instruction).used_registers();
        [Register::RSI, Register::RDI, Register::RBX, Register::RBP].into_iter().find_map(|it| {
            self.bytes[modrm] = self.bytes[modrm] & 0x38 | 0x80 | it.number() as u8;
            // A prefix may select the upper eight registers.
            let changed = Decoder::new(64, &self.bytes, DecoderOptions::NONE).decode();
            let base = changed.memory_base().full_register();
            used.iter().all(|it| it.register().full_register() != base).then_some(base)
        })
    }

    fn copy(&self, out: &mut Assembler) {
        let Some(register) = self.borrowed else { return out.put(&self.bytes) };
        out.store(BORROWED, register);
        out.set(register, self.instruction.next_ip());
        out.put(&self.bytes);
        out.load(register, BORROWED);
    }

    fn copy_branch(&self, out: &mut Assembler, go_to: &mut dyn FnMut(&mut Assembler, u64)) {
        let instruction = &self.instruction;
        let flow = instruction.flow_control();
        if flow == FlowControl::ConditionalBranch {
            out.put(&self.bytes);
            let after_jump = out.bytes.len();
            out.spill();
            go_to(out, instruction.next_ip());
            out.bytes[after_jump - 1] = (out.bytes.len() - after_jump) as u8;
        }
        out.spill();
        let is_indirect = matches!(flow, FlowControl::IndirectBranch | FlowControl::IndirectCall);
        if is_indirect {
            if instruction.is_ip_rel_memory_operand() {
                out.set(Register::RCX, instruction.next_ip());
            }
            out.put(&self.bytes);
        }
        if matches!(flow, FlowControl::Call | FlowControl::IndirectCall) {
            out.set(Register::RAX, instruction.next_ip());
            out.put(&[0x50]); // push rax
        } else if flow == FlowControl::Return {
            out.put(&[0x59, 0x48, 0x8d, 0xa4, 0x24]); // pop rcx; lea rsp, [rsp + arguments]
            out.put(&(instruction.stack_pointer_increment() - 8).to_le_bytes());
        }
        if is_indirect || flow == FlowControl::Return {
            out.flags_to_ax();
            out.relative(JMP, LOOKUP, &[]);
        } else {
            go_to(out, instruction.near_branch_target());
        }
    }
}

/// Rewrites `jmp OPERAND` or `call OPERAND` to `mov rcx, OPERAND`, with `rcx` in the place of `rip`.
fn load_of_target(instruction: &Instruction, bytes: &[u8]) -> Option<Vec<u8>> {
    /// The segments `fs` and `gs`, and addresses of 32 bits.
    const ADDRESS_PREFIXES: [u8; 3] = [0x64, 0x65, 0x67];
    let (prefixes, rest) = bytes.split_at(bytes.iter().position(|byte| *byte == 0xff)?);
    let rex = prefixes.last().filter(|byte| *byte & 0xf0 == 0x40).map_or(0, |rex| rex & 3);
    let operand = if instruction.is_ip_rel_memory_operand() { 0x81 } else { rest[1] & 0xc7 };
    let mut load = prefixes.to_vec();
    load.retain(|byte| ADDRESS_PREFIXES.contains(byte));
    load.extend([0x48 | rex, 0x8b, operand | 0x08]);
    load.extend(&rest[2..]);
    Some(load)
}
