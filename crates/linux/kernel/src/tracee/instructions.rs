//! Finds the instructions in a program's code that tell of the real processor, and replaces them
//! with breakpoints. Most machines cannot trap `cpuid`, and none `rdrand`.
//!
//! A breakpoint's further bytes say what it stands for, so a process needs no table, and a child
//! inherits all that is needed.
//!
//! If the host is hidden, `xgetbv`, `xsave` and `xrstor` are replaced too. A program sizes the area
//! for those by the simulated processor, and the real one may have more registers to write there.
//!
//! The mask of `xsave` and `xrstor` is therefore narrowed. glibc's loader has a constant one, which
//! is rewritten in its code, so that lazy binding costs no stop. Any other gets a breakpoint, and
//! is stepped over with the narrower mask.
//!
//! # Limits
//!
//! Instructions are replaced when a program or a library is loaded. Those in generated code, and in
//! functions without unwind tables, are missed.
//!
//! `xsave` and `fxsave` store a few bytes that depend on the model, and the loader leaves them on
//! the stack when it binds a symbol. Only a program that reads uninitialized memory notices, and
//! linking with `-z now` avoids it.

use std::collections::BTreeMap;
use std::ops::Range;
use std::os::unix::fs::MetadataExt as _;
use std::path::Path;
use std::sync::{Arc, Mutex, PoisonError};

use iced_x86::{Code, Decoder, DecoderOptions, Instruction, Mnemonic, OpKind, Register};
use memchr::memmem;
use object::read::elf::ElfFile64;
use object::{Object as _, ObjectSection as _, SectionKind};

use super::breakpoints::INT3;
use super::{Mapping, Stop, Tracee, Tracer};
use crate::binary::{is_xsave, unwound_functions};

/// No instruction begins with one of these, so no breakpoint of a program's own is taken for ours.
const CPUID: u8 = 0x06;
const RANDOM: u8 = 0x07;
const PROCESSOR_ID: u8 = 0x0e;
const XGETBV: u8 = 0x16;
const XSAVE: u8 = 0x17;
/// The prefix follows.
const PREFIXED_XSAVE: u8 = 0x1e;
const XSAVE_OPCODE: [u8; 2] = [0x0f, 0xae];
/// The low byte of the mask with which glibc's loader saves registers: SSE, AVX, MPX and AVX-512.
const GLIBC_MASK: u8 = 0xee;
const SSE_AND_AVX_MASK: u32 = 0b110;
/// Go has no table of functions for others to read, and no data among its code. A decoder that
/// begins in the middle of an instruction has long found its way after this many bytes.
const GO_LEAD_BYTES: u64 = 256;

/// An instruction that a breakpoint stands for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Replaced {
    Cpuid,
    /// `rdrand` or `rdseed`.
    Random(Destination),
    /// `rdpid`.
    ProcessorId(Destination),
    Xgetbv,
    /// `xsave` or `xrstor`, with its first bytes. It is left to [`Tracee::step_xsave`].
    Xsave([u8; 3]),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Destination {
    /// Its number in instructions.
    pub(crate) register: u8,
    pub(crate) bytes: u8,
}

/// Offsets in a file, each with its new bytes.
type Breakpoints = Arc<[(u64, Vec<u8>)]>;

/// By a file's device, inode, length and time of change, and whether the host is hidden.
static KNOWN_FILES: Mutex<BTreeMap<([u64; 5], bool), Breakpoints>> = Mutex::new(BTreeMap::new());

impl Tracee {
    /// Sets the breakpoints in the code that `execve` has loaded.
    pub(super) fn replace_loaded_instructions(&self, mappings: &[Mapping], hides_host: bool) {
        let program = format!("/proc/{}/exe", self.tid);
        for code in mappings.iter().filter(|it| it.is_executable && it.path.is_absolute()) {
            // The program's file may have no name. A loader on another file system may have its inode.
            let is_nameless_program = !code.path.exists()
                && std::fs::metadata(&program).is_ok_and(|file| file.ino() == code.inode);
            let file = if is_nameless_program { program.as_ref() } else { code.path.as_path() };
            self.replace_instructions(file, code.offset, code.addresses.clone(), hides_host);
        }
    }

    /// Sets the breakpoints in a private mapping of a file that begins at `offset`.
    pub(crate) fn replace_instructions(
        &self,
        file: &Path,
        offset: u64,
        addresses: Range<u64>,
        hides_host: bool,
    ) {
        let mut changes = Vec::new();
        for (at, bytes) in breakpoints(file, hides_host).iter().filter(|(at, _)| *at >= offset) {
            let start = addresses.start.saturating_add(at - offset);
            changes.extend((start..addresses.end).zip(bytes.iter().copied()));
        }
        changes.sort_unstable();
        self.write_code_bytes(&changes);
    }

    /// The instruction whose breakpoint the thread has just hit, if any. The thread goes on after it.
    pub(crate) fn skip_replaced(&mut self) -> Option<Replaced> {
        let (memory, at) = (self.memory(), self.registers.rip);
        let [INT3, kind] = memory.read(at.wrapping_sub(1), 2).ok()?[..] else { return None };
        let third_byte = || Some(memory.read(at + 1, 1).ok()?[0]);
        let [escape, opcode] = XSAVE_OPCODE;
        let operand = || {
            let byte = third_byte()?;
            Some((
                Destination { register: byte & 15, bytes: 1 << (byte >> 4 & 3) },
                3 + (byte >> 6),
            ))
        };
        let (replaced, len) = match kind {
            CPUID => (Replaced::Cpuid, 2),
            XGETBV => (Replaced::Xgetbv, 3),
            XSAVE => (Replaced::Xsave([escape, opcode, third_byte()?]), 0),
            PREFIXED_XSAVE => (Replaced::Xsave([third_byte()?, escape, opcode]), 0),
            RANDOM => operand().map(|(to, len)| (Replaced::Random(to), len))?,
            PROCESSOR_ID => operand().map(|(to, len)| (Replaced::ProcessorId(to), len))?,
            _ => return None,
        };
        self.registers_mut().rip = at - 1 + u64::from(len);
        Some(replaced)
    }

    /// Carries out the `xsave` or `xrstor` behind a breakpoint, for no more than these components.
    /// The error is another stop, such as that of a bad address.
    pub(crate) fn step_xsave(
        &mut self,
        tracer: &mut Tracer,
        original: [u8; 3],
        components: u64,
    ) -> Result<(), Stop> {
        let at = self.registers.rip;
        let mask = self.registers.rax;
        let breakpoint = self.memory().read(at, original.len()).unwrap_or_default();
        self.write_code_bytes(&Vec::from_iter((at..).zip(original)));
        self.registers_mut().rax &= components;
        let stepped = self.step(tracer);
        self.registers_mut().rax = mask;
        self.write_code_bytes(&Vec::from_iter((at..).zip(breakpoint)));
        stepped
    }
}

fn breakpoints(path: &Path, hides_host: bool) -> Breakpoints {
    let Ok(file) = path.metadata() else { return Breakpoints::default() };
    let key = [file.dev(), file.ino(), file.len(), file.mtime() as u64, file.mtime_nsec() as u64];
    let mut known = KNOWN_FILES.lock().unwrap_or_else(PoisonError::into_inner);
    let find = || {
        std::fs::read(path)
            .ok()
            .and_then(|bytes| find(&bytes, hides_host))
            .unwrap_or_default()
            .into()
    };
    Arc::clone(known.entry((key, hides_host)).or_insert_with(find))
}

/// The same bytes are also parts of other instructions, and of tables among the code. So each
/// candidate's function is decoded from its start.
fn find(file: &[u8], hides_host: bool) -> Option<Vec<(u64, Vec<u8>)>> {
    let elf: ElfFile64<'_> = ElfFile64::parse(file).ok()?;
    let (functions, is_go) =
        (unwound_functions(&elf), elf.section_by_name(".go.buildinfo").is_some());
    let mut found = Vec::new();
    for section in elf.sections().filter(|section| section.kind() == SectionKind::Text) {
        let (code, base, (offset, _)) =
            (section.data().ok()?, section.address(), section.file_range()?);
        for address in candidates(code).map(|at| base.wrapping_add(at as u64)) {
            let function =
                functions.range(..=address).next_back().filter(|(_, end)| address < **end);
            let start = match function {
                Some((start, _)) => *start,
                None if is_go => address.saturating_sub(GO_LEAD_BYTES),
                None => continue,
            };
            let start = start.clamp(base.min(address), address);
            let code = code.get(start.wrapping_sub(base) as usize..)?;
            let decoder = Decoder::with_ip(64, code, start, DecoderOptions::NONE);
            let decoded = Vec::from_iter(decoder.into_iter().take_while(|it| it.ip() <= address));
            let (instruction, before) = decoded.split_last()?;
            let change = match breakpoint(instruction) {
                Some(bytes) => Some((instruction.ip(), bytes)),
                None if hides_host => {
                    let own_code = code.get(instruction.ip().wrapping_sub(start) as usize..)?;
                    hide_components(instruction, own_code, before)
                }
                None => None,
            };
            found.extend(change.map(|(at, bytes)| (offset + at - base, bytes)));
        }
    }
    Some(found)
}

/// The offsets at which code has the opcode of an instruction that may have to be replaced.
fn candidates(code: &[u8]) -> impl Iterator<Item = usize> {
    const OPCODES: [&[u8]; 3] = [&[0x0f, 0xa2], &[0x0f, 0xc7], &[0x0f, 0x01, 0xd0]];
    // The many fences have this opcode too, but no operand in memory.
    let xsaves = memmem::find_iter(code, &XSAVE_OPCODE).filter(|at| code.get(at + 2) < Some(&0xc0));
    OPCODES.into_iter().flat_map(|opcode| memmem::find_iter(code, opcode)).chain(xsaves)
}

/// An address and its new bytes, if the instruction would show which registers the host has.
fn hide_components(
    instruction: &Instruction,
    code: &[u8],
    before: &[Instruction],
) -> Option<(u64, Vec<u8>)> {
    let at = instruction.ip();
    if instruction.mnemonic() == Mnemonic::Xgetbv && instruction.len() == 3 {
        Some((at, vec![INT3, XGETBV]))
    } else if !is_xsave(instruction) {
        None
    } else if let Some(mask) = address_of_glibc_mask(before) {
        // Lazy binding saves the registers for each symbol, which must not cost stops.
        Some((mask, SSE_AND_AVX_MASK.to_le_bytes().into()))
    } else if code.starts_with(&XSAVE_OPCODE) {
        Some((at, vec![INT3, XSAVE]))
    } else {
        code[1..].starts_with(&XSAVE_OPCODE).then(|| (at, vec![INT3, PREFIXED_XSAVE, code[0]]))
    }
}

/// glibc loads a constant mask, clears `edx`, and with that clears the area's header.
fn address_of_glibc_mask(before: &[Instruction]) -> Option<u64> {
    let clears = |it: &&Instruction| match it.mnemonic() {
        Mnemonic::Xor => it.op0_register() == Register::EDX,
        Mnemonic::Mov => it.op0_kind() == OpKind::Memory && it.op1_register() == Register::RDX,
        _ => false,
    };
    let load = before.iter().rfind(|it| !clears(it))?;
    let is_mask = load.code() == Code::Mov_r32_imm32
        && load.op0_register() == Register::EAX
        && load.immediate32() as u8 == GLIBC_MASK;
    is_mask.then(|| load.next_ip() - size_of::<u32>() as u64)
}

fn breakpoint(instruction: &Instruction) -> Option<Vec<u8>> {
    let kind = match (instruction.mnemonic(), instruction.len()) {
        (Mnemonic::Cpuid, 2) => return Some(vec![INT3, CPUID]),
        (Mnemonic::Rdrand | Mnemonic::Rdseed, 3..7) => RANDOM,
        (Mnemonic::Rdpid, 3..7) => PROCESSOR_ID,
        _ => return None,
    };
    use Register::{AX, EAX, RAX};
    let register = instruction.op0_register();
    let (first, size) =
        [(RAX, 3), (EAX, 2), (AX, 1)].into_iter().find(|(first, _)| register >= *first)?;
    Some(vec![
        INT3,
        kind,
        (register as u8 - first as u8) | size << 4 | (instruction.len() as u8 - 3) << 6,
    ])
}
