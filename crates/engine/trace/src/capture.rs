//! The packets of a traced run, from which its requests and answers are decoded. They are never
//! written to a file.

use std::ops::{Index, IndexMut};
use std::sync::Arc;

/// A connection of TCP, or the datagrams from one address to another.
#[derive(Clone, Debug, Default)]
pub struct Connection {
    /// Whether its packets are datagrams.
    pub is_udp: bool,
    /// The server's port.
    pub port: u16,
    /// The step in which the client first asked for the connection.
    pub opened_in: Option<u64>,
    /// The step in which that request reached the server's machine.
    pub reached_in: Option<u64>,
    /// Whether the client has learned that it is accepted.
    pub is_established: bool,
    /// The end that has connected.
    pub client: Peer,
    /// The end that has listened.
    pub server: Peer,
}

/// Names an end of a connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Side {
    /// The end that has connected.
    Client,
    /// The end that has listened.
    Server,
}

/// An end of a connection.
#[derive(Clone, Debug, Default)]
pub struct Peer {
    /// Its machine.
    pub node: u32,
    /// The data that it has sent, without retransmissions.
    pub packets: Vec<Packet>,
    /// The first reason why it could receive no more.
    pub ending: Option<Ending>,
    /// The step in which it got an error, if that is its ending.
    pub failed_in: Option<u64>,
}

/// A segment with data, or a datagram.
#[derive(Clone, Debug)]
pub struct Packet {
    /// Its number on the link.
    pub number: u64,
    /// Its payload, or only the beginning of that once the capture is full.
    pub bytes: Arc<[u8]>,
    /// The size of the whole payload.
    pub len: usize,
    /// Whether it has the last byte of a program's write.
    pub ends_write: bool,
    /// The step that sent it.
    pub sent_in: u64,
    /// The step in which it first arrived at an open socket.
    pub arrived_in: Option<u64>,
}

/// How a connection has ended for one of its ends.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Ending {
    /// Its program has closed the socket, or has ended.
    Closed,
    /// The other end's FIN has arrived.
    ClosedByPeer,
    /// Nothing listens at the port.
    Refused,
    /// The other end or a fault has reset it.
    Reset,
    /// It has given up retransmitting.
    TimedOut,
    /// Its machine has lost power.
    PowerLoss,
}

impl Side {
    /// The opposite end.
    #[must_use]
    pub const fn other(self) -> Side {
        match self {
            Side::Client => Side::Server,
            Side::Server => Side::Client,
        }
    }
}

impl Index<Side> for Connection {
    type Output = Peer;

    fn index(&self, side: Side) -> &Peer {
        match side {
            Side::Client => &self.client,
            Side::Server => &self.server,
        }
    }
}

impl IndexMut<Side> for Connection {
    fn index_mut(&mut self, side: Side) -> &mut Peer {
        match side {
            Side::Client => &mut self.client,
            Side::Server => &mut self.server,
        }
    }
}
