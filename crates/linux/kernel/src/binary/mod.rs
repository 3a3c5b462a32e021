//! Programs and libraries as files: their functions, the instructions that can take a breakpoint,
//! and the names of both. It needs no symbols, and knows of no process. Places are offsets in the
//! file.

mod disassembly;
mod go_table;
mod line_tables;
mod own_lines;
mod project_code;
mod symbols;

use std::collections::BTreeMap;
use std::hash::{Hash as _, Hasher as _};
use std::ops::Range;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, OnceLock, PoisonError};

use gimli::{BaseAddresses, CieOrFde, EhFrame, LittleEndian, UnwindSection as _};
use nix::libc::user_regs_struct;
use object::read::elf::ElfFile64;
use object::{Object as _, ObjectSection as _, ObjectSymbol as _, SectionKind, SymbolKind};
use quorate_frames::{files, native};
use quorate_world::DigestHasher;

pub(crate) use self::disassembly::{Access, is_xsave};
use self::go_table::GoTable;
pub(crate) use self::own_lines::OwnLines;
pub(crate) use self::symbols::Frame;

/// By a file's path, inode, length and time of change.
type KnownBinaries = BTreeMap<(PathBuf, [u64; 4]), Arc<Binary>>;
static KNOWN: Mutex<KnownBinaries> = Mutex::new(BTreeMap::new());

pub struct Binary {
    pub(crate) path: PathBuf,
    /// The last part of its path.
    pub(crate) name: String,
    /// 24 bits that are the same on every machine. Another build of a library often has them too.
    pub(crate) id: u32,
    contents: OnceLock<Contents>,
    checksum: OnceLock<u64>,
    blocks: OnceLock<Vec<u32>>,
    project_places: OnceLock<Vec<u32>>,
    debug_info: OnceLock<Mutex<symbols::DebugInfo>>,
    /// By the project's folder.
    own_lines: Mutex<BTreeMap<PathBuf, Arc<OwnLines>>>,
}

#[derive(Default)]
struct Contents {
    bytes: Vec<u8>,
    /// In the order of their offsets.
    functions: Vec<Function>,
    /// The positions of the program's own functions, and of those of a standard library.
    by_origin: [Vec<usize>; 2],
    go_table: Option<GoTable>,
    /// See [`GoTable::standard_folder`].
    go_library: String,
    has_mangled_names: bool,
}

#[derive(Clone, Debug)]
pub(crate) struct Function {
    pub(crate) offset: u32,
    len: u32,
    /// Its address in the file's tables.
    address: u64,
    /// It is mangled, or empty.
    symbol: String,
    is_own: bool,
}

impl std::fmt::Debug for Binary {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        self.path.fmt(f)
    }
}

impl Binary {
    /// `None` if there is no such file. The file is read when it is first needed, and once.
    pub(crate) fn at(path: &Path) -> Option<Arc<Binary>> {
        let file =
            path.metadata().ok().filter(|file| path.is_absolute() && file.len() < 1 << 32)?;
        let version = [file.ino(), file.len(), file.mtime() as u64, file.mtime_nsec() as u64];
        let name = path.file_name()?.to_string_lossy().into_owned();
        let mut hasher = DigestHasher::new();
        (&name, file.len()).hash(&mut hasher);
        let new = || Binary {
            path: path.to_owned(),
            name,
            id: (hasher.finish() >> 40) as u32,
            contents: OnceLock::new(),
            checksum: OnceLock::new(),
            blocks: OnceLock::new(),
            project_places: OnceLock::new(),
            debug_info: OnceLock::new(),
            own_lines: Mutex::default(),
        };
        let mut known = KNOWN.lock().unwrap_or_else(PoisonError::into_inner);
        Some(Arc::clone(known.entry((path.to_owned(), version)).or_insert_with(|| new().into())))
    }

    /// Whether it is the C library, a shell, an interpreter or the like.
    pub(crate) fn is_runtime(&self) -> bool {
        files::is_runtime(&self.name)
    }

    pub(crate) fn is_go(&self) -> bool {
        !self.is_runtime() && self.contents().go_table.is_some()
    }

    fn contents(&self) -> &Contents {
        let read = || Contents::of(std::fs::read(&self.path).ok()?, self.is_runtime());
        self.contents.get_or_init(|| read().unwrap_or_default())
    }

    /// Only binaries with the same one may share the offsets of breakpoints.
    pub(crate) fn checksum(&self) -> u64 {
        *self.checksum.get_or_init(|| {
            let mut hasher = DigestHasher::new();
            self.id.hash(&mut hasher);
            for function in &self.contents().functions {
                (function.offset, self.code(function)).hash(&mut hasher);
            }
            hasher.finish()
        })
    }

    /// The functions that are not those of a standard library.
    pub(crate) fn own_functions(&self) -> impl Iterator<Item = &Function> {
        self.contents().functions.iter().filter(|function| function.is_own)
    }

    /// One of the program's own functions, or of the others. `choose` draws a number below the
    /// given one.
    pub(crate) fn draw_function(
        &self,
        is_own: bool,
        choose: impl FnOnce(u64) -> u64,
    ) -> Option<&Function> {
        let contents = self.contents();
        let all = Some(&contents.by_origin[usize::from(!is_own)]).filter(|all| !all.is_empty())?;
        Some(&contents.functions[all[choose(all.len() as u64) as usize]])
    }

    pub(crate) fn offset_of(&self, symbol: &str) -> Option<u32> {
        self.contents().functions.iter().find(|it| it.symbol == symbol).map(|it| it.offset)
    }

    pub(crate) fn function_at(&self, offset: u32) -> Option<&Function> {
        let functions = &self.contents().functions;
        let before = &functions[..functions.partition_point(|it| it.offset <= offset)];
        before.last().filter(|function| offset - function.offset < function.len)
    }

    /// Whether a place lies in one of the program's own functions.
    pub(crate) fn is_own(&self, offset: u32) -> bool {
        !self.is_runtime() && self.function_at(offset).is_some_and(|function| function.is_own)
    }

    fn code(&self, function: &Function) -> &[u8] {
        &self.contents().bytes[function.offset as usize..][..function.len as usize]
    }

    /// The instructions of a function after which another thread may make a difference.
    pub(crate) fn accesses(&self, function: &Function) -> Vec<(u32, Access)> {
        disassembly::accesses(self.code(function), function.offset)
    }

    /// The address that the instruction at this place reaches through these registers.
    pub(crate) fn address_at(&self, offset: u32, registers: &user_regs_struct) -> Option<u64> {
        disassembly::address(
            self.contents().bytes.get(offset as usize..)?,
            0,
            general_registers(registers),
        )
    }

    /// Those of the offsets at which an access begins.
    pub(crate) fn only_accesses(&self, mut offsets: Vec<u32>) -> Vec<u32> {
        let mut by_function = BTreeMap::new();
        offsets.retain(|offset| {
            self.function_at(*offset).is_some_and(|function| {
                let all =
                    by_function.entry(function.offset).or_insert_with(|| self.accesses(function));
                all.iter().any(|(at, _)| at == offset)
            })
        });
        offsets
    }

    /// The beginnings of the basic blocks of the program's own functions, in order.
    pub(crate) fn blocks(&self) -> &[u32] {
        let of_function = |it: &Function| disassembly::blocks(self.code(it), it.offset);
        self.blocks.get_or_init(|| self.own_functions().flat_map(of_function).collect())
    }

    pub(crate) fn blocks_of(&self, function: &Function) -> &[u32] {
        let position = |offset| self.blocks().partition_point(|it| *it < offset);
        &self.blocks()[position(function.offset)..position(function.offset + function.len)]
    }

    /// As much of a range as the file has.
    pub(crate) fn bytes_in(&self, offsets: Range<u64>) -> &[u8] {
        let bytes = &self.contents().bytes;
        bytes.get(offsets.start as usize..bytes.len().min(offsets.end as usize)).unwrap_or_default()
    }

    pub(crate) fn byte_at(&self, offset: u32) -> Option<u8> {
        self.contents().bytes.get(offset as usize).copied()
    }

    /// The byte that a breakpoint at this place hides, if the place can have one of ours.
    pub(crate) fn hidden_byte(&self, offset: u32) -> Option<u8> {
        let code = self.contents().bytes.get(offset as usize..)?;
        code.first().copied().filter(|_| disassembly::can_take_breakpoint(code))
    }
}

impl Contents {
    fn of(bytes: Vec<u8>, is_runtime: bool) -> Option<Contents> {
        let elf: ElfFile64<'_> = ElfFile64::parse(&bytes[..]).ok()?;
        let unwound = unwound_functions(&elf).into_iter();
        let mut all = BTreeMap::from_iter(unwound.map(|(start, end)| (start, (end, ""))));
        for symbol in elf.dynamic_symbols().chain(elf.symbols()) {
            if let Some((_, name)) = all.get_mut(&symbol.address())
                && symbol.kind() == SymbolKind::Text
            {
                *name = symbol.name().unwrap_or_default();
            }
        }
        let go_table = GoTable::of(&elf, &bytes);
        all.extend(go_table.iter().flat_map(|table| table.functions(&bytes)));
        let texts = Vec::from_iter(elf.sections().filter(|it| it.kind() == SectionKind::Text));
        let mut functions = Vec::<Function>::new();
        for (address, (end, name)) in all {
            let within = |text: &object::read::elf::ElfSection64<'_, '_>| {
                let ((start, len), at) = (text.file_range()?, address.checked_sub(text.address())?);
                let is_inside = address < end && end - text.address() <= len;
                let is_there = start.checked_add(len)? <= bytes.len() as u64;
                (is_inside && is_there && !text.name().ok()?.starts_with(".plt"))
                    .then(|| (start + at) as u32)
            };
            let is_free = |at: &u32| functions.last().is_none_or(|it| it.offset + it.len <= *at);
            if let Some(offset) = texts.iter().find_map(within).filter(is_free) {
                let (len, symbol) = ((end - address) as u32, name.to_owned());
                let is_own = !is_runtime && !native::is_of_standard_library(name);
                functions.push(Function { offset, len, address, symbol, is_own });
            }
        }
        let is_own = |at: &usize| functions[*at].is_own;
        let by_origin = <(Vec<_>, Vec<_>)>::into((0..functions.len()).partition(is_own));
        let has_mangled_names = functions.iter().any(|it| native::is_mangled(&it.symbol));
        let go_library =
            go_table.and_then(|it| it.standard_folder(&bytes)).unwrap_or_default().to_owned();
        Some(Contents { bytes, functions, by_origin, go_table, go_library, has_mangled_names })
    }
}

/// In the order of their encoding.
fn general_registers(registers: &user_regs_struct) -> [u64; 16] {
    let user_regs_struct { rax, rcx, rdx, rbx, rsp, rbp, rsi, rdi, .. } = *registers;
    let user_regs_struct { r8, r9, r10, r11, r12, r13, r14, r15, .. } = *registers;
    [rax, rcx, rdx, rbx, rsp, rbp, rsi, rdi, r8, r9, r10, r11, r12, r13, r14, r15]
}

/// The end of each function that the table for unwinding has, by its start.
///
/// glibc lets the entry of the code that returns from a signal begin one byte early, amid padding.
/// Decoding from there would put breakpoints within instructions. So such an entry keeps only its
/// first byte; without the entry, the seeds of stored runs would draw other functions.
pub(crate) fn unwound_functions(elf: &ElfFile64<'_>) -> BTreeMap<u64, u64> {
    let mut functions = BTreeMap::new();
    let Some(section) = elf.section_by_name(".eh_frame") else { return functions };
    let table = EhFrame::new(section.data().unwrap_or_default(), LittleEndian);
    let bases = BaseAddresses::default().set_eh_frame(section.address());
    let mut entries = table.entries(&bases);
    while let Ok(Some(entry)) = entries.next() {
        if let CieOrFde::Fde(entry) = entry
            && let Ok(function) = entry.parse(EhFrame::cie_from_offset)
        {
            let start = function.initial_address();
            let is_doubtful = function.is_signal_trampoline();
            let end = if is_doubtful { start.saturating_add(1) } else { function.end_address() };
            functions.insert(start, end);
        }
    }
    functions
}

#[cfg(all(test, target_env = "gnu"))]
mod tests {
    use super::*;

    #[test]
    fn the_return_from_a_signal_gets_no_breakpoint() {
        // mov rax, SYS_rt_sigreturn; syscall
        const CODE: [u8; 9] = [0x48, 0xc7, 0xc0, 0x0f, 0, 0, 0, 0x0f, 0x05];
        let mappings = std::fs::read_to_string("/proc/self/maps").unwrap();
        // Before glibc 2.34 the file has the version in its name, as in `libc-2.31.so`.
        let is_libc = |word: &&str| word.contains("/libc.so") || word.contains("/libc-2.");
        let path = mappings.split_whitespace().find(is_libc).unwrap();
        let libc = Binary::at(path.as_ref()).unwrap();
        let start = memchr::memmem::find(&libc.contents().bytes, &CODE).unwrap() as u32;
        let places = libc.contents().functions.iter().flat_map(|function| libc.accesses(function));
        let (within, others): (Vec<_>, Vec<_>) =
            places.partition(|(at, _)| (start..start + CODE.len() as u32).contains(at));
        assert_eq!(within, []);
        assert!(others.len() > 10_000, "{}", others.len());
    }
}
