//! Serves a connection at the peer port on the thread for strangers, until a member has greeted on
//! it. Then its tasks and its socket move to the member's thread, since waking that thread for each
//! message would cost more than handling the message.

use std::io::{self, IoSlice};
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::thread::{self, ThreadId};

use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::sync::{Mutex, oneshot};

use crate::net::Spawner;
use crate::peer::Admission;

/// The threads that the listeners for peers share.
pub(super) struct PeerThreads {
    /// It keeps the timers of a connection that has moved, and so has to outlive it.
    pub(super) strangers: Spawner,
    member: Spawner,
    signing: Mutex<()>,
}

impl PeerThreads {
    pub(super) fn start(member: &Spawner) -> io::Result<PeerThreads> {
        let strangers = Spawner::start("strangers")?;
        Ok(PeerThreads { strangers, member: member.clone(), signing: Mutex::default() })
    }

    /// Waits for the turn to sign a handshake, which takes milliseconds with RSA. All other tasks
    /// run between two turns, so a member waits behind the strangers once, and not for each of its
    /// messages.
    pub(super) async fn turn_to_sign(&self) -> impl Send {
        let turn = self.signing.lock().await;
        tokio::task::yield_now().await;
        turn
    }
}

/// A connection at the peer port.
#[derive(Clone)]
pub(super) struct PeerConnection {
    pub(super) threads: Arc<PeerThreads>,
    pub(super) admission: Admission,
}

impl PeerConnection {
    /// Runs one of the connection's tasks, here until the connection is admitted, and then on the
    /// member's thread. Returns false if `evicted` comes first. Dropping the future ends the task.
    pub(super) async fn run(
        self,
        task: impl Future<Output = ()> + Send + 'static,
        evicted: impl Future<Output = ()>,
    ) -> bool {
        let mut task = Box::pin(task);
        tokio::select! {
            biased;
            () = self.admission.granted() => {}
            () = evicted => return false,
            () = &mut task => return true,
        }
        let (_alive, dropped) = oneshot::channel::<()>();
        let threads = Arc::clone(&self.threads);
        let mut moved = self.threads.member.spawn(async move {
            tokio::select! {
                biased;
                _ = dropped => {}
                () = task => {}
            }
            drop(threads);
        });
        // A panic concerns this connection alone.
        let _ = moved.ended().await;
        true
    }
}

/// Starts the tasks of a connection's requests, at any port.
#[derive(Clone)]
pub(super) struct Executor(pub(super) Option<PeerConnection>);

impl<F: Future<Output = ()> + Send + 'static> hyper::rt::Executor<F> for Executor {
    fn execute(&self, task: F) {
        match self.0.clone() {
            Some(connection) => drop(tokio::spawn(connection.run(task, std::future::pending()))),
            None => drop(tokio::spawn(task)),
        }
    }
}

/// A socket that registers with the runtime of the thread which polls it. Otherwise the thread that
/// has opened it would go on waiting for its bytes.
pub(super) struct MovableSocket<S> {
    /// `None` after a move has failed.
    socket: Option<S>,
    thread: ThreadId,
    register_here: fn(S) -> io::Result<S>,
}

impl<S: Unpin> MovableSocket<S> {
    pub(super) fn new(socket: S, register_here: fn(S) -> io::Result<S>) -> MovableSocket<S> {
        MovableSocket { socket: Some(socket), thread: thread::current().id(), register_here }
    }

    fn here(&mut self) -> io::Result<Pin<&mut S>> {
        let thread = thread::current().id();
        if std::mem::replace(&mut self.thread, thread) != thread {
            self.socket = self.socket.take().map(self.register_here).transpose()?;
        }
        self.socket.as_mut().map(Pin::new).ok_or_else(|| io::ErrorKind::NotConnected.into())
    }
}

impl<S: AsyncRead + Unpin> AsyncRead for MovableSocket<S> {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        into: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        self.here()?.poll_read(context, into)
    }
}

impl<S: AsyncWrite + Unpin> AsyncWrite for MovableSocket<S> {
    fn poll_write(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        self.here()?.poll_write(context, bytes)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        parts: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        self.here()?.poll_write_vectored(context, parts)
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.here()?.poll_flush(context)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.here()?.poll_shutdown(context)
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
    use tokio::net::UnixStream;
    use tokio::time::timeout;

    use super::super::listening_socket::AcceptedSocket;
    use super::*;

    #[tokio::test]
    async fn an_admitted_connection_moves_and_then_neither_needs_the_strangers_nor_is_evicted() {
        let member = Spawner::start("member").expect("the system gives a thread");
        let threads = Arc::new(PeerThreads::start(&member).expect("the system gives a thread"));
        let (mut near, far) = UnixStream::pair().expect("the system gives sockets");
        let far = AcceptedSocket::Unix(far.into_std().expect("it is open"));
        // Answers each byte with the first letter of its thread's name.
        let answer = async {
            let mut socket = far.into_movable_socket().expect("it is open");
            while socket.read_u8().await.is_ok() {
                let letter = thread::current().name().expect("it has a name").as_bytes()[0];
                socket.write_u8(letter).await.expect("it is open");
            }
        };
        let mut ask = async || {
            near.write_u8(0).await.expect("it is open");
            let letter = timeout(Duration::from_secs(20), near.read_u8()).await;
            letter.expect("it answers").expect("it is open")
        };
        let (admission, (evict, evicted)) = (Admission::default(), oneshot::channel::<()>());
        let peer = PeerConnection { threads: Arc::clone(&threads), admission: admission.clone() };
        threads.strangers.spawn(peer.run(answer, async { drop(evicted.await) }));
        assert_eq!(ask().await, b's');
        admission.grant();
        drop(evict);
        let mut letters = 0..1_000;
        while ask().await != b'm' {
            assert!(letters.next().is_some(), "it stays with the strangers");
        }
        let (_resume, resumed) = std::sync::mpsc::channel::<()>();
        let (blocks, is_blocked) = oneshot::channel();
        threads.strangers.spawn(async move { blocks.send(()).map(|()| resumed.recv()) });
        is_blocked.await.expect("the thread runs");
        assert_eq!(ask().await, b'm');
    }
}
