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

use super::chunker::Chunker;
use super::protobuf::{KVS_FIELD, PREV_KV_FIELD, PREV_KVS_FIELD};
use super::{Format, trailers};
use crate::api::large_range::Outline;

/// The keys that belong into one gap of an envelope, and the number of their field.
type Gap = (u32, Vec<KeyValue>);

pub(in crate::frontend) fn body(mut response: Response, format: Format) -> Result<Body, Status> {
    let mut gaps = Vec::new();
    take_keys(&mut response, &mut gaps);
    let sizes = gaps.iter().map(|(field, kvs)| message::encoded_len_repeated(*field, kvs) as u64);
    let envelope = (format.envelope)(Outline { response, sizes: sizes.collect() })?;
    let mut keys = gaps
        .into_iter()
        .enumerate()
        .flat_map(|(gap, (field, kvs))| kvs.into_iter().map(move |kv| (gap, field, kv)));
    let mut unfinished = Some(Chunker::new(format, envelope));
    let chunks = std::iter::from_fn(move || {
        let chunker = unfinished.as_mut()?;
        let full = keys.find_map(|(gap, field, kv)| chunker.add(gap, field, &kv));
        full.or_else(|| unfinished.take().map(Chunker::finish)).filter(|chunk| !chunk.is_empty())
    });
    let status = format.has_trailers.then(|| trailers(&Status::ok("")));
    let frames = chunks.map(|chunk| Ok(Frame::data(Bytes::from(chunk)))).chain(status);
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
