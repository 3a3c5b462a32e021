//! Writes a shared library in ELF around code that needs no relocation.
//!
//! The file is smaller than a page, and is mapped twice: at 0 for its code and its tables, and one
//! page further on for its dynamic section, to which glibc's dynamic linker writes.

use bytemuck::{Pod, Zeroable, bytes_of, cast_slice};

use crate::PAGE_BYTES;

// The constants have the names and the values of the System V ABI.
const IDENTITY: [u8; 16] = *b"\x7fELF\x02\x01\x01\0\0\0\0\0\0\0\0\0";
const ET_DYN: u16 = 3;
const EM_X86_64: u16 = 62;
const PT_LOAD: u32 = 1;
const PT_DYNAMIC: u32 = 2;
const PT_GNU_STACK: u32 = 0x6474_e551;
const PF_X: u32 = 1;
const PF_W: u32 = 2;
const PF_R: u32 = 4;
const SHT_PROGBITS: u32 = 1;
const SHT_STRTAB: u32 = 3;
const SHT_HASH: u32 = 5;
const SHT_DYNAMIC: u32 = 6;
const SHT_DYNSYM: u32 = 11;
const SHF_WRITE: u64 = 1;
const SHF_ALLOC: u64 = 2;
const SHF_EXECINSTR: u64 = 4;
const DT_NULL: u64 = 0;
const DT_HASH: u64 = 4;
const DT_STRTAB: u64 = 5;
const DT_SYMTAB: u64 = 6;
const DT_STRSZ: u64 = 10;
const DT_SYMENT: u64 = 11;
const DT_SONAME: u64 = 14;
/// `STB_GLOBAL` and `STT_FUNC`.
const GLOBAL_FUNCTION: u8 = 0x12;

const SEGMENTS: usize = 4;
const ALIGNMENT: usize = 8;
/// The positions of the sections to which others refer. The one at 0 is empty.
const TEXT: u16 = 1;
const STRINGS: u16 = 2;
const SYMBOLS: u16 = 3;
const SECTION_NAMES: u16 = 6;
const SECTION_NAME_TABLE: &str = "\0.text\0.dynstr\0.dynsym\0.hash\0.dynamic\0.shstrtab\0";

#[derive(Clone, Copy, Default, Pod, Zeroable)]
#[repr(C)]
struct Header {
    identity: [u8; 16],
    kind: u16,
    machine: u16,
    version: u32,
    entry: u64,
    segments_offset: u64,
    sections_offset: u64,
    flags: u32,
    header_bytes: u16,
    segment_bytes: u16,
    segments: u16,
    section_bytes: u16,
    sections: u16,
    section_names: u16,
}

#[derive(Clone, Copy, Default, Pod, Zeroable)]
#[repr(C)]
struct Segment {
    kind: u32,
    flags: u32,
    offset: u64,
    address: u64,
    physical_address: u64,
    file_bytes: u64,
    memory_bytes: u64,
    alignment: u64,
}

#[derive(Clone, Copy, Default, Pod, Zeroable)]
#[repr(C)]
struct Section {
    name: u32,
    kind: u32,
    flags: u64,
    address: u64,
    offset: u64,
    bytes: u64,
    link: u32,
    info: u32,
    alignment: u64,
    entry_bytes: u64,
}

#[derive(Clone, Copy, Default, Pod, Zeroable)]
#[repr(C)]
struct Symbol {
    name: u32,
    info: u8,
    visibility: u8,
    section: u16,
    address: u64,
    bytes: u64,
}

/// The file of a library that exports these functions, each at its offset in `code`.
pub(super) fn write(name: &str, code: &[u8], functions: &[(&str, u64)]) -> Vec<u8> {
    let mut file = vec![0; size_of::<Header>() + SEGMENTS * size_of::<Segment>()];
    let text = append(&mut file, ".text", SHT_PROGBITS, SHF_ALLOC | SHF_EXECINSTR, code);

    let mut names = format!("\0{name}\0");
    let mut exported = vec![Symbol::default()];
    for (function, offset) in functions {
        exported.push(Symbol {
            name: names.len() as u32,
            info: GLOBAL_FUNCTION,
            section: TEXT,
            address: text.address + offset,
            ..Symbol::default()
        });
        names += &format!("{function}\0");
    }
    let strings = append(&mut file, ".dynstr", SHT_STRTAB, SHF_ALLOC, names.as_bytes());
    let mut symbols = append(&mut file, ".dynsym", SHT_DYNSYM, SHF_ALLOC, &exported);
    symbols.link = STRINGS.into();
    // This is the position of the first global symbol.
    symbols.info = 1;
    let mut hash = append(&mut file, ".hash", SHT_HASH, SHF_ALLOC, &hash_table(exported.len()));
    hash.link = SYMBOLS.into();

    let entries = [
        [DT_SONAME, 1],
        [DT_HASH, hash.address],
        [DT_STRTAB, strings.address],
        [DT_STRSZ, strings.bytes],
        [DT_SYMTAB, symbols.address],
        [DT_SYMENT, symbols.entry_bytes],
        [DT_NULL, 0],
    ];
    let mut dynamic = append(&mut file, ".dynamic", SHT_DYNAMIC, SHF_ALLOC | SHF_WRITE, &entries);
    dynamic.address += PAGE_BYTES;
    dynamic.link = STRINGS.into();

    // Only debuggers and linkers read what follows.
    let mut table = append(&mut file, ".shstrtab", SHT_STRTAB, 0, SECTION_NAME_TABLE.as_bytes());
    table.address = 0;
    let sections = [Section::default(), text, strings, symbols, hash, dynamic, table];
    let header = header(file.len(), sections.len());
    file.extend(cast_slice(&sections));
    assert!(file.len() as u64 <= PAGE_BYTES, "the two mappings would overlap");

    let head = [bytes_of(&header), cast_slice(&segments(&dynamic))].concat();
    file[..head.len()].copy_from_slice(&head);
    file
}

/// Appends the contents of a section, and returns its header.
fn append<T: Pod>(file: &mut Vec<u8>, name: &str, kind: u32, flags: u64, entries: &[T]) -> Section {
    let offset = file.len() as u64;
    file.extend(cast_slice(entries));
    file.resize(file.len().next_multiple_of(ALIGNMENT), 0);
    Section {
        name: SECTION_NAME_TABLE.find(name).expect("the table has each section's name") as u32,
        kind,
        flags,
        address: offset,
        offset,
        bytes: size_of_val(entries) as u64,
        alignment: ALIGNMENT as u64,
        entry_bytes: size_of::<T>() as u64,
        ..Section::default()
    }
}

/// A table with one bucket, whose chain leads from the last symbol to the first.
fn hash_table(symbols: usize) -> Vec<u32> {
    let symbols = symbols as u32;
    let chain = (0..symbols).map(|symbol| symbol.saturating_sub(1));
    [1, symbols, symbols - 1].into_iter().chain(chain).collect()
}

fn header(sections_offset: usize, sections: usize) -> Header {
    Header {
        identity: IDENTITY,
        kind: ET_DYN,
        machine: EM_X86_64,
        version: 1,
        segments_offset: size_of::<Header>() as u64,
        sections_offset: sections_offset as u64,
        header_bytes: size_of::<Header>() as u16,
        segment_bytes: size_of::<Segment>() as u16,
        segments: SEGMENTS as u16,
        section_bytes: size_of::<Section>() as u16,
        sections: sections as u16,
        section_names: SECTION_NAMES,
        ..Header::default()
    }
}

fn segments(dynamic: &Section) -> [Segment; SEGMENTS] {
    let code = Segment {
        kind: PT_LOAD,
        flags: PF_R | PF_X,
        file_bytes: dynamic.offset,
        memory_bytes: dynamic.offset,
        alignment: PAGE_BYTES,
        ..Segment::default()
    };
    let data = Segment {
        flags: PF_R | PF_W,
        offset: dynamic.offset,
        address: dynamic.address,
        physical_address: dynamic.address,
        file_bytes: dynamic.bytes,
        memory_bytes: dynamic.bytes,
        ..code
    };
    // Without this one the dynamic linker would make the program's stacks executable.
    let stack = Segment { kind: PT_GNU_STACK, flags: PF_R | PF_W, ..Segment::default() };
    [code, data, Segment { kind: PT_DYNAMIC, alignment: dynamic.alignment, ..data }, stack]
}
