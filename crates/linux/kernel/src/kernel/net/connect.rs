//! Binding, listening and connecting.

use nix::errno::Errno;
use nix::libc;

use super::Network;
use super::address::Address;
use super::queue::Ucred;
use super::socket::{ConnectStage, Protocol, Socket, State};
use crate::kernel::ids::FileId;
use crate::kernel::world::World;
use crate::sysctls::Sysctl;

impl Network {
    /// The caller has made the file of a path.
    pub(crate) fn bind(
        &mut self,
        world: &mut World,
        id: FileId,
        address: Address,
    ) -> Result<(), Errno> {
        match address {
            Address::Internet(address) => self.bind_port(world, id, address),
            Address::Netlink(port) => self.bind_netlink(id, port),
            _ => self.bind_name(id, address),
        }
    }

    pub(crate) fn listen(
        &mut self,
        world: &mut World,
        id: FileId,
        backlog: u32,
        process: Ucred,
    ) -> Result<(), Errno> {
        world.observations.note_side_effect(self[id].node, world.now);
        let socket = &self[id];
        let is_free = matches!(socket.state, State::Unconnected | State::Listening)
            && socket.stage == ConnectStage::Unconnected
            && !socket.has_connected;
        if !socket.protocol.has_connections() {
            return Err(Errno::EOPNOTSUPP);
        } else if !is_free || socket.protocol.is_unix() && !socket.is_bound() {
            return Err(Errno::EINVAL);
        } else if socket.protocol.is_unix() {
            self[id].peer_process = Some(process);
            self.notify_unix_senders(id);
        } else if socket.state != State::Listening {
            self.ensure_port(world, id)?;
            self.check_port(id)?;
            let socket = &mut self.sockets[id];
            (socket.error, socket.has_listened) = (None, true);
            self.ports[socket.node.index()].receivers.insert((socket.endpoint().port(), id));
        }
        let socket = &mut self[id];
        let limit = world.config.machines[socket.node.index()].sysctl(Sysctl::Somaxconn);
        socket.state = State::Listening;
        socket.max_backlog = backlog.min(limit) as usize;
        Ok(())
    }

    /// Makes the listener's end of a new connection, which waits to be accepted.
    pub(super) fn add_to_backlog(&mut self, world: &mut World, listener: FileId) -> FileId {
        let Socket { node, family, protocol, .. } = self[listener];
        let id = self.add_socket(world, node, family, protocol);
        let mut options = self[listener].options.clone();
        options
            .retain(|key, _| !protocol.is_unix() || *key == (libc::SOL_SOCKET, libc::SO_PASSCRED));
        (self[id].local, self[id].options) = (self[listener].local.clone(), options);
        self[id].is_unaccepted = true;
        self[listener].backlog.push_back(id);
        self.notify(listener, libc::EPOLLIN);
        id
    }

    /// The next connection of a listener.
    pub(crate) fn accept(&mut self, id: FileId) -> Result<Option<FileId>, Errno> {
        let socket = &self[id];
        if !socket.protocol.has_connections() {
            return Err(Errno::EOPNOTSUPP);
        } else if socket.state != State::Listening {
            return Err(Errno::EINVAL);
        } else if socket.protocol.is_unix() && socket.is_backlog_full() {
            self.notify_unix_senders(id);
        }
        Ok(self[id].backlog.pop_front().inspect(|it| self[*it].is_unaccepted = false))
    }

    /// Connects a socket, or with `None` undoes that. After `EINPROGRESS`, `EALREADY` and `EAGAIN`
    /// a blocking call has to wait and call again.
    pub(crate) fn connect(
        &mut self,
        world: &mut World,
        id: FileId,
        address: Result<Option<Address>, Errno>,
        process: Ucred,
    ) -> Result<(), Errno> {
        match (self[id].protocol, address) {
            (Protocol::Tcp, Ok(None)) => self.disconnect(world, id),
            (Protocol::Tcp, address) => return self.connect_tcp(world, id, address),
            (Protocol::Udp, address) => return self.connect_udp(world, id, address),
            (Protocol::Netlink, address) => _ = address?,
            (Protocol::UnixDatagram, address) => return self.connect_datagrams(id, address?),
            (_, address) => {
                return self.connect_unix(world, id, &address?.ok_or(Errno::EINVAL)?, process);
            }
        }
        Ok(())
    }

    fn connect_tcp(
        &mut self,
        world: &mut World,
        id: FileId,
        address: Result<Option<Address>, Errno>,
    ) -> Result<(), Errno> {
        let socket = &mut self[id];
        match (socket.stage, socket.state) {
            (ConnectStage::Disconnecting, _) => return Err(Errno::EINVAL),
            (ConnectStage::Connecting, State::Connecting) => return Err(Errno::EALREADY),
            (ConnectStage::Connecting, State::Unconnected) => {
                let errno = socket.error.take().unwrap_or(Errno::ECONNABORTED);
                self.disconnect(world, id);
                return Err(errno);
            }
            (ConnectStage::Connecting, _) => {
                socket.stage = ConnectStage::Connected;
                return Ok(());
            }
            (ConnectStage::Unconnected, State::Unconnected) => {}
            _ => return Err(Errno::EISCONN),
        }
        let to = address?.and_then(|it| it.internet()).ok_or(Errno::EAFNOSUPPORT)?;
        if self[id].has_listened {
            return Err(Errno::EINVAL);
        }
        let forwarding = self.forwarding(world, id, to);
        let (from, to, node) = match forwarding {
            Some(it) => (it.outer.0, it.outer.1, it.node),
            None => self.require_path(world, id, to)?,
        };
        if self[id].is_bound() && self.is_duplicate(id, from, to) {
            return Err(Errno::EADDRNOTAVAIL);
        }
        self[id].state = State::Connecting;
        if self.ensure_port(world, id).is_err() {
            self[id].state = State::Unconnected;
            return Err(Errno::EADDRNOTAVAIL);
        }
        let socket = &mut self[id];
        socket.local = Some(Address::Internet((from.ip(), socket.endpoint().port()).into()));
        (socket.remote, socket.stage) = (Some(Address::Internet(to)), ConnectStage::Connecting);
        (socket.error, socket.flow.has_fin, socket.flow.to) = (None, false, node);
        socket.has_connected = true;
        let own_port = socket.endpoint().port();
        socket.flow.forwarded = forwarding.map(|it| ((it.source, own_port).into(), it.target));
        let port = forwarding.map_or(to, |it| it.target).port();
        if !socket.asks_name_server(world)
            && let Some(capture) = &mut world.trace.capture
        {
            socket.flow.captured = Some(capture.open(socket.node, node, port));
        }
        self.watch_requests(world, id, port);
        self.send_open(world, id);
        Err(Errno::EINPROGRESS)
    }
}
