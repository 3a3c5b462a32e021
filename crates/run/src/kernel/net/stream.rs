//! Sending and receiving on pipes and connections.

use nix::errno::Errno;
use nix::libc;

use super::address::Address;
use super::socket::{Protocol, Socket, State};
use super::tcp::BUFFER_BYTES;
use crate::kernel::descriptors::FileId;
use crate::kernel::io::Buffers;
use crate::kernel::process::{Recipient, SignalInfo};
use crate::kernel::syscall_result::{Answer, Call, NoResult, fail, has, require, unsupported};
use crate::kernel::{Kernel, Moment};

pub(in crate::kernel) const PIPE_BYTES: usize = 64 << 10;

/// The result of a receive call.
#[derive(Debug, Default)]
pub(in crate::kernel) struct Received {
    pub(in crate::kernel) len: u64,
    pub(super) from: Option<Address>,
    pub(super) is_truncated: bool,
}

impl Kernel {
    /// How many bytes a connection takes without a wait.
    pub(super) fn space_to_send(&self, socket: &Socket) -> usize {
        let unread = || {
            socket.peer.and_then(|peer| self.find_socket(peer)).map_or(0, |peer| peer.bytes.len())
        };
        match socket.protocol {
            Protocol::Tcp if socket.state == State::Connecting => 0,
            Protocol::Tcp => BUFFER_BYTES.saturating_sub(socket.flow.bytes),
            Protocol::PipeWriter => PIPE_BYTES.saturating_sub(unread()),
            _ => BUFFER_BYTES.saturating_sub(unread()),
        }
    }

    /// Hands bytes to the other end of a pipe or a Unix socket, whatever space it has.
    pub(in crate::kernel) fn write_to_pipe(&mut self, id: FileId, bytes: &[u8]) {
        if let Some(peer) = self.socket(id).peer.filter(|peer| self.files.contains_key(peer)) {
            self.socket(peer).bytes.extend(bytes);
            self.notify(peer, libc::EPOLLIN);
        }
    }

    pub(in crate::kernel) fn send(
        &mut self,
        call: Call,
        id: FileId,
        from: &Buffers,
        flags: u64,
        to: Option<Address>,
    ) -> Answer {
        if has(flags, libc::MSG_OOB) {
            return unsupported("urgent data of TCP");
        }
        require(!has(flags, libc::MSG_FASTOPEN), Errno::EOPNOTSUPP)?;
        let done = self.progress(call).done;
        let socket = self.socket(id);
        if let Some(errno) =
            socket.error.take_if(|_| done == 0).filter(|errno| *errno != Errno::EPIPE)
        {
            return fail(errno);
        } else if socket.protocol.has_datagrams() {
            return self.send_datagram(call, id, from, to);
        } else if socket.is_write_shut && done > 0 {
            return Ok(done);
        } else if socket.is_write_shut
            || matches!(socket.state, State::Unconnected | State::Listening)
        {
            if !has(flags, libc::MSG_NOSIGNAL) {
                self.raise(Recipient::Thread(call.thread), SignalInfo::from_kernel(libc::SIGPIPE));
            }
            return fail(Errno::EPIPE);
        }
        let (protocol, timeout) = (socket.protocol, socket.timeout(libc::SO_SNDTIMEO));
        let space = self.space_to_send(self.find_socket(id).expect("it is a socket"));
        // A short write to a pipe is not mixed with others, so it may exceed the space.
        let bytes =
            from.read(done as usize, if space == 0 { 0 } else { space.max(libc::PIPE_BUF) })?;
        self.hash_bytes(&bytes);
        match protocol {
            _ if bytes.is_empty() => {}
            Protocol::Tcp => self.send_data(id, &bytes),
            _ => self.write_to_pipe(id, &bytes),
        }
        self.finish_or_block(call, id, bytes.len() as u64, from.len() as u64, timeout, flags)
    }

    /// Ends a call that has moved `more` bytes, or lets it wait until it has moved `wanted` in all.
    fn finish_or_block(
        &mut self,
        call: Call,
        id: FileId,
        more: u64,
        wanted: u64,
        timeout: Option<u64>,
        flags: u64,
    ) -> Answer {
        self.progress(call).done += more;
        let done = self.progress(call).done;
        if done >= wanted || (done > 0 && self.has_pending_signals(call.thread)) {
            return Ok(done);
        }
        self.set_timeout(call, timeout);
        match self.block_on_file(call, id, !has(flags, libc::MSG_DONTWAIT)) {
            Err(NoResult::Failed(_)) if done > 0 => Ok(done),
            answer => answer,
        }
    }

    pub(in crate::kernel) fn receive(
        &mut self,
        call: Call,
        id: FileId,
        into: &Buffers,
        flags: u64,
    ) -> Answer<Received> {
        require(!has(flags, libc::MSG_OOB | libc::MSG_ERRQUEUE), Errno::EAGAIN)?;
        let (done, socket) = (self.progress(call).done, self.socket(id));
        if socket.protocol.has_datagrams() {
            return self.receive_datagram(call, id, into, flags);
        }
        require(!matches!(socket.state, State::Unconnected | State::Listening), Errno::ENOTCONN)?;
        if socket.bytes.is_empty() && socket.is_read_shut {
            return match socket.error.take_if(|errno| done == 0 && *errno != Errno::EPIPE) {
                Some(errno) => fail(errno),
                None => Ok(Received { len: done, ..Received::default() }),
            };
        }
        let (was_full, timeout) =
            (socket.bytes.len() >= PIPE_BYTES, socket.timeout(libc::SO_RCVTIMEO));
        let len = into.write(done as usize, socket.bytes.make_contiguous())?;
        if len > 0 && !has(flags, libc::MSG_PEEK) {
            socket.bytes.drain(..len as usize);
            match (socket.protocol, socket.peer) {
                (Protocol::Tcp, _) => {
                    self.offer_space(id);
                    self.reach(call.node, Moment::Receive);
                }
                (_, Some(peer)) if was_full && self.files.contains_key(&peer) => {
                    self.notify(peer, libc::EPOLLOUT)
                }
                _ => {}
            }
        }
        let wants_all = has(flags, libc::MSG_WAITALL)
            && !has(flags, libc::MSG_PEEK)
            && !self.socket(id).is_read_shut;
        let wanted = into.len().min(if wants_all { usize::MAX } else { 1 }) as u64;
        self.finish_or_block(call, id, len, wanted, timeout, flags)
            .map(|len| Received { len, ..Received::default() })
    }
}
