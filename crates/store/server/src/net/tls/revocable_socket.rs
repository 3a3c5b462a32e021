//! A connection that fails once a certificate of its other side is revoked, with all its streams.
//!
//! It looks at the list's file after each read and before each write. So nothing that was sent after
//! the list changed is taken, and nothing more is handed out.

use std::io::{self, IoSlice};
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};

use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::sync::watch;
use tokio_rustls::rustls::pki_types::CertificateDer;
use tracing::warn;

use super::revocation::{Revocations, Serials};
use super::x509::Certificate;
use crate::net::Socket;

pub(super) struct RevocableSocket {
    socket: Box<dyn Socket>,
    revocations: Arc<Revocations>,
    /// Resolves to the reason once a certificate is revoked; `None` after that.
    revoked: Option<Pin<Box<dyn Future<Output = String> + Send>>>,
}

impl RevocableSocket {
    pub(super) fn new(
        socket: Box<dyn Socket>,
        chain: &[CertificateDer<'_>],
        revocations: Arc<Revocations>,
    ) -> RevocableSocket {
        let chain = chain.iter().filter_map(|der| Certificate::parse(der).ok());
        let chain = chain.map(|certificate| (certificate.serial(), certificate.to_string()));
        let revoked = until_revoked(chain.collect(), revocations.subscribe());
        // Otherwise a busy task would find its budget spent, and take that for no news.
        let revoked = Box::pin(tokio::task::unconstrained(revoked));
        RevocableSocket { socket, revocations, revoked: Some(revoked) }
    }

    /// Fails if a certificate is in the list as it was last read, and otherwise wakes the task then.
    fn check(&mut self, context: &mut Context<'_>) -> io::Result<()> {
        if let Some(revoked) = &mut self.revoked {
            let Poll::Ready(certificate) = revoked.as_mut().poll(context) else { return Ok(()) };
            warn!("closes a connection, because {certificate} is revoked");
            self.revoked = None;
        }
        Err(io::Error::new(io::ErrorKind::ConnectionAborted, "its certificate is revoked"))
    }
}

/// `chain` has the serial number and the name of each certificate. Returns the revoked one's name.
async fn until_revoked(
    chain: Vec<(Vec<u8>, String)>,
    mut list: watch::Receiver<Serials>,
) -> String {
    loop {
        let revoked = {
            let list = list.borrow_and_update();
            chain.iter().find(|(serial, _)| list.contains(serial))
        };
        if let Some((_, name)) = revoked {
            return name.clone();
        }
        list.changed().await.expect("the socket keeps the list");
    }
}

impl AsyncRead for RevocableSocket {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        self.check(context)?;
        let filled = buffer.filled().len();
        ready!(Pin::new(&mut self.socket).poll_read(context, buffer))?;
        self.revocations.refresh();
        Poll::Ready(self.check(context).inspect_err(|_| buffer.set_filled(filled)))
    }
}

impl AsyncWrite for RevocableSocket {
    fn poll_write(
        self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        self.poll_write_vectored(context, &[IoSlice::new(bytes)])
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        slices: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        self.revocations.refresh();
        self.check(context)?;
        Pin::new(&mut self.socket).poll_write_vectored(context, slices)
    }

    fn is_write_vectored(&self) -> bool {
        self.socket.is_write_vectored()
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.check(context)?;
        Pin::new(&mut self.socket).poll_flush(context)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.check(context)?;
        Pin::new(&mut self.socket).poll_shutdown(context)
    }
}
