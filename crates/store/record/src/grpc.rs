//! gRPC calls on one HTTP/2 connection.
//!
//! This uses h2 without hyper, which would send a request's headers and its message by a system
//! call each.

use bytes::{Buf as _, BufMut as _, Bytes, BytesMut};
use h2::client::{Builder, ResponseFuture, SendRequest};
use h2::{RecvStream, SendStream};
use http::request;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::task::JoinHandle;
use tonic::{Code, Status};

use crate::error_classification::Failure;

/// A message begins with a byte that says whether it is compressed, and four for its length.
const PREFIX_BYTES: usize = 5;
/// Far more than a stream's window, so that a stream which nobody reads delays no other.
const CONNECTION_WINDOW_BYTES: u32 = 64 << 20;

/// A socket, with or without TLS.
pub(crate) trait Socket: AsyncRead + AsyncWrite + Send + Unpin {}

impl<S: AsyncRead + AsyncWrite + Send + Unpin> Socket for S {}

/// A connection, which closes when it is dropped.
pub(crate) struct Connection {
    sender: SendRequest<Bytes>,
    task: JoinHandle<Result<(), h2::Error>>,
}

impl Connection {
    /// The server may send `window_bytes` on each stream before the client has read them.
    pub(crate) async fn new(socket: Box<dyn Socket>, window_bytes: u32) -> Result<Self, Failure> {
        let mut builder = Builder::new();
        builder.initial_window_size(window_bytes);
        builder.initial_connection_window_size(CONNECTION_WINDOW_BYTES);
        let (sender, connection) = builder.handshake(socket).await?;
        Ok(Self { sender, task: tokio::spawn(connection) })
    }

    pub(crate) fn is_closed(&self) -> bool {
        self.task.is_finished()
    }

    /// Starts a call. If that fails, nothing was sent.
    pub(crate) async fn start(&self, request: request::Builder) -> Result<Stream, Failure> {
        let request = request.header("content-type", "application/grpc").header("te", "trailers");
        let request = request.body(()).map_err(|error| Failure::of_transport(&error))?;
        let (head, requests) = self.sender.clone().ready().await?.send_request(request, false)?;
        Ok(Stream { requests, head, responses: None, received: BytesMut::new() })
    }
}

impl Drop for Connection {
    fn drop(&mut self) {
        self.task.abort();
    }
}

/// Both directions of a call. Dropping it cancels the call.
pub(crate) struct Stream {
    requests: SendStream<Bytes>,
    head: ResponseFuture,
    /// `None` until the response's headers have arrived.
    responses: Option<RecvStream>,
    received: BytesMut,
}

impl Stream {
    /// Queues a message. If the stream has ended, the next `receive` reports that.
    pub(crate) fn send(&mut self, message: &[u8], is_last: bool) {
        let mut framed = BytesMut::with_capacity(PREFIX_BYTES + message.len());
        framed.put_u8(0);
        framed.put_u32(message.len() as u32);
        framed.put_slice(message);
        let _ = self.requests.send_data(framed.freeze(), is_last);
    }

    /// The next message. Nothing is lost if the future is dropped.
    pub(crate) async fn receive(&mut self) -> Result<Bytes, Failure> {
        let message = self.next().await?;
        message.ok_or_else(|| Failure::disconnected("the member ended the call without an answer"))
    }

    /// The only message of a call, once its status has arrived.
    pub(crate) async fn answer(mut self) -> Result<Bytes, Failure> {
        let answer = self.receive().await?;
        self.next().await?;
        Ok(answer)
    }

    /// The next message; `None` after the status OK.
    async fn next(&mut self) -> Result<Option<Bytes>, Failure> {
        let responses = match &mut self.responses {
            Some(responses) => responses,
            None => {
                let response = (&mut self.head).await?;
                if let Some(status) = Status::from_header_map(response.headers()) {
                    return Err(status.into());
                }
                if !response.status().is_success() {
                    return Err(Failure::disconnected(format!("HTTP {}", response.status())));
                }
                self.responses.insert(response.into_body())
            }
        };
        loop {
            if let Some(mut length) = self.received.get(1..PREFIX_BYTES) {
                let end = PREFIX_BYTES + length.get_u32() as usize;
                if self.received.len() >= end {
                    return Ok(Some(self.received.split_to(end).freeze().slice(PREFIX_BYTES..)));
                }
            }
            let Some(data) = responses.data().await.transpose()? else { break };
            responses.flow_control().release_capacity(data.len())?;
            self.received.put(data);
        }
        match responses.trailers().await?.as_ref().and_then(Status::from_header_map) {
            Some(status) if status.code() == Code::Ok => Ok(None),
            Some(status) => Err(status.into()),
            None => Err(Failure::disconnected("the call ended without a status of gRPC")),
        }
    }
}

impl From<h2::Error> for Failure {
    fn from(error: h2::Error) -> Self {
        Self::of_transport(&error)
    }
}
