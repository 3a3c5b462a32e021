//! Sending and receiving, for every kind of pipe and socket.

use nix::errno::Errno;

use super::Network;
use super::address::Address;
use super::queue::{Envelope, Incoming, Message, Queue};
use super::socket::{Protocol, State};
use crate::kernel::ids::FileId;
use crate::kernel::world::World;
use crate::machine_settings::Moment;

impl Network {
    /// How many of `len` bytes a pipe or a stream takes without a wait. It reports a pending error
    /// only if the call has sent nothing yet.
    pub(crate) fn space_to_send(
        &mut self,
        id: FileId,
        len: usize,
        is_first: bool,
    ) -> Result<usize, Errno> {
        let socket = &mut self.sockets[id];
        let is_over = socket.is_write_shut || socket.state != State::Connected;
        let space = match socket.protocol {
            Protocol::Pipe { pipe, .. } if self.pipes[pipe].readers.is_empty() => Err(Errno::EPIPE),
            Protocol::Pipe { pipe, .. } => Ok(self.pipes[pipe].space_for(len)),
            Protocol::Tcp if socket.state == State::Connecting => Ok(0),
            Protocol::Tcp if is_over => {
                Err(socket.error.take_if(|_| is_first).unwrap_or(Errno::EPIPE))
            }
            Protocol::Tcp => Ok(socket.send_buffer().saturating_sub(socket.flow.bytes)),
            _ if socket.peer.is_none() => Err(Errno::ENOTCONN),
            _ if is_over => Err(Errno::EPIPE),
            _ => Ok(socket.unix_stream_space()),
        };
        Ok(space?.min(len))
    }

    /// Adds bytes to a pipe or a stream, whatever space there is for them.
    pub(crate) fn send(&mut self, world: &mut World, id: FileId, bytes: &[u8], envelope: Envelope) {
        match self[id].protocol {
            Protocol::Pipe { pipe, .. } => self.write_pipe(pipe, bytes, envelope.is_packet),
            Protocol::Tcp if self[id].asks_name_server(world) => {
                self.answer_stream(world, id, bytes)
            }
            Protocol::Tcp => self.write_tcp(world, id, bytes),
            _ => self.send_unix_stream(id, bytes, envelope),
        }
    }

    /// Sends to an address, or else to the socket's peer. An error of the address is reported where
    /// Linux would meet it. After `EAGAIN` a blocking call has to wait.
    pub(crate) fn send_datagram(
        &mut self,
        world: &mut World,
        id: FileId,
        to: Result<Option<Address>, Errno>,
        bytes: Vec<u8>,
        envelope: Envelope,
    ) -> Result<(), Errno> {
        let message = Message::new(bytes, Envelope { is_packet: true, ..envelope });
        match self[id].protocol {
            Protocol::Udp => self.send_udp(world, id, to, message),
            Protocol::Netlink => to.and_then(|_| self.answer_netlink(world, id, &message)),
            _ => self.send_unix_datagram(id, to, message),
        }
    }

    fn queue(&self, id: FileId) -> &Queue {
        self.pipe_of(id).map_or(&self[id].queue, |pipe| &self.pipes[pipe].queue)
    }

    /// Fails if a socket cannot be read, whatever it holds.
    pub(crate) fn check_readable(&mut self, id: FileId) -> Result<(), Errno> {
        let socket = &mut self[id];
        match (socket.protocol, socket.state) {
            (Protocol::UnixStream, State::Unconnected | State::Listening) => Err(Errno::EINVAL),
            (Protocol::UnixSeqpacket, State::Unconnected) | (_, State::Listening) => {
                Err(Errno::ENOTCONN)
            }
            (protocol, _) if protocol.has_datagrams() => socket.take_error(),
            _ => Ok(()),
        }
    }

    /// What a read of up to `limit` bytes would get.
    pub(crate) fn peek(&self, id: FileId, limit: usize) -> Option<Incoming> {
        self.queue(id).peek(limit, self.separates_senders(id))
    }

    /// The descriptors that `MSG_PEEK` shows on a Unix stream. Linux keeps looking for them after
    /// the caller's buffer is full.
    pub(crate) fn peeked_files(&self, id: FileId) -> Vec<super::PassedFile> {
        self.queue(id).next_files(self.separates_senders(id))
    }

    fn separates_senders(&self, id: FileId) -> bool {
        self[id].is_on(nix::libc::SOL_SOCKET, nix::libc::SO_PASSCRED)
    }

    /// Whether nothing will follow the bytes that can be read now. It reports a pending error only
    /// if the call has received nothing yet.
    pub(crate) fn has_ended(&mut self, id: FileId, is_first: bool) -> Result<bool, Errno> {
        let socket = &mut self.sockets[id];
        match socket.protocol {
            Protocol::Pipe { pipe, .. } => Ok(self.pipes[pipe].writers.is_empty()),
            _ if socket.flow.has_fin => Ok(true),
            _ if socket.error.is_some() && is_first => socket.take_error().map(|()| true),
            Protocol::Tcp if socket.state == State::Unconnected && !socket.is_read_shut => {
                Err(Errno::ENOTCONN)
            }
            _ => Ok(socket.is_read_shut),
        }
    }

    /// Drops the bytes that a program has read, with the rest of a datagram.
    pub(crate) fn consume(&mut self, world: &mut World, id: FileId, len: usize) {
        if let Some(pipe) = self.pipe_of(id) {
            return self.read_pipe(pipe, len);
        }
        self.note_reading(id);
        let gone = self[id].queue.consume(len);
        self.release_messages(gone);
        if self[id].protocol.is_internet() {
            world.reach(self[id].node, Moment::Receive);
            self.offer_space(world, id);
        }
    }

    /// What `FIONREAD` shows.
    pub(crate) fn unread_bytes(&self, id: FileId) -> Result<usize, Errno> {
        let (socket, queue) = (&self[id], self.queue(id));
        if socket.state == State::Listening {
            return Err(Errno::EINVAL);
        }
        let is_single = socket.protocol.has_datagrams() && !socket.protocol.has_connections();
        Ok(queue.messages.front().filter(|_| is_single).map_or(queue.bytes, |it| it.bytes.len()))
    }
}
