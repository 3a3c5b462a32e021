//! What `poll` and `epoll` show of pipes and sockets.

use nix::libc::{EPOLLERR, EPOLLHUP, EPOLLIN, EPOLLOUT, EPOLLRDHUP};

use super::Network;
use super::socket::{Protocol, State};
use crate::kernel::epoll::Events;
use crate::kernel::ids::FileId;

impl Network {
    pub(crate) fn readiness(&self, id: FileId) -> Events {
        let socket = &self[id];
        let event = |holds: bool, event: Events| if holds { event } else { 0 };
        let has_input = !socket.queue.is_empty() || !socket.backlog.is_empty();
        let (is_readable, is_writable) = match (socket.protocol, socket.state) {
            (Protocol::Pipe { pipe, .. }, _) => return self.pipes[pipe].readiness(id),
            (Protocol::Tcp, State::Listening) => return event(has_input, EPOLLIN),
            (Protocol::Tcp, State::Connecting) => (false, false),
            (Protocol::Tcp, _) => (
                socket.queue.bytes >= socket.min_read_bytes().min(socket.receive_buffer()),
                socket.is_write_shut || socket.flow.bytes < socket.send_buffer(),
            ),
            (Protocol::Udp | Protocol::Netlink, _) => (has_input, true),
            _ => {
                let is_full = self.peer(id).is_some_and(|peer| self.is_queue_full(id, peer));
                (has_input, socket.is_unix_writable() && !is_full)
            }
        };
        let lacks_connection =
            socket.protocol.has_connections() && socket.state == State::Unconnected;
        event(is_readable, EPOLLIN)
            | event(is_writable, EPOLLOUT)
            | event(socket.is_read_shut, EPOLLIN | EPOLLRDHUP)
            | event(lacks_connection || socket.is_read_shut && socket.is_write_shut, EPOLLHUP)
            | event(socket.error.is_some(), EPOLLERR)
    }
}
