//! Keeps the payloads of a traced run's packets. Nothing in the run depends on them.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::Arc;

use quorate_world::NodeId;
use quorate_world::trace::capture::{Connection, Packet, Peer, Side};

/// After this many bytes a capture is full, and keeps only the beginning of each packet.
const MAX_WHOLE_BYTES: usize = 128 << 20;
/// Most requests still fit, and a packet costs about as much as its two events in the trace.
const MAX_PACKET_BYTES_WHEN_FULL: usize = 1024;

/// An end of a captured connection.
#[derive(Clone, Copy, Debug)]
pub(crate) struct EndId {
    connection: usize,
    pub(crate) side: Side,
}

impl EndId {
    /// The number that the connection's exchanges have in the trace.
    pub(crate) fn connection(self) -> u64 {
        self.connection as u64
    }
}

type Endpoint = (NodeId, SocketAddr);

#[derive(Clone, Debug, Default)]
pub(crate) struct Capture {
    /// A checkpoint shares the connections that have not changed since.
    pub(crate) connections: Vec<Arc<Connection>>,
    datagram_senders: BTreeMap<(Endpoint, Endpoint), EndId>,
    bytes: usize,
}

impl Capture {
    /// Adds a connection, and returns its client.
    pub(crate) fn open(&mut self, client: NodeId, server: NodeId, port: u16) -> EndId {
        let client = Peer { node: client.0, ..Peer::default() };
        let server = Peer { node: server.0, ..Peer::default() };
        let connection = Connection { port, client, server, ..Connection::default() };
        self.connections.push(Arc::new(connection));
        EndId { connection: self.connections.len() - 1, side: Side::Client }
    }

    /// Returns the server of a client's connection. It replaces one that had accepted the
    /// connection, and was gone before the client heard of it.
    pub(crate) fn accept(&mut self, client: EndId) -> EndId {
        let server = &mut self.connection(client).server;
        *server = Peer { node: server.node, ..Peer::default() };
        EndId { side: Side::Server, ..client }
    }

    pub(crate) fn datagram_sender(&mut self, from: Endpoint, to: Endpoint) -> EndId {
        if let Some(known) = self.datagram_senders.get(&(from, to)) {
            return *known;
        }
        let sender = self.open(from.0, to.0, to.1.port());
        self.connection(sender).is_udp = true;
        self.datagram_senders.insert((from, to), sender);
        sender
    }

    pub(crate) fn connection(&mut self, end: EndId) -> &mut Connection {
        Arc::make_mut(&mut self.connections[end.connection])
    }

    pub(crate) fn peer(&mut self, end: EndId) -> &mut Peer {
        &mut self.connection(end)[end.side]
    }

    pub(crate) fn send(&mut self, sender: EndId, number: u64, bytes: &[u8], step: u64) {
        let len = bytes.len();
        let is_full = self.bytes >= MAX_WHOLE_BYTES;
        let kept = if is_full { len.min(MAX_PACKET_BYTES_WHEN_FULL) } else { len };
        self.bytes += kept;
        self.peer(sender).packets.push(Packet {
            number,
            bytes: bytes[..kept].into(),
            len,
            ends_write: false,
            sent_in: step,
            arrived_in: None,
        });
    }

    pub(crate) fn end_write(&mut self, sender: EndId) {
        if let Some(last) = self.peer(sender).packets.last_mut() {
            last.ends_write = true;
        }
    }

    pub(crate) fn arrive(&mut self, sender: EndId, number: u64, step: u64) {
        let packets = &mut self.peer(sender).packets;
        if let Ok(index) = packets.binary_search_by_key(&number, |packet| packet.number) {
            packets[index].arrived_in.get_or_insert(step);
        }
    }
}
