//! The stack with which a program begins, as the System V ABI has it. From its pointer upwards come
//! the number of arguments, their addresses, those of the variables, the auxiliary vector, and then
//! all that these point to.

use std::collections::BTreeMap;
use std::ffi::{CStr, CString};
use std::ops::Range;

use nix::errno::Errno;
use nix::libc;

use super::Memory;
use crate::{MIN_SIGNAL_STACK_BYTES, PAGE_BYTES};

const PLATFORM: &CStr = c"x86_64";
/// The ABI asks for this alignment of the stack's pointer.
const ALIGNMENT: u64 = 16;
/// Linux on x86 tells every program this rate.
const TICKS_PER_SECOND: u64 = 100;

/// What the simulation tells a new program.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct AuxiliaryValues {
    /// It seeds its hash tables with these.
    pub(crate) random: [u8; 16],
    /// Its real and effective user, and then its groups.
    pub(crate) ids: [u32; 4],
    /// `edx` of the processor's leaf 1.
    pub(crate) features: u32,
}

/// What `execve` was given, and where it has loaded the program.
#[derive(Debug)]
pub(super) struct InitialStack {
    arguments: Vec<CString>,
    environment: Vec<CString>,
    path: CString,
    pub(super) entry: u64,
    pub(super) segment_table: u64,
    pub(super) segments: u64,
    /// It is 0 for a static program.
    pub(super) loader: u64,
}

/// A stack in the form that it has in memory.
#[derive(Debug)]
pub(super) struct StackImage {
    pub(super) pointer: u64,
    pub(super) bytes: Vec<u8>,
    /// The addresses of the texts.
    pub(super) arguments: Range<u64>,
    pub(super) environment: Range<u64>,
    pub(super) auxiliary_vector: Vec<[u64; 2]>,
}

impl InitialStack {
    /// `bytes` reach from the stack's pointer to its end.
    pub(super) fn parse(pointer: u64, bytes: &[u8]) -> Option<InitialStack> {
        let text_at = |address: u64| {
            let rest = bytes.get(address.checked_sub(pointer)? as usize..)?;
            CStr::from_bytes_until_nul(rest).ok().map(CStr::to_owned)
        };
        let mut words = bytes.as_chunks().0.iter().copied().map(u64::from_le_bytes).skip(1);
        let mut next_list = || -> Option<Vec<CString>> {
            words.by_ref().take_while(|address| *address != 0).map(text_at).collect()
        };
        let mut arguments = next_list()?;
        let environment = next_list()?;
        let entries = std::iter::from_fn(|| words.next().zip(words.next()));
        let vector = BTreeMap::from_iter(entries.take_while(|(kind, _)| *kind != libc::AT_NULL));
        // Linux does this by itself from 5.18 on.
        if arguments.is_empty() {
            arguments.push(CString::default());
        }
        Some(InitialStack {
            arguments,
            environment,
            path: text_at(*vector.get(&libc::AT_EXECFN)?)?,
            entry: *vector.get(&libc::AT_ENTRY)?,
            segment_table: *vector.get(&libc::AT_PHDR)?,
            segments: *vector.get(&libc::AT_PHNUM)?,
            loader: *vector.get(&libc::AT_BASE)?,
        })
    }

    /// The stack that ends at `end`, with the entries and the order of Linux 6.1.
    pub(super) fn image(&self, end: u64, vdso: u64, values: &AuxiliaryValues) -> StackImage {
        let mut stack = GrowingStack { pointer: end, parts: Vec::new() };
        stack.push(&0_u64.to_le_bytes());
        let path = stack.push(self.path.as_bytes_with_nul());
        let variable_list = stack.push_texts(&self.environment);
        let environment = stack.pointer..path;
        let argument_list = stack.push_texts(&self.arguments);
        let arguments = stack.pointer..environment.start;
        stack.align_for(0);
        let platform = stack.push(PLATFORM.to_bytes_with_nul());
        let random = stack.push(&values.random);

        let [user, effective_user, group, effective_group] = values.ids.map(u64::from);
        let auxiliary_vector = vec![
            [libc::AT_SYSINFO_EHDR, vdso],
            [libc::AT_MINSIGSTKSZ, MIN_SIGNAL_STACK_BYTES],
            [libc::AT_HWCAP, values.features.into()],
            [libc::AT_PAGESZ, PAGE_BYTES],
            [libc::AT_CLKTCK, TICKS_PER_SECOND],
            [libc::AT_PHDR, self.segment_table],
            [libc::AT_PHENT, size_of::<libc::Elf64_Phdr>() as u64],
            [libc::AT_PHNUM, self.segments],
            [libc::AT_BASE, self.loader],
            [libc::AT_FLAGS, 0],
            [libc::AT_ENTRY, self.entry],
            [libc::AT_UID, user],
            [libc::AT_EUID, effective_user],
            [libc::AT_GID, group],
            [libc::AT_EGID, effective_group],
            [libc::AT_SECURE, 0],
            [libc::AT_RANDOM, random],
            [libc::AT_HWCAP2, 0],
            [libc::AT_EXECFN, path],
            [libc::AT_PLATFORM, platform],
            [libc::AT_NULL, 0],
        ];
        let count = vec![self.arguments.len() as u64];
        let words = [count, argument_list, variable_list, auxiliary_vector.concat()].concat();
        stack.align_for(size_of_val(&words[..]) as u64);
        let pointer = stack.push(bytemuck::cast_slice(&words));
        StackImage { pointer, bytes: stack.into_bytes(), arguments, environment, auxiliary_vector }
    }
}

struct GrowingStack {
    pointer: u64,
    /// The highest comes first.
    parts: Vec<Vec<u8>>,
}

impl GrowingStack {
    /// Returns their address.
    fn push(&mut self, bytes: &[u8]) -> u64 {
        self.parts.push(bytes.to_vec());
        self.pointer -= bytes.len() as u64;
        self.pointer
    }

    /// Returns the list of their addresses, with a zero at its end.
    fn push_texts(&mut self, texts: &[CString]) -> Vec<u64> {
        let mut list = vec![0];
        list.extend(texts.iter().rev().map(|text| self.push(text.as_bytes_with_nul())));
        list.reverse();
        list
    }

    /// Pads it, so that it is aligned after `len` more bytes.
    fn align_for(&mut self, len: u64) {
        self.push(&vec![0; ((self.pointer - len) % ALIGNMENT) as usize]);
    }

    fn into_bytes(mut self) -> Vec<u8> {
        self.parts.reverse();
        self.parts.concat()
    }
}

pub(super) fn auxiliary_value(memory: Memory, stack: u64, kind: u64) -> nix::Result<u64> {
    memory.read_words(auxiliary_entry(memory, stack, kind)?).map(|[_, value]| value)
}

/// The address of an entry of the auxiliary vector, which lies on a new stack after the arguments
/// and the environment.
pub(super) fn auxiliary_entry(memory: Memory, stack: u64, kind: u64) -> nix::Result<u64> {
    let [arguments] = memory.read_words(stack)?;
    let environment = words_from(memory, stack + 8 * (arguments + 2));
    let vector = environment.skip_while(|(_, word)| *word != 0).skip(1);
    let mut kinds = vector.step_by(2).take_while(|(_, found)| *found != libc::AT_NULL);
    kinds.find(|(_, found)| *found == kind).map(|(address, _)| address).ok_or(Errno::ENOEXEC)
}

/// The addresses and values of the words up to the end of a mapping. It reads many at once.
fn words_from(memory: Memory, start: u64) -> impl Iterator<Item = (u64, u64)> {
    /// Enough for the auxiliary vector and 80 variables.
    const CHUNK_BYTES: usize = 1024;
    let read = move |address| memory.read_mapped(&[(address, CHUNK_BYTES)]).ok();
    let chunks = (start..).step_by(CHUNK_BYTES).map_while(read);
    let words = chunks.flat_map(|bytes| bytes.as_chunks().0.to_vec()).map(u64::from_le_bytes);
    (start..).step_by(8).zip(words)
}
