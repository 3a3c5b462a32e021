//! The socket to gdb, which `gdbstub` uses byte by byte.

use std::io::{self, BufReader, BufWriter, Read as _, Write as _};
use std::os::unix::net::UnixStream;

use gdbstub::conn::{Connection, ConnectionExt};
use quorate_base::Cancellation;
use rustix::event::{PollFd, PollFlags, Timespec, poll};

const POLL_INTERVAL: Timespec = Timespec { tv_sec: 0, tv_nsec: 100_000_000 };

pub(super) struct Socket {
    reader: BufReader<UnixStream>,
    writer: BufWriter<UnixStream>,
}

impl Socket {
    pub(super) fn new(stream: &UnixStream) -> io::Result<Socket> {
        let (reader, writer) = (stream.try_clone()?, stream.try_clone()?);
        Ok(Socket { reader: BufReader::new(reader), writer: BufWriter::new(writer) })
    }
}

/// Whether gdb has sent something, or has gone. While the run moves, that can only be ^C.
pub(super) fn has_input(stream: &UnixStream) -> bool {
    has_input_within(stream, Timespec::default())
}

fn has_input_within(stream: &UnixStream, time: Timespec) -> bool {
    poll(&mut [PollFd::new(stream, PollFlags::IN)], Some(&time)) == Ok(1)
}

impl Connection for Socket {
    type Error = io::Error;

    fn write(&mut self, byte: u8) -> io::Result<()> {
        self.writer.write_all(&[byte])
    }

    fn flush(&mut self) -> io::Result<()> {
        self.writer.flush()
    }
}

impl ConnectionExt for Socket {
    fn read(&mut self) -> io::Result<u8> {
        let mut byte = [0];
        self.writer.flush()?;
        while self.reader.buffer().is_empty()
            && !has_input_within(self.reader.get_ref(), POLL_INTERVAL)
        {
            if Cancellation::current().is_due() {
                return Err(io::ErrorKind::Interrupted.into());
            }
        }
        self.reader.read_exact(&mut byte).map(|()| byte[0])
    }

    fn peek(&mut self) -> io::Result<Option<u8>> {
        Ok(self.reader.buffer().first().copied())
    }
}
