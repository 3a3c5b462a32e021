//! Sends a backup from its first byte to its last without keeping it in a file.
//!
//! The first pages of a database name its size and its root, which a [`Writer`](crate::Writer)
//! knows only at the end. So the same backup is written twice: into a [`Layout`], and then into a
//! [`Stream`].

use std::io::{self, Seek, SeekFrom, Write};

use crate::bolt::writer::HEAD_BYTES;
use crate::{CHECKSUM_BYTES, Checksum};

/// A file that keeps only its size and its first pages.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Layout {
    head: Vec<u8>,
    position: u64,
    size: u64,
}

impl Default for Layout {
    fn default() -> Layout {
        Layout { head: vec![0; HEAD_BYTES], position: 0, size: 0 }
    }
}

impl Layout {
    /// The size of the database in bytes, without the checksum.
    #[must_use]
    pub fn size(&self) -> u64 {
        self.size
    }

    /// Records a write, and returns its bytes after the first pages.
    fn advance<'a>(&mut self, bytes: &'a [u8]) -> &'a [u8] {
        let free = &mut self.head[self.position.min(HEAD_BYTES as u64) as usize..];
        let (head, rest) = bytes.split_at(free.len().min(bytes.len()));
        free[..head.len()].copy_from_slice(head);
        self.position += bytes.len() as u64;
        self.size = self.size.max(self.position);
        rest
    }
}

impl Write for Layout {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.advance(bytes);
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

impl Seek for Layout {
    /// Supports only seeking to the start.
    fn seek(&mut self, to: SeekFrom) -> io::Result<u64> {
        if to != SeekFrom::Start(0) {
            return Err(io::ErrorKind::Unsupported.into());
        }
        self.position = 0;
        Ok(0)
    }
}

/// A file whose bytes the caller drains in order while it is written.
#[derive(Debug)]
pub struct Stream {
    expected: Layout,
    written: Layout,
    ready: Vec<u8>,
    checksum: Checksum,
}

impl Stream {
    /// A stream for the backup that was written into this layout.
    #[must_use]
    pub fn new(expected: Layout) -> Stream {
        let ready = expected.head.clone();
        Stream { expected, written: Layout::default(), ready, checksum: Checksum::default() }
    }

    /// The bytes that were written since the last call.
    pub fn take_bytes(&mut self) -> Vec<u8> {
        self.checksum.update(&self.ready);
        std::mem::take(&mut self.ready)
    }

    /// The last bytes of the database, and the checksum that follows them.
    ///
    /// # Errors
    /// If the backup does not have the layout with which the stream began.
    pub fn finish(mut self) -> io::Result<(Vec<u8>, [u8; CHECKSUM_BYTES as usize])> {
        if self.written != self.expected {
            return Err(io::Error::other("the backup has changed since its size was taken"));
        }
        Ok((self.take_bytes(), self.checksum.finish()))
    }
}

impl Write for Stream {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.ready.extend_from_slice(self.written.advance(bytes));
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

impl Seek for Stream {
    fn seek(&mut self, to: SeekFrom) -> io::Result<u64> {
        self.written.seek(to)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::bolt::writer::BoltWriter;

    fn write<W: Write + Seek>(file: W, entries: u32, mut between: impl FnMut(&mut W)) -> W {
        let mut writer = BoltWriter::begin(file).expect("it is in memory");
        for number in 0..entries {
            let value = vec![number as u8; number as usize * 13];
            writer.put(number.to_be_bytes().to_vec(), value).expect("it is in memory");
            between(writer.file_mut());
        }
        writer.end_bucket("key").expect("it is in memory");
        writer.finish().expect("it is in memory")
    }

    #[test]
    fn a_stream_has_the_bytes_of_the_file_and_their_checksum() {
        for entries in [0, 1, 400] {
            let file = write(io::Cursor::new(Vec::new()), entries, |_| {}).into_inner();
            let layout = write(Layout::default(), entries, |_| {});
            assert_eq!(layout.size(), file.len() as u64);
            let mut sent = Vec::new();
            let stream = write(Stream::new(layout), entries, |part| sent.extend(part.take_bytes()));
            let (rest, checksum) = stream.finish().expect("it is the same backup");
            assert!([sent, rest].concat() == file, "{entries} entries");
            let mut expected = Checksum::default();
            expected.update(&file);
            assert_eq!(checksum, expected.finish());
        }
    }

    #[test]
    fn a_backup_with_another_layout_gets_no_checksum() {
        let layout = write(Layout::default(), 100, |_| {});
        assert!(write(Stream::new(layout), 200, |_| {}).finish().is_err());
    }
}
