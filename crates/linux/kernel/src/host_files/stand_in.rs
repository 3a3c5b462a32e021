//! Executes a program that does not lie where its caller believes, without moving any address.
//!
//! Linux copies a program's path onto its stack. So the caller enters another folder, and executes
//! a stand-in such as `.////name`, which is as long as the path and is then overwritten by it.
//!
//! Linux also opens a script's interpreter and a program's loader by itself, and would find this
//! machine's. So a script of an archive is taken apart here, and a program is copied with a
//! relative name for its loader.

use std::ffi::OsStr;
use std::fs::File;
use std::io::{self, Read as _};
use std::os::unix::ffi::OsStrExt as _;
use std::os::unix::fs::{FileExt as _, symlink};
use std::path::{Path, PathBuf};

use super::copied_host::PROGRAMS;
use super::{CopiedHost, HostFiles, Use};

/// Linux reads this much of a line that names an interpreter.
pub(crate) const FIRST_LINE_BYTES: u64 = 256;
/// Linux follows this many interpreters that are scripts themselves.
pub(crate) const MAX_NESTED_SCRIPTS: usize = 5;
/// The folder of an archive from which programs are executed, and the name of their loader there.
pub(super) const LAUNCH: &str = "launch";
pub(super) const LOADER: &str = "\x01";
const PT_INTERP: u64 = 3;

#[derive(Debug, Default)]
pub(crate) struct StandIn {
    /// The working directory for the `execve`.
    pub(crate) folder: PathBuf,
    pub(crate) path: Vec<u8>,
    /// The path that it stands for.
    pub(crate) shown: Vec<u8>,
    /// The interpreters and their arguments, which come before the path of a script.
    pub(crate) arguments: Vec<Vec<u8>>,
    /// The true name of the loader, and how far from the entry point it lies in memory.
    pub(crate) loader: Option<(u64, Vec<u8>)>,
}

impl StandIn {
    /// For a program that lies in `folder`, with the last name of `shown`.
    pub(crate) fn new(folder: PathBuf, shown: &[u8]) -> StandIn {
        let name_at = shown.iter().rposition(|byte| *byte == b'/').map_or(0, |slash| slash + 1);
        let path = b".".iter().chain(std::iter::repeat(&b'/')).take(name_at);
        let path = path.chain(&shown[name_at..]).copied().collect();
        StandIn { folder, path, shown: shown.to_owned(), ..StandIn::default() }
    }
}

impl HostFiles {
    /// Notes that a program is executed by the path `shown`, from the original `directory`. One
    /// of an archive needs a stand-in.
    pub(crate) fn stand_in(
        &self,
        real: &Path,
        shown: &[u8],
        directory: &Path,
    ) -> io::Result<Option<StandIn>> {
        if let HostFiles::Own = self {
            return Ok(None);
        }
        let (mut program, mut arguments) = (real.to_owned(), Vec::new());
        for _ in 0..=MAX_NESTED_SCRIPTS {
            self.note(&program, Use::Read);
            let line = interpreter_line(&head_of(&program, FIRST_LINE_BYTES));
            let Some(interpreter) = line.first() else { break };
            program = self.locate(directory.join(OsStr::from_bytes(interpreter)));
            arguments = [line, arguments].concat();
        }
        let loader = File::open(&program).ok().and_then(|file| Loader::of(&file));
        let Some((host, redirected)) = self.link_loader(loader.as_ref())? else { return Ok(None) };
        if let Some(loader) = &loader {
            program = host.changed_copy(&program, loader)?;
        }
        let stand_in = StandIn::new(redirected.folder, shown);
        relink(&stand_in.folder.join(OsStr::from_bytes(&stand_in.path)), &program)?;
        Ok(Some(StandIn { arguments, loader: redirected.loader, ..stand_in }))
    }

    /// The same for a copy of a simulated program, which is executed without a path.
    pub(crate) fn stand_in_for_copy(&self, copy: &File) -> io::Result<Option<StandIn>> {
        let Some(loader) = Loader::of(copy) else { return Ok(None) };
        let Some((_, stand_in)) = self.link_loader(Some(&loader))? else { return Ok(None) };
        loader.rename_in(copy).map(|()| Some(stand_in))
    }

    fn link_loader(&self, loader: Option<&Loader>) -> io::Result<Option<(&CopiedHost, StandIn)>> {
        let real = loader.map(|it| self.locate(Path::new("/").join(OsStr::from_bytes(&it.name))));
        real.iter().for_each(|real| self.note(real, Use::Read));
        let Some(host) = self.copied() else { return Ok(None) };
        let folder = host.folder.join(LAUNCH);
        std::fs::create_dir_all(&folder)?;
        real.iter().try_for_each(|real| relink(&folder.join(LOADER), real))?;
        let loader = loader.map(|it| (it.from_entry, it.name.clone()));
        Ok(Some((host, StandIn { folder, loader, ..StandIn::default() })))
    }
}

impl CopiedHost {
    fn changed_copy(&self, program: &Path, loader: &Loader) -> io::Result<PathBuf> {
        let program = program.canonicalize()?;
        let original = self.original(&program).ok_or(io::ErrorKind::NotFound)?;
        let copy = self.folder.join(PROGRAMS).join(PathBuf::from_iter(original.iter().skip(1)));
        if let Some(folder) = copy.parent().filter(|_| !copy.exists()) {
            std::fs::create_dir_all(folder)?;
            std::fs::copy(&program, &copy)?;
            loader.rename_in(&File::options().write(true).open(&copy)?)?;
        }
        Ok(copy)
    }
}

fn relink(link: &Path, target: &Path) -> io::Result<()> {
    let _ = std::fs::remove_file(link);
    symlink(target, link)
}

/// Where an ELF program names its loader.
pub(crate) struct Loader {
    pub(crate) name: Vec<u8>,
    offset: u64,
    pub(super) from_entry: u64,
}

impl Loader {
    pub(crate) fn of(file: &File) -> Option<Loader> {
        let word = |at: u64| {
            let mut bytes = [0; 8];
            file.read_exact_at(&mut bytes, at).ok().map(|()| u64::from_le_bytes(bytes))
        };
        word(0).filter(|magic| magic.to_le_bytes().starts_with(b"\x7fELF\x02"))?;
        let (entry, table, count) = (word(24)?, word(32)?, word(56)? & 0xffff);
        let mut headers = (0..count).map(|number| table.wrapping_add(56 * number));
        let header =
            headers.find(|at| word(*at).is_some_and(|it| it & 0xffff_ffff == PT_INTERP))?;
        let (offset, address, len) = (word(header + 8)?, word(header + 16)?, word(header + 32)?);
        let mut name = vec![0; len.min(4096) as usize];
        file.read_exact_at(&mut name, offset).ok()?;
        name.truncate(name.iter().position(|byte| *byte == 0)?);
        Some(Loader { name, offset, from_entry: address.wrapping_sub(entry) })
    }

    pub(crate) fn rename_in(&self, file: &File) -> io::Result<()> {
        file.write_all_at(&[LOADER.as_bytes(), &[0]].concat(), self.offset)
    }
}

pub fn head_of(path: &Path, len: u64) -> Vec<u8> {
    let mut head = Vec::new();
    // The call itself reports a file that cannot be read. Opening a pipe would block.
    if path.is_file() {
        let _ = File::open(path).and_then(|file| file.take(len).read_to_end(&mut head));
    }
    head
}

/// The interpreter that a script names and perhaps one argument, or else nothing.
pub(crate) fn interpreter_line(head: &[u8]) -> Vec<Vec<u8>> {
    let line = head.strip_prefix(b"#!").unwrap_or_default();
    let line = line.split(|byte| matches!(byte, b'\n' | 0)).next().unwrap_or_default();
    let words = line.trim_ascii().splitn(2, |byte| matches!(byte, b' ' | b'\t'));
    words.map(|word| word.trim_ascii().to_vec()).filter(|word| !word.is_empty()).collect()
}
