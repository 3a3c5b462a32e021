//! Reads and writes files: scenarios, repro files, the artifacts of a failure, and campaigns. A run
//! itself never touches a file.
//!
//! All results are saved through this module, which keeps the known [`secrets`] out of them.
#![expect(
    clippy::disallowed_methods,
    clippy::disallowed_types,
    reason = "scenarios come from files, and what was found goes to files, before and after runs"
)]

use std::fs::File;
use std::io::{self, BufRead, BufWriter, Read as _, Write as _};
use std::path::Path;

use crate::{encoding, secrets};

/// The repro files of the longest scenarios have a few MiB.
const MAX_DOCUMENT_MIB: u64 = 64;
/// A parser takes about a hundred bytes for each value, however short that is. A real repro file of
/// the largest size has this many.
const MAX_DOCUMENT_VALUES: usize = 2_000_000;

/// The text of a file in UTF-8 or UTF-16, with line feeds and without a byte-order mark.
pub fn read(path: &Path) -> io::Result<String> {
    let bytes = std::fs::read(path)?;
    Ok(encoding::normalized(&encoding::decode(&bytes)?).into_owned())
}

/// Like [`read`], for settings, a scenario or a repro file. Refuses one beyond their limit, or
/// without an end.
#[doc(hidden)]
pub fn read_document(path: &Path) -> io::Result<String> {
    Ok(encoding::normalized(&encoding::decode(&bytes_of_document(path)?)?).into_owned())
}

/// Like [`read`], but refuses a file with more than so many MiB, or without an end.
#[doc(hidden)]
pub fn read_within(path: &Path, max_mib: u64) -> io::Result<String> {
    Ok(encoding::normalized(&encoding::decode(&bytes_within(path, max_mib)?)?).into_owned())
}

/// Like [`BufRead::lines`], but ends with an error at a line that is longer than so many MiB.
#[doc(hidden)]
pub fn lines_within(input: impl BufRead, max_mib: u64) -> impl Iterator<Item = io::Result<String>> {
    let mut input = Some(input);
    std::iter::from_fn(move || {
        let line = input.as_mut()?.take((max_mib << 20) + 1).lines().next()?;
        if line.as_ref().is_ok_and(|it| it.len() as u64 > max_mib << 20) {
            input = None;
            return Some(Err(too_large(format!("the line is longer than {max_mib} MiB"))));
        }
        Some(line)
    })
}

fn bytes_of_document(path: &Path) -> io::Result<Vec<u8>> {
    let bytes = bytes_within(path, MAX_DOCUMENT_MIB)?;
    if bytes.iter().filter(|it| matches!(it, b',' | b'\n')).count() > MAX_DOCUMENT_VALUES {
        return Err(too_large(format!("it has more than {MAX_DOCUMENT_VALUES} lines and commas")));
    }
    Ok(bytes)
}

fn bytes_within(path: &Path, max_mib: u64) -> io::Result<Vec<u8>> {
    let (file, mut bytes, max_bytes) = (File::open(path)?, Vec::new(), max_mib << 20);
    if file.metadata()?.len() > max_bytes
        || file.take(max_bytes + 1).read_to_end(&mut bytes)? as u64 > max_bytes
    {
        return Err(too_large(format!("it is larger than the limit of {max_mib} MiB")));
    }
    Ok(bytes)
}

fn too_large(what: String) -> io::Error {
    io::Error::new(io::ErrorKind::FileTooLarge, what)
}

/// Like [`read`], for a file that we only quote or search. It may be in any encoding, and loses
/// only the characters that are malformed.
#[doc(hidden)]
pub fn read_lossy(path: &Path) -> io::Result<String> {
    Ok(lossy_text(&std::fs::read(path)?))
}

/// Like [`read_lossy`] within the limit of a document, to see which kind of document a file is.
#[doc(hidden)]
pub fn skim_document(path: &Path) -> io::Result<String> {
    Ok(lossy_text(&bytes_of_document(path)?))
}

fn lossy_text(bytes: &[u8]) -> String {
    encoding::normalized(&encoding::decode_lossy(bytes)).into_owned()
}

/// Writes a whole file without the known secrets, and creates the missing directories above it.
pub fn write(path: &Path, contents: &[u8]) -> io::Result<()> {
    write_masked(path, &secrets::known().mask_bytes(contents))
}

/// Like [`write()`], but holds only one line in memory at a time.
#[doc(hidden)]
pub fn write_lines(path: &Path, lines: impl IntoIterator<Item = String>) -> io::Result<()> {
    create_directory_of(path)?;
    let (known, mut file) = (secrets::known(), BufWriter::new(File::create(path)?));
    lines.into_iter().try_for_each(|line| writeln!(file, "{}", known.mask(&line)))?;
    file.flush()
}

/// Like [`write()`] for a plan, whose strings are [masked one by one](secrets::Secrets::mask_in_plan).
#[doc(hidden)]
pub fn write_masked(path: &Path, contents: &[u8]) -> io::Result<()> {
    create_directory_of(path)?;
    std::fs::write(path, contents)
}

/// Like [`write()`], but replaces the file atomically.
pub fn replace(path: &Path, contents: &[u8]) -> io::Result<()> {
    create_directory_of(path)?;
    let mut new = path.as_os_str().to_owned();
    new.push(".new");
    let mut file = File::create(&new)?;
    file.write_all(&secrets::known().mask_bytes(contents))?;
    file.sync_all()?;
    std::fs::rename(&new, path)
}

/// Creates an empty file. Fails if the file exists.
pub fn create(path: &Path) -> io::Result<()> {
    File::create_new(path).map(drop)
}

/// Removes a file.
pub fn remove(path: &Path) -> io::Result<()> {
    std::fs::remove_file(path)
}

/// Removes a directory, unless it has something in it.
pub fn remove_directory_if_empty(path: &Path) {
    std::fs::remove_dir(path).ok();
}

/// Creates a directory, and the missing ones above it.
pub fn make_directory(path: &Path) -> io::Result<()> {
    std::fs::create_dir_all(path)
}

/// Checks that files can be written in a directory, which may not exist yet. Leaves nothing behind.
pub fn try_directory(path: &Path) -> io::Result<()> {
    let is_new = !path.exists();
    make_directory(path)?;
    let trial = path.join(format!(".{}.trial", std::process::id()));
    File::create(&trial)?;
    std::fs::remove_file(&trial)?;
    if is_new {
        // This fails, as it should, if another process has written there, or for the current
        // directory "".
        std::fs::remove_dir(path).ok();
    }
    Ok(())
}

fn create_directory_of(path: &Path) -> io::Result<()> {
    path.parent().map_or(Ok(()), std::fs::create_dir_all)
}

/// The names in a directory that are valid UTF-8.
pub fn names(directory: &Path) -> io::Result<Vec<String>> {
    let entries: Vec<_> = std::fs::read_dir(directory)?.collect::<io::Result<_>>()?;
    Ok(entries.into_iter().filter_map(|entry| entry.file_name().into_string().ok()).collect())
}
