//! Writes a stopped process as a core file, which a debugger opens beside the program.

use std::collections::BTreeSet;
use std::fs::File;
use std::io;
use std::ops::Range;
use std::os::unix::ffi::OsStrExt as _;
use std::os::unix::fs::FileExt as _;
use std::path::{Path, PathBuf};

use nix::libc;

use super::remapping::PAGE_IS_USED;
use super::{Mapping, Tracee};
use crate::PAGE_BYTES;

const HEADER_BYTES: u64 = 64;
const SEGMENT_HEADER_BYTES: u64 = 56;
const NT_FILE: u32 = 0x4649_4c45;

/// Writes the process of these threads, each with its id in the simulation. Returns the path of its
/// program.
pub(crate) fn write(threads: &[(u32, &Tracee)], path: &Path) -> io::Result<PathBuf> {
    let (_, first) = threads.first().ok_or(io::ErrorKind::NotFound)?;
    let of_process = |name: &str| format!("/proc/{}/{name}", first.tid);
    let mut mappings = first.mappings();
    mappings.retain(|it| it.is_readable && !it.path.as_os_str().as_bytes().starts_with(b"[vvar"));
    let mut notes: Vec<u8> = threads.iter().flat_map(|(id, thread)| status(*id, thread)).collect();
    notes.extend(note(libc::NT_AUXV as u32, &std::fs::read(of_process("auxv"))?));
    notes.extend(files(&mappings));

    let (core, used_pages) = (File::create(path)?, File::open(of_process("pagemap"))?);
    let notes_at = HEADER_BYTES + SEGMENT_HEADER_BYTES * (1 + mappings.len() as u64);
    let mut headers = file_header(1 + mappings.len());
    headers.extend(words(&[libc::PT_NOTE.into(), notes_at, 0, 0, notes.len() as u64, 0, 0]));
    let mut at = (notes_at + notes.len() as u64).next_multiple_of(PAGE_BYTES);
    for mapping in &mappings {
        let Range { start, end } = mapping.addresses;
        let flags = libc::PF_R
            | (libc::PF_W * u32::from(mapping.is_writable))
            | (libc::PF_X * u32::from(mapping.is_executable));
        let (kind, len) = (u64::from(flags) << 32 | u64::from(libc::PT_LOAD), end - start);
        headers.extend(words(&[kind, at, start, 0, len, len, PAGE_BYTES]));
        let mut states = vec![0; (len / PAGE_BYTES * 8) as usize];
        let _ = used_pages.read_exact_at(&mut states, start / PAGE_BYTES * 8);
        // Memory that was never touched stays a hole in the file.
        for (page, state) in (0..len).step_by(PAGE_BYTES as usize).zip(states.as_chunks().0) {
            if (u64::from_le_bytes(*state) & PAGE_IS_USED != 0 || is_of_file(mapping))
                && let Ok(bytes) = first.memory().read(start + page, PAGE_BYTES as usize)
            {
                core.write_all_at(&bytes, at + page)?;
            }
        }
        at += len;
    }
    core.write_all_at(&[headers, notes].concat(), 0)?;
    core.set_len(at)?;
    first.program()
}

/// Writes `CORE.gdb`, which tells gdb where the libraries really are. The process knows them by
/// the paths that it was shown.
pub(crate) fn write_gdb_settings(
    threads: &[(u32, &Tracee)],
    root: &Path,
    core: &Path,
) -> io::Result<()> {
    // A line of a script for gdb has no way to quote these.
    let text = |path: &Path| {
        path.to_str()
            .filter(|it| !it.contains(|it: char| it.is_control() || it == ':'))
            .map(str::to_owned)
    };
    let mappings = threads.first().map(|(_, first)| first.mappings()).unwrap_or_default();
    let code = mappings.iter().filter(|it| it.is_executable && is_of_file(it));
    let folders =
        Vec::from_iter(BTreeSet::from_iter(code.filter_map(|it| text(it.path.parent()?))));
    let (root, folders) = (text(root).unwrap_or_default(), folders.join(":"));
    let mut name = core.as_os_str().to_owned();
    name.push(".gdb");
    std::fs::write(name, format!("set sysroot {root}\nset solib-search-path {folders}\n"))
}

/// Whether the debugger finds a mapping's contents in a file.
fn is_of_file(mapping: &Mapping) -> bool {
    mapping.path.is_absolute() && !mapping.path.as_os_str().as_bytes().ends_with(b"(deleted)")
}

fn words(words: &[u64]) -> Vec<u8> {
    words.iter().flat_map(|word| word.to_le_bytes()).collect()
}

fn file_header(segments: usize) -> Vec<u8> {
    let mut header = b"\x7fELF\x02\x01\x01\0\0\0\0\0\0\0\0\0".to_vec();
    let kind = u64::from(libc::ET_CORE) | u64::from(libc::EM_X86_64) << 16 | 1 << 32;
    let sizes = HEADER_BYTES << 32 | SEGMENT_HEADER_BYTES << 48;
    header.extend(words(&[kind, 0, HEADER_BYTES, 0, sizes, segments as u64]));
    header
}

fn note(kind: u32, contents: &[u8]) -> Vec<u8> {
    let head = [5, contents.len() as u32, kind].map(u32::to_le_bytes);
    let mut note = [head.as_flattened(), b"CORE\0\0\0\0", contents].concat();
    note.resize(note.len().next_multiple_of(4), 0);
    note
}

/// A thread's id and registers, as `struct elf_prstatus`.
fn status(id: u32, thread: &Tracee) -> Vec<u8> {
    let r = &thread.registers;
    let mut status = words(&[0, 0, 0, 0, id.into(), 0, 0, 0, 0, 0, 0, 0, 0, 0]);
    status.extend(words(&[
        r.r15, r.r14, r.r13, r.r12, r.rbp, r.rbx, r.r11, r.r10, r.r9, r.r8, r.rax, r.rcx, r.rdx,
        r.rsi, r.rdi, r.orig_rax, r.rip, r.cs, r.eflags, r.rsp, r.ss, r.fs_base, r.gs_base, r.ds,
        r.es, r.fs, r.gs, 0,
    ]));
    note(libc::NT_PRSTATUS as u32, &status)
}

/// The mapped files, in which the debugger finds the symbols.
fn files(mappings: &[Mapping]) -> Vec<u8> {
    let files: Vec<&Mapping> = mappings.iter().filter(|mapping| is_of_file(mapping)).collect();
    let mut contents = words(&[files.len() as u64, PAGE_BYTES]);
    contents.extend(files.iter().flat_map(|file| {
        words(&[file.addresses.start, file.addresses.end, file.offset / PAGE_BYTES])
    }));
    contents
        .extend(files.iter().flat_map(|file| [file.path.as_os_str().as_bytes(), &[0]].concat()));
    note(NT_FILE, &contents)
}
