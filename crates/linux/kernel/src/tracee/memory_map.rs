//! Reads what a process has mapped.

use std::ffi::OsStr;
use std::fs::File;
use std::io;
use std::ops::Range;
use std::os::unix::ffi::OsStrExt as _;
use std::path::{Path, PathBuf};

use nix::unistd::Pid;
use rustix::fs::{MemfdFlags, memfd_create};

use super::Tracee;

/// How Linux names anonymous memory that is shared. A file in memory with this name stands in for it
/// after a checkpoint.
pub(super) const ANONYMOUS_NAME: &str = "/dev/zero";
/// The name of a copy of code is this, and the path of its original.
const CODE_COPY_PREFIX: &[u8] = b"quorate-code:";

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
    /// For a copy of code it is that of the original.
    pub(crate) path: PathBuf,
    pub(crate) is_code_copy: bool,
}

impl Mapping {
    pub(super) fn is_heap(&self) -> bool {
        self.path.as_os_str() == "[heap]"
    }

    pub(super) fn is_anonymous_and_shared(&self) -> bool {
        self.path.as_os_str().as_bytes().starts_with(ANONYMOUS_NAME.as_bytes())
    }
}

impl Tracee {
    /// The path of its program.
    pub(crate) fn program(&self) -> io::Result<PathBuf> {
        std::fs::read_link(format!("/proc/{}/exe", self.tid))
    }

    /// The mappings with their `VmFlags`, and the bytes that only the process has. This is slow.
    pub(super) fn mappings_with_flags(&self) -> io::Result<(Vec<(Mapping, String)>, u64)> {
        let (mut mappings, mut bytes) = (Vec::new(), 0);
        for line in std::fs::read(format!("/proc/{}/smaps", self.tid))?.split(|byte| *byte == b'\n')
        {
            let field = |name: &[u8]| str::from_utf8(line.strip_prefix(name)?).ok();
            if let (Some(flags), Some((_, own))) = (field(b"VmFlags:"), mappings.last_mut()) {
                *own = flags.to_owned();
            } else if let Some(size) = field(b"Anonymous:") {
                bytes += size.trim_end_matches("kB").trim().parse::<u64>().unwrap_or(0) << 10;
            } else if line.first().is_some_and(|byte| !byte.is_ascii_uppercase()) {
                mappings.extend(parse(line).map(|mapping| (mapping, String::new())));
            }
        }
        Ok((mappings, bytes))
    }

    pub(crate) fn mappings(&self) -> Vec<Mapping> {
        self.try_mappings().unwrap_or_default()
    }

    pub(crate) fn try_mappings(&self) -> io::Result<Vec<Mapping>> {
        mappings_of(self.tid)
    }
}

pub(super) fn mappings_of(thread: Pid) -> io::Result<Vec<Mapping>> {
    let text = std::fs::read(format!("/proc/{thread}/maps"))?;
    Ok(text.split(|byte| *byte == b'\n').filter_map(parse).collect())
}

/// An empty file in memory whose mappings have the path of the original. It fails if that is too
/// long for a name, which has at most 249 bytes.
pub(crate) fn create_code_copy(original: &Path) -> io::Result<File> {
    let name = [CODE_COPY_PREFIX, original.as_os_str().as_bytes()].concat();
    Ok(memfd_create(name, MemfdFlags::CLOEXEC)?.into())
}

fn original_of_code_copy(name: &[u8]) -> Option<&[u8]> {
    name.strip_prefix(b"/memfd:")?.strip_prefix(CODE_COPY_PREFIX)?.strip_suffix(b" (deleted)")
}

fn parse(line: &[u8]) -> Option<Mapping> {
    let mut fields = line.splitn(6, |byte| *byte == b' ');
    let mut next = || str::from_utf8(fields.next()?).ok();
    let hexadecimal = |digits| u64::from_str_radix(digits, 16).ok();
    let ((start, end), modes, offset, _) = (next()?.split_once('-')?, next()?, next()?, next()?);
    let inode = next()?.parse().ok()?;
    let name = fields.next().unwrap_or_default().trim_ascii_start();
    let original = original_of_code_copy(name);
    Some(Mapping {
        addresses: hexadecimal(start)?..hexadecimal(end)?,
        is_readable: modes.contains('r'),
        is_writable: modes.contains('w'),
        is_executable: modes.contains('x'),
        is_shared: modes.ends_with('s'),
        offset: hexadecimal(offset)?,
        inode,
        path: path(original.unwrap_or(name)),
        is_code_copy: original.is_some(),
    })
}

fn path(name: &[u8]) -> PathBuf {
    let anonymous =
        name.strip_prefix(b"/memfd:").filter(|it| it.starts_with(ANONYMOUS_NAME.as_bytes()));
    OsStr::from_bytes(anonymous.unwrap_or(name)).into()
}
