//! Reads the table in which a Go program has its functions and lines, even if it is stripped.

use object::read::elf::ElfFile64;
use object::{Object as _, ObjectSection as _, ObjectSymbol as _};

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

impl GoTable {
    pub(super) fn of(elf: &ElfFile64<'_>, bytes: &[u8]) -> Option<GoTable> {
        let mut sections = elf.sections();
        let section =
            sections.find(|it| it.name().is_ok_and(|name| name.ends_with(".gopclntab")))?;
        let start = section.file_range()?.0 as usize;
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

    /// The file and the line of an address. For code that is inlined from another file, it is the
    /// function's last own line before.
    pub(super) fn line<'a>(&self, bytes: &'a [u8], address: u64) -> Option<(&'a str, u32)> {
        const FILES: usize = 4;
        const LINES: usize = 5;
        const UNIT: usize = 7;
        let [units, files, tables] = self.lines?;
        let index = (0..self.count).find(|it| self.address(bytes, it + 1) > Some(address))?;
        let within = address.checked_sub(self.address(bytes, index)?)?;
        let value =
            |field, at| value_at(bytes.get(tables + self.field(bytes, index, field)?..)?, at);
        let own = value(FILES, 0)?;
        let at = (0..=within).rev().find(|at| value(FILES, *at) == Some(own))?;
        let file = number(bytes, units + 4 * (self.field(bytes, index, UNIT)? + own as usize), 4)?;
        Some((text(bytes, files + file)?, value(LINES, at)?))
    }
}

/// A table has pairs of variable numbers: by how much the value changes, and for how many bytes of
/// code that holds.
fn value_at(mut table: &[u8], within: u64) -> Option<u32> {
    let mut next = || {
        let (digits, rest) =
            table.split_at(table.iter().take(5).position(|byte| *byte < 0x80)? + 1);
        table = rest;
        Some(digits.iter().rfold(0, |number, byte| number << 7 | u64::from(byte & 0x7f)))
    };
    let (mut value, mut end) = (-1_i64, 0);
    while end <= within {
        let change = next().filter(|change| *change != 0 || end == 0)? as i64;
        value += (change >> 1) ^ -(change & 1);
        end += next()?;
    }
    value.try_into().ok()
}
