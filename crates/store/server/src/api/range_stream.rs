//! Answers a range in parts, so that neither side has to hold all of it at once.
//!
//! All parts show the same revision. As in etcd, the last part has the header, `more` and `count`.
//! Joined, the parts equal the answer to the whole range.

use quorate_member::calls::ReadPermit;
use quorate_member::{Request, ResponseBody};
use quorate_mvcc::ScanPart;
use quorate_proto::etcdserverpb as pb;
use quorate_proto::etcdserverpb::response_op::Response;
use tokio::sync::mpsc;
use tonic::Status;

use super::error_codes::from_call;
use super::large_range::{CHUNK_BYTES, List, ListResponse, PendingList};
use super::{Api, Caller, STREAM_QUEUE_CAPACITY, kv_responses, wrong_kind};

type ResponseSender = mpsc::Sender<Result<pb::RangeStreamResponse, Status>>;

/// Streams a range. The caller drops the future when the client is gone.
pub(super) async fn answer(
    api: &Api,
    caller: &Caller,
    range: Request,
    answers: &ResponseSender,
) -> Result<(), Status> {
    let request = PendingList::send(api, caller.clone(), range);
    let (mut driver, mut permit) = (api.driver(caller.clone()), ReadPermit::default());
    let last = match request.answer().await? {
        (header, ListResponse::Whole(ResponseBody::Range(range))) => {
            kv_responses::from_range(header, range)
        }
        (_, ListResponse::Whole(other)) => wrong_kind("range", &other),
        (header, ListResponse::Streamed(scan)) => {
            permit = ReadPermit::take(&mut driver).await.map_err(from_call)?;
            let mut list = List::begin(api.clone(), header, scan).await;
            while let Some(parts) = list.next().await? {
                list.deliver(send_keys(parts, answers)).await?;
            }
            let Response::ResponseRange(last) = list.summary() else {
                unreachable!("the scan is of a range");
            };
            last
        }
    };
    send(last, answers).await;
    permit.check(&mut driver).await.map_err(from_call)
}

async fn send_keys(parts: Vec<ScanPart>, answers: &ResponseSender) {
    let mut kvs = parts.into_iter().flat_map(|part| part.kvs).peekable();
    while kvs.peek().is_some() {
        let (mut part, mut bytes) = (pb::RangeResponse::default(), 0);
        while let Some(kv) = kvs.next_if(|_| bytes < CHUNK_BYTES) {
            bytes += size_of_val(&kv) + kv.key.len() + kv.value.len();
            part.kvs.push(kv_responses::from_key_value(kv));
        }
        send(part, answers).await;
    }
}

/// Sends a part once the queue is empty, since the budget does not cover queued parts.
async fn send(part: pb::RangeResponse, answers: &ResponseSender) {
    if let Some(permit) =
        answers.reserve_many(STREAM_QUEUE_CAPACITY).await.ok().and_then(|mut all| all.next())
    {
        permit.send(Ok(pb::RangeStreamResponse { range_response: Some(part) }));
    }
}
