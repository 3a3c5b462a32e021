//! Unix sockets. A message goes straight to its receiver, and takes up its sender's buffer until
//! it is read.

use nix::errno::Errno;
use nix::libc::{self, EPOLLIN, EPOLLOUT};
use quorate_world::NodeId;

use super::Network;
use super::address::{Address, Family};
use super::queue::{Envelope, MESSAGE_OVERHEAD_BYTES, Message, Ucred};
use super::socket::{Protocol, Socket, State};
use crate::kernel::ids::FileId;
use crate::kernel::world::World;

/// Linux's `max_dgram_qlen`. It does not hold for the socket to which the receiver is connected.
const MAX_QUEUED_DATAGRAMS: usize = 10;
const MAX_STREAM_MESSAGE_BYTES: usize = 36_544;

impl Socket {
    /// The size of the messages into which a stream is cut.
    fn message_bytes(&self) -> usize {
        (self.send_buffer() / 2 - 64).min(MAX_STREAM_MESSAGE_BYTES)
    }

    /// Another message is taken as long as any of the buffer is free.
    pub(super) fn unix_stream_space(&self) -> usize {
        let (free, len) =
            (self.send_buffer().saturating_sub(self.charged_bytes), self.message_bytes());
        free.div_ceil(len + MESSAGE_OVERHEAD_BYTES) * len
    }

    pub(super) fn is_unix_writable(&self) -> bool {
        self.state != State::Listening && self.charged_bytes * 4 <= self.send_buffer()
    }
}

impl Network {
    /// Makes two connected sockets.
    pub(crate) fn pair(
        &mut self,
        world: &mut World,
        node: NodeId,
        protocol: Protocol,
        process: Ucred,
    ) -> [FileId; 2] {
        let [one, other] = [(); 2].map(|()| self.add_socket(world, node, Family::Unix, protocol));
        self.attach(one, other, Some(process));
        self.attach(other, one, Some(process));
        [one, other]
    }

    fn attach(&mut self, id: FileId, peer: FileId, process: Option<Ucred>) {
        let remote = Some(self[peer].name());
        let socket = &mut self[id];
        (socket.state, socket.peer, socket.remote) = (State::Connected, Some(peer), remote);
        socket.peer_process = process.or(socket.peer_process);
    }

    /// All Unix sockets of a socket's machine, or of all containers.
    fn neighbours(&self, id: FileId) -> Vec<FileId> {
        let own = [self[id].node];
        let nodes = if self.containers.contains(&own[0]) { &self.containers[..] } else { &own };
        nodes.iter().flat_map(|node| &self.ports[node.index()].unix).copied().collect()
    }

    /// The socket that has a name. Each type has abstract names of its own.
    fn find(&self, id: FileId, address: &Address) -> Result<FileId, Errno> {
        let protocol = self[id].protocol;
        let has_it = |other: &FileId| match (&self[*other].local, address) {
            _ if !self[*other].binding.is_listed => false,
            (Some(Address::Path(_, inode)), Address::Path(_, wanted)) => inode == wanted,
            _ if self[*other].node != self[id].node => false,
            (own, _) => own.as_ref() == Some(address) && self[*other].protocol == protocol,
        };
        match self.neighbours(id).into_iter().rfind(has_it) {
            _ if address.is_unnamed() => Err(Errno::EINVAL),
            Some(other) if self[other].protocol != protocol => Err(Errno::EPROTOTYPE),
            found => found.ok_or(Errno::ECONNREFUSED),
        }
    }

    /// An empty name asks for any abstract one.
    pub(super) fn bind_name(&mut self, id: FileId, mut address: Address) -> Result<(), Errno> {
        if self[id].is_bound() {
            return if address.is_unnamed() { Ok(()) } else { Err(Errno::EINVAL) };
        } else if address.is_unnamed() {
            address = Address::Abstract(format!("\0{:05x}", id.0 % (1 << 20)).into_bytes());
        } else if matches!(address, Address::Abstract(_)) && self.find(id, &address).is_ok() {
            return Err(Errno::EADDRINUSE);
        }
        for other in self.neighbours(id) {
            if self[other].peer == Some(id) {
                self[other].remote = Some(address.clone());
            }
            let sent = self[other].queue.messages.iter_mut().filter(|it| it.sender == Some(id));
            sent.for_each(|message| message.envelope.from = Some(address.clone()));
        }
        (self[id].local, self[id].binding.is_listed) = (Some(address), true);
        Ok(())
    }

    /// A socket that asks for credentials gets a name before it connects or sends a datagram.
    fn autobind(&mut self, id: FileId) -> Result<(), Errno> {
        match self[id].is_on(libc::SOL_SOCKET, libc::SO_PASSCRED) {
            true => self.bind_name(id, Family::Unix.unspecified()),
            false => Ok(()),
        }
    }

    pub(super) fn connect_unix(
        &mut self,
        world: &mut World,
        id: FileId,
        address: &Address,
        process: Ucred,
    ) -> Result<(), Errno> {
        self.autobind(id)?;
        let listener = self.find(id, address)?;
        if self[listener].state != State::Listening || self[listener].is_read_shut {
            return Err(Errno::ECONNREFUSED);
        } else if self[listener].is_backlog_full() {
            return Err(Errno::EAGAIN);
        } else if self[id].state != State::Unconnected {
            let is_connected = self[id].state == State::Connected;
            return Err(if is_connected { Errno::EISCONN } else { Errno::EINVAL });
        }
        let accepted = self.add_to_backlog(world, listener);
        self.attach(id, accepted, self[listener].peer_process);
        self.attach(accepted, id, Some(process));
        Ok(())
    }

    /// A socket that is connected takes datagrams only from its peer.
    fn check_receiver(&self, id: FileId, receiver: FileId) -> Result<FileId, Errno> {
        self[receiver].peer.is_none_or(|peer| peer == id).then_some(receiver).ok_or(Errno::EPERM)
    }

    pub(super) fn connect_datagrams(
        &mut self,
        id: FileId,
        address: Option<Address>,
    ) -> Result<(), Errno> {
        let mut peer = None;
        if let Some(address) = address {
            self.autobind(id)?;
            peer = Some(self.check_receiver(id, self.find(id, &address)?)?);
        }
        if self[id].peer.is_some() && self[id].peer != peer {
            self.leave_peer(id);
        }
        peer.into_iter().for_each(|peer| self.attach(id, peer, None));
        Ok(())
    }

    /// The datagrams of the old peer are dropped, and it learns of that.
    fn leave_peer(&mut self, id: FileId) {
        let peer = self.peer(id).filter(|peer| self[*peer].peer == Some(id));
        if let Some(peer) = peer.filter(|_| !self[id].queue.is_empty()) {
            self[peer].error = Some(Errno::ECONNRESET);
            self.notify(peer, libc::EPOLLERR);
        }
        self.drop_queue(id);
        (self[id].state, self[id].peer, self[id].remote) = (State::Unconnected, None, None);
    }

    /// Whether a sender of datagrams has to wait until the receiver has read some.
    pub(super) fn is_queue_full(&self, sender: FileId, receiver: FileId) -> bool {
        let is_trusted = sender == receiver || self[receiver].peer == Some(sender);
        !is_trusted && self[receiver].queue.messages.len() > MAX_QUEUED_DATAGRAMS
    }

    /// After `EAGAIN` a blocking call has to wait.
    pub(super) fn send_unix_datagram(
        &mut self,
        id: FileId,
        to: Result<Option<Address>, Errno>,
        message: Message,
    ) -> Result<(), Errno> {
        let (socket, mut to) = (&mut self[id], to);
        if socket.protocol == Protocol::UnixSeqpacket {
            socket.take_error()?;
            to = Ok(None);
        }
        match &to {
            Ok(None) if socket.peer.is_none() => return Err(Errno::ENOTCONN),
            Err(Errno::EINVAL) => return Err(Errno::EINVAL),
            _ => self.autobind(id)?,
        }
        let socket = &mut self[id];
        if message.bytes.len() > socket.send_buffer() - 32 {
            return Err(Errno::EMSGSIZE);
        }
        socket.take_error()?;
        if socket.is_write_shut {
            return Err(Errno::EPIPE);
        } else if socket.charged_bytes >= socket.send_buffer() {
            return Err(Errno::EAGAIN);
        }
        let receiver = match to? {
            Some(address) => Some(self.find(id, &address)?),
            None => self.peer(id),
        };
        let Some(receiver) = receiver else {
            self.leave_peer(id);
            return Err(Errno::ECONNREFUSED);
        };
        if self[self.check_receiver(id, receiver)?].is_read_shut {
            return Err(Errno::EPIPE);
        } else if self.is_queue_full(id, receiver) {
            return Err(Errno::EAGAIN);
        }
        self.deliver(id, receiver, message);
        Ok(())
    }

    /// The descriptors go with the first bytes.
    pub(super) fn send_unix_stream(&mut self, id: FileId, bytes: &[u8], mut envelope: Envelope) {
        let Some(peer) = self.peer(id) else { return };
        for part in bytes.chunks(self[id].message_bytes()) {
            self.deliver(id, peer, Message::new(part.to_vec(), envelope.clone()));
            envelope.files.clear();
        }
    }

    fn deliver(&mut self, id: FileId, receiver: FileId, mut message: Message) {
        let asks = |id: FileId| self[id].is_on(libc::SOL_SOCKET, libc::SO_PASSCRED);
        // A connection that is not accepted yet may still ask for credentials.
        let is_wanted = asks(id) || asks(receiver) || self[receiver].is_unaccepted;
        message.envelope.process = message.envelope.process.filter(|_| is_wanted);
        (message.sender, message.envelope.from) = (Some(id), self[id].local.clone());
        self[id].charged_bytes += message.bytes.len() + MESSAGE_OVERHEAD_BYTES;
        self[receiver].queue.push(message);
        self.notify(receiver, EPOLLIN);
    }

    /// Gives back what messages have held: their senders' buffers, and their descriptors.
    pub(super) fn release_messages(&mut self, messages: impl IntoIterator<Item = Message>) {
        for message in messages {
            self.released.extend(message.envelope.simulated_files());
            let Some(id) = message.sender.filter(|id| self.sockets.contains_key(id)) else {
                continue;
            };
            self[id].charged_bytes -= message.bytes.len() + MESSAGE_OVERHEAD_BYTES;
            if self[id].is_unix_writable() {
                self.notify(id, EPOLLOUT);
            }
        }
    }

    pub(super) fn drop_queue(&mut self, id: FileId) {
        self.note_reading(id);
        let queue = std::mem::take(&mut self[id].queue);
        self.release_messages(queue.messages);
    }

    /// Wakes the senders that may wait for a socket whose queue is about to shrink.
    pub(super) fn note_reading(&mut self, id: FileId) {
        let is_full = self[id].queue.messages.len() > MAX_QUEUED_DATAGRAMS;
        if is_full && self[id].protocol == Protocol::UnixDatagram {
            self.notify_unix_senders(id);
        }
    }

    /// Wakes all that may wait to connect or to send to a socket.
    pub(super) fn notify_unix_senders(&mut self, id: FileId) {
        for other in self.neighbours(id) {
            let socket = &self[other];
            let may_wait = socket.state == State::Unconnected || !socket.protocol.has_connections();
            if may_wait && socket.protocol == self[id].protocol {
                self.notify(other, EPOLLOUT);
            }
        }
    }
}
