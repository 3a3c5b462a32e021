//! Proves that a loop never ends, from the instructions of one round.
//!
//! Whatever differs after the round is *tainted*, and so is all that is computed from it. If no
//! branch and no address is tainted, the next round takes the same way, and so does each later one.

use std::collections::BTreeSet;

use iced_x86::{
    FlowControl, Instruction, InstructionInfoFactory, Mnemonic, OpAccess, Register, RflagsBits,
};
use nix::libc::user_regs_struct;

use super::registers::{GENERAL_REGISTERS, general_register};

/// The decoder's name for each flag, and its bit in the register.
const FLAGS: [(u32, u8); 7] = [
    (RflagsBits::CF, 0),
    (RflagsBits::PF, 2),
    (RflagsBits::AF, 4),
    (RflagsBits::ZF, 6),
    (RflagsBits::SF, 7),
    (RflagsBits::DF, 10),
    (RflagsBits::OF, 11),
];

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Location {
    /// A byte of a general register, by the numbers of both.
    General(usize, usize),
    Flag(u8),
    /// The tracer does not read these, so it takes each that a loop writes to have changed.
    Vector(Register),
    Memory(u64),
}

/// What one execution of an instruction reads and writes.
#[derive(Debug, Default)]
pub(super) struct Effect {
    inputs: Vec<Location>,
    outputs: Vec<Location>,
    /// What decides its addresses, the next instruction, or whether it faults.
    deciding: Vec<Location>,
    /// The addresses and lengths of the memory among its outputs.
    pub(super) stores: Vec<(u64, usize)>,
}

/// Whether the round repeats for ever, given what it has changed.
pub(super) fn is_endless(round: &[Effect], mut tainted: BTreeSet<Location>) -> bool {
    // Most loops fail on their own counter, within a few instructions.
    if propagate(round, tainted.clone()).is_none() {
        return false;
    }
    tainted.extend(written_vectors(round));
    while let Some(after) = propagate(round, tainted.clone()) {
        if after.is_subset(&tainted) {
            return true;
        }
        tainted.extend(after);
    }
    false
}

/// Whether a round that has changed nothing else also leaves the vector registers as they were,
/// from its second repetition on.
pub(super) fn vectors_settle(round: &[Effect]) -> bool {
    let first = propagate(round, written_vectors(round).collect());
    first.and_then(|tainted| propagate(round, tainted)).is_some_and(|it| it.is_empty())
}

pub(super) fn written_vectors(round: &[Effect]) -> impl Iterator<Item = Location> {
    let outputs = round.iter().flat_map(|effect| &effect.outputs).copied();
    outputs.filter(|it| matches!(it, Location::Vector(_)))
}

/// What is tainted after a round, unless the round's way depends on it.
fn propagate(round: &[Effect], mut tainted: BTreeSet<Location>) -> Option<BTreeSet<Location>> {
    for effect in round {
        if effect.deciding.iter().any(|it| tainted.contains(it)) {
            return None;
        } else if effect.inputs.iter().any(|it| tainted.contains(it)) {
            tainted.extend(&effect.outputs);
        } else {
            effect.outputs.iter().for_each(|it| _ = tainted.remove(it));
        }
    }
    Some(tainted)
}

pub(super) fn changed_registers(
    mut before: user_regs_struct,
    mut after: user_regs_struct,
) -> BTreeSet<Location> {
    let flags = FLAGS.iter().filter(|(_, bit)| (before.eflags ^ after.eflags) >> bit & 1 == 1);
    let mut changed = BTreeSet::from_iter(flags.map(|(_, bit)| Location::Flag(*bit)));
    for number in 0..GENERAL_REGISTERS {
        let bits = *general_register(&mut before, number) ^ *general_register(&mut after, number);
        let bytes = (0..8).filter(|byte| bits.to_le_bytes()[*byte] != 0);
        changed.extend(bytes.map(|byte| Location::General(number, byte)));
    }
    changed
}

impl Effect {
    /// `None` for an instruction that enters Linux, or whose effect the decoder does not tell fully.
    pub(super) fn of(instruction: &Instruction, mut registers: user_regs_struct) -> Option<Effect> {
        let flow = instruction.flow_control();
        if matches!(flow, FlowControl::Interrupt | FlowControl::Exception)
            || instruction.mnemonic() == Mnemonic::Syscall
            || instruction.is_save_restore_instruction()
            || instruction.fpu_stack_increment_info().writes_top()
        {
            return None;
        }
        let mut factory = InstructionInfoFactory::new();
        let info = factory.info(instruction);
        let mut effect = Effect::default();
        for used in info.used_registers() {
            // What `push` stores does not taint the stack pointer.
            if used.register() != Register::RSP || !instruction.is_stack_instruction() {
                effect.add(used.access(), &locations(used.register()));
            }
        }
        for used in info.used_memory() {
            let address = used.virtual_address(0, |it, _, _| value(&mut registers, it))?;
            let len = Some(used.memory_size().size()).filter(|len| *len > 0)?;
            let bytes = address..address.checked_add(len as u64)?;
            effect.deciding.extend([used.base(), used.index()].into_iter().flat_map(locations));
            effect.add(used.access(), &Vec::from_iter(bytes.map(Location::Memory)));
            effect.stores.extend(writes(used.access()).then_some((address, len)));
        }
        effect.inputs.extend(flags(instruction.rflags_read()));
        effect.outputs.extend(flags(instruction.rflags_modified()));
        let last_operand = instruction.op_register(instruction.op_count().saturating_sub(1));
        if last_operand == Register::CL && registers.rcx.is_multiple_of(32) && is_shift(instruction)
        {
            // A shift by nothing keeps the flags.
            effect.inputs.extend(flags(instruction.rflags_modified()));
        }
        let divides = matches!(instruction.mnemonic(), Mnemonic::Div | Mnemonic::Idiv);
        if flow != FlowControl::Next || divides {
            effect.deciding.extend(&effect.inputs);
        }
        Some(effect)
    }

    fn add(&mut self, access: OpAccess, locations: &[Location]) {
        // A write that may not happen passes the old value on.
        if access != OpAccess::Write {
            self.inputs.extend(locations);
        }
        if writes(access) {
            self.outputs.extend(locations);
        }
    }
}

fn is_shift(instruction: &Instruction) -> bool {
    use Mnemonic::{Rcl, Rcr, Rol, Ror, Sal, Sar, Shl, Shld, Shr, Shrd};
    [Rcl, Rcr, Rol, Ror, Sal, Sar, Shl, Shld, Shr, Shrd].contains(&instruction.mnemonic())
}

fn writes(access: OpAccess) -> bool {
    !matches!(access, OpAccess::Read | OpAccess::CondRead | OpAccess::NoMemAccess)
}

fn flags(names: u32) -> impl Iterator<Item = Location> {
    FLAGS.into_iter().filter(move |(name, _)| names & name != 0).map(|(_, bit)| Location::Flag(bit))
}

fn locations(register: Register) -> Vec<Location> {
    let full = register.full_register();
    match register {
        Register::None => Vec::new(),
        Register::AH | Register::CH | Register::DH | Register::BH => {
            vec![Location::General(full.number(), 1)]
        }
        _ if register.is_gpr() => {
            (0..register.size()).map(|byte| Location::General(full.number(), byte)).collect()
        }
        _ => vec![Location::Vector(full)],
    }
}

/// What a register adds to an address.
fn value(registers: &mut user_regs_struct, register: Register) -> Option<u64> {
    match register {
        Register::FS => Some(registers.fs_base),
        Register::GS => Some(registers.gs_base),
        _ if register.is_segment_register() => Some(0),
        _ if register.is_gpr64() || register.is_gpr32() => {
            Some(*general_register(registers, register.number()))
        }
        _ => None,
    }
}
