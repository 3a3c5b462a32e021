//! Reads what a process has mapped.

use std::ffi::OsStr;
use std::ops::Range;
use std::os::unix::ffi::OsStrExt as _;
use std::path::PathBuf;

use super::Tracee;

#[derive(Debug)]
pub(crate) struct Mapping {
    pub(crate) addresses: Range<u64>,
    pub(crate) is_readable: bool,
    pub(crate) is_writable: bool,
    pub(crate) is_executable: bool,
    pub(crate) is_shared: bool,
    /// Where it begins in its file.
    pub(crate) offset: u64,
    /// Linux's number of its file. Anonymous memory has one if it is shared.
    pub(crate) inode: u64,
    pub(crate) path: PathBuf,
}

impl Tracee {
    pub(crate) fn mappings(&self) -> Vec<Mapping> {
        let text = std::fs::read(format!("/proc/{}/maps", self.tid)).unwrap_or_default();
        text.split(|byte| *byte == b'\n').filter_map(parse).collect()
    }
}

fn parse(line: &[u8]) -> Option<Mapping> {
    let mut fields = line.splitn(6, |byte| *byte == b' ');
    let mut next = || str::from_utf8(fields.next()?).ok();
    let hexadecimal = |digits| u64::from_str_radix(digits, 16).ok();
    let ((start, end), modes, offset, _) = (next()?.split_once('-')?, next()?, next()?, next()?);
    Some(Mapping {
        addresses: hexadecimal(start)?..hexadecimal(end)?,
        is_readable: modes.contains('r'),
        is_writable: modes.contains('w'),
        is_executable: modes.contains('x'),
        is_shared: modes.ends_with('s'),
        offset: hexadecimal(offset)?,
        inode: next()?.parse().ok()?,
        path: OsStr::from_bytes(fields.next().unwrap_or_default().trim_ascii_start()).into(),
    })
}
