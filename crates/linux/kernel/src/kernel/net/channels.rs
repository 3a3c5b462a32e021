//! What a socket or a pipe lacks to become ready, and what has become of its other end.

use nix::libc::{self, EPOLLIN, EPOLLOUT};
use quorate_world::Nanos;
use quorate_world::trace::capture::Side;

use super::Network;
use super::socket::{Protocol, Socket, State};
use crate::capture::EndId;
use crate::kernel::ids::{FileId, ThreadId};
use crate::kernel::waits::{Channel, ChannelKind, Need, OtherEnd, Traffic};
use crate::kernel::world::World;

impl Network {
    /// `None` for a listener, and for an end that lacks nothing. `holders_of` says who has a file.
    pub(crate) fn channel(
        &self,
        world: &World,
        id: FileId,
        traffic: Traffic,
        holders_of: impl Fn(FileId) -> Vec<ThreadId>,
    ) -> Option<Channel> {
        let socket = self.sockets.get(&id)?;
        let need = self.need(id)?;
        let is_client = socket.is_client();
        let kind = match socket.protocol {
            Protocol::Tcp if is_client => ChannelKind::Tcp(socket.addresses_at_callee()?.1.port()),
            Protocol::Tcp => ChannelKind::Tcp(socket.endpoint().port()),
            Protocol::Udp => ChannelKind::Udp,
            Protocol::UnixStream | Protocol::UnixSeqpacket => ChannelKind::Unix,
            Protocol::Pipe { .. } => ChannelKind::Pipe,
            Protocol::UnixDatagram | Protocol::Netlink => return None,
        };
        let (other_end, files) = self.other_end(world, id, need);
        Some(Channel {
            kind,
            need,
            to: if socket.protocol == Protocol::Tcp { socket.flow.to } else { socket.node },
            other_end,
            holders: files.into_iter().flat_map(holders_of).collect(),
            connection: socket.flow.captured.map(EndId::connection),
            is_client,
            keepalive: socket.keepalive(),
            traffic,
        })
    }

    pub(crate) fn captured_end(&self, id: FileId) -> Option<EndId> {
        self.sockets.get(&id)?.flow.captured
    }

    pub(crate) fn is_open(&self, id: FileId) -> bool {
        self.sockets.get(&id).is_some_and(|socket| socket.is_open)
    }

    /// Each connection that waits to be accepted, after its listener.
    pub(crate) fn unaccepted(&self) -> impl Iterator<Item = (FileId, FileId)> {
        self.sockets.iter().flat_map(|(id, socket)| socket.backlog.iter().map(|end| (*id, *end)))
    }

    fn need(&self, id: FileId) -> Option<Need> {
        let lacking = !self.readiness(id);
        let access = self[id].protocol.access().bits();
        match self[id].state {
            State::Listening => None,
            State::Connecting => Some(Need::Connection),
            _ if access == libc::O_WRONLY && !self.has_met_partner(id) => Some(Need::Connection),
            _ if access != libc::O_RDONLY && lacking & EPOLLOUT != 0 => Some(Need::Space),
            _ if access != libc::O_WRONLY && lacking & EPOLLIN != 0 => Some(Need::Data),
            _ => None,
        }
    }

    /// Also returns the files whose holders could meet the need.
    fn other_end(&self, world: &World, id: FileId, need: Need) -> (OtherEnd, Vec<FileId>) {
        if let Some(pipe) = self.pipe_of(id).map(|pipe| &self.pipes[pipe]) {
            let ends = if need == Need::Data { &pipe.writers } else { &pipe.readers };
            return (OtherEnd::Open { unread_bytes: pipe.queue.bytes }, ends.clone());
        }
        let peer = self.peer(id);
        let listener = match need {
            Need::Connection => self.listener(world, id).filter(|it| self[*it].is_backlog_full()),
            _ => self.unaccepted().find(|(_, end)| Some(*end) == peer).map(|(it, _)| it),
        };
        let is_silent = peer.into_iter().chain([id]).all(|it| self[it].flow.segments.is_empty());
        let is_connected = self[id].protocol == Protocol::Tcp && self[id].state == State::Connected;
        match (listener, peer.filter(|it| self[*it].is_open)) {
            (Some(listener), _) => (OtherEnd::Unaccepted, vec![listener]),
            (_, Some(end)) => (OtherEnd::Open { unread_bytes: self[end].queue.bytes }, vec![end]),
            _ if is_connected && is_silent => (OtherEnd::Forgotten, Vec::new()),
            _ => (OtherEnd::Unknown, Vec::new()),
        }
    }
}

impl Socket {
    fn is_client(&self) -> bool {
        match self.protocol {
            Protocol::Tcp => self.flow.captured.is_some_and(|end| end.side == Side::Client),
            Protocol::Udp => !self.binding.keeps_port,
            _ => self.remote().is_some_and(|address| !address.is_unnamed()),
        }
    }

    fn keepalive(&self) -> Option<Nanos> {
        let seconds = || self.number(libc::IPPROTO_TCP, libc::TCP_KEEPIDLE) as u64;
        self.flow.keeps_alive.then(seconds).map(Nanos::from_secs)
    }
}
