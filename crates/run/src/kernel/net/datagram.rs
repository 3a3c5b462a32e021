//! UDP and Unix datagrams. Between machines they are lost, repeated and reordered.

use nix::errno::Errno;
use nix::libc;
use quorate_engine::{Count, NodeId};

use super::Event;
use super::address::Address;
use super::links::describe;
use super::socket::Protocol;
use super::stream::Received;
use crate::kernel::descriptors::FileId;
use crate::kernel::io::Buffers;
use crate::kernel::syscall_result::{Answer, Call, fail, has, require};
use crate::kernel::{Kernel, Moment};

const MAX_UDP_BYTES: usize = 65_507;
/// A socket drops new datagrams while this many datagrams wait in it.
const MAX_QUEUED_DATAGRAMS: usize = 256;

#[derive(Clone, Debug)]
pub(in crate::kernel) struct Datagram {
    sender: FileId,
    from: (NodeId, Address),
    to: (NodeId, Address),
    number: u64,
    bytes: Vec<u8>,
}

impl Kernel {
    pub(super) fn send_datagram(
        &mut self,
        call: Call,
        id: FileId,
        from: &Buffers,
        to: Option<Address>,
    ) -> Answer {
        let bytes = from.read(0, usize::MAX)?;
        self.hash_bytes(&bytes);
        let socket = self.socket(id);
        let (protocol, len, name) = (socket.protocol, bytes.len() as u64, socket.name());
        if let Some(peer) = socket.peer.filter(|_| to.is_none()) {
            require(self.files.contains_key(&peer), Errno::ECONNREFUSED)?;
            self.add_datagram(peer, name, bytes);
            return Ok(len);
        }
        let to = to.or_else(|| socket.remote.clone()).ok_or(Errno::EDESTADDRREQ)?;
        let (to, node) = self.destination(call, id, to)?;
        if protocol == Protocol::UnixDatagram {
            self.add_datagram(
                self.bound_to(node, protocol, &to).ok_or(Errno::ECONNREFUSED)?,
                name,
                bytes,
            );
            return Ok(len);
        }
        require(bytes.len() <= MAX_UDP_BYTES, Errno::EMSGSIZE)?;
        let port = to.internet().map_or(0, |to| to.port());
        let number = self
            .note_sent(call.node, node, |_| format!("UDP to port {port}, {}", describe(&bytes)));
        let datagram = Datagram {
            sender: id,
            from: (call.node, self.source(id, &to)),
            to: (node, to),
            number,
            bytes,
        };
        let outcome = self.packet_outcome(call.node, node);
        self.count(Count::MessageDuplicated, outcome.duplicate.is_some().into());
        self.count(Count::MessageReplayed, outcome.replay.is_some().into());
        for delay in [outcome.arrives, outcome.duplicate, outcome.replay].into_iter().flatten() {
            self.queue_network_event(self.now + delay, Event::Datagram(Box::new(datagram.clone())));
        }
        Ok(len)
    }

    pub(super) fn deliver_datagram(&mut self, datagram: Datagram) {
        let Datagram { sender, from: (from, source), to: (to, address), number, bytes } = datagram;
        let has_arrived = self.gets_through(from, to);
        self.note_arrival(from, to, number, has_arrived);
        let is_connected =
            |id: FileId| self.find_socket(id).and_then(|socket| socket.remote.clone());
        match self.bound_to(to, Protocol::Udp, &address) {
            _ if !has_arrived => {}
            Some(id) if is_connected(id).is_some_and(|remote| remote != source) => {}
            Some(id)
                if self
                    .find_socket(id)
                    .is_some_and(|socket| socket.datagrams.len() >= MAX_QUEUED_DATAGRAMS) => {}
            Some(id) => self.add_datagram(id, source, bytes),
            None if is_connected(sender).is_some() && self.gets_through(to, from) => {
                self.socket(sender).error = Some(Errno::ECONNREFUSED);
                self.notify(sender, libc::EPOLLERR);
            }
            None => {}
        }
    }

    fn add_datagram(&mut self, id: FileId, from: Address, bytes: Vec<u8>) {
        self.socket(id).datagrams.push_back((from, bytes));
        self.notify(id, libc::EPOLLIN);
    }

    pub(super) fn receive_datagram(
        &mut self,
        call: Call,
        id: FileId,
        into: &Buffers,
        flags: u64,
    ) -> Answer<Received> {
        let socket = self.socket(id);
        if let Some(errno) = socket.error.take() {
            return fail(errno);
        }
        let next = if has(flags, libc::MSG_PEEK) {
            socket.datagrams.front().cloned()
        } else {
            socket.datagrams.pop_front()
        };
        let (timeout, is_shut) = (socket.timeout(libc::SO_RCVTIMEO), socket.is_read_shut);
        let Some((from, bytes)) = next else {
            self.set_timeout(call, timeout);
            return if is_shut {
                Ok(Received::default())
            } else {
                self.block_on_file(call, id, !has(flags, libc::MSG_DONTWAIT))
            };
        };
        if from.internet().is_some() {
            self.reach(call.node, Moment::Receive);
        }
        let (len, whole) = (into.write(0, &bytes)?, bytes.len() as u64);
        Ok(Received {
            len: if has(flags, libc::MSG_TRUNC) { whole } else { len },
            from: Some(from),
            is_truncated: len < whole,
        })
    }
}
