//! Lays out a new process, so that its addresses are the same on every host.
//!
//! Linux has loaded the program and its loader at addresses of its own, mostly random ones. Before
//! the first instruction, the thread moves both, and gets a new stack and our vDSO. The result is
//! what Linux 6.1 makes without random addresses, since sanitizers count on its regions:
//!
//! | address | contents |
//! | --- | --- |
//! | below `0x7fff_ffff_f000` | the stack, and room for it to grow |
//! | below `0x7fff_f7ff_f000` | the loader, the vDSO, and then [all mappings](super::placement) |
//! | from `0x5555_5555_4000` | the program, unless it has an address of its own, and then its heap |
//!
//! In a new plan each machine has these two ends [further down](Addresses::of_machine).
//!
//! Addresses decide the order of a hash table, the path through `memcpy`, and when `malloc` asks
//! for memory. Choosing them lets a failure replay on another kernel. It also spares us turning
//! random addresses off, which a default container forbids.
//!
//! Linux still loads the program, so `/proc/PID/exe` and the errors of a bad file are the real
//! ones. Then the thread makes about 20 calls with one stop:
//!
//! 1. It unmaps the stack and the vDSO that Linux gave it.
//! 2. It moves the program and its loader with `mremap`.
//! 3. It maps our vDSO and a new stack, which the tracer fills afterwards.
//! 4. It tells Linux of its new heap, arguments and auxiliary vector with `prctl(PR_SET_MM_MAP)`.
//!    That needs no privilege, and keeps `brk` and `/proc/PID/cmdline` working.
//!
//! A plan without `machines.hides_host` gets `host_layout` instead.

use std::ops::Range;
use std::os::unix::ffi::OsStrExt as _;

use bytemuck::{Pod, Zeroable};
use nix::errno::Errno;
use nix::libc::{self, user_regs_struct};
use syscalls::Sysno;

use super::batch::Batch;
use super::host_layout::{self, HostVdso};
use super::initial_stack::{AuxiliaryValues, InitialStack, StackImage};
use super::placement::{END_OF_MEMORY, MIN_STACK_GAP, Placement};
use super::vdso::{CLOCK_OFFSET, SCRATCH_OFFSET, SYSCALL_OFFSET};
use super::{Mapping, Memory, RealSpace, SharedPages, Tracee, Tracer, errno_result};
use crate::PAGE_BYTES;
use crate::shared_object::Segment;

/// Linux's `ELF_ET_DYN_BASE`.
const PROGRAM_BASE: u64 = 0x5555_5555_4000;
/// Linux's `stack_guard_gap`, the most room that it leaves for a stack, and what it maps of that at once.
const STACK_GUARD_BYTES: u64 = 1 << 20;
const MAX_STACK_GAP: u64 = END_OF_MEMORY / 6 * 5;
const FIRST_STACK_BYTES: u64 = 128 << 10;
/// Neither Linux nor we put anything of a new process here, so the code that moves all else can.
const WORK_AREA: u64 = 0x5000_0000_0000;
/// Mappings wait here if they are in each other's way.
const STAGING_AREA: u64 = WORK_AREA + (1 << 30);
/// The value of `cs` in a program for 64 bits.
const CODE_SEGMENT_64: u64 = 0x33;
const READ_WRITE: u64 = (libc::PROT_READ | libc::PROT_WRITE) as u64;
const READ_EXECUTE: u64 = (libc::PROT_READ | libc::PROT_EXEC) as u64;
const MOVE_THERE: u64 = (libc::MREMAP_MAYMOVE | libc::MREMAP_FIXED) as u64;

/// Where the programs of a machine lie.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Addresses {
    program: u64,
    /// The end of the stack.
    top: u64,
}

impl Addresses {
    pub(crate) const OF_LINUX: Addresses = Addresses { program: PROGRAM_BASE, top: END_OF_MEMORY };
    /// The distance between the same code on two machines is a multiple of this.
    pub(crate) const STRIDE: u64 = 5 << 30;

    /// Keeps machines apart, so that the processes of all can be [resident](super::resident). They lie
    /// just below Linux's random addresses, which quorate itself has, and still within the regions
    /// that sanitizers allow: from `0x5500_0000_0000` and from `0x7e80_0000_0000`.
    pub(crate) fn of_machine(index: usize) -> Addresses {
        const MACHINES: u64 = 64;
        const LOWEST_RANDOM_MAPPING: u64 = 0x7f00_0000_0000;
        let shift = (index as u64 % MACHINES + 1) * Addresses::STRIDE;
        Addresses { program: PROGRAM_BASE - shift, top: LOWEST_RANDOM_MAPPING - PAGE_BYTES - shift }
    }
}

impl Tracee {
    /// Prepares a thread whose `execve` has just loaded a program: its addresses, its vDSO and its
    /// time stamp counter. Returns the address of the scratch memory, or `ENOEXEC` if the program
    /// is not one for x86-64.
    pub(crate) fn prepare_program(
        &mut self,
        tracer: &mut Tracer,
        pages: &SharedPages,
        values: &AuxiliaryValues,
        addresses: Addresses,
    ) -> nix::Result<u64> {
        self.finish(tracer);
        if self.space.process == self.tid {
            // A child may still have the old memory, which is no longer that of this process.
            self.stay_real();
        }
        *self = Tracee {
            space: RealSpace::new(self.tid, addresses.top),
            ..Tracee::stopped(self.tid, 0)?
        };
        if self.registers.cs != CODE_SEGMENT_64 {
            return Err(Errno::ENOEXEC);
        }
        let mappings = self.mappings();
        self.replace_loaded_instructions(&mappings, tracer.hides_host);
        let vdso = HostVdso::of(self)?;
        self.syscall_at = vdso.syscall_address()?;
        let code = match tracer.hides_host {
            true => Layout::plan(self, &mappings, pages, values, addresses)?
                .apply(self, tracer, pages)?,
            false => host_layout::adapt(self, tracer, pages, &vdso, values)?,
        };
        self.syscall_at = code + SYSCALL_OFFSET;
        self.answer(0);
        Ok(code + SCRATCH_OFFSET)
    }
}

/// A program or its loader.
#[derive(Debug, Default)]
struct LoadedFile {
    /// Where Linux has put them, in order.
    mappings: Vec<Range<u64>>,
    /// Where the first one belongs.
    new_start: u64,
}

impl LoadedFile {
    fn old_range(&self) -> Range<u64> {
        let ends = self.mappings.first().zip(self.mappings.last());
        ends.map_or(0..0, |(first, last)| first.start..last.end)
    }

    fn len(&self) -> u64 {
        self.old_range().end - self.old_range().start
    }

    fn new_range(&self) -> Range<u64> {
        self.new_start..self.new_start + self.len()
    }

    fn new_address(&self, old: u64) -> u64 {
        old.wrapping_sub(self.old_range().start).wrapping_add(self.new_start)
    }

    /// Moves the mappings, of which the first lies at `from` by then.
    fn push_move(&self, batch: &mut Batch, from: u64, to: u64) {
        for Range { start, end } in &self.mappings {
            let offset = start - self.old_range().start;
            let len = end - start;
            batch.push(Sysno::mremap, &[from + offset, len, len, MOVE_THERE, to + offset]);
        }
    }
}

/// Linux's `prctl_mm_map`, each pair a start and an end. `brk` and the files of `/proc` go by it.
#[derive(Clone, Copy, Pod, Zeroable)]
#[repr(C)]
struct MemoryDescriptor {
    code: [u64; 2],
    data: [u64; 2],
    heap: [u64; 2],
    stack_pointer: u64,
    arguments: [u64; 2],
    environment: [u64; 2],
    auxiliary_vector: u64,
    auxiliary_bytes: u32,
    /// Only a change of the program's file would need a privilege.
    program_descriptor: i32,
}

#[derive(Debug)]
struct Layout {
    program: LoadedFile,
    loader: LoadedFile,
    /// The stack and the vDSO that Linux has made.
    replaced: Vec<Range<u64>>,
    vdso: u64,
    top: u64,
    stack: StackImage,
    stack_limit: u64,
    is_stack_executable: bool,
    first_instruction: u64,
}

impl Layout {
    fn plan(
        tracee: &Tracee,
        mappings: &[Mapping],
        pages: &SharedPages,
        values: &AuxiliaryValues,
        Addresses { program: base, top }: Addresses,
    ) -> nix::Result<Layout> {
        let user_regs_struct { rip, rsp, .. } = tracee.registers;
        let old_stack = mapping_at(mappings, rsp).ok_or(Errno::EFAULT)?;
        let bytes = tracee.memory().read(rsp, (old_stack.addresses.end - rsp) as usize)?;
        let mut stack = InitialStack::parse(rsp, &bytes).ok_or(Errno::ENOEXEC)?;

        let [mut program, mut loader] = loaded_files(mappings, stack.loader);
        program.new_start =
            start_of_program(tracee.memory(), &stack, program.old_range().start, base);
        let stack_limit = tracee.stack_limit()?;
        loader.new_start = end_of_mappings(top, stack_limit) - loader.len();
        let vdso = loader.new_start - pages.len_and_code_offset().0;

        stack.entry = program.new_address(stack.entry);
        stack.segment_table = program.new_address(stack.segment_table);
        let mut first_instruction = stack.entry;
        if stack.loader != 0 {
            stack.loader = loader.new_address(stack.loader);
            first_instruction = loader.new_address(rip);
        }
        let of_linux = mappings.iter().filter(|it| is_of_linux(it)).map(|it| it.addresses.clone());
        Ok(Layout {
            program,
            loader,
            replaced: of_linux.filter(|it| it.end <= END_OF_MEMORY).collect(),
            vdso,
            top,
            stack: stack.image(top, vdso, values),
            stack_limit,
            is_stack_executable: old_stack.is_executable,
            first_instruction,
        })
    }

    /// Returns the address of the shared pages' code.
    fn apply(
        self,
        tracee: &mut Tracee,
        tracer: &mut Tracer,
        pages: &SharedPages,
    ) -> nix::Result<u64> {
        let registers = tracee.registers;
        let (len, code_offset) = pages.len_and_code_offset();
        let file = pages.open_in(tracee, tracer)?;
        let flags = (libc::MAP_SHARED | libc::MAP_FIXED_NOREPLACE) as u64;
        let arguments = [WORK_AREA, len, READ_EXECUTE, flags, file, 0];
        errno_result(tracee.execute(tracer, Sysno::mmap, &arguments))?;

        let scratch = WORK_AREA + code_offset + SCRATCH_OFFSET;
        let descriptor = self.descriptor_at(scratch);
        let mut batch = Batch::default();
        batch.push(Sysno::close, &[file]);
        self.push_moves(&mut batch);
        self.push_vdso_and_stack(&mut batch, pages);
        let set_descriptor = [libc::PR_SET_MM as u64, libc::PR_SET_MM_MAP as u64];
        let descriptor_bytes = size_of::<MemoryDescriptor>() as u64;
        batch.push(Sysno::prctl, &[set_descriptor, [scratch, descriptor_bytes]].concat());
        batch.push(Sysno::prctl, &[libc::PR_SET_TSC as u64, libc::PR_TSC_SIGSEGV as u64]);
        pages.write_scratch(&[&descriptor[..], &batch.to_bytes()].concat())?;
        tracee.run_batch(tracer, scratch + descriptor.len() as u64)?;
        errno_result(tracee.execute(tracer, Sysno::munmap, &[WORK_AREA, len]))?;

        tracee.memory().write(self.stack.pointer, &self.stack.bytes)?;
        *tracee.registers_mut() =
            user_regs_struct { rip: self.first_instruction, rsp: self.stack.pointer, ..registers };
        tracee.placement = Some(Placement::below(self.vdso..self.vdso + len, self.top));
        Ok(self.vdso + code_offset)
    }

    fn push_moves(&self, batch: &mut Batch) {
        for Range { start, end } in &self.replaced {
            batch.push(Sysno::munmap, &[*start, end - start]);
        }
        let mut files = vec![&self.program, &self.loader];
        files.retain(|file| file.old_range() != file.new_range());
        let mut staging = STAGING_AREA;
        let mut starts = Vec::new();
        for file in &files {
            let old = file.old_range();
            let overlaps = |new: Range<u64>| old.start < new.end && new.start < old.end;
            if files.iter().any(|other| overlaps(other.new_range())) {
                file.push_move(batch, old.start, staging);
                starts.push(staging);
                staging += file.len();
            } else {
                starts.push(old.start);
            }
        }
        for (file, start) in files.iter().zip(starts) {
            file.push_move(batch, start, file.new_start);
        }
    }

    fn push_vdso_and_stack(&self, batch: &mut Batch, pages: &SharedPages) {
        let (len, code_offset) = pages.len_and_code_offset();
        // With an old length of 0, `mremap` maps shared pages a second time.
        batch.push(Sysno::mremap, &[WORK_AREA, 0, len, MOVE_THERE, self.vdso]);
        let data_offset = code_offset + CLOCK_OFFSET;
        batch.push(Sysno::mprotect, &[self.vdso + data_offset, len - data_offset, READ_WRITE]);

        let pointer = self.stack.pointer;
        let lowest = self.top.saturating_sub(self.stack_limit);
        let start = lowest.clamp(pointer - FIRST_STACK_BYTES, pointer) / PAGE_BYTES * PAGE_BYTES;
        let protection = READ_WRITE | if self.is_stack_executable { READ_EXECUTE } else { 0 };
        let flags = libc::MAP_PRIVATE | libc::MAP_ANONYMOUS | libc::MAP_FIXED | libc::MAP_GROWSDOWN;
        batch.push(Sysno::mmap, &[start, self.top - start, protection, flags as u64, u64::MAX]);
    }

    /// The bytes of the descriptor, followed by the auxiliary vector to which it points.
    fn descriptor_at(&self, address: u64) -> Vec<u8> {
        let StackImage { pointer, arguments, environment, auxiliary_vector, .. } = &self.stack;
        let vector: &[u8] = bytemuck::cast_slice(auxiliary_vector);
        let Range { start, end } = self.program.new_range();
        let descriptor = MemoryDescriptor {
            code: [start, end],
            data: [end; 2],
            // Without a gap, some kernels would merge the heap with the program's last mapping.
            heap: [end + PAGE_BYTES; 2],
            stack_pointer: *pointer,
            arguments: [arguments.start, arguments.end],
            environment: [environment.start, environment.end],
            auxiliary_vector: address + size_of::<MemoryDescriptor>() as u64,
            auxiliary_bytes: vector.len() as u32,
            program_descriptor: -1,
        };
        [bytemuck::bytes_of(&descriptor), vector].concat()
    }
}

fn mapping_at(mappings: &[Mapping], address: u64) -> Option<&Mapping> {
    mappings.iter().find(|it| it.addresses.contains(&address))
}

/// There is no heap yet, but some kernels give its name to the program's last mapping.
fn is_of_linux(mapping: &Mapping) -> bool {
    mapping.path.as_os_str().as_bytes().starts_with(b"[") && !mapping.is_heap()
}

/// The mappings of the program, and those of the loader at this address.
fn loaded_files(mappings: &[Mapping], loader: u64) -> [LoadedFile; 2] {
    let path_of_loader = mapping_at(mappings, loader).map(|it| &it.path);
    let mut files = [LoadedFile::default(), LoadedFile::default()];
    let mut is_of_loader = false;
    for mapping in mappings.iter().filter(|it| !is_of_linux(it)) {
        // A file's zeroed data follow it, and have no name.
        if mapping.inode != 0 {
            is_of_loader = Some(&mapping.path) == path_of_loader;
        }
        files[usize::from(is_of_loader)].mappings.push(mapping.addresses.clone());
    }
    files
}

/// A program that lies at the address for which it was linked has to stay there.
fn start_of_program(memory: Memory, stack: &InitialStack, old_start: u64, base: u64) -> u64 {
    let mut segments = vec![Segment::default(); stack.segments as usize];
    // Only a program with fixed addresses can do without a mapping of this table.
    let _ = memory.read_into(stack.segment_table, bytemuck::cast_slice_mut(&mut segments));
    segments.retain(|segment| segment.kind == libc::PT_LOAD);
    let alignments = segments.iter().map(|it| it.alignment).filter(|it| it.is_power_of_two());
    let alignment = alignments.fold(PAGE_BYTES, u64::max);
    match segments.first().map(|it| it.address / PAGE_BYTES * PAGE_BYTES) {
        Some(linked) if linked != old_start => base / alignment * alignment + linked % alignment,
        _ => old_start,
    }
}

/// Linux's `mmap_base`.
fn end_of_mappings(top: u64, stack_limit: u64) -> u64 {
    let gap = stack_limit.saturating_add(STACK_GUARD_BYTES).clamp(MIN_STACK_GAP, MAX_STACK_GAP);
    (top - gap).next_multiple_of(PAGE_BYTES)
}
