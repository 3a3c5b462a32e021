//! Socket options. Any can be set, and those that only tune Linux have no effect.

use nix::libc::{self, SOL_SOCKET};

use super::socket::{BUFFER_BYTES, Protocol, Socket, State};
use crate::kernel::clocks::SECOND;

/// A `linger` that is on, for no time.
const ABORT: [u8; 8] = 1_u64.to_le_bytes();

impl Socket {
    pub(crate) fn set_option(&mut self, level: i32, name: i32, value: Vec<u8>) {
        self.options.insert((level, name), value);
    }

    /// The value of an option, of which the caller takes up to `len` bytes.
    pub(crate) fn option(&mut self, level: i32, name: i32, len: usize) -> Vec<u8> {
        let number = |number: i32| number.to_le_bytes().to_vec();
        let protocol = self.protocol;
        match (level, name) {
            (SOL_SOCKET, libc::SO_ERROR) => number(self.error.take().map_or(0, |it| it as i32)),
            (SOL_SOCKET, libc::SO_TYPE) if protocol.has_datagrams() => number(libc::SOCK_DGRAM),
            (SOL_SOCKET, libc::SO_TYPE) => number(libc::SOCK_STREAM),
            (SOL_SOCKET, libc::SO_DOMAIN) if protocol.is_internet() => number(libc::AF_INET),
            (SOL_SOCKET, libc::SO_DOMAIN) => number(libc::AF_UNIX),
            (SOL_SOCKET, libc::SO_PROTOCOL) if protocol == Protocol::Tcp => {
                number(libc::IPPROTO_TCP)
            }
            (SOL_SOCKET, libc::SO_ACCEPTCONN) => number((self.state == State::Listening).into()),
            (SOL_SOCKET, libc::SO_SNDBUF | libc::SO_RCVBUF) => number(BUFFER_BYTES as i32),
            key if self.options.contains_key(&key) => self.options[&key].clone(),
            (SOL_SOCKET, libc::SO_LINGER | libc::SO_RCVTIMEO | libc::SO_SNDTIMEO)
            | (libc::IPPROTO_TCP, libc::TCP_INFO) => vec![0; len],
            (libc::IPPROTO_IP, libc::IP_OPTIONS) => Vec::new(),
            _ => number(0),
        }
    }

    pub(super) fn number_option(&self, level: i32, name: i32) -> Option<u32> {
        Some(u32::from_le_bytes(*self.options.get(&(level, name))?.first_chunk()?))
    }

    /// `SO_RCVTIMEO` or `SO_SNDTIMEO`, in nanoseconds.
    pub(crate) fn timeout(&self, name: i32) -> Option<u64> {
        let fields = self.options.get(&(SOL_SOCKET, name))?.as_chunks().0.first_chunk()?;
        let [seconds, micros] = fields.map(u64::from_le_bytes);
        let timeout = seconds.saturating_mul(SECOND).saturating_add(micros.saturating_mul(1000));
        (timeout > 0).then_some(timeout)
    }

    /// Whether closing it resets its connection.
    pub(super) fn is_aborting(&self) -> bool {
        self.options.get(&(SOL_SOCKET, libc::SO_LINGER)).is_some_and(|linger| *linger == ABORT)
    }

    pub(super) fn set_aborting(&mut self) {
        self.set_option(SOL_SOCKET, libc::SO_LINGER, ABORT.to_vec());
    }
}
