//! Names the places of a binary as functions and lines, and unwinds a stack through it.

use std::collections::BTreeMap;
use std::sync::{Mutex, PoisonError};

use gimli::{
    BaseAddresses, CfaRule, EhFrame, EhFrameHdr, EndianArcSlice, LittleEndian, RegisterRule,
    UnwindContext, UnwindSection as _, UnwindTableRow, X86_64,
};
use object::read::elf::ElfFile64;
use object::{Object as _, ObjectSection as _};

use super::{Binary, Function, go_table};
use crate::places::{CodeFile, SourceLine};

pub(super) struct DebugInfo {
    dwarf: Option<addr2line::Context<EndianArcSlice<LittleEndian>>>,
    /// The function and the line of each address that has been asked for.
    names: BTreeMap<u64, Option<SourceLine>>,
}

/// The registers that lead from a function to its caller.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Frame {
    pub(crate) rip: u64,
    pub(crate) rsp: u64,
    pub(crate) rbp: u64,
}

impl CodeFile for Binary {
    fn name(&self) -> &str {
        &self.name
    }

    fn source(&self, offset: u32) -> SourceLine {
        let address = self.address_of(offset);
        let line = address.and_then(|at| self.go_line(at).or_else(|| self.dwarf_line(at)));
        let unknown = || SourceLine {
            function: None,
            path: format!("{}+{offset:#x}", self.name),
            line: None,
        };
        let mut source = line.unwrap_or_else(unknown);
        let function = self.function_at(offset).filter(|it| !it.symbol.is_empty());
        source.function = source.function.or_else(|| function.map(|it| self.name_of(it)));
        source
    }

    fn places_around(&self, offset: u32) -> Vec<u32> {
        self.function_at(offset).map(|function| self.places_of(function)).unwrap_or_default()
    }
}

impl Binary {
    pub(super) fn elf(&self) -> Option<ElfFile64<'_>> {
        ElfFile64::parse(&self.contents().bytes[..]).ok()
    }

    fn address_of(&self, offset: u32) -> Option<u64> {
        self.function_at(offset).map(|it| it.address + u64::from(offset - it.offset))
    }

    pub(crate) fn name_of(&self, function: &Function) -> String {
        match function.symbol.as_str() {
            "" => format!("{}+{:#x}", self.name, function.offset),
            symbol => addr2line::demangle_auto(symbol.into(), None).into_owned(),
        }
    }

    pub(crate) fn has_symbol(&self, offset: u32) -> bool {
        self.function_at(offset).is_some_and(|function| !function.symbol.is_empty())
    }

    /// A place as `function (file:line)`, as far as the binary has those.
    pub fn describe(&self, offset: u32) -> String {
        self.source(offset).to_string()
    }

    fn dwarf_line(&self, address: u64) -> Option<SourceLine> {
        let load = || {
            let elf = self.elf()?;
            let section = |id: gimli::SectionId| {
                let data =
                    elf.section_by_name(id.name()).and_then(|it| it.uncompressed_data().ok());
                Ok::<_, ()>(EndianArcSlice::new(data.unwrap_or_default().into(), LittleEndian))
            };
            addr2line::Context::from_dwarf(gimli::Dwarf::load(section).ok()?).ok()
        };
        let new = || Mutex::new(DebugInfo { dwarf: load(), names: BTreeMap::new() });
        let mut info =
            self.debug_info.get_or_init(new).lock().unwrap_or_else(PoisonError::into_inner);
        let DebugInfo { dwarf, names } = &mut *info;
        names.entry(address).or_insert_with(|| line_in(dwarf.as_ref()?, address)).clone()
    }

    fn go_line(&self, address: u64) -> Option<SourceLine> {
        let contents = self.contents();
        let data = || go_table::function_data(&self.elf()?);
        let (file, line) = contents.go_table?.line(&contents.bytes, address, data)?;
        Some(SourceLine { function: None, path: file.to_owned(), line: Some(line) })
    }

    fn unwind_row(&self, offset: u32) -> Option<UnwindTableRow<usize>> {
        let elf = self.elf()?;
        let address = self.address_of(offset)?;
        let section = elf.section_by_name(".eh_frame")?;
        let table = EhFrame::new(section.data().ok()?, LittleEndian);
        let bases = BaseAddresses::default().set_eh_frame(section.address());
        // Without the index each frame means reading the whole table, which has megabytes in Node.
        let by_index = || {
            let section = elf.section_by_name(".eh_frame_hdr")?;
            let bases = bases.clone().set_eh_frame_hdr(section.address());
            let index =
                EhFrameHdr::new(section.data().ok()?, LittleEndian).parse(&bases, 8).ok()?;
            Some(index.table()?.fde_for_address(&table, &bases, address, EhFrame::cie_from_offset))
        };
        let by_reading = || table.fde_for_address(&bases, address, EhFrame::cie_from_offset);
        let entry = by_index().unwrap_or_else(by_reading).ok()?;
        let mut context = UnwindContext::new();
        entry.unwind_info_for_address(&table, &bases, &mut context, address).ok().cloned()
    }

    /// The frame of the caller of the code at `offset`. `read` reads a word of the stack.
    pub(crate) fn caller(
        &self,
        offset: u32,
        frame: Frame,
        read: impl Fn(u64) -> Option<u64>,
    ) -> Option<Frame> {
        let Some(row) = self.unwind_row(offset) else {
            // Go keeps frame pointers in the place of a table.
            return Some(Frame {
                rip: read(frame.rbp.checked_add(8)?)?,
                rsp: frame.rbp + 16,
                rbp: read(frame.rbp)?,
            });
        };
        let rsp = match *row.cfa() {
            CfaRule::RegisterAndOffset { register: X86_64::RSP, offset } => {
                frame.rsp.checked_add_signed(offset)?
            }
            CfaRule::RegisterAndOffset { register: X86_64::RBP, offset } => {
                frame.rbp.checked_add_signed(offset)?
            }
            _ => return None,
        };
        let saved = |register| match row.register(register) {
            Some(RegisterRule::Offset(offset)) => read(rsp.checked_add_signed(offset)?),
            _ => None,
        };
        Some(Frame { rip: saved(X86_64::RA)?, rsp, rbp: saved(X86_64::RBP).unwrap_or(frame.rbp) })
    }
}

/// The function and the line of an address. Of inlined functions it takes the innermost one that
/// is not of a standard library.
fn line_in(
    dwarf: &addr2line::Context<EndianArcSlice<LittleEndian>>,
    address: u64,
) -> Option<SourceLine> {
    let (mut frames, mut innermost) = (dwarf.find_frames(address).skip_all_loads().ok()?, None);
    while let Ok(Some(frame)) = frames.next() {
        let Some(addr2line::Location { file: Some(file), line: Some(line), .. }) = frame.location
        else {
            continue;
        };
        let function = frame.function.and_then(|name| Some(name.demangle().ok()?.into_owned()));
        let found = SourceLine { function, path: file.to_owned(), line: Some(line) };
        if !quorate_frames::files::is_standard_source(file) {
            return Some(found);
        }
        innermost.get_or_insert(found);
    }
    innermost
}
