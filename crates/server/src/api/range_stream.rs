//! Answers a range in parts, so that neither side has to hold all of it at once.
//!
//! All parts show the same revision. As in etcd, the last part has the header, `more` and `count`.
//! Joined, the parts equal the answer to the whole range.

use quorate_member::{Request, ResponseBody};
use quorate_mvcc::{RangeRequest, ScanPart};
use quorate_proto::etcdserverpb as pb;
use quorate_proto::etcdserverpb::response_op::Response;
use tokio::sync::mpsc;
use tonic::Status;

use super::list::{Answered, AskedForList, List, PIECE_BYTES};
use super::{Api, Caller, UNREAD, kv_responses, wrong_kind};

type Answers = mpsc::Sender<Result<pb::RangeStreamResponse, Status>>;

/// Streams a range. The caller drops the future when the client is gone.
pub(super) async fn answer(
    api: &Api,
    caller: &Caller,
    asked: RangeRequest,
    answers: &Answers,
) -> Result<(), Status> {
    let asked = AskedForList::send(api, caller.clone(), Request::Range(asked));
    let last = match asked.answer().await? {
        (header, Answered::Whole(ResponseBody::Range(range))) => {
            kv_responses::from_range(header, range)
        }
        (_, Answered::Whole(other)) => wrong_kind("range", &other),
        (header, Answered::InSteps(scan)) => {
            let mut list = List::begin(api.clone(), header, scan).await;
            while let Some(mut step) = list.next().await? {
                list.deliver(send_keys(std::mem::take(&mut step.parts), answers)).await?;
            }
            let Response::ResponseRange(last) = list.response(Vec::new()) else {
                unreachable!("the scan is of a range");
            };
            last
        }
    };
    send(last, answers).await;
    Ok(())
}

async fn send_keys(parts: Vec<ScanPart>, answers: &Answers) {
    let mut kvs = parts.into_iter().flat_map(|part| part.kvs).peekable();
    while kvs.peek().is_some() {
        let (mut part, mut bytes) = (pb::RangeResponse::default(), 0);
        while let Some(kv) = kvs.next_if(|_| bytes < PIECE_BYTES) {
            bytes += size_of_val(&kv) + kv.key.len() + kv.value.len();
            part.kvs.push(kv_responses::from_key_value(kv));
        }
        send(part, answers).await;
    }
}

/// Sends a part once the queue is empty, since the budget does not cover queued parts.
async fn send(part: pb::RangeResponse, answers: &Answers) {
    if let Some(place) = answers.reserve_many(UNREAD).await.ok().and_then(|mut all| all.next()) {
        place.send(Ok(pb::RangeStreamResponse { range_response: Some(part) }));
    }
}
