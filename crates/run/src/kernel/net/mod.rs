//! Pipes, Unix sockets, TCP and UDP over IPv4. No packet leaves the simulation.

mod address;
mod connect;
mod datagram;
mod links;
mod options;
mod sendmsg;
mod socket;
mod stream;
mod tcp;

use quorate_engine::NodeId;

use self::datagram::Datagram;
pub(super) use self::links::Links;
pub(super) use self::socket::Socket;
pub(super) use self::stream::PIPE_BYTES;
use super::Kernel;
use super::descriptors::FileId;

#[derive(Debug)]
pub(super) enum Event {
    /// A connection's oldest segment may arrive. The number distinguishes the last such event from
    /// earlier ones.
    Segment(FileId, u64),
    /// A machine has answered that it does not know a connection.
    Reset {
        from: NodeId,
        to: FileId,
    },
    KeepAlive(FileId),
    Datagram(Box<Datagram>),
}

impl Kernel {
    pub(super) fn handle_network_event(&mut self, event: Event) {
        match event {
            Event::Segment(socket, attempt) => self.transmit(socket, attempt),
            Event::Reset { from, to } => self.receive_reset(from, to),
            Event::KeepAlive(socket) => self.keep_alive(socket),
            Event::Datagram(datagram) => self.deliver_datagram(*datagram),
        }
    }

    fn queue_network_event(&mut self, at: quorate_engine::WorldTime, event: Event) {
        self.events.push(at, super::Event::Network(event));
    }
}
