//! Writes a shared library or a program in ELF around code that needs no relocation.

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
const SHT_GNU_VERDEF: u32 = 0x6fff_fffd;
const SHT_GNU_VERSYM: u32 = 0x6fff_ffff;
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
const DT_VERSYM: u64 = 0x6fff_fff0;
const DT_VERDEF: u64 = 0x6fff_fffc;
const DT_VERDEFNUM: u64 = 0x6fff_fffd;
const VER_FLG_BASE: u16 = 1;
/// `STB_GLOBAL` and `STT_FUNC`.
const GLOBAL_FUNCTION: u8 = 0x12;

/// The version that Linux gives the functions of its vDSO.
const VDSO_VERSION: &str = "LINUX_2.6";
const VDSO_NAME: &str = "linux-vdso.so.1";
const ALIGNMENT: usize = 8;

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
pub(crate) struct Segment {
    pub(crate) kind: u32,
    flags: u32,
    offset: u64,
    pub(crate) address: u64,
    physical_address: u64,
    file_bytes: u64,
    memory_bytes: u64,
    pub(crate) alignment: u64,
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

/// `Elf64_Verdef`, and then its only `Elf64_Verdaux`.
#[derive(Clone, Copy, Default, Pod, Zeroable)]
#[repr(C)]
struct VersionDefinition {
    revision: u16,
    flags: u16,
    index: u16,
    names: u16,
    hash: u32,
    name_offset: u32,
    next_offset: u32,
    name: u32,
    next_name_offset: u32,
}

/// The file of a library that exports these functions, each at its offset in `code`.
///
/// It is smaller than a page, and is mapped twice: at 0 for its code and its tables, and one page
/// further on for its dynamic section, to which glibc's dynamic linker writes.
pub(crate) fn library(name: &str, code: &[u8], functions: &[(&str, u64)]) -> Vec<u8> {
    let mut file = Writer::<4>::new();
    let text = file.append(".text", SHT_PROGBITS, SHF_ALLOC | SHF_EXECINSTR, code).address;
    let entries = file.append_symbols(&[name], functions, text);
    let dynamic = file.append_dynamic(entries, SHF_ALLOC | SHF_WRITE);
    dynamic.address += PAGE_BYTES;
    let data = Segment::of_dynamic(dynamic, PF_R | PF_W);
    let file = file.finish([
        Segment::of_code(data.offset),
        Segment { kind: PT_LOAD, alignment: PAGE_BYTES, ..data },
        data,
        // Without this one the dynamic linker would make the program's stacks executable.
        Segment { kind: PT_GNU_STACK, flags: PF_R | PF_W, ..Segment::default() },
    ]);
    assert!(file.len() as u64 <= PAGE_BYTES, "the two mappings would overlap");
    file
}

/// The same for a vDSO, which is mapped as it is. Its tables fill a page, and the code follows.
pub(crate) fn vdso(code: &[u8], functions: &[(&str, u64)]) -> Vec<u8> {
    let mut file = Writer::<2>::new();
    let text = file.append::<u8>(".text", SHT_PROGBITS, SHF_ALLOC | SHF_EXECINSTR, &[]);
    *text = Section { address: PAGE_BYTES, offset: PAGE_BYTES, bytes: code.len() as u64, ..*text };
    let mut entries = file.append_symbols(&[VDSO_NAME, VDSO_VERSION], functions, PAGE_BYTES);
    entries.extend(file.append_versions(functions.len()));
    let dynamic = Segment::of_dynamic(file.append_dynamic(entries, SHF_ALLOC), PF_R);
    let mut file = file.finish([Segment::of_code(PAGE_BYTES + code.len() as u64), dynamic]);
    assert!(file.len() as u64 <= PAGE_BYTES, "the tables would overlap the code");
    file.resize(PAGE_BYTES as usize, 0);
    [&file, code].concat()
}

/// The file of a program that begins at the start of `code`, and needs no loader.
pub(crate) fn program(code: &[u8]) -> Vec<u8> {
    let mut file = Writer::<1>::new();
    let text = *file.append(".text", SHT_PROGBITS, SHF_ALLOC | SHF_EXECINSTR, code);
    file.entry = text.address;
    file.finish([Segment::of_code(text.offset + text.bytes)])
}

impl Segment {
    fn of_code(bytes: u64) -> Segment {
        Segment {
            kind: PT_LOAD,
            flags: PF_R | PF_X,
            file_bytes: bytes,
            memory_bytes: bytes,
            alignment: PAGE_BYTES,
            ..Segment::default()
        }
    }

    fn of_dynamic(dynamic: &Section, flags: u32) -> Segment {
        Segment {
            kind: PT_DYNAMIC,
            flags,
            offset: dynamic.offset,
            address: dynamic.address,
            physical_address: dynamic.address,
            file_bytes: dynamic.bytes,
            memory_bytes: dynamic.bytes,
            alignment: dynamic.alignment,
        }
    }
}

struct Writer<const SEGMENTS: usize> {
    bytes: Vec<u8>,
    sections: Vec<Section>,
    section_names: String,
    entry: u64,
}

impl<const SEGMENTS: usize> Writer<SEGMENTS> {
    /// The positions of the sections to which others refer. The one at 0 is empty.
    const TEXT: u16 = 1;
    const STRINGS: u32 = 2;
    const SYMBOLS: u32 = 3;

    fn new() -> Self {
        Writer {
            bytes: vec![0; size_of::<Header>() + SEGMENTS * size_of::<Segment>()],
            sections: vec![Section::default()],
            section_names: "\0".to_owned(),
            entry: 0,
        }
    }

    /// Appends the contents of a section, and returns its header.
    fn append<T: Pod>(&mut self, name: &str, kind: u32, flags: u64, entries: &[T]) -> &mut Section {
        let offset = self.bytes.len() as u64;
        self.bytes.extend(cast_slice(entries));
        self.bytes.resize(self.bytes.len().next_multiple_of(ALIGNMENT), 0);
        self.sections.push(Section {
            name: self.section_names.len() as u32,
            kind,
            flags,
            address: offset,
            offset,
            bytes: size_of_val(entries) as u64,
            alignment: ALIGNMENT as u64,
            entry_bytes: size_of::<T>() as u64,
            ..Section::default()
        });
        self.section_names += &format!("{name}\0");
        self.sections.last_mut().expect("it was just added")
    }

    /// The strings begin with `texts`, of which the first is the library's name. Returns the
    /// entries for the dynamic section.
    fn append_symbols(
        &mut self,
        texts: &[&str],
        functions: &[(&str, u64)],
        code_address: u64,
    ) -> Vec<[u64; 2]> {
        let mut names = format!("\0{}\0", texts.join("\0"));
        let mut exported = vec![Symbol::default()];
        for (function, offset) in functions {
            exported.push(Symbol {
                name: names.len() as u32,
                info: GLOBAL_FUNCTION,
                section: Self::TEXT,
                address: code_address + offset,
                ..Symbol::default()
            });
            names += &format!("{function}\0");
        }
        let strings = *self.append(".dynstr", SHT_STRTAB, SHF_ALLOC, names.as_bytes());
        let symbols = self.append(".dynsym", SHT_DYNSYM, SHF_ALLOC, &exported);
        symbols.link = Self::STRINGS;
        // This is the position of the first global symbol.
        symbols.info = 1;
        let symbols = *symbols;
        let hash = self.append(".hash", SHT_HASH, SHF_ALLOC, &hash_table(exported.len()));
        hash.link = Self::SYMBOLS;
        vec![
            [DT_SONAME, 1],
            [DT_HASH, hash.address],
            [DT_STRTAB, strings.address],
            [DT_STRSZ, strings.bytes],
            [DT_SYMTAB, symbols.address],
            [DT_SYMENT, symbols.entry_bytes],
        ]
    }

    /// Gives all functions the vDSO's version. Returns the entries for the dynamic section.
    fn append_versions(&mut self, functions: usize) -> [[u64; 2]; 3] {
        let of_file = VersionDefinition {
            revision: 1,
            flags: VER_FLG_BASE,
            index: 1,
            names: 1,
            hash: object::elf::hash(VDSO_NAME.as_bytes()),
            name_offset: std::mem::offset_of!(VersionDefinition, name) as u32,
            next_offset: size_of::<VersionDefinition>() as u32,
            name: 1,
            next_name_offset: 0,
        };
        let of_functions = VersionDefinition {
            flags: 0,
            index: 2,
            hash: object::elf::hash(VDSO_VERSION.as_bytes()),
            next_offset: 0,
            name: of_file.name + VDSO_NAME.len() as u32 + 1,
            ..of_file
        };
        let indexes = [vec![0], vec![of_functions.index; functions]].concat();
        let versions = self.append(".gnu.version", SHT_GNU_VERSYM, SHF_ALLOC, &indexes);
        versions.link = Self::SYMBOLS;
        let versions = versions.address;
        let all = [of_file, of_functions];
        let definitions = self.append(".gnu.version_d", SHT_GNU_VERDEF, SHF_ALLOC, &all);
        definitions.link = Self::STRINGS;
        definitions.info = all.len() as u32;
        [[DT_VERSYM, versions], [DT_VERDEF, definitions.address], [DT_VERDEFNUM, all.len() as u64]]
    }

    fn append_dynamic(&mut self, mut entries: Vec<[u64; 2]>, flags: u64) -> &mut Section {
        entries.push([DT_NULL, 0]);
        let dynamic = self.append(".dynamic", SHT_DYNAMIC, flags, &entries);
        dynamic.link = Self::STRINGS;
        dynamic
    }

    fn finish(mut self, segments: [Segment; SEGMENTS]) -> Vec<u8> {
        // Only debuggers and linkers read what follows.
        let names = format!("{}.shstrtab\0", self.section_names);
        self.append(".shstrtab", SHT_STRTAB, 0, names.as_bytes()).address = 0;
        let header = Header {
            identity: IDENTITY,
            kind: ET_DYN,
            machine: EM_X86_64,
            version: 1,
            entry: self.entry,
            segments_offset: size_of::<Header>() as u64,
            sections_offset: self.bytes.len() as u64,
            header_bytes: size_of::<Header>() as u16,
            segment_bytes: size_of::<Segment>() as u16,
            segments: SEGMENTS as u16,
            section_bytes: size_of::<Section>() as u16,
            sections: self.sections.len() as u16,
            section_names: self.sections.len() as u16 - 1,
            ..Header::default()
        };
        self.bytes.extend(cast_slice(&self.sections));
        let head = [bytes_of(&header), cast_slice(&segments)].concat();
        self.bytes[..head.len()].copy_from_slice(&head);
        self.bytes
    }
}

/// A table with one bucket, whose chain leads from the last symbol to the first.
fn hash_table(symbols: usize) -> Vec<u32> {
    let symbols = symbols as u32;
    let chain = (0..symbols).map(|symbol| symbol.saturating_sub(1));
    [1, symbols, symbols - 1].into_iter().chain(chain).collect()
}
