//! Sends a [`List`] as one message, which is encoded in chunks while the client reads it.
//!
//! A separate task owns the list. The HTTP library does not poll the body of a stalled client, but
//! the task can still time out and free the list's memory.

mod chunker;
mod protobuf;
pub(super) mod whole_answer;

use bytes::Bytes;
use http_body_util::StreamBody;
use hyper::HeaderMap;
use hyper::body::Frame;
use quorate_mvcc::ScanPart;
use quorate_proto::mvccpb::KeyValue;
use tokio::sync::mpsc;
use tokio::time::Instant;
use tokio_stream::wrappers::ReceiverStream;
use tonic::Status;
use tonic::body::Body;

use self::chunker::{Chunker, SPARE_BYTES};
pub(super) use self::protobuf::PROTOBUF;
use super::grpc_deadline;
use crate::api::kv_responses::from_key_value;
use crate::api::large_range::{CHUNK_BYTES, List, Outline};

/// The encoded response without its keys: the bytes before, between and after the non-empty ranges.
pub(super) type Envelope = Vec<Vec<u8>>;

/// How a list is encoded. A request's extension `Option<&Format>` replaces [`PROTOBUF`]; `None`
/// asks for a whole message. A response that streams a list has the extension `&Format`.
#[derive(Clone, Copy)]
pub(super) struct Format {
    pub(super) envelope: fn(Outline) -> Result<Envelope, Status>,
    /// Takes the number of the key's field first.
    pub(super) key_value: fn(u32, &KeyValue, &mut Vec<u8>),
    /// Separates two keys of a range.
    pub(super) separator: &'static [u8],
    /// Whether trailers carry the final status. Otherwise a failure aborts the body.
    pub(super) has_trailers: bool,
}

type Frames = mpsc::Sender<Result<Frame<Bytes>, Status>>;

/// Measures a list, and begins to send it.
pub(super) async fn body(
    mut list: List,
    format: Format,
    deadline: Option<Instant>,
) -> Result<Body, Status> {
    let (outline, first) = list.measure(protobuf::size).await?;
    let chunker = Chunker::new(format, (format.envelope)(outline)?);
    let (frames, body) = mpsc::channel(1);
    tokio::spawn(async move {
        let writer = Writer { chunker, frames: &frames };
        let ended = tokio::select! {
            biased;
            () = frames.closed() => return,
            ended = grpc_deadline::within(deadline, writer.write(list, first)) => {
                ended.and_then(|ended| ended)
            }
        };
        let last = match ended {
            ended if format.has_trailers => {
                trailers(&ended.err().unwrap_or_else(|| Status::ok("")))
            }
            Ok(()) => return,
            Err(status) => Err(status),
        };
        // The client may be gone.
        let _ = frames.send(last).await;
    });
    Ok(Body::new(StreamBody::new(ReceiverStream::new(body))))
}

fn trailers(status: &Status) -> Result<Frame<Bytes>, Status> {
    let mut trailers = HeaderMap::new();
    status.add_header(&mut trailers).map(|()| Frame::trailers(trailers))
}

struct Writer<'a> {
    chunker: Chunker,
    frames: &'a Frames,
}

impl Writer<'_> {
    async fn write(mut self, mut list: List, first: Vec<ScanPart>) -> Result<(), Status> {
        list.deliver(self.write_keys(first)).await?;
        while let Some(parts) = list.next().await? {
            list.deliver(self.write_keys(parts)).await?;
        }
        drop(list);
        send(self.frames, self.chunker.finish()).await;
        Ok(())
    }

    async fn write_keys(&mut self, parts: Vec<ScanPart>) {
        for part in parts {
            for kv in part.kvs {
                let full = self.chunker.add(part.range, protobuf::KVS_FIELD, &from_key_value(kv));
                if let Some(chunk) = full {
                    send(self.frames, chunk).await;
                }
            }
        }
    }
}

/// If the client is gone, the task ends at its next wait.
async fn send(frames: &Frames, chunk: Vec<u8>) {
    if (1..=CHUNK_BYTES + SPARE_BYTES).contains(&chunk.len()) {
        let _ = frames.send(Ok(Frame::data(chunk.into()))).await;
        return;
    }
    // Copies, since a slice in a stalled connection would keep all of a large value alive.
    for smaller in chunk.chunks(CHUNK_BYTES) {
        let _ = frames.send(Ok(Frame::data(Bytes::copy_from_slice(smaller)))).await;
    }
}
