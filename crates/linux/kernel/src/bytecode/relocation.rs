//! Inserts instructions into a method, and moves all that refers to offsets in it.

use std::collections::BTreeMap;

use super::class_file::{Attribute, Code, Constants, Reader, put};
use super::instructions::{
    GOTO_W, IFEQ, IFNONNULL, IFNULL, Instruction, JSR, JSR_W, LOOKUPSWITCH, TABLESWITCH, padding,
};

/// The kinds of stack map frames that have their distance in two bytes.
const ONE_STACK_ITEM: u8 = 247;
const SAME_FRAME: u8 = 251;
const FULL_FRAME: u8 = 255;
/// The two types in a frame that have an operand: a class, or the offset of a `new`.
const OBJECT: u8 = 7;
const UNINITIALIZED: u8 = 8;
const INSERTED_STACK: u16 = 2;

/// An instruction between inserted ones. Those do not jump, and leave the stack as they find it, so
/// all stack map frames stay true. A jump to the instruction leads to `before`.
#[derive(Debug)]
pub(super) struct Patch<'a> {
    pub(super) before: Vec<u8>,
    pub(super) instruction: Instruction<'a>,
    pub(super) after: Vec<u8>,
}

/// `patches` has each instruction of the code. `None` if the method or a jump would be too long.
pub(super) fn apply(code: &Code, patches: &[Patch<'_>], constants: &Constants) -> Option<Code> {
    let offsets = Offsets::of(patches, code.bytes.len())?;
    let mut bytes = Vec::new();
    for patch in patches {
        bytes.extend(&patch.before);
        offsets.write_instruction(patch.instruction, &mut bytes)?;
        bytes.extend(&patch.after);
    }
    let mut handlers = code.handlers.clone();
    for offset in handlers.iter_mut().flat_map(|handler| &mut handler[..3]) {
        *offset = offsets.moved(*offset)?;
    }
    let mut attributes = Vec::new();
    for attribute in &code.attributes {
        let input = &mut Reader(&attribute.bytes);
        let bytes = match constants.text(attribute.name)? {
            "StackMapTable" => offsets.frames(input)?,
            "LineNumberTable" => offsets.lines(input)?,
            "LocalVariableTable" | "LocalVariableTypeTable" => offsets.variables(input)?,
            // The JVM reads no others.
            _ => continue,
        };
        attributes.push(Attribute { name: attribute.name, bytes });
    }
    let max_stack = code.max_stack.checked_add(INSERTED_STACK)?;
    Some(Code { max_stack, max_locals: code.max_locals, bytes, handlers, attributes })
}

/// The new offset of each instruction and of the code's end, by the old one.
struct Offsets(BTreeMap<u16, u16>);

impl Offsets {
    fn of(patches: &[Patch<'_>], old_len: usize) -> Option<Offsets> {
        let mut all = BTreeMap::new();
        let mut len = 0;
        for Patch { before, instruction, after } in patches {
            all.insert(instruction.offset, u16::try_from(len).ok()?);
            len += before.len();
            len += 1 + padding(instruction.opcode, len) + instruction.operands.len() + after.len();
        }
        all.insert(old_len.try_into().ok()?, len.try_into().ok()?);
        Some(Offsets(all))
    }

    fn moved(&self, old: impl TryInto<u16>) -> Option<u16> {
        self.0.get(&old.try_into().ok()?).copied()
    }

    fn write_instruction(&self, instruction: Instruction<'_>, out: &mut Vec<u8>) -> Option<()> {
        let Instruction { offset, opcode, operands } = instruction;
        let here = out.len();
        let jump = |old: i32| {
            let target = self.moved(old.checked_add(offset.into())?)?;
            Some(i32::from(target) - here as i32)
        };
        let mut input = Reader(operands);
        out.push(opcode);
        out.resize(out.len() + padding(opcode, here), 0);
        match opcode {
            IFEQ..=JSR | IFNULL | IFNONNULL => {
                let distance = jump((input.u16()? as i16).into())?;
                out.extend(i16::try_from(distance).ok()?.to_be_bytes());
            }
            GOTO_W | JSR_W | TABLESWITCH | LOOKUPSWITCH => {
                for position in 0..operands.len() / 4 {
                    let word = input.u32()? as i32;
                    // After the default come two bounds and the jumps, or a count and pairs.
                    let is_case = position >= 3 && (opcode == TABLESWITCH || position % 2 == 1);
                    out.extend(
                        if position == 0 || is_case { jump(word)? } else { word }.to_be_bytes(),
                    );
                }
            }
            _ => out.extend(operands),
        }
        Some(())
    }

    fn lines(&self, input: &mut Reader<'_>) -> Option<Vec<u8>> {
        let mut out = Vec::new();
        for _ in 0..copy_word(input, &mut out)? {
            let [start, line] = input.words()?;
            put(&mut out, &[self.moved(start)?, line]);
        }
        Some(out)
    }

    fn variables(&self, input: &mut Reader<'_>) -> Option<Vec<u8>> {
        let mut out = Vec::new();
        for _ in 0..copy_word(input, &mut out)? {
            let [start, len, name, descriptor, slot] = input.words()?;
            let end = self.moved(start.checked_add(len)?)?;
            let start = self.moved(start)?;
            put(&mut out, &[start, end - start, name, descriptor, slot]);
        }
        Some(out)
    }

    /// Each frame has its distance from the offset after the last one's.
    fn frames(&self, input: &mut Reader<'_>) -> Option<Vec<u8>> {
        let mut out = Vec::new();
        let mut old_base: u16 = 0;
        let mut new_base = 0;
        for _ in 0..copy_word(input, &mut out)? {
            let (kind, distance) = match input.u8()? {
                short @ 0..64 => (SAME_FRAME, short.into()),
                short @ 64..128 => (ONE_STACK_ITEM, (short - 64).into()),
                kind @ ONE_STACK_ITEM.. => (kind, input.u16()?),
                _ => return None,
            };
            let old = old_base.checked_add(distance)?;
            let new = self.moved(old)?;
            out.push(kind);
            put(&mut out, &[new - new_base]);
            old_base = old.checked_add(1)?;
            new_base = new.checked_add(1)?;
            let types = match kind {
                ONE_STACK_ITEM => 1,
                FULL_FRAME => {
                    let locals = copy_word(input, &mut out)?;
                    self.copy_types(locals, input, &mut out)?;
                    copy_word(input, &mut out)?
                }
                // The kinds above this one add locals, and those below remove some.
                _ => kind.saturating_sub(SAME_FRAME).into(),
            };
            self.copy_types(types, input, &mut out)?;
        }
        Some(out)
    }

    fn copy_types(&self, count: u16, input: &mut Reader<'_>, out: &mut Vec<u8>) -> Option<()> {
        for _ in 0..count {
            let tag = input.u8()?;
            out.push(tag);
            match tag {
                OBJECT => put(out, &[input.u16()?]),
                UNINITIALIZED => put(out, &[self.moved(input.u16()?)?]),
                _ => {}
            }
        }
        Some(())
    }
}

fn copy_word(input: &mut Reader<'_>, out: &mut Vec<u8>) -> Option<u16> {
    input.u16().inspect(|word| put(out, &[*word]))
}
