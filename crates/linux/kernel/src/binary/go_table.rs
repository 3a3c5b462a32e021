//! Reads the table in which a Go program has its functions and lines, even if it is stripped.

use std::ops::Range;

use object::read::elf::{ElfFile64, ElfSection64};
use object::{Object as _, ObjectSection as _, ObjectSymbol as _};
use quorate_frames::go;

/// The fields of a function's description that lead to its files and lines.
const FILES: usize = 4;
const LINES: usize = 5;
const UNIT: usize = 7;
/// Since Go 1.20: the number of further tables, the field whose last byte is the number of data
/// items, and the first of those tables. The data items follow them.
const TABLE_COUNT: usize = 6;
const DATA_COUNT: usize = 9;
const TABLES: usize = 10;
/// The table that gives an address its inlined call, and the data item that lists those calls.
const INLINED_TABLE: usize = 2;
const INLINED_DATA: usize = 3;
/// Which word of the runtime's `moduledata` is `gofunc`, the address of all data items.
const DATA_WORD: usize = 40;

/// Positions are offsets in the file.
#[derive(Clone, Copy, Debug)]
pub(super) struct GoTable {
    count: usize,
    /// The address from which the functions' addresses count.
    text: u64,
    /// The bytes of such an address: 4 since Go 1.18, and 8 before.
    width: usize,
    names: usize,
    /// The list of the functions, and where the offsets of their descriptions count from.
    list: usize,
    descriptions: usize,
    /// Since Go 1.16: the files of each unit, their names, and the tables by address.
    lines: Option<[usize; 3]>,
}

fn number(bytes: &[u8], at: usize, width: usize) -> Option<usize> {
    let digits = bytes.get(at..at.checked_add(width)?)?;
    Some(digits.iter().rfold(0, |number, byte| number << 8 | usize::from(*byte)))
}

fn text(bytes: &[u8], at: usize) -> Option<&str> {
    str::from_utf8(bytes.get(at..)?.split(|byte| *byte == 0).next()?).ok()
}

fn table_section<'a, 'b>(elf: &'b ElfFile64<'a>) -> Option<ElfSection64<'a, 'b>> {
    elf.sections().find(|it| it.name().is_ok_and(|name| name.ends_with(".gopclntab")))
}

/// The data items of all functions, since Go 1.20. `go test` strips the symbol for them, so this
/// looks for `moduledata`, which begins with the table's address.
pub(super) fn function_data<'a>(elf: &ElfFile64<'a>) -> Option<&'a [u8]> {
    let table = table_section(elf)?;
    number(table.data().ok()?, 0, 4).filter(|version| *version == 0xffff_fff1)?;
    let section = [".go.module", ".noptrdata"].iter().find_map(|it| elf.section_by_name(it))?;
    let data = section.data().ok()?;
    let module = memchr::memmem::find(data, &table.address().to_le_bytes())?;
    let address = number(data, module + 8 * DATA_WORD, 8)? as u64;
    elf.sections().find_map(|it| {
        let rest = it.data().ok()?.get(address.checked_sub(it.address())? as usize..)?;
        (!rest.is_empty()).then_some(rest)
    })
}

impl GoTable {
    pub(super) fn of(elf: &ElfFile64<'_>, bytes: &[u8]) -> Option<GoTable> {
        let start = table_section(elf)?.file_range()?.0 as usize;
        let word = |index: usize| number(bytes, start.checked_add(8 + 8 * index)?, 8);
        let part = |index| word(index)?.checked_add(start).filter(|at| *at < bytes.len());
        let count = word(0).filter(|count| *count < bytes.len() / 8)?;
        let with_parts = |first: usize, text, width| {
            let (names, list) = (part(first)?, part(first + 4)?);
            let lines = Some([part(first + 1)?, part(first + 2)?, part(first + 3)?]);
            Some(GoTable { count, text, width, names, list, descriptions: list, lines })
        };
        let code = elf.section_by_name(".text")?;
        let table = match number(bytes, start, 4)? {
            0xffff_fffb => {
                let (names, list) = (start, start + 16);
                GoTable { count, text: 0, width: 8, names, list, descriptions: start, lines: None }
            }
            0xffff_fffa => with_parts(2, 0, 8)?,
            0xffff_fff0 | 0xffff_fff1 => {
                let symbol = || Some(elf.symbol_by_name("runtime.text")?.address());
                let text = Some(word(2)? as u64).filter(|text| *text != 0).or_else(symbol);
                with_parts(3, text.unwrap_or(code.address()), 4)?
            }
            _ => return None,
        };
        // Go pads its functions with `int3`, which shows whether the addresses are right.
        let before =
            |address: u64| code.data().ok()?.get(address.checked_sub(code.address() + 1)? as usize);
        let padded = table.functions(bytes).filter(|(start, _)| before(*start) == Some(&0xcc));
        (padded.count() > count / 2).then_some(table)
    }

    fn address(&self, bytes: &[u8], index: usize) -> Option<u64> {
        self.text.checked_add(number(bytes, self.list + 2 * index * self.width, self.width)? as u64)
    }

    /// One of the fields of 32 bits that follow the address in a function's description.
    fn field(&self, bytes: &[u8], index: usize, field: usize) -> Option<usize> {
        let offset = number(bytes, self.list + (2 * index + 1) * self.width, self.width)?;
        number(bytes, offset.checked_add(self.descriptions + self.width + 4 * field)?, 4)
    }

    /// The address of each function, with its end and its name.
    pub(super) fn functions(self, bytes: &[u8]) -> impl Iterator<Item = (u64, (u64, &str))> {
        (0..self.count).filter_map(move |index| {
            let name = text(bytes, self.names + self.field(bytes, index, 0)?)?;
            Some((self.address(bytes, index)?, (self.address(bytes, index + 1)?, name)))
        })
    }

    /// The number of the function that has an address.
    fn index_of(&self, bytes: &[u8], address: u64) -> Option<usize> {
        let mut range = 0..self.count;
        while !range.is_empty() {
            let middle = range.start.midpoint(range.end);
            if address < self.address(bytes, middle)? {
                range.end = middle;
            } else if address >= self.address(bytes, middle + 1)? {
                range.start = middle + 1;
            } else {
                return Some(middle);
            }
        }
        None
    }

    /// The value in one of a function's tables, for the code so many bytes `within` it.
    fn value(&self, bytes: &[u8], index: usize, field: usize, within: u64) -> Option<u32> {
        let (_, value) = values(self.table(bytes, index, field)?).find(|it| within < it.0.end)?;
        value.try_into().ok()
    }

    fn table<'a>(&self, bytes: &'a [u8], index: usize, field: usize) -> Option<&'a [u8]> {
        let [_, _, tables] = self.lines?;
        let table = self.field(bytes, index, field).filter(|at| *at != 0)?;
        bytes.get(tables + table..)
    }

    fn file<'a>(&self, bytes: &'a [u8], index: usize, within: u64) -> Option<&'a str> {
        let [units, files, _] = self.lines?;
        let entry =
            self.field(bytes, index, UNIT)? + self.value(bytes, index, FILES, within)? as usize;
        text(bytes, files + number(bytes, units + 4 * entry, 4)?)
    }

    /// The folder that has the standard library's packages. It is empty with `-trimpath`.
    pub(super) fn standard_folder<'a>(&self, bytes: &'a [u8]) -> Option<&'a str> {
        let (address, _) = self.functions(bytes).find(|(_, (_, name))| *name == "runtime.main")?;
        go::standard_folder(self.file(bytes, self.index_of(bytes, address)?, 0)?)
    }

    /// Whether the function at an address is written in Go, and is neither of the standard library
    /// nor made up by the tools.
    pub(super) fn is_of_module(&self, bytes: &[u8], address: u64, standard_folder: &str) -> bool {
        let file = self.index_of(bytes, address).and_then(|index| self.file(bytes, index, 0));
        file.is_some_and(|file| go::is_file_of_module(file, standard_folder))
    }

    /// The addresses of each part of a line in the function at an address, with its file and number.
    pub(super) fn rows<'a>(
        &self,
        bytes: &'a [u8],
        address: u64,
    ) -> Option<Vec<(Range<u64>, &'a str, u32)>> {
        let index = self.index_of(bytes, address)?;
        let row = |(within, line): (Range<u64>, i64)| {
            Some((
                address + within.start..address + within.end,
                self.file(bytes, index, within.start)?,
                line.try_into().ok()?,
            ))
        };
        Some(values(self.table(bytes, index, LINES)?).filter_map(row).collect())
    }

    /// Each part of an inlined body in the function at an address, with the address of an
    /// instruction that has the line of the call. `data` is from [`function_data`].
    pub(super) fn inlined_calls(
        &self,
        bytes: &[u8],
        data: &[u8],
        address: u64,
    ) -> Option<Vec<(Range<u64>, u64)>> {
        let index = self.index_of(bytes, address)?;
        let tables = self.field(bytes, index, TABLE_COUNT).filter(|it| *it > INLINED_TABLE)?;
        self.field(bytes, index, DATA_COUNT).filter(|it| (it >> 24) > INLINED_DATA)?;
        let calls = data.get(self.field(bytes, index, TABLES + tables + INLINED_DATA)?..)?;
        let part = |(within, call): (Range<u64>, i64)| {
            // A call has four fields: a kind, the callee's name, that instruction, and a line.
            let call = calls.chunks(16).nth(call.try_into().ok()?)?;
            // A name follows the end of another, unless a later Go has moved the data.
            bytes.get(self.names + number(call, 4, 4)?.checked_sub(1)?).filter(|it| **it == 0)?;
            let site = address + number(call, 8, 4)? as u64;
            Some((address + within.start..address + within.end, site))
        };
        Some(values(self.table(bytes, index, TABLES + INLINED_TABLE)?).filter_map(part).collect())
    }

    /// The file and the line of an address. For code that is inlined from another package, it is the
    /// line of the call, or before Go 1.20 the function's last own line. `data` is [`function_data`].
    pub(super) fn line<'a>(
        &self,
        bytes: &'a [u8],
        address: u64,
        data: impl FnOnce() -> Option<&'a [u8]>,
    ) -> Option<(&'a str, u32)> {
        let index = self.index_of(bytes, address)?;
        let start = self.address(bytes, index)?;
        let within = address - start;
        let folder = |at| self.file(bytes, index, at).map(|it| it.rsplit_once('/').unzip().0);
        let own = folder(0)?;
        let is_own = |at: &u64| folder(*at) == Some(own);
        let call = || {
            let calls = self.inlined_calls(bytes, data()?, start)?;
            let caller = |at: &u64| Some(calls.iter().find(|(body, _)| body.contains(at))?.1);
            // The limit is for a damaged table, which may have a cycle.
            let sites = std::iter::successors(caller(&address), caller).take(calls.len());
            sites.map(|site| site - start).find(is_own)
        };
        let at = Some(within).filter(is_own).or_else(call).or_else(|| (0..within).rfind(is_own))?;
        Some((self.file(bytes, index, at)?, self.value(bytes, index, LINES, at)?))
    }
}

/// A table has pairs of variable numbers: by how much the value changes, and for how many bytes of
/// code that holds.
fn values(mut table: &[u8]) -> impl Iterator<Item = (Range<u64>, i64)> {
    let mut next = move || {
        let (digits, rest) =
            table.split_at(table.iter().take(5).position(|byte| *byte < 0x80)? + 1);
        table = rest;
        Some(digits.iter().rfold(0, |number, byte| number << 7 | u64::from(byte & 0x7f)))
    };
    let mut value = -1_i64;
    let mut end = 0;
    std::iter::from_fn(move || {
        let change = next().filter(|change| *change != 0 || end == 0)? as i64;
        value += (change >> 1) ^ -(change & 1);
        let start = end;
        end += next()?;
        Some((start..end, value))
    })
}
