//! Which binaries a process has mapped, and so at which place one of its threads stands.

use std::ops::Range;
use std::path::PathBuf;
use std::rc::Rc;
use std::sync::Arc;

use super::code_copy::CodeCopy;
use crate::PAGE_BYTES;
use crate::binary::{Binary, Frame, OwnLines};
use crate::kernel::Kernel;
use crate::kernel::features::name_of;
use crate::kernel::ids::ThreadId;
use crate::places::{Actor, Address, CodeFile as _, Hit, Place, SourceLine};
use crate::tracee::{Mapping, SharedPages, Tracee};

/// The site of a system call is told by this many return addresses, in this much of the stack.
const SITE_ADDRESSES: usize = 4;
const SITE_WORDS: usize = 64;
const MAX_FRAMES: usize = 32;
/// A standard library reads a clock within so many frames of its caller.
const MAX_FRAMES_OF_READING: usize = 8;
/// Where Linux maps a program's memory. An argument outside of it is no pointer.
const POINTERS: Range<u64> = 0x40_0000..1 << 47;
/// A goroutine's descriptor has its status here, or a word later in Go 1.23 and 1.24, and then its
/// id. The low bits of the status are 2 while it runs, and 3 in a system call.
const GO_STATUS_OFFSET: u64 = 144;

#[derive(Clone, Debug, Default)]
pub(super) struct CodeMap {
    pub(super) program: PathBuf,
    /// In the order of their addresses.
    pub(super) code: Vec<Code>,
    /// The addresses of its writable shared mappings.
    pub(super) shared: Vec<Range<u64>>,
    /// Those of its files' constants.
    read_only: Vec<Range<u64>>,
}

/// A mapped part of a binary.
#[derive(Clone, Debug)]
pub(super) struct Code {
    pub(super) binary: Arc<Binary>,
    pub(super) addresses: Range<u64>,
    offset: u64,
    is_program: bool,
    /// Whether it has the breakpoints for coverage, and for which round of the log it has those.
    pub(super) is_watched: bool,
    pub(super) log_round: Option<u32>,
    /// The project's lines in it, once this run watches them.
    pub(super) lines: Option<Arc<OwnLines>>,
    /// The offsets that have got breakpoints for those, perhaps before a checkpoint.
    pub(super) line_breakpoints: Arc<[u32]>,
    /// What the process has mapped in the place of the binary.
    pub(super) copy: Option<Rc<CodeCopy>>,
    /// The offsets at which it has last asked the copy for stalls.
    pub(super) stalls_in_copy: Rc<[u32]>,
}

impl Code {
    /// Writes breakpoints into the process itself.
    pub(super) fn set_breakpoints(&self, tracee: &Tracee, mut offsets: Vec<u32>) {
        offsets.sort_unstable();
        tracee.set_breakpoints(&Vec::from_iter(
            offsets.into_iter().filter_map(|it| self.address_of(it)),
        ));
    }

    /// The offsets of the pages that a change of the copy may not reach, in order.
    pub(super) fn private_pages(&self, tracee: &Tracee) -> Vec<u32> {
        let all = |_| self.addresses.clone().step_by(PAGE_BYTES as usize).collect();
        let pages = tracee.private_pages(&self.addresses).unwrap_or_else(all);
        pages.into_iter().filter_map(|it| self.offset_of(it)).collect()
    }

    /// Sets the breakpoints for stalls in the copy, if there is one. Returns those that are left to
    /// be written into the process.
    pub(super) fn share_stalls(
        &mut self,
        tracee: &Tracee,
        generation: u64,
        mut offsets: Vec<u32>,
    ) -> Vec<u32> {
        let Some(copy) = &self.copy else { return offsets };
        offsets.sort_unstable();
        copy.add_stalls(generation, &offsets);
        self.stalls_in_copy = offsets.as_slice().into();
        if !offsets.is_empty() {
            let private = self.private_pages(tracee);
            offsets.retain(|it| private.binary_search(&(it - it % PAGE_BYTES as u32)).is_ok());
        }
        offsets
    }

    fn offset_of(&self, address: u64) -> Option<u32> {
        self.addresses
            .contains(&address)
            .then(|| (address - self.addresses.start + self.offset) as u32)
    }

    pub(super) fn address_of(&self, offset: u32) -> Option<u64> {
        let address = u64::from(offset).checked_sub(self.offset)? + self.addresses.start;
        self.addresses.contains(&address).then_some(address)
    }
}

impl CodeMap {
    pub(super) fn update(&mut self, tracee: &Tracee) {
        let mappings = tracee.mappings();
        let ranges = |is_meant: fn(&Mapping) -> bool| {
            mappings.iter().filter(|it| is_meant(it)).map(|it| it.addresses.clone()).collect()
        };
        self.shared = ranges(|it| it.is_shared && it.is_writable && !SharedPages::is_mapped_by(it));
        self.read_only = ranges(|it| !it.is_writable && !it.is_shared && it.inode != 0);
        self.program = tracee.program().unwrap_or_default();
        for mapping in mappings.into_iter().filter(|it| it.is_executable && !it.is_shared) {
            let copy = CodeCopy::mapped_by(&mapping);
            let Mapping { addresses, offset, path, .. } = mapping;
            if self.find(addresses.start).is_none()
                && let Some(binary) = Binary::at(&path)
            {
                let is_program = path == self.program;
                let position = self.code.partition_point(|it| it.addresses.start < addresses.start);
                self.code.insert(
                    position,
                    Code {
                        binary,
                        addresses,
                        offset,
                        is_program,
                        is_watched: false,
                        log_round: None,
                        lines: None,
                        line_breakpoints: Arc::default(),
                        copy,
                        stalls_in_copy: Rc::default(),
                    },
                );
            }
        }
    }

    pub(super) fn find(&self, address: u64) -> Option<(&Code, u32)> {
        let code =
            self.code[..self.code.partition_point(|it| it.addresses.start <= address)].last()?;
        Some((code, code.offset_of(address)?))
    }

    pub(super) fn is_shared(&self, address: u64) -> bool {
        self.shared.iter().any(|it| it.contains(&address))
    }

    /// What a thread is about to do that has hit the breakpoint at an offset.
    pub(super) fn hit(
        &self,
        kernel: &Kernel,
        thread: ThreadId,
        tracee: &Tracee,
        binary: &Arc<Binary>,
        offset: u32,
    ) -> Hit {
        let space = kernel.processes[kernel.processes[thread].process].address_space;
        let (access, address) = binary.access_at(offset, &tracee.registers);
        let is_variable =
            |at: &u64| POINTERS.contains(at) && !self.read_only.iter().any(|it| it.contains(at));
        let located = |at| Address { space: (!self.is_shared(at)).then_some(space.0), at };
        Hit {
            place: Place { file: binary.clone(), number: offset, call: None },
            actor: actor(kernel, thread, tracee, binary),
            access,
            address: address.filter(is_variable).map(located),
        }
    }

    /// The instruction that has led to a thread's system call, and a hash of its return addresses.
    pub(super) fn site_of_call(&self, tracee: &Tracee) -> Option<(&Arc<Binary>, u32, u64)> {
        // Unwinding would be slow. A stale return address only splits a site.
        let words = tracee.memory().read_words::<SITE_WORDS>(tracee.registers.rsp);
        let addresses = std::iter::once(tracee.registers.rip).chain(words.into_iter().flatten());
        let site = Vec::from_iter(
            addresses.filter_map(|it| self.find(it.wrapping_sub(1))).take(1 + SITE_ADDRESSES),
        );
        let hash = site.iter().fold(0, |hash, (_, offset)| name_of((hash, offset)));
        let is_own = |(code, offset): &&(&Code, u32)| code.binary.is_own(*offset);
        let mut own = site.iter().filter(is_own);
        let (code, offset) =
            *own.clone().find(|it| it.0.is_program).or(own.next()).or(site.last())?;
        Some((&code.binary, offset, hash))
    }

    /// The same for a thread that reads a clock in the vDSO: the project's innermost call, or else the
    /// one into libc. An interpreter's stale return addresses differ from run to run, and a rule would
    /// then miss its reading. So this unwinds the stack.
    pub(super) fn site_of_reading(&self, tracee: &Tracee) -> Option<(&Arc<Binary>, u32)> {
        let read = |address| tracee.memory().read_words(address).ok().map(|[word]| word);
        let slot = SharedPages::return_slot(tracee)?;
        let mut frame = Frame { rip: read(slot)?, rsp: slot + 8, rbp: tracee.registers.rbp };
        let mut site = None;
        for _ in 0..MAX_FRAMES_OF_READING {
            let Some((Code { binary, .. }, offset)) = self.find(frame.rip.wrapping_sub(1)) else {
                break;
            };
            if binary.is_in_project(offset) {
                return Some((binary, offset));
            } else if site.is_none_or(|(inner, _): (&Arc<Binary>, u32)| inner.is_runtime()) {
                site = Some((binary, offset));
            }
            // Go reads the clock on another stack than its goroutine's.
            let has_no_more = binary.is_go() || binary.is_interpreter();
            match (!has_no_more).then(|| binary.caller(offset, frame, read)).flatten() {
                Some(caller) => frame = caller,
                None => break,
            }
        }
        site
    }

    /// The innermost line of the project's own code on a thread's stack.
    pub(super) fn own_frame(&self, tracee: &Tracee) -> Option<SourceLine> {
        self.walk_stack(tracee)
            .take(MAX_FRAMES)
            .filter(|(binary, offset)| binary.is_in_project(*offset))
            .map(|(binary, offset)| binary.source(offset))
            .find(|source| !source.is_of_library())
    }

    /// The binary and the offset of each frame of a thread, from the innermost. A damaged stack may
    /// have no end.
    pub(super) fn walk_stack(&self, tracee: &Tracee) -> impl Iterator<Item = (&Binary, u32)> {
        let read = |address| tracee.memory().read_words(address).ok().map(|[word]| word);
        let registers = &tracee.registers;
        let mut next = Some(Frame { rip: registers.rip, rsp: registers.rsp, rbp: registers.rbp });
        std::iter::from_fn(move || {
            let frame = next?;
            // The address lies after a call or a breakpoint.
            let (code, offset) = self.find(frame.rip.wrapping_sub(1))?;
            next = code.binary.caller(offset, frame, read);
            Some((&*code.binary, offset))
        })
    }
}

/// The thread, or the goroutine that it runs. Go has that in a register since 1.17.
pub(super) fn actor(kernel: &Kernel, thread: ThreadId, tracee: &Tracee, binary: &Binary) -> Actor {
    let goroutine = || {
        let status_at = tracee.registers.r14.checked_add(GO_STATUS_OFFSET)?;
        let words = tracee.memory().read_words::<3>(status_at).ok()?;
        let id = words.windows(2).find(|pair| matches!(pair[0] & 0xfff, 2 | 3))?[1];
        Some(Actor::Goroutine { process: kernel.processes[thread].process.0, id })
    };
    binary.is_go().then(goroutine).flatten().unwrap_or(Actor::Thread(thread.0))
}
