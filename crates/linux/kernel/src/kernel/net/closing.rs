//! Shutting sockets down, and closing them.

use nix::errno::Errno;
use nix::libc::{SHUT_RD, SHUT_RDWR, SHUT_WR};

use super::Network;
use super::socket::{ALL_EVENTS, ConnectStage, Protocol, State};
use crate::kernel::ids::FileId;
use crate::kernel::world::World;

impl Network {
    pub(crate) fn shutdown(
        &mut self,
        world: &mut World,
        id: FileId,
        how: i32,
    ) -> Result<(), Errno> {
        let (socket, reads, writes) = (&mut self[id], how != SHUT_WR, how != SHUT_RD);
        if socket.protocol == Protocol::Netlink {
            return Err(Errno::EOPNOTSUPP);
        } else if !(SHUT_RD..=SHUT_RDWR).contains(&how) {
            return Err(Errno::EINVAL);
        } else if socket.stage == ConnectStage::Connecting {
            let is_connected = socket.state == State::Connected;
            socket.stage =
                if is_connected { ConnectStage::Connected } else { ConnectStage::Disconnecting };
        }
        let (protocol, state) = (socket.protocol, socket.state);
        match (protocol, state) {
            (Protocol::Tcp, State::Listening) if !reads => {}
            (Protocol::Tcp, State::Listening | State::Connecting) => self.disconnect(world, id),
            (Protocol::Tcp, State::Connected) if writes => {
                self.send_close(world, id);
                self.shut(id, reads, writes);
            }
            _ => self.shut(id, reads, writes),
        }
        if protocol.is_unix() && protocol.has_connections() {
            self.peer(id).into_iter().for_each(|peer| self.shut(peer, writes, reads));
        }
        // Linux marks the socket all the same, which ends a wait for a datagram.
        let lacks_connection = protocol.is_internet() && state == State::Unconnected;
        if lacks_connection { Err(Errno::ENOTCONN) } else { Ok(()) }
    }

    pub(super) fn shut(&mut self, id: FileId, reads: bool, writes: bool) {
        self[id].is_read_shut |= reads;
        self[id].is_write_shut |= writes;
        self.notify(id, ALL_EVENTS);
    }

    /// Resets the connections that a listener has not accepted.
    pub(super) fn drop_backlog(&mut self, world: &mut World, id: FileId) {
        for connection in std::mem::take(&mut self[id].backlog) {
            self.close(world, connection);
        }
    }

    /// Ends a socket that nobody has open any more.
    pub(in crate::kernel) fn close(&mut self, world: &mut World, id: FileId) {
        // A socket that only messages have held is gone with the power.
        let Some(socket) = self.sockets.get_mut(&id) else { return };
        socket.is_open = false;
        let (protocol, loses_data) =
            (socket.protocol, socket.is_unaccepted || !socket.queue.is_empty());
        if protocol.is_unix() && socket.is_backlog_full() {
            self.notify_unix_senders(id);
        }
        self.drop_backlog(world, id);
        match (protocol, self.peer(id)) {
            (Protocol::Tcp, _) => return self.close_tcp(world, id, loses_data),
            (Protocol::UnixStream | Protocol::UnixSeqpacket, Some(peer)) => {
                self[peer].error = loses_data.then_some(Errno::ECONNRESET);
                self.shut(peer, true, true);
            }
            _ => {}
        }
        self.remove(id);
    }

    pub(super) fn remove(&mut self, id: FileId) {
        let Some(node) = self.sockets.get(&id).map(|socket| socket.node) else { return };
        if let Some(pipe) = self.pipe_of(id) {
            self.close_pipe(pipe, id);
        }
        self.drop_queue(id);
        self.release_port(id);
        self.ports[node.index()].unix.remove(&id);
        self.sockets.remove(&id);
    }
}
