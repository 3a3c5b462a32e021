//! Sends a large answer that the member has built at once, as it does for a write, in chunks too.
//!
//! Encoding all of it would take several times its memory, and keep the thread from other clients.

use bytes::Bytes;
use http_body_util::StreamBody;
use hyper::body::Frame;
use prost::encoding::message;
use quorate_proto::etcdserverpb::response_op::Response;
use quorate_proto::mvccpb::KeyValue;
use tonic::Status;
use tonic::body::Body;

use super::protobuf::{KVS_FIELD, PREV_KV_FIELD, PREV_KVS_FIELD};
use super::{Format, SPARE_BYTES, trailers};
use crate::api::large_range::{CHUNK_BYTES, Outline};

/// The keys that belong into one gap of an envelope, and the number of their field.
type Gap = (u32, Vec<KeyValue>);

/// A part of the message.
enum Piece {
    Encoded(Vec<u8>),
    Key { field: u32, kv: KeyValue, is_first: bool },
}

pub(in crate::frontend) fn body(mut response: Response, format: Format) -> Result<Body, Status> {
    let mut gaps = Vec::new();
    take_keys(&mut response, &mut gaps);
    let sizes = gaps.iter().map(|(field, kvs)| message::encoded_len_repeated(*field, kvs) as u64);
    let envelope = (format.envelope)(Outline { response, sizes: sizes.collect() })?;
    let mut gaps = gaps.into_iter();
    let mut pieces = envelope.into_iter().flat_map(move |encoded| {
        let (field, kvs) = gaps.next().unwrap_or_default();
        let key = move |(position, kv)| Piece::Key { field, kv, is_first: position == 0 };
        std::iter::once(Piece::Encoded(encoded)).chain(kvs.into_iter().enumerate().map(key))
    });
    let chunks = std::iter::from_fn(move || next_chunk(&mut pieces, format));
    let status = format.has_trailers.then(|| trailers(&Status::ok("")));
    let frames = chunks.map(|chunk| Ok(Frame::data(chunk))).chain(status);
    Ok(Body::new(StreamBody::new(tokio_stream::iter(frames))))
}

/// Leaves an [`Outline`]'s placeholders in place of the keys.
fn take_keys(response: &mut Response, gaps: &mut Vec<Gap>) {
    let take = |kvs: &mut Vec<KeyValue>| std::mem::replace(kvs, vec![KeyValue::default()]);
    match response {
        Response::ResponseRange(range) if !range.kvs.is_empty() => {
            gaps.push((KVS_FIELD, take(&mut range.kvs)));
        }
        Response::ResponseDeleteRange(delete) if !delete.prev_kvs.is_empty() => {
            gaps.push((PREV_KVS_FIELD, take(&mut delete.prev_kvs)));
        }
        Response::ResponseRange(_) | Response::ResponseDeleteRange(_) => {}
        Response::ResponsePut(put) => {
            gaps.extend(put.prev_kv.as_mut().map(|kv| (PREV_KV_FIELD, vec![std::mem::take(kv)])));
        }
        Response::ResponseTxn(txn) => {
            for nested in txn.responses.iter_mut().filter_map(|it| it.response.as_mut()) {
                take_keys(nested, gaps);
            }
        }
    }
}

fn next_chunk(pieces: &mut impl Iterator<Item = Piece>, format: Format) -> Option<Bytes> {
    let mut chunk = Vec::with_capacity(CHUNK_BYTES + SPARE_BYTES);
    while chunk.len() < CHUNK_BYTES
        && let Some(piece) = pieces.next()
    {
        match piece {
            Piece::Encoded(encoded) => chunk.extend(encoded),
            Piece::Key { field, kv, is_first } => {
                if !is_first {
                    chunk.extend_from_slice(format.separator);
                }
                (format.key_value)(field, &kv, &mut chunk);
            }
        }
    }
    (!chunk.is_empty()).then(|| chunk.into())
}
