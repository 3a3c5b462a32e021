//! Replaces `frontend/listening_socket.rs` in madsim's simulation, which has only TCP.

use std::io;
use std::net::SocketAddr;

use tokio::net::{TcpListener, TcpStream};

use super::peer_threads::MovableSocket;
use crate::error::StartError;
use crate::net::Socket;
use crate::options::SocketAddress;

#[derive(Debug)]
pub(super) struct ListeningSocket(TcpListener);

#[derive(Debug)]
pub(super) struct AcceptedSocket(TcpStream, SocketAddr);

impl ListeningSocket {
    pub(super) async fn bind(
        address: &SocketAddress,
        _reuse_port: bool,
        _backlog: u32,
    ) -> Result<ListeningSocket, StartError> {
        let &SocketAddress::Tcp(address) = address else {
            panic!("the simulation has no Unix sockets")
        };
        let bound = TcpListener::bind(address).await;
        bound.map(ListeningSocket).map_err(|source| StartError::Listen { address, source })
    }

    pub(super) fn address(&self) -> Option<SocketAddr> {
        self.0.local_addr().ok()
    }

    pub(super) async fn accept(&self) -> io::Result<AcceptedSocket> {
        let (stream, from) = self.0.accept().await?;
        Ok(AcceptedSocket(TcpStream(stream), from))
    }
}

impl AcceptedSocket {
    pub(super) fn remote_address(&self) -> Option<SocketAddr> {
        Some(self.1)
    }

    pub(super) fn into_socket(self) -> io::Result<Box<dyn Socket>> {
        Ok(Box::new(self.0))
    }

    pub(super) fn into_movable_socket(self) -> io::Result<Box<dyn Socket>> {
        Ok(Box::new(MovableSocket::new(self.0, Ok)))
    }
}
