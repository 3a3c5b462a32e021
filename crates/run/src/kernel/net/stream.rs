//! Pipes and connections, from their first byte to their end.

use nix::errno::Errno;
use nix::libc::{self, EPOLLERR, EPOLLHUP, EPOLLIN, EPOLLOUT, EPOLLRDHUP};

use super::Network;
use super::socket::{ALL_EVENTS, BUFFER_BYTES, PIPE_BYTES, Protocol, State};
use crate::kernel::epoll::Events;
use crate::kernel::ids::FileId;
use crate::kernel::world::World;
use crate::machine_settings::Moment;

impl Network {
    /// How many bytes a connection takes without a wait.
    pub(crate) fn space_to_send(&self, id: FileId) -> usize {
        let socket = &self[id];
        let unread = || self.peer(id).map_or(0, |peer| self[peer].bytes.len());
        match socket.protocol {
            Protocol::Tcp if socket.state == State::Connecting => 0,
            Protocol::Tcp => BUFFER_BYTES.saturating_sub(socket.flow.bytes),
            Protocol::PipeWriter => PIPE_BYTES.saturating_sub(unread()),
            _ => BUFFER_BYTES.saturating_sub(unread()),
        }
    }

    /// Sends bytes, whatever space there is for them.
    pub(crate) fn send(&mut self, world: &mut World, id: FileId, bytes: &[u8]) {
        if self[id].protocol == Protocol::Tcp {
            self.send_data(world, id, bytes);
        } else if let Some(peer) = self.peer(id) {
            self[peer].bytes.extend(bytes);
            self.notify(peer, EPOLLIN);
        }
    }

    /// Drops bytes that a program has read.
    pub(crate) fn consume(&mut self, world: &mut World, id: FileId, len: usize) {
        let socket = &mut self[id];
        let was_full = socket.bytes.len() >= PIPE_BYTES;
        socket.bytes.drain(..len);
        if socket.protocol == Protocol::Tcp {
            world.reach(socket.node, Moment::Receive);
            self.offer_space(world, id);
        } else if let Some(peer) = self.peer(id).filter(|_| was_full) {
            self.notify(peer, EPOLLOUT);
        }
    }

    pub(crate) fn readiness(&self, id: FileId) -> Events {
        let socket = &self[id];
        let event = |holds: bool, event: Events| if holds { event } else { 0 };
        let error = event(socket.error.is_some(), EPOLLERR);
        let has_data = event(!socket.bytes.is_empty() || !socket.datagrams.is_empty(), EPOLLIN);
        let has_space = event(socket.is_write_shut || self.space_to_send(id) > 0, EPOLLOUT);
        match (socket.protocol, socket.state) {
            (Protocol::PipeReader, _) => has_data | event(socket.is_read_shut, EPOLLHUP),
            (Protocol::PipeWriter, _) => has_space | event(socket.is_write_shut, EPOLLERR),
            (Protocol::Udp | Protocol::UnixDatagram, _) => has_data | EPOLLOUT | error,
            (_, State::Unconnected) => EPOLLOUT | EPOLLHUP,
            (_, State::Listening) => event(!socket.backlog.is_empty(), EPOLLIN),
            (_, State::Connecting) => 0,
            (_, State::Connected | State::Broken) => {
                let has_ended = event(socket.is_read_shut, EPOLLIN | EPOLLRDHUP);
                let is_over = event(socket.is_read_shut && socket.is_write_shut, EPOLLHUP);
                has_data | has_space | has_ended | is_over | error
            }
        }
    }

    pub(crate) fn shutdown(
        &mut self,
        world: &mut World,
        id: FileId,
        how: i32,
    ) -> Result<(), Errno> {
        let socket = &mut self[id];
        if !matches!(socket.state, State::Connected | State::Listening) {
            return Err(Errno::ENOTCONN);
        }
        socket.is_read_shut |= how != libc::SHUT_WR;
        if socket.state == State::Listening {
            socket.state = State::Unconnected;
            self.drop_backlog(world, id);
        } else if how != libc::SHUT_RD {
            self.finish_writing(world, id);
        }
        self.notify(id, ALL_EVENTS);
        Ok(())
    }

    /// Tells the other end that no more bytes will come.
    fn finish_writing(&mut self, world: &mut World, id: FileId) {
        let socket = &mut self[id];
        if std::mem::replace(&mut socket.is_write_shut, true) || socket.protocol.has_datagrams() {
            return;
        }
        if socket.protocol == Protocol::Tcp {
            self.send_close(world, id);
        } else if let Some(peer) = self.peer(id) {
            self[peer].is_read_shut = true;
            self.notify(peer, ALL_EVENTS);
        }
    }

    fn drop_backlog(&mut self, world: &mut World, id: FileId) {
        for connection in std::mem::take(&mut self[id].backlog) {
            self[connection].set_aborting();
            self.close(world, connection);
        }
    }

    /// Ends a socket that nobody has open any more.
    pub(in crate::kernel) fn close(&mut self, world: &mut World, id: FileId) {
        let node = self[id].node;
        self[id].is_open = false;
        self.ports[node.index()].bound.retain(|bound| *bound != id);
        self.drop_backlog(world, id);
        let socket = &self[id];
        match (socket.protocol, socket.state, self.peer(id)) {
            (Protocol::Tcp, State::Connected, _)
                if !world.has_power(node) || socket.bytes.is_empty() && !socket.is_aborting() =>
            {
                self.finish_writing(world, id);
                return self.remove_if_drained(id);
            }
            (Protocol::Tcp, State::Connected, Some(peer)) => self.send_reset(world, node, peer),
            (protocol, State::Connected, Some(peer)) if !protocol.has_datagrams() => {
                (self[peer].is_read_shut, self[peer].is_write_shut) = (true, true);
                self.notify(peer, ALL_EVENTS);
            }
            _ => {}
        }
        self.sockets.remove(&id);
    }
}
