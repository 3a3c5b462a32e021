//! Splits a method's code into instructions, as in chapter 6 of the JVM's specification.

use super::class_file::Reader;

pub(super) const SIPUSH: u8 = 17;
/// The loads from arrays of the eight types lie between these two, and the stores likewise.
pub(super) const IALOAD: u8 = 46;
pub(super) const SALOAD: u8 = 53;
pub(super) const IASTORE: u8 = 79;
pub(super) const SASTORE: u8 = 86;
const IINC: u8 = 132;
/// All from this one to `jsr` are jumps.
pub(super) const IFEQ: u8 = 153;
pub(super) const JSR: u8 = 168;
pub(super) const TABLESWITCH: u8 = 170;
pub(super) const LOOKUPSWITCH: u8 = 171;
pub(super) const ARETURN: u8 = 176;
pub(super) const GETSTATIC: u8 = 178;
pub(super) const PUTSTATIC: u8 = 179;
pub(super) const GETFIELD: u8 = 180;
pub(super) const PUTFIELD: u8 = 181;
pub(super) const INVOKEVIRTUAL: u8 = 182;
pub(super) const INVOKESTATIC: u8 = 184;
pub(super) const INVOKEINTERFACE: u8 = 185;
pub(super) const NEW: u8 = 187;
pub(super) const MONITORENTER: u8 = 194;
const WIDE: u8 = 196;
pub(super) const IFNULL: u8 = 198;
pub(super) const IFNONNULL: u8 = 199;
pub(super) const GOTO_W: u8 = 200;
pub(super) const JSR_W: u8 = 201;

#[derive(Clone, Copy, Debug)]
pub(super) struct Instruction<'a> {
    pub(super) offset: u16,
    pub(super) opcode: u8,
    /// Without the padding of a switch.
    pub(super) operands: &'a [u8],
}

pub(super) fn decode(code: &[u8]) -> Option<Vec<Instruction<'_>>> {
    let mut input = Reader(code);
    let mut all = Vec::new();
    while let Some(opcode) = input.u8() {
        let offset = code.len() - input.0.len() - 1;
        input.take(padding(opcode, offset))?;
        let operands = input.take(operand_bytes(opcode, Reader(input.0))?)?;
        all.push(Instruction { offset: offset.try_into().ok()?, opcode, operands });
    }
    Some(all)
}

/// The operands of a switch begin at a multiple of four.
pub(super) fn padding(opcode: u8, offset: usize) -> usize {
    if matches!(opcode, TABLESWITCH | LOOKUPSWITCH) { 3 - offset % 4 } else { 0 }
}

fn operand_bytes(opcode: u8, mut operands: Reader<'_>) -> Option<usize> {
    Some(match opcode {
        // `bipush`, `ldc`, the loads and stores of locals, `ret` and `newarray`.
        16 | 18 | 21..=25 | 54..=58 | 169 | 188 => 1,
        SIPUSH | IINC | IFEQ..=JSR | GETSTATIC..=INVOKESTATIC | IFNULL | IFNONNULL => 2,
        // `ldc_w`, `ldc2_w`, `new`, `anewarray`, `checkcast` and `instanceof`.
        19 | 20 | 187 | 189 | 192 | 193 => 2,
        // `multianewarray`.
        197 => 3,
        // The second is `invokedynamic`.
        INVOKEINTERFACE | 186 | GOTO_W | JSR_W => 4,
        WIDE if operands.u8()? == IINC => 5,
        WIDE => 3,
        TABLESWITCH => {
            let _default = operands.u32()?;
            let lowest = operands.u32()?;
            16 + 4 * operands.u32()?.wrapping_sub(lowest) as usize
        }
        LOOKUPSWITCH => {
            let _default = operands.u32()?;
            8 + 8 * operands.u32()? as usize
        }
        ..JSR_W => 0,
        _ => return None,
    })
}
