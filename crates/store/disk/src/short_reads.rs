//! Reads on where the system returns fewer bytes than were asked for.

use std::fs::File;
use std::io;
use std::os::unix::fs::FileExt as _;

/// Reads into `buffer` until it has `wanted` bytes or the file ends, and returns how many it has.
pub(crate) fn read_at_least(
    file: &File,
    offset: u64,
    buffer: &mut [u8],
    wanted: usize,
) -> io::Result<usize> {
    let mut filled = 0;
    while filled < wanted {
        match file.read_at(&mut buffer[filled..], offset + filled as u64) {
            Ok(0) => break,
            Ok(read) => filled += read,
            Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
            Err(error) => return Err(error),
        }
    }
    Ok(filled)
}
