//! Finds the instructions in a program's code that tell of the real processor, and replaces them
//! with breakpoints. Most machines cannot trap `cpuid`, and none `rdrand`.
//!
//! A breakpoint's further bytes say what it stands for, so a process needs no table, and a child
//! inherits all that is needed.

use std::collections::BTreeMap;
use std::ops::Range;
use std::os::unix::fs::MetadataExt as _;
use std::path::Path;
use std::sync::{Arc, Mutex, PoisonError};

use iced_x86::{Decoder, DecoderOptions, Mnemonic};
use memchr::memmem;
use object::read::elf::ElfFile64;
use object::{Object as _, ObjectSection as _, SectionKind};

use super::breakpoints::INT3;
use super::{Mapping, Tracee};
use crate::binary::unwound_functions;

/// No instruction begins with one of these, so no breakpoint of a program's own is taken for ours.
const CPUID: u8 = 0x06;
const RANDOM: u8 = 0x07;
const PROCESSOR_ID: u8 = 0x0e;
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
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Destination {
    /// Its number in instructions.
    pub(crate) register: u8,
    pub(crate) bytes: u8,
}

/// Offsets in a file, each with the bytes of its breakpoint.
type Breakpoints = Arc<[(u64, Vec<u8>)]>;

/// By a file's device, inode, length and time of change.
static KNOWN_FILES: Mutex<BTreeMap<[u64; 5], Breakpoints>> = Mutex::new(BTreeMap::new());

impl Tracee {
    /// Sets the breakpoints in the code that `execve` has loaded.
    pub(super) fn replace_loaded_instructions(&self, mappings: &[Mapping]) {
        let program = format!("/proc/{}/exe", self.tid);
        for code in mappings.iter().filter(|it| it.is_executable && it.path.is_absolute()) {
            // The program's file may have no name. A loader on another file system may have its inode.
            let is_nameless_program = !code.path.exists()
                && std::fs::metadata(&program).is_ok_and(|file| file.ino() == code.inode);
            let file = if is_nameless_program { program.as_ref() } else { code.path.as_path() };
            self.replace_instructions(file, code.offset, code.addresses.clone());
        }
    }

    /// Sets the breakpoints in a private mapping of a file that begins at `offset`.
    pub(crate) fn replace_instructions(&self, file: &Path, offset: u64, addresses: Range<u64>) {
        let mut changes = Vec::new();
        for (at, bytes) in breakpoints(file).iter().filter(|(at, _)| *at >= offset) {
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
        let operand = || {
            let byte = memory.read(at + 1, 1).ok()?[0];
            Some((
                Destination { register: byte & 15, bytes: 1 << (byte >> 4 & 3) },
                3 + (byte >> 6),
            ))
        };
        let (replaced, len) = match kind {
            CPUID => (Replaced::Cpuid, 2),
            RANDOM => operand().map(|(to, len)| (Replaced::Random(to), len))?,
            PROCESSOR_ID => operand().map(|(to, len)| (Replaced::ProcessorId(to), len))?,
            _ => return None,
        };
        self.registers_mut().rip += u64::from(len) - 1;
        Some(replaced)
    }
}

fn breakpoints(path: &Path) -> Breakpoints {
    let Ok(file) = path.metadata() else { return Breakpoints::default() };
    let key = [file.dev(), file.ino(), file.len(), file.mtime() as u64, file.mtime_nsec() as u64];
    let mut known = KNOWN_FILES.lock().unwrap_or_else(PoisonError::into_inner);
    let find =
        || std::fs::read(path).ok().and_then(|bytes| find(&bytes)).unwrap_or_default().into();
    Arc::clone(known.entry(key).or_insert_with(find))
}

/// The same bytes are also parts of other instructions, and of tables among the code. So each
/// candidate's function is decoded from its start.
fn find(file: &[u8]) -> Option<Vec<(u64, Vec<u8>)>> {
    let elf: ElfFile64<'_> = ElfFile64::parse(file).ok()?;
    let (functions, is_go) =
        (unwound_functions(&elf), elf.section_by_name(".go.buildinfo").is_some());
    let mut found = Vec::new();
    for section in elf.sections().filter(|section| section.kind() == SectionKind::Text) {
        let (code, base, (offset, _)) =
            (section.data().ok()?, section.address(), section.file_range()?);
        let candidates =
            [[0x0f, 0xa2], [0x0f, 0xc7]].map(|it| Vec::from_iter(memmem::find_iter(code, &it)));
        for address in candidates.concat().into_iter().map(|at| base.wrapping_add(at as u64)) {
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
            let instruction =
                decoder.into_iter().find(|instruction| instruction.next_ip() > address)?;
            found.extend(
                breakpoint(&instruction).map(|bytes| (offset + instruction.ip() - base, bytes)),
            );
        }
    }
    Some(found)
}

fn breakpoint(instruction: &iced_x86::Instruction) -> Option<Vec<u8>> {
    let kind = match (instruction.mnemonic(), instruction.len()) {
        (Mnemonic::Cpuid, 2) => return Some(vec![INT3, CPUID]),
        (Mnemonic::Rdrand | Mnemonic::Rdseed, 3..7) => RANDOM,
        (Mnemonic::Rdpid, 3..7) => PROCESSOR_ID,
        _ => return None,
    };
    use iced_x86::Register::{AX, EAX, RAX};
    let register = instruction.op0_register();
    let (first, size) =
        [(RAX, 3), (EAX, 2), (AX, 1)].into_iter().find(|(first, _)| register >= *first)?;
    Some(vec![
        INT3,
        kind,
        (register as u8 - first as u8) | size << 4 | (instruction.len() as u8 - 3) << 6,
    ])
}
